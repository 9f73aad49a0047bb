//! Formats nodes, entries, messages and numbers for explanations.

use crate::recording::indexed_trace::is_positive_reply;
use crate::text::pluralize;
use crate::why::message_fields::{Message, ReportedFields};
use std::cmp::Ordering;
use std::fmt::Display;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::text::{format_duration, nodes_in_mask};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::trace::{Record, RecordKind};

pub(super) const NANOS_PER_MILLI: Nanos = 1_000_000;

const MAX_SHOWN_STACKS: usize = 4;

/// Joins items to a list such as `n1, n2 and n3`. Returns `none` for an empty list.
pub(super) fn join_list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match items.split_last() {
        None => "none".to_owned(),
        Some((last_item, [])) => last_item.clone(),
        Some((last_item, leading_items)) => format!("{} and {last_item}", leading_items.join(", ")),
    }
}

/// Formats a bitmask of nodes as a list such as `n1, n3 and n5`.
pub(super) fn format_nodes(node_mask: u64) -> String {
    join_list(nodes_in_mask(node_mask))
}

/// Returns true if `node` is a voter in the configuration. In a joint configuration, both the old
/// and the new voters count.
pub(super) fn is_voter_in(members: Membership, node: NodeId) -> bool {
    (members.voters | members.outgoing) & node.bit() != 0
}

/// Formats a bitmask of nodes as a comma-separated list such as `n1, n3`.
pub(super) fn format_node_list(node_mask: u64) -> String {
    nodes_in_mask(node_mask).map(|node| node.to_string()).collect::<Vec<_>>().join(", ")
}

/// Describes why the nodes in `counted_nodes` do not form a quorum, such as `1 of 3 voters, not counting
/// non-voting n4`.
pub(super) fn format_quorum_shortfall(members: Membership, counted_nodes: u64) -> String {
    let format_count = |node_mask: u64| {
        format!("{} of {}", (counted_nodes & node_mask).count_ones(), node_mask.count_ones())
    };
    let (old_voters, new_voters) = (members.outgoing, members.voters);
    let counts_text = match members.is_joint() {
        true => {
            format!("{} old voters and {} new voters", format_count(old_voters), format_count(new_voters))
        }
        false => format!("{} voters", format_count(new_voters)),
    };
    match counted_nodes & !(old_voters | new_voters) {
        0 => counts_text,
        non_voters => format!("{counts_text}, not counting non-voting {}", format_nodes(non_voters)),
    }
}

/// Formats a log entry, such as `entry 2 (term 3)`.
pub(super) fn format_entry(index: Index, entry: Entry) -> String {
    format!("entry {index} (term {})", entry.term)
}

/// An entry with its command, such as `entry 2 (term 3, c1#3)`.
pub(super) fn format_entry_with_command(index: Index, entry: Entry) -> String {
    let command = entry.command.map_or("no-op".to_owned(), |command| command.to_string());
    format!("entry {index} (term {}, {command})", entry.term)
}

/// An inclusive range of entries, such as `entries 2-4`.
pub(super) fn format_entry_range(first_index: Index, last_index: Index) -> String {
    match first_index.cmp(&last_index) {
        Ordering::Less => format!("entries {first_index}-{last_index}"),
        Ordering::Equal => format!("entry {first_index}"),
        Ordering::Greater => "no entries".to_owned(),
    }
}

/// Formats a log entry like `entry 2 (term 3)`, or a missing entry like `no entry 2`.
pub(super) fn format_optional_entry(index: Index, log_entry: Option<Entry>) -> String {
    log_entry.map_or_else(|| format!("no entry {index}"), |log_entry| format_entry(index, log_entry))
}

/// Formats a snapshot like `snapshot at index 5`, or only `snapshot` if its index is unknown.
pub(super) fn format_snapshot(last_index: Option<Index>) -> String {
    last_index.map_or_else(|| "snapshot".to_owned(), |index| format!("snapshot at index {index}"))
}

/// Describes the end of a log, as `ends at entry 5 (term 2)` or `is empty`. The caller supplies the
/// subject of the sentence.
pub(super) fn format_log_end((index, term): (Index, Term)) -> String {
    if index == 0 { "is empty".to_owned() } else { format!("ends at entry {index} (term {term})") }
}

/// A duration to the millisecond: `29ms`, `8.029s`.
#[must_use]
pub fn format_millis(nanos: Nanos) -> String {
    let millis = nanos / NANOS_PER_MILLI;
    if millis < 1_000 { format!("{millis}ms") } else { format_duration(nanos) }
}

/// Returns the name of `candidate`, or `itself` if the voter voted for itself.
pub(super) fn candidate_name(voter: NodeId, candidate: NodeId) -> String {
    if voter == candidate { "itself".to_owned() } else { candidate.to_string() }
}

/// Returns the type name of the message in a trace record, such as `RequestVote`, or `message` if
/// the type is unknown.
pub(super) fn message_name(record: &Record) -> String {
    let kind = record.what.message().filter(|kind| *kind != Kind::Other);
    kind.map_or("message".to_owned(), |kind| kind.name().to_owned())
}

impl ReportedFields {
    /// Formats the message in a trace record with its known fields, such as `AppendEntries (term 2, entries 3-4)`.
    pub(super) fn format_message(self, record: &Record) -> String {
        let term = record.term;
        let labelled = |label: &str, value: Option<u64>| {
            value.map_or_else(String::new, |value| format!(", {label} {value}"))
        };
        let fields_text = match self.read(record) {
            // The trace saturates an index that has wrapped around.
            Message::AppendEntries { prev_index: Some(index), .. } if index == Index::from(u32::MAX) => {
                ", prevLogIndex out of range".to_owned()
            }
            Message::AppendEntries { prev_index, count: Some(0) } => {
                return format!("heartbeat (term {term}{})", labelled("prevLogIndex", prev_index));
            }
            Message::AppendEntries { prev_index: Some(index), count: Some(count) } => {
                format!(", {}", format_entry_range(index + 1, index + count))
            }
            Message::AppendEntries { prev_index: None, count: Some(count) } => {
                format!(", {}", pluralize(count, "entry"))
            }
            Message::AppendEntries { prev_index, count: None } => labelled("prevLogIndex", prev_index),
            Message::Reply { acknowledged } if is_positive_reply(record) => {
                return format!(
                    "ack (term {term}{})",
                    labelled("index", acknowledged.filter(|index| *index > 0))
                );
            }
            Message::InstallSnapshot { last_index, chunk } => {
                labelled("index", last_index) + &labelled("chunk", chunk.map(u64::from))
            }
            Message::Reply { .. } | Message::Custom { .. } | Message::Other => {
                let rejection = record.granted().map_or("", |_| ", rejected");
                if is_positive_reply(record) { ", granted" } else { rejection }.to_owned()
            }
        };
        format!("{} (term {term}{fields_text})", message_name(record))
    }

    /// Returns a clause that names the event that triggered a step, such as ` on n2's RequestVote (term
    /// 3)`. Returns an empty string for routine local events, such as an interval timer or a completed
    /// fsync.
    pub(super) fn format_trigger(self, event: &Record) -> String {
        match (format_admin_request(event), event.what) {
            (Some(request), _) => format!(" when {request}"),
            (None, RecordKind::Received(_)) => format!(" on {}'s {}", event.peer, self.format_message(event)),
            (None, RecordKind::ElectionTimeout) => " on an election timeout".to_owned(),
            (None, RecordKind::Started) => " at startup".to_owned(),
            _ => String::new(),
        }
    }
}

/// Describes an admin request, such as `asked to take a snapshot`; the caller prepends "n1 is".
/// Returns `None` if the record is not about an admin request.
pub(super) fn format_admin_request(record: &Record) -> Option<String> {
    Some(match AdminEvent::from_record(record)? {
        AdminEvent::TransferAsked | AdminEvent::TransferEnded(_) => {
            format!("asked to transfer leadership to {}", record.peer)
        }
        AdminEvent::ChangeAsked | AdminEvent::Changed | AdminEvent::ChangeRefused => {
            format!("asked to change the configuration to {}", AdminEvent::members(record))
        }
        AdminEvent::SnapshotAsked => "asked to take a snapshot".to_owned(),
    })
}

/// Formats a number as an English ordinal, such as `2nd`.
pub(super) fn format_ordinal(number: u32) -> String {
    let suffix = match (number % 10, number % 100) {
        (_, 11..=13) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("{number}{suffix}")
}

/// Joins the first places where a node's goroutines or tasks are blocked.
pub(super) fn format_stacks(stacks: &[String]) -> String {
    let (shown, omitted) = stacks.split_at(stacks.len().min(MAX_SHOWN_STACKS));
    let mut text = shown.join("; ");
    if !omitted.is_empty() {
        text += &format!("; and {}", pluralize(omitted.len() as u64, "more line"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::types::Command;

    #[test]
    fn ordinal_numbers_get_the_correct_english_suffix() {
        assert_eq!(
            [1, 2, 3, 4, 11, 12, 21, 112].map(format_ordinal),
            ["1st", "2nd", "3rd", "4th", "11th", "12th", "21st", "112th"]
        );
    }

    #[test]
    fn node_sets_and_log_entries_format_as_readable_phrases() {
        assert_eq!(join_list(Vec::<String>::new()), "none");
        assert_eq!(format_nodes(0b1), "n1");
        assert_eq!(format_nodes(0b10101), "n1, n3 and n5");
        let log_entry = Entry { term: 2, command: Some(Command::new(0, 3)) };
        assert_eq!(
            [format_entry(2, log_entry), format_entry_with_command(2, log_entry)],
            ["entry 2 (term 2)", "entry 2 (term 2, c1#3)"]
        );
        assert_eq!(
            [format_optional_entry(4, None), format_log_end((0, 0)), format_log_end((5, 2))],
            ["no entry 4", "is empty", "ends at entry 5 (term 2)"]
        );
        assert_eq!(
            [1, 2, 3].map(|last_index| format_entry_range(2, last_index)),
            ["no entries", "entry 2", "entries 2-3"]
        );
    }
}
