//! The events that summarise a run without an explanation: faults, elections, and the results of
//! leadership transfers and membership changes, in order.

use crate::timeline::text::{is_everywhere, text_at};
use std::borrow::Cow;
use whitewater_campaign::why::{Line, Story};
use whitewater_check::observe::Role;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::TimelineAct;
use whitewater_scenario::text::nodes_of;
use whitewater_sim::administered::Administered;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, What};

/// A fault, an act of the timeline, an election, or the end of a transfer.
pub(crate) struct Event {
    /// Its position in the trace.
    pub(crate) place: usize,
    /// The node that it happened to. If there are several, the first of them.
    pub(crate) node: NodeId,
    /// A description.
    pub(crate) text: String,
}

/// The events of a run. The effect of an act is recorded just before the act, at the same time, and counts as part of
/// the act.
pub(crate) fn events(records: &[Record], timeline: &[TimelineAct]) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::new();
    for (place, record) in records.iter().enumerate().filter(|(_, record)| is_event(record)) {
        let halted = |event: &Event| {
            let Record { what, time, node, .. } = records[event.place];
            what == What::Halted && (time, node) == (record.time, record.node)
        };
        if record.what == What::Crashed && events.last().is_some_and(halted) {
            continue;
        }
        let mut event = Event { place, node: node(record), text: text(records, place, timeline) };
        let is_effect = |event: &&Event| {
            let Record { what, time, .. } = records[event.place];
            record.what == What::Act
                && time == record.time
                && !matches!(what, What::Act | What::Became(_) | What::Sent(_))
        };
        while let Some(effect) = events.last().filter(is_effect) {
            event.node = effect.node;
            events.pop();
        }
        events.push(event);
    }
    events
}

/// The elections among these events, as an explanation, so that the page can show their votes.
pub(crate) fn elections(records: &[Record], events: &[Event]) -> Story {
    let elected = events.iter().filter(|event| matches!(records[event.place].what, What::Became(_)));
    let line = |event: &Event| {
        let Record { time, step, node, .. } = records[event.place];
        Line {
            at: At { time, step, node },
            text: event.text.clone(),
            section: Cow::Borrowed(""),
            broken: false,
        }
    };
    Story { lines: elected.map(line).collect(), needs: None }
}

fn is_event(record: &Record) -> bool {
    let is_outcome =
        matches!(Administered::of(record), Some(Administered::TransferEnded(_) | Administered::Changed));
    let is_listed = matches!(
        record.what,
        What::Act
            | What::Became(Role::Leader)
            | What::Crashed
            | What::Halted
            | What::DidNotStart
            | What::Paused
            | What::Resumed
            | What::Partitioned(_)
            | What::Healed
            | What::Disk(_)
            | What::Clogged(_)
            | What::Unclogged
            | What::ClockRate
            | What::Settling
    );
    is_listed || is_outcome
}

/// The node of a record. For a partition, the first node that it names.
fn node(record: &Record) -> NodeId {
    let TraceEvent::Partitioned { partition } = record.event() else { return record.node };
    nodes_of(partition.nodes).next().unwrap_or(record.node)
}

fn text(records: &[Record], place: usize, timeline: &[TimelineAct]) -> String {
    let record = &records[place];
    let Record { node, term, .. } = *record;
    if let TraceEvent::Act { number } = record.event() {
        let line = text_at(records, place, timeline);
        let words = line.trim_start_matches(&format!("action {number}")).trim_start_matches([':', ' ']);
        return words.replacen("   ", ". ", 1);
    }
    if record.what == What::Became(Role::Leader) {
        return format!("{node} becomes leader of term {term}");
    }
    let words = text_at(records, place, timeline).replace(" it ", &format!(" {node} "));
    match words.strip_prefix("its ") {
        Some(part) => format!("{node}'s {part}"),
        None if is_everywhere(record.what) || words.starts_with("messages ") => words,
        None => format!("{node} {words}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::plan::{Act, Direction, Due, Target};
    use whitewater_sim::trace::{DiskState, Shape};

    fn record(time: u64, node: u8, what: What) -> Record {
        let (a, b) = if what == What::Partitioned(Shape::Isolated) { (0b100, 0) } else { (1, 0) };
        Record { time, step: 1, cause: 0, term: 4, a, b, node: NodeId(node), peer: NodeId(0), what }
    }

    #[test]
    fn an_act_is_one_event_and_a_fault_names_its_node() {
        let act = Act::Isolate(Target::Leader, Direction::Both);
        let note = Some("It is alone.".to_owned());
        let timeline = [TimelineAct { due: Due::At(0), act, lasts: None, standing: false, note }];
        let records = [
            record(1, 0, What::Started),
            record(2, 2, What::Became(Role::Leader)),
            record(3, 0, What::Disk(DiskState::Full)),
            record(4, 0, What::Halted),
            record(4, 0, What::Crashed),
            record(5, 0, What::Partitioned(Shape::Isolated)),
            record(5, 0, What::Act),
            record(6, 1, What::Clogged(Direction::Both)),
            Record { a: 0, ..record(7, 0, What::Healed) },
        ];
        let events = events(&records, &timeline);
        let told: Vec<(u8, &str)> = events.iter().map(|event| (event.node.0, event.text.as_str())).collect();
        let expected = [
            (2, "n3 becomes leader of term 4"),
            (0, "n1's disk is full"),
            (0, "n1 shuts itself down"),
            (2, "isolate the leader (n3). It is alone."),
            (1, "messages to and from n2 are held"),
            (0, "network heals"),
        ];
        assert_eq!(told, expected);
        assert_eq!(elections(&records, &events).lines.len(), 1);
    }
}
