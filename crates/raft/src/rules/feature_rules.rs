//! Rules that are not in [`Rules`](super::Rules), because adding a field there would break its API.

use core::fmt;

use super::membership::change_is_complete;
use super::pre_vote::awaits_pre_votes;
use super::reads::{counts_for_reads, round_start};
use crate::features::Time;
use crate::members::{Members, NodeSet};
use crate::state::State;
use crate::types::{Index, NodeId, Snapshot, Term};

/// Further decisions about reads, pre-votes, snapshots and membership. Copy [`FeatureRules::THESIS`], replace
/// a field, and pass the result to [`Node::set_feature_rules`](crate::node::Node::set_feature_rules).
#[non_exhaustive]
pub struct FeatureRules<C> {
    /// Returns true if the node's heartbeat reply counts toward a read quorum of the given voters.
    pub counts_for_reads: fn(&Members, NodeSet, NodeId) -> bool,
    /// Returns the time from which a lease is measured if its heartbeat was resent, given the times of
    /// the first and the latest send.
    pub round_start: fn(Time, Time) -> Time,
    /// Returns true if a node that has requested pre-votes still counts the replies.
    pub awaits_pre_votes: fn(&State<C>) -> bool,
    /// Returns true if the change to the node's current configuration is complete.
    pub change_is_complete: fn(&State<C>) -> bool,
    /// The snapshot timeout, in heartbeats: how long after a follower's last reply the leader keeps the
    /// snapshot that it is sending, and the entries after it.
    pub snapshot_patience: u32,
    /// With flow control: whether a heartbeat repeats the unacknowledged entries.
    #[doc(hidden)]
    pub heartbeat_repeats_entries: bool,
    /// With flow control: whether a heartbeat repeats the first unacknowledged chunk.
    #[doc(hidden)]
    pub heartbeat_repeats_chunk: bool,
    /// With flow control: returns true if a leader keeps entries for a follower, given whether that is catching up from
    /// a snapshot, and whether it has replied lately.
    #[doc(hidden)]
    pub retains_entries: fn(bool, bool) -> bool,
    /// Returns the nodes to which a node sends after its configuration was rolled back, given the members of the
    /// restored configuration, and those of the removed one.
    #[doc(hidden)]
    pub peers_after_rollback: fn(NodeSet, NodeSet) -> NodeSet,
    /// Returns the snapshot that a node sends to others after an install that kept the end of its log, given the
    /// installed snapshot and the one that it replaces.
    #[doc(hidden)]
    pub snapshot_after_install: fn(Snapshot, Snapshot) -> Snapshot,
    /// Returns true if a node may vote for a log that ends at the first position, given the position at which the
    /// leader's log ended when the node was admitted.
    #[doc(hidden)]
    pub may_vote_for: fn((Term, Index), (Term, Index)) -> bool,
    /// Returns true if a node starts an election only with a log for which it may vote, given whether this is a transfer.
    #[doc(hidden)]
    pub checks_own_log: fn(bool) -> bool,
    /// Whether a leader ignores the rejection of an index that its log does not have.
    #[doc(hidden)]
    pub ignores_rejections_beyond_log: bool,
    /// With flow control: whether a leader stops resending at every rejection once heartbeats may be overtaking its entries.
    #[doc(hidden)]
    pub waits_for_entries_in_flight: bool,
    /// With flow control: whether a node that knows of a committed entry requires its term, and not only its index.
    #[doc(hidden)]
    pub requires_committed_term: bool,
    /// With flow control: whether a follower that lacks entries waits longer after each election that it has started in vain.
    #[doc(hidden)]
    pub awaits_slow_leader: bool,
    /// Whether a learner that has finished a catch-up round is refused if it has fallen far behind since.
    #[doc(hidden)]
    pub limits_learner_lag: bool,
    /// Whether a node that starts no election still forgets its leader when its election timer fires.
    #[doc(hidden)]
    pub forgets_silent_leader: bool,
}

impl<C> FeatureRules<C> {
    /// The correct rules, as specified in Ongaro's thesis.
    pub const THESIS: Self = Self {
        counts_for_reads,
        round_start,
        awaits_pre_votes,
        change_is_complete,
        snapshot_patience: 10,
        heartbeat_repeats_entries: false,
        heartbeat_repeats_chunk: false,
        // A follower is silent for as long as it restores a snapshot.
        retains_entries: |is_catching_up, is_responsive| is_catching_up || is_responsive,
        peers_after_rollback: |restored, _| restored,
        snapshot_after_install: |installed, _| installed,
        // An earlier node with this ID may have acknowledged any entry of that log (§5.4.1).
        may_vote_for: |candidate_log, log_at_admission| candidate_log >= log_at_admission,
        // The leader has checked its target's log, but a late TimeoutNow can reach the target's replacement.
        checks_own_log: |_| true,
        ignores_rejections_beyond_log: true,
        waits_for_entries_in_flight: true,
        requires_committed_term: true,
        awaits_slow_leader: true,
        limits_learner_lag: true,
        forgets_silent_leader: true,
    };
}

// Written by hand, because a derive would require `C: Copy`.
impl<C> Clone for FeatureRules<C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<C> Copy for FeatureRules<C> {}

impl<C> fmt::Debug for FeatureRules<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FeatureRules").finish_non_exhaustive()
    }
}
