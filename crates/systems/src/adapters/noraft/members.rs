//! Membership changes in noraft. Voters change through joint consensus; learners change directly.

use crate::adapters::noraft::{Server, to_sim_id};
use noraft::{ClusterConfig, LogEntry, Message, NodeId};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Nanos};
use whitewater_sim::effects::Effects;

impl Server {
    /// Returns true for a non-voter's RequestVote that arrives while a leader is active, because the candidate
    /// may have been removed from the cluster (§6). Also tracks when the leader was last heard from.
    ///
    /// noraft leaves this check to the application. Its helper
    /// [`noraft::Node::could_be_disruptive_request_vote`] ignores time, so a node that does not yet
    /// know that it is a voter would keep its first vote forever.
    pub(super) fn should_ignore_vote_request(&mut self, message: &Message, now: Nanos) -> bool {
        match message {
            Message::AppendEntriesCall { term, .. } if *term >= self.node.current_term() => {
                self.leader_active_until = now + self.min_election_timeout;
                false
            }
            // noraft has no CheckQuorum, so only a voter's request can depose a leader that has lost its quorum.
            Message::RequestVoteCall { from, .. }
                if self.node.config().voters.contains(from)
                    || self.node.config().new_voters.contains(from) =>
            {
                false
            }
            Message::RequestVoteCall { .. } => now < self.leader_active_until || self.node.role().is_leader(),
            Message::AppendEntriesCall { .. }
            | Message::AppendEntriesReply { .. }
            | Message::RequestVoteReply { .. } => false,
        }
    }

    /// Proposes a membership change. noraft rejects the proposal while another one is in progress.
    pub(super) fn propose_membership(&mut self, target_members: Membership, effects: &mut Effects<'_, Self>) {
        let current_config = self.node.config().clone();
        if to_membership(&current_config) != target_members {
            let voters = to_node_ids(target_members.voters);
            let is_joint = voters != current_config.voters;
            let mut next_config = ClusterConfig::new();
            next_config.non_voters = &to_node_ids(target_members.learners) - &current_config.voters;
            next_config.new_voters = if is_joint { voters } else { BTreeSet::new() };
            next_config.voters = current_config.voters;
            let position = self.node.propose_config(next_config);
            if position.is_invalid() {
                return effects.change_refused();
            }
            self.process_actions(&[], position.index.get(), effects);
        }
        self.pending_membership = Some(target_members);
        self.report_membership_change(effects);
    }

    /// Reports the pending membership change once it is committed. Call after every step while a
    /// change is pending.
    pub(super) fn report_membership_change(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(target_members) = self.pending_membership else { return };
        let committed_config = self.node.log().get_position_and_config(self.node.commit_index());
        let is_committed = committed_config.is_some_and(|(_, config)| config == self.node.config());
        let is_change_complete = to_membership(self.node.config()) == target_members && is_committed;
        if is_change_complete {
            effects.members_changed(target_members);
        }
        if is_change_complete || !self.node.role().is_leader() {
            self.pending_membership = None;
        }
    }
}

/// Converts a noraft configuration to the simulator's type. In a joint configuration, noraft's
/// `voters` are the outgoing voters.
pub(super) fn to_membership(config: &ClusterConfig) -> Membership {
    let to_bitmask =
        |nodes: &BTreeSet<NodeId>| nodes.iter().fold(0, |mask, node| mask | to_sim_id(*node).bit());
    let learners = to_bitmask(&config.non_voters);
    match config.is_joint_consensus() {
        true => Membership {
            voters: to_bitmask(&config.new_voters),
            outgoing: to_bitmask(&config.voters),
            learners,
        },
        false => Membership { voters: to_bitmask(&config.voters), outgoing: 0, learners },
    }
}

/// The inverse of [`to_membership`].
pub(super) fn to_cluster_config(members: Membership) -> ClusterConfig {
    let mut config = ClusterConfig::new();
    let (voters, outgoing) = (to_node_ids(members.voters), to_node_ids(members.outgoing));
    config.non_voters = to_node_ids(members.learners);
    (config.voters, config.new_voters) =
        if members.is_joint() { (outgoing, voters) } else { (voters, outgoing) };
    config
}

fn to_node_ids(mask: u64) -> BTreeSet<NodeId> {
    whitewater_scenario::text::nodes_in_mask(mask).map(|node| NodeId::new(node.0.into())).collect()
}

/// Encodes a configuration entry as a command for the simulator's log; `None` for other entries.
pub(super) fn membership_command(entry: &LogEntry) -> Option<Command> {
    if let LogEntry::ClusterConfig(config) = entry { to_membership(config).to_command() } else { None }
}
