//! What administrators ask nodes for, and how it ends: what a run records and counts about it.
//!
//! An administrator is outside of the cluster, as clients are. The trace has a record of each request that a node
//! handles, and one of each outcome that a node reports. These records use kinds of messages with names of their own.

use crate::contract_types::Transferred;
use crate::record::trace::{Record, What};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageName};

/// What a record of the trace says about an administrator's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Administered {
    /// The node is asked to hand leadership over to its `peer`.
    TransferAsked,
    /// The node reports how the transfer to its `peer` has ended.
    TransferEnded(Transferred),
    /// The node is asked to change the members of the cluster; [`Administered::members`] says to which.
    ChangeAsked,
    /// The node reports that it has committed these members.
    Changed,
    /// The node does not begin the change now.
    ChangeRefused,
    /// The node is asked to take a snapshot.
    SnapshotAsked,
}

impl Administered {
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

    /// What a record says, if it is about a request of an administrator.
    #[must_use]
    pub fn of(record: &Record) -> Option<Self> {
        // The cause tells these records from messages with the same name, which a step has sent.
        let (What::Received(Kind::Named(name)) | What::Sent(Kind::Named(name))) = record.what else {
            return None;
        };
        let mut all = Self::ALL.into_iter();
        all.find(|one| one.name() == name.text() && one.what() == record.what).filter(|_| record.cause == 0)
    }

    /// The members in a record that says [`Administered::ChangeAsked`] or [`Administered::Changed`].
    #[must_use]
    pub fn members(record: &Record) -> Membership {
        Membership { voters: u64::from(record.a), outgoing: 0, learners: u64::from(record.b) }
    }

    /// What the trace records.
    pub(crate) fn what(self) -> What {
        let kind = MessageName::new(self.name()).map_or(Kind::Other, Kind::Named);
        if matches!(self, Self::TransferAsked | Self::ChangeAsked | Self::SnapshotAsked) {
            What::Received(kind)
        } else {
            What::Sent(kind)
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

/// How often administrators asked for something, and how it ended. A request may have no outcome, because a node crashes or
/// the run ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcomes {
    /// Nodes were asked for it.
    pub asked: u64,
    /// It was done.
    pub done: u64,
    /// A node has begun it and given it up.
    pub gave_up: u64,
    /// The node did not try.
    pub refused: u64,
}

impl Outcomes {
    fn merge(&mut self, other: &Self) {
        self.asked += other.asked;
        self.done += other.done;
        self.gave_up += other.gave_up;
        self.refused += other.refused;
    }
}

/// What administrators asked for, in one run or in many.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Orders {
    /// Transfers of leadership. They are done when another node has taken over.
    pub transfers: Outcomes,
    /// Changes of the members.
    pub changes: Outcomes,
}

impl Orders {
    /// Counts what was asked for, or an outcome.
    pub(crate) fn add(&mut self, administered: Administered) {
        *match administered {
            Administered::TransferAsked => &mut self.transfers.asked,
            Administered::TransferEnded(Transferred::Done) => &mut self.transfers.done,
            Administered::TransferEnded(Transferred::GaveUp) => &mut self.transfers.gave_up,
            Administered::TransferEnded(Transferred::Refused) => &mut self.transfers.refused,
            Administered::ChangeAsked => &mut self.changes.asked,
            Administered::Changed => &mut self.changes.done,
            Administered::ChangeRefused => &mut self.changes.refused,
            // The trace shows what comes of it, as of every other snapshot.
            Administered::SnapshotAsked => return,
        } += 1;
    }

    /// Adds the counts of other runs.
    pub fn merge(&mut self, other: &Self) {
        self.transfers.merge(&other.transfers);
        self.changes.merge(&other.changes);
    }
}
