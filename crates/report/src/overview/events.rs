//! Lists the events of a run that matter most, in as many lines as there is room for.

use crate::overview::layout::{fits_line, height, paragraph};
use crate::sections::measures::format_short_time;
use crate::text::format::{format_time, pluralize, printable};
use crate::text::styled::{Style, StyledText};
use crate::timeline::actions::{describe_effect, entry_of, outcome_suffix};
use crate::timeline::describe::format_entry_count;
use crate::timeline::faults::fault_label;
use crate::timeline::highlights::{KeyEventDescriber, describe_change, select_key_events};
use crate::timeline::process_state::ProcessState;
use std::collections::BTreeMap;
use std::ops::Range;
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{Action, Plan, Release, TimelineEntry};
use whitewater_scenario::text::{node_ranges, on_release};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{PartitionShape, Record, RecordKind};
use whitewater_sim::{ActionReport, FaultEffect, FaultPeriod, FaultedMessages, Periods};

/// The same event on several nodes is listed once if it happens within this time.
const MERGE_WINDOW: Nanos = 100_000_000;

/// When events do not all fit, the later ranks are left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Violation,
    /// The longest outage, and the event that probably caused it.
    LongestOutage,
    /// A scripted fault, a crash, a partition, or the outcome of an election or an admin request.
    Plot,
    /// A scripted fault of single messages, an outage, or what a fault did to a node's role or log.
    Consequence,
    Detail,
}

#[derive(Clone, Debug)]
pub(super) struct Event {
    pub(super) time: Nanos,
    rank: Rank,
    kind: EventKind,
}

#[derive(Clone, Debug)]
enum EventKind {
    /// What the nodes in a bitmask did.
    Nodes(u64, Act),
    Clause(String),
}

/// What several nodes can do at about the same time.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Act {
    /// `rivals` are the other nodes that still lead, with their terms.
    Win {
        term: u32,
        rivals: Vec<(NodeId, u32)>,
    },
    Crash,
    Exit,
    Restart,
    /// A first start, an upgrade or a rollback.
    StartOn(Release),
    StartWith {
        entries: u32,
    },
    StepDown,
    LoseElections,
    Drop {
        entries: u32,
    },
    InstallSnapshot,
}

impl Act {
    fn predicate(&self, is_plural: bool) -> String {
        let ending = if is_plural { "" } else { "s" };
        match *self {
            Self::Win { term, ref rivals } => {
                let rivals = rivals.iter().map(|(node, term)| format!(", {node} still leads term {term}"));
                format!("win{ending} term {term}{}", String::from_iter(rivals))
            }
            Self::Crash => if is_plural { "crash" } else { "crashes" }.to_owned(),
            Self::Exit => format!("exit{ending}"),
            Self::Restart => format!("restart{ending}"),
            Self::StartOn(release) => format!("start{ending}{}", on_release(Some(release))),
            Self::StartWith { entries } => format!("start{ending} with {}", format_entry_count(entries)),
            Self::StepDown => format!("step{ending} down"),
            Self::LoseElections => format!("keep{ending} losing elections"),
            Self::Drop { entries } => format!("drop{ending} {}", format_entry_count(entries)),
            Self::InstallSnapshot => format!("install{ending} a snapshot"),
        }
    }
}

impl Event {
    pub(super) fn new(time: Nanos, rank: Rank, text: String) -> Self {
        Self { time, rank, kind: EventKind::Clause(text) }
    }

    fn of_node(record: &Record, rank: Rank, act: Act) -> Self {
        Self { time: record.time, rank, kind: EventKind::Nodes(record.node.bit(), act) }
    }

    fn clause(&self) -> String {
        match &self.kind {
            EventKind::Clause(text) => text.clone(),
            EventKind::Nodes(nodes, act) => {
                format!("{} {}", node_ranges(*nodes), act.predicate(nodes.count_ones() > 1))
            }
        }
    }
}

/// Each start of a node on another release than before, by its position.
fn release_events(records: &[Record]) -> impl Iterator<Item = (usize, Event)> {
    let mut releases = BTreeMap::new();
    records.iter().enumerate().filter_map(move |(position, record)| {
        let TraceEvent::Started { release: Some(release), .. } = record.event() else { return None };
        let has_changed = releases.insert(record.node, release) != Some(release);
        has_changed.then(|| (position, Event::of_node(record, Rank::Plot, Act::StartOn(release))))
    })
}

/// Lists the events in `records`, which must not include the recovery check.
pub(super) fn scenario_events(
    records: &[Record],
    timeline: &[TimelineEntry],
    periods: &Periods,
) -> Vec<Event> {
    // An election's line here also names rival leaders, so it replaces that of the key events.
    let mut by_position = fault_events(records, timeline, &periods.actions.timeline);
    by_position.extend(node_events(records, timeline));
    by_position.extend(release_events(records));
    let mut events: Vec<Event> = Vec::new();
    for mut event in by_position.into_values() {
        let EventKind::Nodes(nodes, act) = &mut event.kind else {
            events.push(event);
            continue;
        };
        // The trace records the end of every process as a crash.
        let is_shutdown = |fault: &FaultPeriod| {
            matches!(fault.effect, FaultEffect::Stop | FaultEffect::Kill)
                && fault.nodes & *nodes != 0
                && (fault.start..=fault.end).contains(&event.time)
        };
        if *act == Act::Crash && periods.faults.iter().any(is_shutdown) {
            *act = Act::Exit;
        }
        let mut recent = events.iter_mut().rev().map_while(|earlier| match &mut earlier.kind {
            EventKind::Nodes(nodes, act) => {
                (event.time - earlier.time <= MERGE_WINDOW).then_some((nodes, act))
            }
            EventKind::Clause(_) => None,
        });
        match recent.find(|(others, earlier_act)| **earlier_act == *act && **others & *nodes == 0) {
            Some((others, _)) => *others |= *nodes,
            None => events.push(event),
        }
    }
    events
}

/// Lists the membership changes that were committed up to `scenario_end`.
pub(super) fn membership_events(periods: &Periods, scenario_end: Nanos) -> impl Iterator<Item = Event> {
    periods.configurations.iter().filter(move |(at, _)| at.time <= scenario_end).map(|&(at, members)| {
        let rank = if members.is_joint() { Rank::Detail } else { Rank::Plot };
        Event::new(at.time, rank, describe_change(at.node, members))
    })
}

/// Lists the outages. One that lasts until `scenario_end` was still going on.
pub(super) fn outage_events(outages: &[Range<Nanos>], scenario_end: Nanos) -> Vec<Event> {
    let longest = longest_outage(outages);
    let to_event = |outage: &Range<Nanos>| {
        let rank = if Some(outage) == longest { Rank::LongestOutage } else { Rank::Consequence };
        let ending = if outage.end >= scenario_end { ", until the end" } else { "" };
        Event::new(
            outage.start,
            rank,
            format!("outage of {}{ending}", format_short_time((outage.end - outage.start) as f64)),
        )
    };
    outages.iter().map(to_event).collect()
}

/// Gives the important event that is nearest to the start of the longest outage the same rank as that outage.
pub(super) fn keep_nearest_event(events: &mut [Event], outage_start: Nanos) {
    let important_events = events.iter_mut().filter(|event| event.rank == Rank::Plot);
    // An outage starts with the last acknowledgement, which can be just before or after the fault.
    if let Some(event) = important_events.min_by_key(|event| event.time.abs_diff(outage_start)) {
        event.rank = Rank::LongestOutage;
    }
}

pub(super) fn longest_outage(outages: &[Range<Nanos>]) -> Option<&Range<Nanos>> {
    outages.iter().max_by_key(|outage| outage.end - outage.start)
}

/// Lists the random faults that leave no record. One that keeps recurring is listed once, with its count.
pub(super) fn random_fault_events<'a>(
    faults: impl Iterator<Item = &'a FaultPeriod>,
    records: &[Record],
    plan: &Plan,
) -> Vec<Event> {
    const MAX_LISTED_REPEATS: usize = 2;
    let is_random = |fault: &&FaultPeriod| {
        let has_family = |action: &Action| action.fault_kind() == Some(fault.family);
        let later_records = &records[records.partition_point(|record| record.time < fault.start)..];
        let mut scripted_entries = later_records
            .iter()
            .take_while(|record| record.time == fault.start)
            .filter_map(|record| entry_of(record, &plan.timeline));
        plan.chaos.iter().flat_map(|rule| &rule.pick).any(|choice| has_family(&choice.action))
            && !scripted_entries.any(|entry| has_family(&entry.action))
    };
    let leaves_no_record = |fault: &&FaultPeriod| {
        matches!(
            fault.effect,
            FaultEffect::Intercept(..)
                | FaultEffect::InterceptClients(..)
                | FaultEffect::Straggle(..)
                | FaultEffect::Throttle(_)
                | FaultEffect::CutLinks(_)
                | FaultEffect::SlowLinks(_)
                | FaultEffect::SlowDisk
                | FaultEffect::Timeout
        )
    };
    let mut by_label: BTreeMap<String, Vec<&FaultPeriod>> = BTreeMap::new();
    for fault in faults.filter(leaves_no_record).filter(is_random) {
        by_label.entry(fault_label(fault, plan.nodes)).or_default().push(fault);
    }
    let mut events = Vec::new();
    for (label, repeats) in by_label {
        // Faults of one type of message are too many in a campaign, and seldom what decides the run.
        let affects_whole_links = matches!(
            repeats[0].effect,
            FaultEffect::Intercept(FaultedMessages { kind: None, is_single: false, .. }, _)
                | FaultEffect::Throttle(_)
                | FaultEffect::CutLinks(_)
                | FaultEffect::SlowLinks(_)
                | FaultEffect::SlowDisk
        );
        let rank = if affects_whole_links { Rank::Plot } else { Rank::Detail };
        if repeats.len() > MAX_LISTED_REPEATS {
            let last_end = format_time(repeats[repeats.len() - 1].end);
            let text = format!("{label}, {} times until {last_end}", repeats.len());
            events.push(Event::new(repeats[0].start, rank, text));
            continue;
        }
        for fault in repeats {
            let mut text = label.clone();
            text.extend(
                (fault.end > fault.start).then(|| format!(" for {}", format_time(fault.end - fault.start))),
            );
            events.push(Event::new(fault.start, rank, text));
        }
    }
    events
}

/// The faults, repairs and requests, by position in `records`.
fn fault_events(
    records: &[Record],
    timeline: &[TimelineEntry],
    reports: &[ActionReport],
) -> BTreeMap<usize, Event> {
    let mut events = BTreeMap::new();
    let mut describer = KeyEventDescriber::new(records, timeline, reports);
    for key_event in select_key_events(records) {
        let position = key_event.record_index;
        let record = &records[position];
        let (rank, text) = match (entry_of(record, timeline), record.what) {
            (Some(entry), _) => {
                let report = reports.get(record.a as usize - 1);
                let mut text = sides_of_partition(&records[..position], entry)
                    .unwrap_or_else(|| describe_effect(records, position, timeline, report));
                text.extend(entry.duration.map(|duration| format!(" for {}", format_time(duration))));
                text.extend(entry.standing.then_some(", for good"));
                let suffix = report.map_or(String::new(), |report| outcome_suffix(report, record.time));
                // An entry without an action is listed if it names a node or has waited for a message.
                if text.is_empty() && !suffix.is_empty() {
                    text = entry.note.as_deref().map_or(format!("action {}", record.a), printable);
                }
                text += &suffix;
                let steers_messages = matches!(&entry.action, Action::Timeout(_) | Action::Release)
                    || entry.action.message_selector().is_some();
                (if steers_messages { Rank::Consequence } else { Rank::Plot }, text)
            }
            (None, RecordKind::Crashed) if record.b == 0 => {
                events.insert(position, Event::of_node(record, Rank::Plot, Act::Crash));
                continue;
            }
            (
                None,
                RecordKind::Crashed
                | RecordKind::Halted
                | RecordKind::DidNotStart
                | RecordKind::Partitioned(_)
                | RecordKind::Sent(_),
            ) => (Rank::Plot, describer.describe(&key_event)),
            (None, _) => (Rank::Detail, describer.describe(&key_event)),
        };
        // An entry that is only a note did nothing.
        if !text.is_empty() {
            events.insert(position, Event::new(record.time, rank, text));
        }
    }
    events
}

/// Names the nodes on each side of a scripted partition, which the action itself may give only by role.
fn sides_of_partition(earlier_records: &[Record], entry: &TimelineEntry) -> Option<String> {
    let is_split = |record: &Record| record.what == RecordKind::Partitioned(PartitionShape::Groups);
    let [.., before, last] = earlier_records else { return None };
    // A partition into many groups takes several records, of which the last describes only one group.
    let is_whole = is_split(last) && !(is_split(before) && before.time == last.time);
    let TraceEvent::Partitioned { partition } = last.event() else { return None };
    let sides = Vec::from_iter(partition.groups().into_iter().map(node_ranges));
    (is_whole && entry.action.fault_kind() == Some(Family::Partition))
        .then(|| format!("partition into {}", sides.join(" | ")))
}

/// What the nodes did, by position in `records`.
fn node_events(records: &[Record], timeline: &[TimelineEntry]) -> BTreeMap<usize, Event> {
    let mut events = BTreeMap::new();
    let mut states = [ProcessState::default(); NodeId::MAX];
    // For each node, the position of the first of its consecutive candidacies, and the step in which it started.
    let (mut first_candidacies, mut start_steps) = ([None; NodeId::MAX], [0; NodeId::MAX]);
    let mut truncations = BTreeMap::new();
    for (position, record) in records.iter().enumerate() {
        let (slot, term) = (record.node.slot(), record.term);
        let was_leader = states[slot].role == Role::Leader;
        states[slot].apply(record);
        let mut add = |rank, act| _ = events.insert(position, Event::of_node(record, rank, act));
        #[expect(clippy::wildcard_enum_match_arm, reason = "the others are faults, or do not matter")]
        match record.what {
            RecordKind::Became(Role::Leader) => {
                let leaders = (0..)
                    .map(NodeId)
                    .zip(&states)
                    .filter(|(node, state)| *node != record.node && state.role == Role::Leader);
                add(
                    Rank::Plot,
                    Act::Win { term, rivals: leaders.map(|(node, state)| (node, state.term)).collect() },
                );
                first_candidacies[slot] = None;
            }
            RecordKind::Became(_) if was_leader => add(Rank::Consequence, Act::StepDown),
            RecordKind::Became(Role::Candidate) => {
                let (first, count) = first_candidacies[slot].get_or_insert((position, 0));
                *count += 1;
                // One lost election is routine.
                if *count > 2 {
                    events.insert(
                        *first,
                        Event::of_node(&records[*first], Rank::Consequence, Act::LoseElections),
                    );
                }
            }
            RecordKind::Truncated if record.b > record.a => {
                // Some systems replace a conflicting suffix entry by entry.
                let (first, count) = truncations.entry((slot, term)).or_insert((position, 0));
                *count += record.b - record.a;
                events.insert(
                    *first,
                    Event::of_node(&records[*first], Rank::Consequence, Act::Drop { entries: *count }),
                );
            }
            // A node that restarts restores its own snapshot.
            RecordKind::Restored if record.step != start_steps[slot] => {
                add(Rank::Consequence, Act::InstallSnapshot)
            }
            RecordKind::Started => {
                (start_steps[slot], first_candidacies[slot]) = (record.step, None);
                let mut same_time = records[position..].iter().take_while(|later| later.time == record.time);
                let is_scripted = same_time.any(|later| {
                    entry_of(later, timeline).is_some_and(|entry| matches!(&entry.action, Action::Restart(_)))
                });
                if record.time == 0 && record.a > 0 {
                    add(Rank::Detail, Act::StartWith { entries: record.a });
                } else if record.time > 0 && !is_scripted {
                    add(Rank::Detail, Act::Restart);
                }
            }
            // A node that follows the leader of its term has stopped campaigning.
            RecordKind::Became(Role::Follower)
                if states.iter().any(|state| state.role == Role::Leader && state.term == term) =>
            {
                first_candidacies[slot] = None
            }
            _ => {}
        }
    }
    events
}

/// Formats the events in at most `max_height` lines: one per line if they fit, else several, else only the most important.
/// `remedy` names the option that shows more.
pub(super) fn event_lines(events: &[Event], max_height: usize, remedy: &str) -> StyledText {
    const MAX_EVENTS_PER_LINE: usize = 4;
    let roomy = (events.len() <= max_height).then(|| format_events(events.iter(), false, None));
    let mut by_rank = Vec::from_iter(0..events.len());
    by_rank.sort_by_key(|index| events[*index].rank);
    let packed = (1..=events.len().min(max_height * MAX_EVENTS_PER_LINE)).rev().map(|count| {
        let mut shown = by_rank[..count].to_vec();
        shown.sort_unstable();
        let omission = (count < events.len())
            .then(|| format!("({} with {remedy})", pluralize((events.len() - count) as u64, "more event")));
        format_events(shown.iter().map(|index| &events[*index]), true, omission)
    });
    roomy.into_iter().chain(packed).find(|text| height(text) <= max_height).unwrap_or_default()
}

fn format_events<'a>(
    events: impl Iterator<Item = &'a Event>,
    shares_lines: bool,
    omission: Option<String>,
) -> StyledText {
    let (mut lines, mut last_time): (Vec<(String, String)>, _) = (Vec::new(), String::new());
    let clauses = events.map(|event| (format_time(event.time), event.clause()));
    for (time, clause) in clauses.chain(omission.map(|omission| (String::new(), omission))) {
        let addition = match &*time {
            "" => format!(" {clause}"),
            _ if time == last_time => format!("; {clause}"),
            _ => format!("; {time} {clause}"),
        };
        last_time.clone_from(&time);
        match lines.last_mut().filter(|(_, line)| shares_lines && fits_line(&format!("{line}{addition}"))) {
            Some((_, line)) => *line += &addition,
            None => lines.push((time, clause)),
        }
    }
    let mut output = StyledText::new();
    lines
        .into_iter()
        .for_each(|(time, line)| _ = output.append(paragraph(&time, "", [(Style::Plain, line)])));
    output
}
