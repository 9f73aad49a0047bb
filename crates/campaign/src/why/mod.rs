//! Explains a violation: lists the steps that led to the violation, in at most fifteen lines and in
//! the terms of the Raft paper.
//!
//! The explainer starts from the contradictory events that the checker found, and works backwards.
//! Each event, such as "n5 became leader of term 4", has causes, such as the votes that n5
//! received, and each cause is explained in turn. Every event is checked against the relevant rule
//! in the paper. An explanation line says what happened, cites the section of the rule, and blames
//! the step if the rule was broken.
//!
//! An explanation uses only what was observed, so a system under test that exposes few message
//! fields gets shorter explanations.
//!
//! | event to explain | file |
//! |---|---|
//! | a node led a term, a node voted | `elections` |
//! | a node considered an index committed | `committed_entries`, `durability` |
//! | a log gained or lost an entry, a matchIndex rose without an ack | `replication` |
//! | a node applied an entry, a client was answered | `applied_entries`, `clients`, `reads` |
//! | a node sent what it had not persisted | `persistence` |
//! | a response contradicts the log of the request's sender | `log_positions` |
//! | a node used a configuration | `membership` |
//! | a pre-vote or a leadership transfer started an election | `pre_vote`, `transfer` |
//! | a violation for which the checker identified the faulty step | `extension_violations` |
//! | a message or a timer broke a rule of figure 2 | `figure_2` |
//! | a node took, sent or restored a snapshot | `snapshots`, `snapshot_writes` |
//! | a crash interrupted a step of the failing node | `interrupted_steps` |
//! | a node ran on with lost state, or halted without a loss | `lost_state` |
//! | the nodes run two releases | `releases` |
//! | the term or the commit index of a node fell | `terms` |
//! | the cluster makes no progress, or misses an expectation | `liveness` |
//!
//! `roots` chooses the first events to explain, and `explainer` follows their causes. `invariants`
//! adds violated protocol invariants. `line_selection` picks and orders the lines, including the
//! relevant faults from `faults`, `network` and `forced_events`. `message_fields` reads the fields
//! that the system reports, and `quorums` applies the quorum sizes that the system declares.
//! `window` deals with a recording that has only a part of its run.
//! `format` turns values into text. `priority` ranks the kinds of lines. `facts` has the reasons and counts that
//! lines state, and verifies them.

pub(crate) mod advice;
mod applied_entries;
mod clients;
mod committed_entries;
mod durability;
mod elections;
mod explainer;
mod extension_violations;
mod facts;
mod faults;
mod figure_2;
mod forced_events;
pub(crate) mod format;
mod interrupted_steps;
mod invariants;
mod line_selection;
mod liveness;
mod log_positions;
mod lost_state;
mod membership;
mod message_fields;
mod network;
mod partial_writes;
mod persistence;
mod pre_vote;
mod priority;
mod quorums;
mod reads;
mod releases;
mod replication;
mod roots;
mod snapshot_writes;
mod snapshots;
mod terms;
mod transfer;
mod window;

use crate::jobs::batch::Batch;
use crate::recording::Recording;
use crate::recording::lean::RecordedDetail;
use crate::seed::{Keep, SeedRequest, SeedRun, run_plan, run_seed};
use crate::why::explainer::Explainer;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;

/// The largest number of lines in an explanation.
pub const MAX_LINES: usize = 15;

pub use crate::explanation::{Explanation, Line};

/// Explains why a recorded run failed. The explanation is empty if the run passed.
#[must_use]
pub fn explain(recording: &Recording, verdict: &Verdict) -> Explanation {
    build_explanation(recording, verdict).0
}

/// Returns the explanation, and whether it looked for message contents that the recording lacks.
pub(crate) fn build_explanation(recording: &Recording, verdict: &Verdict) -> (Explanation, bool) {
    let mut explainer = Explainer::new(recording, verdict);
    explainer.explain_primary_failure();
    explainer.run_explain_tasks();
    explainer.finish_explanation();
    let lacks_contents = explainer.lacks_contents.get();
    let mut notices = releases::release_notices(verdict);
    notices.extend(recording.kit_choices.iter().cloned());
    let missing_fields = Vec::from_iter(explainer.fields.missing());
    if !missing_fields.is_empty() && !explainer.has_blamed_step() {
        notices.push(format!(
            "the run shows no {}; report that to have more steps checked",
            missing_fields.join(" or ")
        ));
    }
    let mut lines =
        explainer.select_lines(MAX_LINES - notices.len() - usize::from(recording.omitted.is_some()));
    window::add_notice(&mut lines, recording, verdict);
    if !lines.is_empty() {
        let at = At { time: 0, step: 0, node: NodeId(0) };
        let line = |text| Line { at, text, section: "".into(), broken: false };
        lines.splice(..0, notices.into_iter().map(line));
    }
    (Explanation { lines, needs: None }, lacks_contents)
}

/// Runs one seed of the batch's scenario and explains the result. Returns the verdict, which
/// includes the trace, and the explanation. Of a run with a million events, only the part around the failure is traced.
///
/// # Errors
///
/// Returns an error if the system under test does not support the scenario's settings.
pub fn run_and_explain(
    batch: &Batch<'_>,
    seed: u64,
    settings: &Settings,
) -> Result<(Verdict, Explanation), Unsupported> {
    run_seed(batch, seed, request_to_explain(*settings)).map(|run| explain_run(run, settings))
}

/// Like [`run_and_explain`], but takes a runner and a plan instead of a batch and a seed.
///
/// # Errors
///
/// Returns an error if the system under test does not support the plan's settings.
pub fn run_and_explain_plan(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, Explanation), Unsupported> {
    run_plan(runner, plan, None, request_to_explain(*settings)).map(|run| explain_run(run, settings))
}

pub(crate) fn request_to_explain<'a>(settings: Settings) -> SeedRequest<'a> {
    SeedRequest::new(settings, Keep::Window(RecordedDetail::States))
}

/// Explains a run that [`request_to_explain`] has asked for with these settings. The verdict gets the recorded trace.
pub(crate) fn explain_run(run: SeedRun, settings: &Settings) -> (Verdict, Explanation) {
    let (mut verdict, recording) = run.into_recording();
    let explanation = explain(&recording, &verdict);
    verdict.trace = recording.into_records();
    verdict.history = verdict.history.filter(|_| settings.history);
    (verdict, explanation)
}
