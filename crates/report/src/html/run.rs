//! The data in the page of a run: a JSON header with its text, and columns with its records, moments, nodes and
//! messages.
//!
//! `page/run/model.js` reads this data and uses the same names.

use crate::encoding::big_numbers::DecimalString;
use crate::exemptions::notes;
use crate::html::RunView;
use crate::html::columns::{Column, Columns};
use crate::html::highlights::Highlights;
use crate::html::records::{Tables, intern, node_numbers, values_by_id, write_records};
use crate::sections::headline::heading;
use crate::sections::shrunk::{describe_faults, result_without_fault};
use crate::timeline::highlights::{KeyEvent, elections_as_explanation, highlights};
use crate::timeline::messages::{Delivery, message_trips};
use crate::timeline::slice::relevant_steps;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;
use whitewater_campaign::recording::Recording;
use whitewater_campaign::recording::node_history::{LogChange, NodeHistory, NodeState};
use whitewater_campaign::why::Line;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::membership::Membership;
use whitewater_check::types::{At, Entry, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::trace::{LogLine, Record, RecordKind};
use whitewater_sim::verdict::{ExpectationResult, Outcome, Verdict};

#[derive(Serialize)]
struct HeaderJson<'a> {
    name: &'a str,
    about: &'a str,
    seed: DecimalString,
    system: &'a str,
    bug: Option<&'a str>,
    nodes: u8,
    steps: u32,
    time_ns: u64,
    standing: &'static str,
    unmet: Vec<String>,
    /// The waivers and known failures that apply, and the checks that were skipped.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// The heading, if the cluster did not recover.
    stall: Option<String>,
    finding: Option<ViolationJson<'a>>,
    early: Vec<ViolationJson<'a>>,
    story: Vec<LineJson<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    log: Vec<LogJson<'a>>,
    needs: Vec<RequiredFaultJson>,
    spared: Option<&'static str>,
    lit: BTreeSet<u32>,
    #[serde(flatten)]
    tables: Tables,
    #[serde(flatten)]
    contested: Highlights,
    /// The configurations that the columns refer to.
    configurations: Vec<Configuration>,
    replay: String,
    counts: RowCounts,
    columns: &'a [Column],
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Configuration {
    text: String,
    /// In a joint configuration, the old and the new ones.
    voters: Vec<u8>,
    learners: Vec<u8>,
}

/// Numbers the configurations of a run.
#[derive(Default)]
struct Configurations(BTreeMap<Configuration, u64>);

impl Configurations {
    fn intern(&mut self, members: Membership) -> u64 {
        let (voters, learners) =
            (node_numbers(members.voters | members.outgoing), node_numbers(members.learners));
        intern(&mut self.0, Configuration { text: members.to_string(), voters, learners })
    }
}

#[derive(Serialize)]
struct ViolationJson<'a> {
    title: String,
    step: u32,
    time: u64,
    facts: Vec<FactJson<'a>>,
}

#[derive(Serialize)]
struct FactJson<'a> {
    text: &'a str,
    step: u32,
}

#[derive(Serialize)]
struct LineJson<'a> {
    moment: usize,
    step: u32,
    node: u8,
    text: &'a str,
    section: &'a str,
    broken: bool,
    /// The trace index of the record. Only set for events, not for lines of an explanation.
    #[serde(skip_serializing_if = "Option::is_none")]
    place: Option<usize>,
}

#[derive(Serialize)]
struct LogJson<'a> {
    moment: usize,
    step: u32,
    node: u8,
    text: &'a str,
}

impl<'a> LogJson<'a> {
    fn from_log_line(recording: &Recording, line: &'a LogLine) -> Self {
        let At { step, node, .. } = line.at;
        Self { moment: recording.step_end(step, node), step, node: node.0, text: &line.text }
    }
}

#[derive(Serialize)]
struct RequiredFaultJson {
    text: String,
    moment: Option<usize>,
}

/// The number of rows per node in each column group that concatenates all nodes.
#[derive(Serialize)]
struct RowCounts {
    frames: Vec<usize>,
    memory: Vec<usize>,
    disk: Vec<usize>,
}

/// Encodes a run as a JSON header and binary columns.
pub(super) fn encode_run(run: &RunView<'_>) -> (String, Vec<u8>) {
    let mut columns = Columns::default();
    let records = run.film.trace().records();
    let timeline = run.subject.timeline(run.verdict.seed);
    let tables = write_records(&mut columns, records, &timeline);
    write_messages(&mut columns, run.film);
    write_moments(&mut columns, run.film);
    let histories: Vec<&NodeHistory> =
        (0..run.film.nodes()).map(|node| run.film.history(NodeId(node))).collect();
    let mut configurations = Configurations::default();
    write_frames(&mut columns, &histories, &mut configurations);
    let (memory, disk) =
        histories.iter().map(|history| (&history.memory.changes, &history.disk.changes)).unzip();
    write_log(&mut columns, LogNames::MEMORY, memory, &mut configurations);
    write_log(&mut columns, LogNames::DISK, disk, &mut configurations);
    let counts = RowCounts {
        frames: histories.iter().map(|history| history.frames.len()).collect(),
        memory: histories.iter().map(|history| history.memory.changes.len()).collect(),
        disk: histories.iter().map(|history| history.disk.changes.len()).collect(),
    };
    let events = match run.story.lines.is_empty() {
        true => highlights(records, &timeline),
        false => Vec::new(),
    };
    let header =
        build_header(run, &events, tables, counts, values_by_id(configurations.0), &columns.descriptors);
    (serde_json::to_string(&header).expect("words and numbers can be written"), columns.bytes)
}

fn build_header<'a>(
    run: &RunView<'a>,
    events: &'a [KeyEvent],
    tables: Tables,
    counts: RowCounts,
    configurations: Vec<Configuration>,
    columns: &'a [Column],
) -> HeaderJson<'a> {
    let RunView { subject, verdict, film: recording, story: explanation, .. } = *run;
    let violations: Vec<&Finding> = verdict.violations().collect();
    let first = violations.first().copied();
    let invariant = verdict
        .early
        .iter()
        .map(|invariant| &invariant.finding)
        .filter(|violation| Some(*violation) != first);
    let unmet = verdict.unmet();
    let unmet = unmet.map(ExpectationResult::sentence);
    let lines = explanation.lines.iter().map(|line| line_json(recording, line));
    HeaderJson {
        name: &subject.name,
        about: subject.scenario.about(),
        seed: DecimalString(verdict.seed),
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
        unmet: unmet.collect(),
        notes: notes(subject.scenario.exemptions()).into_iter().chain(unchecked_notes(verdict)).collect(),
        stall: verdict.stalled.as_ref().map(|stall| heading(stall.property)),
        finding: first.map(violation_json),
        early: invariant.map(violation_json).collect(),
        story: lines.chain(events.iter().map(|event| event_json(recording, event))).collect(),
        log: recording.log().lines().map(|line| LogJson::from_log_line(recording, line)).collect(),
        needs: required_faults(run),
        spared: first.map(|violation| result_without_fault(violation.property)),
        lit: if events.is_empty() {
            relevant_steps(recording, verdict, explanation)
        } else {
            relevant_steps(recording, verdict, &elections_as_explanation(recording.trace().records(), events))
        },
        tables,
        contested: Highlights::from_run(run),
        configurations,
        replay: subject.reproduce_command(verdict.seed),
        counts,
        columns,
    }
}

/// Returns notes on the checks that were skipped or that a single run cannot decide.
fn unchecked_notes(verdict: &Verdict) -> impl Iterator<Item = String> {
    let is_skip = |result: &&ExpectationResult| {
        matches!(result.kind(), ExpectationKind::RecoverySkipped | ExpectationKind::ProbeOmitted)
    };
    let cross_seed = verdict
        .expected
        .iter()
        .filter(|result| result.over_seeds && !result.held)
        .map(|result| format!("`{}`", result.what));
    let cross_seed = Some(Vec::from_iter(cross_seed).join(", ")).filter(|list| !list.is_empty());
    let cross_seed =
        cross_seed.map(|list| format!("not met in this run, and judged only over many seeds: {list}"));
    verdict.expected.iter().filter(is_skip).map(ExpectationResult::sentence).chain(cross_seed)
}

fn violation_json(violation: &Finding) -> ViolationJson<'_> {
    ViolationJson {
        title: heading(violation.property),
        step: violation.at.step,
        time: violation.at.time,
        facts: violation.facts.iter().map(|Fact { at, text }| FactJson { text, step: at.step }).collect(),
    }
}

fn line_json<'a>(recording: &Recording, line: &'a Line) -> LineJson<'a> {
    let Line { at: At { step, node, time }, text, section, broken: breaks_rule } = line;
    let (moment, node) =
        partition_moment(recording, line).unwrap_or_else(|| (recording.step_end(*step, *node), *node));
    // A fault between two steps carries the earlier step's number but its own timestamp.
    let by_time = recording.moments().partition_point(|moment| moment.time < *time);
    let moment = moment.max(by_time.min(recording.moments().len().saturating_sub(1)));
    LineJson { moment, step: *step, node: node.0, text, section, broken: *breaks_rule, place: None }
}

fn event_json<'a>(recording: &Recording, event: &'a KeyEvent) -> LineJson<'a> {
    let KeyEvent { index, node, text } = event;
    let step = recording.trace().records()[*index].step;
    LineJson {
        moment: recording.moment_after(*index),
        step,
        node: node.0,
        text,
        section: "",
        broken: false,
        place: Some(*index),
    }
}

/// For a line about a partition: the moment of the partition, and the first node that it cut off. `None` if the line
/// belongs to a rule of the paper, or if its node had a fault of its own at the same time.
fn partition_moment(recording: &Recording, line: &Line) -> Option<(usize, NodeId)> {
    let At { time, step, node } = line.at;
    let same_time: Vec<(usize, &Record)> =
        recording.trace().step_records(step).filter(|(_, record)| record.time == time).collect();
    let has_fault = same_time.iter().any(|(_, record)| record.node == node && is_node_fault(record.what));
    if !line.section.is_empty() || has_fault {
        return None;
    }
    let (index, record) =
        same_time.into_iter().find(|(_, record)| matches!(record.what, RecordKind::Partitioned(_)))?;
    let TraceEvent::Partitioned { partition } = record.event() else { return None };
    let first = partition.nodes.trailing_zeros() as u8;
    (first < recording.nodes()).then(|| (recording.moment_after(index), NodeId(first)))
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

/// Returns the faults that are required for the failure, with the moments at which they occurred.
fn required_faults(run: &RunView<'_>) -> Vec<RequiredFaultJson> {
    let records = run.film.trace().records();
    let moment_of = |index: usize| {
        let is_action = |record: &Record| record.event() == TraceEvent::Act { number: index as u32 + 1 };
        records.iter().position(is_action).map(|index| run.film.moment_after(index))
    };
    let descriptions = describe_faults(&run.subject.scenario.plan(run.verdict.seed), run.needs);
    let faults = descriptions.into_iter().zip(run.needs);
    faults.map(|(text, &index)| RequiredFaultJson { text, moment: moment_of(index) }).collect()
}

fn write_messages(columns: &mut Columns, recording: &Recording) {
    let flights = message_trips(recording.trace());
    columns.add_deltas("flight_sent", flights.iter().map(|flight| flight.sent as u64));
    columns.add_deltas("flight_end", flights.iter().map(|flight| flight.end as u64));
    columns.add("flight_fate", flights.iter().map(|flight| fate_code(flight.fate)));
    columns.add("flight_copy", flights.iter().map(|flight| u64::from(flight.copy)));
    columns.add("flight_late", flights.iter().map(|flight| u64::from(flight.late)));
}

fn fate_code(fate_code: Delivery) -> u64 {
    fate_code as u64
}

fn write_moments(columns: &mut Columns, recording: &Recording) {
    let moments = recording.moments();
    let ended_column =
        |field: fn((u32, NodeId)) -> u64| moments.iter().map(move |moment| moment.ended.map_or(0, field));
    columns.add_deltas("moment_step", ended_column(|(step, _)| u64::from(step)));
    columns.add("moment_node", ended_column(|(_, node)| u64::from(node.0)));
    columns.add_deltas("moment_noted", moments.iter().map(|moment| moment.noted as u64));
}

fn write_frames(columns: &mut Columns, histories: &[&NodeHistory], configurations: &mut Configurations) {
    let frames = || histories.iter().flat_map(|history| history.frames.iter());
    let column_of = |value: fn(&NodeState) -> u64| frames().map(move |(_, frame)| value(frame));
    columns.add_deltas("frame_moment", frames().map(|(moment, _)| *moment as u64));
    columns.add("frame_up", column_of(|frame| u64::from(frame.up)));
    columns.add("frame_role", column_of(|frame| frame.role as u64));
    columns.add_deltas("frame_term", column_of(|frame| frame.term));
    columns.add_deltas("frame_commit", column_of(|frame| frame.commit_index));
    columns.add_deltas("frame_applied", column_of(|frame| frame.last_applied));
    columns.add_deltas("frame_last", column_of(|frame| frame.last_index));
    columns.add_deltas("frame_covered", column_of(|frame| frame.covered));
    columns.add_deltas("frame_stored_term", column_of(|frame| frame.stored_term));
    // Interning formats the configuration, so do it once per run of equal configurations.
    let runs = frames().map(|(_, frame)| frame.members).collect::<Vec<_>>();
    let runs =
        runs.chunk_by(PartialEq::eq).flat_map(|run| repeat_n(configurations.intern(run[0]), run.len()));
    columns.add("frame_configuration", runs);
    columns.add("frame_vote", column_of(|frame| frame.stored_vote.map_or(0, |node| u64::from(node.0) + 1)));
}

/// The names of the columns for a log.
struct LogNames {
    moment: &'static str,
    from: &'static str,
    length: &'static str,
    term: &'static str,
    client: &'static str,
    serial: &'static str,
    /// The column that holds the entry's configuration ID plus 1, or 0 for other entries.
    configuration: &'static str,
}

impl LogNames {
    const MEMORY: Self = Self {
        moment: "memory_moment",
        from: "memory_from",
        length: "memory_length",
        term: "memory_term",
        client: "memory_client",
        serial: "memory_serial",
        configuration: "memory_configuration",
    };
    const DISK: Self = Self {
        moment: "disk_moment",
        from: "disk_from",
        length: "disk_length",
        term: "disk_term",
        client: "disk_client",
        serial: "disk_serial",
        configuration: "disk_configuration",
    };
}

fn write_log(
    columns: &mut Columns,
    names: LogNames,
    logs: Vec<&Vec<LogChange>>,
    configurations: &mut Configurations,
) {
    let changes: Vec<&LogChange> = logs.into_iter().flatten().collect();
    let entries = || changes.iter().flat_map(|change| change.entries.iter());
    let request =
        |entry: &Entry| entry.command.filter(|command| Membership::from_command(*command).is_none());
    let client = |entry: &Entry| request(entry).map_or(0, |command| u64::from(command.client()) + 1);
    let serial = |entry: &Entry| request(entry).map_or(0, |command| command.serial());
    columns.add_deltas(names.moment, changes.iter().map(|change| change.moment as u64));
    columns.add_deltas(names.from, changes.iter().map(|change| change.from));
    columns.add(names.length, changes.iter().map(|change| change.entries.len() as u64));
    columns.add_deltas(names.term, entries().map(|entry| entry.term));
    columns.add(names.client, entries().map(client));
    columns.add(names.serial, entries().map(serial));
    let members = entries().map(|entry| entry.command.and_then(Membership::from_command));
    columns.add(
        names.configuration,
        members.map(|members| members.map_or(0, |members| configurations.intern(members) + 1)),
    );
}
