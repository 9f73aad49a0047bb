//! Explains one run, and evaluates the scenario's multi-seed expectations on that run alone.

pub use crate::why::liveness::expectations::apply_expectations_to_run;

use crate::recording::Recording;
use crate::why::{Explanation, build_explanation, record_and_explain};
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

/// Like [`explain`](crate::why::explain), but returns `None` if the explanation depends on the contents of a
/// message that were not recorded.
#[must_use]
pub fn explain_unless_contents_are_missing(recording: &Recording, verdict: &Verdict) -> Option<Explanation> {
    let (explanation, lacks_contents) = build_explanation(recording, verdict);
    (!lacks_contents).then_some(explanation)
}
