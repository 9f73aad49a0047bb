//! Replays a capsule and compares the run with the one that the capsule records.
//!
//! Both runs must be identical: the same property violated at the same step, the same final digest,
//! and the same intermediate digests. The caller decides what a difference means.

use crate::failures::finding::matching_finding;
use crate::jobs::batch::Batch;
use crate::why::{Explanation, run_and_explain};
use whitewater_check::finding::Finding;
use whitewater_check::property::Class;
use whitewater_scenario::ladder::{DigestLadder, Divergence};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

/// The result of a replay.
#[derive(Clone, Debug)]
pub struct Replay {
    /// The verdict on the run, with its whole trace.
    pub verdict: Verdict,
    /// Whether the run violates the same property at the same step, or repeatedly from an earlier one.
    pub same_finding: bool,
    /// Whether the digests at the end are equal.
    pub same_digest: bool,
    /// Whether the run stopped at a protocol invariant violation, as the recorded run may have.
    pub ended_early: bool,
    /// The divergence: the steps between which the intermediate digests start to differ.
    pub parting: Option<Divergence>,
    /// The explanation of the failure, if the run fails.
    pub story: Explanation,
}

impl Replay {
    /// Returns true if the run is identical to the recorded one.
    #[must_use]
    pub fn is_identical(&self) -> bool {
        self.same_finding && self.same_digest && self.parting.is_none()
    }
}

/// Replays a capsule with the first seed of the batch and compares the runs. A capsule does not
/// record whether its run stopped at a protocol invariant violation. If it may have and the first
/// replay differs, the capsule is replayed again, stopping at that violation.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn replay(
    batch: &Batch<'_>,
    recorded: &RecordedFailure,
    ladder: Option<&DigestLadder>,
) -> Result<Replay, Unsupported> {
    let full_run = replay_once(batch, recorded, ladder, false)?;
    if full_run.is_identical() || recorded.property.class() == Class::Outcome {
        return Ok(full_run);
    }
    let stopped_early = replay_once(batch, recorded, ladder, true)?;
    Ok(if stopped_early.is_identical() { stopped_early } else { full_run })
}

fn replay_once(
    batch: &Batch<'_>,
    recorded: &RecordedFailure,
    ladder: Option<&DigestLadder>,
    stop_early: bool,
) -> Result<Replay, Unsupported> {
    let settings = Settings { ladder: true, stop_early, ..Settings::default() };
    let (verdict, explanation) = run_and_explain(batch, batch.seeds.first(), &settings)?;
    let same_digest = verdict.digest == recorded.digest;
    // Steps are counted from 1. A violation before the first step is recorded as step 1.
    let step_of = |finding: &Finding| u64::from(finding.at.step.max(1));
    // Only the first violation of an invariant is kept, and a newer check may find one sooner in the same run.
    let is_repeated = verdict
        .early
        .iter()
        .any(|violation| violation.finding.property == recorded.property && violation.count > 1);
    let same_finding = matching_finding(&verdict, recorded).is_some_and(|finding| {
        step_of(&finding) == recorded.step || same_digest && is_repeated && step_of(&finding) < recorded.step
    });
    let divergence = ladder.and_then(|ladder| ladder.find_divergence(&verdict.ladder, same_digest));
    Ok(Replay {
        verdict,
        same_finding,
        same_digest,
        ended_early: stop_early,
        parting: divergence,
        story: explanation,
    })
}
