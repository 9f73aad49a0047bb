//! Recognises replies that a node may never have seen. A Raft that calls its peers drops the reply to a call that has timed
//! out, and the trace cannot show that timeout. openraft's is one heartbeat interval.

use crate::recording::Recording;
use crate::recording::indexed_trace::{is_reply_kind, received_kind};
use crate::why::format::format_millis;
use whitewater_check::types::Nanos;
use whitewater_sim::trace::{Record, RecordKind};

/// The time since its request, if the reply that arrives at trace position `pos` came later than a heartbeat interval.
pub(super) fn lateness(recording: &Recording, pos: usize) -> Option<Nanos> {
    let trace = recording.trace();
    let reply = &trace.records()[pos];
    received_kind(reply.what).filter(|kind| is_reply_kind(*kind))?;
    // If the peer replied in a later step, the request is unknown.
    let (request_pos, _) = trace.step_start(reply.cause).filter(|(_, request)| request.peer == reply.node)?;
    let round_trip = reply.time - trace.records()[trace.send_pos(request_pos)?].time;
    (round_trip > recording.heartbeat).then_some(round_trip)
}

/// The clause that qualifies the blame for ignoring the reply at `pos`, if that and all later ones like it were late.
pub(super) fn timeout_clause(recording: &Recording, pos: usize) -> Option<String> {
    let records = recording.trace().records();
    let kind_of = |record: &Record| (record.node, record.peer, record.what, record.granted(), record.term);
    let mut shortest = lateness(recording, pos)?;
    for later in (pos..records.len()).filter(|later| kind_of(&records[*later]) == kind_of(&records[pos])) {
        shortest = shortest.min(lateness(recording, later)?);
    }
    // A node that commits on a reply that is just as late does not abandon its calls that early.
    let node = records[pos].node;
    let commits = records.iter().filter(|record| (record.node, record.what) == (node, RecordKind::Committed));
    let mut replies = commits.filter_map(|commit| recording.trace().step_start(commit.step));
    if replies.any(|(reply_pos, _)| lateness(recording, reply_pos) >= Some(shortest)) {
        return None;
    }
    Some(format!(
        "if it makes calls, they may have timed out: the last such replies from {} take at least {}, more than a heartbeat interval ({})",
        records[pos].peer,
        format_millis(shortest),
        format_millis(recording.heartbeat)
    ))
}
