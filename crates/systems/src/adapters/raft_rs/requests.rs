//! Client requests and leadership transfers.
//!
//! Reads go through the log unless the scenario sets the option `read_index=1`. A non-leader
//! rejects writes instead of letting raft-rs forward them to the leader.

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
        if read_only && self.uses_read_index && (is_leader || self.follower_reads && leader.is_some()) {
            // The ReadIndex request context must be unique across nodes and restarts.
            self.read_count += 1;
            let mut read_context = encode_command(command);
            read_context
                .extend([raft.id, effects.clock(), self.read_count].into_iter().flat_map(u64::to_le_bytes));
            // A leader that has committed no entry in its term drops the read, and the client retries.
            self.node.read_index(read_context);
        } else if !is_leader {
            effects.refuse(command, NotLeader { hint: leader });
        } else if self.node.propose(Vec::new(), encode_command(command)).is_err() {
            effects.refuse(command, NotLeader { hint: None });
        }
    }

    /// Answers each quorum-confirmed read once the state machine has applied its read index.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects<'_, Self>) {
        let last_applied = self.node.raft.raft_log.applied;
        self.confirmed_reads.retain(|&(read_index, command)| {
            let is_applied = read_index <= last_applied;
            if is_applied {
                effects.answer(command);
            }
            !is_applied
        });
    }

    pub(super) fn start_transfer(&mut self, transfer_target: NodeId, effects: &mut Effects<'_, Self>) {
        let (raft, target_id) = (&self.node.raft, to_raft_id(transfer_target));
        let is_other_voter = target_id != raft.id && raft.prs().conf().voters().contains(target_id);
        if raft.state != StateRole::Leader || raft.lead_transferee == Some(target_id) || !is_other_voter {
            return effects.transferred(transfer_target, Transferred::Refused);
        }
        self.node.transfer_leader(target_id);
        if let Some(previous_target) = self.transfer_target.replace(transfer_target) {
            effects.transferred(previous_target, Transferred::GaveUp);
        }
        self.process_ready(effects);
    }

    /// Reports the outcome of a leadership transfer once the next leader is known. The old leader
    /// stepping down does not prove that the transfer target won the election.
    pub(super) fn report_transfer_outcome(&mut self, effects: &mut Effects<'_, Self>) {
        let raft = &self.node.raft;
        let leader = to_sim_id(raft.leader_id);
        if raft.lead_transferee.is_some() || raft.state == StateRole::Follower && leader.is_none() {
            return;
        }
        match self.transfer_target.take() {
            Some(target) if leader == Some(target) => effects.transfer_completed(target),
            Some(target) => effects.transferred(target, Transferred::GaveUp),
            None => {}
        }
    }
}
