//! Optional extensions to basic Raft, enabled through [`Node::start_with`](crate::node::Node::start_with).
//!
//! Everything is off by default. Some features depend on time. The node has no clock, so the driver tells it the time
//! with [`Node::set_clock`](crate::node::Node::set_clock) before it reports an event.

use alloc::vec::Vec;

use crate::members::NodeSet;
use crate::types::{Index, NodeId, Term};

/// A reading of the process clock. The driver chooses the unit, which must be the same everywhere.
pub type Time = u64;

/// The optional features, and the timeouts that they depend on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Features {
    /// PreVote (thesis §9.6): before starting a new term, a node checks that a majority would vote for
    /// it. This keeps a partitioned node from disrupting the cluster when it rejoins.
    pub pre_vote: bool,
    /// CheckQuorum: a leader steps down if it has not heard from a majority for the max election timeout
    /// (thesis §6.2). A node ignores vote requests if it has heard from a leader within the min
    /// election timeout (thesis §4.2.3).
    pub check_quorum: bool,
    /// Enables lease reads (thesis §6.4.1), which the leader serves locally while no other node can have
    /// been elected. The value is the max clock drift: how much faster the fastest clock may run than
    /// the slowest, in percent. `None` disables leases. Requires `check_quorum`, because leases rely
    /// on followers ignoring vote requests. For the same reason, **enable leases on all nodes or on none**.
    pub lease_drift: Option<u32>,
    /// The max number of unacknowledged entries per follower (thesis §10.2). If this and `max_bytes_in_flight` are 0,
    /// about four messages are in flight at most.
    pub max_in_flight: u64,
    /// Protects slow links and slow followers. Heartbeats repeat no data: a leader resends only what the follower's
    /// replies show to be missing. It compacts its log on time, but keeps in memory the entries that followers still need.
    /// A node that knows that it lacks committed entries starts no election.
    pub flow_control: bool,
    /// The size of unacknowledged entries from which a follower is sent no more. 0 means no limit. See
    /// [`Effects::log_bytes`](crate::effects::Effects::log_bytes).
    pub max_bytes_in_flight: u64,
    /// With `flow_control`, the max size of the entries that a leader keeps although its snapshot covers them.
    pub max_retained_bytes: u64,
    /// Enables membership changes (§6). A node that does not start as a voter knows no peers until a
    /// leader sends it the log. Enable `check_quorum` too: a removed node may not know of its removal, and
    /// then deposes one leader after another (thesis §4.2.3).
    ///
    /// **Never give an empty node an ID that the cluster has used before.** While it catches up, it passes through the
    /// configurations in which that ID is a voter, and can elect a leader that lacks committed entries. Only a
    /// node of the [service API](crate::service) can take an old ID.
    pub members: bool,
    /// Enables single-node changes (thesis §4.1): one voter is added or removed without joint consensus.
    pub single_changes: bool,
    /// A leader resends its log to a follower that has lost entries which it acknowledged in this term.
    /// Otherwise such a follower stays behind until the next election or snapshot.
    ///
    /// This restores replication, not safety. A wiped voter has forgotten its vote and its entries, so it can
    /// vote twice in a term or elect a leader that lacks committed entries, and automatic repair hides the
    /// loss from the operator. The safe procedure is to remove the node, and to add a learner with a **new ID**; see
    /// [`members`](Self::members).
    pub recover_wiped: bool,
    /// The min election timeout of the cluster.
    pub election_timeout_min: Time,
    /// The max election timeout of the cluster. A leadership transfer that takes longer is aborted.
    pub election_timeout_max: Time,
    /// Departures from the thesis that change only the timing. The simulator's presets use them.
    #[doc(hidden)]
    pub habits: Habits,
}

impl Features {
    /// Returns true if a leader needs to know when each peer last replied. With `members`, it promotes only
    /// learners that are in contact.
    #[inline]
    pub(crate) fn tracks_replies(&self) -> bool {
        self.check_quorum | self.flow_control | self.members
    }
}

/// Ways in which a node departs from the thesis. All are off by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Habits {
    /// A leader sends each entry at once, however many are in flight.
    pub pipelines: bool,
    /// A node has one background sync in progress at most, and the next one covers all entries that have
    /// arrived meanwhile. A follower syncs new entries in this way too, and keeps answering heartbeats.
    pub group_commit: bool,
    /// A leader sends only entries that its own disk holds.
    pub syncs_before_sending: bool,
    /// With CheckQuorum: a node ignores candidates until its own election timer has fired, however long its leader
    /// has been silent.
    pub sticky_leader: bool,
    /// A node starts elections even if a leader has told it of committed entries that it lacks.
    pub campaigns_when_behind: bool,
    /// With CheckQuorum: for how long a reply counts, in place of the max election timeout.
    pub quorum_timeout: Option<Time>,
    /// With CheckQuorum: a leader checks only once per `quorum_timeout`, so it steps down after one to two of them.
    /// The value shifts the times of these checks.
    pub quorum_check_phase: Option<Time>,
}

/// Entries that a follower has verified, but may acknowledge only once they are durable.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct OwedAcknowledgement {
    pub(crate) leader: NodeId,
    pub(crate) term: Term,
    pub(crate) match_index: Index,
}

/// A quorum-confirmed heartbeat round, from which a leader derives its lease (thesis §6.4.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Lease {
    /// When the leader sent the heartbeat round.
    pub asked_at: Time,
    /// When a majority had acknowledged the round.
    pub confirmed_at: Time,
    /// The shortest election timeout of the cluster.
    pub election_timeout_min: Time,
    /// How much faster the fastest clock of the cluster may run than the slowest, in percent.
    pub drift: u32,
    /// Whether the leader has attempted a leadership transfer in this term.
    pub transferred: bool,
}

/// When this node last heard from a leader and from each peer, by its own clock.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct LastContact {
    /// When this node last heard from a leader. The time is kept across term changes, because the
    /// leader's lease relies on this node ignoring vote requests.
    pub(crate) leader_contact_time: Option<Time>,
    /// Leader only: when each node last replied in the current term, in the order of `State::voters`.
    /// Each value starts as the time of the election.
    pub(crate) voter_reply_times: Vec<Time>,
}

impl LastContact {
    /// Marks all voters as just heard from. Called when the node wins an election.
    pub(crate) fn reset(&mut self, voter_count: usize, now: Time) {
        self.voter_reply_times.clear();
        self.voter_reply_times.resize(voter_count, now);
    }

    /// Records a reply from a voter in the current term.
    pub(crate) fn record(&mut self, member_slot: usize, now: Time) {
        if let Some(time) = self.voter_reply_times.get_mut(member_slot) {
            *time = now;
        }
    }
}

/// A leadership transfer whose outcome is not known yet. The old leader keeps tracking the transfer
/// after stepping down.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct LeadershipTransfer {
    pub(crate) to: NodeId,
    pub(crate) started_at: Time,
}

/// A learner's catch-up round (thesis §4.2.1); see `promotion.rs`.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct CatchUpRound {
    pub(crate) learner: NodeId,
    pub(crate) started_at: Time,
    /// The leader's commit index when the round started.
    pub(crate) target_index: Index,
    /// The number and the size of the committed entries that the learner was known to lack then.
    pub(crate) lag: (u64, u64),
    /// Whether the learner has reached the target within an election timeout.
    pub(crate) is_finished: bool,
}

/// What a log must reach to get this node's vote. The default requires nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RequiredLog {
    /// Where the leader's log ended when it admitted this node. An earlier node with the same ID may have acknowledged
    /// all of it, and may be a voter in its configurations. The service stores this position.
    pub(crate) at_admission: (Term, Index),
    /// With flow control, the highest index that a leader has reported as committed. A shorter log cannot win, and its
    /// new term would only void the data that is in flight on a slow link.
    pub(crate) commit_index: Index,
    /// The latest entry that is known to be committed. A longer log that ends in an earlier term cannot win either.
    pub(crate) committed_entry: (Term, Index),
}

/// How long a node waits for a slow message; see `slow_quorum.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SlowQuorum {
    /// How much longer than usual this node waits, for as long as its commit index is `commit_index`.
    pub(crate) extra_time: Time,
    pub(crate) commit_index: Index,
    /// The latest term in which this node has lacked entries of its leader, if that decides when it starts an election.
    pub(crate) lagging_term: Term,
}

/// An unconfirmed round that a later one has replaced. If a round trip takes longer than the heartbeat interval, only
/// such rounds renew the lease.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct LeaseRound {
    pub(crate) round: u64,
    pub(crate) sent_at: Time,
    pub(crate) confirmed_by: NodeSet,
}

/// A read that waits to be served.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct PendingRead {
    /// The driver's ID for it.
    pub(crate) token: u64,
    /// The heartbeat round that a majority must acknowledge first.
    pub(crate) round: u64,
    /// Whether a lease can take the place of that round.
    pub(crate) accepts_lease: bool,
}

/// A leader's pending reads, and the heartbeat rounds that confirm its leadership.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct ReadIndexState {
    pub(crate) pending_reads: Vec<PendingRead>,
    /// The sequence number of the latest heartbeat round. It is not reset when the term changes.
    pub(crate) round: u64,
    /// When the leader sent the latest heartbeat round.
    pub(crate) sent_at: Time,
    /// The nodes that have acknowledged the latest heartbeat round, starting with the leader itself.
    /// Empty if no round is in progress.
    pub(crate) confirmed_by: Vec<NodeId>,
    /// The last round that a majority has confirmed.
    pub(crate) confirmed_round: u64,
    /// The current lease, if leases are enabled.
    pub(crate) lease: Option<Lease>,
    /// Whether this leader has attempted a leadership transfer in its term.
    pub(crate) transfer_attempted: bool,
}

impl ReadIndexState {
    /// Invalidates leases for the rest of the term, because the transfer's TimeoutNow message may reach
    /// the target at any later time and start an election.
    pub(crate) fn on_transfer_start(&mut self) {
        self.transfer_attempted = true;
        self.lease.iter_mut().for_each(|lease| lease.transferred = true);
    }

    pub(crate) fn has_pending(&self) -> bool {
        !self.pending_reads.is_empty()
    }
}
