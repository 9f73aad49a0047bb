//! Replays a capsule (saved failing run) and compares the new run with the recorded one.
//!
//! The runs are identical if they violate the same property at the same step and have the same
//! final and intermediate digests. The caller decides how to treat runs that differ.

use crate::failures::finding::matching_finding;
use crate::jobs::batch::Batch;
use crate::seed::{SeedRequest, run_seed};
use crate::why::{Explanation, explain_run, request_to_explain};
use whitewater_check::finding::Finding;
use whitewater_scenario::ladder::{DigestCheckpoints, Divergence};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

/// The result of a replay.
#[derive(Clone, Debug)]
pub struct Replay {
    /// The verdict of the replayed run, with its trace. Of a long run, that is only the part around the failure.
    pub verdict: Verdict,
    /// Whether the replay violates the recorded property at the recorded step. Also true if the digests
    /// match and the replay violates that property several times, starting at an earlier step.
    pub same_finding: bool,
    /// Whether the final trace digest of the replay equals that of the recorded run.
    pub same_digest: bool,
    /// Whether the replay was set to stop at the first protocol invariant violation, to match a recorded
    /// run that may have stopped there.
    pub ended_early: bool,
    /// The range of steps in which the replay first differs from the original run, found by comparing
    /// the digests taken during both runs.
    pub parting: Option<Divergence>,
    /// The explanation of the failure, if the run fails.
    pub explanation: Explanation,
}

impl Replay {
    /// Returns true if the run is identical to the recorded one.
    #[must_use]
    pub fn is_identical(&self) -> bool {
        self.same_finding && self.same_digest && self.parting.is_none()
    }
}

/// Replays a capsule (saved failing run) with the first seed of the batch, and compares the runs.
///
/// A capsule does not record whether the original run stopped at a protocol invariant violation. So
/// if the recorded failure is such a violation and a full replay differs, a second replay stops at
/// the violation.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn replay(
    batch: &Batch<'_>,
    failure_record: &RecordedFailure,
    original_digests: Option<&DigestCheckpoints>,
) -> Result<Replay, Unsupported> {
    let settings = Settings { ladder: true, ..Settings::default() };
    let request = SeedRequest { capsule: Some(failure_record), ..request_to_explain(settings) };
    let run = run_seed(batch, batch.seeds.first(), request)?;
    let ended_early = run.stops_early();
    let (verdict, explanation) = explain_run(run, &settings);
    let is_same_digest = verdict.digest == failure_record.digest;
    // Steps are counted from 1. A violation before the first step is recorded as step 1.
    let violation_step = |failure: &Finding| u64::from(failure.at.step.max(1));
    // The checker keeps only the first violation of each invariant. A newer checker may detect an
    // earlier violation in an otherwise identical run, which still counts as the same failure.
    let has_repeat_violations = verdict
        .invariant_violations
        .iter()
        .any(|violation| violation.finding.property == failure_record.property && violation.count > 1);
    let is_same_violation = matching_finding(&verdict, failure_record).is_some_and(|failure| {
        violation_step(&failure) == failure_record.step
            || is_same_digest && has_repeat_violations && violation_step(&failure) < failure_record.step
    });
    let divergence = original_digests
        .and_then(|original_digests| original_digests.find_divergence(&verdict.ladder, is_same_digest));
    Ok(Replay {
        verdict,
        same_finding: is_same_violation,
        same_digest: is_same_digest,
        ended_early,
        parting: divergence,
        explanation,
    })
}
