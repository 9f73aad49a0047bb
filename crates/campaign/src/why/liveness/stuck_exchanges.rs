//! Finds exchanges that repeat without effect after the faults have ended: ignored requests, snapshots that
//! never finish, and elections that never end. One occurrence proves nothing, so each rule needs several.

use crate::recording::Moment;
use crate::recording::indexed_trace::{is_granted, is_sent, receives, sends};
use crate::recording::node_history::NodeState;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{format_log_end, format_message, format_nodes, format_trigger, is_voter_in};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::decoded::{Payload, TraceEvent};
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// How often an exchange must fail before a step is blamed.
const MIN_REPEATS: usize = 5;

/// The requests that need a reply.
const REQUESTS: [&str; 5] = ["AppendEntries", "InstallSnapshot", "Heartbeat", "RequestVote", "PreVote"];

impl Explainer<'_> {
    /// Tries each rule on each working node, until a step is blamed.
    pub(in crate::why) fn check_stuck_exchanges(&mut self, since: usize, last_moment: Moment) {
        let rules = [
            Self::check_ignored_requests,
            Self::check_endless_snapshot,
            Self::check_unused_quorum,
            Self::check_denied_pre_votes,
            Self::check_unrequested_votes,
            Self::check_unreplicated_member,
            Self::check_rejected_clients,
        ];
        for rule in rules {
            for node in self.node_ids() {
                let is_healthy = self
                    .recording
                    .final_faults(node)
                    .is_some_and(|faults| !faults.paused && faults.disk == DiskState::Works)
                    && self.backlogged_since(node, last_moment).is_none();
                if is_healthy && self.recording.state(node, last_moment).up && !self.has_blame() {
                    rule(self, node, since);
                }
            }
        }
    }

    fn check_ignored_requests(&mut self, node: NodeId, since: usize) {
        let mut unanswered: BTreeMap<(NodeId, &str), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since, usize::MAX).filter(|(_, record)| record.node == node) {
            if let Some(name) = REQUESTS.into_iter().find(|name| receives(record, name)) {
                unanswered.entry((record.peer, name)).or_default().push(pos);
            } else if is_sent(record) && !REQUESTS.iter().any(|name| sends(record, name)) {
                // A direct reply to one kind of request does not answer the other kinds.
                let event = self.recording.trace().step_start(record.step).map(|(_, event)| event);
                let answered =
                    REQUESTS.into_iter().find(|name| event.is_some_and(|event| receives(event, name)));
                unanswered.retain(|(peer, name), _| {
                    *peer != record.peer || answered.is_some_and(|kind| kind != *name)
                });
            }
        }
        for ((_, name), mut positions) in unanswered {
            positions.retain(|pos| match name.ends_with("Vote") {
                true => self.should_grant_vote(*pos),
                false => {
                    Term::from(self.record(*pos).term)
                        >= self.recording.state(node, self.recording.moment_before(*pos)).term
                }
            });
            // A reply may be waiting for the disk.
            positions.retain(|pos| self.is_synced(node, *pos));
            if let Some(first) = self.first_if_persistent(&positions) {
                let request = self.record(first);
                let text = format!(
                    "{node} replies neither to {}'s {} nor to later ones; it uses {}",
                    request.peer,
                    format_message(request),
                    self.describe_config_at(node, first)
                );
                return self.blame_at(first, "figure 2", text);
            }
        }
    }

    /// A voter that times out must request enough votes to win, in both halves of a joint configuration
    /// (§6).
    fn check_unrequested_votes(&mut self, node: NodeId, since: usize) {
        let (recording, last_moment) = (self.recording, self.recording.moments().len() - 1);
        let NodeState { members, last_applied, commit_index, .. } = recording.state(node, last_moment);
        let Some(adopted_at) =
            recording.history(node).true_since(last_moment, |state| state.up && state.members == members)
        else {
            return;
        };
        let node_records = || {
            self.records(since.max(recording.trace_len(adopted_at)), usize::MAX)
                .filter(|(_, record)| record.node == node)
        };
        // Some designs do not campaign while committed entries are unapplied.
        if !is_voter_in(members, node) || last_applied < commit_index {
            return;
        }
        let live_voters = self
            .node_ids()
            .filter(|voter| recording.state(*voter, last_moment).up && is_voter_in(members, *voter));
        let live_voters = live_voters.fold(0, |set, voter| set | voter.bit());
        let rounds_of = |name| {
            node_records().filter(|(_, record)| sends(record, name)).map(|(pos, _)| pos).collect::<Vec<_>>()
        };
        let is_silent = |step| !recording.trace().step_records(step).any(|(_, record)| is_sent(record));
        let timeouts = node_records().rev().filter(|(_, record)| record.what == RecordKind::ElectionTimeout);
        let mut silent_timeouts: Vec<usize> =
            timeouts.take_while(|(_, record)| is_silent(record.step)).map(|(pos, _)| pos).collect();
        silent_timeouts.reverse();
        for (positions, request) in [
            (rounds_of("PreVote"), "PreVote"),
            (rounds_of("RequestVote"), "RequestVote"),
            (silent_timeouts, "PreVote or RequestVote"),
        ] {
            let Some(first) = self.first_if_persistent(&positions) else { continue };
            let sent = node_records().filter(|(pos, record)| {
                *pos >= first && request.split(" or ").any(|name| sends(record, name))
            });
            let requested = sent.fold(node.bit(), |set, (_, record)| set | record.peer.bit());
            if self.is_quorum(QuorumKind::Election, members, live_voters)
                && !self.is_quorum(QuorumKind::Election, members, requested & live_voters)
                && self.is_leaderless(recording.moment_before(first))
            {
                let text = format!(
                    "{node} sends no {request} to {}{}, or later, so it cannot reach a quorum of {}",
                    format_nodes(live_voters & !requested),
                    self.describe_trigger(node, recording.step_end(self.record(first).step, node)),
                    self.describe_config_at(node, first)
                );
                let section = if members.is_joint() { "§6" } else { "§5.2" };
                return self.blame_at(first, section, (Topic::Vote, text));
            }
        }
    }

    /// A leader must replicate to every member of its configuration, including learners (thesis §4.2.1).
    fn check_unreplicated_member(&mut self, leader: NodeId, _since: usize) {
        let (recording, last_moment) = (self.recording, self.recording.moments().len() - 1);
        for peer in self.peers(leader, last_moment) {
            let has_peer = |state: &NodeState| {
                state.up && state.role == Role::Leader && state.members.all_nodes() & peer.bit() != 0
            };
            let Some(added_at) = recording.history(leader).true_since(last_moment, has_peer) else { return };
            let Some(added_at) = self.steps_of(leader).find(|moment| *moment >= added_at) else { return };
            let leader_records = self
                .records(recording.trace_len(added_at), usize::MAX)
                .filter(|(_, record)| record.node == leader);
            let leader_records: Vec<usize> = leader_records.map(|(pos, _)| pos).collect();
            let is_sent_to_peer = |pos: &usize| is_sent(self.record(*pos)) && self.record(*pos).peer == peer;
            if self.first_if_persistent(&leader_records).is_some()
                && !leader_records.iter().any(is_sent_to_peer)
            {
                let config =
                    self.describe_config(leader, recording.state(leader, added_at).members, added_at);
                let text = format!("{leader} leads with {config}, but sends {peer} nothing after this step");
                return self.blame_step(leader, added_at, "§6", (Topic::Configuration, text));
            }
        }
    }

    /// A leader may reject clients only for a while, such as during a transfer (thesis §3.10).
    fn check_rejected_clients(&mut self, leader: NodeId, since: usize) {
        let (recording, last_moment) = (self.recording, self.recording.moments().len() - 1);
        let state = recording.state(leader, last_moment);
        let is_idle =
            |other: &NodeState| other.role == Role::Leader && other.commit_index == state.last_index;
        let Some(idle_since) = recording.history(leader).true_since(last_moment, is_idle) else { return };
        let leader_records =
            |from, to| self.records(from, to).filter(move |(_, record)| record.node == leader);
        let transfer_end = leader_records(0, usize::MAX)
            .rfind(|(_, record)| matches!(record.event(), TraceEvent::TransferEnded { .. }));
        let from = since.max(recording.trace_len(idle_since)).max(transfer_end.map_or(0, |(pos, _)| pos));
        let refusals: Vec<usize> = leader_records(from, usize::MAX)
            .filter(|(_, record)| record.what == RecordKind::Refused)
            .map(|(pos, _)| pos)
            .collect();
        let Some(first) = self.first_if_persistent(&refusals) else { return };
        if let Some((pos, record)) = transfer_end {
            self.add_line(
                Priority::TRANSFER_END,
                pos,
                "",
                format!("{leader} reports the end of its transfer to {}", record.peer),
            );
        }
        let text = format!(
            "{leader} rejects {} client requests from here on, although it is leader",
            refusals.len()
        );
        self.blame_at(first, "§8", text);
    }

    fn is_synced(&self, node: NodeId, pos: usize) -> bool {
        self.last_record(node, RecordKind::Wrote, 0, pos)
            <= self.last_record(node, RecordKind::Synced, 0, pos)
    }

    fn describe_config_at(&self, node: NodeId, pos: usize) -> String {
        let moment = self.recording.moment_before(pos);
        self.describe_config(node, self.recording.state(node, moment).members, moment)
    }

    /// The first of these positions, if there are enough of them and they span several election
    /// timeouts.
    fn first_if_persistent(&self, positions: &[usize]) -> Option<usize> {
        let (first, last) = (*positions.first()?, *positions.last()?);
        let span = self.record(last).time - self.record(first).time;
        (positions.len() >= MIN_REPEATS
            && span > self.recording.election_timeout_min().saturating_mul(MIN_REPEATS as u64))
        .then_some(first)
    }

    /// Returns true if the vote request at this position should be granted: there is no recent leader,
    /// its term is current, and the candidate's log is up-to-date.
    fn should_grant_vote(&self, pos: usize) -> bool {
        let (recording, request, moment) =
            (self.recording, self.record(pos), self.recording.moment_before(pos));
        let rank = |node| self.last_log_ids(node, moment)[1];
        let cutoff =
            request.time.saturating_sub(recording.election_timeout_min().saturating_mul(MIN_REPEATS as u64));
        let cutoff_moment = recording.moments().partition_point(|info| info.time < cutoff);
        Term::from(request.term) >= recording.state(request.node, moment).term
            && rank(request.peer) >= rank(request.node)
            && recording.state(request.node, cutoff_moment).life == recording.state(request.node, moment).life
            && self.is_leaderless(cutoff_moment)
    }

    /// Returns true if no node leads from this moment on.
    fn is_leaderless(&self, since: Moment) -> bool {
        self.node_ids().all(|node| {
            self.recording
                .history(node)
                .first_where(since, |state| state.up && state.role == Role::Leader)
                .is_none()
        })
    }

    fn check_denied_pre_votes(&mut self, node: NodeId, since: usize) {
        let replies = self
            .records(since, usize::MAX)
            .filter(|(_, record)| record.node == node && sends(record, "PreVoteReply"));
        let denied = replies.rev().take_while(|(_, reply)| !is_granted(reply));
        let requests =
            denied.filter_map(|(_, reply)| self.recording.trace().step_start(reply.step)).map(|(pos, _)| pos);
        let mut positions: Vec<usize> = requests.filter(|pos| self.should_grant_vote(*pos)).collect();
        positions.reverse();
        let Some(pos) = self.first_if_persistent(&positions) else { return };
        let (candidate, moment) = (self.record(pos).peer, self.recording.moment_before(pos));
        let text = format!(
            "{node} does not grant {candidate} a pre-vote, although there is no leader; its log {}, \
             {candidate}'s {}",
            format_log_end(self.recording.last_log_id(node, moment)),
            format_log_end(self.recording.last_log_id(candidate, moment))
        );
        self.blame_at(pos, "thesis §9.6", (Topic::Vote, text));
    }

    /// A quorum of pre-votes must start an election, and a quorum of votes must win it.
    fn check_unused_quorum(&mut self, node: NodeId, since: usize) {
        let recording = self.recording;
        let (mut round_step, mut granted, mut unused_quorums) = (0, 0, Vec::new());
        for (pos, record) in self.records(since, usize::MAX).filter(|(_, record)| record.node == node) {
            if sends(record, "PreVote") || sends(record, "RequestVote") {
                (round_step, granted) = (record.step, node.bit());
            } else if (receives(record, "PreVoteReply") || receives(record, "RequestVote reply"))
                && is_granted(record)
                && recording
                    .trace()
                    .step_start(record.cause)
                    .is_some_and(|(_, request)| request.cause == round_step)
            {
                let [at_round_start, at_reply] = [round_step, record.step]
                    .map(|step| recording.state(node, recording.step_end(step, node)));
                let had_quorum = self.is_quorum(QuorumKind::Election, at_reply.members, granted);
                granted |= record.peer.bit();
                if !had_quorum
                    && self.is_quorum(QuorumKind::Election, at_reply.members, granted)
                    && at_reply == at_round_start
                    && at_reply.stored_term == at_reply.term
                {
                    unused_quorums.push((pos, granted));
                }
            }
        }
        let positions: Vec<usize> = unused_quorums.iter().map(|(pos, _)| *pos).collect();
        if let Some(pos) = self
            .first_if_persistent(&positions)
            .filter(|pos| self.is_leaderless(recording.moment_before(*pos)))
        {
            let (noun, next_action, section) = match receives(self.record(pos), "PreVoteReply") {
                true => ("pre-votes", "start an election", "thesis §9.6"),
                false => ("votes", "become leader", "§5.2"),
            };
            let (moment, supporters) = (recording.moment_before(pos), unused_quorums[0].1);
            let tally = self.describe_tally(
                QuorumKind::Election,
                noun,
                (node, moment),
                self.counting_config(QuorumKind::Election, node, moment, supporters),
                supporters,
            );
            self.blame_at(pos, section, format!("{node} has a quorum {tally} but does not {next_action}"));
        }
    }

    /// Checks the snapshot chunks that a node has received since it last accepted log entries.
    fn check_endless_snapshot(&mut self, node: NodeId, since: usize) {
        let changes = self.recording.history(node).memory.changes.iter().rev();
        let mut events = changes.filter_map(|change| self.recording.step_event(node, change.moment));
        let append_pos = events.find(|(_, event)| receives(event, "AppendEntries")).map_or(0, |(pos, _)| pos);
        let later_records = self.records(since.max(append_pos), usize::MAX);
        let chunks: Vec<usize> = later_records
            .filter(|(_, record)| record.node == node && receives(record, "InstallSnapshot"))
            .map(|(pos, _)| pos)
            .collect();
        let mut wasted_by_node: BTreeMap<NodeId, Vec<(usize, String)>> = BTreeMap::new();
        for (pos, text) in chunks.windows(2).filter_map(|pair| self.wasted_chunk(pair[0], pair[1])) {
            wasted_by_node.entry(self.record(pos).node).or_default().push((pos, text));
        }
        let mut most_wasted = wasted_by_node.into_values().max_by_key(Vec::len).unwrap_or_default();
        most_wasted.sort();
        let positions: Vec<usize> = most_wasted.iter().map(|(pos, _)| *pos).collect();
        if self.first_if_persistent(&positions).is_some() {
            // A correct exchange may waste its first chunks, too.
            let blamed_index =
                (MIN_REPEATS - 1..most_wasted.len()).find(|i| self.has_fresh_reply(positions[*i]));
            let (pos, text) = most_wasted.swap_remove(blamed_index.unwrap_or(MIN_REPEATS - 1));
            self.blame_at(pos, "figure 13", text);
        }
    }

    /// Returns true if the node at this position has heard from the peer since it last took a snapshot. It cannot
    /// have switched snapshots because the peer seemed to be down.
    fn has_fresh_reply(&self, pos: usize) -> bool {
        let Record { node, peer, .. } = *self.record(pos);
        let is_reply = |record: &Record| {
            let request = self.recording.trace().step_start(record.cause);
            record.peer == peer
                && matches!(record.what, RecordKind::Received(_))
                && request.is_some_and(|(_, request)| receives(request, "InstallSnapshot"))
        };
        let since = self.last_record(node, RecordKind::WroteSnapshot, 0, pos).unwrap_or(0);
        self.records(since, pos + 1).any(|(_, record)| record.node == node && is_reply(record))
    }

    /// Returns true if a node's commitIndex rises within a few election timeouts after this position.
    fn advances_soon(&self, node: NodeId, pos: usize) -> bool {
        let (recording, now) = (self.recording, self.recording.moment_before(pos));
        let commit_index = recording.state(node, now).commit_index;
        let deadline = self
            .record(pos)
            .time
            .saturating_add(recording.election_timeout_min().saturating_mul(MIN_REPEATS as u64));
        recording
            .history(node)
            .first_where(now, |state| state.commit_index > commit_index)
            .is_some_and(|moment| recording.moments()[moment].time <= deadline)
    }

    /// Compares two consecutive chunks. Returns the step that kept the snapshot from advancing, if any.
    fn wasted_chunk(&self, first: usize, second: usize) -> Option<(usize, String)> {
        let (trace, record) = (self.recording.trace(), self.record(first));
        let (node, leader, send_pos) = (record.node, record.peer, trace.send_pos(second)?);
        let ((index, number), (next_index, next_number)) =
            (chunk_id(record)?, chunk_id(self.record(second))?);
        let is_installed =
            self.recording.state(node, self.recording.moment_before(second)).commit_index >= index.into();
        let next_message = format_message(self.record(send_pos));
        if next_index != index {
            let text = format!(
                "{leader} sends {node} {next_message}, abandoning its unfinished snapshot at index {index}"
            );
            // A leader may start over for a follower that does not respond, or that reports having no chunks.
            let has_responded = self.records(trace.send_pos(first)?, send_pos).any(|(_, reply)| {
                (reply.node, reply.peer) == (leader, node)
                    && matches!(reply.what, RecordKind::Received(_))
                    && !matches!(reply.event().payload(), Some(Payload::Other { index: 1.., count: 0 }))
                    && trace
                        .step_start(reply.cause)
                        .is_some_and(|(_, event)| receives(event, "InstallSnapshot"))
            });
            return (has_responded && !is_installed && !self.advances_soon(node, send_pos))
                .then_some((send_pos, text));
        }
        let (arrival, reply) = self.records(first, send_pos).find(|(_, reply)| {
            (reply.node, reply.cause) == (leader, record.step)
                && matches!(reply.what, RecordKind::Received(_))
        })?;
        let is_accepted = match reply.event().payload() {
            Some(Payload::Other { count, .. }) => count >= number,
            _ => is_granted(reply) && reply.event().log_index() >= index.into(),
        };
        (next_number <= number).then(|| match is_accepted {
            true => (
                arrival,
                format!("{leader} does not advance{}: it next sends {next_message}", format_trigger(reply)),
            ),
            false => (first, format!("{node} does not acknowledge {leader}'s {}", format_message(record))),
        })
    }
}

/// The snapshot index and the chunk number of an InstallSnapshot.
fn chunk_id(record: &Record) -> Option<(u32, u32)> {
    let Payload::InstallSnapshot { last_index, piece } = record.event().payload()? else { return None };
    Some((last_index, piece))
}
