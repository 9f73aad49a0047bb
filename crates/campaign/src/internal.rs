//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::recording::lean::{RecordedDetail, discard_explanation_data, record_lean};
pub use crate::runner::effects::{ActionEffects, ActionPlace, IdleAction};
pub use crate::runner::fuzz::resume::Resumption;
pub use crate::shrink::ddmin::ddmin;
pub use crate::text::{format_number, pluralize, printable};
pub use crate::why::advice::{Advice, advise};
pub use crate::why::single_run::{
    apply_expectations_to_run, explain_single_run, explain_unless_contents_are_missing,
};

use crate::jobs::batch::Batch;
use crate::recording::Recording;
use crate::runner::fuzz::CauseCounts;
use crate::runner::run::{RunEvent, RunOptions, run_batches};
use crate::runner::summary::Summary;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use whitewater_check::types::Nanos;
use whitewater_scenario::internal::MeasureBound;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::internal::RunDetails;
use whitewater_sim::internal::{CapacitySample, ExpectationKind, Periods};
use whitewater_sim::verdict::Verdict;

/// The lags and queues of a run with `capacity`.
#[must_use]
pub fn capacity_samples(recording: &Recording) -> &[CapacitySample] {
    &recording.capacity_samples
}

/// The outages and faults of a run.
#[must_use]
pub fn periods(recording: &Recording) -> &Periods {
    &recording.periods
}

/// What the actions of `scenario` did in the counted runs.
#[must_use]
pub fn action_effects<'a>(counts: &'a CauseCounts, scenario: &Scenario) -> Option<&'a ActionEffects> {
    counts.effects.get(scenario.text())
}

/// How many nodes the recovery check crashed in the counted runs.
#[must_use]
pub fn recovery_crashes(counts: &CauseCounts) -> u64 {
    counts.effects.values().map(|effects| effects.recovery_crashes).fold(0, u64::saturating_add)
}

/// Restores the result of [`action_effects`] from a saved report.
pub fn set_action_effects(counts: &mut CauseCounts, scenario: &Scenario, effects: ActionEffects) {
    counts.effects.insert(scenario.text().to_owned(), effects);
}

/// The number of runs in which the linearizability search did not finish.
#[must_use]
pub fn undecided_runs(summary: &Summary) -> u64 {
    summary.runs_failing_expectation(ExpectationKind::SearchFinishes)
}

/// The bounds that apply to all runs together, by the position of their expectation.
#[must_use]
pub fn pooled_bounds(summary: &Summary) -> BTreeMap<usize, MeasureBound> {
    summary.pooled_bounds()
}

/// Like [`run_with_causes`](crate::run::run_with_causes). `on_verdict` sees each run with the index of its batch.
/// `outline` receives the faults, elections and commits of the first run that ends. While no run ends, `on_wait` is
/// called ten times per second with the virtual time and the `run_for` of the run that has the most time left.
pub fn run_with_outline(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
    on_verdict: &mut dyn FnMut(usize, &Verdict),
    on_wait: &mut dyn FnMut(Nanos, Nanos),
    outline: Option<&OnceLock<RunDetails>>,
) -> (Vec<Summary>, CauseCounts) {
    run_batches(batches, options, abort, on_event, on_verdict, on_wait, outline)
}
