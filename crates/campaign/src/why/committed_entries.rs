//! Explains why a node considered an index committed (§5.3, §5.4.2). A leader commits by counting
//! replicas, and a follower learns the commit index from the leader. For each replica that the
//! leader counted, this module checks that the replica held the entry durably.

use crate::recording::FrameIndex;
use crate::recording::node_history::NodeState;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::facts::Fact::{After, WhenSent};
use crate::why::facts::{Sentence, State, say};
use crate::why::format::{format_entry, format_node_list, format_nodes, format_optional_entry};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// A successful AppendEntries reply that a leader has received.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ack {
    pub(super) peer: NodeId,
    pub(super) index: Index,
    /// The trace position at which the reply reached the leader.
    arrival_pos: usize,
}

impl Explainer<'_> {
    pub(super) fn explain_commit(&mut self, node: NodeId, index: Index, until_frame: FrameIndex) {
        let recording = self.recording;
        let has_committed = |state: &NodeState| state.up && state.commit_index >= index;
        let Some(frame) = recording.history(node).state_matches_since(until_frame, has_committed) else {
            return;
        };
        let state = recording.state(node, frame);
        let Some(entry) = recording.entry(node, index, frame) else { return };
        let Some((pos, event)) = recording.step_event(node, frame) else { return };
        let state_before = recording.state(node, recording.frame_before(pos));
        match (state.role, event.what) {
            (Role::Leader, _) => self.explain_leader_commit(node, index, entry, frame, pos),
            // A leader that commits its own removal steps down in the same step, so the node may no longer be
            // leader at the end of the committing step.
            _ if state_before.up && (state_before.role, state_before.term) == (Role::Leader, state.term) => {
                self.explain_leader_commit(node, index, entry, frame, pos);
            }
            (Role::Follower | Role::Candidate, RecordKind::Received(kind))
                if AdminEvent::from_record(event).is_none() =>
            {
                self.explain_follower_commit(node, index, entry, pos, kind);
            }
            (Role::Follower | Role::Candidate, RecordKind::Started)
                if self.was_committed_before_restart(node, index, entry, frame) => {}
            (Role::Follower | Role::Candidate, _) => {
                self.explain_local_commit(node, index, entry, frame, pos)
            }
        }
        self.queue_explanation(ExplainTask::EntryOrigin(node, index, frame));
    }

    /// Explains a commit by a non-leader in a step that handles no message.
    fn explain_local_commit(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
        pos: usize,
    ) {
        let trigger = self.fields.format_trigger(self.record_at(pos));
        let text = say!("{node} marks {} committed{trigger}", After(State::Entry(index, Some(entry))));
        // A follower may act on a leader's message only once its own fsync has finished.
        let start_pos = self.last_record_pos(node, RecordKind::Started, 0, pos + 1).unwrap_or(0);
        let mut messages = self.records(start_pos, pos).filter(|(_, record)| {
            record.node == node
                && matches!(record.what, RecordKind::Received(Kind::AppendEntries | Kind::InstallSnapshot))
        });
        let Some((_, message)) = messages.next_back() else {
            let text = say!("{}, without hearing from a leader", text);
            return self.blame_step(node, frame, "§5.3", (LineTopic::Commit, text));
        };
        if self.node_ids().all(|other| self.highest_commit_index(other, pos) < index) {
            let text = say!("{}, although no node has committed it", text);
            return self.blame_step(node, frame, "§5.3", (LineTopic::Commit, text));
        }
        self.add_step_line(Priority::FOLLOWER_COMMIT, node, frame, "§5.3", (LineTopic::Commit, text));
        self.queue_explanation(ExplainTask::Commit(message.peer, index, frame));
    }

    /// Returns true if a node that has just started may consider `index` committed: either the node's
    /// snapshot covers the index, or the node had committed the same entry before the restart.
    fn was_committed_before_restart(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
    ) -> bool {
        let recording = self.recording;
        let earlier_states =
            recording.history(node).frames.iter().rev().skip_while(|(state_frame, _)| *state_frame >= frame);
        let has_committed = |state: &NodeState| state.up && state.commit_index >= index;
        let prior_commit = earlier_states
            .map(|(state_frame, state)| (*state_frame, *state))
            .find(|(_, state)| has_committed(state));
        let prior_commit =
            prior_commit.filter(|(state_frame, _)| recording.entry(node, index, *state_frame) == Some(entry));
        prior_commit.into_iter().for_each(|(state_frame, _)| {
            self.queue_explanation(ExplainTask::Commit(node, index, state_frame))
        });
        prior_commit.is_some() || recording.state(node, frame).covered >= index
    }

    /// Explains a commit that a leader decided by counting replicas.
    fn explain_leader_commit(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
        pos: usize,
    ) {
        let state = self.recording.state(node, frame);
        let (term, commit_index) = (state.term, state.commit_index);
        let acks = self.highest_acks_at(node, term, frame);
        let acks_through_index: Vec<Ack> = acks.iter().copied().filter(|ack| ack.index >= index).collect();
        let replica_mask =
            acks_through_index.iter().fold(node.bit(), |node_mask, ack| node_mask | ack.peer.bit());
        let commit_entry = self.recording.entry(node, commit_index, frame);
        let commits_old_term = commit_entry.is_some_and(|commit_entry| commit_entry.term != term)
            && !self.is_old_term_commit_safe(node, frame, pos);
        let entry_text = format_entry(index, entry);
        let members = self.config_for_commit(node, index, frame, replica_mask);
        // These are not all the replicas: a node whose ack is lost or on its way has the entry too.
        let tally_text =
            self.describe_quorum_tally(QuorumKind::Commit, "acks", (node, frame), members, replica_mask);
        self.explain_quorum_config(QuorumKind::Commit, node, frame, members, replica_mask);
        let can_count_acks = self.are_acks_observable() || !self.may_have_received_ack(node, frame);
        let lacks_own_copy =
            self.is_fsync_required() && self.recording.stored_entry(node, index, frame) != Some(entry);
        let durable_mask = if lacks_own_copy { replica_mask & !node.bit() } else { replica_mask };
        let miscounted_peers = if can_count_acks {
            self.blame_unacked_matches(node, index, frame, members, durable_mask)
        } else {
            0
        };
        if !can_count_acks {
            let text = (LineTopic::Commit, format!("{node} commits {entry_text}"));
            self.add_line(Priority::COMMIT_WITH_UNKNOWN_ACKS, pos, "§5.3", text);
        } else if miscounted_peers != 0 {
            let text = format!(
                "{node} commits {entry_text} by its matchIndex for {}, which no ack supports",
                format_nodes(miscounted_peers)
            );
            self.add_line(Priority::VIOLATION_SYMPTOM, pos, "", (LineTopic::Commit, text));
        } else if !self.is_quorum(QuorumKind::Commit, members, replica_mask) {
            self.report_stale_ack(node, index, replica_mask, frame);
            self.report_ack_below_index(node, index, &acks, pos);
            let trigger_text = self.describe_trigger(node, frame);
            let text = (LineTopic::Commit, format!("{node} commits {entry_text} {tally_text}{trigger_text}"));
            self.blame_record(pos, "§5.3", text);
        } else if commits_old_term {
            let text = (
                LineTopic::Commit,
                format!(
                    "{node} commits {entry_text} in term {term} by counting {} ({})",
                    self.tally_label(&acks_through_index, index, entry, frame),
                    format_node_list(replica_mask)
                ),
            );
            self.blame_record(pos, "§5.4.2", text);
        } else {
            // Alone, an entry of an earlier term would seem to break §5.4.2.
            let entries = match commit_entry.filter(|later| later.term == term && entry.term != term) {
                Some(_) => format!("entries up to {commit_index}, including {entry_text},"),
                None => format!("entry {index}"),
            };
            let text = format!("{node} commits {entries} in term {term} {tally_text}");
            self.add_line(Priority::COMMIT_WITH_KNOWN_ACKS, pos, "§5.3", (LineTopic::Commit, text));
        }
        let leader_log = self.recording.history(node).memory.entries_at(frame);
        acks_through_index.iter().for_each(|ack| self.check_acked_entries(node, index, &leader_log, *ack));
        if can_count_acks && lacks_own_copy && miscounted_peers == 0 {
            self.check_leader_durability(node, index, entry, (pos, frame), replica_mask);
        }
        if self.disputed_entry.is_some_and(|disputed_entry| disputed_entry == (index, entry)) {
            self.follow_replicas(node, index, frame, &acks_through_index, commits_old_term);
        }
        self.queue_explanation(ExplainTask::Election(node, term));
    }

    /// Queues how each counted replica lost the entry at `index`, and where it got one of an earlier term.
    fn follow_replicas(
        &mut self,
        node: NodeId,
        index: Index,
        frame: FrameIndex,
        acks: &[Ack],
        commits_old_term: bool,
    ) {
        let ack_origin = |ack: &Ack| Some((ack.peer, self.sender_and_send_frame(ack.arrival_pos)?.1));
        let replicas: Vec<_> = acks.iter().filter_map(ack_origin).chain([(node, frame)]).collect();
        replicas.iter().for_each(|(peer, sent_at)| {
            self.queue_explanation(ExplainTask::EntryLoss(*peer, index, *sent_at))
        });
        if commits_old_term {
            replicas.iter().for_each(|(peer, sent_at)| {
                self.queue_explanation(ExplainTask::EntryOrigin(*peer, index, *sent_at))
            });
        }
    }

    /// Calls the nodes that have acked an entry its replicas only if all of them had it, and still have it.
    fn tally_label(&self, acks: &[Ack], index: Index, entry: Entry, frame: FrameIndex) -> &'static str {
        let is_hollow = |ack: &Ack| {
            self.acked_without_entry(*ack, index, entry) || self.lacks_entry(ack.peer, index, entry, frame)
        };
        if acks.iter().any(is_hollow) { "acks" } else { "replicas" }
    }

    /// Returns true if the follower that sent `ack` did not hold `entry` at `index` at the time of
    /// sending.
    fn acked_without_entry(&self, ack: Ack, index: Index, entry: Entry) -> bool {
        self.sender_and_send_frame(ack.arrival_pos)
            .is_some_and(|(peer, frame)| self.lacks_entry(peer, index, entry, frame))
    }

    fn lacks_entry(&self, node: NodeId, index: Index, entry: Entry, frame: FrameIndex) -> bool {
        self.recording.state(node, frame).up
            && self.recording.entry(node, index, frame) != Some(entry)
            && !self.is_entry_unrecorded(node, index, frame)
    }

    /// Adds an explanation line for the leader's latest received ack that stops short of `index`, if
    /// the leader's own log already extended to `index` then. A buggy leader may have counted that
    /// follower as a replica of the entry.
    pub(super) fn report_ack_below_index(&mut self, node: NodeId, index: Index, acks: &[Ack], pos: usize) {
        let ack_below_index = self.records(0, pos + 1).rfind(|(_, record)| {
            let is_below_index = acks.iter().any(|ack| ack.peer == record.peer && ack.index < index);
            record.node == node
                && record.what == RecordKind::Received(Kind::AppendEntriesReply)
                && is_below_index
                && record.granted() == Some(true)
        });
        let Some((arrival_pos, ack)) = ack_below_index else { return };
        let last_index = self.recording.state(node, self.recording.frame_before(arrival_pos)).last_index;
        if last_index >= index {
            let text = format!(
                "{node} receives {}'s {}, which does not cover entry {index}; its own last index is {last_index}",
                ack.peer,
                self.fields.format_message(ack)
            );
            self.add_line(Priority::ACK_WITHOUT_DURABLE_ENTRY, arrival_pos, "", (LineTopic::StepStart, text));
        }
    }

    /// Adds an explanation line for the last stale ack that the leader may have counted: an ack from an
    /// earlier term that covers `index` and comes from a follower outside `replica_mask`. Returns that follower.
    fn report_stale_ack(
        &mut self,
        node: NodeId,
        index: Index,
        replica_mask: u64,
        frame: FrameIndex,
    ) -> Option<NodeId> {
        let (recording, term) = (self.recording, self.recording.state(node, frame).term);
        let elected_pos =
            self.last_record_pos(node, RecordKind::Became(Role::Leader), 0, recording.trace_len(frame));
        let (commit_pos, _) = recording.step_event(node, frame)?;
        let (pos, record) = self.records(elected_pos?, commit_pos + 1).rfind(|(_, record)| {
            let is_ack = record.what == RecordKind::Received(Kind::AppendEntriesReply)
                && record.granted() == Some(true);
            let would_add_replica =
                replica_mask & record.peer.bit() == 0 && self.fields.read(record).covers(index);
            record.node == node && is_ack && would_add_replica && Term::from(record.term) < term
        })?;
        let text = format!("{node} receives {}'s stale {}", record.peer, self.fields.format_message(record));
        self.add_line(Priority::STALE_ACK, pos, "", (LineTopic::StepStart, text));
        Some(record.peer)
    }

    /// Returns each peer's highest ack that `node`, as leader of `term`, had received by `frame`.
    fn highest_acks_at(&self, node: NodeId, term: Term, frame: FrameIndex) -> Vec<Ack> {
        self.highest_acks_before(node, term, self.recording.trace_len(frame))
    }

    /// Returns each peer's highest ack that `node`, as leader of `term`, had received before trace
    /// position `end_pos`.
    pub(super) fn highest_acks_before(&self, node: NodeId, term: Term, end_pos: usize) -> Vec<Ack> {
        let mut highest_acks: Vec<Ack> = Vec::new();
        for (pos, record) in self.records(0, end_pos) {
            let is_ack = record.what == RecordKind::Received(Kind::AppendEntriesReply)
                && record.granted() == Some(true);
            // An ack beyond the leader's own last index cannot be valid, and is ignored below.
            let last_index = || self.recording.state(node, self.recording.frame_before(pos)).last_index;
            if record.node != node || !is_ack || Term::from(record.term) != term {
                continue;
            }
            let new_ack = Ack { peer: record.peer, index: self.acked_index(pos), arrival_pos: pos };
            if new_ack.index > last_index() {
                continue;
            }
            match highest_acks.iter_mut().find(|ack| ack.peer == new_ack.peer) {
                Some(ack) if new_ack.index > ack.index => *ack = new_ack,
                Some(_) => {}
                None => highest_acks.push(new_ack),
            }
        }
        highest_acks
    }

    /// Returns, for each peer, the highest index that the peer had acknowledged to `leader` in `term`
    /// by `frame`.
    pub(super) fn acked_indexes(
        &self,
        leader: NodeId,
        term: Term,
        frame: FrameIndex,
    ) -> Vec<(NodeId, Index)> {
        self.highest_acks_at(leader, term, frame).into_iter().map(|ack| (ack.peer, ack.index)).collect()
    }

    /// Returns true if the trace shows which AppendEntries replies succeeded and which index they
    /// acknowledged, or if the cluster has a single node. Otherwise there is no way to tell which
    /// replicas a leader counted.
    pub(super) fn are_acks_observable(&self) -> bool {
        self.recording.nodes() == 1 || self.fields.acks
    }

    /// Returns true if, between its last election and `frame`, `node` received an AppendEntries reply or a custom
    /// message that could be an acknowledgement.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only messages can be acknowledgements")]
    pub(super) fn may_have_received_ack(&self, node: NodeId, frame: FrameIndex) -> bool {
        let may_be_ack = |record: &Record| match record.what {
            RecordKind::Received(Kind::AppendEntriesReply | Kind::Other) => true,
            RecordKind::Received(kind @ Kind::Named(_)) => {
                AdminEvent::from_record(record).is_none()
                    && !matches!(kind.standard_name(), "PreVote" | "PreVoteReply")
            }
            _ => false,
        };
        let end_pos = self.recording.trace_len(frame);
        let elected_pos =
            self.last_record_pos(node, RecordKind::Became(Role::Leader), 0, end_pos).unwrap_or(0);
        self.records(elected_pos, end_pos).any(|(_, record)| record.node == node && may_be_ack(record))
    }

    /// Blames the follower that sent `ack` if it did not hold the leader's entries up to `index` on
    /// disk at the time of sending (figure 2).
    pub(super) fn check_acked_entries(
        &mut self,
        leader: NodeId,
        index: Index,
        leader_log: &[Entry],
        ack: Ack,
    ) {
        let recording = self.recording;
        let Some(send_pos) = recording.trace().send_pos(ack.arrival_pos) else { return };
        let Some((peer, frame)) = self.sender_and_send_frame(ack.arrival_pos) else { return };
        let step = recording.trace().records()[send_pos].step;
        let step_ended = recording.frames()[frame].ended == Some((step, peer));
        if let Some(mismatch_index) =
            first_mismatch_index(leader_log, &recording.history(peer).memory.entries_at(frame), index)
                .filter(|_| step_ended)
        {
            self.mismatched_acks.extend(self.describe_mismatched_ack(leader, send_pos, frame));
            return self.explain_log_divergence(leader, peer, mismatch_index, (step, frame));
        }
        let disk_frame = self.disk_state_frame(peer, send_pos);
        if self.is_fsync_required()
            && first_mismatch_index(leader_log, &recording.history(peer).disk.entries_at(disk_frame), index)
                .is_some()
        {
            let event_pos = recording.trace().step_start(step).map_or(send_pos, |(pos, _)| pos);
            let text = (LineTopic::Log, self.describe_unpersisted_ack(event_pos, ack.index, leader));
            match self.check_ignored_disk_error(peer, send_pos) {
                true => self.add_line(Priority::ACK_WITHOUT_DURABLE_ENTRY, send_pos, "figure 2", text),
                false => self.blame_record(send_pos, "figure 2", text),
            }
        }
    }

    /// Describes the ack sent at trace position `send_pos`, if the follower could have known that its
    /// log differs from the leader's. A follower cannot know this if the terms of the entries match, or
    /// if it has already committed the index.
    fn describe_mismatched_ack(
        &self,
        leader: NodeId,
        send_pos: usize,
        frame: FrameIndex,
    ) -> Option<(usize, String)> {
        let (recording, ack) = (self.recording, self.record_at(send_pos));
        let (peer, index, term) = (ack.node, self.fields.read(ack).last_index()?, Term::from(ack.term));
        let (pos, event) = recording.trace().step_start(ack.step)?;
        let (local_entry, leader_entry) =
            (recording.entry(peer, index, frame), recording.entry(leader, index, frame)?);
        let is_same_term = [peer, leader].into_iter().all(|node| recording.state(node, frame).term == term);
        let is_committed_or_compacted = index <= recording.state(peer, frame).commit_index
            || self.is_entry_unrecorded(peer, index, frame);
        let text = format!(
            "{peer} acks index {index}{}; it has {} where {leader} has {}",
            self.fields.format_trigger(event),
            format_optional_entry(index, local_entry),
            format_entry(index, leader_entry)
        );
        // The leader's own message may have carried the wrong entry.
        let origin = recording.history(peer).memory.last_change(index, frame);
        let is_as_received = local_entry.is_some()
            && origin.and_then(|change| recording.step_event(peer, change.frame)).is_some_and(
                |(_, message)| {
                    (message.what, message.peer, message.term)
                        == (RecordKind::Received(Kind::AppendEntries), leader, ack.term)
                        && self.fields.read(message).last_index().is_none_or(|last_index| last_index >= index)
                },
            );
        (is_same_term
            && !is_as_received
            && !is_committed_or_compacted
            && local_entry.is_none_or(|local_entry| local_entry.term != leader_entry.term))
        .then_some((pos, text))
    }

    /// Blames the earliest step in which a follower acknowledged entries that differ from the leader's,
    /// unless that step or an earlier step is already blamed.
    pub(super) fn blame_first_mismatched_ack(&mut self) {
        let Some((pos, text)) = std::mem::take(&mut self.mismatched_acks).into_iter().min() else { return };
        if !self.lines.iter().any(|ranked_line| ranked_line.line.broken && ranked_line.trace_pos <= pos) {
            self.blame_record(pos, "figure 2", (LineTopic::Log, text));
        }
    }

    /// Returns true if skipping an fsync counts as a bug in this run: either a crash can lose unsynced
    /// writes, or the checker found a durability violation.
    fn is_fsync_required(&self) -> bool {
        let durability_properties = [Property::PersistBeforeSend, Property::CommitDurability];
        let has_violation =
            self.verdict.violations().any(|violation| durability_properties.contains(&violation.property));
        self.recording.has_persistence && (!self.recording.unsynced_writes_survive || has_violation)
    }

    /// Returns true if a leader may commit an entry from an earlier term (§5.4.2): either every voter
    /// has the entry on disk, or some node had already committed the entry.
    fn is_old_term_commit_safe(&self, node: NodeId, frame: FrameIndex, pos: usize) -> bool {
        let NodeState { commit_index: index, members: config, .. } = self.recording.state(node, frame);
        let has_entry = |voter| {
            self.recording.stored_entry(voter, index, frame) == self.recording.entry(node, index, frame)
        };
        // If the checker flagged this commit as a violation, the leader cannot have known that every voter
        // had the entry.
        let commit_is_violation = self.verdict.violations().any(|violation| {
            violation.property == Property::CommittedByTheRule
                && self.recording.step_end(violation.at.step, node) == frame
        });
        !commit_is_violation && nodes_in_mask(config.voters | config.outgoing).all(has_entry)
            || self.node_ids().any(|other_node| {
                has_entry(other_node) && self.highest_commit_index(other_node, pos) >= index
            })
    }

    /// Explains a step in which a node acknowledged an entry that differs from the leader's.
    fn explain_log_divergence(
        &mut self,
        leader: NodeId,
        peer: NodeId,
        mismatch_index: Index,
        (step, frame): (u32, FrameIndex),
    ) {
        let recording = self.recording;
        let last_write_frame = |node: NodeId| {
            recording
                .history(node)
                .memory
                .last_change(mismatch_index, frame)
                .map(|log_change| log_change.frame)
        };
        let first_write_frame =
            last_write_frame(peer).into_iter().chain(last_write_frame(leader)).min().unwrap_or(0);
        let append_request =
            recording.trace().step_start(step).and_then(|(pos, _)| self.append_received_at(pos));
        let is_blamed = append_request.is_some_and(|append| self.check_append_rules(&append));
        if !is_blamed && !self.check_appends_between(peer, mismatch_index, (first_write_frame, frame)) {
            self.queue_explanation(ExplainTask::EntryOrigin(peer, mismatch_index, frame));
            self.queue_explanation(ExplainTask::EntryOrigin(leader, mismatch_index, frame));
        }
    }

    /// Explains a follower that acknowledged entries that differ from the leader's. The leader trusts
    /// the ack, and so never sends the correct entries.
    pub(super) fn explain_mismatched_ack(&mut self, leader: NodeId, peer: NodeId, last_frame: FrameIndex) {
        let recording = self.recording;
        let term = recording.state(leader, last_frame).term;
        let Some(ack) =
            self.highest_acks_at(leader, term, last_frame).into_iter().find(|ack| ack.peer == peer)
        else {
            return;
        };
        let (Some(send_pos), Some((_, frame))) =
            (recording.trace().send_pos(ack.arrival_pos), self.sender_and_send_frame(ack.arrival_pos))
        else {
            return;
        };
        let memory_log_of = |node: NodeId| recording.history(node).memory.entries_at(frame);
        if let Some(mismatch_index) =
            first_mismatch_index(&memory_log_of(leader), &memory_log_of(peer), ack.index)
        {
            let text = (LineTopic::Log, format!("{peer} acks index {} to {leader}", ack.index));
            self.add_line(Priority::ACK_OF_WRONG_ENTRIES, send_pos, "§5.3", text);
            self.explain_log_divergence(
                leader,
                peer,
                mismatch_index,
                (recording.trace().records()[send_pos].step, frame),
            );
        }
    }

    /// Returns the frame whose recorded state best represents `node`'s disk at trace position
    /// `pos`. That is the last one before `pos`, or the next one if an fsync completed in between. The
    /// latter may count too many writes as durable, but never blames a correct node.
    pub(super) fn disk_state_frame(&self, node: NodeId, pos: usize) -> FrameIndex {
        let (frame_before, frame_after) = (self.recording.frame_before(pos), self.recording.frame_after(pos));
        let mut records_between = self.records(self.recording.trace_len(frame_before), pos);
        let has_synced =
            records_between.any(|(_, record)| record.node == node && record.what == RecordKind::Synced);
        if has_synced { frame_after } else { frame_before }
    }

    /// Blames a leader whose own copy of the entry is not yet durable, if it needed that copy to reach a commit quorum
    /// (thesis §10.2.1).
    fn check_leader_durability(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        (pos, frame): (usize, FrameIndex),
        replica_mask: u64,
    ) {
        let members = self.config_for_commit(node, index, frame, replica_mask);
        let needs_own_copy = self.is_quorum(QuorumKind::Commit, members, replica_mask)
            && !self.is_quorum(QuorumKind::Commit, members, replica_mask & !node.bit());
        if !needs_own_copy {
            return;
        }
        let ack_mask = replica_mask & !node.bit();
        let text = format!(
            "{node} commits {} before its own copy is durable, {}",
            format_entry(index, entry),
            self.describe_quorum_tally(QuorumKind::Commit, "acks", (node, frame), members, ack_mask)
        );
        self.report_write_during_fsync(pos, index);
        // Only a matchIndex would show whether the leader has counted its own copy or a stale ack.
        let hides_match_indexes = self
            .peers(node, frame)
            .all(|peer| self.recording.match_index_changes(node, peer, frame).is_empty());
        if hides_match_indexes && let Some(peer) = self.report_stale_ack(node, index, replica_mask, frame) {
            let text = format!("{text}; it counts either that copy or {peer}'s stale ack");
            self.blame_record(pos, "§5.3", (LineTopic::Commit, text));
        } else {
            self.blame_record(pos, "thesis §10.2.1", (LineTopic::Commit, text));
        }
    }

    /// Explains a commit index that a follower learned from a leader's message.
    fn explain_follower_commit(&mut self, node: NodeId, index: Index, entry: Entry, pos: usize, kind: Kind) {
        let record = &self.recording.trace().records()[pos];
        let leader = record.peer;
        let append = self.append_received_at(pos);
        let is_blamed = append.is_some_and(|append| self.check_append_rules(&append));
        let Some((_, send_frame)) = self.sender_and_send_frame(pos) else { return };
        let verified_index = self.fields.read(record).last_index();
        let leader_entry = self.recording.entry(leader, index, send_frame);
        let is_leader_up = self.recording.state(leader, send_frame).up;
        let differs_from_leader = is_leader_up && leader_entry != Some(entry);
        // A bare heartbeat is the one message whose sender answers for its commit index, by capping it at the matchIndex.
        let is_verified_by_receiver = kind != Kind::AppendEntries && kind.standard_name() != "Heartbeat";
        if let Some(last_index) = verified_index.filter(|last_index| index > *last_index)
            && kind == Kind::AppendEntries
            && differs_from_leader
            && !is_blamed
        {
            let text = (
                LineTopic::Commit,
                format!(
                    "{node} commits its own {}{}, which only verifies the log up to index \
                 {last_index}; {leader} has {}",
                    format_entry(index, entry),
                    self.fields.format_trigger(record),
                    format_optional_entry(index, leader_entry)
                ),
            );
            self.blame_record(pos, "figure 2", text);
        } else if is_verified_by_receiver && differs_from_leader && leader_entry.is_some() && !is_blamed {
            let (local_entry, leader_entry) =
                (format_entry(index, entry), format_optional_entry(index, leader_entry));
            let text = format!(
                "{node} commits its own {local_entry}{} without verifying it; {leader} has {leader_entry}",
                self.fields.format_trigger(record)
            );
            self.blame_record(
                pos,
                if kind == Kind::InstallSnapshot { "§7" } else { "figure 2" },
                (LineTopic::Commit, text),
            );
        } else if kind.standard_name() == "Heartbeat" && differs_from_leader && leader_entry.is_some() {
            self.blame_commit_on_heartbeat(pos, index, entry);
        } else if let Some(sent_state) =
            self.finished_step_end(record.cause, leader).map(|end| self.recording.state(leader, end))
            && self.highest_commit_index(leader, self.recording.trace_len(send_frame)).max(sent_state.covered)
                < index
        {
            let text = say!(
                "{node} marks {} committed{}, although {leader}'s commitIndex was {}",
                format_entry(index, entry),
                self.fields.format_trigger(record),
                WhenSent(State::CommitIndex(sent_state.commit_index))
            );
            self.blame_early_commit(pos, index, text);
        } else {
            let text =
                (LineTopic::Commit, format!("{node} learns from {leader} that index {index} is committed"));
            self.add_line(Priority::FOLLOWER_COMMIT, pos, "§5.3", text);
        }
        self.queue_explanation(ExplainTask::Commit(leader, index, send_frame));
    }

    /// The heartbeat at `pos` has made a follower commit its own `entry`, which the leader does not have. The commit index
    /// in the heartbeat shows which of them is at fault.
    fn blame_commit_on_heartbeat(&mut self, pos: usize, index: Index, entry: Entry) {
        let heartbeat = self.record_at(pos);
        let Record { node, peer: leader, step, term, .. } = *heartbeat;
        let Some(send_pos) = self.recording.trace().send_pos(pos) else { return };
        let entry = format_entry(index, entry);
        let text = format!("{node} commits its own {entry}{}", self.fields.format_trigger(heartbeat));
        let text = match self.recording.stated_index(step) {
            Some(stated) if stated < index => {
                let text = format!("{text}, whose commit index is only {stated}");
                return self.blame_record(pos, "figure 2", (LineTopic::Commit, text));
            }
            // A heartbeat that states a log position leaves the check to its receiver.
            Some(_) if self.recording.log_position(step).is_some() => {
                let text = format!("{text} without verifying it");
                return self.blame_record(pos, "figure 2", (LineTopic::Commit, text));
            }
            Some(stated) => {
                let acks = self.highest_acks_before(leader, term.into(), send_pos);
                if self.are_acks_observable()
                    && !acks.iter().any(|ack| ack.peer == node && ack.index >= index)
                {
                    let text = format!(
                        "{leader} sends {node} a heartbeat with commit index {stated}, although {node} has not acknowledged \
                         entry {index}; without a prevLogIndex, it must not exceed the matchIndex"
                    );
                    self.blame_record(send_pos, "figure 2", text);
                }
                text
            }
            // The step breaks figure 2 in any case, but a design may leave it to the leader to prevent that.
            None => {
                let text = format!(
                    "{text}, which does not verify it; either {node} must check, or {leader} must cap the commit index \
                     (report `commit_index` to see which)"
                );
                return self.blame_record(pos, "figure 2", (LineTopic::Commit, text));
            }
        };
        self.add_line(Priority::UNATTRIBUTED_VIOLATION, pos, "figure 2", (LineTopic::Commit, text));
    }

    /// The message at `pos` has made a follower commit `index` before its leader. Its leaderCommit shows which is at fault.
    fn blame_early_commit(&mut self, pos: usize, index: Index, text: Sentence) {
        let Record { node, peer, step, what, .. } = *self.record_at(pos);
        let stated =
            self.recording.stated_index(step).filter(|_| what == RecordKind::Received(Kind::AppendEntries));
        if let Some((stated, send_pos)) = stated.zip(self.recording.trace().send_pos(pos)) {
            if stated < index {
                let text = say!("{} and its leaderCommit is {stated}", text);
                return self.blame_record(pos, "§5.3", (LineTopic::Commit, text));
            }
            self.blame_record(
                send_pos,
                "§5.3",
                format!("{peer} sends {node} leaderCommit {stated}, which it has not committed"),
            );
        }
        self.add_line(Priority::UNATTRIBUTED_VIOLATION, pos, "figure 2", (LineTopic::Commit, text));
    }
}

/// The lowest index, up to `max_index`, at which two logs differ.
fn first_mismatch_index(log: &[Entry], other_log: &[Entry], max_index: Index) -> Option<Index> {
    (1..=max_index).find(|i| {
        let offset = *i as usize - 1;
        log.get(offset) != other_log.get(offset)
    })
}
