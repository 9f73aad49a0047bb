//! What a node hands back to the service.

use alloc::boxed::Box;
use core::fmt;

use crate::members::{Members, NodeSet};
use crate::service::envelope::Envelope;
use crate::service::error::Error;
use crate::service::identity::cluster_id::{ClusterId, ClusterName};
use crate::service::task::Task;
use crate::types::{Index, NodeId, Term};

/// Identifies an accepted request until the node restarts. Each one ends with exactly one [`Output`], unless the node
/// stops first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub(super) u64);

/// An output of [`Raft::poll`](crate::service::Raft::poll). `C` is the type of commands, and `R` that of their results.
#[derive(Debug)]
#[non_exhaustive]
pub enum Output<C, R> {
    /// Deliver this to [`Raft::receive`](crate::service::Raft::receive) on the node [`Envelope::to`]. Drop it if
    /// you know no such node.
    Send(Envelope<C>),
    /// A proposed command was committed and applied.
    Applied {
        /// What [`Raft::propose`](crate::service::Raft::propose) returned.
        request: RequestId,
        /// The log index of the command.
        index: Index,
        /// What the state machine returned.
        result: R,
    },
    /// A read can be served from [`Raft::state_machine`](crate::service::Raft::state_machine), now or later.
    Readable {
        /// What [`Raft::read`](crate::service::Raft::read) returned.
        request: RequestId,
    },
    /// A membership change or a leadership transfer is complete.
    Done {
        /// What the call returned that started it.
        request: RequestId,
    },
    /// A request has failed, or its outcome is [unknown](Error::OutcomeUnknown).
    Failed {
        /// The ID of the request that failed.
        request: RequestId,
        /// The reason, which is never fatal.
        error: Error,
    },
    /// Work for another thread. It occurs only with [snapshot files](crate::service::Storage::snapshot_files).
    Task(Task),
    /// Something for the log.
    Event(Event),
}

/// A change that an operator may want to know of. `Display` gives a line for a log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// This node has founded a cluster or has been admitted to one, which may have no ID.
    Joined(Option<ClusterId>),
    /// This node has become a candidate in this term.
    ElectionStarted(Term),
    /// This node knows the leader of this term, which may be itself.
    LeaderElected(Term, NodeId),
    /// This node no longer follows this leader, or no longer leads.
    LeaderLost(NodeId),
    /// This node uses another configuration, which may not be committed yet.
    MembersChanged(Box<Members>),
    /// This leader has had no reply from a member for the max election timeout.
    PeerUnreachable(NodeId),
    /// An unreachable member has replied.
    PeerReachable(NodeId),
    /// A voter has restarted with an empty storage, and must stop.
    PeerLostState(NodeId),
    /// A snapshot up to this index has replaced the log. It was taken locally or received from the leader.
    SnapshotStored(Index),
    /// A snapshot from this leader had the wrong checksum, and will be sent again.
    SnapshotRejected(NodeId),
    /// A [`Task`] that writes a snapshot has panicked, or it or its result was dropped. The snapshot starts again.
    SnapshotTaskLost,
    /// This node is empty and no leader answers it, but this peer has it as a voter. Either this node has lost its
    /// state, or the peer's configuration is outdated. The node keeps waiting.
    ListedAsVoter(NodeId),
    /// This node is to [found a cluster](crate::service::Raft::bootstrap), but these founders have not answered, or the first
    /// of them has not founded it. The node keeps waiting.
    AwaitsFounders(NodeSet),
    /// This node founds no cluster, because it has heard of one or is configured for one. It waits to be admitted.
    ClusterExists,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Joined(cluster) => write!(f, "joined {}", ClusterName(*cluster)),
            Self::ElectionStarted(term) => write!(f, "started an election in term {term}"),
            Self::LeaderElected(term, leader) => write!(f, "{leader} is the leader in term {term}"),
            Self::LeaderLost(leader) => write!(f, "has no leader; the last one was {leader}"),
            Self::MembersChanged(members) => write!(f, "the configuration is now {members}"),
            Self::PeerUnreachable(peer) => write!(f, "{peer} is unreachable"),
            Self::PeerReachable(peer) => write!(f, "{peer} is reachable again"),
            Self::PeerLostState(peer) => {
                write!(f, "voter {peer} has lost its state and must stop; remove it, then add it again")
            }
            Self::SnapshotStored(index) => write!(f, "stored a snapshot up to index {index}"),
            Self::SnapshotRejected(leader) => write!(f, "a snapshot from {leader} had the wrong checksum"),
            Self::SnapshotTaskLost => {
                f.write_str("a snapshot task panicked or was dropped; starting another")
            }
            Self::AwaitsFounders(founders) => write!(
                f,
                "cannot found a cluster without {founders}; every founder must run, and be given the same founders"
            ),
            Self::ClusterExists => {
                f.write_str("a cluster exists, so this node founds none; waiting to be admitted")
            }
            Self::ListedAsVoter(peer) => write!(
                f,
                "its storage is empty, but {peer} has it as a voter, and no leader answers; unless this node was \
                 removed, it has lost its state; waiting for a leader"
            ),
        }
    }
}
