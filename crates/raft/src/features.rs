//! What production systems add to the paper's algorithm: settings for [`Node::start_with`](crate::node::Node::start_with).
//!
//! Everything is off by default. Some features depend on time. The node has no clock, so the driver tells it the time
//! with [`Node::set_clock`](crate::node::Node::set_clock) before it reports an event.

use alloc::vec::Vec;

use crate::members::NodeSet;
use crate::types::{Index, NodeId};

/// What the clock of the process shows. The unit is the driver's choice; it must be the same everywhere.
pub type Time = u64;

/// The features, with the durations that they need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Features {
    /// thesis §9.6: before a node starts a new term, it asks whether a majority would vote for it. So a node that was
    /// cut off does not disrupt the others when it comes back.
    pub pre_vote: bool,
    /// thesis §6.2: a leader that hears no majority for the longest election timeout steps down. §4.2.3: a node that has
    /// heard a leader within the shortest election timeout ignores candidates.
    pub check_quorum: bool,
    /// thesis §6.4.1: a leader answers reads without asking the others for as long as no other node can have been
    /// elected. This is how much faster the fastest clock of the cluster may run than the slowest, in percent. `None`
    /// switches leases off. Leases need `check_quorum`, because they depend on nodes that ignore candidates.
    pub lease_drift: Option<u32>,
    /// thesis §10.2: the largest number of entries that were sent to a follower and not acknowledged. 0 means no limit.
    pub max_in_flight: u64,
    /// §6: the cluster can change its members. A node that is not among the voters at its start knows nobody until a leader
    /// sends it a log. This needs `check_quorum`, because a node that was removed may not know it, and must not disrupt the
    /// others (thesis §4.2.3).
    pub members: bool,
    /// thesis §4.1: a change of one voter takes one entry, without a joint configuration.
    pub single_changes: bool,
    /// A leader resends its log to a follower that has lost entries which it acknowledged in this term.
    /// Otherwise such a follower stays behind until the next election or snapshot.
    ///
    /// This restores replication, not safety. A wiped voter has forgotten its vote and its entries, so it can
    /// vote twice in a term or elect a leader that lacks committed entries, and automatic repair hides the
    /// loss from the operator. The safe procedure is to remove the node and add it again as a learner.
    pub recover_wiped: bool,
    /// The shortest election timeout of the cluster.
    pub election_timeout_min: Time,
    /// The longest election timeout of the cluster. A transfer of leadership that takes longer is given up.
    pub election_timeout_max: Time,
}

/// The confirmation from which a leader derives a lease (thesis §6.4.1).
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Lease {
    /// When the leader asked whether it still leads.
    pub asked_at: Time,
    /// When the answer of a majority was complete.
    pub confirmed_at: Time,
    /// The shortest election timeout of the cluster.
    pub election_timeout_min: Time,
    /// How much faster the fastest clock of the cluster may run than the slowest, in percent.
    pub drift: u32,
    /// Whether the leader has tried to hand over in this term.
    pub transferred: bool,
}

/// When a node last heard from others, by its own clock.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Contact {
    /// When it last heard a leader. A node that has promised to ignore candidates keeps this promise in a newer term.
    pub(crate) leader: Option<Time>,
    /// Of a leader: when each voter last sent something in the present term, by slot. The time of the election if it has
    /// sent nothing yet.
    pub(crate) voters: Vec<Time>,
}

impl Contact {
    /// The node was elected, with the votes of a majority.
    pub(crate) fn elected(&mut self, voters: usize, now: Time) {
        self.voters.clear();
        self.voters.resize(voters, now);
    }

    /// A voter has sent something in the present term.
    pub(crate) fn heard(&mut self, slot: usize, now: Time) {
        if let Some(heard) = self.voters.get_mut(slot) {
            *heard = now;
        }
    }
}

/// A transfer whose outcome is not known yet. It outlasts the old leader's step-down.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Transfer {
    pub(crate) to: NodeId,
    pub(crate) since: Time,
}

/// A round of catching up (thesis §4.2.1), which starts when the leader refuses to promote a learner. Under
/// load a distant learner is always a little behind; finishing a round in time shows that it keeps up.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct PromotionRound {
    pub(crate) since: Time,
    /// The commit index at that time.
    pub(crate) goal: Index,
    /// The learners that reached the goal within an election timeout.
    pub(crate) finished: NodeSet,
}

/// The reads of a leader, and its confirmations.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Reads {
    /// The reads that wait, by the token of the driver, with the round that must confirm them.
    pub(crate) waiting: Vec<(u64, u64)>,
    /// The latest round. Rounds are counted over all terms of this node.
    pub(crate) round: u64,
    /// When the latest round was sent.
    pub(crate) sent_at: Time,
    /// The nodes that have confirmed the latest round, this one first. Empty if a majority has.
    pub(crate) confirmed_by: Vec<NodeId>,
    /// The last round that a majority has confirmed.
    pub(crate) confirmed: u64,
    /// The confirmation from which a lease follows, if leases are on.
    pub(crate) lease: Option<Lease>,
    /// Whether this leader has tried to hand over in its term.
    pub(crate) transferred: bool,
}

impl Reads {
    /// A transfer begins. The order to stand for election may arrive at any time in this term.
    pub(crate) fn transfer_begins(&mut self) {
        self.transferred = true;
        self.lease.iter_mut().for_each(|lease| lease.transferred = true);
    }

    /// Returns true if reads wait.
    pub(crate) fn wait(&self) -> bool {
        !self.waiting.is_empty()
    }
}
