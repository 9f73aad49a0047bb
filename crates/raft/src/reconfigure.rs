//! Membership changes, by joint consensus (§6) or one voter at a time (thesis §4.1).
//!
//! If only one voter changes and single-node changes are enabled, the leader appends the new
//! configuration directly. Otherwise it appends a joint configuration, which needs majorities of both
//! the old and the new voters, and appends the new one when that is committed. A leader that removes
//! itself keeps leading until the removal is committed (thesis §4.2.2).

use alloc::vec::Vec;
use core::iter;

use crate::effects::{Effects, Record};
use crate::members::{IndexedMembers, Members, NodeSet};
use crate::node::Node;
use crate::quorum;
use crate::types::{Index, NodeId, Role, Snapshot};

/// Why a node rejected a membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MembershipError {
    /// Only the leader accepts membership changes.
    NotLeader {
        /// The leader of the current term, if this node knows it.
        hint: Option<NodeId>,
    },
    /// An earlier change is not committed, this leader has not committed an entry of its own yet, or a
    /// leadership transfer is in progress.
    TooEarly,
    /// This learner lacks committed entries or is unresponsive, so it cannot be promoted (thesis §4.2.1).
    Behind(NodeId),
    /// The configuration is invalid: it has no voters, a node is both voter and learner, or the driver
    /// cannot encode it as a command.
    Impossible,
}

impl<C: Clone> Node<C> {
    /// Starts a membership change to these voters and learners, and returns the index of its first entry.
    /// If they are already the members, returns the index of the current configuration. The change is
    /// complete when [`Node::committed_members`] returns them. If nothing was appended, that is only this node's view, and
    /// a later leader may have other members.
    ///
    /// **Never add an empty node under an ID that was used before**; see [`Features::members`](crate::features::Features::members).
    ///
    /// # Errors
    ///
    /// If this node cannot begin the change now; [`MembershipError`] says why.
    pub fn change_members(
        &mut self,
        voters: NodeSet,
        learners: NodeSet,
        out: &mut impl Effects<C>,
    ) -> Result<Index, MembershipError> {
        self.check_change(voters, learners, out)?;
        self.start_change(voters, learners, out)
    }

    /// Returns an error if a change to these members cannot start now.
    pub(crate) fn check_change(
        &mut self,
        voters: NodeSet,
        learners: NodeSet,
        out: &impl Effects<C>,
    ) -> Result<(), MembershipError> {
        if self.state.role != Role::Leader {
            return Err(MembershipError::NotLeader { hint: self.state.leader });
        }
        let current_members = self.state.members;
        if voters.is_empty() || voters.iter().any(|node| learners.contains(node)) {
            return Err(MembershipError::Impossible);
        }
        if current_members.voters == voters && current_members.learners == learners {
            return Ok(());
        }
        // thesis §3.10: the log must not grow during a transfer. Removing or demoting the target aborts it.
        let blocked_by_transfer = self.transfer.is_some_and(|transfer| voters.contains(transfer.to));
        if blocked_by_transfer || !(self.rules.may_change)(&self.state) {
            return Err(MembershipError::TooEarly);
        }
        // Promoting a lagging learner could stall commits until it catches up (thesis §4.2.1).
        let is_promoted = |node: &NodeId| current_members.learners.contains(*node);
        let lagging: NodeSet =
            voters.iter().filter(is_promoted).filter(|node| self.is_lagging(*node, out)).collect();
        // Start catch-up rounds, so that a later retry can succeed even under constant load.
        for learner in lagging.iter() {
            self.start_catch_up_round(learner, out);
        }
        lagging.iter().next().map_or(Ok(()), |learner| Err(MembershipError::Behind(learner)))
    }

    /// Starts a change that [`Node::check_change`] has accepted. The node must not have lost its leadership
    /// or started another change or a transfer since.
    pub(crate) fn start_change(
        &mut self,
        voters: NodeSet,
        learners: NodeSet,
        out: &mut impl Effects<C>,
    ) -> Result<Index, MembershipError> {
        let current_members = self.state.members;
        // A retried request succeeds without appending a second entry.
        if current_members.voters == voters && current_members.learners == learners {
            return Ok(self.state.members_since);
        }
        let is_added_or_removed =
            |node: &NodeId| current_members.voters.contains(*node) != voters.contains(*node);
        let changed_voter_count =
            current_members.voters.union(voters).iter().filter(is_added_or_removed).count();
        // If at most one voter changes, the old and new majorities always overlap (thesis §4.1).
        let skips_joint_consensus =
            changed_voter_count == 0 || changed_voter_count == 1 && self.features.single_changes;
        let outgoing_voters = if skips_joint_consensus { NodeSet::default() } else { current_members.voters };
        self.begin_step();
        let index = self.append_members(Members { voters, outgoing: outgoing_voters, learners }, out);
        // The membership change may be able to proceed to its next phase immediately.
        self.advance_membership_change(out);
        self.end_step();
        index.ok_or(MembershipError::Impossible)
    }

    /// Appends a configuration to the leader's log, activates it, and replicates it.
    fn append_members(&mut self, members: Members, out: &mut impl Effects<C>) -> Option<Index> {
        let command = out.command(&members)?;
        // Only a voter can take over, so removing or demoting the target aborts the transfer.
        if self.transfer.is_some_and(|transfer| !members.voters.contains(transfer.to)) {
            self.end_transfer(None, out);
        }
        let index = self.append(Some(command), out);
        // The configuration takes effect when it is appended, not when it is committed (§6).
        self.config_history.push(IndexedMembers { index, members });
        self.update_active_members();
        self.catch_up_rounds.clear();
        self.broadcast_append(out);
        self.restart_read_round(out);
        Some(index)
    }

    /// Takes the next step of a membership change as soon as it is allowed: the leader leaves the joint
    /// configuration, or steps down if it is no longer a voter.
    pub(crate) fn advance_membership_change(&mut self, out: &mut impl Effects<C>) {
        // With a planted bug, the active configuration can change without a log write (for example on
        // commit), so select it again.
        self.update_active_members();
        if self.state.role != Role::Leader {
            return;
        }
        self.update_catch_up_rounds(out);
        let members = self.state.members;
        // Leave the joint configuration only if no later configuration is in the log. Otherwise the final
        // configuration could be appended twice.
        let is_latest_config =
            self.config_history.all().last().is_some_and(|last| last.index == self.state.members_since);
        if is_latest_config && members.is_joint() && (self.rules.leaves_joint)(&self.state) {
            self.append_members(Members { outgoing: NodeSet::default(), ..members }, out);
        }
        // A removed leader steps down only once its removal is committed (thesis §4.2.2).
        if (self.rules.retires)(&self.state) {
            self.become_follower(self.state.current_term, None, out);
        }
    }

    /// Initializes the configuration from the snapshot, or from the initial members if there is none.
    pub(crate) fn init_members(
        &mut self,
        initial_members: Members,
        snapshot: &Snapshot,
        out: &impl Effects<C>,
    ) {
        if snapshot.last_index == 0 {
            self.config_history.set_oldest_config(IndexedMembers { index: 0, members: initial_members });
            self.load_members_from_log(1, out);
        } else {
            self.restore_members(snapshot, out);
        }
        self.rebuild_peers(self.state.members.all_nodes());
    }

    /// Resets the base configuration to the one that the driver stored with this snapshot.
    pub(crate) fn restore_members(&mut self, snapshot: &Snapshot, out: &impl Effects<C>) {
        let members = out.members_of(snapshot).unwrap_or_default();
        self.config_history.set_oldest_config(IndexedMembers { index: snapshot.last_index, members });
        self.load_members_from_log(snapshot.last_index.saturating_add(1), out);
    }

    /// Reloads the configurations from this index on, after those entries were appended or replaced.
    pub(crate) fn load_members_from_log(&mut self, from_index: Index, out: &impl Effects<C>) {
        // An uncommitted configuration can be overwritten, and the previous one then applies again (§6).
        if (self.rules.takes_back)(&self.state, from_index) {
            self.config_history.truncate(from_index);
        }
        for (index, entry) in (from_index..).zip(self.state.log.suffix(from_index)) {
            if let Some(members) = entry.command.as_ref().and_then(|command| out.members(command)) {
                self.config_history.push(IndexedMembers { index, members });
            }
        }
        self.update_active_members();
    }

    /// Takes a snapshot up to `last_index` that includes the configuration, and returns its identifier.
    /// Returns `None` if the configuration is unknown: a new node may apply entries before it has one.
    pub(crate) fn snapshot_with_members(
        &mut self,
        last_index: Index,
        out: &mut impl Effects<C>,
    ) -> Option<u64> {
        // Store the configuration as of the snapshot's last index. A later one may still be rolled back.
        let members = self.members_at(last_index)?;
        self.config_history.set_oldest_config(IndexedMembers { index: last_index, members });
        Some(out.snapshot_with(&members))
    }

    /// The configuration in effect at a log index, if the node knows it.
    pub(crate) fn members_at(&self, index: Index) -> Option<Members> {
        let config = self.config_history.configs_in_effect_from(index).first()?;
        Some(config.members).filter(|members| !members.voters.is_empty())
    }

    /// Compacts the log to a snapshot of an earlier applied index, which the driver has built meanwhile.
    pub(crate) fn compact_to(&mut self, snapshot: Snapshot, members: Members, out: &mut impl Effects<C>) {
        self.begin_step();
        self.config_history.set_oldest_config(IndexedMembers { index: snapshot.last_index, members });
        self.update_active_members();
        self.compact_log(snapshot, out);
        out.write(Record { hard_state: None, snapshot: Some(snapshot), suffix: None });
        self.end_step();
    }

    /// Switches the node to the configuration that it must use: under the paper's rules, the latest one
    /// in its log (§6).
    pub(crate) fn update_active_members(&mut self) {
        let IndexedMembers { index, members } = (self.rules.in_force)(&self.state, self.config_history.all());
        let is_rollback = index < self.state.members_since;
        self.state.members_since = index;
        if members != self.state.members {
            let mut peers = members.all_nodes();
            if is_rollback {
                peers = (self.rules.peers_after_rollback)(peers, self.state.members.all_nodes());
            }
            self.state.members = members;
            self.rebuild_peers(peers);
        }
    }

    /// Rebuilds the per-node state for the current configuration, keeping that of the remaining nodes.
    fn rebuild_peers(&mut self, peers: NodeSet) {
        let (members, state) = (self.state.members, &self.state);
        // The node list always includes this node, even if it is not a member.
        let nodes: Vec<NodeId> = peers.union(iter::once(state.id).collect()).iter().collect();
        let old_slots: Vec<Option<usize>> = nodes.iter().map(|node| state.slot(*node)).collect();
        let last_contact =
            |node: &NodeId| self.last_contact.voter_reply_times.get(state.slot(*node)?).copied();
        // New members start as recently heard from, so that CheckQuorum gives them time to reply.
        self.last_contact.voter_reply_times =
            nodes.iter().map(|node| last_contact(node).unwrap_or(self.now)).collect();
        self.snapshot_transfers.retain_receivers(|node| nodes.contains(&node));
        self.has_simple_quorum = !members.is_joint() && members.voters.len() == nodes.len();
        self.move_followers(&old_slots);
        self.state.voters = nodes;
        // The sorted node list was rebuilt, so this node's position in the list may have changed.
        self.own_member_slot = self.state.slot(self.state.id).unwrap_or(0);
    }

    /// Returns true if these nodes are a quorum. `quorum_size` maps a voter count to its quorum size.
    #[inline]
    pub(crate) fn is_quorum(&self, nodes: &[NodeId], quorum_size: fn(usize) -> usize) -> bool {
        if self.has_simple_quorum {
            return quorum::has_quorum(nodes, quorum_size(self.state.voters.len()));
        }
        // Learners do not count, and a joint configuration needs a quorum of both voter sets (§6).
        let count_votes = |voters: NodeSet| nodes.iter().filter(|node| voters.contains(**node)).count();
        self.voter_sets().all(|voters| count_votes(voters) >= quorum_size(voters.len()))
    }

    /// The voter sets that each need a quorum: two in a joint configuration, otherwise one (§6).
    pub(crate) fn voter_sets(&self) -> impl Iterator<Item = NodeSet> {
        let [voters, outgoing] = (self.rules.electorates)(&self.state.members);
        iter::once(voters).chain(Some(outgoing).filter(|voters| !voters.is_empty()))
    }

    /// The highest index replicated on a quorum of every voter set, and at least the commit index. Used
    /// when there are learners or the configuration is joint.
    #[inline(never)]
    pub(crate) fn joint_quorum_index(&self) -> Index {
        let state = &self.state;
        let quorum_indexes = self.voter_sets().map(|voters| {
            let nodes = state.voters.iter().zip(&state.progress).filter(|(node, _)| voters.contains(**node));
            let match_indexes = nodes.map(|(_, progress)| progress.match_index);
            quorum::quorum_index(match_indexes, (self.rules.commit_quorum)(voters.len()), state.commit_index)
        });
        quorum_indexes.min().unwrap_or(state.commit_index)
    }
}
