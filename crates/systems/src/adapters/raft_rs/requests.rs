//! Client requests and leadership transfers.
//!
//! Reads go through the log unless `read_index` is set. A node answers only the requests that it has received since
//! its start, as a server can answer only on its own connections.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::translate::{encode_command, to_raft_id, to_sim_id};
use raft::eraftpb::{Entry as LibraryEntry, Message};
use raft::{ReadState, StateRole};
use std::collections::BTreeSet;
use whitewater_check::types::{Command, Index, Nanos, NodeId};
use whitewater_sim::contract_types::{NotLeader, Transferred};
use whitewater_sim::effects::Effects;

#[derive(Debug, Default)]
pub(super) struct Requests {
    /// The node's ID and the time of its start. It marks the reads and the forwarded writes of this process.
    origin: Vec<u8>,
    /// The number of reads so far, which makes each context unique. Without it, the quorum's response to a client's
    /// earlier read could confirm the client's retry.
    read_count: u64,
    /// The reads that a quorum has confirmed, each waiting until its read index is applied.
    confirmed_reads: Vec<(Index, Command)>,
    /// With `guards`, the context of each read that a peer has forwarded to this node.
    forwarded_reads: BTreeSet<Vec<u8>>,
    /// The target of the leadership transfer in progress.
    transfer_target: Option<NodeId>,
}

impl Requests {
    pub(super) fn new(id: u64, now: Nanos) -> Self {
        let origin = [id, now].map(u64::to_le_bytes).concat();
        Self { origin, ..Self::default() }
    }

    pub(super) fn is_duplicate_read(&mut self, request: &Message) -> bool {
        request.entries.first().is_some_and(|read| !self.forwarded_reads.insert(read.data.to_vec()))
    }
}

impl Server {
    pub(super) fn handle_request(
        &mut self,
        command: Command,
        read_only: bool,
        effects: &mut Effects<'_, Self>,
    ) {
        if self.awaits_durable_term() {
            return effects.refuse(command, NotLeader { hint: None });
        }
        let raft = &self.node.raft;
        let is = self.options.is;
        let requests = &mut self.requests;
        let (is_leader, leader) = (raft.state == StateRole::Leader, to_sim_id(raft.leader_id));
        let is_read_index = read_only && is.read_index;
        let may_forward = leader.is_some() && if is_read_index { is.follower_reads } else { is.forward };
        if !is_leader && !may_forward {
            effects.refuse(command, NotLeader { hint: leader });
        } else if is_read_index {
            requests.read_count += 1;
            let context =
                [&encode_command(command), &requests.origin[..], &requests.read_count.to_le_bytes()];
            // A leader that has committed no entry in its term drops the read, and the client retries.
            self.node.read_index(context.concat());
        } else {
            let context = if is_leader { Vec::new() } else { requests.origin.clone() };
            if self.node.propose(context, encode_command(command)).is_err() {
                effects.refuse(command, NotLeader { hint: None });
            }
        }
    }

    /// Whether the client of this entry waits here. An entry without a context is from the leader of its term.
    pub(super) fn has_proposed(&self, entry: &LibraryEntry) -> bool {
        let raft = &self.node.raft;
        match &entry.context[..] {
            [] => raft.state == StateRole::Leader && entry.term == raft.term,
            origin => origin == self.requests.origin,
        }
    }

    pub(super) fn confirm_reads(&mut self, states: Vec<ReadState>) {
        let Requests { origin, confirmed_reads, .. } = &mut self.requests;
        confirmed_reads.extend(states.into_iter().filter_map(|state| {
            let (word, rest) = state.request_ctx.split_first_chunk()?;
            let command = Command::from_word(u64::from_le_bytes(*word))?;
            rest.starts_with(origin).then_some((state.index, command))
        }));
    }

    /// Answers each confirmed read once the state machine has applied its read index.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects<'_, Self>) {
        let is_applied = |(read_index, _): &mut (Index, Command)| *read_index <= self.pipeline.applied;
        for (_, command) in self.requests.confirmed_reads.extract_if(.., is_applied) {
            effects.answer(command);
        }
    }

    pub(super) fn start_transfer(&mut self, transfer_target: NodeId, effects: &mut Effects<'_, Self>) {
        let (raft, target_id) = (&self.node.raft, to_raft_id(transfer_target));
        let is_eligible = self.options.is.any_transfer || raft.prs().conf().voters().contains(target_id);
        // The crate aborts the transfer in progress if it is asked for a transfer to the leader itself.
        let is_new = target_id != raft.id && raft.lead_transferee != Some(target_id);
        if raft.state == StateRole::Leader && is_eligible && is_new {
            self.node.transfer_leader(target_id);
        }
        if !is_new || self.node.raft.lead_transferee != Some(target_id) {
            return effects.transferred(transfer_target, Transferred::Refused);
        }
        if let Some(previous_target) = self.requests.transfer_target.replace(transfer_target) {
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
        match self.requests.transfer_target.take() {
            Some(target) if leader == Some(target) => effects.transfer_completed(target),
            Some(target) => effects.transferred(target, Transferred::GaveUp),
            None => {}
        }
    }
}
