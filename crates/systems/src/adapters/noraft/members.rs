//! Changes of the members in noraft: joint consensus. Learners come and go without it.

use crate::adapters::noraft::{Server, ours};
use noraft::{ClusterConfig, LogEntry, Message, NodeId};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Nanos};
use whitewater_sim::effects::Effects;

impl Server {
    /// §6: a node that hears a leader ignores candidates, because they may have been removed. noraft leaves this to its user.
    /// The helper that it offers ([`noraft::Node::could_be_disruptive_request_vote`]) does not look at the time, so a node
    /// that does not know yet that it votes would stay with its first vote for ever.
    pub(super) fn ignores(&mut self, message: &Message, now: Nanos) -> bool {
        match message {
            Message::AppendEntriesCall { term, .. } if *term >= self.node.current_term() => {
                self.hears_until = now + self.patience;
                false
            }
            Message::RequestVoteCall { .. } => now < self.hears_until || self.node.role().is_leader(),
            Message::AppendEntriesCall { .. }
            | Message::AppendEntriesReply { .. }
            | Message::RequestVoteReply { .. } => false,
        }
    }

    /// Proposes the wanted members. While a change is under way, the crate refuses another one.
    pub(super) fn want(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        let now = self.node.config().clone();
        if shown(&now) != wanted {
            let voters = ids(wanted.voters);
            let is_joint = voters != now.voters;
            let mut next = ClusterConfig::new();
            next.non_voters = &ids(wanted.learners) - &now.voters;
            next.new_voters = if is_joint { voters } else { BTreeSet::new() };
            next.voters = now.voters;
            let position = self.node.propose_config(next);
            if position.is_invalid() {
                return effects.change_refused();
            }
            self.carry_out(&[], position.index.get(), effects);
        }
        self.wanted = Some(wanted);
        self.tell_members(effects);
    }

    /// Reports the wanted members when they are committed. Must be called after each step while some are wanted.
    pub(super) fn tell_members(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(wanted) = self.wanted else { return };
        let committed = self.node.log().get_position_and_config(self.node.commit_index());
        let is_settled = committed.is_some_and(|(_, config)| config == self.node.config());
        let is_done = shown(self.node.config()) == wanted && is_settled;
        if is_done {
            effects.members_changed(wanted);
        }
        if is_done || !self.node.role().is_leader() {
            self.wanted = None;
        }
    }
}

/// A configuration of noraft, as the world knows it. In a joint one, noraft calls the old voters `voters`.
pub(super) fn shown(config: &ClusterConfig) -> Membership {
    let set = |nodes: &BTreeSet<NodeId>| nodes.iter().fold(0, |set, node| set | ours(*node).bit());
    let learners = set(&config.non_voters);
    match config.is_joint_consensus() {
        true => Membership { voters: set(&config.new_voters), outgoing: set(&config.voters), learners },
        false => Membership { voters: set(&config.voters), outgoing: 0, learners },
    }
}

/// Reverses [`shown`].
pub(super) fn config_of(members: Membership) -> ClusterConfig {
    let mut config = ClusterConfig::new();
    let (voters, outgoing) = (ids(members.voters), ids(members.outgoing));
    config.non_voters = ids(members.learners);
    (config.voters, config.new_voters) =
        if members.is_joint() { (outgoing, voters) } else { (voters, outgoing) };
    config
}

fn ids(set: u64) -> BTreeSet<NodeId> {
    whitewater_scenario::text::nodes_of(set).map(|node| NodeId::new(node.0.into())).collect()
}

/// The command that stands for an entry of noraft in the world's log, if the entry is a configuration.
pub(super) fn command_in(entry: &LogEntry) -> Option<Command> {
    if let LogEntry::ClusterConfig(config) = entry { shown(config).to_command() } else { None }
}
