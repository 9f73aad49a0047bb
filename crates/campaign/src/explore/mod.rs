//! Explores every schedule of a small cluster up to a bound, the shortest ones first.
//!
//! States are visited level by level: first all that need one choice, then all that need two. A state that was found before
//! is not visited again. [`whitewater_sim::explore`] says what counts as a state, and as a choice. Threads look at states
//! (`worker`), and the calling thread adds what they find to the tree of states (`tree`), always in the same order. So the
//! number of threads changes nothing but the time.

mod checkpoint;
mod progress_estimate;
mod spot_check;
mod tree;
mod visit;
mod worker;

pub use checkpoint::{Identity, Saved, Unverified};
pub use progress_estimate::left;
pub use worker::Search;

use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_scenario::plan::Plan;
use whitewater_sim::explore::Reached;
use whitewater_sim::replica::Unsupported;

/// The threads call this after each state. If it returns true, they end the current round early.
pub type Pause<'a> = &'a (dyn Fn() -> bool + Sync);

/// Called after each round with the result so far, and with a position that can be saved unless a violation
/// was found. If it returns false, the search stops.
pub type Progress<'a> = &'a mut dyn FnMut(&Explored, Option<&Saved>) -> bool;

/// The limits of an exploration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The number of threads. It does not change the result.
    pub threads: usize,
    /// How many bytes of memory the states may need.
    pub memory: usize,
}

/// How an exploration has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// Every state was visited.
    Complete,
    /// Every state was visited that needs as many choices as were allowed, and there are others.
    Longest,
    /// A property is violated.
    Violated,
    /// The memory was used up.
    Memory,
    /// The caller has ended it.
    Stopped,
}

/// A schedule that violates a property.
#[derive(Clone, Debug)]
pub struct Violation {
    /// What was found.
    pub finding: Finding,
    /// The schedule as a scenario.
    pub plan: Plan,
}

/// What an exploration has found.
#[derive(Clone, Debug)]
pub struct Explored {
    /// How it has ended.
    pub end: End,
    /// How many states were found.
    pub states: u64,
    /// How many of them there are for each number of choices, without the level that is being found.
    pub levels: Vec<u64>,
    /// How many states of the last level were visited.
    pub visited: u64,
    /// How many steps lead from one state to another.
    pub steps: u64,
    /// Whether messages could arrive any number of times.
    pub repeats: bool,
    /// For each violated property, the first of the shortest schedules.
    pub violations: Vec<Violation>,
}

impl Explored {
    /// How many choices lead to the states that were visited last. All schedules with fewer were explored.
    #[must_use]
    pub fn length(&self) -> usize {
        self.levels.len().saturating_sub(1)
    }
}

/// The result of a search, with the evidence for it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Outcome {
    /// What was found.
    pub explored: Explored,
    /// How far the schedules got.
    pub reached: Reached,
    /// The search finished without electing a leader, although its bounds allow an election. It proves
    /// nothing.
    pub is_vacuous: bool,
    /// Where to resume, if the search is unfinished.
    pub rest: Option<Saved>,
}

impl Outcome {
    /// Returns true if the search covered its bounds, found no violation, and is not vacuous.
    #[must_use]
    pub fn passed(&self) -> bool {
        matches!(self.explored.end, End::Complete | End::Longest) && !self.is_vacuous
    }
}

/// Explores a cluster, from the beginning or from where it was stopped. Calls `goes_on` after every few thousand states,
/// which may end the exploration. Returns from where it can go on if it is not over.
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
    from: Option<Saved>,
    goes_on: &mut dyn FnMut(&Explored) -> bool,
) -> Result<(Explored, Option<Saved>), Unsupported> {
    let outcome =
        explore_with(search, &Exemptions::default(), limits, from, &|| false, &mut |explored, _| {
            goes_on(explored)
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
    from: Option<Saved>,
    pause: Pause<'_>,
    progress: Progress<'_>,
) -> Result<Outcome, Unsupported> {
    let (first, repeats, counts_elections) = search.with_explorer(exemptions, |explorer| {
        (explorer.fingerprint(), explorer.repeats_messages(), explorer.reached().is_some())
    })?;
    let from = from.unwrap_or_else(|| Saved::beginning(first));
    let (explored, last) = visit::visit(search, exemptions, limits, (from, repeats), pause, progress)?;
    let mut outcome = Outcome { explored, reached: last.reached, is_vacuous: false, rest: None };
    match outcome.explored.end {
        End::Violated => {}
        End::Memory | End::Stopped => outcome.rest = Some(last),
        end @ (End::Complete | End::Longest) => {
            let elects_later = spot_check::confirm(search, exemptions)? && end == End::Longest;
            let is_ruled_out = search.bounds.timeouts == 0 || elects_later;
            outcome.is_vacuous = counts_elections && last.reached.elections == 0 && !is_ruled_out;
        }
    }
    Ok(outcome)
}
