//! Explains one run, and evaluates the scenario's multi-seed expectations on that run alone.

use crate::why::liveness::expectations::apply_expectations_to_run;
use crate::why::{Explanation, record_and_explain};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;

/// Like [`run_and_explain_plan`](crate::why::run_and_explain_plan), but expectations that normally
/// span all seeds of a scenario are evaluated on this run alone. A `sometimes` expectation is
/// evaluated only if `enforce_sometimes` is set.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn explain_single_run(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    enforce_sometimes: bool,
) -> Result<(Verdict, Explanation), Unsupported> {
    record_and_explain(runner, plan, settings, |verdict| {
        apply_expectations_to_run(verdict, enforce_sometimes)
    })
}
