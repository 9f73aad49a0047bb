//! Explains why a leader wrongly believes that a follower holds entries that the follower lacks.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, is_sent};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use crate::why::window::is_at_edge;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Index, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::trace::{DiskState, RecordKind};

/// A step, at trace position `pos`, that has raised a leader's matchIndex for `peer` without an ack of the leader's term.
struct UnackedMatch {
    peer: NodeId,
    pos: usize,
    evidence: Evidence,
}

impl Explainer<'_> {
    /// If `leader`'s final matchIndex for `peer` is an index that the peer never acknowledged and never
    /// held, blames the step that set the matchIndex and returns true.
    pub(in crate::why) fn check_unacked_match_index(&mut self, leader: NodeId, peer: NodeId) -> bool {
        let recording = self.recording;
        let changes = recording.match_index_changes(leader, peer, FrameIndex::MAX);
        let Some(&(frame, index @ 1..)) = changes.last() else { return false };
        let Some((pos, event)) = recording.step_event(leader, frame) else { return false };
        let peer_held_index =
            recording.history(peer).first_frame_where(0, |state| state.last_index >= index).is_some();
        if peer_held_index || !self.are_acks_observable() || self.last_ack_pos(leader, peer, index).is_some()
        {
            return false;
        }
        let text = format!(
            "{leader} advances matchIndex for {peer} to {index}{}, although {peer} has not acked that index",
            self.describe_trigger(leader, frame)
        );
        self.blame_record(pos, "§5.3", text);
        let sends_to_peer = recording
            .trace()
            .step_records(event.step)
            .filter(|(_, record)| is_sent(record) && record.peer == peer);
        self.add_message_loss_lines(sends_to_peer.map(|(pos, _)| pos).collect());
        true
    }

    /// Looks for the cause of a commit of `index`, by `frame`, for which the `replicas` are too few. If a quorum of the
    /// leader's matchIndexes allowed it, the commit itself follows figure 2, so this blames the steps that set those
    /// without an ack. Returns the peers that they are for, or 0 if they do not explain the commit.
    pub(in crate::why) fn blame_unacked_matches(
        &mut self,
        leader: NodeId,
        index: Index,
        frame: FrameIndex,
        members: Membership,
        replicas: u64,
    ) -> u64 {
        let other_voters = nodes_in_mask((members.voters | members.outgoing) & !replicas);
        let matches = Vec::from_iter(
            other_voters.filter_map(|peer| self.find_unacked_match(leader, peer, index, frame)),
        );
        let peers = matches.iter().fold(0, |peers, unacked| peers | unacked.peer.bit());
        if self.is_quorum(QuorumKind::Commit, members, replicas)
            || !self.is_quorum(QuorumKind::Commit, members, replicas | peers)
        {
            return 0;
        }
        for UnackedMatch { peer, pos, evidence } in matches {
            if let Some((_, text)) = self.describe_index_violation(&[evidence], evidence.at) {
                self.blame_record(pos, "figure 2", (LineTopic::Log, text));
            }
            if let Statement::UnacknowledgedMatch { term, .. } = evidence.says {
                let mut acks = self.highest_acks_before(leader, term, pos + 1);
                acks.retain(|ack| ack.peer == peer);
                self.report_ack_below_index(leader, index, &acks, pos);
            }
        }
        peers
    }

    /// For a `peer` that has not acked `index`, finds the step since which its matchIndex has covered it, up to `frame`.
    fn find_unacked_match(
        &self,
        leader: NodeId,
        peer: NodeId,
        index: Index,
        frame: FrameIndex,
    ) -> Option<UnackedMatch> {
        let recording = self.recording;
        let covering_since = |frame| {
            let changes = recording.match_index_changes(leader, peer, frame).iter().rev();
            changes.take_while(|(_, match_index)| *match_index >= index).last()
        };
        // A leader that commits its own removal forgets its matchIndexes in the same step.
        let &(frame, index) = covering_since(frame).or_else(|| covering_since(frame.saturating_sub(1)))?;
        let (pos, event) =
            recording.step_event(leader, frame).filter(|(pos, _)| !is_at_edge(recording, *pos))?;
        let term = recording.state(leader, frame).term;
        let reply_term = Term::from(event.term);
        let is_ack = event.peer == peer
            && is_receipt_of(event, "AppendEntries reply")
            && is_positive_reply(event)
            && self.acked_index(pos) >= index;
        let says = match recording.entry(leader, index, frame) {
            // The peer has acked an index beyond the leader's log.
            _ if is_ack && reply_term == term => return None,
            Some(entry) if is_ack && reply_term < entry.term => {
                Statement::CountedStaleReply { peer, reply_term, index, entry_term: entry.term }
            }
            Some(_) | None => Statement::UnacknowledgedMatch { peer, term, index },
        };
        let at = At { time: event.time, step: event.step, node: leader };
        Some(UnackedMatch { peer, pos, evidence: Evidence { at, says } })
    }

    /// Returns the trace position at which `leader` last received an ack from `peer` that covers
    /// `index`.
    fn last_ack_pos(&self, leader: NodeId, peer: NodeId, index: Index) -> Option<usize> {
        let ack = self.records(0, usize::MAX).rfind(|(_, record)| {
            (record.node, record.peer) == (leader, peer)
                && is_receipt_of(record, "AppendEntries reply")
                && is_positive_reply(record)
                && self.fields.read(record).covers(index)
        });
        ack.map(|(pos, _)| pos)
    }

    /// If a committed configuration entry had removed `node` from the cluster before the node's disk
    /// was wiped, returns another node that holds the entry, and the entry's index.
    fn find_removal_before_wipe(&self, node: NodeId, wipe_pos: usize) -> Option<(NodeId, Index)> {
        let frame = self.recording.frame_before(wipe_pos);
        let commit_index_of = |log_owner| self.recording.state(log_owner, frame).commit_index;
        let log_owner = self.node_ids().max_by_key(|log_owner| commit_index_of(*log_owner))?;
        let configs_newest_first = self.config_entries(log_owner, frame).into_iter().rev();
        let (index, _) = configs_newest_first.take_while(|(_, members)| !is_member(*members, node)).last()?;
        (index <= commit_index_of(log_owner)).then_some((log_owner, index))
    }

    /// Returns true if `node` had been removed from the cluster when its disk was wiped, which counts
    /// as replacing the disk. If so, adds explanation lines for the removal, the wipe, and the
    /// configuration entry that added the node back.
    pub(in crate::why) fn report_replaced_disk(&mut self, node: NodeId, wipe_pos: usize) -> bool {
        let Some((log_owner, removal_index)) = self.find_removal_before_wipe(node, wipe_pos) else {
            return false;
        };
        self.add_config_append_line(log_owner, removal_index, self.recording.frame_before(wipe_pos));
        let text = format!("{node}'s disk is replaced with an empty one while it is not a member");
        self.add_line(Priority::LOST_NODE_STATE, wipe_pos, "", (LineTopic::Crash, text));
        let last_frame = self.recording.frames().len() - 1;
        let rejoin_entry = self.node_ids().find_map(|log_owner| {
            let mut configs = self.config_entries(log_owner, last_frame).into_iter();
            Some((
                log_owner,
                configs.find(|(index, members)| *index > removal_index && is_member(*members, node))?.0,
            ))
        });
        rejoin_entry
            .into_iter()
            .for_each(|(log_owner, index)| self.add_config_append_line(log_owner, index, last_frame));
        true
    }

    /// Explains a leader that still trusts an ack that `peer` sent before its disk was replaced. Blames
    /// the leader if the ack had arrived before the leader added the peer back to the cluster.
    pub(in crate::why) fn check_ack_from_replaced_disk(
        &mut self,
        leader: NodeId,
        peer: NodeId,
        index: Index,
        last_frame: FrameIndex,
    ) {
        let recording = self.recording;
        let Some(ack_pos) = self.last_ack_pos(leader, peer, index) else { return };
        let send_pos = recording.trace().send_pos(ack_pos).unwrap_or(ack_pos);
        let wipe_pos = self.last_record_pos(peer, RecordKind::Disk(DiskState::Wiped), send_pos, usize::MAX);
        let Some(wipe_pos) = wipe_pos.filter(|wipe_pos| self.report_replaced_disk(peer, *wipe_pos)) else {
            return;
        };
        let member_since = recording.history(leader).state_matches_since(last_frame, |state| {
            state.role == Role::Leader && is_member(state.members, peer)
        });
        let rejoin_frame = member_since
            .and_then(|member_since| self.step_end_frames(leader).find(|frame| *frame >= member_since));
        let Some(rejoin_frame) =
            rejoin_frame.filter(|rejoin_frame| recording.trace_len(*rejoin_frame) > wipe_pos)
        else {
            return;
        };
        if ack_pos < recording.trace_len(rejoin_frame) {
            let text = format!("{leader} adds {peer} again, but still relies on an ack from its old disk");
            self.blame_step(leader, rejoin_frame, "§5.3", text);
        } else {
            let text = format!(
                "{leader} receives {peer}'s {}, sent before its disk was replaced",
                self.fields.format_message(self.record_at(ack_pos))
            );
            self.add_line(Priority::LOST_NODE_STATE, ack_pos, "", (LineTopic::StepStart, text));
        }
    }
}

fn is_member(members: Membership, node: NodeId) -> bool {
    members.all_nodes() & node.bit() != 0
}
