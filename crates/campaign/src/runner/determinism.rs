//! Checks determinism by running a plan twice and comparing the digests.
//!
//! The second run uses a new runner. So a difference also shows if a runner keeps state from earlier runs, or if
//! recording the trace changes the run: the second run never records one.

use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::internal::memory;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{StepDigest, Verdict};

/// Two runs of one seed that differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The seed.
    pub seed: u64,
    /// The first step whose digest differs, in order of completion. `None` if only the final digests
    /// differ.
    pub step: Option<u32>,
    /// The final digests of the two runs.
    pub digests: (u64, u64),
}

/// Runs `plan` on `runner`, and again on `fresh_runner`, which has not run anything before.
pub(crate) fn run_twice(
    plan: Plan,
    settings: &Settings,
    runner: &mut dyn Runner,
    fresh_runner: &mut dyn Runner,
) -> Result<(Verdict, Option<Difference>), Unsupported> {
    // Both runs record their intermediate digests, so that a difference can be traced to a step.
    let first = runner.run(plan.clone(), &Settings { ladder: true, ..*settings })?;
    let untraced = Settings { ladder: true, keep: Keep::Nothing, ..*settings };
    let second = fresh_runner.run(plan, &untraced)?;
    let difference = compare(&first, &second);
    Ok((first, difference))
}

fn compare(first: &Verdict, second: &Verdict) -> Option<Difference> {
    // Where memory runs out depends on the machine, not on the system.
    if memory::ran_out_of_memory(first) || memory::ran_out_of_memory(second) {
        return None;
    }
    let digests = (first.digest, second.digest);
    let same_violation = first.violation.clone().map(without_panic_details)
        == second.violation.clone().map(without_panic_details);
    let is_identical = digests.0 == digests.1 && first.ladder == second.ladder && same_violation;
    let step = first_difference(&first.ladder, &second.ladder);
    (!is_identical).then_some(Difference { seed: first.seed, step, digests })
}

/// Removes the traceback and log lines of a panic. They vary with the moment at which a hung step is stopped.
fn without_panic_details(mut finding: Finding) -> Finding {
    if finding.property == Property::Panicked {
        for fact in &mut finding.facts {
            fact.text.truncate(fact.text.find('\n').unwrap_or(fact.text.len()));
        }
    }
    finding
}

/// The first step at which two sequences of step digests differ.
fn first_difference(first: &[StepDigest], second: &[StepDigest]) -> Option<u32> {
    let common = first.iter().zip(second).take_while(|(a, b)| a == b).count();
    // If one sequence is a prefix of the other, the first extra step is the difference.
    first.get(common).or(second.get(common)).map(|entry| entry.step)
}

#[cfg(test)]
mod tests {
    use super::{StepDigest, first_difference};

    fn step_digests(digests: &[u32]) -> Vec<StepDigest> {
        (10..).zip(digests).map(|(step, &digest)| StepDigest { step, digest }).collect()
    }

    #[test]
    fn first_difference_returns_first_step_with_different_digest() {
        let diverges_at =
            |first: &[u32], second: &[u32]| first_difference(&step_digests(first), &step_digests(second));
        assert_eq!(diverges_at(&[1, 2, 3], &[1, 2, 3]), None);
        assert_eq!(diverges_at(&[1, 2, 3], &[1, 9, 3]), Some(11));
        assert_eq!(diverges_at(&[1, 2], &[1, 2, 3]), Some(12));
        assert_eq!(diverges_at(&[], &[7]), Some(10));
    }
}
