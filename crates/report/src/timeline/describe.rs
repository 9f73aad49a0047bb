//! Describes a trace event in words, for the text trace, the exports and the run page.

use crate::timeline::event_fields::part;
use whitewater_check::observe::Kind;
use whitewater_sim::decoded::{LinkState, Partition, Payload, TraceEvent, TracedMessage};
use whitewater_sim::plan::Direction;
use whitewater_sim::text::{names, rate, span};
use whitewater_sim::trace::{DiskState, Record, Shape};
use whitewater_sim::words::Transferred;

/// Like [`words`], and names the partitions that outlast the event. `links` returns the state after it.
pub(crate) fn words_with_links(record: &Record, links: impl FnOnce() -> LinkState) -> String {
    let text = words(record);
    let Some(remaining @ 1..) = record.event().remaining_partitions() else { return text };
    let partitions: Vec<String> = links().partitions().map(|(_, partition)| cut(partition)).collect();
    // An excerpt of a trace may lack the records at which they began.
    if partitions.len() < remaining as usize { text } else { format!("{text} ({})", partitions.join("; ")) }
}

/// Describes an event, without its time and node.
#[expect(clippy::too_many_lines, reason = "a table with one arm for each event")]
pub(crate) fn words(record: &Record) -> String {
    match record.event() {
        TraceEvent::Started { term, last_index, snapshot_index: 0 } => {
            format!("starts in term {term} with {}", entry_count(last_index))
        }
        TraceEvent::Started { term, last_index, snapshot_index } => {
            format!(
                "starts in term {term} with a snapshot up to [{snapshot_index}] and {}",
                entry_count(last_index.saturating_sub(snapshot_index))
            )
        }
        TraceEvent::ElectionTimeout => "election timer runs out".to_owned(),
        TraceEvent::Interval { timer: Some(timer) } => format!("timer {timer} runs out"),
        TraceEvent::Interval { .. } => "interval timer runs out".to_owned(),
        TraceEvent::Received { message } => arrow("<-", message, ""),
        TraceEvent::Requested { request } => format!("gets request {request}"),
        TraceEvent::Durable => "sync is done".to_owned(),
        TraceEvent::Sent { message } => arrow("->", message, ""),
        TraceEvent::Lost { message } => arrow("->", message, "  (lost)"),
        TraceEvent::Cut { message } => arrow("->", message, "  (the link is cut)"),
        TraceEvent::Severed { message } => arrow("<-", message, "  (on its way when the link was cut)"),
        TraceEvent::Dropped { message } => arrow("->", message, "  (dropped by an act)"),
        TraceEvent::Held { message } => arrow("->", message, "  (held back by an act)"),
        TraceEvent::Missed { message } => arrow("<-", message, "  (the node is down)"),
        TraceEvent::Wrote { term, from, entries } => write(term, from, entries),
        TraceEvent::WroteSnapshot { last_term, last_index, applied } if last_index == applied => {
            format!("writes a snapshot up to [{last_index}] of term {last_term}")
        }
        TraceEvent::WroteSnapshot { last_term, last_index, applied } => {
            format!(
                "writes a snapshot up to [{last_index}] of term {last_term}, with the state after [{applied}]"
            )
        }
        TraceEvent::Restored { last_index, applied } if last_index == applied => {
            format!("restores the state up to [{last_index}] from a snapshot")
        }
        TraceEvent::Restored { last_index, applied } => {
            format!("restores the state up to [{applied}] from a snapshot up to [{last_index}]")
        }
        TraceEvent::Syncing => "waits for its disk".to_owned(),
        TraceEvent::Synced { records: 1 } => "1 written record is durable".to_owned(),
        TraceEvent::Synced { records } => format!("{records} written records are durable"),
        TraceEvent::Applied { index, request: Some(request) } => format!("applies [{index}] {request}"),
        TraceEvent::Applied { index, .. } => format!("applies [{index}], no command"),
        TraceEvent::Replied { request, index } => format!("answers {request}, applied at [{index}]"),
        TraceEvent::Refused { request } => format!("refuses {request}"),
        TraceEvent::Became { role, term, last_index } => {
            format!("is {} in term {term}, log ends at [{last_index}]", part(role))
        }
        TraceEvent::Committed { from, commit_index, .. } => format!("commit index {from} -> {commit_index}"),
        TraceEvent::Truncated { last_index, from } => {
            format!("cuts its log after [{last_index}], it ended at [{from}]")
        }
        TraceEvent::Crashed { survived, lost } if survived + lost == 0 => "crashes".to_owned(),
        TraceEvent::Crashed { survived, lost } => {
            format!("crashes: {lost} of {} lost", unsynced(survived + lost))
        }
        TraceEvent::Paused => "is paused".to_owned(),
        TraceEvent::Resumed => "resumes".to_owned(),
        TraceEvent::Partitioned { partition } => cut(partition),
        TraceEvent::Healed { remaining: 0, .. } => "all links work again".to_owned(),
        TraceEvent::Healed { .. } => "a partition ends, but links are still cut".to_owned(),
        TraceEvent::Released { messages: 1 } => "1 held message is released".to_owned(),
        TraceEvent::Released { messages } => format!("{messages} held messages are released"),
        TraceEvent::Act { number } => format!("act {number}"),
        TraceEvent::Torn { readable, entries } => {
            format!("a record is torn: {readable} of its {} can be read, in part", entry_count(entries))
        }
        TraceEvent::Failed => "a write or sync fails".to_owned(),
        TraceEvent::Halted => "stops by itself".to_owned(),
        TraceEvent::DidNotStart => "does not start: its disk holds damaged records".to_owned(),
        TraceEvent::Disk { state } => disk(state).to_owned(),
        TraceEvent::Clogged { direction } => match direction {
            Direction::Both => "messages to and from it are held".to_owned(),
            Direction::In => "messages to it are held".to_owned(),
            Direction::Out => "messages from it are held".to_owned(),
        },
        TraceEvent::Unclogged => "its held messages are released".to_owned(),
        TraceEvent::ClockRate { ahead_ms, .. } if ahead_ms > 0 => {
            format!("its clock jumps ahead by {}", span(u64::from(ahead_ms) * 1_000_000))
        }
        TraceEvent::ClockRate { parts_per_million, .. } => {
            format!("its clock runs at {}", rate(parts_per_million))
        }
        TraceEvent::Asked { request } => format!("a client asks for {request}"),
        TraceEvent::AskedAgain { request } => format!("a client asks for {request} again"),
        TraceEvent::RequestLost { request } => format!("{request} is lost on its way to it"),
        TraceEvent::AnswerLost { request } => format!("its answer to {request} is lost"),
        TraceEvent::Answered { request } => format!("a client has the answer to {request}"),
        TraceEvent::Settling { remaining: 0 } => "faults end, the cluster settles".to_owned(),
        TraceEvent::Settling { .. } => "faults end, the cluster settles, but links are still cut".to_owned(),
        TraceEvent::TransferAsked { to } => format!("is asked to hand leadership over to {to}"),
        TraceEvent::TransferEnded { to, outcome } => match outcome {
            Transferred::Done => format!("stops leading, which ends the transfer to {to}"),
            Transferred::GaveUp => format!("gives up the transfer to {to}, and leads on"),
            Transferred::Refused => format!("refuses the transfer to {to}"),
        },
        TraceEvent::ChangeAsked { members } => format!("is asked to change the members to {members}"),
        TraceEvent::MembersChanged { members } => format!("has committed the members {members}"),
        TraceEvent::ChangeRefused => "refuses to change the members now".to_owned(),
        TraceEvent::SnapshotAsked => "is asked to take a snapshot".to_owned(),
        unknown => format!("{unknown:?}"),
    }
}

fn write(term: u32, from: Option<u32>, entries: u32) -> String {
    match (term, from, entries) {
        (_, None, _) => format!("writes term {term}"),
        (0, Some(from), 0) => format!("truncates its log on disk after [{}]", from - 1),
        (_, Some(from), 0) => {
            format!("writes term {term} and truncates its log on disk after [{}]", from - 1)
        }
        (_, Some(from), _) => format!("writes {} from [{from}] on", entry_count(entries)),
    }
}

fn arrow(direction: &str, message: TracedMessage, remark: &str) -> String {
    format!("{direction} {}  {}{remark}", message.peer, message_text(message))
}

/// Describes a message and its content, as far as the record holds it.
pub(crate) fn message_text(message: TracedMessage) -> String {
    let TracedMessage { kind, term, payload, .. } = message;
    // A message without a term, perhaps because its protocol has none.
    if let (Kind::Named(name), 0) = (kind, term) {
        return name.text().to_owned();
    }
    let says = match payload {
        Payload::RequestVote
        | Payload::AppendEntriesReply { success: None, match_index: 0 }
        | Payload::Other { .. } => String::new(),
        Payload::RequestVoteReply { granted: Some(true) } => ", granted".to_owned(),
        Payload::RequestVoteReply { granted: Some(false) } => ", refused".to_owned(),
        Payload::RequestVoteReply { .. } => String::new(),
        Payload::AppendEntries { prev_log_index, entries: 0 } => {
            format!(", heartbeat after [{prev_log_index}]")
        }
        Payload::AppendEntries { prev_log_index, entries } => {
            format!(", {} after [{prev_log_index}]", entry_count(entries))
        }
        Payload::AppendEntriesReply { success: Some(false), .. } => ", rejected".to_owned(),
        Payload::AppendEntriesReply { match_index, .. } => format!(", holds up to [{match_index}]"),
        Payload::InstallSnapshot { last_index, piece: 0 } => format!(", up to [{last_index}]"),
        Payload::InstallSnapshot { last_index, piece } => {
            format!(", piece {piece} of that up to [{last_index}]")
        }
        unknown => format!(", {unknown:?}"),
    };
    format!("{} term {term}{says}", kind.name())
}

fn disk(state: DiskState) -> &'static str {
    match state {
        DiskState::Works => "its disk works again",
        DiskState::Stalled => "its disk is stalled",
        DiskState::Failing => "its disk fails",
        DiskState::Full => "its disk is full",
        DiskState::Damaged => "synced records of its disk are damaged",
        DiskState::Wiped => "its disk is wiped",
    }
}

fn cut(partition: Partition) -> String {
    let groups: Vec<String> = partition.groups().into_iter().map(names).collect();
    let names = names(partition.nodes);
    match partition.shape {
        Shape::Isolated => format!("isolated: {names}"),
        Shape::Deaf => format!("receive nothing: {names}"),
        Shape::Mute => format!("reach nobody: {names}"),
        Shape::Groups => format!("partitioned into {}", groups.join(" | ")),
        Shape::Bridge => format!("two halves, connected only through {names}"),
        Shape::Ring => "every node reaches its neighbours only".to_owned(),
    }
}

/// A number of entries, as text.
pub(crate) fn entry_count(count: u32) -> String {
    format!("{count} {}", if count == 1 { "entry" } else { "entries" })
}

fn unsynced(count: u32) -> String {
    format!("{count} unsynced {}", if count == 1 { "write" } else { "writes" })
}
