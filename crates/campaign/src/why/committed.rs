//! Explains why a node considered an index committed (§5.3, §5.4.2). A leader counts replicas; a
//! follower learns it from the leader. Each counted replica is checked: did the node have the
//! entry, and was it durable?

use crate::recording::Moment;
use crate::recording::node_history::NodeState;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{
    comma_separated, format_entry, format_message, format_optional_entry, format_trigger, nodes_in,
};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// An acknowledgement that a leader has received.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ack {
    pub(super) peer: NodeId,
    pub(super) index: Index,
    /// The trace position of its arrival.
    arrival: usize,
}

impl Explainer<'_> {
    pub(super) fn explain_commit(&mut self, node: NodeId, index: Index, until: Moment) {
        let recording = self.recording;
        let has_committed = |state: &NodeState| state.up && state.commit_index >= index;
        let Some(moment) = recording.history(node).true_since(until, has_committed) else { return };
        let state = recording.state(node, moment);
        let Some(entry) = recording.entry(node, index, moment) else { return };
        let Some((pos, event)) = recording.step_event(node, moment) else { return };
        let state_before = recording.state(node, recording.moment_before(pos));
        match (state.role, event.what) {
            (Role::Leader, _) => self.explain_leader_commit(node, index, entry, moment, pos),
            // A leader steps down in the step that commits its own removal.
            _ if state_before.up && (state_before.role, state_before.term) == (Role::Leader, state.term) => {
                self.explain_leader_commit(node, index, entry, moment, pos);
            }
            (Role::Follower | Role::Candidate, RecordKind::Received(kind))
                if AdminEvent::of(event).is_none() =>
            {
                self.explain_follower_commit(node, index, entry, pos, kind);
            }
            (Role::Follower | Role::Candidate, RecordKind::Started)
                if self.was_committed_before_restart(node, index, entry, moment) => {}
            (Role::Follower | Role::Candidate, _) => {
                let text = (
                    Topic::Commit,
                    format!(
                        "{node} marks {} committed{}, without hearing from a leader",
                        format_entry(index, entry),
                        format_trigger(event)
                    ),
                );
                self.blame_step(node, moment, "§5.3", text);
            }
        }
        self.enqueue(Claim::Holds(node, index, moment));
    }

    /// Returns true if a starting node may consider an index committed: a snapshot on its disk covers
    /// the index, or it had committed the same entry before the restart.
    fn was_committed_before_restart(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        moment: Moment,
    ) -> bool {
        let recording = self.recording;
        let states = recording.history(node).frames.iter().rev().skip_while(|(since, _)| *since >= moment);
        let has_committed = |state: &NodeState| state.up && state.commit_index >= index;
        let prior_commit =
            states.map(|(since, state)| (*since, *state)).find(|(_, state)| has_committed(state));
        let prior_commit =
            prior_commit.filter(|(since, _)| recording.entry(node, index, *since) == Some(entry));
        prior_commit.into_iter().for_each(|(since, _)| self.enqueue(Claim::Committed(node, index, since)));
        prior_commit.is_some() || recording.state(node, moment).covered >= index
    }

    /// Explains a commit that a leader decided by counting replicas.
    fn explain_leader_commit(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        moment: Moment,
        pos: usize,
    ) {
        let state = self.recording.state(node, moment);
        let (term, commit_index) = (state.term, state.commit_index);
        let acks = self.acks_at(node, term, moment);
        let covering: Vec<Ack> = acks.iter().copied().filter(|ack| ack.index >= index).collect();
        let replica_set = covering.iter().fold(node.bit(), |set, ack| set | ack.peer.bit());
        let last_committed = self.recording.entry(node, commit_index, moment);
        let is_old_term = last_committed.is_some_and(|last_committed| last_committed.term != term)
            && !self.is_old_term_commit_safe(node, moment, pos);
        let entry_text = format_entry(index, entry);
        let members = self.commit_config(node, index, moment, replica_set);
        let noun = if covering.iter().any(|ack| self.acked_without_entry(*ack, index, entry)) {
            "acks"
        } else {
            "replicas"
        };
        let tally = self.describe_tally(QuorumKind::Commit, noun, (node, moment), members, replica_set);
        self.explain_quorum_config(QuorumKind::Commit, node, moment, members, replica_set);
        let is_count_known = self.has_ack_data() || !self.may_have_received_ack(node, moment);
        if !is_count_known {
            self.add_line(
                Priority::COMMIT,
                pos,
                "§5.3",
                (Topic::Commit, format!("{node} commits {entry_text}")),
            );
        } else if !self.is_quorum(QuorumKind::Commit, members, replica_set) {
            self.report_stale_ack(node, index, replica_set, moment);
            self.report_short_ack(node, index, &acks, pos);
            let trigger = self.describe_trigger(node, moment);
            let text = (Topic::Commit, format!("{node} commits {entry_text} {tally}{trigger}"));
            self.blame_at(pos, "§5.3", text);
        } else if is_old_term {
            let text = (
                Topic::Commit,
                format!(
                    "{node} commits {entry_text} in term {term} by counting {noun} ({})",
                    comma_separated(replica_set)
                ),
            );
            self.blame_at(pos, "§5.4.2", text);
        } else {
            let text = (Topic::Commit, format!("{node} commits entry {index} in term {term} {tally}"));
            self.add_line(Priority::COUNTED_COMMIT, pos, "§5.3", text);
        }
        let leader_log = self.recording.history(node).memory.entries_at(moment);
        covering.iter().for_each(|ack| self.check_ack(node, index, &leader_log, *ack));
        if is_count_known {
            self.check_leader_durability(node, index, entry, (pos, moment), replica_set);
        }
        if self.contested_entry.is_some_and(|contested| contested == (index, entry)) {
            let ack_moment = |ack: &Ack| Some((ack.peer, self.send_moment(ack.arrival)?.1));
            let replicas: Vec<_> = covering.iter().filter_map(ack_moment).chain([(node, moment)]).collect();
            replicas.iter().for_each(|(peer, since)| self.enqueue(Claim::Lost(*peer, index, *since)));
            if is_old_term {
                replicas.iter().for_each(|(peer, since)| self.enqueue(Claim::Holds(*peer, index, *since)));
            }
        }
        self.enqueue(Claim::Led(node, term));
    }

    /// Returns true if a node did not hold this entry when it sent an ack that covers it.
    fn acked_without_entry(&self, ack: Ack, index: Index, entry: Entry) -> bool {
        self.send_moment(ack.arrival).is_some_and(|(peer, moment)| {
            self.recording.state(peer, moment).up
                && self.recording.entry(peer, index, moment) != Some(entry)
                && !self.is_unrecorded(peer, index, moment)
        })
    }

    /// Reports the latest ack below `index` that a leader received while its own log already reached that
    /// index. The leader may have counted it as a copy.
    fn report_short_ack(&mut self, node: NodeId, index: Index, acks: &[Ack], pos: usize) {
        let short_ack = self.records(0, pos + 1).rfind(|(_, record)| {
            let is_short = acks.iter().any(|ack| ack.peer == record.peer && ack.index < index);
            record.node == node
                && record.what == RecordKind::Received(Kind::AppendEntriesReply)
                && is_short
                && record.granted() == Some(true)
        });
        let Some((arrival, ack)) = short_ack else { return };
        let last_index = self.recording.state(node, self.recording.moment_before(arrival)).last_index;
        if last_index >= index {
            let text = format!(
                "{node} receives {}'s {}, which does not cover entry {index}; its own last index is {last_index}",
                ack.peer,
                format_message(ack)
            );
            self.add_line(Priority::UNSOUND_ACK, arrival, "", (Topic::Start, text));
        }
    }

    /// Reports the last ack of the index from an earlier term that a leader received from a node outside `replica_set`.
    fn report_stale_ack(&mut self, node: NodeId, index: Index, replica_set: u64, moment: Moment) {
        let (recording, term) = (self.recording, self.recording.state(node, moment).term);
        let elected_pos =
            self.last_record(node, RecordKind::Became(Role::Leader), 0, recording.trace_len(moment));
        let Some((since, (until, _))) = elected_pos.zip(recording.step_event(node, moment)) else { return };
        let stale_ack = self.records(since, until).rfind(|(_, record)| {
            let is_ack = record.what == RecordKind::Received(Kind::AppendEntriesReply)
                && record.granted() == Some(true);
            let would_count = replica_set & record.peer.bit() == 0 && record.event().log_index() >= index;
            record.node == node && is_ack && would_count && Term::from(record.term) < term
        });
        if let Some((pos, record)) = stale_ack {
            self.add_line(
                Priority::STALE_ACK,
                pos,
                "",
                format!("{node} receives {}'s stale {}", record.peer, format_message(record)),
            );
        }
    }

    /// The highest index that each peer had acknowledged to the leader of this term.
    fn acks_at(&self, node: NodeId, term: Term, moment: Moment) -> Vec<Ack> {
        self.acks_before(node, term, self.recording.trace_len(moment))
    }

    /// Like `acks_at`, up to a position of the trace.
    pub(super) fn acks_before(&self, node: NodeId, term: Term, until: usize) -> Vec<Ack> {
        let mut highest: Vec<Ack> = Vec::new();
        for (pos, record) in self.records(0, until) {
            let is_ack = record.what == RecordKind::Received(Kind::AppendEntriesReply)
                && record.granted() == Some(true);
            // A peer cannot hold more of the leader's log than the log contains.
            let last_index = || self.recording.state(node, self.recording.moment_before(pos)).last_index;
            if record.node != node || !is_ack || Term::from(record.term) != term {
                continue;
            }
            let new_ack = Ack { peer: record.peer, index: self.acked_index(pos), arrival: pos };
            if new_ack.index > last_index() {
                continue;
            }
            match highest.iter_mut().find(|ack| ack.peer == new_ack.peer) {
                Some(ack) if new_ack.index > ack.index => *ack = new_ack,
                Some(_) => {}
                None => highest.push(new_ack),
            }
        }
        highest
    }

    /// The index up to which each peer had acknowledged the log of a leader in a term.
    pub(super) fn acked_indexes(&self, leader: NodeId, term: Term, moment: Moment) -> Vec<(NodeId, Index)> {
        self.acks_at(leader, term, moment).into_iter().map(|ack| (ack.peer, ack.index)).collect()
    }

    /// Returns true if the system reports which AppendEntries replies succeed, and up to which index.
    /// Otherwise the replicas that a leader counted are unknown.
    pub(super) fn has_ack_data(&self) -> bool {
        self.recording.nodes() == 1 || self.reports_acks()
    }

    /// Returns true if a node had received a message by this moment that may have been an acknowledgement.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only messages can be acknowledgements")]
    pub(super) fn may_have_received_ack(&self, node: NodeId, moment: Moment) -> bool {
        let may_be_ack = |record: &Record| match record.what {
            RecordKind::Received(Kind::AppendEntriesReply | Kind::Other) => true,
            RecordKind::Received(Kind::Named(_)) => AdminEvent::of(record).is_none(),
            _ => false,
        };
        self.records(0, self.recording.trace_len(moment))
            .any(|(_, record)| record.node == node && may_be_ack(record))
    }

    /// A node that acknowledges an entry must have it, and all earlier entries, on disk (figure 2).
    /// Blames a node that does not.
    pub(super) fn check_ack(&mut self, leader: NodeId, index: Index, leader_log: &[Entry], ack: Ack) {
        let recording = self.recording;
        let Some(send_pos) = recording.trace().send_pos(ack.arrival) else { return };
        let Some((peer, moment)) = self.send_moment(ack.arrival) else { return };
        let step = recording.trace().records()[send_pos].step;
        let step_ended = recording.moments()[moment].ended == Some((step, peer));
        if let Some(diff_index) =
            first_mismatch(leader_log, &recording.history(peer).memory.entries_at(moment), index)
                .filter(|_| step_ended)
        {
            self.false_acks.extend(self.describe_false_ack(leader, send_pos, moment));
            return self.explain_divergent_ack(leader, peer, diff_index, (step, moment));
        }
        let disk_moment = self.disk_moment_at(peer, send_pos);
        if self.needs_fsync()
            && first_mismatch(leader_log, &recording.history(peer).disk.entries_at(disk_moment), index)
                .is_some()
        {
            let event_pos = recording.trace().step_start(step).map_or(send_pos, |(pos, _)| pos);
            let text = (Topic::Log, self.describe_premature_ack(event_pos, ack.index, leader));
            match self.check_ignored_disk_error(peer, send_pos) {
                true => self.add_line(Priority::UNSOUND_ACK, send_pos, "figure 2", text),
                false => self.blame_at(send_pos, "figure 2", text),
            }
        }
    }

    /// Describes the ack sent at this position, if its sender could have known that its log differs from the
    /// leader's. A node compares only terms, and may trust what it has committed.
    fn describe_false_ack(&self, leader: NodeId, send_pos: usize, moment: Moment) -> Option<(usize, String)> {
        let (recording, ack) = (self.recording, self.record(send_pos));
        let (peer, index, term) = (ack.node, ack.event().log_index(), Term::from(ack.term));
        let (pos, event) = recording.trace().step_start(ack.step)?;
        let (local_entry, leader_entry) =
            (recording.entry(peer, index, moment), recording.entry(leader, index, moment)?);
        let is_current = [peer, leader].into_iter().all(|node| recording.state(node, moment).term == term);
        let is_trusted =
            index <= recording.state(peer, moment).commit_index || self.is_unrecorded(peer, index, moment);
        let text = format!(
            "{peer} acks index {index}{}; it has {} where {leader} has {}",
            format_trigger(event),
            format_optional_entry(index, local_entry),
            format_entry(index, leader_entry)
        );
        (is_current
            && !is_trusted
            && local_entry.is_none_or(|local_entry| local_entry.term != leader_entry.term))
        .then_some((pos, text))
    }

    /// Blames the first counted ack of entries that differ from the leader's, unless that step or an earlier
    /// one is blamed already.
    pub(super) fn blame_false_ack(&mut self) {
        let Some((pos, text)) = std::mem::take(&mut self.false_acks).into_iter().min() else { return };
        if !self.lines.iter().any(|ranked| ranked.line.broken && ranked.pos <= pos) {
            self.blame_at(pos, "figure 2", (Topic::Log, text));
        }
    }

    /// Returns true if a missing fsync matters. It does not if unsynced writes survive crashes and no
    /// durability property was violated.
    fn needs_fsync(&self) -> bool {
        let properties = [Property::PersistBeforeSend, Property::CommitDurability];
        !self.recording.keeps_writes
            || self.verdict.violations().any(|finding| properties.contains(&finding.property))
    }

    /// An entry from an earlier term may be committed if every voter has it, or if it already is (§5.4.2).
    fn is_old_term_commit_safe(&self, node: NodeId, moment: Moment, pos: usize) -> bool {
        let NodeState { commit_index: index, members: config, .. } = self.recording.state(node, moment);
        let has_entry = |voter| {
            self.recording.stored_entry(voter, index, moment) == self.recording.entry(node, index, moment)
        };
        // If the checker reported this commit, the leader did not know that every voter had the entry.
        let is_reported = self.verdict.violations().any(|finding| {
            finding.property == Property::CommittedByTheRule
                && self.recording.step_end(finding.at.step, node) == moment
        });
        !is_reported && nodes_in(config.voters | config.outgoing).all(has_entry)
            || self.node_ids().any(|other| has_entry(other) && self.highest_commit(other, pos) >= index)
    }

    /// Explains a step in which a node acknowledged an entry that differs from the leader's.
    fn explain_divergent_ack(
        &mut self,
        leader: NodeId,
        peer: NodeId,
        diff_index: Index,
        (step, moment): (u32, Moment),
    ) {
        let recording = self.recording;
        let written_at = |node: NodeId| {
            recording.history(node).memory.last_change(diff_index, moment).map(|change| change.moment)
        };
        let since = written_at(peer).into_iter().chain(written_at(leader)).min().unwrap_or(0);
        let request = recording.trace().step_start(step).and_then(|(pos, _)| self.append_at(pos));
        let is_blamed = request.is_some_and(|received| self.check_append(&received));
        if !is_blamed && !self.check_appends_between(peer, diff_index, (since, moment)) {
            self.enqueue(Claim::Holds(peer, diff_index, moment));
            self.enqueue(Claim::Holds(leader, diff_index, moment));
        }
    }

    /// Explains how a follower acknowledged entries that differ from the leader's, so that the leader
    /// never sends it the right ones.
    pub(super) fn explain_false_ack(&mut self, leader: NodeId, peer: NodeId, last_moment: Moment) {
        let recording = self.recording;
        let term = recording.state(leader, last_moment).term;
        let Some(ack) = self.acks_at(leader, term, last_moment).into_iter().find(|ack| ack.peer == peer)
        else {
            return;
        };
        let (Some(send_pos), Some((_, moment))) =
            (recording.trace().send_pos(ack.arrival), self.send_moment(ack.arrival))
        else {
            return;
        };
        let log_of = |node: NodeId| recording.history(node).memory.entries_at(moment);
        if let Some(diff_index) = first_mismatch(&log_of(leader), &log_of(peer), ack.index) {
            let text = (Topic::Log, format!("{peer} acks index {} to {leader}", ack.index));
            self.add_line(Priority::MISLEADING_ACK, send_pos, "§5.3", text);
            self.explain_divergent_ack(
                leader,
                peer,
                diff_index,
                (recording.trace().records()[send_pos].step, moment),
            );
        }
    }

    /// Returns a moment at which the disk of a node was in the same state as at this position of the trace. If a sync
    /// ended between two moments, all writes between them count as durable, which never blames a correct node.
    pub(super) fn disk_moment_at(&self, node: NodeId, pos: usize) -> Moment {
        let (before, after) = (self.recording.moment_before(pos), self.recording.moment_after(pos));
        let mut between = self.records(self.recording.trace_len(before), pos);
        let synced = between.any(|(_, record)| record.node == node && record.what == RecordKind::Synced);
        if synced { after } else { before }
    }

    /// If the leader's own copy is needed for the quorum, it must be durable (thesis §10.2.1).
    fn check_leader_durability(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        (pos, moment): (usize, Moment),
        replica_set: u64,
    ) {
        let members = self.commit_config(node, index, moment, replica_set);
        let needs_own_copy = self.is_quorum(QuorumKind::Commit, members, replica_set)
            && !self.is_quorum(QuorumKind::Commit, members, replica_set & !node.bit());
        if needs_own_copy
            && self.needs_fsync()
            && self.recording.stored_entry(node, index, moment) != Some(entry)
        {
            let text = (
                Topic::Commit,
                format!(
                    "{node} commits {} before its own copy is durable, {}",
                    format_entry(index, entry),
                    self.describe_tally(
                        QuorumKind::Commit,
                        "replicas",
                        (node, moment),
                        members,
                        replica_set & !node.bit()
                    )
                ),
            );
            self.report_write_during_fsync(pos, index);
            self.blame_at(pos, "thesis §10.2.1", text);
        }
    }

    /// Explains a commit index that a follower learned from a leader's message.
    fn explain_follower_commit(&mut self, node: NodeId, index: Index, entry: Entry, pos: usize, kind: Kind) {
        let record = &self.recording.trace().records()[pos];
        let leader = record.peer;
        let received = self.append_at(pos);
        let is_blamed = received.is_some_and(|received| self.check_append(&received));
        let Some((_, sent_at)) = self.send_moment(pos) else { return };
        let last_index = record.event().log_index();
        let leader_entry = self.recording.entry(leader, index, sent_at);
        let is_leader_up = self.recording.state(leader, sent_at).up;
        let differs = is_leader_up && leader_entry != Some(entry);
        if kind == Kind::AppendEntries && differs && index > last_index && !is_blamed {
            let text = (
                Topic::Commit,
                format!(
                    "{node} commits its own {}{}, which only verifies the log up to index \
                 {last_index}; {leader} has {}",
                    format_entry(index, entry),
                    format_trigger(record),
                    format_optional_entry(index, leader_entry)
                ),
            );
            self.blame_at(pos, "figure 2", text);
        } else if kind == Kind::InstallSnapshot && differs && leader_entry.is_some() && !is_blamed {
            let (local_entry, leader_entry) =
                (format_entry(index, entry), format_optional_entry(index, leader_entry));
            let text = format!(
                "{node} commits its own {local_entry}{} without verifying it; {leader} has {leader_entry}",
                format_trigger(record)
            );
            self.blame_at(pos, "§7", (Topic::Commit, text));
        } else {
            let text =
                (Topic::Commit, format!("{node} learns from {leader} that index {index} is committed"));
            self.add_line(Priority::LEARNED_COMMIT, pos, "§5.3", text);
        }
        self.enqueue(Claim::Committed(leader, index, sent_at));
    }
}

/// The lowest index, up to `index`, at which two logs differ.
fn first_mismatch(log: &[Entry], other: &[Entry], index: Index) -> Option<Index> {
    (1..=index).find(|i| {
        let pos = *i as usize - 1;
        log.get(pos) != other.get(pos)
    })
}
