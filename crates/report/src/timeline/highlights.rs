//! Selects the key events that summarise a run when there is no failure explanation: faults,
//! elections, and the results of leadership transfers and membership changes, in time order.

use crate::text::format::printable;
use crate::timeline::actions::{describe_effect, entry_of, outcome_suffix};
use crate::timeline::describe::describe_fault;
use crate::timeline::trace::{RecordDescriber, is_cluster_wide};
use std::borrow::Cow;
use whitewater_campaign::why::{Explanation, Line};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::expectations::format_duration;
use whitewater_sim::internal::{ActionReport, Periods};
use whitewater_sim::trace::{Record, RecordKind};

/// A notable event: a fault, a timeline action, an election, or the outcome of an admin request.
pub(crate) struct KeyEvent {
    /// The index of the event's record in the trace.
    pub(crate) record_index: usize,
    /// The affected node, or the first one if there are several.
    pub(crate) node: NodeId,
    pub(crate) text: String,
}

/// Like [`select_key_events`], with the commits of membership changes, which only a whole trace has a record of.
pub(crate) fn key_events_of_trace(
    records: &[Record],
    timeline: &[TimelineEntry],
    periods: &Periods,
) -> Vec<KeyEvent> {
    let mut events = select_key_events(records, timeline, &periods.actions.timeline);
    for &(at, members) in &periods.configurations {
        let until_commit = &records[..records.partition_point(|record| record.time <= at.time)];
        let commit = until_commit
            .iter()
            .rposition(|record| (record.what, record.step) == (RecordKind::Committed, at.step));
        events.extend(commit.map(|record_index| KeyEvent {
            record_index,
            node: at.node,
            text: describe_change(at.node, members),
        }));
    }
    events.sort_by_key(|event| event.record_index);
    events
}

pub(crate) fn describe_change(node: NodeId, members: Membership) -> String {
    format!("{node} commits a membership change: {members}")
}

/// Returns the notable events of a run. The effects of a timeline action, such as a crash, are
/// recorded just before the action with the same timestamp. They are merged into the action's event.
pub(crate) fn select_key_events(
    records: &[Record],
    timeline: &[TimelineEntry],
    reports: &[ActionReport],
) -> Vec<KeyEvent> {
    let mut events: Vec<KeyEvent> = Vec::new();
    let mut describer = RecordDescriber::new(records, timeline);
    for (index, record) in records.iter().enumerate().filter(|(_, record)| is_key_event(record)) {
        let is_halt_of_same_node = |event: &KeyEvent| {
            let Record { what: kind, time, node, .. } = records[event.record_index];
            kind == RecordKind::Halted && (time, node) == (record.time, record.node)
        };
        if record.what == RecordKind::Crashed && events.last().is_some_and(is_halt_of_same_node) {
            continue;
        }
        let mut event = KeyEvent {
            record_index: index,
            node: affected_node(record),
            text: match record.what == RecordKind::Act {
                true => describe_scripted_event(records, index, timeline, reports),
                false => describe_key_event(records, index, &mut describer),
            },
        };
        let is_effect_of_action = |event: &&KeyEvent| {
            let Record { what: kind, time, .. } = records[event.record_index];
            record.what == RecordKind::Act
                && time == record.time
                && !matches!(kind, RecordKind::Act | RecordKind::Became(_) | RecordKind::Sent(_))
        };
        while let Some(effect) = events.last().filter(is_effect_of_action) {
            event.node = effect.node;
            events.pop();
        }
        events.push(event);
    }
    events
}

/// Builds an `Explanation` with one line per leader election in `events`. This makes the HTML
/// viewer draw the votes, which it does only for elections that an explanation mentions.
pub(crate) fn elections_as_explanation(records: &[Record], events: &[KeyEvent]) -> Explanation {
    let election_events =
        events.iter().filter(|event| matches!(records[event.record_index].what, RecordKind::Became(_)));
    let to_line = |event: &KeyEvent| {
        let Record { time, step, node, .. } = records[event.record_index];
        Line {
            at: At { time, step, node },
            text: event.text.clone(),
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

/// Returns the node that a record is about. For a network partition, returns the first node that
/// the partition lists.
fn affected_node(record: &Record) -> NodeId {
    let TraceEvent::Partitioned { partition } = record.event() else { return record.node };
    nodes_in_mask(partition.nodes).next().unwrap_or(record.node)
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
    text.extend(entry.lasts.map(|duration| format!(" for {}", format_duration(duration))));
    text.extend(report.map(|report| outcome_suffix(report, records[index].time)));
    let separator = if text.is_empty() { "" } else { ". " };
    text.extend(entry.note.as_ref().map(|note| format!("{separator}{}", printable(note))));
    text
}

fn describe_key_event(records: &[Record], index: usize, describer: &mut RecordDescriber<'_>) -> String {
    let record = &records[index];
    let Record { node, term, .. } = *record;
    if record.what == RecordKind::Became(Role::Leader) {
        return format!("{node} becomes leader of term {term}");
    }
    describe_fault(record.event(), &node.to_string(), &format!("{node}'s")).unwrap_or_else(|| {
        let text = describer.describe(index);
        if is_cluster_wide(record.what) { text } else { format!("{node} {text}") }
    })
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
        let timeline =
            [TimelineEntry { due: Trigger::At(0), act: action, lasts: None, standing: false, note }];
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
        let events = select_key_events(&records, &timeline, &[]);
        let actual: Vec<(u8, &str)> =
            events.iter().map(|event| (event.node.0, event.text.as_str())).collect();
        let expected = [
            (2, "n3 becomes leader of term 4"),
            (0, "n1's disk is full"),
            (0, "n1 shuts itself down"),
            (2, "isolate the leader (n3). It is alone."),
            (1, "messages to and from n2 are held"),
            (0, "network heals"),
        ];
        assert_eq!(actual, expected);
        assert_eq!(elections_as_explanation(&records, &events).lines.len(), 1);
    }
}
