//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::explained_run::{ExplainedRun, RunOutput};
pub use crate::fault_model::within_fault_model;
pub use crate::kit_choices::{KIT_CHOICES, with_options};
pub use crate::recording::lean::{RecordedDetail, record_lean};
pub use crate::recording::window::{MAX_EVENTS_RECORDED_WHOLE, Omitted, record_window};
pub use crate::runner::effects::{ActionEffects, ActionPlace, IdleAction};
pub use crate::runner::fuzz::resume::Resumption;
pub use crate::runner::uncaught_errors::UncaughtErrorCounts;
pub use crate::seed::{Keep, SeedRequest, SeedRun, run_seed, run_seed_on};
pub use crate::shrink::ddmin::ddmin;
pub use crate::summary::evaluation::{EvaluatedExpectation, ExpectationStatus};
pub use crate::text::{format_number, pluralize, printable, role_name};
pub use crate::why::advice::{Advice, advise};
pub use crate::why::format::format_millis;

use crate::debug::recording::Stop;
use crate::jobs::batch::Batch;
use crate::recording::Recording;
use crate::runner::fuzz::CauseCounts;
use crate::runner::run::{RunEvent, RunOptions, RunOrder, run_batches};
use crate::summary::Summary;
use std::sync::atomic::AtomicBool;
use whitewater_check::types::Nanos;
use whitewater_scenario::measure::MeasureBound;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::internal::{CapacitySample, Periods};
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, Verdict};

/// The lags and queues of a run with `capacity`.
#[must_use]
pub fn capacity_samples(recording: &Recording) -> &[CapacitySample] {
    &recording.capacity_samples
}

/// The number by which `goto` reaches a stop: that of the step that has ended there, or else of the latest one.
#[must_use]
pub fn step_at(stop: &Stop) -> u32 {
    stop.ended_step.unwrap_or(stop.step)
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

/// The keys of the expectations that fail the scenario although no run has failed because of them. A bound comes with its
/// result over all runs.
#[must_use]
pub fn overall_misses(
    summary: &Summary,
    scenario: &Scenario,
) -> Vec<(ExpectationKey, Option<(MeasureBound, ExpectationResult)>)> {
    summary.evaluate(scenario).overall_misses().collect()
}

/// Every expectation of the scenario, with its status.
#[must_use]
pub fn evaluated_expectations<'a>(
    summary: &'a Summary,
    scenario: &Scenario,
) -> Vec<EvaluatedExpectation<'a>> {
    summary.evaluate(scenario).expectations().collect()
}

/// Completes a summary that was read from a saved report, whose first seed is `seed`.
pub fn declare_saved_expectations(summary: &mut Summary, scenario: &Scenario, seed: u64) {
    summary.declare_saved(scenario, seed);
}

/// What the recording of a long run leaves out. `None` if it has the whole run.
#[must_use]
pub fn omitted(recording: &Recording) -> Option<&Omitted> {
    recording.omitted.as_ref()
}

/// Like [`run_with_causes`](crate::run::run_with_causes). With `keeps_outlines`, each verdict has its run's faults,
/// elections and commits. While no run ends, `on_wait` is called ten times per second with the virtual time and the `run_for`
/// of the run that has the most time left.
pub fn run_with_outline(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
    on_wait: &mut dyn FnMut(Nanos, Nanos),
    keeps_outlines: bool,
) -> (Vec<Summary>, CauseCounts) {
    run_batches(batches, options, abort, on_event, RunOrder::ByBatch, on_wait, keeps_outlines)
}

/// Like [`run_with_outline`], but runs one seed of each batch in turn. After an abort, all batches have the results of
/// equally many seeds, from their first one on. `on_verdict` sees each counted run with the index of its batch.
pub fn run_in_rounds(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
    on_verdict: &mut dyn FnMut(usize, &Verdict),
    on_wait: &mut dyn FnMut(Nanos, Nanos),
) -> (Vec<Summary>, CauseCounts) {
    run_batches(batches, options, abort, on_event, RunOrder::InRounds(on_verdict), on_wait, false)
}
