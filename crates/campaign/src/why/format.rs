//! Formats nodes, entries, messages and numbers for explanations.

use crate::recording::indexed_trace::is_granted;
use std::cmp::Ordering;
use std::fmt::Display;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::{Record, RecordKind};

const NANOS_PER_MILLI: Nanos = 1_000_000;

/// Joins items to a list such as `n1, n2 and n3`. Returns `none` for an empty list.
pub(super) fn join_list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match items.split_last() {
        None => "none".to_owned(),
        Some((last, [])) => last.clone(),
        Some((last, rest)) => format!("{} and {last}", rest.join(", ")),
    }
}

/// A set of nodes, as text.
pub(super) fn format_nodes(set: u64) -> String {
    join_list(nodes_in(set))
}

/// The nodes in a bit set.
pub(super) fn nodes_in(set: u64) -> impl Iterator<Item = NodeId> {
    (0..NodeId::MAX as u8).map(NodeId).filter(move |node| set & node.bit() != 0)
}

/// Returns true if a node is an old or a new voter in a configuration.
pub(super) fn is_voter_in(members: Membership, node: NodeId) -> bool {
    (members.voters | members.outgoing) & node.bit() != 0
}

/// A set of nodes for use in parentheses, such as `n1, n3`.
pub(super) fn comma_separated(set: u64) -> String {
    nodes_in(set).map(|node| node.to_string()).collect::<Vec<_>>().join(", ")
}

/// Why these nodes are not a quorum, such as `1 of 3 voters, n4 not voting`.
pub(super) fn format_shortfall(members: Membership, supporters: u64) -> String {
    let format_count = |set: u64| format!("{} of {}", (supporters & set).count_ones(), set.count_ones());
    let (old, new) = (members.outgoing, members.voters);
    let counts = match members.is_joint() {
        true => format!("{} old voters and {} new voters", format_count(old), format_count(new)),
        false => format!("{} voters", format_count(new)),
    };
    match supporters & !(old | new) {
        0 => counts,
        non_voters => format!("{counts}, {} not voting", format_nodes(non_voters)),
    }
}

/// An entry, such as `entry 2 (term 3)`.
pub(super) fn format_entry(index: Index, entry: Entry) -> String {
    format!("entry {index} (term {})", entry.term)
}

/// An entry with its command, such as `entry 2 (term 3, c1#3)`.
pub(super) fn format_full_entry(index: Index, entry: Entry) -> String {
    let command = entry.command.map_or("no-op".to_owned(), |command| command.to_string());
    format!("entry {index} (term {}, {command})", entry.term)
}

/// An inclusive range of entries, such as `entries 2-4`.
pub(super) fn format_range(first: Index, last: Index) -> String {
    match first.cmp(&last) {
        Ordering::Less => format!("entries {first}-{last}"),
        Ordering::Equal => format!("entry {first}"),
        Ordering::Greater => "no entries".to_owned(),
    }
}

/// The entry at an index, or text that says that there is none.
pub(super) fn format_optional_entry(index: Index, log_entry: Option<Entry>) -> String {
    log_entry.map_or_else(|| format!("no entry {index}"), |log_entry| format_entry(index, log_entry))
}

/// Completes the phrase "its log": `ends at entry 5 (term 2)` or `is empty`.
pub(super) fn format_log_end((index, term): (Index, Term)) -> String {
    if index == 0 { "is empty".to_owned() } else { format!("ends at entry {index} (term {term})") }
}

/// A number with its noun, such as `1 entry`.
pub(super) fn pluralize(number: u64, singular: &str, plural: &str) -> String {
    format!("{number} {}", if number == 1 { singular } else { plural })
}

/// A duration in whole milliseconds.
pub(super) fn format_millis(nanos: Nanos) -> String {
    format!("{}ms", nanos / NANOS_PER_MILLI)
}

/// The name of a role.
pub(super) fn role_name(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

/// The candidate that a node voted for: its name, or `itself`.
pub(super) fn candidate_name(voter: NodeId, candidate: NodeId) -> String {
    if voter == candidate { "itself".to_owned() } else { candidate.to_string() }
}

/// The name of the message in a record.
pub(super) fn message_name(record: &Record) -> String {
    let kind = record.what.message().filter(|kind| *kind != Kind::Other);
    kind.map_or("message".to_owned(), |kind| kind.name().to_owned())
}

/// The message in a record with its fields, such as `AppendEntries (term 2, entries 3-4)`.
pub(super) fn format_message(record: &Record) -> String {
    let (term, last_index) = (record.term, record.event().log_index());
    let fields = match record.event().payload() {
        Some(Payload::AppendEntries { entries: 0, .. }) => {
            return format!("heartbeat (term {term}, prevLogIndex {last_index})");
        }
        Some(Payload::AppendEntries { prev_log_index, .. }) => {
            format!(", {}", format_range(Index::from(prev_log_index) + 1, last_index))
        }
        // The trace cannot tell index 0 from an index that the system omits.
        Some(Payload::AppendEntriesReply { success: Some(true), match_index: 0 }) => {
            return format!("ack (term {term})");
        }
        Some(Payload::AppendEntriesReply { success: Some(true), .. }) => {
            return format!("ack (term {term}, index {last_index})");
        }
        Some(Payload::InstallSnapshot { piece: 0, .. }) => format!(", index {last_index}"),
        Some(Payload::InstallSnapshot { piece: chunk, .. }) => format!(", index {last_index}, chunk {chunk}"),
        _ if is_granted(record) => ", granted".to_owned(),
        _ => record.granted().map_or("", |_| ", rejected").to_owned(),
    };
    format!("{} (term {term}{fields})", message_name(record))
}

/// The event that began a step, for the end of a sentence, such as ` on n2's RequestVote (term 3)`. Empty for
/// routine events of the node itself.
pub(super) fn format_trigger(event: &Record) -> String {
    match (format_admin_request(event), event.what) {
        (Some(request), _) => format!(" when {request}"),
        (None, RecordKind::Received(_)) => format!(" on {}'s {}", event.peer, format_message(event)),
        (None, RecordKind::ElectionTimeout) => " on an election timeout".to_owned(),
        (None, RecordKind::Started) => " at startup".to_owned(),
        _ => String::new(),
    }
}

/// Describes an admin request, to complete the phrase "n1 is". `None` for other records.
pub(super) fn format_admin_request(record: &Record) -> Option<String> {
    Some(match AdminEvent::of(record)? {
        AdminEvent::TransferAsked | AdminEvent::TransferEnded(_) => {
            format!("asked to transfer leadership to {}", record.peer)
        }
        AdminEvent::ChangeAsked | AdminEvent::Changed | AdminEvent::ChangeRefused => {
            format!("asked to change the configuration to {}", AdminEvent::members(record))
        }
        AdminEvent::SnapshotAsked => "asked to take a snapshot".to_owned(),
    })
}

/// An ordinal number, such as `2nd`.
pub(super) fn ordinal(number: u32) -> String {
    let suffix = match (number % 10, number % 100) {
        (_, 11..=13) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("{number}{suffix}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::types::Command;

    #[test]
    fn ordinal_uses_correct_english_suffix() {
        assert_eq!(
            [1, 2, 3, 4, 11, 12, 21, 112].map(ordinal),
            ["1st", "2nd", "3rd", "4th", "11th", "12th", "21st", "112th"]
        );
    }

    #[test]
    fn nodes_entries_and_logs_are_formatted() {
        assert_eq!(join_list(Vec::<String>::new()), "none");
        assert_eq!(format_nodes(0b1), "n1");
        assert_eq!(format_nodes(0b10101), "n1, n3 and n5");
        let log_entry = Entry { term: 2, command: Some(Command::new(0, 3)) };
        assert_eq!(
            [format_entry(2, log_entry), format_full_entry(2, log_entry)],
            ["entry 2 (term 2)", "entry 2 (term 2, c1#3)"]
        );
        assert_eq!(
            [format_optional_entry(4, None), format_log_end((0, 0)), format_log_end((5, 2))],
            ["no entry 4", "is empty", "ends at entry 5 (term 2)"]
        );
        assert_eq!([1, 2, 3].map(|last| format_range(2, last)), ["no entries", "entry 2", "entries 2-3"]);
    }
}
