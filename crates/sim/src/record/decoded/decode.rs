//! Decodes the packed fields of a record.

use crate::record::admin_requests::Administered;
use crate::record::decoded::event::{RequestId, TraceEvent};
use crate::record::decoded::message::{Payload, TracedMessage};
use crate::record::decoded::partition::Partition;
use crate::record::trace::{Record, What};
use whitewater_check::observe::Kind;

impl Record {
    /// What the record says, with named fields.
    #[must_use]
    pub fn event(&self) -> TraceEvent {
        if let Some(what) = Administered::of(self) {
            return administered(what, self);
        }
        let Self { term, a, b, peer, .. } = *self;
        let request = RequestId { client: a, serial: b };
        let message = |kind| TracedMessage { kind, peer, term, payload: payload(kind, self) };
        match self.what {
            What::Started => TraceEvent::Started { term, last_index: a, snapshot_index: b },
            What::ElectionTimeout => TraceEvent::ElectionTimeout,
            What::Interval => TraceEvent::Interval { timer: a.checked_sub(1) },
            What::Received(kind) => TraceEvent::Received { message: message(kind) },
            What::Sent(kind) => TraceEvent::Sent { message: message(kind) },
            What::Lost(kind) => TraceEvent::Lost { message: message(kind) },
            What::Cut(kind) => TraceEvent::Cut { message: message(kind) },
            What::Severed(kind) => TraceEvent::Severed { message: message(kind) },
            What::Dropped(kind) => TraceEvent::Dropped { message: message(kind) },
            What::Held(kind) => TraceEvent::Held { message: message(kind) },
            What::Missed(kind) => TraceEvent::Missed { message: message(kind) },
            What::Wrote => TraceEvent::Wrote { term, from: (a > 0 || b > 0).then_some(a), entries: b },
            What::WroteSnapshot => TraceEvent::WroteSnapshot { last_term: term, last_index: a, applied: b },
            What::Restored => TraceEvent::Restored { last_index: a, applied: b },
            What::Syncing => TraceEvent::Syncing,
            What::Synced => TraceEvent::Synced { records: a },
            What::Durable => TraceEvent::Durable,
            What::Applied => TraceEvent::Applied { index: term, request: (a > 0).then_some(request) },
            What::Requested => TraceEvent::Requested { request },
            What::Replied => TraceEvent::Replied { request, index: term },
            What::Refused => TraceEvent::Refused { request },
            What::Asked => TraceEvent::Asked { request },
            What::AskedAgain => TraceEvent::AskedAgain { request },
            What::RequestLost => TraceEvent::RequestLost { request },
            What::AnswerLost => TraceEvent::AnswerLost { request },
            What::Answered => TraceEvent::Answered { request },
            What::Became(role) => TraceEvent::Became { role, term, last_index: a },
            What::Committed => TraceEvent::Committed { term, from: a, commit_index: b },
            What::Truncated => TraceEvent::Truncated { last_index: a, from: b },
            What::Crashed => TraceEvent::Crashed { survived: a, lost: b },
            What::Torn => TraceEvent::Torn { readable: a, entries: b },
            What::Paused => TraceEvent::Paused,
            What::Resumed => TraceEvent::Resumed,
            What::Failed => TraceEvent::Failed,
            What::Halted => TraceEvent::Halted,
            What::DidNotStart => TraceEvent::DidNotStart,
            What::Disk(state) => TraceEvent::Disk { state },
            What::Clogged(direction) => TraceEvent::Clogged { direction },
            What::Unclogged => TraceEvent::Unclogged,
            What::ClockRate => TraceEvent::ClockRate { parts_per_million: a, ahead_ms: b },
            What::Partitioned(shape) => TraceEvent::Partitioned { partition: Partition::decode(shape, self) },
            What::Healed => TraceEvent::Healed { ended: b.checked_sub(1), remaining: a },
            What::Released => TraceEvent::Released { messages: a },
            What::Act => TraceEvent::Act { number: a },
            What::Settling => TraceEvent::Settling { remaining: a },
        }
    }
}

fn payload(kind: Kind, record: &Record) -> Payload {
    let Record { a, b, .. } = *record;
    match kind {
        Kind::RequestVote => Payload::RequestVote,
        Kind::RequestVoteReply => Payload::RequestVoteReply { granted: record.granted() },
        Kind::AppendEntries => Payload::AppendEntries { prev_log_index: a, entries: b },
        Kind::AppendEntriesReply => Payload::AppendEntriesReply { success: record.granted(), match_index: a },
        Kind::InstallSnapshot => Payload::InstallSnapshot { last_index: a, piece: b },
        Kind::Other | Kind::Named(_) => Payload::Other { index: a, count: b },
    }
}

fn administered(what: Administered, record: &Record) -> TraceEvent {
    let (to, members) = (record.peer, Administered::members(record));
    match what {
        Administered::TransferAsked => TraceEvent::TransferAsked { to },
        Administered::TransferEnded(outcome) => TraceEvent::TransferEnded { to, outcome },
        Administered::ChangeAsked => TraceEvent::ChangeAsked { members },
        Administered::Changed => TraceEvent::MembersChanged { members },
        Administered::ChangeRefused => TraceEvent::ChangeRefused,
        Administered::SnapshotAsked => TraceEvent::SnapshotAsked,
    }
}
