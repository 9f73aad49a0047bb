//! Client requests and leadership transfers.
//!
//! Reads go through the log unless the scenario sets `read_index`. A node that is not leader refuses writes,
//! which the crate would forward to the leader.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::translate::{data, ours, theirs};
use raft::StateRole;
use whitewater_check::types::{Command, NodeId};
use whitewater_sim::effects::Effects;
use whitewater_sim::words::{NotLeader, Transferred};

impl Server {
    pub(super) fn request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        let raft = &self.node.raft;
        let (leads, leader) = (raft.state == StateRole::Leader, ours(raft.leader_id));
        if read_only && self.read_index && (leads || self.follower_reads && leader.is_some()) {
            // The context must be unique across nodes and restarts.
            self.asked += 1;
            let mut context = data(command);
            context.extend([raft.id, effects.clock(), self.asked].into_iter().flat_map(u64::to_le_bytes));
            // A leader that has committed nothing in its term ignores this, and the client retries.
            self.node.read_index(context);
        } else if !leads {
            effects.refuse(command, NotLeader { hint: leader });
        } else if self.node.propose(Vec::new(), data(command)).is_err() {
            effects.refuse(command, NotLeader { hint: None });
        }
    }

    /// Answers the confirmed reads whose index is applied.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects<'_, Self>) {
        let applied = self.node.raft.raft_log.applied;
        self.reads.retain(|&(index, command)| {
            let is_due = index <= applied;
            if is_due {
                effects.answer(command);
            }
            !is_due
        });
    }

    pub(super) fn start_transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        let (raft, target) = (&self.node.raft, theirs(to));
        let is_eligible = target != raft.id && raft.prs().conf().voters().contains(target);
        if raft.state != StateRole::Leader || raft.lead_transferee == Some(target) || !is_eligible {
            return effects.transferred(to, Transferred::Refused);
        }
        self.node.transfer_leader(target);
        if let Some(other) = self.transfer_target.replace(to) {
            effects.transferred(other, Transferred::GaveUp);
        }
        self.carry_out(effects);
    }

    /// Waits until the node knows the next leader: stepping down does not mean that the target won.
    pub(super) fn report_transfer(&mut self, effects: &mut Effects<'_, Self>) {
        let raft = &self.node.raft;
        let leader = ours(raft.leader_id);
        if raft.lead_transferee.is_some() || raft.state == StateRole::Follower && leader.is_none() {
            return;
        }
        match self.transfer_target.take() {
            Some(to) if leader == Some(to) => effects.transfer_completed(to),
            Some(to) => effects.transferred(to, Transferred::GaveUp),
            None => {}
        }
    }
}
