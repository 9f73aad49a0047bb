//! Trace records and counters for admin requests and their outcomes.
//!
//! Like clients, the administrator is outside the cluster. The trace has one record for each admin
//! request that a node handles, and one for each outcome that a node reports. Both are encoded as
//! messages with special names.

use crate::contract_types::Transferred;
use crate::record::trace::{Record, RecordKind};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageName};

/// An admin request or its outcome, as recorded in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminEvent {
    /// The node is asked to transfer leadership. The record's `peer` is the transfer target.
    TransferAsked,
    /// The node reports the outcome of a leadership transfer. The record's `peer` is the transfer
    /// target.
    TransferEnded(Transferred),
    /// The node receives a membership change request. [`AdminEvent::members`] returns the requested
    /// membership.
    ChangeAsked,
    /// The node reports that the new membership is committed.
    Changed,
    /// The node rejects the membership change.
    ChangeRefused,
    /// The node is asked to take a snapshot.
    SnapshotAsked,
}

impl AdminEvent {
    const ALL_EVENTS: [Self; 8] = [
        Self::TransferAsked,
        Self::TransferEnded(Transferred::Done),
        Self::TransferEnded(Transferred::GaveUp),
        Self::TransferEnded(Transferred::Refused),
        Self::ChangeAsked,
        Self::Changed,
        Self::ChangeRefused,
        Self::SnapshotAsked,
    ];

    /// Decodes an admin event from a trace record. Returns `None` for any other record.
    #[must_use]
    pub fn from_record(record: &Record) -> Option<Self> {
        // Admin events have `cause` 0. A real message that happens to have the same name has a nonzero
        // `cause`: the step that sent the message.
        let (RecordKind::Received(Kind::Named(name)) | RecordKind::Sent(Kind::Named(name))) = record.what
        else {
            return None;
        };
        let mut events = Self::ALL_EVENTS.into_iter();
        events
            .find(|event| event.message_name() == name.text() && event.record_kind() == record.what)
            .filter(|_| record.cause == 0)
    }

    /// The membership in an [`AdminEvent::ChangeAsked`] or [`AdminEvent::Changed`] record.
    #[must_use]
    pub fn members(record: &Record) -> Membership {
        Membership { voters: u64::from(record.a), outgoing: 0, learners: u64::from(record.b) }
    }

    /// The kind of trace record that encodes this event.
    pub(crate) fn record_kind(self) -> RecordKind {
        let kind = MessageName::new(self.message_name()).map_or(Kind::Other, Kind::Named);
        if matches!(self, Self::TransferAsked | Self::ChangeAsked | Self::SnapshotAsked) {
            RecordKind::Received(kind)
        } else {
            RecordKind::Sent(kind)
        }
    }

    fn message_name(self) -> &'static str {
        match self {
            Self::TransferAsked => "TransferLeadership",
            Self::TransferEnded(Transferred::Done) => "TransferDone",
            Self::TransferEnded(Transferred::GaveUp) => "TransferGivenUp",
            Self::TransferEnded(Transferred::Refused) => "TransferRefused",
            Self::ChangeAsked => "ChangeMembers",
            Self::Changed => "MembersChanged",
            Self::ChangeRefused => "ChangeRefused",
            Self::SnapshotAsked => "TakeSnapshot",
        }
    }
}

/// Counts of one kind of admin request, by outcome. A request may have no outcome, if the node
/// crashes or the run ends first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AdminOutcomes {
    /// Requests received by a node.
    pub asked: u64,
    /// Requests that completed.
    pub done: u64,
    /// Requests that a node started and then aborted.
    pub gave_up: u64,
    /// Requests that a node rejected.
    pub refused: u64,
}

impl AdminOutcomes {
    fn merge(&mut self, other: &Self) {
        self.asked += other.asked;
        self.done += other.done;
        self.gave_up += other.gave_up;
        self.refused += other.refused;
    }
}

/// Counts of admin requests, for one run or many.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AdminCounts {
    /// Leadership transfer requests. A transfer counts as done when another node has become leader.
    pub transfers: AdminOutcomes,
    /// Membership changes.
    pub changes: AdminOutcomes,
}

impl AdminCounts {
    /// Counts a request or an outcome.
    pub(crate) fn count_event(&mut self, event: AdminEvent) {
        *match event {
            AdminEvent::TransferAsked => &mut self.transfers.asked,
            AdminEvent::TransferEnded(Transferred::Done) => &mut self.transfers.done,
            AdminEvent::TransferEnded(Transferred::GaveUp) => &mut self.transfers.gave_up,
            AdminEvent::TransferEnded(Transferred::Refused) => &mut self.transfers.refused,
            AdminEvent::ChangeAsked => &mut self.changes.asked,
            AdminEvent::Changed => &mut self.changes.done,
            AdminEvent::ChangeRefused => &mut self.changes.refused,
            // Snapshot requests are not counted. The resulting snapshot appears in the trace like any other
            // snapshot.
            AdminEvent::SnapshotAsked => return,
        } += 1;
    }

    /// Adds the counts in `other`, from other runs, to these counts.
    pub fn merge(&mut self, other: &Self) {
        self.transfers.merge(&other.transfers);
        self.changes.merge(&other.changes);
    }
}
