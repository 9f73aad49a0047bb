//! Runs a scenario or a capsule (saved failing run) once, and records the data for the run's HTML
//! page and diagrams.

use crate::html::RunView;
use crate::subject::Subject;
use whitewater_campaign::batch::{Batch, RunnerFactory};
use whitewater_campaign::internal::judge;
use whitewater_campaign::recording::{Recording, record_until, record_with_contents};
use whitewater_campaign::shrink::needed_faults_of_capsule;
use whitewater_campaign::why::{Explanation, explain};
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;

const MAX_STEPS_AFTER_VIOLATION: u32 = 60;

/// The maximum virtual time to show after a violation.
const MAX_NANOS_AFTER_VIOLATION: u64 = 1_000_000_000;

/// A completed run with its result, its recording and the explanation of its failure.
#[derive(Debug)]
pub struct RecordedRun {
    subject: Subject,
    verdict: Verdict,
    recording: Recording,
    /// A second recording that continues past the violation that ended the run, if there was one.
    extended_recording: Option<Recording>,
    explanation: Explanation,
    required_faults: Vec<usize>,
    is_reproduced: bool,
}

impl RecordedRun {
    /// Runs the scenario of `subject` with its first seed, and records the run.
    ///
    /// # Errors
    ///
    /// Returns an error if the system under test does not support the scenario.
    pub fn new(mut subject: Subject, runner_factory: RunnerFactory) -> Result<Self, Unsupported> {
        let Subject { scenario, seeds, asked: options, .. } = &subject;
        let (batch, recorded_failure) = (
            Batch { scenario, seeds: *seeds, overrides: &options.overrides, runner: runner_factory },
            scenario.recorded_failure(),
        );
        let (mut verdict, recording) = record_run(&batch, recorded_failure, record_with_contents)?;
        judge(&batch, &mut verdict);
        let is_reproduced = recorded_failure.is_none_or(|failure| failure.digest == verdict.digest);
        let explanation = explain(&recording, &verdict);
        let required_faults = recorded_failure
            .filter(|_| is_reproduced)
            .and_then(|failure| needed_faults_of_capsule(failure, &batch))
            .unwrap_or_default();
        let (extended_recording, waivers) =
            (record_past_violation(&batch, &verdict, &recording), batch.system_waivers());
        subject.scenario = subject.scenario.with_exemptions(&waivers);
        Ok(Self {
            subject,
            verdict,
            recording,
            extended_recording,
            explanation,
            required_faults,
            is_reproduced,
        })
    }

    /// Returns false if the scenario is a capsule (saved failing run) and this run's digest differs from
    /// the saved digest.
    #[must_use]
    pub fn is_reproduced(&self) -> bool {
        self.is_reproduced
    }

    /// Returns the data that the HTML page and diagrams need, up to the step that ended the run.
    #[must_use]
    pub fn view(&self) -> RunView<'_> {
        let Self { subject, verdict, recording, explanation, required_faults, .. } = self;
        RunView { subject, verdict, film: recording, story: explanation, needs: required_faults }
    }

    /// Returns a view of the run that includes the steps after the violation, if those were recorded.
    #[must_use]
    pub fn view_past_violation(&self) -> RunView<'_> {
        RunView { film: self.extended_recording.as_ref().unwrap_or(&self.recording), ..self.view() }
    }
}

/// Records the run. A capsule (saved failing run) does not store whether its run stopped at the first
/// invariant violation. If the full run does not match the saved digest, this function therefore
/// tries again with `stop_early`.
pub(super) fn record_run(
    batch: &Batch<'_>,
    recorded_failure: Option<&RecordedFailure>,
    record: impl Fn(&mut dyn Runner, Plan, &Settings) -> Result<(Verdict, Recording), Unsupported>,
) -> Result<(Verdict, Recording), Unsupported> {
    let record_once = |stop_early| {
        let settings = Settings { history: true, stop_early, ..Settings::default() };
        record(batch.new_runner().as_mut(), batch.plan(batch.seeds.first()), &settings)
    };
    let full_run = record_once(false)?;
    match recorded_failure {
        Some(failure) if failure.digest != full_run.0.digest => {
            let early_stopped_run = record_once(true)?;
            Ok(if early_stopped_run.0.digest == failure.digest { early_stopped_run } else { full_run })
        }
        Some(_) | None => Ok(full_run),
    }
}

/// Returns the plan, the settings and the last step for repeating a run past its violation, to record the
/// violation's consequences. Further failures are ignored, and a plan without a recovery phase gets extra
/// virtual time.
pub(super) fn plan_past_violation(batch: &Batch<'_>, verdict: &Verdict) -> Option<(Plan, Settings, u32)> {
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
    Some((plan, settings, last_step))
}

/// Repeats the run and continues past the violation. Returns `None` if the repeated run does not begin with
/// the same trace as `recording`.
fn record_past_violation(batch: &Batch<'_>, verdict: &Verdict, recording: &Recording) -> Option<Recording> {
    let (plan, settings, last_step) = plan_past_violation(batch, verdict)?;
    let (_, extended_recording) =
        record_until(batch.new_runner().as_mut(), plan, &settings, last_step).ok()?;
    extended_recording
        .trace()
        .records()
        .starts_with(recording.trace().records())
        .then_some(extended_recording)
}
