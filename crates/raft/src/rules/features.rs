//! The extensible table of decisions. [`Rules`](super::Rules) cannot gain fields, so new decisions go here.

use core::fmt;

use crate::features::Time;
use crate::members::{Members, NodeSet};
use crate::state::State;
use crate::types::{NodeId, Role};

/// Further decisions about reads, pre-votes, snapshots and membership. Copy [`FeatureRules::THESIS`], replace
/// a field, and pass the result to [`Node::set_feature_rules`](crate::node::Node::set_feature_rules).
#[non_exhaustive]
pub struct FeatureRules<C> {
    /// Returns true if the node's heartbeat reply counts toward a read quorum of the given voters.
    pub counts_for_reads: fn(&Members, NodeSet, NodeId) -> bool,
    /// Returns the start of a heartbeat round that began at the first time and is resent at the second.
    pub round_start: fn(Time, Time) -> Time,
    /// Returns true if a node that has requested pre-votes still counts the replies.
    pub awaits_pre_votes: fn(&State<C>) -> bool,
    /// Returns true if the change to the node's current configuration is complete.
    pub change_is_complete: fn(&State<C>) -> bool,
    /// For how many heartbeats after a follower's last reply the leader keeps the snapshot that it is sending,
    /// and the entries after it.
    pub snapshot_patience: u32,
}

impl<C> FeatureRules<C> {
    /// The decisions of Ongaro's thesis.
    pub const THESIS: Self =
        Self { counts_for_reads, round_start, awaits_pre_votes, change_is_complete, snapshot_patience: 10 };
}

// A derive would require `C: Copy`.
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

/// thesis §6.4: a read quorum must intersect every election quorum, so only voters count.
fn counts_for_reads(_members: &Members, voters: NodeSet, node: NodeId) -> bool {
    voters.contains(node)
}

/// thesis §6.4.1: a reply may answer any copy of the heartbeat, so the lease starts with the first.
fn round_start(first_sent: Time, _resent: Time) -> Time {
    first_sent
}

/// thesis §9.6: hearing a leader ends the pre-vote, because the leader's lease may now depend on this node.
fn awaits_pre_votes<C>(state: &State<C>) -> bool {
    state.role == Role::Follower && state.leader.is_none()
}

/// thesis §4.1: until the final configuration is committed, a new leader may overwrite it.
fn change_is_complete<C>(state: &State<C>) -> bool {
    state.members_since <= state.commit_index && !state.members.is_joint()
}
