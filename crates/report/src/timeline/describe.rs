//! Describes a trace event in words, for the text trace, the exports and the run page.

use crate::timeline::event_fields::role_name;
use whitewater_check::observe::{Kind, Role};
use whitewater_scenario::plan::Direction;
use whitewater_scenario::text::{format_duration, format_rate, node_names};
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::{LinkState, Partition, Payload, TraceEvent, TracedMessage};
use whitewater_sim::trace::{DiskState, Record, Shape};

/// Like [`describe_event`], but also lists the partitions that remain after the event. `links` returns the link
/// state after it.
pub(crate) fn describe_with_partitions(record: &Record, links: impl FnOnce() -> LinkState) -> String {
    let text = describe_event(record);
    let Some(remaining @ 1..) = record.event().remaining_partitions() else { return text };
    let partitions: Vec<String> =
        links().partitions().map(|(_, partition)| describe_partition(partition)).collect();
    // A trace excerpt may lack the records at which those partitions began.
    if partitions.len() < remaining as usize { text } else { format!("{text} ({})", partitions.join("; ")) }
}

/// Describes an event, without its time and node.
#[expect(clippy::too_many_lines, reason = "a table with one arm for each event")]
pub(crate) fn describe_event(record: &Record) -> String {
    // Every node first starts at time 0.
    let verb = if record.time == 0 { "starts" } else { "restarts" };
    match record.event() {
        TraceEvent::Started { term, last_index, snapshot_index: 0 } => {
            format!("{verb} in term {term} with {}", entry_count(last_index))
        }
        TraceEvent::Started { term, last_index, snapshot_index } => {
            format!(
                "{verb} in term {term} with a snapshot at index {snapshot_index} and {}",
                entry_count(last_index.saturating_sub(snapshot_index))
            )
        }
        TraceEvent::ElectionTimeout => "election timeout".to_owned(),
        TraceEvent::Interval { timer: Some(timer) } => format!("timer {timer} fires"),
        TraceEvent::Interval { .. } => "interval timer fires".to_owned(),
        TraceEvent::Received { message } => describe_message_event("<-", message, ""),
        TraceEvent::Requested { request } => format!("receives request {request}"),
        TraceEvent::Durable => "is notified that its fsync completed".to_owned(),
        TraceEvent::Sent { message } => describe_message_event("->", message, ""),
        TraceEvent::Lost { message } => describe_message_event("->", message, "  (lost)"),
        TraceEvent::Cut { message } => describe_message_event("->", message, "  (lost: partitioned)"),
        TraceEvent::Severed { message } => {
            describe_message_event("<-", message, "  (lost: partitioned in flight)")
        }
        TraceEvent::Dropped { message } => {
            describe_message_event("->", message, "  (dropped by the scenario)")
        }
        TraceEvent::Held { message } => describe_message_event("->", message, "  (held by the scenario)"),
        TraceEvent::Missed { message } => describe_message_event("<-", message, "  (lost: receiver is down)"),
        TraceEvent::Wrote { term, from, entries } => describe_write(term, from, entries),
        TraceEvent::WroteSnapshot { last_term, last_index, applied } if last_index == applied => {
            format!("writes a snapshot at index {last_index} (term {last_term})")
        }
        TraceEvent::WroteSnapshot { last_term, last_index, applied } => {
            format!(
                "writes a snapshot at index {last_index} (term {last_term}) with state as of index {applied}"
            )
        }
        TraceEvent::Restored { last_index, applied } if last_index == applied => {
            format!("restores the snapshot at index {last_index}")
        }
        TraceEvent::Restored { last_index, applied } => {
            format!("restores the snapshot at index {last_index} with state as of index {applied}")
        }
        TraceEvent::Syncing => "waits for fsync".to_owned(),
        TraceEvent::Synced { records: 1 } => "fsync completes (1 write)".to_owned(),
        TraceEvent::Synced { records } => format!("fsync completes ({records} writes)"),
        TraceEvent::Applied { index, request: Some(request) } => format!("applies entry {index} ({request})"),
        TraceEvent::Applied { index, .. } => format!("applies entry {index} (no command)"),
        TraceEvent::Replied { request, index } => format!("replies to {request} (index {index})"),
        TraceEvent::Refused { request } => format!("rejects request {request}"),
        TraceEvent::Became { role, term, last_index } => {
            let preposition = if role == Role::Leader { "of" } else { "in" };
            format!("becomes {} {preposition} term {term} (last index {last_index})", role_name(role))
        }
        TraceEvent::Committed { from, commit_index, .. } => format!("commitIndex {from} -> {commit_index}"),
        TraceEvent::Truncated { last_index, from } => {
            format!("truncates its log (last index {from} -> {last_index})")
        }
        TraceEvent::Crashed { survived, lost } if survived + lost == 0 => "crashes".to_owned(),
        TraceEvent::Crashed { survived, lost } => {
            format!("crashes: {lost} of {} lost", unsynced_count(survived + lost))
        }
        TraceEvent::Paused => "is paused".to_owned(),
        TraceEvent::Resumed => "resumes".to_owned(),
        TraceEvent::Partitioned { partition } => describe_partition(partition),
        TraceEvent::Healed { remaining: 0, .. } => "network heals".to_owned(),
        TraceEvent::Healed { .. } => "one partition heals; links are still cut".to_owned(),
        TraceEvent::Released { messages: 1 } => "1 held message is released".to_owned(),
        TraceEvent::Released { messages } => format!("{messages} held messages are released"),
        TraceEvent::Act { number } => format!("action {number}"),
        TraceEvent::Torn { readable, entries } => {
            format!("torn write: {readable} of {} readable, the last only in part", entry_count(entries))
        }
        TraceEvent::Failed => "disk write or fsync fails".to_owned(),
        TraceEvent::Halted => "shuts itself down".to_owned(),
        TraceEvent::DidNotStart => "cannot start: corrupt records on disk".to_owned(),
        TraceEvent::Disk { state } => describe_disk_state(state).to_owned(),
        TraceEvent::Clogged { direction } => match direction {
            Direction::Both => "messages to and from it are held".to_owned(),
            Direction::In => "messages to it are held".to_owned(),
            Direction::Out => "messages from it are held".to_owned(),
        },
        TraceEvent::Unclogged => "its held messages are released".to_owned(),
        TraceEvent::ClockRate { ahead_ms, .. } if ahead_ms > 0 => {
            format!("its clock jumps ahead by {}", format_duration(u64::from(ahead_ms) * 1_000_000))
        }
        TraceEvent::ClockRate { parts_per_million, .. } => {
            format!("its clock runs at {}", format_rate(parts_per_million))
        }
        TraceEvent::Asked { request } => format!("client sends {request}"),
        TraceEvent::AskedAgain { request } => format!("client retries {request}"),
        TraceEvent::RequestLost { request } => format!("request {request} is lost"),
        TraceEvent::AnswerLost { request } => format!("reply to {request} is lost"),
        TraceEvent::Answered { request } => format!("client receives the reply to {request}"),
        TraceEvent::Settling { remaining: 0 } => "faults end; settle phase begins".to_owned(),
        TraceEvent::Settling { .. } => "faults end; settle phase begins, but links are still cut".to_owned(),
        TraceEvent::TransferAsked { to } => format!("is asked to transfer leadership to {to}"),
        TraceEvent::TransferEnded { to, outcome } => match outcome {
            Transferred::Done => format!("reports the leadership transfer to {to} as complete"),
            Transferred::GaveUp => format!("aborts the leadership transfer to {to}"),
            Transferred::Refused => format!("rejects the leadership transfer to {to}"),
        },
        TraceEvent::ChangeAsked { members } => format!("is asked to change the configuration to {members}"),
        TraceEvent::MembersChanged { members } => format!("commits a membership change: {members}"),
        TraceEvent::ChangeRefused => "rejects the membership change".to_owned(),
        TraceEvent::SnapshotAsked => "is asked to take a snapshot".to_owned(),
        unknown => format!("{unknown:?}"),
    }
}

fn describe_write(term: u32, from: Option<u32>, entries: u32) -> String {
    match (term, from, entries) {
        (0, None, _) => "writes metadata".to_owned(),
        (_, None, _) => format!("writes term {term}"),
        (0, Some(from), 0) => format!("truncates its log on disk after index {}", from - 1),
        (_, Some(from), 0) => {
            format!("writes term {term} and truncates its log on disk after index {}", from - 1)
        }
        (_, Some(from), _) => format!("writes {} at index {from}", entry_count(entries)),
    }
}

fn describe_message_event(direction: &str, message: TracedMessage, suffix: &str) -> String {
    format!("{direction} {}  {}{suffix}", message.peer, message_text(message))
}

/// Describes a message and its content, as far as the record holds it.
pub(crate) fn message_text(message: TracedMessage) -> String {
    let TracedMessage { kind, term, payload, .. } = message;
    // A message without a term, perhaps because its protocol has none.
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
        Payload::AppendEntries { prev_log_index, entries: 0 } => {
            format!(", heartbeat after index {prev_log_index}")
        }
        Payload::AppendEntries { prev_log_index, entries } => {
            format!(", {} after index {prev_log_index}", entry_count(entries))
        }
        Payload::AppendEntriesReply { success: Some(false), .. } => ", rejected".to_owned(),
        // The trace cannot distinguish index 0 from an index that the system did not report.
        Payload::AppendEntriesReply { match_index: 0, .. } => ", accepted".to_owned(),
        Payload::AppendEntriesReply { match_index, .. } => format!(", matchIndex {match_index}"),
        Payload::InstallSnapshot { last_index, piece: 0 } => format!(", last index {last_index}"),
        Payload::InstallSnapshot { last_index, piece: chunk } => {
            format!(", last index {last_index}, chunk {chunk}")
        }
        unknown => format!(", {unknown:?}"),
    };
    format!("{} term {term}{details}", kind.name())
}

fn describe_disk_state(state: DiskState) -> &'static str {
    match state {
        DiskState::Works => "its disk recovers",
        DiskState::Stalled => "its disk stalls",
        DiskState::Failing => "its disk starts failing",
        DiskState::Full => "its disk is full",
        DiskState::Damaged => "its disk corrupts durable records",
        DiskState::Wiped => "its disk is wiped",
    }
}

fn describe_partition(partition: Partition) -> String {
    let groups: Vec<String> = partition.groups().into_iter().map(node_names).collect();
    let names = node_names(partition.nodes);
    match partition.shape {
        Shape::Isolated => format!("isolated: {names}"),
        Shape::Deaf => format!("inbound links cut: {names}"),
        Shape::Mute => format!("outbound links cut: {names}"),
        Shape::Groups => format!("partitioned into {}", groups.join(" | ")),
        Shape::Bridge => format!("partitioned into two halves, bridged by {names}"),
        Shape::Ring => "ring partition: each node reaches only its neighbours".to_owned(),
    }
}

/// A number of entries, as text.
pub(crate) fn entry_count(count: u32) -> String {
    format!("{count} {}", if count == 1 { "entry" } else { "entries" })
}

fn unsynced_count(count: u32) -> String {
    format!("{count} unsynced {}", if count == 1 { "write" } else { "writes" })
}
