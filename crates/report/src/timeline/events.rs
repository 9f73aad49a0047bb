//! Writes the whole trace of one run as JSON Lines, for programs that analyse traces. The output is
//! a header line, one line for each trace record, and a final line with the run's result.

use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::encoding::tagged::{TaggedLine, json_line};
use crate::subject::Subject;
use crate::timeline::append_fields::AppendFields;
use crate::timeline::event_fields::{EventFields, event_name_and_fields};
use crate::timeline::node_states::{StateFieldLookup, StateFields};
use crate::timeline::trace::{describe_record_at, is_cluster_wide};
use serde::Serialize;
use whitewater_campaign::recording::Recording;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_sim::decoded::LinkState;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::{Outcome, Verdict};

/// The value of the `format` field in the header line of a JSON trace.
const JSON_FORMAT_NAME: &str = "whitewater/events";

/// The first bytes of every JSON trace.
pub const JSON_START: &str = r#"{"format":"whitewater/events","#;

/// The value of the `version` field in the header line of a JSON trace.
const JSON_FORMAT_VERSION: u32 = 1;

/// The first line of a JSON trace, which identifies the run.
#[derive(Debug, Serialize)]
pub(crate) struct RunHeader<'a> {
    scenario: &'a str,
    seed: DecimalString,
    system: &'a str,
    bug: Option<&'a str>,
    nodes: u8,
}

impl<'a> RunHeader<'a> {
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

/// The JSON form of one trace record.
#[derive(Debug, Serialize)]
struct EventJson<'a> {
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
    full: StateFields<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    log_lines: Vec<String>,
}

/// The first line of a JSON trace whose events also include each node's Raft state.
#[derive(Debug, Serialize)]
struct StateTraceHeader<'a> {
    #[serde(flatten)]
    run: RunHeader<'a>,
    /// The event fields that are missing from this trace because the system under test does not report
    /// them.
    not_observed: Vec<&'static str>,
}

/// The last line of a JSON trace, which summarises the run's result.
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

/// Returns the JSON lines of a run's trace, each ending in a newline. `verdict` must hold the
/// complete trace, not only its end.
pub fn lines<'a>(subject: &Subject, verdict: &'a Verdict) -> impl Iterator<Item = String> + use<'a> {
    let header = TaggedLine {
        format: JSON_FORMAT_NAME,
        version: JSON_FORMAT_VERSION,
        line: "header",
        rest: RunHeader::from_verdict(verdict),
    };
    let timeline = subject.timeline(verdict.seed);
    let known = AppendFields::detect(&verdict.trace);
    let mut links = LinkState::default();
    let events = (0..verdict.trace.len()).map(move |record_index| {
        json_line(&event_json(&verdict.trace, record_index, &timeline, &mut links, known))
    });
    std::iter::once(json_line(&header))
        .chain(events)
        .chain(std::iter::once_with(|| json_line(&VerdictJson::from_verdict(verdict))))
}

/// Like [`lines`], plus the fields needed to track each node's term, vote, log, commit index and role.
/// `recording` and `verdict` must come from the same call to `record_with_contents`.
pub fn lines_with_state<'a>(
    subject: &Subject,
    verdict: &'a Verdict,
    recording: &'a Recording,
) -> impl Iterator<Item = String> + use<'a> {
    let state_index = StateFieldLookup::from_recording(recording);
    let known = AppendFields::detect(recording.trace().records());
    let header_fields = StateTraceHeader {
        run: RunHeader::from_verdict(verdict),
        not_observed: state_index.unreported_fields(known),
    };
    let header = json_line(&TaggedLine {
        format: JSON_FORMAT_NAME,
        version: JSON_FORMAT_VERSION,
        line: "header",
        rest: header_fields,
    });
    let timeline = subject.timeline(verdict.seed);
    let mut links = LinkState::default();
    let records = recording.trace().records();
    let is_cut_at_start = recording.periods().chosen_cuts_at(0).next().is_some();
    let mut next_change_at = if is_cut_at_start { 0 } else { recording.periods().next_change_of_cuts(0) };
    let events = (0..records.len()).map(move |record_index| {
        let log_lines =
            recording.log().lines_after_record(record_index).map(|line| line.text.clone()).collect();
        let mut event = event_json(records, record_index, &timeline, &mut links, known);
        let Record { time, what, .. } = records[record_index];
        // A cut of chosen links has no event of its own, so the next event reports it.
        if time >= next_change_at
            || matches!(what, RecordKind::Partitioned(_) | RecordKind::Healed | RecordKind::Settling)
        {
            next_change_at = recording.periods().next_change_of_cuts(time);
            let cut_links = links.cut_links().into_iter().chain(recording.periods().chosen_cuts_at(time));
            event.details = event.details.with_these_cut_links(cut_links.collect());
        }
        json_line(&EventJson { full: state_index.fields_at(record_index), log_lines, ..event })
    });
    std::iter::once(header)
        .chain(events)
        .chain(std::iter::once_with(|| json_line(&VerdictJson::from_verdict(verdict))))
}

/// Converts the record at `record_index` to JSON. Also updates the network link state `links` with the record.
fn event_json(
    records: &[Record],
    record_index: usize,
    timeline: &[TimelineEntry],
    links: &mut LinkState,
    known: AppendFields,
) -> EventJson<'static> {
    let record = &records[record_index];
    links.apply(record_index, record);
    let (name, fields) = event_name_and_fields(record, links, known);
    // `cause_step` is the step that triggered the event. Omit it if there is none (0), or if it is the
    // event's own step.
    let cause_step = (record.cause != 0 && record.cause != record.step).then_some(record.cause);
    EventJson {
        line: "event",
        time_ns: record.time,
        step: record.step,
        cause: cause_step,
        node: (!is_cluster_wide(record.what)).then(|| record.node.to_string()),
        what: name,
        details: fields,
        text: (record.what == RecordKind::Act).then(|| describe_record_at(records, record_index, timeline)),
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
            early: verdict
                .invariant_violations
                .iter()
                .map(|invariant| invariant.finding.property.name())
                .collect(),
            steps: verdict.steps,
            events: verdict.events,
            time_ns: verdict.time,
            digest: Digest(verdict.digest),
        }
    }
}
