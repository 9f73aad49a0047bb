//! One run of a scenario or a capsule (saved failing run), with the data for its HTML page and diagrams.

use crate::html::RunView;
use crate::subject::Subject;
use whitewater_campaign::ExplainedRun;
use whitewater_campaign::RunOutput;
use whitewater_campaign::batch::{Batch, RunnerFactory};
use whitewater_sim::replica::Unsupported;

/// A completed run with its result, its recording and the explanation of its failure.
#[derive(Debug)]
pub struct RecordedRun {
    subject: Subject,
    run: ExplainedRun,
}

/// Like [`RecordedRun::new`], but keeps only what `output` needs, in [`RecordedRun::view`].
///
/// # Errors
///
/// Returns an error if the system under test does not support the scenario.
pub fn record_for(
    mut subject: Subject,
    runner: RunnerFactory,
    output: RunOutput,
) -> Result<RecordedRun, Unsupported> {
    let Subject { scenario, seeds, asked: options, .. } = &subject;
    let batch = Batch { scenario, seeds: *seeds, overrides: &options.overrides, runner };
    let run = ExplainedRun::new(&batch, output)?;
    let waivers = batch.system_waivers();
    subject.scenario = subject.scenario.with_exemptions(&waivers);
    Ok(RecordedRun { subject, run })
}

impl RecordedRun {
    /// Runs the scenario of `subject` with its first seed, and records the run.
    ///
    /// # Errors
    ///
    /// Returns an error if the system under test does not support the scenario.
    pub fn new(subject: Subject, runner_factory: RunnerFactory) -> Result<Self, Unsupported> {
        record_for(subject, runner_factory, RunOutput::Any)
    }

    /// Returns false if the scenario is a capsule (saved failing run) and this run's digest differs from
    /// the saved digest.
    #[must_use]
    pub fn is_reproduced(&self) -> bool {
        self.run.is_reproduced
    }

    /// Returns the data that the HTML page and diagrams need, up to the step that ended the run.
    #[must_use]
    pub fn view(&self) -> RunView<'_> {
        let ExplainedRun { verdict, recording, explanation, required_faults, .. } = &self.run;
        RunView { subject: &self.subject, verdict, recording, explanation, needs: required_faults }
    }

    /// Returns a view of the run that includes the steps after the violation, if those were recorded.
    #[must_use]
    pub fn view_past_violation(&self) -> RunView<'_> {
        RunView {
            recording: self.run.extended_recording.as_ref().unwrap_or(&self.run.recording),
            ..self.view()
        }
    }
}
