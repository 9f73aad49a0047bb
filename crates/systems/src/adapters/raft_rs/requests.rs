//! Client requests and leadership transfers.
//!
//! Reads go through the log unless the scenario sets `read_index`. A non-leader rejects writes
//! instead of letting the crate forward them to the leader.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::translate::{encode_command, to_raft_id, to_sim_id};
use raft::StateRole;
use whitewater_check::types::{Command, NodeId};
use whitewater_sim::contract_types::{NotLeader, Transferred};
use whitewater_sim::effects::Effects;

impl Server {
    pub(super) fn handle_request(
        &mut self,
        command: Command,
        read_only: bool,
        effects: &mut Effects<'_, Self>,
    ) {
        let raft = &self.node.raft;
        let (is_leader, leader) = (raft.state == StateRole::Leader, to_sim_id(raft.leader_id));
        if read_only && self.read_index && (is_leader || self.follower_reads && leader.is_some()) {
            // The context must be unique across nodes and restarts.
            self.read_count += 1;
            let mut context = encode_command(command);
            context
                .extend([raft.id, effects.clock(), self.read_count].into_iter().flat_map(u64::to_le_bytes));
            // A leader that has committed nothing in its term ignores this, and the client retries.
            self.node.read_index(context);
        } else if !is_leader {
            effects.refuse(command, NotLeader { hint: leader });
        } else if self.node.propose(Vec::new(), encode_command(command)).is_err() {
            effects.refuse(command, NotLeader { hint: None });
        }
    }

    /// Answers the confirmed reads whose index is applied.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects<'_, Self>) {
        let applied = self.node.raft.raft_log.applied;
        self.confirmed_reads.retain(|&(index, command)| {
            let is_applied = index <= applied;
            if is_applied {
                effects.answer(command);
            }
            !is_applied
        });
    }

    pub(super) fn start_transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        let (raft, target) = (&self.node.raft, to_raft_id(to));
        let is_eligible = target != raft.id && raft.prs().conf().voters().contains(target);
        if raft.state != StateRole::Leader || raft.lead_transferee == Some(target) || !is_eligible {
            return effects.transferred(to, Transferred::Refused);
        }
        self.node.transfer_leader(target);
        if let Some(previous_target) = self.transfer_target.replace(to) {
            effects.transferred(previous_target, Transferred::GaveUp);
        }
        self.process_ready(effects);
    }

    /// Reports a transfer's outcome once the next leader is known. Stepping down alone does not mean
    /// that the target won.
    pub(super) fn report_transfer(&mut self, effects: &mut Effects<'_, Self>) {
        let raft = &self.node.raft;
        let leader = to_sim_id(raft.leader_id);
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
