//! Explains a run as if it were the only run of its scenario.

use crate::why::liveness::expectations::judge_alone;
use crate::why::{Story, explain};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;

/// Like [`told`](crate::why::told), but judges the run as the only one of its scenario; see `judge_alone`.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn explain_alone(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    judges_sometimes: bool,
) -> Result<(Verdict, Story), Unsupported> {
    explain(runner, plan, settings, |verdict| judge_alone(verdict, judges_sometimes))
}
