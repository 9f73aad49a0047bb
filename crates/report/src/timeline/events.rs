//! Writes the whole trace of one run as lines of JSON, for programs that analyse it: a header, a line for each record,
//! and a short verdict.

use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::encoding::tagged::{TaggedLine, json_line};
use crate::subject::Subject;
use crate::timeline::event_fields::{EventFields, name_and_fields};
use crate::timeline::node_states::{StateFields, StateIndex};
use crate::timeline::trace::{describe_at, is_cluster_wide};
use serde::Serialize;
use whitewater_campaign::recording::Recording;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_sim::decoded::LinkState;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::{Outcome, Verdict};

#[doc(hidden)]
pub use crate::compat::events::*;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/events";

/// The version of this format.
const VERSION: u32 = 1;

/// The fields that identify the run.
#[derive(Debug, Serialize)]
pub(crate) struct Header<'a> {
    scenario: &'a str,
    seed: DecimalString,
    system: &'a str,
    bug: Option<&'a str>,
    nodes: u8,
}

impl<'a> Header<'a> {
    pub(crate) fn from_verdict(verdict: &'a Verdict) -> Self {
        Self {
            scenario: &verdict.scenario,
            seed: DecimalString(verdict.seed),
            system: &verdict.system,
            bug: verdict.bug.as_deref(),
            nodes: verdict.nodes,
        }
    }
}

/// A record of the trace.
#[derive(Debug, Serialize)]
struct EventJson {
    line: &'static str,
    time_ns: u64,
    step: u32,
    cause: Option<u32>,
    node: Option<String>,
    what: &'static str,
    #[serde(flatten)]
    details: EventFields,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(flatten)]
    full: StateFields,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    log_lines: Vec<String>,
}

/// The header line of a trace whose events include node state.
#[derive(Debug, Serialize)]
struct DetailedHeader<'a> {
    #[serde(flatten)]
    run: Header<'a>,
    /// The fields that the system does not report, and that events therefore lack.
    not_observed: Vec<&'static str>,
}

/// The short verdict in the last line.
#[derive(Debug, Serialize)]
pub(crate) struct VerdictJson<'a> {
    line: &'static str,
    outcome: &'static str,
    violation: Option<&'a str>,
    early: Vec<&'a str>,
    steps: u32,
    events: u64,
    time_ns: u64,
    digest: Digest,
}

/// The lines of a run, each with its newline. The verdict must hold the whole trace.
pub fn lines<'a>(subject: &Subject, verdict: &'a Verdict) -> impl Iterator<Item = String> + use<'a> {
    let header =
        TaggedLine { format: FORMAT, version: VERSION, line: "header", rest: Header::from_verdict(verdict) };
    let timeline = subject.timeline(verdict.seed);
    let mut links = LinkState::default();
    let events = (0..verdict.trace.len())
        .map(move |index| json_line(&event_json(&verdict.trace, index, &timeline, &mut links)));
    std::iter::once(json_line(&header))
        .chain(events)
        .chain(std::iter::once_with(|| json_line(&VerdictJson::from_verdict(verdict))))
}

/// Like [`lines`], plus the fields needed to track each node's term, vote, log, commit index and role.
/// The recording must come from `record_with_contents`, together with this verdict.
pub fn lines_with_state<'a>(
    subject: &Subject,
    verdict: &'a Verdict,
    recording: &'a Recording,
) -> impl Iterator<Item = String> + use<'a> {
    let states = StateIndex::from_recording(recording);
    let rest = DetailedHeader { run: Header::from_verdict(verdict), not_observed: states.not_observed() };
    let header = json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "header", rest });
    let timeline = subject.timeline(verdict.seed);
    let mut links = LinkState::default();
    let events = (0..verdict.trace.len()).map(move |index| {
        let log_lines = recording.log().after(index).map(|line| line.text.clone()).collect();
        let event = event_json(&verdict.trace, index, &timeline, &mut links);
        json_line(&EventJson { full: states.fields_at(index), log_lines, ..event })
    });
    std::iter::once(header)
        .chain(events)
        .chain(std::iter::once_with(|| json_line(&VerdictJson::from_verdict(verdict))))
}

/// Converts the record at `index` to JSON, and applies it to `links`.
fn event_json(
    records: &[Record],
    index: usize,
    timeline: &[TimelineEntry],
    links: &mut LinkState,
) -> EventJson {
    let record = &records[index];
    links.apply(index, record);
    let (name, details) = name_and_fields(record, links);
    // A step's own effects have that step as their cause, which is redundant, so omit it.
    let cause = (record.cause != 0 && record.cause != record.step).then_some(record.cause);
    EventJson {
        line: "event",
        time_ns: record.time,
        step: record.step,
        cause,
        node: (!is_cluster_wide(record.what)).then(|| record.node.to_string()),
        what: name,
        details,
        text: (record.what == RecordKind::Act).then(|| describe_at(records, index, timeline)),
        full: StateFields::default(),
        log_lines: Vec::new(),
    }
}

impl<'a> VerdictJson<'a> {
    pub(crate) fn from_verdict(verdict: &'a Verdict) -> Self {
        Self {
            line: "verdict",
            outcome: match verdict.outcome() {
                Outcome::Held => "held",
                Outcome::Unmet => "unmet",
                Outcome::Violated => "violated",
            },
            violation: verdict.violation.as_ref().map(|violation| violation.property.name()),
            early: verdict.early.iter().map(|invariant| invariant.finding.property.name()).collect(),
            steps: verdict.steps,
            events: verdict.events,
            time_ns: verdict.time,
            digest: Digest(verdict.digest),
        }
    }
}
