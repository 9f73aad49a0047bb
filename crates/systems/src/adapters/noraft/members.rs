//! Membership changes in noraft. Voters change through joint consensus; learners change directly.

use crate::adapters::noraft::{Server, to_sim_id};
use noraft::{ClusterConfig, LogEntry, Message, NodeId};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Nanos};
use whitewater_sim::effects::Effects;

impl Server {
    /// §6: a node with an active leader ignores RequestVote, because the candidate may have been
    /// removed. noraft leaves this to the application. Its helper
    /// ([`noraft::Node::could_be_disruptive_request_vote`]) ignores time, so a node that does not yet
    /// know that it is a voter would keep its first vote forever.
    pub(super) fn should_ignore(&mut self, message: &Message, now: Nanos) -> bool {
        match message {
            Message::AppendEntriesCall { term, .. } if *term >= self.node.current_term() => {
                self.leader_active_until = now + self.min_election_timeout;
                false
            }
            Message::RequestVoteCall { .. } => now < self.leader_active_until || self.node.role().is_leader(),
            Message::AppendEntriesCall { .. }
            | Message::AppendEntriesReply { .. }
            | Message::RequestVoteReply { .. } => false,
        }
    }

    /// Proposes the target membership. noraft rejects it while another change is in progress.
    pub(super) fn propose_membership(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let current = self.node.config().clone();
        if to_membership(&current) != target {
            let voters = node_ids(target.voters);
            let is_joint = voters != current.voters;
            let mut next = ClusterConfig::new();
            next.non_voters = &node_ids(target.learners) - &current.voters;
            next.new_voters = if is_joint { voters } else { BTreeSet::new() };
            next.voters = current.voters;
            let position = self.node.propose_config(next);
            if position.is_invalid() {
                return effects.change_refused();
            }
            self.process_actions(&[], position.index.get(), effects);
        }
        self.pending_membership = Some(target);
        self.report_membership_change(effects);
    }

    /// Reports the pending membership change once it is committed. Call after every step while a
    /// change is pending.
    pub(super) fn report_membership_change(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(target) = self.pending_membership else { return };
        let committed = self.node.log().get_position_and_config(self.node.commit_index());
        let is_committed = committed.is_some_and(|(_, config)| config == self.node.config());
        let is_done = to_membership(self.node.config()) == target && is_committed;
        if is_done {
            effects.members_changed(target);
        }
        if is_done || !self.node.role().is_leader() {
            self.pending_membership = None;
        }
    }
}

/// Converts a noraft configuration to the simulator's type. In a joint configuration, noraft's
/// `voters` are the outgoing voters.
pub(super) fn to_membership(config: &ClusterConfig) -> Membership {
    let to_bitmask = |nodes: &BTreeSet<NodeId>| {
        nodes.iter().fold(0, |to_bitmask, node| to_bitmask | to_sim_id(*node).bit())
    };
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
    let (voters, outgoing) = (node_ids(members.voters), node_ids(members.outgoing));
    config.non_voters = node_ids(members.learners);
    (config.voters, config.new_voters) =
        if members.is_joint() { (outgoing, voters) } else { (voters, outgoing) };
    config
}

fn node_ids(mask: u64) -> BTreeSet<NodeId> {
    whitewater_scenario::text::nodes_in_mask(mask).map(|node| NodeId::new(node.0.into())).collect()
}

/// Encodes a configuration entry as a command for the simulator's log; `None` for other entries.
pub(super) fn membership_command(entry: &LogEntry) -> Option<Command> {
    if let LogEntry::ClusterConfig(config) = entry { to_membership(config).to_command() } else { None }
}
