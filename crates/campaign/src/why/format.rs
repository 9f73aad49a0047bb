//! Turns nodes, entries and numbers into text.

use std::fmt::Display;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::administered::Administered;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, What};

/// Joins items to a list such as `n1, n2 and n3`. Returns `nobody` for an empty list.
pub(super) fn list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match items.split_last() {
        None => "nobody".to_owned(),
        Some((last, [])) => last.clone(),
        Some((last, rest)) => format!("{} and {last}", rest.join(", ")),
    }
}

/// A set of nodes, as text.
pub(super) fn nodes(set: u64) -> String {
    list(members(set))
}

/// The nodes in a bit set.
pub(super) fn members(set: u64) -> impl Iterator<Item = NodeId> {
    (0..NodeId::MAX as u8).map(NodeId).filter(move |node| set & node.bit() != 0)
}

/// How many of the nodes that must agree did, such as `1 of 3`. In a joint configuration this is about the half that lacks a
/// majority.
pub(super) fn share(members: Membership, agreed: u64) -> String {
    let half = members.weaker_half(agreed);
    let (agreed, all) = ((agreed & half).count_ones(), half.count_ones());
    if members.is_joint() { format!("{agreed} of {}", nodes(half)) } else { format!("{agreed} of {all}") }
}

/// An entry with its index, such as `[2] c1#3 of term 2`.
pub(super) fn entry(index: Index, entry: Entry) -> String {
    match entry.command {
        Some(command) => format!("[{index}] {command} of term {}", entry.term),
        None => format!("[{index}] no-op of term {}", entry.term),
    }
}

/// The entry at an index, or text that says that there is none.
pub(super) fn place(index: Index, held: Option<Entry>) -> String {
    held.map_or_else(|| format!("no [{index}]"), |held| entry(index, held))
}

/// The last entry of a log, such as `[5] of term 2`, or `nothing` for an empty log.
pub(super) fn end((index, term): (Index, Term)) -> String {
    if index == 0 { "nothing".to_owned() } else { format!("[{index}] of term {term}") }
}

/// What a node found on its disk when it started: a snapshot, a log, or both.
pub(super) fn found(start: &Record) -> String {
    let TraceEvent::Started { last_index, snapshot_index, .. } = start.event() else { return String::new() };
    match (last_index, snapshot_index) {
        (last, 0) => format!("a log up to [{last}]"),
        (last, covered) if last == covered => format!("a snapshot up to [{covered}] and nothing after it"),
        (last, covered) => format!("a snapshot up to [{covered}] and a log up to [{last}]"),
    }
}

/// The event that began a step, for the end of a sentence about the step, such as ` at n2's AppendEntries`. Empty for
/// events that come from the node itself.
pub(super) fn occasion(event: &Record) -> String {
    let peer = event.peer;
    if let Some(asked) = asked(event) {
        format!(" as it {asked}")
    } else if let What::Received(kind) = event.what {
        format!(" at {peer}'s {}", kind.name())
    } else {
        String::new()
    }
}

/// What an administrator asks a node for, as the end of a sentence about the node. `None` for other records.
pub(super) fn asked(record: &Record) -> Option<String> {
    Some(match Administered::of(record)? {
        Administered::TransferAsked | Administered::TransferEnded(_) => {
            format!("is asked to hand leadership over to {}", record.peer)
        }
        Administered::ChangeAsked | Administered::Changed | Administered::ChangeRefused => {
            format!("is asked to change the members to {}", Administered::members(record))
        }
        Administered::SnapshotAsked => "is asked to take a snapshot".to_owned(),
    })
}

/// An ordinal number, such as `2nd`.
pub(super) fn ordinal(number: u32) -> String {
    let ending = match (number % 10, number % 100) {
        (_, 11..=13) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("{number}{ending}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::types::Command;

    #[test]
    fn ordinals_end_as_they_should() {
        assert_eq!(
            [1, 2, 3, 4, 11, 12, 21, 112].map(ordinal),
            ["1st", "2nd", "3rd", "4th", "11th", "12th", "21st", "112th"]
        );
    }

    #[test]
    fn things_are_said_as_one_would() {
        assert_eq!(list(Vec::<String>::new()), "nobody");
        assert_eq!(nodes(0b1), "n1");
        assert_eq!(nodes(0b10101), "n1, n3 and n5");
        let held = Entry { term: 2, command: Some(Command::new(0, 3)) };
        assert_eq!((entry(2, held), place(4, None)), ("[2] c1#3 of term 2".to_owned(), "no [4]".to_owned()));
        assert_eq!((end((0, 0)), end((5, 2))), ("nothing".to_owned(), "[5] of term 2".to_owned()));
    }
}
