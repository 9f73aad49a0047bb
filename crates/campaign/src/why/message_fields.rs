//! Reads the numeric fields of messages. Explanations read them only here.
//!
//! A system may omit such a field, which the trace then has as 0. So a field that is 0 in every message counts as unknown
//! if the run shows that it cannot always have been 0.

use crate::recording::Recording;
use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, is_send_of};
use std::ops::Range;
use whitewater_check::types::Index;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::Record;

/// The fields of a record's message. `None` is a field that the system does not report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Message {
    AppendEntries {
        prev_index: Option<Index>,
        count: Option<u64>,
    },
    /// A reply to AppendEntries.
    Reply {
        acknowledged: Option<Index>,
    },
    /// `chunk` counts from 1, and is `None` for a whole snapshot.
    InstallSnapshot {
        last_index: Option<Index>,
        chunk: Option<u32>,
    },
    /// A message of the system's own kind, whose `count` may be of entries or of chunks.
    Custom {
        index: Option<Index>,
        count: u32,
    },
    /// A vote message, or a record without a message.
    Other,
}

impl Message {
    /// The prevLogIndex of an AppendEntries.
    pub(super) fn prev_index(self) -> Option<Index> {
        if let Self::AppendEntries { prev_index, .. } = self { prev_index } else { None }
    }

    /// The number of entries in an AppendEntries that has any.
    pub(super) fn entry_count(self) -> Option<u64> {
        if let Self::AppendEntries { count: count @ Some(1..), .. } = self { count } else { None }
    }

    /// The indexes of the entries in an AppendEntries that has any.
    pub(super) fn entries(self) -> Option<Range<Index>> {
        let first = self.prev_index()? + 1;
        Some(first..first + self.entry_count()?)
    }

    /// The last index that the message carries or acknowledges.
    pub(super) fn last_index(self) -> Option<Index> {
        match self {
            Self::AppendEntries { prev_index, count } => Some(prev_index? + count?),
            Self::Reply { acknowledged: index } | Self::InstallSnapshot { last_index: index, .. } => index,
            Self::Custom { index, count } => Some(index? + u64::from(count)),
            Self::Other => None,
        }
    }

    /// Returns true if the message is known to carry or acknowledge `index`.
    pub(super) fn covers(self, index: Index) -> bool {
        self.last_index().is_some_and(|last_index| last_index >= index)
    }
}

/// The optional fields that the system reports in one run.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReportedFields {
    prev_index: bool,
    entry_count: bool,
    snapshot_index: bool,
    /// Whether replies to AppendEntries have their success and their acknowledged index.
    pub(super) acks: bool,
}

impl ReportedFields {
    pub(super) fn detect(recording: &Recording) -> Self {
        let records = recording.trace().records();
        let is_ever = |is_set: fn(Payload) -> bool| {
            records.iter().any(|record| record.event().payload().is_some_and(is_set))
        };
        let appends = || {
            let arrivals = records.iter().filter(|record| is_receipt_of(record, "AppendEntries"));
            arrivals.map(|request| HandledAppend::new(recording, request))
        };
        Self {
            prev_index: is_ever(|payload| {
                matches!(payload, Payload::AppendEntries { prev_log_index: 1.., .. })
            }) || !appends().any(|append| append.may_follow_an_entry()),
            entry_count: is_ever(|payload| matches!(payload, Payload::AppendEntries { entries: 1.., .. }))
                || !appends().any(|append| append.stored.is_some())
                    // Without an accepted request, nothing shows whether a leader sent the entries that it had.
                    && (appends().any(|append| append.success == Some(true))
                        || !appends().any(|append| append.has_sender_more)),
            snapshot_index: !is_ever(|payload| {
                matches!(payload, Payload::InstallSnapshot { last_index: 0, .. })
            }),
            acks: reports_acks(recording),
        }
    }

    pub(super) fn read(self, record: &Record) -> Message {
        let nonzero = |value: u32| (value > 0).then_some(Index::from(value));
        match record.event().payload() {
            Some(Payload::AppendEntries { prev_log_index, entries }) => Message::AppendEntries {
                prev_index: self.prev_index.then_some(prev_log_index.into()),
                count: self.entry_count.then_some(entries.into()),
            },
            Some(Payload::AppendEntriesReply { success, match_index }) => Message::Reply {
                acknowledged: nonzero(match_index).or((self.acks && success == Some(true)).then_some(0)),
            },
            Some(Payload::InstallSnapshot { last_index, piece }) => Message::InstallSnapshot {
                last_index: nonzero(last_index),
                chunk: (piece > 0).then_some(piece),
            },
            Some(Payload::Other { index, count }) => Message::Custom { index: nonzero(index), count },
            _ => Message::Other,
        }
    }

    /// Names the missing fields of requests, without which a receiver's step cannot be checked.
    pub(super) fn missing(self) -> impl Iterator<Item = &'static str> {
        let fields = [
            (self.prev_index, "`prev_log_index` in AppendEntries"),
            (self.entry_count, "`entries` in AppendEntries"),
            (self.snapshot_index, "`prev_log_index` in InstallSnapshot"),
        ];
        fields.into_iter().filter(|(is_reported, _)| !is_reported).map(|(_, name)| name)
    }
}

/// What a node did in the step in which it received an AppendEntries.
struct HandledAppend {
    /// The number of entries that the trace has for the request.
    count: Index,
    /// The prevLogIndex in the request's `log_position`.
    stated_prev_index: Option<Index>,
    /// The last index that the step added to the log.
    stored: Option<Index>,
    acknowledged: Index,
    /// The success of a reply in the request's term.
    success: Option<bool>,
    /// Whether the sender's log went beyond the prevLogIndex that the trace has.
    has_sender_more: bool,
}

impl HandledAppend {
    fn new(recording: &Recording, request: &Record) -> Self {
        let Some(Payload::AppendEntries { prev_log_index, entries }) = request.event().payload() else {
            unreachable!("the caller passes an AppendEntries");
        };
        let step_end = recording.step_end(request.step, request.node);
        let changes = &recording.history(request.node).memory.changes;
        let change = changes
            .binary_search_by_key(&step_end, |change| change.frame)
            .ok()
            .filter(|_| recording.frames()[step_end].ended == Some((request.step, request.node)))
            .map(|position| &changes[position])
            .filter(|change| !change.entries.is_empty());
        let mut effects = recording.trace().step_records(request.step).map(|(_, record)| record);
        let reply =
            effects.find(|record| is_send_of(record, "AppendEntries reply") && record.term == request.term);
        let sender = recording.state(request.peer, recording.step_end(request.cause, request.peer));
        Self {
            count: entries.into(),
            stated_prev_index: recording.log_position(request.step).map(|(index, _)| index),
            stored: change.map(|change| change.from + change.entries.len() as Index - 1),
            acknowledged: reply.map_or(0, |reply| reply.event().log_index()),
            success: reply.and_then(Record::granted),
            has_sender_more: sender.last_index > Index::from(prev_log_index),
        }
    }

    /// Returns true if a correct node would have acted differently on a request that starts at index 1.
    fn may_follow_an_entry(&self) -> bool {
        match self.stated_prev_index {
            Some(index) => index > 0,
            None => {
                self.stored.unwrap_or(0).max(self.acknowledged) > self.count || self.success == Some(false)
            }
        }
    }
}

fn reports_acks(recording: &Recording) -> bool {
    let records = recording.trace().records();
    let replies =
        || records.iter().enumerate().filter(|(_, record)| is_send_of(record, "AppendEntries reply"));
    let acks = || replies().filter(|(_, reply)| is_positive_reply(reply));
    if acks().next().is_none() {
        return replies().next().is_some() && replies().all(|(_, reply)| reply.granted().is_some());
    }
    // An ack of index 0 for a request that carried entries means that the system omits the index field.
    let omits_index = |(_, ack): (usize, &Record)| {
        let request = recording.trace().step_start(ack.step).and_then(|(_, event)| event.event().payload());
        ack.event().log_index() == 0 && matches!(request, Some(Payload::AppendEntries { entries: 1.., .. }))
    };
    let exposes_acked_index = acks().any(|(_, ack)| ack.event().log_index() > 0);
    let has_replicated_entries =
        || acks().any(|(pos, ack)| recording.state(ack.node, recording.frame_after(pos)).last_index > 0);
    !acks().any(omits_index) && (exposes_acked_index || !has_replicated_entries())
}
