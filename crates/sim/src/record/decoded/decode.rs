//! Decodes the packed numeric fields of a trace record into a `TraceEvent`.

use crate::record::admin_requests::AdminEvent;
use crate::record::decoded::event::{RequestId, TraceEvent};
use crate::record::decoded::message::{Payload, TracedMessage};
use crate::record::decoded::partial_write::PartialWrite;
use crate::record::decoded::partition::Partition;
use crate::record::trace::{DiskState, Record, RecordDetail, RecordKind};
use whitewater_check::observe::Kind;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::plan::Release;

/// The `peer` of a `Started` record.
pub(crate) fn encode_release(release: Option<Release>) -> NodeId {
    NodeId(release.map_or(0, |release| release as u8 + 1))
}

fn decode_release(peer: NodeId) -> Option<Release> {
    Release::ALL.get(peer.slot().checked_sub(1)?).copied()
}

impl Record {
    /// Decodes the record into an event with named fields.
    #[must_use]
    pub fn event(&self) -> TraceEvent {
        if let Some(admin_event) = AdminEvent::from_record(self) {
            return decode_admin_event(admin_event, self);
        }
        let Self { term, a, b, peer, .. } = *self;
        let request = RequestId { client: a, serial: b };
        let traced_message = |kind| TracedMessage { kind, peer, term, payload: decode_payload(kind, self) };
        match self.what {
            RecordKind::Started => {
                TraceEvent::Started { term, last_index: a, snapshot_index: b, release: decode_release(peer) }
            }
            RecordKind::ElectionTimeout => TraceEvent::ElectionTimeout,
            RecordKind::Interval => TraceEvent::Interval { timer: a.checked_sub(1) },
            RecordKind::Received(kind) => TraceEvent::Received { message: traced_message(kind) },
            RecordKind::Sent(kind) => TraceEvent::Sent { message: traced_message(kind) },
            RecordKind::Lost(kind) => TraceEvent::Lost { message: traced_message(kind) },
            RecordKind::Cut(kind) => TraceEvent::Cut { message: traced_message(kind) },
            RecordKind::Severed(kind) => TraceEvent::Severed { message: traced_message(kind) },
            RecordKind::Dropped(kind) => TraceEvent::Dropped { message: traced_message(kind) },
            RecordKind::Held(kind) => TraceEvent::Held { message: traced_message(kind) },
            RecordKind::Missed(kind) => TraceEvent::Missed { message: traced_message(kind) },
            RecordKind::Wrote => TraceEvent::Wrote { term, from: (a > 0 || b > 0).then_some(a), entries: b },
            RecordKind::WroteSnapshot => {
                TraceEvent::WroteSnapshot { last_term: term, last_index: a, applied: b }
            }
            RecordKind::Restored => TraceEvent::Restored { last_index: a, applied: b },
            RecordKind::Syncing => TraceEvent::Syncing,
            RecordKind::Synced => TraceEvent::Synced { records: a },
            RecordKind::Durable => TraceEvent::Durable,
            RecordKind::Applied => TraceEvent::Applied { index: term, request: (a > 0).then_some(request) },
            RecordKind::Requested => TraceEvent::Requested { request },
            RecordKind::Replied => TraceEvent::Replied { request, index: term },
            RecordKind::Refused => TraceEvent::Refused { request },
            RecordKind::Asked => TraceEvent::Asked { request },
            RecordKind::AskedAgain => TraceEvent::AskedAgain { request },
            RecordKind::RequestLost => TraceEvent::RequestLost { request },
            RecordKind::AnswerLost => TraceEvent::AnswerLost { request },
            RecordKind::Answered => TraceEvent::Answered { request },
            RecordKind::Became(role) => TraceEvent::Became { role, term, last_index: a },
            RecordKind::Committed => TraceEvent::Committed { term, from: a, commit_index: b },
            RecordKind::Truncated => TraceEvent::Truncated { last_index: a, from: b },
            RecordKind::Crashed => TraceEvent::Crashed { survived: a, lost: b },
            RecordKind::Torn => PartialWrite::decode(self)
                .map_or(TraceEvent::Torn { readable: a, entries: b }, |part| TraceEvent::PartialWrite {
                    part,
                }),
            RecordKind::Paused => TraceEvent::Paused,
            RecordKind::Resumed => TraceEvent::Resumed,
            RecordKind::Failed => TraceEvent::Failed,
            RecordKind::Halted => TraceEvent::Halted,
            RecordKind::DidNotStart => TraceEvent::DidNotStart,
            RecordKind::Disk(DiskState::Wiped) if b == 1 => {
                TraceEvent::BackupRestored { term, last_index: a }
            }
            RecordKind::Disk(state) => TraceEvent::Disk { state },
            RecordKind::Clogged(direction) => TraceEvent::Clogged { direction },
            RecordKind::Unclogged => TraceEvent::Unclogged,
            RecordKind::ClockRate => TraceEvent::ClockRate { parts_per_million: a, ahead_ms: b },
            RecordKind::Partitioned(shape) => {
                TraceEvent::Partitioned { partition: Partition::decode(shape, self) }
            }
            RecordKind::Healed => TraceEvent::Healed { ended: b.checked_sub(1), remaining: a },
            RecordKind::Released => TraceEvent::Released { messages: a },
            RecordKind::Act => TraceEvent::Act { number: a },
            RecordKind::Settling => TraceEvent::Settling { remaining: a },
        }
    }
}

/// The fields of the record that decodes to [`TraceEvent::BackupRestored`].
pub(crate) fn restored_disk_detail(term: Term, last_index: Index) -> RecordDetail {
    RecordDetail { term, a: last_index, b: 1, ..RecordDetail::default() }
}

fn decode_payload(kind: Kind, record: &Record) -> Payload {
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

fn decode_admin_event(admin_event: AdminEvent, record: &Record) -> TraceEvent {
    let (to, members) = (record.peer, AdminEvent::members(record));
    match admin_event {
        AdminEvent::TransferAsked => TraceEvent::TransferAsked { to },
        AdminEvent::TransferEnded(outcome) => TraceEvent::TransferEnded { to, outcome },
        AdminEvent::ChangeAsked => TraceEvent::ChangeAsked { members },
        AdminEvent::Changed => TraceEvent::MembersChanged { members },
        AdminEvent::ChangeRefused => TraceEvent::ChangeRefused,
        AdminEvent::SnapshotAsked => TraceEvent::SnapshotAsked,
    }
}
