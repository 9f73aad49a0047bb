//! Encodes the data for the HTML page of a run: a JSON header with all text, and numeric columns for
//! the trace records, points in time, node states and messages.
//!
//! `page/run/model.js` reads this data and uses the same names.

use crate::exemptions::notes;
use crate::html::columns::{ColumnDescriptor, EncodedColumns};
use crate::html::highlights::ViolationHighlights;
use crate::html::periods::PeriodsJson;
use crate::html::plots::PlotsJson;
use crate::html::records::{LookupTables, intern, node_numbers, values_by_id, write_records};
use crate::html::{RunView, failed_property, seed_label};
use crate::sections::headline::{named_violation, property_heading, unmet_run_heading, violation_heading};
use crate::sections::no_effect::no_effect_warnings;
use crate::sections::shrunk::{describe_faults, result_without_fault};
use crate::sections::unchecked::unchecked_in_run;
use crate::timeline::highlights::{
    KeyEvent, KeyEventDescriber, elections_as_explanation, key_events_of_trace,
};
use crate::timeline::messages::{Delivery, message_trips};
use crate::timeline::slice::relevant_steps;
use crate::timeline::trace::RecordDescriber;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::ActionEffects;
use whitewater_campaign::recording::Recording;
use whitewater_campaign::recording::node_history::{LogChange, NodeHistory, NodeState};
use whitewater_campaign::why::Line;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{At, Entry, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{LogLine, Record, RecordKind};
use whitewater_sim::verdict::{ExpectationResult, Outcome};

#[derive(Serialize)]
struct RunHeaderJson<'a> {
    name: &'a str,
    about: &'a str,
    seed_label: String,
    system: &'a str,
    bug: Option<&'a str>,
    nodes: u8,
    steps: u32,
    time_ns: u64,
    /// The status of the run: `held` (passed), `unmet` or `violated`.
    standing: &'static str,
    unmet: Vec<String>,
    /// The waivers and known failures that apply, and the checks that were skipped.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// The heading of the liveness failure, if the cluster did not recover.
    stall: Option<String>,
    /// The heading of a failure without a violation.
    #[serde(skip_serializing_if = "Option::is_none")]
    heading: Option<String>,
    /// The first violation.
    finding: Option<ViolationJson<'a>>,
    /// The protocol invariant violations other than the one in `finding`.
    early: Vec<ViolationJson<'a>>,
    /// The lines of the failure explanation or, if there is none, the key events of the run.
    story: Vec<ExplanationLineJson<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    log: Vec<LogLineJson<'a>>,
    /// The faults without which the run does not fail.
    needs: Vec<RequiredFaultJson>,
    /// How the run ends without any one of those faults.
    spared: Option<&'static str>,
    /// The step numbers that the page highlights as relevant to the failure.
    lit: BTreeSet<u32>,
    #[serde(flatten)]
    tables: LookupTables,
    #[serde(flatten)]
    contested: ViolationHighlights,
    /// The cluster membership configurations, which the columns refer to by index.
    configurations: Vec<ConfigurationJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    plots: Option<PlotsJson>,
    #[serde(flatten)]
    periods: PeriodsJson,
    replay: String,
    counts: RowCounts,
    columns: &'a [ColumnDescriptor],
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct ConfigurationJson {
    text: String,
    /// The voters. In a joint configuration, the union of the old and the new voters.
    voters: Vec<u8>,
    learners: Vec<u8>,
}

/// Assigns a numeric ID to each distinct cluster membership configuration of a run.
#[derive(Default)]
struct ConfigurationIds(BTreeMap<ConfigurationJson, u64>);

impl ConfigurationIds {
    fn intern(&mut self, membership: Membership) -> u64 {
        let (voters, learners) =
            (node_numbers(membership.voters | membership.outgoing), node_numbers(membership.learners));
        intern(&mut self.0, ConfigurationJson { text: membership.to_string(), voters, learners })
    }
}

#[derive(Serialize)]
struct ViolationJson<'a> {
    title: String,
    step: u32,
    time: u64,
    facts: Vec<ViolationDetailJson<'a>>,
}

#[derive(Serialize)]
struct ViolationDetailJson<'a> {
    text: &'a str,
    step: u32,
}

#[derive(Serialize)]
struct ExplanationLineJson<'a> {
    #[serde(rename = "moment")]
    frame: usize,
    step: u32,
    time: u64,
    node: u8,
    text: &'a str,
    section: &'a str,
    broken: bool,
    /// The trace index of the record. Set for key events, and `None` for failure explanation lines.
    #[serde(skip_serializing_if = "Option::is_none")]
    place: Option<usize>,
}

#[derive(Serialize)]
struct LogLineJson<'a> {
    #[serde(rename = "moment")]
    frame: usize,
    step: u32,
    node: u8,
    text: &'a str,
}

impl<'a> LogLineJson<'a> {
    fn from_log_line(recording: &Recording, line: &'a LogLine) -> Self {
        let At { step, node, .. } = line.at;
        Self { frame: recording.step_end(step, node), step, node: node.0, text: &line.text }
    }
}

#[derive(Serialize)]
struct RequiredFaultJson {
    text: String,
    #[serde(rename = "moment")]
    frame: Option<usize>,
}

/// The number of rows that each node has in the node-state, in-memory log and durable log columns.
/// Those columns concatenate the rows of all nodes, and the page uses the counts to split them.
#[derive(Serialize)]
struct RowCounts {
    frames: Vec<usize>,
    memory: Vec<usize>,
    disk: Vec<usize>,
}

/// Encodes a run as a line with the JSON header, followed by binary columns, in gzip and base64.
pub(super) fn encode_run(run: &RunView<'_>) -> String {
    let records = run.recording.trace().records();
    let mut columns = EncodedColumns::new(records.len());
    let timeline = run.subject.timeline(run.verdict.seed);
    let lookup_tables = write_records(
        &mut columns,
        records,
        RecordDescriber::new(records, &timeline).with_log(run.recording.log()),
    );
    write_messages(&mut columns, run.recording);
    write_step_boundaries(&mut columns, run.recording);
    let node_histories: Vec<&NodeHistory> =
        (0..run.recording.nodes()).map(|node| run.recording.history(NodeId(node))).collect();
    let mut configurations = ConfigurationIds::default();
    write_node_states(&mut columns, &node_histories, &mut configurations);
    let (memory_log_changes, disk_log_changes) =
        node_histories.iter().map(|history| (&history.memory.changes, &history.disk.changes)).unzip();
    write_log_changes(&mut columns, LogColumnNames::IN_MEMORY_LOG, memory_log_changes, &mut configurations);
    write_log_changes(&mut columns, LogColumnNames::DURABLE_LOG, disk_log_changes, &mut configurations);
    let row_counts = RowCounts {
        frames: node_histories.iter().map(|history| history.frames.len()).collect(),
        memory: node_histories.iter().map(|history| history.memory.changes.len()).collect(),
        disk: node_histories.iter().map(|history| history.disk.changes.len()).collect(),
    };
    let key_events = match run.explanation.lines.is_empty() {
        true => key_events_of_trace(records, run.recording.periods()),
        false => Vec::new(),
    };
    let mut describer = KeyEventDescriber::new(records, &timeline, &run.recording.periods().actions.timeline);
    let texts = Vec::from_iter(key_events.iter().map(|event| describer.describe(event)));
    let header = build_header(
        run,
        &key_events,
        &texts,
        lookup_tables,
        row_counts,
        values_by_id(configurations.0),
        &columns.descriptors,
    );
    let header_line = serde_json::to_string(&header).expect("words and numbers can be written") + "\n";
    columns.stream.into_base64(header_line.as_bytes())
}

fn build_header<'a>(
    run: &RunView<'a>,
    key_events: &[KeyEvent],
    key_event_texts: &'a [String],
    lookup_tables: LookupTables,
    row_counts: RowCounts,
    configurations: Vec<ConfigurationJson>,
    columns: &'a [ColumnDescriptor],
) -> RunHeaderJson<'a> {
    let RunView { subject, verdict, recording, explanation, .. } = *run;
    let named = named_violation(subject, verdict);
    let other_violations = verdict.violations().filter(|violation| Some(*violation) != named);
    let unmet_expectations = verdict.unmet();
    let unmet_expectations = unmet_expectations.map(ExpectationResult::sentence);
    let explanation_lines = explanation.lines.iter().map(|line| explanation_line_json(recording, line));
    RunHeaderJson {
        name: &subject.name,
        about: subject.scenario.about(),
        seed_label: seed_label(run),
        system: &verdict.system,
        bug: verdict.bug.as_deref(),
        nodes: verdict.nodes,
        steps: verdict.steps,
        time_ns: verdict.time,
        standing: match verdict.outcome() {
            Outcome::Held => "held",
            Outcome::Unmet => "unmet",
            Outcome::Violated => "violated",
        },
        unmet: unmet_expectations.collect(),
        notes: notes(subject.scenario.exemptions())
            .into_iter()
            .chain(unchecked_in_run(subject, verdict))
            .chain(no_effect_warnings(subject, &ActionEffects::of_run(verdict)))
            .collect(),
        stall: verdict.stalled.as_ref().map(|stall| property_heading(stall.property)),
        heading: (verdict.outcome() != Outcome::Held && named.is_none()).then(|| unmet_run_heading(verdict)),
        finding: named.map(violation_json),
        early: other_violations.map(violation_json).collect(),
        story: explanation_lines
            .chain(
                key_events
                    .iter()
                    .zip(key_event_texts)
                    .map(|(event, text)| key_event_json(recording, event, text)),
            )
            .collect(),
        log: recording.log().lines().map(|line| LogLineJson::from_log_line(recording, line)).collect(),
        needs: required_faults(run),
        spared: failed_property(run).map(result_without_fault),
        lit: if key_events.is_empty() {
            &relevant_steps(recording, verdict, explanation) | &candidacies_behind_miss(run)
        } else {
            relevant_steps(
                recording,
                verdict,
                &elections_as_explanation(recording.trace().records(), key_events),
            )
        },
        tables: lookup_tables,
        contested: ViolationHighlights::from_run(run),
        configurations,
        plots: PlotsJson::new(run.recording),
        periods: PeriodsJson::new(recording),
        replay: subject.reproduce_command(verdict.seed),
        counts: row_counts,
        columns,
    }
}

/// The steps that started elections while an expectation was being missed. Its explanation has only each node's last one.
fn candidacies_behind_miss(run: &RunView<'_>) -> BTreeSet<u32> {
    const MAX_CANDIDACIES: usize = 20;
    let ([first, .., last], None) = (&run.explanation.lines[..], run.verdict.failures().next()) else {
        return BTreeSet::new();
    };
    let is_candidacy = |record: &&Record| {
        record.what == RecordKind::Became(Role::Candidate)
            && (first.at.time..=last.at.time).contains(&record.time)
    };
    run.recording
        .trace()
        .records()
        .iter()
        .rev()
        .filter(is_candidacy)
        .take(MAX_CANDIDACIES)
        .map(|record| record.step)
        .collect()
}

fn violation_json(violation: &Finding) -> ViolationJson<'_> {
    ViolationJson {
        title: violation_heading(violation),
        step: violation.at.step,
        time: violation.at.time,
        facts: violation
            .facts
            .iter()
            .map(|Fact { at, text, .. }| ViolationDetailJson { text, step: at.step })
            .collect(),
    }
}

fn explanation_line_json<'a>(recording: &Recording, line: &'a Line) -> ExplanationLineJson<'a> {
    let Line { at: At { step, node, time }, text, section: paper_section, broken: violates_raft_rule } = line;
    let (frame_index, node) = partition_start_and_node(recording, line)
        .unwrap_or_else(|| (recording.step_end(*step, *node), *node));
    // A fault between two steps has the earlier step's number but a later timestamp, so also look up
    // the point in the recording by time.
    let frame_by_time = recording.frames().partition_point(|frame| frame.time < *time);
    let frame_index = frame_index.max(frame_by_time.min(recording.frames().len().saturating_sub(1)));
    ExplanationLineJson {
        frame: frame_index,
        step: *step,
        time: *time,
        node: node.0,
        text,
        section: paper_section,
        broken: *violates_raft_rule,
        place: None,
    }
}

fn key_event_json<'a>(recording: &Recording, event: &KeyEvent, text: &'a str) -> ExplanationLineJson<'a> {
    let KeyEvent { record_index, .. } = event;
    let Record { step, time, .. } = recording.trace().records()[*record_index];
    ExplanationLineJson {
        frame: recording.frame_after(*record_index),
        step,
        time,
        node: event.first_node().0,
        text,
        section: "",
        broken: false,
        place: Some(*record_index),
    }
}

/// If an explanation line describes a network partition, returns the point in the recording at which
/// the partition began, and the lowest affected node. Returns `None` if the line cites a section of
/// the Raft paper, or if the line's node had a fault of its own at the same time.
fn partition_start_and_node(recording: &Recording, line: &Line) -> Option<(usize, NodeId)> {
    let At { time, step, node } = line.at;
    let simultaneous_records: Vec<(usize, &Record)> =
        recording.trace().step_records(step).filter(|(_, record)| record.time == time).collect();
    let has_node_fault =
        simultaneous_records.iter().any(|(_, record)| record.node == node && is_node_fault(record.what));
    if !line.section.is_empty() || has_node_fault {
        return None;
    }
    let (record_index, record) = simultaneous_records
        .into_iter()
        .find(|(_, record)| matches!(record.what, RecordKind::Partitioned(_)))?;
    let TraceEvent::Partitioned { partition } = record.event() else { return None };
    let first_node = partition.nodes.trailing_zeros() as u8;
    (first_node < recording.nodes()).then(|| (recording.frame_after(record_index), NodeId(first_node)))
}

/// Returns true for a fault of a single node.
fn is_node_fault(kind: RecordKind) -> bool {
    matches!(
        kind,
        RecordKind::Crashed
            | RecordKind::Started
            | RecordKind::Halted
            | RecordKind::Paused
            | RecordKind::Disk(_)
    )
}

/// Returns the faults without which the run does not fail, each with the point in the recording at
/// which the fault occurred.
fn required_faults(run: &RunView<'_>) -> Vec<RequiredFaultJson> {
    let records = run.recording.trace().records();
    let frame_of_action = |timeline_index: usize| {
        let is_action =
            |record: &Record| record.event() == TraceEvent::Act { number: timeline_index as u32 + 1 };
        records.iter().position(is_action).map(|record_index| run.recording.frame_after(record_index))
    };
    let descriptions = describe_faults(&run.subject.scenario.plan(run.verdict.seed), run.needs);
    let faults = descriptions.into_iter().zip(run.needs);
    faults
        .map(|(text, &timeline_index)| RequiredFaultJson { text, frame: frame_of_action(timeline_index) })
        .collect()
}

fn write_messages(columns: &mut EncodedColumns, recording: &Recording) {
    let trips = message_trips(recording.trace());
    columns.add_deltas("flight_sent", trips.iter().map(|trip| trip.sent as u64));
    columns.add_deltas("flight_end", trips.iter().map(|trip| trip.end as u64));
    columns.add_plain("flight_fate", trips.iter().map(|trip| delivery_code(trip.fate)));
    columns.add_plain("flight_copy", trips.iter().map(|trip| u64::from(trip.copy)));
    columns.add_plain("flight_late", trips.iter().map(|trip| u64::from(trip.late)));
}

fn delivery_code(delivery: Delivery) -> u64 {
    delivery as u64
}

fn write_step_boundaries(columns: &mut EncodedColumns, recording: &Recording) {
    let frames = recording.frames();
    let ended_step_column = |extract_value: fn((u32, NodeId)) -> u64| {
        frames.iter().map(move |frame| frame.ended.map_or(0, extract_value))
    };
    columns.add_deltas("moment_step", ended_step_column(|(step, _)| u64::from(step)));
    columns.add_plain("moment_node", ended_step_column(|(_, node)| u64::from(node.0)));
    columns.add_deltas("moment_noted", frames.iter().map(|frame| frame.noted as u64));
}

fn write_node_states(
    columns: &mut EncodedColumns,
    node_histories: &[&NodeHistory],
    configurations: &mut ConfigurationIds,
) {
    let node_states = || node_histories.iter().flat_map(|history| history.frames.iter());
    let column_values =
        |extract_value: fn(&NodeState) -> u64| node_states().map(move |(_, state)| extract_value(state));
    columns.add_deltas("frame_moment", node_states().map(|(frame_index, _)| *frame_index as u64));
    columns.add_plain("frame_up", column_values(|state| u64::from(state.up)));
    columns.add_plain("frame_role", column_values(|state| state.role as u64));
    columns.add_deltas("frame_term", column_values(|state| state.term));
    columns.add_deltas("frame_commit", column_values(|state| state.commit_index));
    columns.add_deltas("frame_applied", column_values(|state| state.last_applied));
    columns.add_deltas("frame_last", column_values(|state| state.last_index));
    columns.add_deltas("frame_covered", column_values(|state| state.covered));
    columns.add_deltas("frame_stored_term", column_values(|state| state.stored_term));
    // Interning formats the configuration as text, so intern only once for each sequence of consecutive
    // equal configurations.
    let mut previous = None;
    let configuration_ids = node_states().map(|(_, state)| match previous {
        Some((members, id)) if members == state.members => id,
        Some(_) | None => previous.insert((state.members, configurations.intern(state.members))).1,
    });
    columns.add_plain("frame_configuration", configuration_ids);
    columns.add_plain(
        "frame_vote",
        column_values(|state| state.stored_vote.map_or(0, |node| u64::from(node.0) + 1)),
    );
}

/// The names of the columns that store the changes to a Raft log, either in memory or on disk.
struct LogColumnNames {
    frame_index: &'static str,
    first_index: &'static str,
    entry_count: &'static str,
    term: &'static str,
    client: &'static str,
    request_serial: &'static str,
    /// The column that holds, for each log entry, the configuration ID plus 1, or 0 if the entry is not a
    /// membership change.
    configuration: &'static str,
}

impl LogColumnNames {
    const IN_MEMORY_LOG: Self = Self {
        frame_index: "memory_moment",
        first_index: "memory_from",
        entry_count: "memory_length",
        term: "memory_term",
        client: "memory_client",
        request_serial: "memory_serial",
        configuration: "memory_configuration",
    };
    const DURABLE_LOG: Self = Self {
        frame_index: "disk_moment",
        first_index: "disk_from",
        entry_count: "disk_length",
        term: "disk_term",
        client: "disk_client",
        request_serial: "disk_serial",
        configuration: "disk_configuration",
    };
}

fn write_log_changes(
    columns: &mut EncodedColumns,
    column_names: LogColumnNames,
    changes_by_node: Vec<&Vec<LogChange>>,
    configurations: &mut ConfigurationIds,
) {
    let log_changes: Vec<&LogChange> = changes_by_node.into_iter().flatten().collect();
    let entries = || log_changes.iter().flat_map(|log_change| log_change.entries.iter());
    let client_command =
        |entry: &Entry| entry.command.filter(|command| Membership::from_command(*command).is_none());
    let client_of =
        |entry: &Entry| client_command(entry).map_or(0, |command| u64::from(command.client()) + 1);
    let serial_of = |entry: &Entry| client_command(entry).map_or(0, |command| command.serial());
    columns
        .add_deltas(column_names.frame_index, log_changes.iter().map(|log_change| log_change.frame as u64));
    columns.add_deltas(column_names.first_index, log_changes.iter().map(|log_change| log_change.from));
    columns.add_plain(
        column_names.entry_count,
        log_changes.iter().map(|log_change| log_change.entries.len() as u64),
    );
    columns.add_deltas(column_names.term, entries().map(|entry| entry.term));
    columns.add_plain(column_names.client, entries().map(client_of));
    columns.add_plain(column_names.request_serial, entries().map(serial_of));
    let memberships = entries().map(|entry| entry.command.and_then(Membership::from_command));
    columns.add_plain(
        column_names.configuration,
        memberships
            .map(|membership| membership.map_or(0, |membership| configurations.intern(membership) + 1)),
    );
}
