//! The data in the page of a run: a JSON header with its text, and columns with its records, moments, nodes and
//! messages.
//!
//! `page/run/model.js` reads this data and uses the same names.

use crate::encoding::big_numbers::Exact;
use crate::exemptions::notes;
use crate::html::Shown;
use crate::html::columns::{Column, Columns};
use crate::html::contested::Contested;
use crate::html::records::{Tables, by_number, intern, numbers, write_records};
use crate::sections::headline::heading;
use crate::sections::shrunk::{needs, spared};
use crate::timeline::highlights::{Event, elections, events};
use crate::timeline::messages::{Fate, flights};
use crate::timeline::slice::steps;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;
use whitewater_campaign::film::Film;
use whitewater_campaign::film::reel::{Change, Frame, Reel};
use whitewater_campaign::why::Line;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::membership::Membership;
use whitewater_check::types::{At, Entry, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::trace::{LogLine, Record, What};
use whitewater_sim::verdict::{Measured, Outcome, Verdict};

#[derive(Serialize)]
struct Head<'a> {
    name: &'a str,
    about: &'a str,
    seed: Exact,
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
    finding: Option<FindingJson<'a>>,
    early: Vec<FindingJson<'a>>,
    story: Vec<LineJson<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    log: Vec<LogJson<'a>>,
    needs: Vec<NeedJson>,
    spared: Option<&'static str>,
    lit: BTreeSet<u32>,
    #[serde(flatten)]
    tables: Tables,
    #[serde(flatten)]
    contested: Contested,
    /// The configurations that the columns refer to.
    configurations: Vec<Configuration>,
    replay: String,
    counts: Counts,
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
    fn number(&mut self, members: Membership) -> u64 {
        let (voters, learners) = (numbers(members.voters | members.outgoing), numbers(members.learners));
        intern(&mut self.0, Configuration { text: members.to_string(), voters, learners })
    }
}

#[derive(Serialize)]
struct FindingJson<'a> {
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
    /// The position of the record. Only set for events, not for lines of an explanation.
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
    fn of(film: &Film, line: &'a LogLine) -> Self {
        let At { step, node, .. } = line.at;
        Self { moment: film.end_of(step, node), step, node: node.0, text: &line.text }
    }
}

#[derive(Serialize)]
struct NeedJson {
    text: String,
    moment: Option<usize>,
}

/// For each column with rows of all nodes, how many rows belong to each node.
#[derive(Serialize)]
struct Counts {
    frames: Vec<usize>,
    memory: Vec<usize>,
    disk: Vec<usize>,
}

/// The header as JSON, and the columns.
pub(super) fn told(run: &Shown<'_>) -> (String, Vec<u8>) {
    let mut columns = Columns::default();
    let records = run.film.tape().records();
    let timeline = run.subject.timeline(run.verdict.seed);
    let tables = write_records(&mut columns, records, &timeline);
    write_flights(&mut columns, run.film);
    write_moments(&mut columns, run.film);
    let reels: Vec<&Reel> = (0..run.film.nodes()).map(|node| run.film.reel(NodeId(node))).collect();
    let mut configurations = Configurations::default();
    write_frames(&mut columns, &reels, &mut configurations);
    let (memory, disk) = reels.iter().map(|reel| (&reel.memory.changes, &reel.disk.changes)).unzip();
    write_log(&mut columns, LogNames::MEMORY, memory, &mut configurations);
    write_log(&mut columns, LogNames::DISK, disk, &mut configurations);
    let counts = Counts {
        frames: reels.iter().map(|reel| reel.frames.len()).collect(),
        memory: reels.iter().map(|reel| reel.memory.changes.len()).collect(),
        disk: reels.iter().map(|reel| reel.disk.changes.len()).collect(),
    };
    let events = match run.story.lines.is_empty() {
        true => events(records, &timeline),
        false => Vec::new(),
    };
    let head = head(run, &events, tables, counts, by_number(configurations.0), &columns.index);
    (serde_json::to_string(&head).expect("words and numbers can be written"), columns.bytes)
}

fn head<'a>(
    run: &Shown<'a>,
    events: &'a [Event],
    tables: Tables,
    counts: Counts,
    configurations: Vec<Configuration>,
    columns: &'a [Column],
) -> Head<'a> {
    let Shown { subject, verdict, film, story, .. } = *run;
    let findings: Vec<&Finding> = verdict.found().collect();
    let first = findings.first().copied();
    let early = verdict.early.iter().map(|early| &early.finding).filter(|finding| Some(*finding) != first);
    let unmet = verdict.unmet();
    let unmet = unmet.map(Measured::sentence);
    let told = story.lines.iter().map(|line| line_json(film, line));
    Head {
        name: &subject.name,
        about: subject.scenario.about(),
        seed: Exact(verdict.seed),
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
        notes: notes(subject.scenario.exemptions()).into_iter().chain(unchecked(verdict)).collect(),
        stall: verdict.stalled.as_ref().map(|stall| heading(stall.property)),
        finding: first.map(finding_json),
        early: early.map(finding_json).collect(),
        story: told.chain(events.iter().map(|event| event_json(film, event))).collect(),
        log: film.log().lines().map(|line| LogJson::of(film, line)).collect(),
        needs: needed(run),
        spared: first.map(|finding| spared(finding.property)),
        lit: if events.is_empty() {
            steps(film, verdict, story)
        } else {
            steps(film, verdict, &elections(film.tape().records(), events))
        },
        tables,
        contested: Contested::of(run),
        configurations,
        replay: subject.again(verdict.seed),
        counts,
        columns,
    }
}

/// What a single run has not checked.
fn unchecked(verdict: &Verdict) -> impl Iterator<Item = String> {
    let is_skip = |one: &&Measured| {
        matches!(one.kind(), ExpectationKind::RecoverySkipped | ExpectationKind::ProbeOmitted)
    };
    let pooled = verdict
        .expected
        .iter()
        .filter(|one| one.over_seeds && !one.held)
        .map(|one| format!("`{}`", one.what));
    let pooled = Some(Vec::from_iter(pooled).join(", ")).filter(|list| !list.is_empty());
    let pooled = pooled.map(|list| format!("not met in this run, and judged only over many seeds: {list}"));
    verdict.expected.iter().filter(is_skip).map(Measured::sentence).chain(pooled)
}

fn finding_json(finding: &Finding) -> FindingJson<'_> {
    FindingJson {
        title: heading(finding.property),
        step: finding.at.step,
        time: finding.at.time,
        facts: finding.facts.iter().map(|Fact { at, text }| FactJson { text, step: at.step }).collect(),
    }
}

fn line_json<'a>(film: &Film, line: &'a Line) -> LineJson<'a> {
    let Line { at: At { step, node, time }, text, section, broken } = line;
    let (moment, node) = cut(film, line).unwrap_or_else(|| (film.end_of(*step, *node), *node));
    // A fault between two steps has the number of the earlier one, but its own time.
    let by_time = film.moments().partition_point(|moment| moment.time < *time);
    let moment = moment.max(by_time.min(film.moments().len().saturating_sub(1)));
    LineJson { moment, step: *step, node: node.0, text, section, broken: *broken, place: None }
}

fn event_json<'a>(film: &Film, event: &'a Event) -> LineJson<'a> {
    let Event { place, node, text } = event;
    let step = film.tape().records()[*place].step;
    LineJson {
        moment: film.after(*place),
        step,
        node: node.0,
        text,
        section: "",
        broken: false,
        place: Some(*place),
    }
}

/// For a line about a partition: the moment of the partition, and the first node that it cut off. `None` if the line
/// belongs to a rule of the paper, or if its node had a fault of its own at the same time.
fn cut(film: &Film, line: &Line) -> Option<(usize, NodeId)> {
    let At { time, step, node } = line.at;
    let then: Vec<(usize, &Record)> =
        film.tape().of_step(step).filter(|(_, record)| record.time == time).collect();
    let has_fault = then.iter().any(|(_, record)| record.node == node && is_fault(record.what));
    if !line.section.is_empty() || has_fault {
        return None;
    }
    let (place, record) = then.into_iter().find(|(_, record)| matches!(record.what, What::Partitioned(_)))?;
    let TraceEvent::Partitioned { partition } = record.event() else { return None };
    let first = partition.nodes.trailing_zeros() as u8;
    (first < film.nodes()).then(|| (film.after(place), NodeId(first)))
}

/// Returns true for a fault of a single node.
fn is_fault(what: What) -> bool {
    matches!(what, What::Crashed | What::Started | What::Halted | What::Paused | What::Disk(_))
}

/// The faults that the failure needs, with the moments at which they occurred.
fn needed(run: &Shown<'_>) -> Vec<NeedJson> {
    let records = run.film.tape().records();
    let done = |place: usize| {
        let is_this = |record: &Record| record.event() == TraceEvent::Act { number: place as u32 + 1 };
        records.iter().position(is_this).map(|place| run.film.after(place))
    };
    let words = needs(&run.subject.scenario.plan(run.verdict.seed), run.needs);
    let each = words.into_iter().zip(run.needs);
    each.map(|(text, &place)| NeedJson { text, moment: done(place) }).collect()
}

fn write_flights(columns: &mut Columns, film: &Film) {
    let flights = flights(film.tape());
    columns.add_deltas("flight_sent", flights.iter().map(|flight| flight.sent as u64));
    columns.add_deltas("flight_end", flights.iter().map(|flight| flight.end as u64));
    columns.add("flight_fate", flights.iter().map(|flight| fate(flight.fate)));
    columns.add("flight_copy", flights.iter().map(|flight| u64::from(flight.copy)));
    columns.add("flight_late", flights.iter().map(|flight| u64::from(flight.late)));
}

fn fate(fate: Fate) -> u64 {
    fate as u64
}

fn write_moments(columns: &mut Columns, film: &Film) {
    let moments = film.moments();
    let ended =
        |which: fn((u32, NodeId)) -> u64| moments.iter().map(move |moment| moment.ended.map_or(0, which));
    columns.add_deltas("moment_step", ended(|(step, _)| u64::from(step)));
    columns.add("moment_node", ended(|(_, node)| u64::from(node.0)));
    columns.add_deltas("moment_noted", moments.iter().map(|moment| moment.noted as u64));
}

fn write_frames(columns: &mut Columns, reels: &[&Reel], configurations: &mut Configurations) {
    let frames = || reels.iter().flat_map(|reel| reel.frames.iter());
    let by = |value: fn(&Frame) -> u64| frames().map(move |(_, frame)| value(frame));
    columns.add_deltas("frame_moment", frames().map(|(moment, _)| *moment as u64));
    columns.add("frame_up", by(|frame| u64::from(frame.up)));
    columns.add("frame_role", by(|frame| frame.role as u64));
    columns.add_deltas("frame_term", by(|frame| frame.term));
    columns.add_deltas("frame_commit", by(|frame| frame.commit_index));
    columns.add_deltas("frame_applied", by(|frame| frame.last_applied));
    columns.add_deltas("frame_last", by(|frame| frame.last_index));
    columns.add_deltas("frame_covered", by(|frame| frame.covered));
    columns.add_deltas("frame_stored_term", by(|frame| frame.stored_term));
    // The members rarely change, and numbering them formats them.
    let runs = frames().map(|(_, frame)| frame.members).collect::<Vec<_>>();
    let runs =
        runs.chunk_by(PartialEq::eq).flat_map(|run| repeat_n(configurations.number(run[0]), run.len()));
    columns.add("frame_configuration", runs);
    columns.add("frame_vote", by(|frame| frame.stored_vote.map_or(0, |node| u64::from(node.0) + 1)));
}

/// The names of the columns for a log.
struct LogNames {
    moment: &'static str,
    from: &'static str,
    length: &'static str,
    term: &'static str,
    client: &'static str,
    serial: &'static str,
    /// 1 more than the number of the entry's configuration, or 0.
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
    logs: Vec<&Vec<Change>>,
    configurations: &mut Configurations,
) {
    let changes: Vec<&Change> = logs.into_iter().flatten().collect();
    let entries = || changes.iter().flat_map(|change| change.entries.iter());
    let request = |entry: &Entry| entry.command.filter(|command| Membership::of(*command).is_none());
    let client = |entry: &Entry| request(entry).map_or(0, |command| u64::from(command.client()) + 1);
    let serial = |entry: &Entry| request(entry).map_or(0, |command| command.serial());
    columns.add_deltas(names.moment, changes.iter().map(|change| change.moment as u64));
    columns.add_deltas(names.from, changes.iter().map(|change| change.from));
    columns.add(names.length, changes.iter().map(|change| change.entries.len() as u64));
    columns.add_deltas(names.term, entries().map(|entry| entry.term));
    columns.add(names.client, entries().map(client));
    columns.add(names.serial, entries().map(serial));
    let members = entries().map(|entry| entry.command.and_then(Membership::of));
    columns.add(
        names.configuration,
        members.map(|members| members.map_or(0, |it| configurations.number(it) + 1)),
    );
}
