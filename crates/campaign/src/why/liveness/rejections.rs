//! Explains a follower that keeps rejecting its leader's entries (§5.3), and finds out which of the two is wrong.

use crate::recording::indexed_trace::sent_kind;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{format_log_end, ordinal};
use crate::why::priority::Priority;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// A leader counts as stuck after this many rejections at one index. A few rejections are normal.
const STUCK_REJECTIONS: u32 = 20;

impl Explainer<'_> {
    /// Counts each follower's rejections of each leader since it last caught up, and determines which
    /// of the two is at fault.
    pub(super) fn check_rejections(&mut self, since: usize) {
        let mut rejections: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since, usize::MAX) {
            let is_reply = record.what == RecordKind::Received(Kind::AppendEntriesReply);
            let link = (record.peer, record.node);
            if is_reply && record.granted() == Some(false) {
                rejections.entry(link).or_default().push(pos);
            } else if is_reply
                && rejections.get(&link).is_some_and(|positions| self.has_caught_up(pos, positions[0]))
            {
                rejections.remove(&link);
            }
        }
        for ((node, leader), positions) in rejections.into_iter().filter(|(_, positions)| positions.len() > 1)
        {
            let Some(arrival) = positions.last().copied() else { continue };
            let Some(send_pos) = self.recording.trace().send_pos(arrival) else { continue };
            let step = self.recording.trace().records()[send_pos].step;
            let request = self.recording.trace().step_start(step).and_then(|(pos, _)| self.append_at(pos));
            let is_follower_blamed = request.is_some_and(|received| self.check_append(&received));
            let moment = self.recording.step_end(step, node);
            let text = (
                Topic::Log,
                format!(
                    "{node} rejects {leader}'s AppendEntries ({} time); it is in term {} and its log {}",
                    ordinal(positions.len() as u32),
                    self.recording.state(node, moment).term,
                    format_log_end(self.recording.last_log_id(node, moment))
                ),
            );
            self.add_line(Priority::REPEATED_REJECTION, send_pos, "§5.3", text);
            if !is_follower_blamed {
                self.check_next_index_backoff(node, leader, &positions);
            }
        }
    }

    /// Returns true if, by the reply at `reply_pos`, the follower has the entry that was last in the leader's
    /// log at the earlier `rejection_pos`.
    fn has_caught_up(&self, reply_pos: usize, rejection_pos: usize) -> bool {
        let (recording, Record { node: leader, peer, .. }) = (self.recording, *self.record(reply_pos));
        let (index, term) = recording.last_log_id(leader, recording.moment_before(rejection_pos));
        index == 0 || recording.term_at(peer, index, recording.moment_before(reply_pos)) == Some(term)
    }

    /// A leader whose entries are rejected must lower nextIndex (§5.3), but not below an index that the
    /// follower has acknowledged.
    fn check_next_index_backoff(&mut self, node: NodeId, leader: NodeId, rejections: &[usize]) {
        let recording = self.recording;
        let records = recording.trace().records();
        let last_moment = recording.moments().len().saturating_sub(1);
        let state = recording.state(leader, last_moment);
        let is_current_term = |pos: &usize| Term::from(records[*pos].term) == state.term;
        let positions: Vec<usize> = rejections.iter().copied().filter(is_current_term).collect();
        // The next request after a rejection. There may be none after the last rejection, because the run ended.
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
        let Some(Payload::AppendEntries { prev_log_index: prev_index, .. }) = request.event().payload()
        else {
            return;
        };
        let rejected_index = |pos: usize| records[pos].event().log_index();
        let same_index = positions
            .iter()
            .filter(|pos| rejected_index(**pos) == rejected_index(positions[positions.len() - 1]));
        let rejection_count = same_index.count() as u32;
        if state.role != Role::Leader
            || Index::from(prev_index) < rejected_index(pos)
            || rejection_count < STUCK_REJECTIONS
        {
            return;
        }
        let acknowledged =
            self.acked_indexes(leader, state.term, last_moment).into_iter().find(|(peer, _)| *peer == node);
        if let Some((_, index)) = acknowledged.filter(|(_, index)| *index >= Index::from(prev_index)) {
            let text = format!(
                "{leader} keeps nextIndex for {node} above index {index}, which {node} acked earlier"
            );
            self.check_ack_from_replaced_disk(leader, node, index, last_moment);
            let is_wiped = self.last_record(node, RecordKind::Disk(DiskState::Wiped), 0, pos).is_some();
            // Raft lets a leader rely on an ack, unless the system promises to recover wiped followers.
            if is_wiped && recording.recovers_wiped & leader.bit() != 0 && !self.has_blame() {
                let text = format!("{text}; with `recover_wiped` it must resend its log after a rejection");
                self.blame_at(pos, "§5.3", text);
            } else {
                self.add_line(Priority::REPEATED_APPEND, pos, "§5.3", text);
            }
            let reached_at = recording.history(node).first_where(0, |state| state.last_index >= index);
            return reached_at.into_iter().for_each(|moment| self.enqueue(Claim::Lost(node, index, moment)));
        }
        let text = format!(
            "{leader} sends {node} prevLogIndex {prev_index} again after {rejection_count} rejections, \
                 instead of lowering nextIndex"
        );
        match self.check_unacked_match_index(leader, node) {
            true => self.add_line(Priority::REPEATED_APPEND, retry_pos, "§5.3", text),
            false => self.blame_at(retry_pos, "§5.3", text),
        }
    }
}
