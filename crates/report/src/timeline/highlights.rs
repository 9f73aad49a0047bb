//! Selects the key events that summarise a run when there is no failure explanation: faults,
//! elections, and the results of leadership transfers and membership changes, in time order.

use crate::text::format::printable;
use crate::timeline::actions::{describe_effect, entry_of, outcome_suffix};
use crate::timeline::describe::{describe_event, describe_fault};
use crate::timeline::trace::{RecordDescriber, is_cluster_wide};
use std::borrow::Cow;
use whitewater_campaign::why::{Explanation, Line};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::{format_duration, nodes_in_mask};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::{ActionReport, Periods};

/// A notable event: a fault, a timeline action, an election, or the outcome of an admin request.
pub(crate) struct KeyEvent {
    /// The index of the event's record in the trace.
    pub(crate) record_index: usize,
    /// The affected nodes, as a bitmask that is never empty.
    nodes: u64,
    pub(crate) kind: KeyEventKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyEventKind {
    /// An entry of the timeline, with its effects.
    Action,
    /// A random fault, the end of a fault, or the outcome of an admin request.
    Unscripted,
    Election,
    MembershipChange(Membership),
    /// A new leader advances its commit index.
    FirstCommit,
    Restart,
}

impl KeyEvent {
    pub(crate) fn new(records: &[Record], record_index: usize, kind: KeyEventKind) -> Self {
        Self { record_index, nodes: affected_nodes(&records[record_index]), kind }
    }

    pub(crate) fn first_node(&self) -> NodeId {
        nodes_in_mask(self.nodes).next().expect("every record has a node")
    }
}

/// Turns the key events of a run into text, in the order of their records.
pub(crate) struct KeyEventDescriber<'a> {
    records: &'a [Record],
    timeline: &'a [TimelineEntry],
    reports: &'a [ActionReport],
    record_describer: RecordDescriber<'a>,
}

impl<'a> KeyEventDescriber<'a> {
    pub(crate) fn new(
        records: &'a [Record],
        timeline: &'a [TimelineEntry],
        reports: &'a [ActionReport],
    ) -> Self {
        Self { records, timeline, reports, record_describer: RecordDescriber::new(records, timeline) }
    }

    pub(crate) fn describe(&mut self, event: &KeyEvent) -> String {
        let index = event.record_index;
        let record = &self.records[index];
        let Record { node, term, .. } = *record;
        match event.kind {
            KeyEventKind::Action => describe_scripted_event(self.records, index, self.timeline, self.reports),
            KeyEventKind::Unscripted => {
                describe_fault(record.event(), &node.to_string(), &format!("{node}'s")).unwrap_or_else(|| {
                    let text = self.record_describer.describe(index);
                    if is_cluster_wide(record.what) { text } else { format!("{node} {text}") }
                })
            }
            KeyEventKind::Election => format!("{node} becomes leader of term {term}"),
            KeyEventKind::MembershipChange(members) => describe_change(node, members),
            KeyEventKind::FirstCommit => format!("{node} advances {}", describe_event(record)),
            KeyEventKind::Restart => format!("{node} {}", describe_event(record)),
        }
    }
}

/// Like [`select_key_events`], with the commits of membership changes, which only a whole trace has a record of.
pub(crate) fn key_events_of_trace(records: &[Record], periods: &Periods) -> Vec<KeyEvent> {
    let mut events = select_key_events(records);
    for &(at, members) in &periods.configurations {
        let until_commit = &records[..records.partition_point(|record| record.time <= at.time)];
        let commit = until_commit
            .iter()
            .rposition(|record| (record.what, record.step) == (RecordKind::Committed, at.step));
        events.extend(
            commit.map(|index| KeyEvent::new(records, index, KeyEventKind::MembershipChange(members))),
        );
    }
    events.sort_by_key(|event| event.record_index);
    events
}

pub(crate) fn describe_change(node: NodeId, members: Membership) -> String {
    format!("{node} commits a membership change: {members}")
}

/// Returns the notable events of a run. The effects of a timeline action, such as a crash, are
/// recorded just before the action with the same timestamp. They are merged into the action's event.
pub(crate) fn select_key_events(records: &[Record]) -> Vec<KeyEvent> {
    let mut events: Vec<KeyEvent> = Vec::new();
    for (index, record) in records.iter().enumerate().filter(|(_, record)| is_key_event(record)) {
        let is_halt_of_same_node = |event: &KeyEvent| {
            let Record { what: kind, time, node, .. } = records[event.record_index];
            kind == RecordKind::Halted && (time, node) == (record.time, record.node)
        };
        if record.what == RecordKind::Crashed && events.last().is_some_and(is_halt_of_same_node) {
            continue;
        }
        #[expect(clippy::wildcard_enum_match_arm, reason = "`is_key_event` lists the others")]
        let kind = match record.what {
            RecordKind::Act => KeyEventKind::Action,
            RecordKind::Became(_) => KeyEventKind::Election,
            _ => KeyEventKind::Unscripted,
        };
        let mut event = KeyEvent::new(records, index, kind);
        let is_effect_of_action = |event: &&KeyEvent| {
            let Record { what: kind, time, .. } = records[event.record_index];
            record.what == RecordKind::Act
                && time == record.time
                && !matches!(kind, RecordKind::Act | RecordKind::Became(_) | RecordKind::Sent(_))
        };
        while let Some(effect) = events.last().filter(is_effect_of_action) {
            event.nodes = effect.nodes;
            events.pop();
        }
        events.push(event);
    }
    events
}

/// Builds an `Explanation` with one line per leader election in `events`. This makes the HTML
/// viewer draw the votes, which it does only for elections that an explanation mentions.
pub(crate) fn elections_as_explanation(records: &[Record], events: &[KeyEvent]) -> Explanation {
    let election_events = events.iter().filter(|event| event.kind == KeyEventKind::Election);
    let mut describer = KeyEventDescriber::new(records, &[], &[]);
    let to_line = |event: &KeyEvent| {
        let Record { time, step, node, .. } = records[event.record_index];
        Line {
            at: At { time, step, node },
            text: describer.describe(event),
            section: Cow::Borrowed(""),
            broken: false,
        }
    };
    Explanation { lines: election_events.map(to_line).collect(), needs: None }
}

fn is_key_event(record: &Record) -> bool {
    let is_admin_outcome = matches!(AdminEvent::from_record(record), Some(AdminEvent::TransferEnded(_)));
    let is_notable_kind = matches!(
        record.what,
        RecordKind::Act
            | RecordKind::Became(Role::Leader)
            | RecordKind::Crashed
            | RecordKind::Halted
            | RecordKind::DidNotStart
            | RecordKind::Paused
            | RecordKind::Resumed
            | RecordKind::Partitioned(_)
            | RecordKind::Healed
            | RecordKind::Disk(_)
            | RecordKind::Clogged(_)
            | RecordKind::Unclogged
            | RecordKind::ClockRate
            | RecordKind::Settling
    );
    is_notable_kind || is_admin_outcome
}

/// Returns the nodes that a record is about. For a network partition, those are the ones that it lists.
fn affected_nodes(record: &Record) -> u64 {
    if let TraceEvent::Partitioned { partition } = record.event()
        && partition.nodes != 0
    {
        return partition.nodes;
    }
    record.node.bit()
}

fn describe_scripted_event(
    records: &[Record],
    index: usize,
    timeline: &[TimelineEntry],
    reports: &[ActionReport],
) -> String {
    let Some(entry) = entry_of(&records[index], timeline) else { return String::new() };
    let report = reports.get(records[index].a as usize - 1);
    let mut text = describe_effect(records, index, timeline, report);
    text.extend(entry.duration.map(|duration| format!(" for {}", format_duration(duration))));
    text.extend(report.map(|report| outcome_suffix(report, records[index].time)));
    let separator = if text.is_empty() { "" } else { ". " };
    text.extend(entry.note.as_ref().map(|note| format!("{separator}{}", printable(note))));
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::plan::{Action, Direction, Target, Trigger};
    use whitewater_sim::trace::{DiskState, PartitionShape};

    fn trace_record(time: u64, node: u8, kind: RecordKind) -> Record {
        let (a, b) =
            if kind == RecordKind::Partitioned(PartitionShape::Isolated) { (0b100, 0) } else { (1, 0) };
        Record { time, step: 1, cause: 0, term: 4, a, b, node: NodeId(node), peer: NodeId(0), what: kind }
    }

    #[test]
    fn run_summary_has_one_event_per_fault_or_election() {
        let action = Action::Isolate(Target::Leader, Direction::Both);
        let note = Some("It is alone.".to_owned());
        let timeline = [TimelineEntry { note, ..TimelineEntry::new(Trigger::At(0), action) }];
        let records = [
            trace_record(1, 0, RecordKind::Started),
            trace_record(2, 2, RecordKind::Became(Role::Leader)),
            trace_record(3, 0, RecordKind::Disk(DiskState::Full)),
            trace_record(4, 0, RecordKind::Halted),
            trace_record(4, 0, RecordKind::Crashed),
            trace_record(5, 0, RecordKind::Partitioned(PartitionShape::Isolated)),
            trace_record(5, 0, RecordKind::Act),
            trace_record(6, 1, RecordKind::Clogged(Direction::Both)),
            Record { a: 0, ..trace_record(7, 0, RecordKind::Healed) },
        ];
        let events = select_key_events(&records);
        let mut describer = KeyEventDescriber::new(&records, &timeline, &[]);
        let actual =
            Vec::from_iter(events.iter().map(|event| (event.first_node().0, describer.describe(event))));
        let expected = [
            (2, "n3 becomes leader of term 4"),
            (0, "n1's disk is full"),
            (0, "n1 shuts itself down"),
            (2, "isolate the leader (n3). It is alone."),
            (1, "messages to and from n2 are held"),
            (0, "network heals"),
        ];
        assert_eq!(actual, expected.map(|(node, text)| (node, text.to_owned())));
        assert_eq!(elections_as_explanation(&records, &events).lines.len(), 1);
    }
}
