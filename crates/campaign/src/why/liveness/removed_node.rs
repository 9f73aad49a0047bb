//! Explains an election deadlock (thesis §4.2.2). A node stops campaigning before its removal from
//! the cluster is committed. The other nodes still need that node's vote, which it refuses because
//! its log is more up-to-date.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::is_sent;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{format_log_end, is_voter_in, join_list};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Checks whether `node` blocks all elections: the node stopped campaigning because of its
    /// uncommitted removal, but the best candidate needs its vote. If so, adds the deadlock to the
    /// explanation and returns true. The caller must have checked that the node started no election
    /// after trace position `since_pos`.
    pub(in crate::why) fn blocks_election_after_removal(&mut self, node: NodeId, since_pos: usize) -> bool {
        let recording = self.recording;
        let last_frame = recording.frames().len().saturating_sub(1);
        let Some((index, configuration)) = self.find_uncommitted_removal(node, last_frame) else {
            return false;
        };
        let can_campaign = |other_node: &NodeId| {
            let state = recording.state(*other_node, last_frame);
            state.up && is_voter_in(state.members, *other_node)
        };
        let best_candidate = self
            .node_ids()
            .filter(can_campaign)
            .max_by_key(|other_node| self.last_term_and_index(*other_node, last_frame));
        let Some(candidate) = best_candidate
            .filter(|best_candidate| self.needs_vote_from_newer_log(*best_candidate, node, last_frame))
        else {
            return false;
        };
        if self.leaders_at(last_frame).into_iter().next().is_some() {
            return false;
        }
        let removal_entry = recording.entry(node, index, last_frame);
        let has_removal_entry =
            |log_owner: NodeId, frame: FrameIndex| recording.entry(log_owner, index, frame) == removal_entry;
        let append_frame = self
            .step_end_frames(node)
            .rev()
            .take_while(|frame| has_removal_entry(node, *frame))
            .last()
            .unwrap_or(last_frame);
        let text = (
            LineTopic::Log,
            format!(
                "{node} appends entry {index} ({configuration}), which removes it; the entry \
                 remains only on {} and is never committed",
                join_list(self.node_ids().filter(|log_owner| has_removal_entry(*log_owner, last_frame)))
            ),
        );
        self.add_step_line(Priority::NODE_REMOVAL_DEADLOCK, node, append_frame, "§6", text);
        self.add_step_down_line(node, append_frame);
        let text = (
            LineTopic::FinalState,
            format!(
                "{candidate} still uses {} and cannot win without a vote from a newer log: its \
                 own {}, {node}'s {}",
                recording.state(candidate, last_frame).members,
                format_log_end(recording.last_log_id(candidate, last_frame)),
                format_log_end(recording.last_log_id(node, last_frame))
            ),
        );
        self.add_step_line(Priority::BLOCKED_CANDIDATE, candidate, last_frame, "§5.4.1", text);
        self.check_ignored_timeout(node, index, recording.trace_len(append_frame), since_pos);
        true
    }

    /// Returns the index and the configuration of the log entry that removed `node` from the voters, if
    /// no node has committed that entry.
    fn find_uncommitted_removal(&self, node: NodeId, last_frame: FrameIndex) -> Option<(Index, Membership)> {
        let (recording, state) = (self.recording, self.recording.state(node, last_frame));
        let config_at = |index| {
            Some((index, Membership::from_command(recording.entry(node, index, last_frame)?.command?)?))
        };
        let configs_newest_first = (state.covered + 1..=state.last_index).rev().filter_map(config_at);
        let (index, removal_config) =
            configs_newest_first.take_while(|(_, members)| !is_voter_in(*members, node)).last()?;
        let has_committed = |other_node| {
            recording.history(other_node).first_frame_where(0, |state| state.commit_index >= index).is_some()
        };
        (!is_voter_in(state.members, node) && !self.node_ids().any(has_committed))
            .then_some((index, removal_config))
    }

    /// If `node` was leader at `frame`, adds an explanation line for the crash or step-down that ended
    /// the leadership.
    fn add_step_down_line(&mut self, node: NodeId, frame: FrameIndex) {
        let recording = self.recording;
        let ends_leadership = |record: &Record| {
            record.node == node && matches!(record.what, RecordKind::Became(_) | RecordKind::Crashed)
        };
        let step_down =
            self.records(recording.trace_len(frame), usize::MAX).find(|(_, record)| ends_leadership(record));
        let Some((pos, record)) = step_down.filter(|_| recording.state(node, frame).role == Role::Leader)
        else {
            return;
        };
        if record.what == RecordKind::Crashed {
            return self.add_crash_line(Priority::REMOVED_LEADER_STEP_DOWN, pos, None);
        }
        let trigger_text = recording
            .trace()
            .step_start(record.step)
            .map(|(_, event)| self.fields.format_trigger(event))
            .unwrap_or_default();
        let text = format!("{node} steps down to follower in term {}{trigger_text}", record.term);
        self.add_line(Priority::REMOVED_LEADER_STEP_DOWN, pos, "", text);
    }

    /// Returns the term and index of `node`'s last log entry. A greater pair means a more up-to-date
    /// log (§5.4.1).
    fn last_term_and_index(&self, node: NodeId, frame: FrameIndex) -> (Term, Index) {
        let (index, term) = self.recording.last_log_id(node, frame);
        (term, index)
    }

    /// Returns true if `candidate` cannot reach a quorum without voters whose logs are more up-to-date
    /// than its own, and `voter` is such a voter.
    fn needs_vote_from_newer_log(&self, candidate: NodeId, voter: NodeId, last_frame: FrameIndex) -> bool {
        let state = self.recording.state(candidate, last_frame);
        let log_end_of = |node| self.last_term_and_index(node, last_frame);
        let nodes_that_would_vote = self.node_ids().filter(|node| {
            self.recording.state(*node, last_frame).up && log_end_of(*node) <= log_end_of(candidate)
        });
        is_voter_in(state.members, voter)
            && log_end_of(voter) > log_end_of(candidate)
            && !self.is_quorum(
                QuorumKind::Election,
                state.members,
                nodes_that_would_vote.fold(0, |node_mask, node| node_mask | node.bit()),
            )
    }

    /// Blames `node`'s last election timeout after trace position `append_pos`, if the node sent and
    /// wrote nothing in response. A node that counts ticks or sets no election timer has no such
    /// timeout, and gets an explanation line without blame.
    fn check_ignored_timeout(&mut self, node: NodeId, index: Index, append_pos: usize, since_pos: usize) {
        let recording = self.recording;
        let is_timeout = |record: &Record| record.node == node && record.what == RecordKind::ElectionTimeout;
        let is_send_or_write =
            |(_, record): (usize, &Record)| is_sent(record) || record.what == RecordKind::Wrote;
        let last_timeout = self.records(append_pos, usize::MAX).rfind(|(_, record)| is_timeout(record));
        let reason = format!("although its removal (entry {index}) is not committed");
        match last_timeout
            .filter(|(_, record)| !recording.trace().step_records(record.step).any(is_send_or_write))
        {
            Some((pos, _)) => {
                let text = format!("{node} times out and starts no election, {reason}");
                self.blame_record(pos, "thesis §4.2.2", text);
            }
            None => {
                let text = format!("{node} starts no election from here on, {reason}");
                self.add_line(
                    Priority::NODE_REMOVAL_DEADLOCK,
                    since_pos.max(append_pos.saturating_sub(1)),
                    "thesis §4.2.2",
                    text,
                );
            }
        }
    }
}
