//! Records and explains one run for a page, a diagram or an export.

use crate::jobs::batch::Batch;
use crate::recording::lean::{RecordedDetail, discard_explanation_data, record_lean};
use crate::recording::{Recording, record_until};
use crate::seed::{Keep, SeedRequest, run_seed};
use crate::shrink::needed_faults_of_capsule;
use crate::why::{Explanation, build_explanation};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Record;
use whitewater_sim::verdict::Verdict;

const MAX_STEPS_AFTER_VIOLATION: u32 = 60;

/// The maximum virtual time to show after a violation.
const MAX_NANOS_AFTER_VIOLATION: u64 = 1_000_000_000;

/// The output for which a run is recorded. For a single output, the trace is in the recording, and not in the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunOutput {
    /// The HTML page or a diagram. These also show some steps after a violation.
    Diagram,
    /// The steps up to the end of the run.
    Steps,
    /// The events up to the end of the run, with the contents of messages and writes.
    Events,
    /// Any of these, which takes two recordings.
    Any,
}

/// A completed run with what its [`RunOutput`] needs.
#[derive(Debug)]
#[non_exhaustive]
pub struct ExplainedRun {
    /// The judged verdict.
    pub verdict: Verdict,
    /// The recording.
    pub recording: Recording,
    /// For [`RunOutput::Any`], a second recording that continues past the violation that ended the run.
    pub extended_recording: Option<Recording>,
    /// Why the run failed.
    pub explanation: Explanation,
    /// For a capsule, the positions in the timeline of the faults that its failure needs.
    pub required_faults: Vec<usize>,
    /// False if the scenario is a capsule, and this run has another digest.
    pub is_reproduced: bool,
}

impl ExplainedRun {
    /// Runs the first seed of the batch.
    ///
    /// # Errors
    ///
    /// Returns an error if the system under test does not support the scenario.
    pub fn new(batch: &Batch<'_>, output: RunOutput) -> Result<Self, Unsupported> {
        let mut run = Self::up_to_violation(batch, output)?;
        // A window already extends past its violation as far as the run does, and another pass would take as long as the run.
        if matches!(output, RunOutput::Diagram | RunOutput::Any)
            && run.recording.omitted.is_none()
            && let Some((plan, last_step)) = plan_past_violation(batch, &run.verdict)
        {
            let records = run.recording.trace().records();
            let record_count = records.len();
            let hash = hash_records(records);
            let if_same_start = |(_, extended): (Verdict, Recording)| {
                (extended.trace().records().get(..record_count).map(hash_records) == Some(hash))
                    .then_some(extended)
            };
            let settings = Settings { goes_on: true, ..Settings::default() };
            let mut runner = batch.new_runner();
            if output == RunOutput::Any {
                run.extended_recording =
                    record_until(runner.as_mut(), plan, &settings, last_step).ok().and_then(if_same_start);
            } else {
                drop(run.recording);
                let extended_run =
                    record_lean(runner.as_mut(), plan, &settings, last_step, RecordedDetail::NodeLog);
                match extended_run.ok().and_then(if_same_start) {
                    Some(extended) => run.recording = extended,
                    // The system may not be deterministic, so the verdict must come from the same run as the recording.
                    None => run = Self::up_to_violation(batch, output)?,
                }
            }
        }
        if output != RunOutput::Any {
            discard_explanation_data(&mut run.recording);
        }
        let failure = batch.scenario.recorded_failure().filter(|_| run.is_reproduced);
        run.required_faults =
            failure.and_then(|failure| needed_faults_of_capsule(failure, batch)).unwrap_or_default();
        Ok(run)
    }

    fn up_to_violation(batch: &Batch<'_>, output: RunOutput) -> Result<Self, Unsupported> {
        let capsule = batch.scenario.recorded_failure();
        // The contents take more memory than the trace, and few explanations need them.
        let mut detail = match output {
            RunOutput::Diagram | RunOutput::Steps => RecordedDetail::NodeLog,
            RunOutput::Events | RunOutput::Any => RecordedDetail::Contents,
        };
        loop {
            let keep = match output {
                RunOutput::Diagram => Keep::WindowOrPass(detail),
                RunOutput::Steps | RunOutput::Events => Keep::Recording(detail),
                RunOutput::Any => Keep::FullRecording,
            };
            let settings = Settings { history: output != RunOutput::Diagram, ..Settings::default() };
            let request = SeedRequest { capsule, ..SeedRequest::new(settings, keep) };
            let (verdict, recording) = run_seed(batch, batch.seeds.first(), request)?.into_recording();
            let (explanation, lacks_contents) = build_explanation(&recording, &verdict);
            if !lacks_contents || detail == RecordedDetail::Contents {
                return Ok(Self {
                    is_reproduced: capsule.is_none_or(|failure| failure.digest == verdict.digest),
                    verdict,
                    recording,
                    extended_recording: None,
                    explanation,
                    required_faults: Vec::new(),
                });
            }
            detail = RecordedDetail::Contents;
        }
    }
}

/// Returns the plan and the last step for repeating a run past its violation, to record the consequences. A plan without a
/// recovery check gets extra virtual time.
fn plan_past_violation(batch: &Batch<'_>, verdict: &Verdict) -> Option<(Plan, u32)> {
    let violation = verdict.violation.as_ref()?;
    if matches!(violation.property, Property::Panicked | Property::Progress) {
        return None;
    }
    let mut plan = batch.plan(batch.seeds.first());
    if !plan.settles {
        plan.run_for = plan.run_for.saturating_add(MAX_NANOS_AFTER_VIOLATION);
    }
    Some((plan, verdict.steps.saturating_add(MAX_STEPS_AFTER_VIOLATION)))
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
