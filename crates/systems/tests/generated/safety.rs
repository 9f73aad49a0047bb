//! Compares the checks of the four properties with a reading of the trace's messages and writes. The files have planted
//! bugs, and crashes inside steps.

use crate::generator::{is_accepted, runner_for};
use crate::{Finding, file_of, sample};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::exemptions::{ExemptionSource, Exemptions, Waiver};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::draws::mix;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::decoded::{RequestId, TraceEvent};
use whitewater_sim::run::Settings;
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_sim::trace::{Record, TraceRetention};
use whitewater_systems::whitewater::bugs::BUGS;

const SAMPLE_SIZE: u64 = 600;
const MAX_EVENTS: u64 = 50_000;
const PROPERTIES: [Property; 4] = [
    Property::ElectionSafety,
    Property::LeaderAppendOnly,
    Property::LogMatching,
    Property::StateMachineSafety,
];

type Log = BTreeMap<Index, Entry>;

/// What the trace's records leave out, by their position: the entries of each write, and the disk after each crash.
#[derive(Default)]
struct Contents {
    writes: BTreeMap<usize, (Index, Vec<Entry>)>,
    disks: BTreeMap<(NodeId, usize), Log>,
}

struct ContentObserver(Rc<RefCell<Contents>>);

impl RunObserver for ContentObserver {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        for node in (0..cluster.nodes()).map(NodeId).filter(|node| !cluster.server(*node).up) {
            let disk = cluster.stored(node);
            let log = (disk.covered + 1..).zip(disk.log.iter().copied()).collect();
            self.0.borrow_mut().disks.insert((node, cluster.noted()), log);
        }
        ControlFlow::Continue(())
    }

    fn wants_contents(&self) -> bool {
        true
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        let writes =
            cluster.contents().iter().filter_map(|content| Some((content.record, content.suffix.clone()?)));
        self.0.borrow_mut().writes = writes.collect();
    }
}

#[derive(Default)]
struct Node {
    /// The term that the node has last written, and whether it has sent entries in that term since it started.
    term: Term,
    leads: bool,
    written: Log,
    /// The index of a durable entry that follows another term than elsewhere, in the tail of its write.
    misplaced_index: Option<Index>,
    /// For each write that is not durable yet, its entries, each with its index and the term before it.
    unsynced: VecDeque<Vec<(Index, Entry, Option<Term>)>>,
}

#[derive(Default)]
struct Reading {
    nodes: BTreeMap<NodeId, Node>,
    senders: BTreeMap<Term, NodeId>,
    /// The senders, and also the nodes that report that they lead.
    leaders: BTreeSet<(Term, NodeId)>,
    durable: BTreeMap<(Index, Term), (Entry, Option<Term>)>,
    applied: BTreeMap<u32, Option<RequestId>>,
    /// The first step that violates each property.
    violations: BTreeMap<Property, u32>,
}

impl Reading {
    fn read(&mut self, position: usize, record: &Record, contents: &Contents) {
        let node = self.nodes.entry(record.node).or_default();
        let mut violates = |property| _ = self.violations.entry(property).or_insert(record.step);
        match record.event() {
            TraceEvent::Sent { message }
            | TraceEvent::Held { message }
            | TraceEvent::Lost { message }
            | TraceEvent::Cut { message }
            | TraceEvent::Dropped { message }
                if matches!(message.kind, Kind::AppendEntries | Kind::InstallSnapshot) =>
            {
                let term = message.term.into();
                node.leads |= node.term == term;
                self.leaders.insert((term, record.node));
                if *self.senders.entry(term).or_insert(record.node) != record.node {
                    violates(Property::ElectionSafety);
                }
            }
            TraceEvent::Became { role: Role::Leader, term, .. } => {
                _ = self.leaders.insert((term.into(), record.node))
            }
            TraceEvent::Became { .. } => node.leads = false,
            TraceEvent::Crashed { .. } => node.misplaced_index = None,
            TraceEvent::Started { term, .. } => {
                let disk = contents.disks.range((record.node, 0)..=(record.node, position)).next_back();
                let written = disk.map(|(_, log)| log.clone()).unwrap_or_default();
                *node = Node { term: term.into(), written, ..Node::default() };
            }
            TraceEvent::Wrote { term, .. } => {
                if Term::from(term) > node.term {
                    node.term = term.into();
                    node.leads = false;
                }
                let (from, entries) =
                    contents.writes.get(&position).cloned().unwrap_or((Index::MAX, Vec::new()));
                node.misplaced_index.take_if(|index| from <= *index);
                let replaced = Vec::from_iter(node.written.split_off(&from).into_values());
                if node.leads && !entries.starts_with(&replaced) {
                    violates(Property::LeaderAppendOnly);
                }
                let mut links = Vec::new();
                for (entry, index) in entries.into_iter().zip(from..) {
                    links.push((index, entry, node.written.get(&(index - 1)).map(|previous| previous.term)));
                    node.written.insert(index, entry);
                }
                node.unsynced.push_back(links);
            }
            // The entries around a snapshot are read again once they are written again.
            TraceEvent::WroteSnapshot { .. } => {
                node.written.clear();
                node.misplaced_index = None;
                node.unsynced.push_back(Vec::new());
            }
            TraceEvent::Synced { records } => self.read_sync(record, records as usize),
            TraceEvent::Applied { index, request }
                if *self.applied.entry(index).or_insert(request) != request =>
            {
                violates(Property::StateMachineSafety);
            }
            _ => {}
        }
    }

    fn read_sync(&mut self, record: &Record, count: usize) {
        let node = self.nodes.entry(record.node).or_default();
        let writes = node.unsynced.drain(..count);
        for (offset, (index, entry, previous)) in writes.flat_map(|links| links.into_iter().enumerate()) {
            let (first, first_previous) =
                *self.durable.entry((index, entry.term)).or_insert((entry, previous));
            // A write joins the log at its first entry. Its tail may be on the disk alone, and is then
            // judged when the node restarts or the run ends.
            let follows_another_term = previous.zip(first_previous).is_some_and(|(a, b)| a != b);
            if first != entry || offset == 0 && follows_another_term {
                self.violations.entry(Property::LogMatching).or_insert(record.step);
            } else if follows_another_term && node.written.get(&index) == Some(&entry) {
                node.misplaced_index = Some(index);
            }
        }
    }

    fn has_two_leaders(&self) -> bool {
        self.leaders.iter().zip(self.leaders.iter().skip(1)).any(|(a, b)| a.0 == b.0)
    }
}

/// A generated file with a bug that can violate `property`, frequent elections, and crashes inside steps.
fn faulty_file(number: u64, property: Property) -> Option<Value> {
    let mut file = file_of(number);
    let bugs = Vec::from_iter(BUGS.iter().filter(|bug| bug.properties.contains(&property)));
    file.as_object_mut()?.remove("expect");
    file["system"].get_mut("whitewater")?["bug"] = bugs[mix(number, 1) as usize % bugs.len()].name.into();
    let crash = |node| json!({ "crash": { "node": node, "after_effects": mix(number, 2) % 16 } });
    let faults = json!({ "every": "40ms", "pick": [
        { "do": crash("candidate"), "for": "30ms" },
        { "do": crash("random"), "for": "30ms" },
        { "do": { "timeout": { "node": "majority" } } },
        { "do": { "request": { "node": "all" } } },
        { "do": { "partition": { "groups": "halves" } }, "for": "200ms" },
    ] });
    file["chaos"] = file["chaos"].as_array().into_iter().flatten().cloned().chain([faults]).collect();
    Some(file).filter(is_accepted)
}

/// The first record of the step that violates a property, and whether a crash interrupted that step.
struct Violation {
    start: Record,
    has_crash: bool,
}

/// Random crashes rarely meet a violation, so this adds one inside the step that `start` begins.
fn with_crash_in_step(mut file: Value, start: &Record, effects: u64) -> Option<Value> {
    let crash = json!({ "crash": { "node": start.node.to_string(), "after_effects": effects } });
    let entry = json!({ "at": format!("{}ns", start.time.checked_sub(1)?), "do": crash, "for": "30ms" });
    file["timeline"] = file["timeline"].as_array().into_iter().flatten().cloned().chain([entry]).collect();
    Some(file).filter(is_accepted)
}

fn compare(file: &Value, property: Property) -> Result<Option<Violation>, Finding> {
    let scenario = Scenario::parse("generated.json", &file.to_string()).expect("the file is valid");
    let plan = scenario.plan(file["seed"].as_u64().expect("every file has a seed"));
    // Any other violation of safety would end the run first.
    let others = Property::ALL.into_iter().filter(|other| *other != property);
    let waivers = others.filter_map(|other| Waiver::new(other.name(), "", ExemptionSource::CommandLine).ok());
    let mut runner = runner_for(&plan);
    runner.exempt(&Exemptions::new(waivers, []));
    let contents = Rc::new(RefCell::new(Contents::default()));
    let settings = Settings { keep: TraceRetention::All, max_events: MAX_EVENTS, ..Settings::default() };
    let observer = Box::new(ContentObserver(Rc::clone(&contents)));
    let verdict = runner.watched(plan, &settings, observer).expect("the system accepts the file");
    let mut reading = Reading::default();
    for (position, record) in verdict.trace.iter().enumerate() {
        reading.read(position, record, &contents.borrow());
    }
    let reported = verdict.failure_of(property);
    require!(
        property != Property::ElectionSafety || reported.is_none() || reading.has_two_leaders(),
        "false violation",
        "{reported:?}"
    );
    let ends_normally = verdict.failures().next().is_none() && verdict.events < MAX_EVENTS;
    require!(
        property != Property::LogMatching
            || !ends_normally
            || reading.nodes.values().all(|node| node.misplaced_index.is_none()),
        "missed violation",
        "a disk violates {property} when the run ends"
    );
    let Some(&step) = reading.violations.get(&property) else { return Ok(None) };
    // A panic or a limit can end a run in the middle of that step.
    let is_cut_short = verdict.failure_of(Property::Panicked).is_some() || verdict.events >= MAX_EVENTS;
    let last_step =
        verdict.trace.iter().rev().find(|record| record.step == step).expect("the step is in the trace");
    let is_last_of_node =
        !verdict.trace.iter().any(|record| record.node == last_step.node && record.step > step);
    require!(
        reported.is_some_and(|finding| finding.at.step <= step || finding.at.time <= last_step.time)
            || is_cut_short && is_last_of_node,
        "missed violation",
        "step {step} violates {property}, but the checks report {reported:?}"
    );
    let is_crash =
        |record: &Record| record.step == step && matches!(record.event(), TraceEvent::Crashed { .. });
    let start = *verdict.trace.iter().find(|record| record.step == step).expect("the step is in the trace");
    Ok(Some(Violation { start, has_crash: verdict.trace.iter().any(is_crash) }))
}

/// Judges one file, and again with a crash in its violating step. Returns for each violation whether it had a crash.
fn judge(number: u64, property: Property) -> Result<Vec<bool>, String> {
    let compare_file = |file: &Value| {
        compare(file, property).map_err(|finding| format!("{}: {}\n{file}", finding.kind, finding.details))
    };
    let Some(file) = faulty_file(number, property) else { return Ok(Vec::new()) };
    let Some(first) = compare_file(&file)? else { return Ok(Vec::new()) };
    let mut crashes = vec![first.has_crash];
    if let Some(file) = with_crash_in_step(file, &first.start, 1 + mix(number, 3) % 12) {
        crashes.extend(compare_file(&file)?.map(|second| second.has_crash));
    }
    Ok(crashes)
}

#[test]
fn checks_report_every_violation_that_messages_and_writes_show() {
    let property_of = |number: u64| PROPERTIES[number as usize % PROPERTIES.len()];
    let results = sample::judge_all(SAMPLE_SIZE, |number| judge(number, property_of(number)));
    let mut report = String::new();
    let mut shown = BTreeSet::new();
    for (number, result) in &results {
        match result {
            Ok(crashes) => shown.extend(crashes.iter().map(|has_crash| (property_of(*number), *has_crash))),
            Err(text) => report += &format!("scenario {number}: {text}\n"),
        }
    }
    assert!(report.is_empty(), "\n{report}");
    if results.len() as u64 >= SAMPLE_SIZE {
        assert!(PROPERTIES.iter().all(|property| shown.contains(&(*property, false))), "{shown:?}");
        assert!(shown.contains(&(Property::ElectionSafety, true)), "{shown:?}");
    }
}
