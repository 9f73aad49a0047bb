//! Explains a deadlock: a node stops starting elections before its removal is committed, while the
//! other nodes need its vote and cannot get it (thesis §4.2.2).

use crate::recording::Moment;
use crate::recording::indexed_trace::is_sent;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{format_log_end, format_trigger, is_voter_in, join_list};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Reports how `node`, which has started no election after position `since` of the trace, causes this
    /// deadlock. Returns false if it does not.
    pub(in crate::why) fn blocks_election_after_removal(&mut self, node: NodeId, since: usize) -> bool {
        let recording = self.recording;
        let last_moment = recording.moments().len().saturating_sub(1);
        let Some((index, configuration)) = self.uncommitted_removal(node, last_moment) else { return false };
        let can_campaign = |other: &NodeId| {
            let state = recording.state(*other, last_moment);
            state.up && is_voter_in(state.members, *other)
        };
        let best =
            self.node_ids().filter(can_campaign).max_by_key(|other| self.log_rank(*other, last_moment));
        let Some(candidate) = best.filter(|best| self.needs_vote(*best, node, last_moment)) else {
            return false;
        };
        if self.leaders(last_moment).into_iter().next().is_some() {
            return false;
        }
        let removal = recording.entry(node, index, last_moment);
        let has_removal = |holder: NodeId, moment: Moment| recording.entry(holder, index, moment) == removal;
        let appended_at = self
            .steps_of(node)
            .rev()
            .take_while(|moment| has_removal(node, *moment))
            .last()
            .unwrap_or(last_moment);
        let text = (
            Topic::Log,
            format!(
                "{node} appends entry {index} ({configuration}), which removes it; the entry \
                 remains only on {} and is never committed",
                join_list(self.node_ids().filter(|holder| has_removal(*holder, last_moment)))
            ),
        );
        self.add_step_line(Priority::REMOVAL_DEADLOCK, node, appended_at, "§6", text);
        self.add_step_down(node, appended_at);
        let text = (
            Topic::End,
            format!(
                "{candidate} still uses {} and cannot win without a vote from a newer log: its \
                 own {}, {node}'s {}",
                recording.state(candidate, last_moment).members,
                format_log_end(recording.last_log_id(candidate, last_moment)),
                format_log_end(recording.last_log_id(node, last_moment))
            ),
        );
        self.add_step_line(Priority::BLOCKED_CANDIDATE, candidate, last_moment, "§5.4.1", text);
        self.check_ignored_timeout(node, index, recording.trace_len(appended_at), since);
        true
    }

    /// The configuration entry that removed the node from the voters, if no node has committed it.
    fn uncommitted_removal(&self, node: NodeId, last_moment: Moment) -> Option<(Index, Membership)> {
        let (recording, state) = (self.recording, self.recording.state(node, last_moment));
        let config_at = |index| {
            Some((index, Membership::from_command(recording.entry(node, index, last_moment)?.command?)?))
        };
        let newest_first = (state.covered + 1..=state.last_index).rev().filter_map(config_at);
        let (index, removal) = newest_first.take_while(|(_, members)| !is_voter_in(*members, node)).last()?;
        let has_committed =
            |other| recording.history(other).first_where(0, |state| state.commit_index >= index).is_some();
        (!is_voter_in(state.members, node) && !self.node_ids().any(has_committed)).then_some((index, removal))
    }

    /// Reports how a node that led at this moment lost its leadership.
    fn add_step_down(&mut self, node: NodeId, moment: Moment) {
        let recording = self.recording;
        let ends_leadership = |record: &Record| {
            record.node == node && matches!(record.what, RecordKind::Became(_) | RecordKind::Crashed)
        };
        let step_down =
            self.records(recording.trace_len(moment), usize::MAX).find(|(_, record)| ends_leadership(record));
        let Some((pos, record)) = step_down.filter(|_| recording.state(node, moment).role == Role::Leader)
        else {
            return;
        };
        if record.what == RecordKind::Crashed {
            return self.add_crash(Priority::REMOVED_LEADER_EXIT, pos, None);
        }
        let cause = recording
            .trace()
            .step_start(record.step)
            .map(|(_, event)| format_trigger(event))
            .unwrap_or_default();
        let text = format!("{node} steps down to follower in term {}{cause}", record.term);
        self.add_line(Priority::REMOVED_LEADER_EXIT, pos, "", text);
    }

    /// Orders logs by how up to date they are (§5.4.1).
    fn log_rank(&self, node: NodeId, moment: Moment) -> (Term, Index) {
        let (index, term) = self.recording.last_log_id(node, moment);
        (term, index)
    }

    /// Returns true if `candidate` has no quorum without voters whose logs are newer, and `voter` is one.
    fn needs_vote(&self, candidate: NodeId, voter: NodeId, last_moment: Moment) -> bool {
        let state = self.recording.state(candidate, last_moment);
        let rank = |node| self.log_rank(node, last_moment);
        let supporters = self
            .node_ids()
            .filter(|node| self.recording.state(*node, last_moment).up && rank(*node) <= rank(candidate));
        is_voter_in(state.members, voter)
            && rank(voter) > rank(candidate)
            && !self.is_quorum(
                QuorumKind::Election,
                state.members,
                supporters.fold(0, |set, node| set | node.bit()),
            )
    }

    /// Blames the last election timeout after position `append_pos`, if the node ignored it. A node that counts
    /// ticks or sets no timer has no such step.
    fn check_ignored_timeout(&mut self, node: NodeId, index: Index, append_pos: usize, since: usize) {
        let recording = self.recording;
        let is_timeout = |record: &Record| record.node == node && record.what == RecordKind::ElectionTimeout;
        let has_effect = |(_, record): (usize, &Record)| is_sent(record) || record.what == RecordKind::Wrote;
        let timeout = self.records(append_pos, usize::MAX).rfind(|(_, record)| is_timeout(record));
        let reason = format!("although its removal (entry {index}) is not committed");
        match timeout.filter(|(_, record)| !recording.trace().step_records(record.step).any(has_effect)) {
            Some((pos, _)) => {
                let text = format!("{node} times out and starts no election, {reason}");
                self.blame_at(pos, "thesis §4.2.2", text);
            }
            None => {
                let text = format!("{node} starts no election from here on, {reason}");
                self.add_line(
                    Priority::REMOVAL_DEADLOCK,
                    since.max(append_pos.saturating_sub(1)),
                    "thesis §4.2.2",
                    text,
                );
            }
        }
    }
}
