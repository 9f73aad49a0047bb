//! Explains a follower that keeps rejecting AppendEntries (§5.3), and determines whether the
//! follower or the leader is at fault.

use crate::recording::indexed_trace::{is_receipt_of, is_send_of, sent_kind};
use crate::text::format_number;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::facts::Fact::{After, Nth};
use crate::why::facts::{Act, State, say};
use crate::why::liveness::late_replies::timeout_clause;
use crate::why::priority::Priority;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// A leader counts as stuck once a follower has rejected the same log index this many times. A few
/// rejections are normal while the leader searches for the matching index.
const MIN_REJECTIONS_WHEN_STUCK: u32 = 20;

impl Explainer<'_> {
    /// For each follower and leader, counts the AppendEntries rejections since the follower last caught
    /// up, and checks whether the follower or the leader is at fault.
    pub(super) fn check_append_rejections(&mut self, since_pos: usize) {
        let mut rejections: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since_pos, usize::MAX) {
            let is_reply = record.what == RecordKind::Received(Kind::AppendEntriesReply);
            let follower_and_leader = (record.peer, record.node);
            if is_reply && record.granted() == Some(false) {
                rejections.entry(follower_and_leader).or_default().push(pos);
            } else if is_reply
                && rejections
                    .get(&follower_and_leader)
                    .is_some_and(|positions| self.has_caught_up(pos, positions[0]))
            {
                rejections.remove(&follower_and_leader);
            }
        }
        for ((node, leader), positions) in rejections.into_iter().filter(|(_, positions)| positions.len() > 1)
        {
            let Some(arrival_pos) = positions.last().copied() else { continue };
            let Some(send_pos) = self.recording.trace().send_pos(arrival_pos) else { continue };
            let step = self.recording.trace().records()[send_pos].step;
            let request = self.recording.trace().step_start(step);
            let rejected_append = request.and_then(|(pos, _)| self.append_received_at(pos));
            // Some systems answer InstallSnapshot with an AppendEntries reply.
            let is_snapshot = request.is_some_and(|(_, request)| is_receipt_of(request, "InstallSnapshot"));
            let request_name = if is_snapshot { "InstallSnapshot" } else { "AppendEntries" };
            let is_follower_blamed = rejected_append.is_some_and(|append| self.check_append_rules(&append));
            self.add_rejection_line(positions[0], send_pos, request_name);
            if !is_follower_blamed && !self.check_multiplying_retries(node, leader, &positions) {
                self.check_next_index_lowered(node, leader, &positions);
            }
        }
    }

    /// Adds a line for the rejection that is sent at trace position `send_pos`. It is counted from the one that arrived
    /// at `first_arrival_pos`, including those that the network lost.
    fn add_rejection_line(&mut self, first_arrival_pos: usize, send_pos: usize, request_name: &str) {
        let Record { node, peer: leader, step, .. } = *self.record_at(send_pos);
        let since = self.recording.trace().send_pos(first_arrival_pos).unwrap_or(send_pos).min(send_pos);
        let rejections = self.records(since, send_pos + 1).map(|(_, record)| record).filter(|record| {
            (record.node, record.peer, record.granted()) == (node, leader, Some(false))
                && is_send_of(record, "AppendEntries reply")
        });
        let count = BTreeSet::from_iter(rejections.map(|record| record.step)).len();
        let nth = Nth { nodes: node.bit(), act: Act::RejectsEntries(leader), since, count };
        let first_step = format_number(self.record_at(since).step);
        let mut text =
            say!("{node} rejects {leader}'s {request_name} ({} time since step {first_step})", nth);
        if let Some(frame) = self.finished_step_end(step, node) {
            let term = self.recording.state(node, frame).term;
            let request_term = self.recording.trace().step_start(step).map_or(0, |(_, request)| request.term);
            // The log plays no part in the rejection of an earlier term. A message without a term has 0.
            text = if (1..term).contains(&u64::from(request_term)) {
                say!("{}; it is in term {}, later than the request's", text, After(State::Term(term)))
            } else {
                let log_end = State::LogEnd(self.recording.last_log_id(node, frame));
                say!("{}; it is in term {} and its log {}", text, After(State::Term(term)), After(log_end))
            };
        }
        self.add_line(Priority::REPEATED_REJECTION, send_pos, "§5.3", (LineTopic::Log, text));
    }

    /// Returns true if the follower has caught up since a rejection: at trace position `reply_pos`, the
    /// follower holds the entry that ended the leader's log at position `rejection_pos`.
    fn has_caught_up(&self, reply_pos: usize, rejection_pos: usize) -> bool {
        let (recording, Record { node: leader, peer, .. }) = (self.recording, *self.record_at(reply_pos));
        let (index, term) = recording.last_log_id(leader, recording.frame_before(rejection_pos));
        index == 0 || recording.term_at(peer, index, recording.frame_before(reply_pos)) == Some(term)
    }

    /// The prevLogIndex of the request whose rejection arrives at trace position `pos`.
    fn rejected_index(&self, pos: usize) -> Option<Index> {
        let rejection = self.record_at(pos);
        match self.recording.trace().step_start(rejection.cause) {
            Some((_, request))
                if request.peer == rejection.node && is_receipt_of(request, "AppendEntries") =>
            {
                self.fields.read(request).prev_index()
            }
            // The follower replied in a later step, so only the reply itself can tell.
            _ => self.fields.read(rejection).last_index(),
        }
    }

    /// In a message storm, blames a leader that answers even repeated rejections with a new request.
    fn check_multiplying_retries(&mut self, node: NodeId, leader: NodeId, rejections: &[usize]) -> bool {
        if !self.is_storm() {
            return false;
        }
        let causes_retry = |pos: &usize| {
            self.recording
                .trace()
                .step_records(self.record_at(*pos).step)
                .any(|(_, record)| record.peer == node && is_send_of(record, "AppendEntries"))
        };
        let mut rejected_indexes = BTreeSet::new();
        let rejected = rejections.iter().filter_map(|pos| Some((*pos, self.rejected_index(*pos)?)));
        let repeats = rejected.filter(|(_, index)| !rejected_indexes.insert(*index));
        let retries = Vec::from_iter(repeats.filter(|(pos, _)| causes_retry(pos)));
        // A leader that always sends the same index has failed to lower nextIndex.
        if rejected_indexes.len() == 1
            || retries.len() < (rejections.len() / 2).max(MIN_REJECTIONS_WHEN_STUCK as usize)
        {
            return false;
        }
        let (pos, index) = retries[0];
        let text = format!(
            "{leader} retries on {node}'s second rejection of prevLogIndex {index}; each rejection causes a retry, so duplicates multiply ({} such retries)",
            retries.len()
        );
        self.blame_record(pos, "§5.3", text);
        true
    }

    /// Blames a leader that does not lower nextIndex after repeated rejections (§5.3). The leader need
    /// not go below an index that the follower has already acknowledged.
    fn check_next_index_lowered(&mut self, node: NodeId, leader: NodeId, rejections: &[usize]) {
        let recording = self.recording;
        let records = recording.trace().records();
        let last_frame = recording.frames().len().saturating_sub(1);
        let state = recording.state(leader, last_frame);
        let is_current_term = |pos: &usize| Term::from(records[*pos].term) == state.term;
        let positions: Vec<usize> = rejections.iter().copied().filter(is_current_term).collect();
        // Finds the leader's next AppendEntries to the follower after a rejection. The run may have ended
        // before the leader could retry.
        let next_request = |pos: usize| {
            let is_append = |record: &Record| {
                let kind = sent_kind(record.what).map(|(kind, _)| kind);
                (record.node, record.peer) == (leader, node) && kind == Some(Kind::AppendEntries)
            };
            self.records(pos, usize::MAX).find(|(_, record)| is_append(record))
        };
        let Some((pos, (retry_pos, request))) =
            positions.iter().rev().find_map(|pos| Some((*pos, next_request(*pos)?)))
        else {
            return;
        };
        let Some(prev_index) = self.fields.read(request).prev_index() else { return };
        let rejected_index = |pos: usize| self.rejected_index(pos);
        let last_index = rejected_index(positions[positions.len() - 1]);
        let repeats =
            Vec::from_iter(positions.iter().copied().filter(|pos| rejected_index(*pos) == last_index));
        let rejection_count = repeats.len() as u32;
        if state.role != Role::Leader
            || Some(prev_index) < rejected_index(pos)
            || rejection_count < MIN_REJECTIONS_WHEN_STUCK
        {
            return;
        }
        let follower_ack =
            self.acked_indexes(leader, state.term, last_frame).into_iter().find(|(peer, _)| *peer == node);
        if let Some((_, index)) = follower_ack.filter(|(_, index)| *index >= prev_index) {
            let text = format!(
                "{leader} keeps nextIndex for {node} above index {index}, which {node} acked earlier"
            );
            self.check_ack_from_replaced_disk(leader, node, index, last_frame);
            let was_disk_wiped =
                self.last_record_pos(node, RecordKind::Disk(DiskState::Wiped), 0, pos).is_some();
            // Raft lets a leader trust an earlier ack. The leader is at fault only if it has the option
            // `recover_wiped`, which requires resending the log to a follower whose disk was wiped.
            if was_disk_wiped
                && recording.wipe_recovery_node_mask & leader.bit() != 0
                && !self.has_blamed_step()
            {
                let text = format!("{text}; with `recover_wiped` it must resend its log after a rejection");
                self.blame_record(pos, "§5.3", text);
            } else {
                self.add_line(Priority::RESENT_APPEND_ENTRIES, pos, "§5.3", text);
            }
            let index_appended_frame =
                recording.history(node).first_frame_where(0, |state| state.last_index >= index);
            return index_appended_frame
                .into_iter()
                .for_each(|frame| self.queue_explanation(ExplainTask::EntryLoss(node, index, frame)));
        }
        let text = format!(
            "{leader} sends {node} prevLogIndex {prev_index} again after {rejection_count} rejections, \
                 instead of lowering nextIndex"
        );
        if self.check_unacked_match_index(leader, node) {
            return self.add_line(Priority::RESENT_APPEND_ENTRIES, retry_pos, "§5.3", text);
        }
        // If the rejections do not say which request they answer, it is the one that the leader keeps sending.
        let rejected_index = self.rejected_index(pos).unwrap_or(prev_index);
        self.blame_repeated_index(repeats[0], (pos, retry_pos), rejected_index, text);
    }

    /// Blames the leader that repeats a rejected prevLogIndex, unless the rejection told it to, or all from
    /// `first_pos` on were late.
    fn blame_repeated_index(
        &mut self,
        first_pos: usize,
        (rejection_pos, retry_pos): (usize, usize),
        rejected_index: Index,
        text: String,
    ) {
        if let Some(clause) = timeout_clause(self.recording, first_pos) {
            return self.add_line(
                Priority::UNATTRIBUTED_VIOLATION,
                retry_pos,
                "§5.3",
                format!("{text}; {clause}"),
            );
        }
        let Record { step, peer, .. } = *self.record_at(rejection_pos);
        match self.recording.log_position(step).zip(self.recording.trace().send_pos(rejection_pos)) {
            Some(((hint, _), _)) if hint < rejected_index => self.blame_record(retry_pos, "§5.3", text),
            Some(((hint, _), send_pos)) => self.blame_record(
                send_pos,
                "§5.3",
                format!("{peer} rejects prevLogIndex {rejected_index}, but suggests prevLogIndex {hint}"),
            ),
            None => {
                let text = format!(
                    "{text}; either this is wrong, or {peer} sent a wrong hint (report `log_position` to see which)"
                );
                self.add_line(Priority::UNATTRIBUTED_VIOLATION, retry_pos, "§5.3", text);
            }
        }
    }
}
