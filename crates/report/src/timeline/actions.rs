//! Describes the actions of a scenario's timeline, such as crashes and partitions, as text. Each
//! description includes the note that the scenario's author attached to the action.
//!
//! The timeline is that of a single run, so all random choices in it are already resolved.

use crate::text::format::{format_time, pluralize, printable};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Action, AdminRequest, ClientMessage, TimelineEntry};
use whitewater_scenario::text::{format_duration, node_ranges};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::{ActionReport, ActionWait, DiskReplacementWait, InboxObstacle, SeenMessage, Sighting};

/// Describes the timeline action with the 1-based `action_number`: its effect, target nodes, duration and
/// author's note. `target_mask` is the bitmask of the nodes that the action affected, or 0 if unknown.
pub(crate) fn describe_action(action_number: u32, timeline: &[TimelineEntry], target_mask: u64) -> String {
    let timeline_entry = (action_number as usize).checked_sub(1).and_then(|index| timeline.get(index));
    let Some(entry @ TimelineEntry { action, duration, note, .. }) = timeline_entry else {
        return format!("action {action_number}");
    };
    let mut text = format!("action {action_number}");
    if *action != Action::Nothing || !entry.names.is_empty() {
        text += &format!(": {}", entry.describe(target_mask));
    }
    if let Some(duration) = duration {
        text += &format!(" for {}", format_duration(*duration));
    }
    if let Some(note) = note {
        text += &format!("   {}", printable(note));
    }
    text
}

/// Describes the timeline action at `record_index` without its number, duration and note.
pub(crate) fn describe_effect(
    records: &[Record],
    record_index: usize,
    timeline: &[TimelineEntry],
    report: Option<&ActionReport>,
) -> String {
    let Some(entry) = entry_of(&records[record_index], timeline) else { return String::new() };
    let action = &entry.action;
    // A fault leaves no record on a node that has its condition already.
    // The trace of a replacement begins on the leader, not on its target.
    let is_replacement = matches!(&entry.action, Action::Administer(_, AdminRequest::ReplaceDisk));
    let nodes =
        report.map(|report| report.nodes).filter(|nodes| *nodes != 0 && (action.can_end() || is_replacement));
    let nodes = nodes.unwrap_or_else(|| target_node_mask(records, record_index, timeline));
    // The remark on a new name says which nodes these are.
    let are_named = report.is_some_and(|report| report.names.iter().any(|(_, named)| *named == nodes));
    entry.describe(if are_named { 0 } else { nodes })
}

/// What to add to the description of a timeline entry that ran at `time`.
pub(crate) fn outcome_suffix(report: &ActionReport, time: Nanos) -> String {
    let mut remarks = Vec::from_iter(
        report.names.iter().map(|(name, nodes)| format!("`{name}` is {}", node_ranges(*nodes))),
    );
    remarks.extend(report.fired_on.map(describe_sighting));
    let due = report.waited_since.filter(|due| *due < time);
    remarks.extend(due.map(|due| format!("late, due at {}", format_time(due))));
    remarks.extend(report.waits.iter().map(|&(node, wait)| describe_wait(node, wait)));
    if report.no_effect.is_some() {
        remarks.push("no effect".to_owned());
    } else {
        remarks.extend(report.message_count.map(|count| format!("matched {}", pluralize(count, "message"))));
        remarks.extend(report.cut_short.iter().map(|&(end, nodes)| match nodes {
            0 => format!("cut short at {}", format_time(end)),
            _ => format!("cut short on {} at {}", node_ranges(nodes), format_time(end)),
        }));
    }
    remarks.extend(report.continuing.iter().map(|action| format!("`{action}` continues")));
    if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join("; ")) }
}

fn describe_wait(node: NodeId, wait: ActionWait) -> String {
    match wait {
        ActionWait::Inbox { obstacle, is_in_vain } => {
            let waited = if is_in_vain { "waited in vain" } else { "waited" };
            match obstacle {
                InboxObstacle::Pause => format!("{waited} for {node} to resume"),
                InboxObstacle::StalledDisk => format!("{waited} for {node}'s stalled disk"),
            }
        }
        ActionWait::Handover(end) => format!("{node} waited until {} for another leader", format_time(end)),
        ActionWait::Replacement(obstacle, end) => {
            let obstacle = match obstacle {
                DiskReplacementWait::Removal => format!("{node}'s removal to commit"),
                DiskReplacementWait::LaggingMember(member) => format!("{member} to apply {node}'s removal"),
                DiskReplacementWait::StaleQuorumCatchUp => {
                    format!("lagging nodes to learn of {node}'s removal")
                }
                DiskReplacementWait::InFlightMessages => format!("{node}'s messages in flight"),
                DiskReplacementWait::Rejoin => format!("{node} to rejoin"),
            };
            let end = end.map_or_else(|| "in vain".to_owned(), |end| format!("until {}", format_time(end)));
            format!("waited {end} for {obstacle}")
        }
    }
}

fn describe_sighting(Sighting { time, stage, message, .. }: Sighting) -> String {
    let (name, way) = match message {
        SeenMessage::Peer { kind, from, to, .. } => (kind.name(), format!("from {from} to {to}")),
        SeenMessage::Client(request @ ClientMessage::Request, node) => (request.name(), format!("to {node}")),
        SeenMessage::Client(reply @ ClientMessage::Reply, node) => (reply.name(), format!("from {node}")),
    };
    format!("{name} {} {way} at {}", stage.name(), format_time(time))
}

/// Returns the timeline entry that a trace record refers to.
pub(crate) fn entry_of<'a>(record: &Record, timeline: &'a [TimelineEntry]) -> Option<&'a TimelineEntry> {
    timeline.get((record.a as usize).checked_sub(1)?).filter(|_| record.what == RecordKind::Act)
}

/// Returns the bitmask of the nodes affected by the scripted action at trace index `record_index`.
/// The simulator traces an action's effects, such as a crash, just before the action itself and
/// with the same timestamp.
pub(crate) fn target_node_mask(records: &[Record], record_index: usize, timeline: &[TimelineEntry]) -> u64 {
    let action_record = &records[record_index];
    let Some(action) = timeline_action(action_record, timeline) else { return 0 };
    let preceding_records = records[..record_index].iter().rev();
    let preceding_records = preceding_records
        .take_while(|record| record.time == action_record.time && record.what != RecordKind::Act);
    preceding_records
        .filter_map(|record| affected_node_mask(action, record))
        .fold(0, |mask, node_mask| mask | node_mask)
}

/// Returns the timeline action that a trace record refers to.
fn timeline_action<'a>(record: &Record, timeline: &'a [TimelineEntry]) -> Option<&'a Action> {
    entry_of(record, timeline).map(|entry| &entry.action)
}

/// Returns true if the trace record at `record_index` is an effect, such as a partition, of the
/// next scripted action. The action's description covers such a record, so callers can omit it.
pub(crate) fn is_effect_of_action(
    records: &[Record],
    record_index: usize,
    timeline: &[TimelineEntry],
) -> bool {
    let record = &records[record_index];
    let mut same_time_records = records[record_index..].iter().take_while(|other| other.time == record.time);
    let action_record = same_time_records.find(|other| other.what == RecordKind::Act);
    action_record.and_then(|action_record| timeline_action(action_record, timeline)).is_some_and(|action| {
        let is_partition = matches!(action, Action::Partition(_) | Action::Ring)
            && matches!(record.what, RecordKind::Partitioned(_));
        let is_heal = *action == Action::Heal && record.what == RecordKind::Healed;
        is_partition || is_heal || affected_node_mask(action, record).is_some()
    })
}

/// Returns the bitset of the nodes that `record` affects, if `action` could have caused that record.
fn affected_node_mask(action: &Action, record: &Record) -> Option<u64> {
    if let TraceEvent::Partitioned { partition } = record.event() {
        let partition_names_nodes = matches!(
            action,
            Action::Isolate(..)
                | Action::Flap(..)
                | Action::Bridge(_)
                | Action::Halve
                | Action::PartitionByRole(_)
        );
        return partition_names_nodes.then_some(partition.nodes);
    }
    if action.is_operator_action() {
        let is_affected =
            matches!(record.what, RecordKind::Crashed | RecordKind::Disk(_) | RecordKind::Started);
        return is_affected.then_some(record.node.bit());
    }
    if let Action::Administer(..) = action {
        let is_admin_request = matches!(
            AdminEvent::from_record(record),
            Some(AdminEvent::TransferAsked | AdminEvent::ChangeAsked | AdminEvent::SnapshotAsked)
        );
        return is_admin_request.then_some(record.node.bit());
    }
    if let Action::Stop(_) = action
        && AdminEvent::from_record(record) == Some(AdminEvent::TransferAsked)
    {
        return Some(record.node.bit());
    }
    match (action, record.what) {
        (Action::Crash(_) | Action::Kill(_) | Action::Stop(_), RecordKind::Crashed)
        | (Action::Restart(_), RecordKind::Started)
        | (Action::Pause(_), RecordKind::Paused)
        | (Action::Resume(_), RecordKind::Resumed)
        | (Action::Timeout(_), RecordKind::ElectionTimeout)
        | (Action::Request(..) | Action::Ask(..), RecordKind::Requested) => Some(record.node.bit()),
        (Action::Clog(..), RecordKind::Clogged(_))
        | (Action::Drift(..) | Action::Jump(..), RecordKind::ClockRate)
        | (
            Action::StallDisk(_)
            | Action::FailDisk(_)
            | Action::FillDisk(_)
            | Action::Damage(_)
            | Action::Wipe(..),
            RecordKind::Disk(_),
        ) => Some(record.node.bit()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::observe::Kind;
    use whitewater_scenario::plan::{Direction, Interference, MessageFilter, Target, Trigger};
    use whitewater_sim::trace::PartitionShape;

    fn timeline_entry(action: Action, note: Option<&str>) -> TimelineEntry {
        TimelineEntry { note: note.map(str::to_owned), ..TimelineEntry::new(Trigger::At(0), action) }
    }

    fn trace_record(kind: RecordKind, node: u8, a: u32) -> Record {
        let (node, peer) = (NodeId(node), NodeId(0));
        Record { time: 7, step: 1, cause: 0, term: 1, a, b: 0, node, peer, what: kind }
    }

    #[test]
    fn scenario_action_description_includes_target_nodes_and_duration() {
        let drop_filter = MessageFilter {
            kind: Some(Kind::AppendEntries),
            from: 1,
            to: u64::MAX,
            term: Some(3),
            nth: Some(2),
        };
        let cases = [
            (timeline_entry(Action::Crash(Target::Leader), None), 0b100, "action 1: crash the leader (n3)"),
            (
                timeline_entry(Action::Crash(Target::Leader), Some("It\u{1b} falls.")),
                0,
                "action 1: crash the leader   It  falls.",
            ),
            (timeline_entry(Action::Nothing, Some("All is calm.")), 0, "action 1   All is calm."),
            (
                timeline_entry(Action::Partition(vec![0b11, 0b100]), None),
                0,
                "action 1: partition into n1 n2 | n3 | the rest",
            ),
            (
                timeline_entry(Action::Intercept(drop_filter.into(), Interference::Drop), None),
                0,
                "action 1: drop AppendEntries #2 from n1 of term 3",
            ),
            (
                TimelineEntry {
                    duration: Some(2_000_000_000),
                    ..timeline_entry(Action::Pause(Target::Nodes(0b10)), None)
                },
                0,
                "action 1: pause n2 for 2.000s",
            ),
        ];
        for (entry_under_test, target_mask, expected) in cases {
            assert_eq!(describe_action(1, &[entry_under_test], target_mask), expected);
        }
        assert_eq!(describe_action(4, &[], 0), "action 4");
    }

    #[test]
    fn scenario_action_target_nodes_are_inferred_from_preceding_trace_records() {
        let timeline = [
            timeline_entry(Action::Crash(Target::Minority), None),
            timeline_entry(Action::Isolate(Target::Leader, Direction::Both), None),
        ];
        let records = [
            trace_record(RecordKind::Crashed, 4, 0),
            trace_record(RecordKind::Act, 0, 9),
            trace_record(RecordKind::Crashed, 0, 0),
            trace_record(RecordKind::Crashed, 1, 0),
            trace_record(RecordKind::Act, 0, 1),
            trace_record(RecordKind::Partitioned(PartitionShape::Isolated), 0, 0b1000),
            trace_record(RecordKind::Act, 0, 2),
        ];
        assert_eq!(target_node_mask(&records, 4, &timeline), 0b11);
        assert_eq!(target_node_mask(&records, 6, &timeline), 0b1000);
        assert_eq!(target_node_mask(&records, 1, &timeline), 0);
    }
}
