//! The links from a client's request to the log, and from a quorum to the reply (§5.3, §8).

use super::{Chain, Detail, MissingLink};
use crate::recording::FrameIndex;
use crate::recording::indexed_trace::is_receipt_of;
use crate::recording::node_history::NodeState;
use crate::why::facts::Fact::NeverSince;
use crate::why::facts::{Act, say};
use crate::why::format::{format_log_end, format_nodes};
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::Role;
use whitewater_check::types::{Command, Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

impl Chain<'_> {
    /// Finds a leader that keeps rejecting or ignoring requests although its whole log is committed. It may do that only
    /// for a while, such as during a transfer (thesis §3.10).
    pub(super) fn append(&self, leader: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let log_end = recording.last_log_id(leader, self.end);
        let is_idle = |state: &NodeState| state.role == Role::Leader && state.commit_index == log_end.0;
        let idle_since = recording.history(leader).state_matches_since(self.end, is_idle)?;
        let transfer_end = self
            .records_of(leader, 0)
            .rfind(|(_, record)| matches!(record.event(), TraceEvent::TransferEnded { .. }));
        let since =
            self.since.max(recording.trace_len(idle_since)).max(transfer_end.map_or(0, |(pos, _)| pos));
        if let Some(pos) = self.first_lasting_miss(leader, since, &|_, record| {
            (record.what == RecordKind::Refused).then_some(true)
        }) {
            let text = format!("{leader} rejects client requests from here on, although it is leader");
            let detail = transfer_end.map_or(Detail::None, |(pos, record)| {
                Detail::Earlier(pos, format!("{leader} reports the end of its transfer to {}", record.peer))
            });
            return Some(MissingLink::new(pos, "§8", text).with(detail));
        }
        // A read needs no entry, and neither does the retry of a write that has one.
        let history = self.run.verdict.history.as_ref()?;
        let log = recording.history(leader).memory.entries_at(self.end);
        let is_new_write = |record: &Record| {
            let request = record.event().request().filter(|_| record.what == RecordKind::Requested)?;
            let command = Command::new(request.client - 1, request.serial.into());
            let is_write = !history.get_retained(command)?.operation.is_read();
            (is_write && log.iter().rev().all(|entry| entry.command != Some(command))).then_some(true)
        };
        let pos = self.first_lasting_miss(leader, since, &|_, record| is_new_write(record))?;
        let text = format!(
            "{leader} receives the write {}, but appends neither it nor any later one: its log {}; a leader must append each command",
            self.run.record_at(pos).event().request()?,
            format_log_end(log_end)
        );
        Some(MissingLink::new(pos, "§5.3", text))
    }

    /// If a quorum holds an entry of the leader's term that the leader never commits (§5.3), finds the
    /// first step in which the leader could have committed the entry.
    pub(super) fn commit(&self, leader: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let state = recording.state(leader, self.end);
        if !self.run.are_acks_observable() {
            return None;
        }
        let mut match_indexes = self.run.acked_indexes(leader, state.term, self.end);
        match_indexes.push((leader, recording.history(leader).disk.entries_at(self.end).len() as Index));
        match_indexes.sort_by_key(|(_, index)| std::cmp::Reverse(*index));
        let mut replica_mask = 0;
        let quorum_match_index = match_indexes.iter().find(|(node, _)| {
            replica_mask |= node.bit();
            self.run.is_quorum(QuorumKind::Commit, state.members, replica_mask)
        });
        let (_, index) = quorum_match_index.copied()?;
        let is_current_term = recording.term_at(leader, index, self.end) == Some(state.term);
        if !is_current_term || index <= state.commit_index {
            return None;
        }
        // Use the first entry that the leader could have committed rather than the latest one, because the
        // first entry shows when the stall began.
        let log = recording.history(leader).memory.entries_at(self.end);
        let is_from_leader_term = |entry_index: &Index| {
            log.get(*entry_index as usize - 1).is_some_and(|entry| entry.term == state.term)
        };
        let index = (state.commit_index + 1..index).find(is_from_leader_term).unwrap_or(index);
        let replica_mask_at = |frame: FrameIndex| {
            let match_indexes = self.run.acked_indexes(leader, state.term, frame);
            let acked_mask = match_indexes
                .iter()
                .filter(|(_, acked_index)| *acked_index >= index)
                .fold(0, |node_mask, (node, _)| node_mask | node.bit());
            acked_mask | recording.stored_entry(leader, index, frame).map_or(0, |_| leader.bit())
        };
        // The set of nodes that hold the entry only grows while this node leads, so a binary search finds
        // the first step at which they form a quorum.
        let config_adopted_at = recording
            .history(leader)
            .state_matches_since(self.end, |past_state| {
                (past_state.life, past_state.members) == (state.life, state.members)
            })
            .unwrap_or(0);
        let frames: Vec<FrameIndex> =
            self.run.step_end_frames(leader).filter(|frame| *frame >= config_adopted_at).collect();
        let first_quorum_index = frames.partition_point(|frame| {
            !self.run.is_quorum(QuorumKind::Commit, state.members, replica_mask_at(*frame))
        });
        let frame = frames.get(first_quorum_index).copied().unwrap_or(self.end);
        let text = format!(
            "{leader} leaves entry {index} from its term uncommitted, although a quorum ({}) has it from here on",
            format_nodes(replica_mask_at(frame))
        );
        // A leader may commit a little later, such as at its next tick.
        let has_waited = self.run.time_between(frame, self.end) > recording.election_timeout_min();
        let (pos, _) = recording.step_event(leader, frame).filter(|_| has_waited)?;
        Some(MissingLink::new(pos, "§5.3", text).with(Detail::IgnoredReply))
    }

    /// Finds out why a follower keeps accepting messages that verify committed entries, and does not commit those.
    pub(super) fn leader_commit(&self, leader: NodeId, peer: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let NodeState { commit_index, term, .. } = recording.state(peer, self.end);
        let commit_when_sent = |pos| {
            Some(
                recording
                    .state(leader, recording.frame_before(recording.trace().send_pos(pos)?))
                    .commit_index,
            )
        };
        let could_commit = |pos, request: &Record| {
            is_receipt_of(request, "AppendEntries")
                && (request.peer, Term::from(request.term)) == (leader, term)
                && self.run.fields.read(request).covers(commit_index + 1)
                && recording.state(peer, recording.frame_before(pos)).commit_index == commit_index
                && commit_when_sent(pos) > Some(commit_index)
                && recording
                    .trace()
                    .step_records(request.step)
                    .any(|(_, reply)| reply.granted() == Some(true))
        };
        let first_with = |is_told: Option<bool>| {
            self.first_lasting_miss(peer, self.since, &|pos, request| {
                let tells = || recording.stated_index(request.step).map(|index| index > commit_index);
                (could_commit(pos, request) && tells() == is_told).then_some(true)
            })
        };
        let pos = [Some(true), Some(false), None].into_iter().find_map(first_with)?;
        let request = self.run.record_at(pos);
        let message = self.run.fields.format_message(request);
        let committed = commit_when_sent(pos)?;
        Some(match recording.stated_index(request.step) {
            Some(stated) if stated > commit_index => {
                let due = stated.min(self.run.fields.read(request).last_index()?);
                let text = format!(
                    "{peer} accepts {leader}'s {message} with leaderCommit {stated}, but keeps commitIndex {commit_index}; it must advance it to {due}"
                );
                MissingLink::new(pos, "§5.3", text)
            }
            Some(stated) => {
                let text = format!(
                    "{leader} sends {peer} {message} with leaderCommit {stated}, while its commitIndex is {committed}; followers learn of commits only from that field"
                );
                MissingLink::new(recording.trace().send_pos(pos)?, "§5.3", text)
            }
            None => {
                let text = format!(
                    "{peer} accepts {leader}'s {message}, but keeps commitIndex {commit_index} while {leader}'s is {committed}; either this is wrong, or {leader} sent a wrong leaderCommit (report `commit_index` to see which)"
                );
                MissingLink::new(pos, "§5.3", text).with(Detail::Unattributed)
            }
        })
    }

    /// Finds a node that leaves a committed entry unapplied for longer than an election timeout,
    /// although no fault blocks the node. Figure 2 requires a node to apply the entries that it knows
    /// to be committed.
    pub(super) fn apply(&self, node: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let last_applied = recording.state(node, self.end).last_applied;
        let has_unapplied_commits = |state: &NodeState| {
            state.up && state.last_applied == last_applied && state.commit_index > last_applied
        };
        let unapplied_since = recording.history(node).state_matches_since(self.end, has_unapplied_commits)?;
        // A node may delay an apply until the entry is durable, and until the node has worked through its
        // inbox.
        let disk_log_change = recording.history(node).disk.last_change(last_applied + 1, self.end)?;
        let was_free_to_apply = recording.stored_entry(node, last_applied + 1, self.end).is_some();
        // A node may apply the entry, and only fail to report that.
        let is_applied =
            self.run.records(recording.trace_len(unapplied_since), usize::MAX).any(|(_, record)| {
                (record.node, record.what) == (node, RecordKind::Applied)
                    && record.event().log_index() == last_applied + 1
            });
        if was_free_to_apply
            && !is_applied
            && self.run.inbox_idle_time(node, unapplied_since.max(disk_log_change.frame), self.end)
                > recording.election_timeout_max
        {
            let (commit_index, index) =
                (recording.state(node, unapplied_since).commit_index, last_applied + 1);
            let text = say!("{node} advances commitIndex to {commit_index} but never applies entry {index}")
                .stating(NeverSince(Act::Applies(index), recording.trace_len(unapplied_since)));
            let step = recording.location(node, unapplied_since).step;
            return Some(MissingLink::new(recording.trace().step_start(step)?.0, "§5.3", text));
        }
        None
    }

    /// Finds a leader that has long since applied the last request that it received, if no node has answered that.
    pub(super) fn reply(&self, leader: NodeId) -> Option<MissingLink> {
        let requests = |kind, since| {
            let records = self.records_of(leader, since).filter(move |(_, record)| record.what == kind);
            records.filter_map(|(pos, record)| Some((pos, record.event().request()?)))
        };
        let since = self.elected_pos(leader).max(self.since);
        let (_, last) = requests(RecordKind::Requested, since).next_back()?;
        let (request_pos, _) =
            requests(RecordKind::Requested, since).find(|(_, request)| *request == last)?;
        let (pos, _) = requests(RecordKind::Applied, request_pos).find(|(_, request)| *request == last)?;
        let waited = self.run.inbox_idle_time(leader, self.recording.frame_after(pos), self.end);
        self.unanswered_apply(pos).filter(|_| waited > self.recording.election_timeout_max)
    }

    /// Finds a node that keeps applying the requests of its own terms as leader, after the last reply of any node. If
    /// leaders keep changing, no single wait is long enough to show that.
    pub(super) fn replies_in_short_terms(&self, node: NodeId) -> Option<MissingLink> {
        let last_reply =
            self.run.records(self.since, usize::MAX).rfind(|(_, record)| record.what == RecordKind::Replied);
        let mut last_request = None;
        let mut applies = Vec::new();
        for (pos, record) in self.records_of(node, last_reply.map_or(self.since, |(pos, _)| pos)) {
            let Some(request) = record.event().request() else { continue };
            let [before, after] = [self.recording.frame_before(pos), self.recording.frame_after(pos)]
                .map(|frame| self.recording.state(node, frame));
            if before.role != Role::Leader || after.role != Role::Leader {
                continue;
            }
            if record.what == RecordKind::Requested {
                last_request = Some((request, before.term));
            } else if record.what == RecordKind::Applied && last_request == Some((request, before.term)) {
                applies.push(pos);
            }
        }
        self.unanswered_apply(self.run.first_of_sustained_failures(&applies)?)
    }

    /// Blames the leader's apply at `pos`, unless some node has answered that request.
    fn unanswered_apply(&self, pos: usize) -> Option<MissingLink> {
        let apply = self.run.record_at(pos);
        let request = apply.event().request()?;
        let text = format!(
            "{} applies {request}, but never answers it; a leader must reply once it has applied a command",
            apply.node
        );
        self.run.answer_to(request, 0).is_none().then(|| MissingLink::new(pos, "§5.3", text))
    }
}
