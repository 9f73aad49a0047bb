//! Records a run for a single output. Unlike a [`RecordedRun`](super::recorded::RecordedRun), which serves
//! every output, it keeps one recording and one copy of the trace.

use crate::html::RunView;
use crate::html::recorded::{plan_past_violation, record_run};
use crate::subject::Subject;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;
use whitewater_campaign::batch::{Batch, RunnerFactory};
use whitewater_campaign::internal::{
    RecordedDetail, discard_explanation_data, explain_unless_contents_are_missing, judge, omitted,
    record_around_failure, record_lean,
};
use whitewater_campaign::recording::Recording;
use whitewater_campaign::shrink::needed_faults_of_capsule;
use whitewater_campaign::why::{Explanation, explain};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Record;
use whitewater_sim::verdict::Verdict;

/// The output for which a run is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunOutput {
    /// The HTML page or a diagram. These also show some steps after a violation.
    Diagram,
    /// The steps up to the end of the run.
    Steps,
    /// The events up to the end of the run, with the contents of messages and writes.
    Events,
}

/// A completed run with what one [`RunOutput`] needs.
#[derive(Debug)]
pub struct LeanRun {
    subject: Subject,
    verdict: Verdict,
    recording: Recording,
    explanation: Explanation,
    required_faults: Vec<usize>,
    is_reproduced: bool,
}

impl LeanRun {
    /// Runs the scenario of `subject` with its first seed, and records the run.
    ///
    /// # Errors
    ///
    /// Returns an error if the system under test does not support the scenario.
    pub fn new(mut subject: Subject, runner: RunnerFactory, output: RunOutput) -> Result<Self, Unsupported> {
        let Subject { scenario, seeds, asked: options, .. } = &subject;
        let batch = Batch { scenario, seeds: *seeds, overrides: &options.overrides, runner };
        let (mut verdict, mut recording, mut explanation) = record_and_explain(&batch, output)?;
        // A window already extends past its violation as far as the run does, and another pass would take as long as the run.
        if output == RunOutput::Diagram
            && omitted(&recording).is_none()
            && let Some((plan, settings, last_step)) = plan_past_violation(&batch, &verdict)
        {
            let records = recording.trace().records();
            let (record_count, hash) = (records.len(), hash_records(records));
            drop(recording);
            let extended_run =
                record_lean(batch.new_runner().as_mut(), plan, &settings, last_step, RecordedDetail::NodeLog);
            let has_same_start = |(_, extended): &(Verdict, Recording)| {
                extended.trace().records().get(..record_count).map(hash_records) == Some(hash)
            };
            match extended_run.ok().filter(has_same_start) {
                Some((_, extended)) => recording = extended,
                // The system may not be deterministic, so the verdict must come from the same run as the recording.
                None => (verdict, recording, explanation) = record_and_explain(&batch, output)?,
            }
        }
        discard_explanation_data(&mut recording);
        let recorded_failure = scenario.recorded_failure();
        let is_reproduced = recorded_failure.is_none_or(|failure| failure.digest == verdict.digest);
        let required_faults = recorded_failure
            .filter(|_| is_reproduced)
            .and_then(|failure| needed_faults_of_capsule(failure, &batch))
            .unwrap_or_default();
        let waivers = batch.system_waivers();
        subject.scenario = subject.scenario.with_exemptions(&waivers);
        Ok(Self { subject, verdict, recording, explanation, required_faults, is_reproduced })
    }

    /// Returns false if the scenario is a capsule and this run's digest differs from the saved digest.
    #[must_use]
    pub fn is_reproduced(&self) -> bool {
        self.is_reproduced
    }

    /// Returns the data for the output. The trace is in the recording, and not in the verdict.
    #[must_use]
    pub fn view(&self) -> RunView<'_> {
        let Self { subject, verdict, recording, explanation, required_faults, .. } = self;
        RunView { subject, verdict, film: recording, story: explanation, needs: required_faults }
    }
}

fn record_and_explain(
    batch: &Batch<'_>,
    output: RunOutput,
) -> Result<(Verdict, Recording, Explanation), Unsupported> {
    let record = |detail| {
        record_run(batch, batch.scenario.recorded_failure(), |runner, plan, settings| {
            if output == RunOutput::Diagram {
                let settings = Settings { history: false, ..*settings };
                return record_around_failure(runner, plan, &settings, detail, true, &|verdict| {
                    judge(batch, verdict)
                });
            }
            let (mut verdict, recording) = record_lean(runner, plan, settings, u32::MAX, detail)?;
            judge(batch, &mut verdict);
            Ok((verdict, recording))
        })
    };
    // The contents take more memory than the trace, and few explanations need them.
    if output != RunOutput::Events {
        let (verdict, recording) = record(RecordedDetail::NodeLog)?;
        if let Some(explanation) = explain_unless_contents_are_missing(&recording, &verdict) {
            return Ok((verdict, recording, explanation));
        }
    }
    let (verdict, recording) = record(RecordedDetail::Contents)?;
    let explanation = explain(&recording, &verdict);
    Ok((verdict, recording, explanation))
}

/// Hashes a trace, so that it can be compared with another without keeping both.
fn hash_records(records: &[Record]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for &Record { time, step, cause, term, a, b, node, peer, what } in records {
        (time, [step, cause, term, a, b, node.0.into(), peer.0.into()], discriminant(&what))
            .hash(&mut hasher);
    }
    hasher.finish()
}
