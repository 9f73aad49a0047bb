//! Shows the end of a stalled run: who is a member, and what the nodes that are behind did last.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::{is_sent, received_kind};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{AtEnd, Does, NeverSince};
use crate::why::facts::{Act, State, say};
use crate::why::format::{format_stacks, is_voter_in};
use crate::why::priority::Priority;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::{DiskState, RecordKind};

/// Further nodes that are behind are usually stuck in the same way.
const MAX_SHOWN_STUCK_NODES: usize = 2;

impl Explainer<'_> {
    /// Returns true if `node` is running at the end of the run, with a working disk and no backlog.
    pub(in crate::why) fn is_healthy_at_end(&self, node: NodeId) -> bool {
        let last_frame = self.recording.frames().len() - 1;
        self.recording.state(node, last_frame).up
            && self
                .recording
                .final_faults(node)
                .is_some_and(|faults| !faults.paused && faults.disk == DiskState::Works)
            && self.backlogged_since(node, last_frame).is_none()
    }

    /// Returns true if no partition blocks the messages between two nodes, in either direction, at the end of the run.
    pub(super) fn are_connected_at_end(&self, node: NodeId, other: NodeId) -> bool {
        let is_cut = |from: NodeId, to| {
            self.recording.final_faults(to).is_some_and(|faults| faults.unheard & from.bit() != 0)
        };
        !is_cut(node, other) && !is_cut(other, node)
    }

    /// A bitmask of the voters that could vote for `node` at the end of the run: they are running and connected to it, and their
    /// logs are not more up to date.
    pub(super) fn possible_voters_at_end(&self, node: NodeId) -> u64 {
        let end = self.recording.frames().len() - 1;
        let members = self.recording.state(node, end).members;
        let log_end = |node| self.last_log_ids_around_step(node, end)[1];
        let voters = self.node_ids().filter(|voter| {
            self.recording.state(*voter, end).up
                && is_voter_in(members, *voter)
                && self.are_connected_at_end(node, *voter)
                && log_end(*voter) <= log_end(node)
        });
        voters.fold(0, |node_mask, voter| node_mask | voter.bit())
    }

    /// Shows the last committed configuration, and each node that acts on another one after trace position `since_pos`.
    pub(super) fn report_members(&mut self, since_pos: usize, last_frame: FrameIndex) {
        let Some((index, committed)) = self.show_committed_config(last_frame) else { return };
        for node in self.node_ids() {
            let state = self.recording.state(node, last_frame);
            let is_member = committed.all_nodes() & node.bit() != 0;
            let is_active =
                self.records(since_pos, usize::MAX).any(|(_, record)| record.node == node && is_sent(record));
            // Once the cause is known, the views of the other nodes only distract.
            if !state.up || state.members == committed || !is_member && !is_active || self.has_blamed_step() {
                continue;
            }
            let status = if !is_member {
                "is not a member"
            } else if is_voter_in(committed, node) {
                "is a voter"
            } else {
                "is a learner"
            };
            let config = self.describe_config(node, state.members, last_frame);
            let contrast = match self.recording.last_log_id(node, last_frame).0 < index {
                true => "which it does not have; it",
                false => "but",
            };
            let text = say!("{node} {status} as of committed entry {index}, {contrast} uses {config}")
                .stating(AtEnd(node, State::Members(state.members)));
            self.add_step_line(Priority::STALLED_MEMBERSHIP, node, last_frame, "§6", text);
        }
    }

    /// Adds a line for the commit of the last configuration entry that any node has committed, and returns that entry.
    fn show_committed_config(&mut self, last_frame: FrameIndex) -> Option<(Index, Membership)> {
        let commit_index_of = |node: NodeId| self.recording.state(node, last_frame).commit_index;
        let owner = self.node_ids().max_by_key(|node| commit_index_of(*node))?;
        let (index, members) = self.latest_config(owner, commit_index_of(owner), last_frame)?;
        let (pos, commit) = self
            .records(0, usize::MAX)
            .find(|(_, record)| record.what == RecordKind::Committed && Index::from(record.b) >= index)?;
        let (node, step_pos) =
            (commit.node, self.recording.trace().step_start(commit.step).map_or(pos, |(pos, _)| pos));
        let text = say!("{node} commits entry {index} ({members}), the last configuration that is committed");
        self.add_line(
            Priority::STALLED_MEMBERSHIP,
            step_pos,
            "§6",
            (LineTopic::Commit, text.stating(Does(Act::Record(RecordKind::Committed)))),
        );
        Some((index, members))
    }

    /// Shows the last step and the final state of the members that have not applied what `leader` has committed.
    pub(super) fn report_stuck_nodes(&mut self, leader: NodeId, since_pos: usize, last_frame: FrameIndex) {
        let recording = self.recording;
        // Under load, every follower is a little behind. A stuck one lacks what was committed a while ago.
        let cutoff_time = recording.frames()[last_frame].time.saturating_sub(recording.election_timeout_max);
        let earlier_frame = recording.frames().partition_point(|frame| frame.time < cutoff_time);
        let commit_index = recording.state(leader, earlier_frame).commit_index;
        let stuck_nodes = self.peers(leader, last_frame).filter(|node| {
            let state = recording.state(*node, last_frame);
            state.up && state.last_applied < commit_index
        });
        for node in stuck_nodes.take(if self.has_blamed_step() { 1 } else { MAX_SHOWN_STUCK_NODES }) {
            self.failing_nodes |= node.bit();
            if let Some(start_pos) = self.last_record_pos(node, RecordKind::Started, since_pos, usize::MAX) {
                self.show_recovered_state(start_pos);
            }
            if !self.has_blamed_step() {
                self.show_last_message_from(leader, node);
            }
            let state = recording.state(node, last_frame);
            let text = say!(
                "{node} ends in term {} with commitIndex {} and lastApplied {}; its log {}",
                AtEnd(node, State::Term(state.term)),
                AtEnd(node, State::CommitIndex(state.commit_index)),
                AtEnd(node, State::LastApplied(state.last_applied)),
                AtEnd(node, State::LogEnd(recording.last_log_id(node, last_frame)))
            );
            self.add_step_line(Priority::STUCK_NODE, node, last_frame, "", (LineTopic::FinalState, text));
        }
    }

    /// Shows where the leader, a node that is behind, and the node that has been silent for longest are blocked.
    pub(in crate::why) fn show_stacks(&mut self) {
        let recording = self.recording;
        let end = recording.frames().len() - 1;
        let has_stacks =
            |node: &NodeId| recording.stacks.get(node.slot()).is_some_and(|stacks| !stacks.is_empty());
        let mut nodes = Vec::from_iter(self.node_ids().filter(has_stacks));
        nodes.sort_by_cached_key(|node| {
            self.records(0, usize::MAX)
                .rfind(|(_, record)| record.node == *node && is_sent(record))
                .map(|(pos, _)| pos)
        });
        let leader = nodes.iter().find(|node| recording.state(**node, end).role == Role::Leader);
        let behind = nodes.iter().find(|node| self.failing_nodes & node.bit() != 0);
        for &node in [leader, behind, nodes.first()].into_iter().flatten() {
            let text =
                format!("{node} reports at the end: {}", format_stacks(&recording.stacks[node.slot()]));
            self.add_step_line(Priority::STACKS, node, end, "", text);
        }
    }

    /// Shows the last message from `leader` that `node` handled, and its reply.
    fn show_last_message_from(&mut self, leader: NodeId, node: NodeId) {
        let last_message = self.records(0, usize::MAX).rfind(|(_, record)| {
            (record.node, record.peer) == (node, leader)
                && received_kind(record.what).is_some()
                && record.event().message().is_some()
        });
        let Some((pos, message)) =
            last_message.filter(|(_, message)| self.lines_of_step(message.step).next().is_none())
        else {
            return;
        };
        let reply = self
            .records(pos, usize::MAX)
            .find(|(_, record)| (record.node, record.peer) == (node, leader) && is_sent(record));
        let text = say!(
            "{node} receives {leader}'s {}, the last message from it",
            self.fields.format_message(message)
        );
        let text = match reply {
            Some((_, reply)) => {
                say!("{}, and then sends it {}", text, self.fields.format_message(reply))
            }
            None => {
                say!("{}, and sends it nothing more", text).stating(NeverSince(Act::SendsTo(leader), pos))
            }
        };
        self.add_line(Priority::STUCK_NODE, pos, "", (LineTopic::StepStart, text));
    }
}
