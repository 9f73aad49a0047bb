//! Describes the actions of a timeline as text, each with its note.
//!
//! The text is about the plan of one run: every random choice is already made.

use crate::text::format::printable;
use whitewater_scenario::plan::{Action, TimelineEntry, TrafficAction};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::expectations::format_duration;
use whitewater_sim::trace::{Record, RecordKind};

/// Describes action `number` (1-based): what it does, its target nodes, its duration and its note.
/// `targets` is the bitset of the nodes that it affected, or 0 if unknown.
pub(crate) fn describe_action(number: u32, timeline: &[TimelineEntry], targets: u64) -> String {
    let action = (number as usize).checked_sub(1).and_then(|index| timeline.get(index));
    let Some(TimelineEntry { act: action, lasts: duration, note, .. }) = action else {
        return format!("action {number}");
    };
    let mut text = format!("action {number}");
    if *action != Action::Nothing {
        text += &format!(": {}", action.describe(targets));
    }
    if let Some(duration) = duration {
        text += &format!(" for {}", format_duration(*duration));
    }
    if let Some(note) = note {
        text += &format!("   {}", printable(note));
    }
    text
}

/// Returns the bitset of the nodes that the action at trace index `index` affected, inferred from the
/// preceding records with the same timestamp.
pub(crate) fn target_nodes(records: &[Record], index: usize, timeline: &[TimelineEntry]) -> u64 {
    let action_record = &records[index];
    let Some(action) = timeline_action(action_record, timeline) else { return 0 };
    let before = records[..index].iter().rev();
    let before =
        before.take_while(|record| record.time == action_record.time && record.what != RecordKind::Act);
    before.filter_map(|record| affected_nodes(action, record)).fold(0, |set, nodes| set | nodes)
}

/// Returns the timeline action that a trace record refers to.
fn timeline_action<'a>(record: &Record, timeline: &'a [TimelineEntry]) -> Option<&'a Action> {
    let TraceEvent::Act { number } = record.event() else { return None };
    timeline.get((number as usize).checked_sub(1)?).map(|entry| &entry.act)
}

/// Returns true if the description of the next action already covers the record at `index`.
pub(crate) fn is_covered_by_action(records: &[Record], index: usize, timeline: &[TimelineEntry]) -> bool {
    let record = &records[index];
    let mut simultaneous = records[index..].iter().take_while(|other| other.time == record.time);
    let action = simultaneous.find(|other| other.what == RecordKind::Act);
    action.and_then(|action| timeline_action(action, timeline)).is_some_and(|action| {
        let is_partition = matches!(action, Action::Partition(_) | Action::Ring)
            && matches!(record.what, RecordKind::Partitioned(_));
        let is_heal = *action == Action::Heal && record.what == RecordKind::Healed;
        is_partition || is_heal || affected_nodes(action, record).is_some()
    })
}

/// Returns the bitset of the nodes that `record` affects, if `action` could have caused that record.
fn affected_nodes(action: &Action, record: &Record) -> Option<u64> {
    if let TraceEvent::Partitioned { partition } = record.event() {
        let has_target = matches!(
            action,
            Action::Isolate(..)
                | Action::Flap(..)
                | Action::Bridge(_)
                | Action::Traffic(TrafficAction::Halve)
        );
        return has_target.then_some(partition.nodes);
    }
    if let Action::Administer(..) = action {
        let is_request = matches!(
            AdminEvent::of(record),
            Some(AdminEvent::TransferAsked | AdminEvent::ChangeAsked | AdminEvent::SnapshotAsked)
        );
        return is_request.then_some(record.node.bit());
    }
    match (action, record.what) {
        (Action::Crash(_), RecordKind::Crashed)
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
            | Action::Wipe(_),
            RecordKind::Disk(_),
        ) => Some(record.node.bit()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::observe::Kind;
    use whitewater_check::types::NodeId;
    use whitewater_scenario::plan::{Direction, Interference, MessageFilter, Target, Trigger};
    use whitewater_sim::trace::Shape;

    fn entry(action: Action, note: Option<&str>) -> TimelineEntry {
        TimelineEntry {
            due: Trigger::At(0),
            act: action,
            lasts: None,
            standing: false,
            note: note.map(str::to_owned),
        }
    }

    fn record(what: RecordKind, node: u8, a: u32) -> Record {
        let (node, peer) = (NodeId(node), NodeId(0));
        Record { time: 7, step: 1, cause: 0, term: 1, a, b: 0, node, peer, what }
    }

    #[test]
    fn action_text_includes_targets_duration_and_note() {
        let drop = MessageFilter {
            kind: Some(Kind::AppendEntries),
            from: 1,
            to: u64::MAX,
            term: Some(3),
            nth: Some(2),
        };
        let table = [
            (entry(Action::Crash(Target::Leader), None), 0b100, "action 1: crash the leader (n3)"),
            (
                entry(Action::Crash(Target::Leader), Some("It\u{1b} falls.")),
                0,
                "action 1: crash the leader   It  falls.",
            ),
            (entry(Action::Nothing, Some("All is calm.")), 0, "action 1   All is calm."),
            (
                entry(Action::Partition(vec![0b11, 0b100]), None),
                0,
                "action 1: partition into n1 n2 | n3 | the rest",
            ),
            (
                entry(Action::Intercept(drop, Interference::Drop), None),
                0,
                "action 1: drop AppendEntries #2 from n1 of term 3",
            ),
            (
                TimelineEntry {
                    lasts: Some(2_000_000_000),
                    ..entry(Action::Pause(Target::Nodes(0b10)), None)
                },
                0,
                "action 1: pause n2 for 2.000s",
            ),
        ];
        for (action, targets, expected) in table {
            assert_eq!(describe_action(1, &[action], targets), expected);
        }
        assert_eq!(describe_action(4, &[], 0), "action 4");
    }

    #[test]
    fn action_targets_are_inferred_from_preceding_records() {
        let timeline = [
            entry(Action::Crash(Target::Minority), None),
            entry(Action::Isolate(Target::Leader, Direction::Both), None),
        ];
        let records = [
            record(RecordKind::Crashed, 4, 0),
            record(RecordKind::Act, 0, 9),
            record(RecordKind::Crashed, 0, 0),
            record(RecordKind::Crashed, 1, 0),
            record(RecordKind::Act, 0, 1),
            record(RecordKind::Partitioned(Shape::Isolated), 0, 0b1000),
            record(RecordKind::Act, 0, 2),
        ];
        assert_eq!(target_nodes(&records, 4, &timeline), 0b11);
        assert_eq!(target_nodes(&records, 6, &timeline), 0b1000);
        assert_eq!(target_nodes(&records, 1, &timeline), 0);
    }
}
