//! Checks determinism by running a plan twice and comparing the trace digests.
//!
//! The second run uses a new runner and does not record a trace. The check therefore also detects a
//! runner that keeps state from earlier runs, and a run that changes when its trace is recorded.

use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::memory;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{StepDigest, Verdict};

/// A determinism failure: two runs with the same seed produced different results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The seed whose two runs differed.
    pub seed: u64,
    /// The first step, in the order in which steps completed, at which the digests of the two runs
    /// differ. `None` if only the final digests differ.
    pub step: Option<u32>,
    /// The final digests of the two runs.
    pub digests: (u64, u64),
}

/// Runs `plan` again on `fresh_runner`, which has not run anything before. `settings` are those of `first_run`.
pub(crate) fn repeat_run(
    first_run: &Verdict,
    plan: Plan,
    settings: &Settings,
    fresh_runner: &mut dyn Runner,
) -> Result<Option<Difference>, Unsupported> {
    assert!(settings.ladder, "finding the step at which two runs diverge needs a digest per step");
    // The allocator may keep the first run's memory, so a second run could fail before it checks its own.
    if memory::ran_out_of_memory(first_run) {
        return Ok(None);
    }
    let second_run = fresh_runner.run(plan, &Settings { keep: TraceRetention::Nothing, ..*settings })?;
    Ok(find_difference(first_run, &second_run))
}

fn find_difference(first_run: &Verdict, second_run: &Verdict) -> Option<Difference> {
    // The step at which a run exhausts memory depends on the host, so such runs are not comparable.
    if memory::ran_out_of_memory(first_run) || memory::ran_out_of_memory(second_run) {
        return None;
    }
    let digests = (first_run.digest, second_run.digest);
    let has_same_violation = first_run.violation.clone().map(without_panic_details)
        == second_run.violation.clone().map(without_panic_details);
    let is_identical = digests.0 == digests.1 && first_run.ladder == second_run.ladder && has_same_violation;
    let step = first_differing_step(&first_run.ladder, &second_run.ladder);
    (!is_identical).then_some(Difference { seed: first_run.seed, step, digests })
}

/// If the failure is a panic, keeps only the first line of each message. The traceback and log
/// lines that follow depend on when a hung step is interrupted, so they differ between runs.
fn without_panic_details(mut failure: Finding) -> Finding {
    if failure.property == Property::Panicked {
        for evidence_item in &mut failure.facts {
            evidence_item.text.truncate(evidence_item.text.find('\n').unwrap_or(evidence_item.text.len()));
        }
    }
    failure
}

/// The first step at which two sequences of step digests differ.
fn first_differing_step(first_digests: &[StepDigest], second_digests: &[StepDigest]) -> Option<u32> {
    let common_prefix_len = first_digests.iter().zip(second_digests).take_while(|(a, b)| a == b).count();
    // If one sequence is a prefix of the other, the first extra step is the difference.
    first_digests
        .get(common_prefix_len)
        .or(second_digests.get(common_prefix_len))
        .map(|step_digest| step_digest.step)
}

#[cfg(test)]
mod tests {
    use super::{StepDigest, first_differing_step};

    fn step_digests(digests: &[u32]) -> Vec<StepDigest> {
        (10..).zip(digests).map(|(step, &digest)| StepDigest { step, digest }).collect()
    }

    #[test]
    fn determinism_check_reports_the_first_step_whose_digest_differs() {
        let diverges_at = |first_digests: &[u32], second_digests: &[u32]| {
            first_differing_step(&step_digests(first_digests), &step_digests(second_digests))
        };
        assert_eq!(diverges_at(&[1, 2, 3], &[1, 2, 3]), None);
        assert_eq!(diverges_at(&[1, 2, 3], &[1, 9, 3]), Some(11));
        assert_eq!(diverges_at(&[1, 2], &[1, 2, 3]), Some(12));
        assert_eq!(diverges_at(&[], &[7]), Some(10));
    }
}
