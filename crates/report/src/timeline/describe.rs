//! Describes a trace event in words, for the text trace, the export formats and the HTML run viewer.

use crate::timeline::append_fields::AppendFields;
use whitewater_campaign::role_name;
use whitewater_check::observe::{Kind, Role};
use whitewater_scenario::plan::Direction;
use whitewater_scenario::text::on_release;
use whitewater_scenario::text::{format_duration, format_rate, node_ranges};
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::{LinkState, Partition, Payload, TraceEvent, TracedMessage};
use whitewater_sim::trace::{DiskState, PartitionShape, Record};

/// Like [`describe_event`], but also lists the network partitions that remain after the event.
/// `link_state_after` returns the state of the network links after the event.
pub(crate) fn describe_with_partitions(
    record: &Record,
    fields: AppendFields,
    link_state_after: impl FnOnce() -> LinkState,
) -> String {
    let text = describe_event_with(record, fields);
    let Some(remaining_partitions @ 1..) = record.event().remaining_partitions() else { return text };
    let partitions: Vec<String> =
        link_state_after().partitions().map(|(_, partition)| describe_partition(partition)).collect();
    // If `link_state_after` was computed from only part of the trace, it may miss partitions that began earlier.
    // Omit the list rather than print an incomplete one.
    if partitions.len() < remaining_partitions as usize {
        text
    } else {
        format!("{text} ({})", partitions.join("; "))
    }
}

/// Describes an event, without its time and node. One record cannot show that a message is a heartbeat.
pub(crate) fn describe_event(record: &Record) -> String {
    describe_event_with(record, AppendFields::default())
}

/// Like [`describe_event`], for a record of a trace with these `fields`.
#[expect(clippy::too_many_lines, reason = "a table with one arm for each event")]
#[expect(clippy::wildcard_enum_match_arm, reason = "`describe_fault` has the other events")]
pub(crate) fn describe_event_with(record: &Record, fields: AppendFields) -> String {
    let describe_message_event = |arrow: &str, message: TracedMessage, suffix: &str| {
        format!("{arrow} {}  {}{suffix}", message.peer, message_text(message, fields))
    };
    // Every node boots at time 0, so a later `Started` event is a restart.
    let start_verb = if record.time == 0 { "starts" } else { "restarts" };
    match record.event() {
        TraceEvent::Started { term, last_index, snapshot_index: 0, release } => {
            format!(
                "{start_verb}{} in term {term} with {}",
                on_release(release),
                format_entry_count(last_index)
            )
        }
        TraceEvent::Started { term, last_index, snapshot_index, release } => {
            format!(
                "{start_verb}{} in term {term} with a snapshot at index {snapshot_index} and {}",
                on_release(release),
                format_entry_count(last_index.saturating_sub(snapshot_index))
            )
        }
        TraceEvent::ElectionTimeout => "election timeout".to_owned(),
        TraceEvent::Interval { timer: Some(timer_id) } => format!("timer {timer_id} fires"),
        TraceEvent::Interval { .. } => "interval timer fires".to_owned(),
        TraceEvent::Received { message } => describe_message_event("<-", message, ""),
        TraceEvent::Requested { request } => format!("receives request {request}"),
        TraceEvent::Durable => "is notified that its fsync completed".to_owned(),
        TraceEvent::Sent { message } => describe_message_event("->", message, ""),
        TraceEvent::Lost { message } => describe_message_event("->", message, "  (lost)"),
        TraceEvent::Cut { message } => describe_message_event("->", message, "  (lost: link down)"),
        TraceEvent::Severed { message } => {
            describe_message_event("<-", message, "  (lost in flight: link cut or reset)")
        }
        TraceEvent::Dropped { message } => {
            describe_message_event("->", message, "  (dropped by the scenario)")
        }
        TraceEvent::Held { message } => describe_message_event("->", message, "  (held by the scenario)"),
        TraceEvent::Missed { message } => describe_message_event("<-", message, "  (lost: receiver is down)"),
        TraceEvent::Wrote { term, from: first_index, entries: entry_total } => {
            describe_write(term, first_index, entry_total)
        }
        TraceEvent::WroteSnapshot { last_term, last_index, applied: applied_index }
            if last_index == applied_index =>
        {
            format!("writes a snapshot at index {last_index} (term {last_term})")
        }
        TraceEvent::WroteSnapshot { last_term, last_index, applied: applied_index } => {
            format!(
                "writes a snapshot at index {last_index} (term {last_term}) with state as of index {applied_index}"
            )
        }
        TraceEvent::Restored { last_index, applied: applied_index } if last_index == applied_index => {
            format!("restores the snapshot at index {last_index}")
        }
        TraceEvent::Restored { last_index, applied: applied_index } => {
            format!("restores the snapshot at index {last_index} with state as of index {applied_index}")
        }
        TraceEvent::Syncing => "waits for fsync".to_owned(),
        TraceEvent::Synced { records: 1 } => "fsync completes (1 write)".to_owned(),
        TraceEvent::Synced { records: write_count } => format!("fsync completes ({write_count} writes)"),
        TraceEvent::Applied { index, request: Some(request) } => format!("applies entry {index} ({request})"),
        TraceEvent::Applied { index, .. } => format!("applies entry {index} (no command)"),
        TraceEvent::Replied { request, index } => format!("replies to {request} (index {index})"),
        TraceEvent::Refused { request } => format!("rejects request {request}"),
        TraceEvent::Became { role, term, last_index } => {
            let preposition = if role == Role::Leader { "of" } else { "in" };
            format!("becomes {} {preposition} term {term} (last index {last_index})", role_name(role))
        }
        TraceEvent::Committed { from: old_commit_index, commit_index, .. } => {
            format!("commitIndex {old_commit_index} -> {commit_index}")
        }
        TraceEvent::Truncated { last_index, from: old_last_index } => {
            // The step may have appended other entries in their place.
            format!("truncates its old log after index {last_index} (it ended at {old_last_index})")
        }
        TraceEvent::Crashed { survived: surviving_writes, lost: lost_writes }
            if surviving_writes + lost_writes == 0 =>
        {
            "crashes".to_owned()
        }
        TraceEvent::Crashed { survived: surviving_writes, lost: lost_writes } => {
            format!(
                "crashes: {lost_writes} of {} lost",
                format_unsynced_writes(surviving_writes + lost_writes)
            )
        }
        TraceEvent::Paused => "is paused".to_owned(),
        TraceEvent::Resumed => "resumes".to_owned(),
        TraceEvent::Partitioned { partition } => describe_partition(partition),
        TraceEvent::Healed { remaining: 0, .. } => "network heals".to_owned(),
        TraceEvent::Healed { .. } => "one partition heals; links are still cut".to_owned(),
        TraceEvent::Released { messages: 1 } => "1 held message is released".to_owned(),
        TraceEvent::Released { messages: message_count } => {
            format!("{message_count} held messages are released")
        }
        TraceEvent::Act { number: action_number } => format!("action {action_number}"),
        TraceEvent::Torn { entries: 0, .. } => "torn write without entries".to_owned(),
        TraceEvent::Torn { readable: readable_entries, entries: entry_total } => {
            format!(
                "torn write: {readable_entries} of {} readable, the last only in part",
                format_entry_count(entry_total)
            )
        }
        TraceEvent::PartialWrite { part } => format!("partial write: {part}"),
        TraceEvent::Failed => "disk write or fsync fails".to_owned(),
        TraceEvent::Halted => "shuts itself down".to_owned(),
        TraceEvent::DidNotStart => "cannot start: corrupt records on disk".to_owned(),
        TraceEvent::Asked { request } => format!("client sends {request}"),
        TraceEvent::AskedAgain { request } => format!("client retries {request}"),
        TraceEvent::RequestLost { request } => format!("request {request} is lost"),
        TraceEvent::AnswerLost { request } => format!("reply to {request} is lost"),
        TraceEvent::Answered { request } => format!("client receives the reply to {request}"),
        TraceEvent::Settling { remaining: 0 } => "faults end; recovery check begins".to_owned(),
        TraceEvent::Settling { .. } => {
            "faults end; recovery check begins, but links are still cut".to_owned()
        }
        TraceEvent::TransferAsked { to: target } => format!("is asked to transfer leadership to {target}"),
        TraceEvent::TransferEnded { to: target, outcome } => match outcome {
            Transferred::Done => format!("reports the leadership transfer to {target} as complete"),
            Transferred::GaveUp => format!("aborts the leadership transfer to {target}"),
            Transferred::Refused => format!("rejects the leadership transfer to {target}"),
        },
        TraceEvent::ChangeAsked { members } => format!("is asked to change the configuration to {members}"),
        TraceEvent::MembersChanged { members } => {
            format!("reports the membership change as complete: {members}")
        }
        TraceEvent::ChangeRefused => "rejects the membership change".to_owned(),
        TraceEvent::SnapshotAsked => "is asked to take a snapshot".to_owned(),
        other => describe_fault(other, "it", "its").unwrap_or_else(|| format!("{other:?}")),
    }
}

/// Describes a fault of a node's disk, clock or messages, with the given words for that node. `None` for other events.
#[expect(clippy::wildcard_enum_match_arm, reason = "in other events, the node is the subject")]
pub(crate) fn describe_fault(event: TraceEvent, it: &str, its: &str) -> Option<String> {
    Some(match event {
        TraceEvent::BackupRestored { term, last_index } => {
            format!("{its} disk is restored from a backup (term {term}, last index {last_index})")
        }
        TraceEvent::Disk { state } => format!("{its} disk {}", describe_disk_state(state)),
        TraceEvent::Clogged { direction: Direction::Both } => format!("messages to and from {it} are held"),
        TraceEvent::Clogged { direction: Direction::In } => format!("messages to {it} are held"),
        TraceEvent::Clogged { direction: Direction::Out } => format!("messages from {it} are held"),
        TraceEvent::Unclogged => format!("{its} held messages are released"),
        TraceEvent::ClockRate { ahead_ms, .. } if ahead_ms > 0 => {
            format!("{its} clock jumps ahead by {}", format_duration(u64::from(ahead_ms) * 1_000_000))
        }
        TraceEvent::ClockRate { parts_per_million, .. } => {
            format!("{its} clock runs at {}", format_rate(parts_per_million))
        }
        _ => return None,
    })
}

fn describe_write(term: u32, first_index: Option<u32>, entry_total: u32) -> String {
    match (term, first_index, entry_total) {
        (0, None, _) => "writes metadata".to_owned(),
        (_, None, _) => format!("writes term {term}"),
        (0, Some(first_index), 0) => format!("truncates its log on disk after index {}", first_index - 1),
        (_, Some(first_index), 0) => {
            format!("writes term {term} and truncates its log on disk after index {}", first_index - 1)
        }
        (_, Some(first_index), _) => {
            format!("writes {} at index {first_index}", format_entry_count(entry_total))
        }
    }
}

/// Describes a message: its kind, its term, and the parts of its payload that the trace recorded.
pub(crate) fn message_text(message: TracedMessage, fields: AppendFields) -> String {
    let TracedMessage { kind, term, payload, .. } = message;
    // Term 0 means that this system-specific message has no term, so print only the message's name.
    if let (Kind::Named(name), 0) = (kind, term) {
        return name.text().to_owned();
    }
    let details = match payload {
        Payload::RequestVote
        | Payload::AppendEntriesReply { success: None, match_index: 0 }
        | Payload::Other { .. } => String::new(),
        Payload::RequestVoteReply { granted: Some(true) } => ", granted".to_owned(),
        Payload::RequestVoteReply { granted: Some(false) } => ", rejected".to_owned(),
        Payload::RequestVoteReply { .. } => String::new(),
        // An index of 0 may also mean that the system did not report one, so do not print it.
        Payload::AppendEntries { prev_log_index: 0, entries: 0 }
        | Payload::InstallSnapshot { last_index: 0, piece: 0 } => String::new(),
        Payload::InstallSnapshot { last_index: 0, piece: chunk_number } => format!(", chunk {chunk_number}"),
        Payload::AppendEntries { prev_log_index: 0, entries } => format!(", {}", format_entry_count(entries)),
        Payload::AppendEntries { prev_log_index, entries: 0 } => {
            let content = if fields.count(0).is_some() { "heartbeat " } else { "" };
            format!(", {content}after index {prev_log_index}")
        }
        Payload::AppendEntries { prev_log_index, entries: entry_total } => {
            format!(", {} after index {prev_log_index}", format_entry_count(entry_total))
        }
        Payload::AppendEntriesReply { success: Some(false), .. } => ", rejected".to_owned(),
        Payload::AppendEntriesReply { match_index: 0, .. } => ", accepted".to_owned(),
        Payload::AppendEntriesReply { match_index, .. } => format!(", matchIndex {match_index}"),
        Payload::InstallSnapshot { last_index, piece: 0 } => format!(", last index {last_index}"),
        Payload::InstallSnapshot { last_index, piece: chunk_number } => {
            format!(", last index {last_index}, chunk {chunk_number}")
        }
        unknown_payload => format!(", {unknown_payload:?}"),
    };
    format!("{} term {term}{details}", kind.name())
}

fn describe_disk_state(state: DiskState) -> &'static str {
    match state {
        DiskState::Works => "recovers",
        DiskState::Stalled => "stalls",
        DiskState::Failing => "starts failing",
        DiskState::Full => "is full",
        DiskState::Damaged => "corrupts durable records",
        DiskState::Wiped => "is wiped",
    }
}

fn describe_partition(partition: Partition) -> String {
    let groups: Vec<String> = partition.groups().into_iter().map(node_ranges).collect();
    let names = node_ranges(partition.nodes);
    match partition.shape {
        PartitionShape::Isolated => format!("isolated: {names}"),
        PartitionShape::Deaf => format!("inbound links cut: {names}"),
        PartitionShape::Mute => format!("outbound links cut: {names}"),
        PartitionShape::Groups => format!("partitioned into {}", groups.join(" | ")),
        PartitionShape::Bridge => format!("partitioned into two halves, bridged by {names}"),
        PartitionShape::Ring => "ring partition: each node reaches only its neighbours".to_owned(),
    }
}

/// Formats a number of log entries, such as `1 entry` or `3 entries`.
pub(crate) fn format_entry_count(count: u32) -> String {
    format!("{count} {}", if count == 1 { "entry" } else { "entries" })
}

fn format_unsynced_writes(count: u32) -> String {
    format!("{count} unsynced {}", if count == 1 { "write" } else { "writes" })
}
