//! Why a call or a request failed.

use alloc::boxed::Box;
use alloc::string::String;
use core::fmt;
use core::time::Duration;

use crate::members::NodeSet;
use crate::reconfigure::MembershipError;
use crate::types::{Index, NodeId, Refused};

/// An error of your storage or state machine. `?` converts any error to it.
pub type BoxError = Box<dyn core::error::Error + Send + Sync>;

/// Why a call or a request failed. The node keeps running, unless the error [is fatal](Error::is_fatal).
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// A setting or an argument is invalid. The text names it and gives the valid values.
    Invalid(String),
    /// `now` is earlier than in a previous call. The call had no effect.
    ClockWentBack {
        /// How far the clock went back.
        by: Duration,
    },
    /// Only the leader accepts requests. The request had no effect, so it can be retried.
    NotLeader {
        /// The leader or the target of its transfer, if known. It may be down; then try any node after a delay.
        hint: Option<NodeId>,
    },
    /// A membership change or a transfer is in progress, the leader has not yet committed an entry, or not all founders have
    /// joined. Retry later.
    Busy,
    /// This learner must catch up before it can vote. Retry later.
    LearnerBehind(NodeId),
    /// The node stopped leading before the request was committed. **It may still take effect.**
    OutcomeUnknown,
    /// The transfer target did not take over within the max election timeout. It may still be elected.
    TransferAborted,
    /// The storage failed. Fatal.
    Storage(BoxError),
    /// The storage returned a state that no node can have written. Fatal.
    Corrupt(String),
    /// The leader's entry at this index differs from the entry that this node has committed. Some node
    /// has lost stored state, and an acknowledged command may be lost. Fatal.
    Diverged(Index),
    /// The state machine could not restore a snapshot. Fatal.
    Restore(BoxError),
    /// An earlier call returned a fatal error, or panicked. Fatal.
    Stopped,
    /// The leader has too many uncommitted bytes or waiting reads, or its log is full. The request had no effect. Retry later.
    Overloaded,
    /// The new voters would have no responsive majority, so the change was not started.
    WouldLoseQuorum {
        /// The new voters that do not respond.
        unreachable: NodeSet,
    },
    /// The message is from a node of another cluster, and was ignored.
    WrongCluster {
        /// The sender's ID in its own cluster.
        from: NodeId,
    },
    /// The storage belongs to another cluster. The text names both. Fatal.
    WrongStorage(String),
    /// This node's storage is empty, but the cluster has it as a voter. Remove the node from the cluster, start it,
    /// and add it again. Fatal.
    EmptyStorage {
        /// The leader that has this node as a voter.
        reported_by: NodeId,
    },
    /// This node's storage lacks writes that a peer has seen, as a backup does. Remove the node from the cluster,
    /// start it with an empty storage, and add it again. Fatal.
    OutdatedStorage {
        /// The peer that has seen the lost writes.
        reported_by: NodeId,
    },
}

impl Error {
    /// Returns true if the node has stopped for good, because its memory and its storage may differ. Start a new one.
    #[must_use]
    pub fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::Storage(_)
                | Self::Corrupt(_)
                | Self::Diverged(_)
                | Self::Restore(_)
                | Self::Stopped
                | Self::WrongStorage(_)
                | Self::EmptyStorage { .. }
                | Self::OutdatedStorage { .. }
        )
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(reason) | Self::WrongStorage(reason) => f.write_str(reason),
            Self::ClockWentBack { by } => write!(f, "the time went back by {by:?}; use a monotonic clock"),
            &Self::NotLeader { hint } => Refused::NotLeader { hint }.fmt(f),
            Self::Busy => {
                f.write_str("an election, a membership change, a transfer or the founding is not complete; retry later")
            }
            Self::LearnerBehind(node) => {
                write!(f, "learner {node} must catch up before it can vote; retry later")
            }
            Self::OutcomeUnknown => {
                f.write_str("leadership was lost; the request may or may not take effect")
            }
            Self::TransferAborted => f.write_str("the transfer target did not become leader in time"),
            Self::Storage(error) => write!(f, "the storage failed: {error}"),
            Self::Corrupt(reason) => write!(f, "the stored state is inconsistent: {reason}"),
            Self::Diverged(index) => {
                write!(f, "the leader contradicts committed entry {index}; a node has lost its storage")
            }
            Self::Restore(error) => write!(f, "the state machine could not restore a snapshot: {error}"),
            Self::Stopped => {
                f.write_str("the node has stopped after a fatal error or a panic; start it again from its storage")
            }
            Self::Overloaded => f.write_str(
                "the leader is waiting for its followers or for a snapshot, and has reached a limit; retry later",
            ),
            Self::WouldLoseQuorum { unreachable } => write!(
                f,
                "the new voters would have no quorum, because there is no reply from {unreachable}; \
                 restart or remove the unreachable nodes first"
            ),
            Self::WrongCluster { from } => write!(
                f,
                "ignored a message from {from}, which belongs to another cluster; check its storage and its addresses"
            ),
            Self::EmptyStorage { reported_by } => write!(
                f,
                "this node has lost its state: its storage is empty, but {reported_by} has it as a voter; start it \
                 from its own storage, or remove it from the cluster, start it, and add it again"
            ),
            Self::OutdatedStorage { reported_by } => write!(
                f,
                "this node has lost its state: its storage is older than what {reported_by} has seen of it; start it \
                 from its latest storage, or remove it from the cluster, start it empty, and add it again"
            ),
        }
    }
}

impl core::error::Error for Error {}

impl From<Refused> for Error {
    fn from(Refused::NotLeader { hint }: Refused) -> Self {
        Self::NotLeader { hint }
    }
}

impl fmt::Display for MembershipError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Error::from(*self).fmt(f)
    }
}

impl core::error::Error for MembershipError {}

impl From<MembershipError> for Error {
    fn from(reason: MembershipError) -> Self {
        match reason {
            MembershipError::NotLeader { hint } => Self::NotLeader { hint },
            MembershipError::TooEarly => Self::Busy,
            MembershipError::Behind(node) => Self::LearnerBehind(node),
            MembershipError::Impossible => Self::Invalid(
                "a configuration needs at least one voter, and a voter cannot also be a learner".into(),
            ),
        }
    }
}
