//! Runs a plan twice and compares the digests, to prove that the run can be repeated.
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
use whitewater_sim::verdict::{Rung, Verdict};

/// Two runs of one seed that differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The seed.
    pub seed: u64,
    /// The first step whose digest differs, in the order in which steps end. `None` if only the digests at the end
    /// differ.
    pub step: Option<u32>,
    /// The digests at the end of both runs.
    pub digests: (u64, u64),
}

/// Runs `plan` on `runner`, and again on `fresh`, which has not run anything before.
pub(crate) fn run_twice(
    plan: Plan,
    settings: &Settings,
    runner: &mut dyn Runner,
    fresh: &mut dyn Runner,
) -> Result<(Verdict, Option<Difference>), Unsupported> {
    let first = runner.run(plan.clone(), &Settings { ladder: true, ..*settings })?;
    let unwatched = Settings { ladder: true, keep: Keep::Nothing, ..*settings };
    let second = fresh.run(plan, &unwatched)?;
    let difference = compare(&first, &second);
    Ok((first, difference))
}

fn compare(first: &Verdict, second: &Verdict) -> Option<Difference> {
    // Where memory runs out depends on the machine, not on the system.
    if memory::ran_out(first) || memory::ran_out(second) {
        return None;
    }
    let digests = (first.digest, second.digest);
    let same_violation = first.violation.clone().map(comparable) == second.violation.clone().map(comparable);
    let same = digests.0 == digests.1 && first.ladder == second.ladder && same_violation;
    let step = first_difference(&first.ladder, &second.ladder);
    (!same).then_some(Difference { seed: first.seed, step, digests })
}

/// Removes the traceback and log lines of a panic. They vary with the moment at which a hung step is stopped.
fn comparable(mut finding: Finding) -> Finding {
    if finding.property == Property::Panicked {
        for fact in &mut finding.facts {
            fact.text.truncate(fact.text.find('\n').unwrap_or(fact.text.len()));
        }
    }
    finding
}

/// The first step at which two ladders differ.
fn first_difference(first: &[Rung], second: &[Rung]) -> Option<u32> {
    let common = first.iter().zip(second).take_while(|(a, b)| a == b).count();
    first.get(common).or(second.get(common)).map(|rung| rung.step)
}

#[cfg(test)]
mod tests {
    use super::{Rung, first_difference};

    fn ladder(digests: &[u32]) -> Vec<Rung> {
        (10..).zip(digests).map(|(step, &digest)| Rung { step, digest }).collect()
    }

    #[test]
    fn the_first_step_that_differs_is_named() {
        let parts = |first: &[u32], second: &[u32]| first_difference(&ladder(first), &ladder(second));
        assert_eq!(parts(&[1, 2, 3], &[1, 2, 3]), None);
        assert_eq!(parts(&[1, 2, 3], &[1, 9, 3]), Some(11));
        assert_eq!(parts(&[1, 2], &[1, 2, 3]), Some(12));
        assert_eq!(parts(&[], &[7]), Some(10));
    }
}
