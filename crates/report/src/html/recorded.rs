//! Runs a capsule or a scenario once, and records everything that its page and its pictures show.

use crate::html::RunView;
use crate::subject::Subject;
use whitewater_campaign::batch::{Batch, RunnerFactory};
use whitewater_campaign::recording::{Recording, record_until, record_with_contents};
use whitewater_campaign::shrink::needed_faults_of_capsule;
use whitewater_campaign::why::{Explanation, explain};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

const MAX_STEPS_AFTER_VIOLATION: u32 = 60;

/// The maximum virtual time to show after a violation.
const MAX_NANOS_AFTER_VIOLATION: u64 = 1_000_000_000;

/// A run with its verdict and its recording.
#[derive(Debug)]
pub struct RecordedRun {
    subject: Subject,
    verdict: Verdict,
    recording: Recording,
    /// A longer recording that shows what happened after the violation, if a violation ended the run.
    extended: Option<Recording>,
    explanation: Explanation,
    required_faults: Vec<usize>,
    is_reproduced: bool,
}

impl RecordedRun {
    /// Records the first seed of `subject`.
    ///
    /// # Errors
    ///
    /// If the system cannot run the scenario.
    pub fn new(mut subject: Subject, runner: RunnerFactory) -> Result<Self, Unsupported> {
        let Subject { scenario, seeds, asked: options, .. } = &subject;
        let (batch, expected) = (
            Batch { scenario, seeds: *seeds, overrides: &options.overrides, runner },
            scenario.recorded_failure(),
        );
        let (verdict, recording) = record_run(&batch, expected)?;
        let is_reproduced = expected.is_none_or(|expected| expected.digest == verdict.digest);
        let explanation = explain(&recording, &verdict);
        let required_faults = expected
            .filter(|_| is_reproduced)
            .and_then(|expected| needed_faults_of_capsule(expected, &batch))
            .unwrap_or_default();
        let (extended, waivers) =
            (record_past_violation(&batch, &verdict, &recording), batch.system_waivers());
        subject.scenario = subject.scenario.with_exemptions(&waivers);
        Ok(Self { subject, verdict, recording, extended, explanation, required_faults, is_reproduced })
    }

    /// Returns false if the scenario is a capsule, and this run differs from the one that it records.
    #[must_use]
    pub fn is_reproduced(&self) -> bool {
        self.is_reproduced
    }

    /// Returns a view of the run up to its last step.
    #[must_use]
    pub fn view(&self) -> RunView<'_> {
        let Self { subject, verdict, recording, explanation, required_faults, .. } = self;
        RunView { subject, verdict, film: recording, story: explanation, needs: required_faults }
    }

    /// Returns a view of the run that continues past the violation that ended it.
    #[must_use]
    pub fn with_aftermath(&self) -> RunView<'_> {
        RunView { film: self.extended.as_ref().unwrap_or(&self.recording), ..self.view() }
    }
}

/// Records the run. A capsule does not say whether an invariant violation stopped its run early, so
/// if the digest of the full run differs, this retries with `stop_early`.
fn record_run(
    batch: &Batch<'_>,
    expected: Option<&RecordedFailure>,
) -> Result<(Verdict, Recording), Unsupported> {
    let record_with = |stop_early| {
        let settings = Settings { history: true, stop_early, ..Settings::default() };
        record_with_contents(batch.new_runner().as_mut(), batch.plan(batch.seeds.first()), &settings)
    };
    let full = record_with(false)?;
    match expected {
        Some(expected) if expected.digest != full.0.digest => {
            let stopped = record_with(true)?;
            Ok(if stopped.0.digest == expected.digest { stopped } else { full })
        }
        Some(_) | None => Ok(full),
    }
}

/// Runs the plan again and continues after the violation that ended it, to show its consequences. New failures are
/// ignored, and a run that was cut off at the violation gets more time. Returns `None` if the first part differs from
/// the first recording.
fn record_past_violation(batch: &Batch<'_>, verdict: &Verdict, recording: &Recording) -> Option<Recording> {
    let violation = verdict.violation.as_ref()?;
    if matches!(violation.property, Property::Panicked | Property::Progress) {
        return None;
    }
    let settings = Settings { goes_on: true, ..Settings::default() };
    let last_step = verdict.steps.saturating_add(MAX_STEPS_AFTER_VIOLATION);
    let mut plan = batch.plan(batch.seeds.first());
    if !plan.settles {
        plan.run_for = plan.run_for.saturating_add(MAX_NANOS_AFTER_VIOLATION);
    }
    let (_, extended) = record_until(batch.new_runner().as_mut(), plan, &settings, last_step).ok()?;
    extended.trace().records().starts_with(recording.trace().records()).then_some(extended)
}
