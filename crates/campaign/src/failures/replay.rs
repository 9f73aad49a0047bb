//! Replays a capsule and compares the run with the one that the capsule records.
//!
//! Both runs must be identical: the same property violated at the same step, the same digest at the end, and the same
//! digest after every step that the ladder of the capsule contains. The caller decides what a difference means.

use crate::failures::finding::counterpart;
use crate::jobs::batch::Batch;
use crate::why::{Story, filmed};
use whitewater_check::finding::Finding;
use whitewater_check::property::Class;
use whitewater_scenario::ladder::{Ladder, Parting};
use whitewater_scenario::scenario::found::Found;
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
    /// Whether an early finding ended the run. The recorded run may have ended like that, too.
    pub ended_early: bool,
    /// The steps between which the run starts to differ, as far as the ladder shows.
    pub parting: Option<Parting>,
    /// The explanation of the failure, if the run fails.
    pub story: Story,
}

impl Replay {
    /// Returns true if the run is identical to the recorded one.
    #[must_use]
    pub fn is_same(&self) -> bool {
        self.same_finding && self.same_digest && self.parting.is_none()
    }
}

/// Replays a capsule with the first seed of the batch and compares. A capsule does not say whether an early finding ended
/// its run. If that is possible and the first replay differs, this replays the capsule once more and ends at an early
/// finding.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn replay(batch: &Batch<'_>, found: &Found, ladder: Option<&Ladder>) -> Result<Replay, Unsupported> {
    let whole = run(batch, found, ladder, false)?;
    if whole.is_same() || found.property.class() == Class::Outcome {
        return Ok(whole);
    }
    let ended = run(batch, found, ladder, true)?;
    Ok(if ended.is_same() { ended } else { whole })
}

fn run(
    batch: &Batch<'_>,
    found: &Found,
    ladder: Option<&Ladder>,
    stop_early: bool,
) -> Result<Replay, Unsupported> {
    let settings = Settings { ladder: true, stop_early, ..Settings::default() };
    let (verdict, story) = filmed(batch, batch.seeds.first(), &settings)?;
    let same_digest = verdict.digest == found.digest;
    // Steps are counted from 1. A finding before the first step is recorded as step 1.
    let step = |finding: &Finding| u64::from(finding.at.step.max(1));
    // Only the first violation of an invariant is kept, and a newer check may find one sooner in the same run.
    let repeats =
        verdict.early.iter().any(|early| early.finding.property == found.property && early.count > 1);
    let same_finding = counterpart(&verdict, found)
        .is_some_and(|now| step(&now) == found.step || same_digest && repeats && step(&now) < found.step);
    let parting = ladder.and_then(|ladder| ladder.parting(&verdict.ladder, same_digest));
    Ok(Replay { verdict, same_finding, same_digest, ended_early: stop_early, parting, story })
}
