//! Explores every schedule of a small cluster up to a bound, the shortest ones first.
//!
//! The search is breadth-first: it visits all states that are one choice away, then all that are
//! two away, and never visits a state twice. [`whitewater_sim::explore`] defines states and
//! choices. Worker threads expand states (`worker`), and the calling thread merges their results
//! into the state tree (`tree`) in a fixed order, so the number of threads does not affect the
//! result.

mod checkpoint;
mod progress_estimate;
mod spot_check;
mod tree;
mod visit;
mod worker;

pub use checkpoint::{CheckpointRejection, SearchCheckpoint, SearchIdentity};
pub use progress_estimate::estimate_remaining_states;
pub use worker::Search;

use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_scenario::plan::Plan;
use whitewater_sim::explore::ScheduleProgress;
use whitewater_sim::replica::Unsupported;

#[doc(hidden)]
pub use crate::compat::explore::*;

/// Called by the workers after each state. If it returns true, they end the current round early.
pub type PauseCheck<'a> = &'a (dyn Fn() -> bool + Sync);

/// Called after each round with the result so far and, unless a violation was found, a checkpoint.
/// If it returns false, the search stops.
pub type ProgressCallback<'a> = &'a mut dyn FnMut(&ExploreResult, Option<&SearchCheckpoint>) -> bool;

/// The limits of an exploration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The number of threads. It does not change the result.
    pub threads: usize,
    /// The memory limit for the stored states, in bytes.
    pub memory: usize,
}

/// Why an exploration ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// Every state was visited.
    Complete,
    /// The depth limit was reached: all states within it were visited, and deeper states exist.
    Longest,
    /// A property is violated.
    Violated,
    /// The memory was used up.
    Memory,
    /// The caller stopped it.
    Stopped,
}

/// A schedule that violates a property.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The violation.
    pub finding: Finding,
    /// The schedule as a scenario.
    pub plan: Plan,
}

/// The statistics and violations of an exploration.
#[derive(Clone, Debug)]
pub struct ExploreResult {
    /// Why the exploration ended.
    pub end: EndReason,
    /// How many states were found.
    pub states: u64,
    /// The number of states at each depth, excluding the level that is still being discovered.
    pub levels: Vec<u64>,
    /// How many states of the last level were visited.
    pub visited: u64,
    /// The number of state transitions.
    pub steps: u64,
    /// Whether messages could arrive any number of times.
    pub repeats: bool,
    /// For each violated property, the first of the shortest schedules.
    pub violations: Vec<Violation>,
}

impl ExploreResult {
    /// The depth of the last visited level, in choices. All shorter schedules were explored.
    #[must_use]
    pub fn depth(&self) -> usize {
        self.levels.len().saturating_sub(1)
    }
}

/// The result of a search, with the evidence for it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Outcome {
    /// The statistics and violations.
    pub explored: ExploreResult,
    /// The protocol milestones that the schedules reached, such as elections and commits.
    pub reached: ScheduleProgress,
    /// The search finished without electing a leader, although its bounds allow an election. It proves
    /// nothing.
    pub is_vacuous: bool,
    /// The checkpoint to resume from, if the search is unfinished.
    pub rest: Option<SearchCheckpoint>,
}

impl Outcome {
    /// Returns true if the search covered its bounds, found no violation, and is not vacuous.
    #[must_use]
    pub fn passed(&self) -> bool {
        matches!(self.explored.end, EndReason::Complete | EndReason::Longest) && !self.is_vacuous
    }
}

/// Explores a cluster, from the initial state or from a checkpoint. Calls `should_continue` every few
/// thousand states and stops if it returns false. Also returns a checkpoint if the search is
/// unfinished.
///
/// # Errors
///
/// If the system cannot be explored, or the search [is vacuous](Outcome::is_vacuous).
///
/// # Panics
///
/// If a thread has panicked, this panics with the same message. That is always a bug in Whitewater.
pub fn explore(
    search: &Search,
    limits: Limits,
    resume_from: Option<SearchCheckpoint>,
    should_continue: &mut dyn FnMut(&ExploreResult) -> bool,
) -> Result<(ExploreResult, Option<SearchCheckpoint>), Unsupported> {
    let outcome =
        explore_with(search, &Exemptions::default(), limits, resume_from, &|| false, &mut |explored, _| {
            should_continue(explored)
        })?;
    if outcome.is_vacuous {
        let name = &search.plan.system.name;
        return Err(Unsupported(format!(
            "no schedule of {name} elects a leader, so the search proves nothing"
        )));
    }
    Ok((outcome.explored, outcome.rest))
}

/// Like [`explore`], for a caller that stops promptly, writes checkpoints, or reports what was reached.
/// It applies the waivers of `exemptions`, but not the known failures.
///
/// # Errors
///
/// If the system cannot be explored.
///
/// # Panics
///
/// As [`explore`] does.
pub fn explore_with(
    search: &Search,
    exemptions: &Exemptions,
    limits: Limits,
    resume_from: Option<SearchCheckpoint>,
    should_pause: PauseCheck<'_>,
    on_progress: ProgressCallback<'_>,
) -> Result<Outcome, Unsupported> {
    let (initial_fingerprint, repeats_messages, counts_elections) = search
        .with_explorer(exemptions, |explorer| {
            (explorer.fingerprint(), explorer.repeats_messages(), explorer.reached().is_some())
        })?;
    let resume_from = resume_from.unwrap_or_else(|| SearchCheckpoint::initial(initial_fingerprint));
    let (explored, checkpoint) = visit::search_breadth_first(
        search,
        exemptions,
        limits,
        (resume_from, repeats_messages),
        should_pause,
        on_progress,
    )?;
    let mut outcome = Outcome { explored, reached: checkpoint.reached, is_vacuous: false, rest: None };
    match outcome.explored.end {
        EndReason::Violated => {}
        EndReason::Memory | EndReason::Stopped => outcome.rest = Some(checkpoint),
        end @ (EndReason::Complete | EndReason::Longest) => {
            let elects_later = spot_check::cross_check(search, exemptions)? && end == EndReason::Longest;
            let is_election_out_of_bounds = search.bounds.timeouts == 0 || elects_later;
            outcome.is_vacuous =
                counts_elections && checkpoint.reached.elections == 0 && !is_election_out_of_bounds;
        }
    }
    Ok(outcome)
}
