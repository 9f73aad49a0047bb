//! Explores every schedule of a small cluster up to a bound, the shortest ones first.
//!
//! The search is breadth-first over scheduling choices, such as delivering a message or firing a
//! timeout, and never visits a state twice. [`whitewater_sim::explore`] defines states and choices.
//! Worker threads expand states (module `worker`). The calling thread merges their results into the
//! state tree (module `tree`) in a fixed order, so the number of threads does not affect the result.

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

/// A callback that workers call after each state. Returning true makes them end their current batch
/// of states early.
pub type PauseCheck<'a> = &'a (dyn Fn() -> bool + Sync);

/// A callback that receives the result so far after each batch of states, and a checkpoint unless a
/// violation was found. Returning false stops the search.
pub type ProgressCallback<'a> = &'a mut dyn FnMut(&ExploreResult, Option<&SearchCheckpoint>) -> bool;

/// The thread and memory limits of a state-space search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The number of worker threads. The result of the search does not depend on this number.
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
    /// The search found a schedule that violates a property.
    Violated,
    /// The stored states reached the memory limit.
    Memory,
    /// The caller's progress callback stopped the search.
    Stopped,
}

/// A schedule that violates a property.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The violated property, and where and how it was violated.
    pub finding: Finding,
    /// A plan that replays the violating schedule.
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
    /// The number of states at the deepest level whose successors have been explored.
    pub visited: u64,
    /// The number of state transitions.
    pub steps: u64,
    /// Whether the search let the network deliver each message any number of times.
    pub repeats: bool,
    /// For each violated property, the shortest schedule that violates it (the first found, on a tie).
    pub violations: Vec<Violation>,
}

impl ExploreResult {
    /// The depth of the last visited level, as a number of scheduling choices. All shorter schedules
    /// were explored.
    #[must_use]
    pub fn depth(&self) -> usize {
        self.levels.len().saturating_sub(1)
    }
}

/// The result of a search, with the protocol milestones that it reached and a checkpoint if it is
/// unfinished.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Outcome {
    /// The statistics and violations.
    pub explored: ExploreResult,
    /// The protocol milestones that the schedules reached, such as elections and commits.
    pub reached: ScheduleProgress,
    /// Whether the search finished without electing a leader although its bounds allow an election. Such
    /// a search proves nothing.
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
/// If a worker thread panics, this function panics with the same message. Such a panic is always a
/// bug in Whitewater.
pub fn explore(
    search: &Search,
    limits: Limits,
    resume_from: Option<SearchCheckpoint>,
    should_continue: &mut dyn FnMut(&ExploreResult) -> bool,
) -> Result<(ExploreResult, Option<SearchCheckpoint>), Unsupported> {
    let outcome = explore_with(
        search,
        &Exemptions::default(),
        limits,
        resume_from,
        &|| false,
        &mut |explore_result, _| should_continue(explore_result),
    )?;
    if outcome.is_vacuous {
        let system_name = &search.plan.system.name;
        return Err(Unsupported(format!(
            "no schedule of {system_name} elects a leader, so the search proves nothing"
        )));
    }
    Ok((outcome.explored, outcome.rest))
}

/// Like [`explore`], but lets the caller pause the search promptly, save checkpoints, and see which
/// protocol milestones were reached. Properties waived in `exemptions` are not checked. The known
/// failures in `exemptions` are ignored, so they still count as violations.
///
/// # Errors
///
/// If the system cannot be explored.
///
/// # Panics
///
/// Panics if a worker thread panics.
pub fn explore_with(
    search: &Search,
    exemptions: &Exemptions,
    limits: Limits,
    resume_from: Option<SearchCheckpoint>,
    should_pause: PauseCheck<'_>,
    on_progress: ProgressCallback<'_>,
) -> Result<Outcome, Unsupported> {
    let (initial_fingerprint, allows_message_repeats, system_reports_elections) = search
        .with_explorer(exemptions, |explorer| {
            (explorer.fingerprint(), explorer.repeats_messages(), explorer.reached().is_some())
        })?;
    let resume_from = resume_from.unwrap_or_else(|| SearchCheckpoint::initial(initial_fingerprint));
    let (explore_result, checkpoint) = visit::search_breadth_first(
        search,
        exemptions,
        limits,
        (resume_from, allows_message_repeats),
        should_pause,
        on_progress,
    )?;
    let mut outcome =
        Outcome { explored: explore_result, reached: checkpoint.milestones, is_vacuous: false, rest: None };
    match outcome.explored.end {
        EndReason::Violated => {}
        EndReason::Memory | EndReason::Stopped => outcome.rest = Some(checkpoint),
        end_reason @ (EndReason::Complete | EndReason::Longest) => {
            let elects_beyond_depth_limit =
                spot_check::cross_check_with_random_schedules(search, exemptions)?
                    && end_reason == EndReason::Longest;
            let bounds_prevent_election = search.bounds.timeouts == 0 || elects_beyond_depth_limit;
            outcome.is_vacuous =
                system_reports_elections && checkpoint.milestones.elections == 0 && !bounds_prevent_election;
        }
    }
    Ok(outcome)
}
