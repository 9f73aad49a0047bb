//! Turns the acts of a timeline into text, each with its note.
//!
//! The text is about the plan of one run: every random choice is already made.

use crate::text::format::printable;
use whitewater_scenario::plan::{Act, TimelineAct, Traffic};
use whitewater_sim::administered::Administered;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::expectations::span;
use whitewater_sim::trace::{Record, What};

/// The line for act `number`, counted from 1: the act, its nodes, its duration and its note. `found` is the set of
/// nodes that the act applied to, as bits; 0 if it is not known.
pub(crate) fn line(number: u32, timeline: &[TimelineAct], found: u64) -> String {
    let act = (number as usize).checked_sub(1).and_then(|place| timeline.get(place));
    let Some(TimelineAct { act, lasts, note, .. }) = act else { return format!("action {number}") };
    let mut text = format!("action {number}");
    if *act != Act::Nothing {
        text += &format!(": {}", act.describe(found));
    }
    if let Some(lasts) = lasts {
        text += &format!(" for {}", span(*lasts));
    }
    if let Some(note) = note {
        text += &format!("   {}", printable(note));
    }
    text
}

/// The nodes, as bits, that the act at `place` applied to. They follow from the records just before the act, at the
/// same time.
pub(crate) fn found(records: &[Record], place: usize, timeline: &[TimelineAct]) -> u64 {
    let act = &records[place];
    let Some(does) = performed(act, timeline) else { return 0 };
    let before = records[..place].iter().rev();
    let before = before.take_while(|record| record.time == act.time && record.what != What::Act);
    before.filter_map(|record| meant(does, record)).fold(0, |set, nodes| set | nodes)
}

/// The act of the timeline that a record reports.
fn performed<'a>(record: &Record, timeline: &'a [TimelineAct]) -> Option<&'a Act> {
    let TraceEvent::Act { number } = record.event() else { return None };
    timeline.get((number as usize).checked_sub(1)?).map(|entry| &entry.act)
}

/// Returns true if the description of the next action already covers the record at `place`.
pub(crate) fn covers(records: &[Record], place: usize, timeline: &[TimelineAct]) -> bool {
    let record = &records[place];
    let mut simultaneous = records[place..].iter().take_while(|other| other.time == record.time);
    let action = simultaneous.find(|other| other.what == What::Act);
    action.and_then(|action| performed(action, timeline)).is_some_and(|does| {
        let cuts =
            matches!(does, Act::Partition(_) | Act::Ring) && matches!(record.what, What::Partitioned(_));
        let mends = *does == Act::Heal && record.what == What::Healed;
        cuts || mends || meant(does, record).is_some()
    })
}

/// The nodes that an act of this kind applied to, according to a record.
fn meant(act: &Act, record: &Record) -> Option<u64> {
    if let TraceEvent::Partitioned { partition } = record.event() {
        let has_target =
            matches!(act, Act::Isolate(..) | Act::Flap(..) | Act::Bridge(_) | Act::Traffic(Traffic::Halve));
        return has_target.then_some(partition.nodes);
    }
    if let Act::Administer(..) = act {
        let is_asked = matches!(
            Administered::of(record),
            Some(Administered::TransferAsked | Administered::ChangeAsked | Administered::SnapshotAsked)
        );
        return is_asked.then_some(record.node.bit());
    }
    match (act, record.what) {
        (Act::Crash(_), What::Crashed)
        | (Act::Restart(_), What::Started)
        | (Act::Pause(_), What::Paused)
        | (Act::Resume(_), What::Resumed)
        | (Act::Timeout(_), What::ElectionTimeout)
        | (Act::Request(..) | Act::Ask(..), What::Requested) => Some(record.node.bit()),
        (Act::Clog(..), What::Clogged(_))
        | (Act::Drift(..) | Act::Jump(..), What::ClockRate)
        | (
            Act::StallDisk(_) | Act::FailDisk(_) | Act::FillDisk(_) | Act::Damage(_) | Act::Wipe(_),
            What::Disk(_),
        ) => Some(record.node.bit()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::observe::Kind;
    use whitewater_check::types::NodeId;
    use whitewater_scenario::plan::{Direction, Due, Interference, MessagePick, Target};
    use whitewater_sim::trace::Shape;

    fn entry(act: Act, note: Option<&str>) -> TimelineAct {
        TimelineAct { due: Due::At(0), act, lasts: None, standing: false, note: note.map(str::to_owned) }
    }

    fn record(what: What, node: u8, a: u32) -> Record {
        let (node, peer) = (NodeId(node), NodeId(0));
        Record { time: 7, step: 1, cause: 0, term: 1, a, b: 0, node, peer, what }
    }

    #[test]
    fn an_act_says_what_it_does_to_whom_and_why() {
        let drop = MessagePick {
            kind: Some(Kind::AppendEntries),
            from: 1,
            to: u64::MAX,
            term: Some(3),
            nth: Some(2),
        };
        let table = [
            (entry(Act::Crash(Target::Leader), None), 0b100, "action 1: crash the leader (n3)"),
            (
                entry(Act::Crash(Target::Leader), Some("It\u{1b} falls.")),
                0,
                "action 1: crash the leader   It  falls.",
            ),
            (entry(Act::Nothing, Some("All is calm.")), 0, "action 1   All is calm."),
            (
                entry(Act::Partition(vec![0b11, 0b100]), None),
                0,
                "action 1: partition into n1 n2 | n3 | the rest",
            ),
            (
                entry(Act::Intercept(drop, Interference::Drop), None),
                0,
                "action 1: drop AppendEntries #2 from n1 of term 3",
            ),
            (
                TimelineAct { lasts: Some(2_000_000_000), ..entry(Act::Pause(Target::Nodes(0b10)), None) },
                0,
                "action 1: pause n2 for 2.000s",
            ),
        ];
        for (act, found, expected) in table {
            assert_eq!(line(1, &[act], found), expected);
        }
        assert_eq!(line(4, &[], 0), "action 4");
    }

    #[test]
    fn who_was_meant_shows_in_what_happened_just_before() {
        let timeline = [
            entry(Act::Crash(Target::Minority), None),
            entry(Act::Isolate(Target::Leader, Direction::Both), None),
        ];
        let records = [
            record(What::Crashed, 4, 0),
            record(What::Act, 0, 9),
            record(What::Crashed, 0, 0),
            record(What::Crashed, 1, 0),
            record(What::Act, 0, 1),
            record(What::Partitioned(Shape::Isolated), 0, 0b1000),
            record(What::Act, 0, 2),
        ];
        assert_eq!(found(&records, 4, &timeline), 0b11);
        assert_eq!(found(&records, 6, &timeline), 0b1000);
        assert_eq!(found(&records, 1, &timeline), 0);
    }
}
