//! Trace records and counters for admin requests and their outcomes.
//!
//! Like clients, the administrator is outside the cluster. The trace has one record for each request
//! that a node handles and one for each outcome it reports, encoded as specially named messages.

use crate::contract_types::Transferred;
use crate::record::trace::{Record, RecordKind};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageName};

#[doc(hidden)]
pub use crate::compat::admin_requests::*;

/// An admin request or its outcome, as recorded in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminEvent {
    /// The node is asked to hand leadership over to its `peer`.
    TransferAsked,
    /// The node reports how the transfer to its `peer` has ended.
    TransferEnded(Transferred),
    /// The node receives a membership change request; [`AdminEvent::members`] gives the target.
    ChangeAsked,
    /// The node reports that the new membership is committed.
    Changed,
    /// The node rejects the membership change.
    ChangeRefused,
    /// The node is asked to take a snapshot.
    SnapshotAsked,
}

impl AdminEvent {
    const ALL: [Self; 8] = [
        Self::TransferAsked,
        Self::TransferEnded(Transferred::Done),
        Self::TransferEnded(Transferred::GaveUp),
        Self::TransferEnded(Transferred::Refused),
        Self::ChangeAsked,
        Self::Changed,
        Self::ChangeRefused,
        Self::SnapshotAsked,
    ];

    /// Decodes a trace record; `None` if it is not an admin event.
    #[must_use]
    pub fn of(record: &Record) -> Option<Self> {
        // A real message with the same name has a nonzero cause: the step that sent it.
        let (RecordKind::Received(Kind::Named(name)) | RecordKind::Sent(Kind::Named(name))) = record.what
        else {
            return None;
        };
        let mut events = Self::ALL.into_iter();
        events
            .find(|event| event.name() == name.text() && event.record_kind() == record.what)
            .filter(|_| record.cause == 0)
    }

    /// The membership in an [`AdminEvent::ChangeAsked`] or [`AdminEvent::Changed`] record.
    #[must_use]
    pub fn members(record: &Record) -> Membership {
        Membership { voters: u64::from(record.a), outgoing: 0, learners: u64::from(record.b) }
    }

    /// The kind of trace record that encodes this event.
    pub(crate) fn record_kind(self) -> RecordKind {
        let kind = MessageName::new(self.name()).map_or(Kind::Other, Kind::Named);
        if matches!(self, Self::TransferAsked | Self::ChangeAsked | Self::SnapshotAsked) {
            RecordKind::Received(kind)
        } else {
            RecordKind::Sent(kind)
        }
    }

    fn name(self) -> &'static str {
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
    /// Leadership transfers. One counts as done when another node has taken over.
    pub transfers: AdminOutcomes,
    /// Membership changes.
    pub changes: AdminOutcomes,
}

impl AdminCounts {
    /// Counts a request or an outcome.
    pub(crate) fn add(&mut self, event: AdminEvent) {
        *match event {
            AdminEvent::TransferAsked => &mut self.transfers.asked,
            AdminEvent::TransferEnded(Transferred::Done) => &mut self.transfers.done,
            AdminEvent::TransferEnded(Transferred::GaveUp) => &mut self.transfers.gave_up,
            AdminEvent::TransferEnded(Transferred::Refused) => &mut self.transfers.refused,
            AdminEvent::ChangeAsked => &mut self.changes.asked,
            AdminEvent::Changed => &mut self.changes.done,
            AdminEvent::ChangeRefused => &mut self.changes.refused,
            // Not counted: its result appears in the trace like any other snapshot.
            AdminEvent::SnapshotAsked => return,
        } += 1;
    }

    /// Adds the counts of other runs.
    pub fn merge(&mut self, other: &Self) {
        self.transfers.merge(&other.transfers);
        self.changes.merge(&other.changes);
    }
}
