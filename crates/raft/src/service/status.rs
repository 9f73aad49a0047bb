//! A node's view of the cluster, for operators.

use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use crate::members::Members;
use crate::service::Raft;
use crate::service::identity::cluster_id::{ClusterId, ClusterName};
use crate::service::state_machine::StateMachine;
use crate::types::{Index, NodeId, Role, Term};

/// What a node knew at its latest event. `Display` gives a line for the node, and one for each follower.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// This node.
    pub id: NodeId,
    /// Its cluster, if that has an ID.
    pub cluster: Option<ClusterId>,
    /// Whether this node is empty, and waits to found a cluster or to be added to one.
    pub is_empty: bool,
    /// Its role. A learner is a follower.
    pub role: Role,
    /// Its term.
    pub term: Term,
    /// The leader that it knows of.
    pub leader: Option<NodeId>,
    /// The latest configuration in its log.
    pub members: Members,
    /// The last index that it knows to be committed. All of those entries are applied.
    pub commit_index: Index,
    /// The last index of its log.
    pub last_index: Index,
    /// The term of the entry at `last_index`. Of two logs, the later one has the higher `(last_term, last_index)`
    /// (§5.4.1), and may be the shorter one.
    pub last_term: Term,
    /// The last index that its snapshot covers.
    pub snapshot_index: Index,
    /// For how long a background snapshot has been in progress. If this keeps growing, its task hangs or is not run.
    pub snapshot_pending_for: Option<Duration>,
    /// The size of its log, as [`max_log_bytes`](crate::service::Builder::max_log_bytes) counts it.
    pub log_bytes: u64,
    /// The size of the entries after `commit_index`.
    pub uncommitted_bytes: u64,
    /// The other members. Only a leader knows their progress, so on other nodes this is empty.
    pub followers: Vec<FollowerStatus>,
}

/// What a leader knows of another member.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FollowerStatus {
    /// The member.
    pub id: NodeId,
    /// The last index that it has acknowledged to this leader.
    pub match_index: Index,
    /// Whether it has acknowledged something to this leader, and has replied within the max election timeout.
    pub is_reachable: bool,
    /// Whether it is a voter that has restarted with an empty storage. It must be removed, and can then be added again.
    pub has_lost_state: bool,
    /// The time since its last reply, or since this leader was elected or added it.
    pub silent_for: Duration,
    /// If it is receiving a snapshot, the number of chunks that it has, and the total.
    pub snapshot_chunks: Option<(u32, u32)>,
}

impl<M: StateMachine, S> Raft<M, S> {
    /// This node's view of the cluster. It is local, so it is available without a quorum, and may be stale.
    pub fn status(&self) -> Status {
        let (node, log_sizes) = (&self.node, &self.driver.log_sizes);
        Status {
            id: self.id(),
            cluster: self.cluster(),
            is_empty: self.is_empty(),
            role: node.role(),
            term: node.current_term(),
            leader: self.leader(),
            members: *self.members(),
            commit_index: node.commit_index(),
            last_index: node.log().last_index(),
            last_term: node.log().last_term(),
            snapshot_index: node.log().snapshot().last_index,
            snapshot_pending_for: self
                .background_snapshot
                .as_ref()
                .map(|snapshot| Duration::from_nanos(self.driver.timers.now - snapshot.started_at)),
            log_bytes: log_sizes.bytes_after(0),
            uncommitted_bytes: log_sizes.bytes_after(node.commit_index()),
            followers: self
                .members()
                .all_nodes()
                .iter()
                .filter_map(|peer| self.follower_status(peer))
                .collect(),
        }
    }

    fn follower_status(&self, id: NodeId) -> Option<FollowerStatus> {
        let match_index = self.node.progress(id)?.match_index;
        let transfer = self.node.snapshot_transfers.sent_to(id);
        let transfer =
            transfer.filter(|transfer| transfer.arrived > 0 && transfer.snapshot.last_index > match_index);
        let snapshot_chunks = transfer
            .map(|transfer| (transfer.arrived, self.driver.snapshots.count_chunks(&transfer.snapshot)));
        let has_lost_state = self.monitor.lost_voters.contains(id) && self.members().is_voter(id);
        Some(FollowerStatus {
            id,
            match_index,
            // A new leader gives every member a timeout to reply, which is no evidence that it is running.
            is_reachable: self.is_in_contact(id)
                && (match_index > 0 || snapshot_chunks.is_some())
                && !has_lost_state,
            has_lost_state,
            silent_for: Duration::from_nanos(self.node.silence_of(id)?),
            snapshot_chunks,
        })
    }

    /// Returns false if this leader has waited a max election timeout for a reply from `peer`.
    pub(super) fn is_in_contact(&self, peer: NodeId) -> bool {
        self.node.silence_of(peer).is_some_and(|silence| silence < self.node.features.election_timeout_max)
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            id, term, commit_index, members, last_index, last_term, snapshot_index, log_bytes, ..
        } = self;
        match self.leader {
            _ if self.is_empty => return write!(f, "{id} is empty, and waits to be added to a cluster"),
            Some(leader) if leader == *id => write!(f, "leader {id}")?,
            Some(leader) => write!(f, "{id} follows {leader}")?,
            None => write!(f, "{id} knows no leader")?,
        }
        writeln!(f, ", term {term}, commit index {commit_index}, {members}")?;
        let cluster = ClusterName(self.cluster);
        write!(
            f,
            "  {cluster}, snapshot up to {snapshot_index}, log up to {last_index} of term {last_term} ({log_bytes} bytes)"
        )?;
        if let Some(duration) = self.snapshot_pending_for {
            write!(f, ", taking a snapshot for {duration:.1?}")?;
        }
        self.followers.iter().try_for_each(|follower| write!(f, "\n  {follower}"))
    }
}

impl fmt::Display for FollowerStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: acknowledged up to {}", self.id, self.match_index)?;
        if let Some((received, total)) = self.snapshot_chunks {
            write!(f, ", has {received} of {total} snapshot chunks")?;
        }
        if self.has_lost_state {
            f.write_str(", has LOST ITS STATE")?;
        }
        if self.is_reachable { Ok(()) } else { write!(f, ", UNREACHABLE for {:.1?}", self.silent_for) }
    }
}
