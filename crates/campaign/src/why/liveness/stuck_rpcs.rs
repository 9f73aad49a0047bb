//! Finds RPCs that are retried without effect after fault injection has ended: ignored requests,
//! snapshot transfers that never finish, and elections that never produce a leader. A single failed
//! RPC is normal, so each check requires several failures before blaming a step.

use crate::recording::Moment;
use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, is_send_of, is_sent};
use crate::recording::node_history::NodeState;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{
    format_log_end, format_message, format_nodes, format_trigger, is_voter_in, message_name,
};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::decoded::{Payload, TraceEvent};
use whitewater_sim::trace::{Record, RecordKind};

/// How often an RPC must fail before the explanation blames a step for it. The first and the last
/// failure must also be more than this many election timeouts apart.
const MIN_FAILED_ATTEMPTS: usize = 5;

/// The names of the RPC requests to which the receiver must reply.
const RPC_REQUEST_NAMES: [&str; 5] =
    ["AppendEntries", "InstallSnapshot", "Heartbeat", "RequestVote", "PreVote"];

impl Explainer<'_> {
    /// Looks for an RPC that a healthy node keeps repeating or ignoring after trace position
    /// `since_pos`. Stops as soon as one of the checks has blamed a step.
    pub(in crate::why) fn check_stuck_rpcs(&mut self, since_pos: usize) {
        let stall_checks = [
            Self::check_outdated_request_term,
            Self::check_ignored_requests,
            Self::check_endless_snapshot,
            Self::check_ignored_vote_quorum,
            Self::check_denied_pre_votes,
            Self::check_missing_vote_requests,
            Self::check_member_not_contacted,
            Self::check_rejected_clients,
        ];
        for stall_check in stall_checks {
            for node in self.node_ids() {
                if self.is_healthy_at_end(node) && !self.has_blamed_step() {
                    stall_check(self, node, since_pos);
                }
            }
        }
    }

    /// Blames a node whose requests keep carrying an earlier term than its own. Their receivers must reject them (§5.1).
    fn check_outdated_request_term(&mut self, node: NodeId, since_pos: usize) {
        let own_term = |pos: usize| self.recording.state(node, self.recording.moment_before(pos)).term;
        // Term 0 means that the message does not expose its term, and the trace saturates a very large one.
        let is_outdated = |(pos, record): &(usize, &Record)| {
            (1..u32::MAX).contains(&record.term) && Term::from(record.term) < own_term(*pos)
        };
        let first_outdated_pos = |rpc_name: &str| {
            let sends = self
                .records(since_pos, usize::MAX)
                .filter(|(_, record)| record.node == node && is_send_of(record, rpc_name));
            let mut positions = Vec::from_iter(sends.rev().take_while(is_outdated).map(|(pos, _)| pos));
            positions.reverse();
            self.first_of_sustained_failures(&positions)
        };
        let Some(pos) = RPC_REQUEST_NAMES.into_iter().find_map(first_outdated_pos) else { return };
        let request = self.record_at(pos);
        let text = format!(
            "{node} is in term {}, but sends {} this and every later {} with an earlier term ({})",
            own_term(pos),
            request.peer,
            message_name(request),
            request.term
        );
        self.blame_record(pos, "§5.1", text);
    }

    fn check_ignored_requests(&mut self, node: NodeId, since_pos: usize) {
        let mut unanswered_requests: BTreeMap<(NodeId, &str), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since_pos, usize::MAX).filter(|(_, record)| record.node == node) {
            if let Some(rpc_name) =
                RPC_REQUEST_NAMES.into_iter().find(|rpc_name| is_receipt_of(record, rpc_name))
            {
                unanswered_requests.entry((record.peer, rpc_name)).or_default().push(pos);
            } else if is_sent(record)
                && !RPC_REQUEST_NAMES.iter().any(|rpc_name| is_send_of(record, rpc_name))
            {
                // If this message is sent while handling a request, it answers only that kind of request. Otherwise
                // assume that it answers all of the peer's requests.
                let event = self.recording.trace().step_start(record.step).map(|(_, event)| event);
                let answered_rpc = RPC_REQUEST_NAMES
                    .into_iter()
                    .find(|rpc_name| event.is_some_and(|event| is_receipt_of(event, rpc_name)));
                unanswered_requests.retain(|(peer, rpc_name), _| {
                    *peer != record.peer
                        || answered_rpc.is_some_and(|answered_name| answered_name != *rpc_name)
                });
            }
        }
        for ((_, rpc_name), mut positions) in unanswered_requests {
            positions.retain(|pos| match rpc_name.ends_with("Vote") {
                true => self.should_grant_vote(*pos),
                false => {
                    Term::from(self.record_at(*pos).term)
                        >= self.recording.state(node, self.recording.moment_before(*pos)).term
                }
            });
            // Ignore requests that arrived while the node had unsynced writes, because the reply may be waiting
            // for an fsync in the background.
            let syncs_in_background =
                self.first_record_pos(node, RecordKind::Durable, 0, usize::MAX).is_some();
            positions.retain(|pos| !syncs_in_background || self.are_writes_synced(node, *pos));
            if let Some(first_pos) = self.first_of_sustained_failures(&positions) {
                let request = self.record_at(first_pos);
                let decision = format!(
                    "{node} replies neither to {}'s {} nor to later ones",
                    request.peer,
                    format_message(request)
                );
                let text = format!("{decision}; it uses {}", self.describe_config_at(node, first_pos));
                // A voter may deny a request by ignoring it.
                return match rpc_name.ends_with("Vote") {
                    true => self.blame_response(first_pos, "figure 2", &decision, (LineTopic::Other, text)),
                    false if rpc_name == "InstallSnapshot" => self.blame_record(first_pos, "figure 13", text),
                    false => self.blame_record(first_pos, "figure 2", text),
                };
            }
        }
    }

    /// Blames a voter that repeatedly times out without requesting votes from enough live nodes to win.
    /// In a joint configuration, the candidate must ask a quorum of both the old and the new voters
    /// (§6).
    fn check_missing_vote_requests(&mut self, node: NodeId, since_pos: usize) {
        let (recording, last_time_point) = (self.recording, self.recording.moments().len() - 1);
        let NodeState { members, last_applied, commit_index, .. } = recording.state(node, last_time_point);
        let Some(config_adopted_time_point) = recording
            .history(node)
            .state_matches_since(last_time_point, |state| state.up && state.members == members)
        else {
            return;
        };
        let node_records = || {
            self.records(since_pos.max(recording.trace_len(config_adopted_time_point)), usize::MAX)
                .filter(|(_, record)| record.node == node)
        };
        // Some Raft implementations do not campaign until they have applied all committed entries.
        if !is_voter_in(members, node) || last_applied < commit_index {
            return;
        }
        let live_voters = self
            .node_ids()
            .filter(|voter| recording.state(*voter, last_time_point).up && is_voter_in(members, *voter));
        let live_voter_mask = live_voters.fold(0, |node_mask, voter| node_mask | voter.bit());
        let send_positions_of = |rpc_name| {
            node_records()
                .filter(|(_, record)| is_send_of(record, rpc_name))
                .map(|(pos, _)| pos)
                .collect::<Vec<_>>()
        };
        let sends_nothing = |step| !recording.trace().step_records(step).any(|(_, record)| is_sent(record));
        let timeouts = node_records().rev().filter(|(_, record)| record.what == RecordKind::ElectionTimeout);
        let mut timeouts_without_send: Vec<usize> =
            timeouts.take_while(|(_, record)| sends_nothing(record.step)).map(|(pos, _)| pos).collect();
        timeouts_without_send.reverse();
        for (positions, rpc_names) in [
            (send_positions_of("PreVote"), &["PreVote"][..]),
            (send_positions_of("RequestVote"), &["RequestVote"]),
            (timeouts_without_send, &["PreVote", "RequestVote"]),
        ] {
            let Some(first_pos) = self.first_of_sustained_failures(&positions) else { continue };
            let sent_requests = node_records().filter(|(pos, record)| {
                *pos >= first_pos && rpc_names.iter().any(|rpc_name| is_send_of(record, rpc_name))
            });
            let contacted_voter_mask =
                sent_requests.fold(node.bit(), |node_mask, (_, record)| node_mask | record.peer.bit());
            if self.is_quorum(QuorumKind::Election, members, live_voter_mask)
                && !self.is_quorum(QuorumKind::Election, members, contacted_voter_mask & live_voter_mask)
                && self.is_leaderless(recording.moment_before(first_pos))
            {
                let text = format!(
                    "{node} sends no {} to {}{}, or later, so it cannot reach a quorum of {}",
                    rpc_names.join(" or "),
                    format_nodes(live_voter_mask & !contacted_voter_mask),
                    self.describe_trigger(node, recording.step_end(self.record_at(first_pos).step, node)),
                    self.describe_config_at(node, first_pos)
                );
                let paper_section = if members.is_joint() { "§6" } else { "§5.2" };
                return self.blame_record(first_pos, paper_section, (LineTopic::Vote, text));
            }
        }
    }

    /// Blames a leader that sends nothing to a member of its configuration. A leader must replicate to
    /// every member, including learners (thesis §4.2.1).
    fn check_member_not_contacted(&mut self, leader: NodeId, _since_pos: usize) {
        let (recording, last_time_point) = (self.recording, self.recording.moments().len() - 1);
        for peer in self.peers(leader, last_time_point) {
            let has_peer = |state: &NodeState| {
                state.up && state.role == Role::Leader && state.members.all_nodes() & peer.bit() != 0
            };
            let Some(peer_added_time_point) =
                recording.history(leader).state_matches_since(last_time_point, has_peer)
            else {
                return;
            };
            let Some(peer_added_time_point) =
                self.step_end_time_points(leader).find(|time_point| *time_point >= peer_added_time_point)
            else {
                return;
            };
            let leader_records = self
                .records(recording.trace_len(peer_added_time_point), usize::MAX)
                .filter(|(_, record)| record.node == leader);
            let leader_positions: Vec<usize> = leader_records.map(|(pos, _)| pos).collect();
            let is_sent_to_peer =
                |pos: &usize| is_sent(self.record_at(*pos)) && self.record_at(*pos).peer == peer;
            if self.first_of_sustained_failures(&leader_positions).is_some()
                && !leader_positions.iter().any(is_sent_to_peer)
            {
                let config_text = self.describe_config(
                    leader,
                    recording.state(leader, peer_added_time_point).members,
                    peer_added_time_point,
                );
                let text =
                    format!("{leader} leads with {config_text}, but sends {peer} nothing after this step");
                return self.blame_step(
                    leader,
                    peer_added_time_point,
                    "§6",
                    (LineTopic::Configuration, text),
                );
            }
        }
    }

    /// Blames a leader that keeps rejecting client requests although its whole log is committed. A
    /// leader may reject requests only temporarily, such as during a leadership transfer (thesis
    /// §3.10).
    fn check_rejected_clients(&mut self, leader: NodeId, since_pos: usize) {
        let (recording, last_time_point) = (self.recording, self.recording.moments().len() - 1);
        let state = recording.state(leader, last_time_point);
        let is_fully_committed = |leader_state: &NodeState| {
            leader_state.role == Role::Leader && leader_state.commit_index == state.last_index
        };
        let Some(committed_since) =
            recording.history(leader).state_matches_since(last_time_point, is_fully_committed)
        else {
            return;
        };
        let leader_records = |from_pos, to_pos| {
            self.records(from_pos, to_pos).filter(move |(_, record)| record.node == leader)
        };
        let transfer_end = leader_records(0, usize::MAX)
            .rfind(|(_, record)| matches!(record.event(), TraceEvent::TransferEnded { .. }));
        let from_pos =
            since_pos.max(recording.trace_len(committed_since)).max(transfer_end.map_or(0, |(pos, _)| pos));
        let refusal_positions: Vec<usize> = leader_records(from_pos, usize::MAX)
            .filter(|(_, record)| record.what == RecordKind::Refused)
            .map(|(pos, _)| pos)
            .collect();
        let Some(first_pos) = self.first_of_sustained_failures(&refusal_positions) else { return };
        if let Some((pos, record)) = transfer_end {
            self.add_line(
                Priority::LEADER_TRANSFER_END,
                pos,
                "",
                format!("{leader} reports the end of its transfer to {}", record.peer),
            );
        }
        let text = format!(
            "{leader} rejects {} client requests from here on, although it is leader",
            refusal_positions.len()
        );
        self.blame_record(first_pos, "§8", text);
    }

    fn are_writes_synced(&self, node: NodeId, pos: usize) -> bool {
        self.last_record_pos(node, RecordKind::Wrote, 0, pos)
            <= self.last_record_pos(node, RecordKind::Synced, 0, pos)
    }

    fn describe_config_at(&self, node: NodeId, pos: usize) -> String {
        let time_point = self.recording.moment_before(pos);
        self.describe_config(node, self.recording.state(node, time_point).members, time_point)
    }

    /// Given the trace positions of repeated failures, returns the first position if there are at least
    /// `MIN_FAILED_ATTEMPTS` failures and they span more than that many election timeouts.
    pub(super) fn first_of_sustained_failures(&self, positions: &[usize]) -> Option<usize> {
        let (first_pos, last_pos) = (*positions.first()?, *positions.last()?);
        let time_span = self.record_at(last_pos).time - self.record_at(first_pos).time;
        (positions.len() >= MIN_FAILED_ATTEMPTS
            && time_span > self.recording.election_timeout_min().saturating_mul(MIN_FAILED_ATTEMPTS as u64))
        .then_some(first_pos)
    }

    /// Returns true if the vote request that arrives at trace position `pos` should be granted: there
    /// has been no leader recently, the request's term is not stale, and the candidate's log is at
    /// least as up-to-date as the voter's.
    fn should_grant_vote(&self, pos: usize) -> bool {
        let (recording, request, time_point) =
            (self.recording, self.record_at(pos), self.recording.moment_before(pos));
        let log_end_of = |node| self.last_log_ids_around_step(node, time_point)[1];
        let cutoff_time = request
            .time
            .saturating_sub(recording.election_timeout_min().saturating_mul(MIN_FAILED_ATTEMPTS as u64));
        let cutoff_time_point =
            recording.moments().partition_point(|time_point_info| time_point_info.time < cutoff_time);
        Term::from(request.term) >= recording.state(request.node, time_point).term
            && log_end_of(request.peer) >= log_end_of(request.node)
            && recording.state(request.node, cutoff_time_point).life
                == recording.state(request.node, time_point).life
            && self.is_leaderless(cutoff_time_point)
    }

    /// Returns true if no node is leader at any time from `since_time_point` to the end of the run.
    pub(super) fn is_leaderless(&self, since_time_point: Moment) -> bool {
        self.node_ids().all(|node| {
            self.recording
                .history(node)
                .first_moment_where(since_time_point, |state| state.up && state.role == Role::Leader)
                .is_none()
        })
    }

    fn check_denied_pre_votes(&mut self, node: NodeId, since_pos: usize) {
        let replies = self
            .records(since_pos, usize::MAX)
            .filter(|(_, record)| record.node == node && is_send_of(record, "PreVoteReply"));
        let denied_replies = replies.rev().take_while(|(_, reply)| !is_positive_reply(reply));
        let pre_vote_positions = denied_replies
            .filter_map(|(_, reply)| self.recording.trace().step_start(reply.step))
            .map(|(pos, _)| pos);
        let mut positions: Vec<usize> =
            pre_vote_positions.filter(|pos| self.should_grant_vote(*pos)).collect();
        positions.reverse();
        let Some(pos) = self.first_of_sustained_failures(&positions) else { return };
        let (candidate, time_point) = (self.record_at(pos).peer, self.recording.moment_before(pos));
        let decision = format!("{node} does not grant {candidate} a pre-vote");
        let text = format!(
            "{decision}, although there is no leader; its log {}, {candidate}'s {}",
            format_log_end(self.recording.last_log_id(node, time_point)),
            format_log_end(self.recording.last_log_id(candidate, time_point))
        );
        self.blame_response(pos, "thesis §9.6", &decision, (LineTopic::Vote, text));
    }

    /// Blames a node that repeatedly collects a quorum and ignores it. A quorum of pre-votes must start
    /// an election, and a quorum of votes must make the candidate leader.
    fn check_ignored_vote_quorum(&mut self, node: NodeId, since_pos: usize) {
        let recording = self.recording;
        let (mut round_start_step, mut granted_mask, mut ignored_quorums) = (0, 0, Vec::new());
        for (pos, record) in self.records(since_pos, usize::MAX).filter(|(_, record)| record.node == node) {
            if is_send_of(record, "PreVote") || is_send_of(record, "RequestVote") {
                (round_start_step, granted_mask) = (record.step, node.bit());
            } else if (is_receipt_of(record, "PreVoteReply") || is_receipt_of(record, "RequestVote reply"))
                && is_positive_reply(record)
                && recording
                    .trace()
                    .step_start(record.cause)
                    .is_some_and(|(_, request)| request.cause == round_start_step)
            {
                let [state_at_request, state_at_reply] = [round_start_step, record.step]
                    .map(|step| recording.state(node, recording.step_end(step, node)));
                let had_quorum = self.is_quorum(QuorumKind::Election, state_at_reply.members, granted_mask);
                granted_mask |= record.peer.bit();
                if !had_quorum
                    && self.is_quorum(QuorumKind::Election, state_at_reply.members, granted_mask)
                    && state_at_reply == state_at_request
                    && state_at_reply.stored_term == state_at_reply.term
                {
                    ignored_quorums.push((pos, granted_mask));
                }
            }
        }
        let positions: Vec<usize> = ignored_quorums.iter().map(|(pos, _)| *pos).collect();
        if let Some(pos) = self
            .first_of_sustained_failures(&positions)
            .filter(|pos| self.is_leaderless(recording.moment_before(*pos)))
        {
            let (vote_label, expected_action_text, paper_section) =
                match is_receipt_of(self.record_at(pos), "PreVoteReply") {
                    true => ("pre-votes", "start an election", "thesis §9.6"),
                    false => ("votes", "become leader", "§5.2"),
                };
            let (time_point, voter_mask) = (recording.moment_before(pos), ignored_quorums[0].1);
            let tally_text = self.describe_quorum_tally(
                QuorumKind::Election,
                vote_label,
                (node, time_point),
                self.config_for_counting_quorum(QuorumKind::Election, node, time_point, voter_mask),
                voter_mask,
            );
            self.blame_record(
                pos,
                paper_section,
                format!("{node} has a quorum {tally_text} but does not {expected_action_text}"),
            );
        }
    }

    /// Blames the leader or the follower if a snapshot transfer to `node` repeatedly fails to advance.
    /// Only chunks that arrived after the node last accepted log entries are checked.
    fn check_endless_snapshot(&mut self, node: NodeId, since_pos: usize) {
        let log_changes = self.recording.history(node).memory.changes.iter().rev();
        let mut log_change_events =
            log_changes.filter_map(|log_change| self.recording.step_event(node, log_change.moment));
        let last_append_pos = log_change_events
            .find(|(_, event)| is_receipt_of(event, "AppendEntries"))
            .map_or(0, |(pos, _)| pos);
        let later_records = self.records(since_pos.max(last_append_pos), usize::MAX);
        let chunk_positions: Vec<usize> = later_records
            .filter(|(_, record)| record.node == node && is_receipt_of(record, "InstallSnapshot"))
            .map(|(pos, _)| pos)
            .collect();
        let mut stalled_chunks_by_node: BTreeMap<NodeId, Vec<(usize, String)>> = BTreeMap::new();
        for (pos, text) in chunk_positions
            .windows(2)
            .filter_map(|adjacent_chunks| self.find_stalled_chunk(adjacent_chunks[0], adjacent_chunks[1]))
        {
            stalled_chunks_by_node.entry(self.record_at(pos).node).or_default().push((pos, text));
        }
        let mut stalled_chunks =
            stalled_chunks_by_node.into_values().max_by_key(Vec::len).unwrap_or_default();
        stalled_chunks.sort();
        let positions: Vec<usize> = stalled_chunks.iter().map(|(pos, _)| *pos).collect();
        if self.first_of_sustained_failures(&positions).is_some() {
            // Even in a correct snapshot transfer, the first few chunks may make no progress, so blame a later
            // chunk.
            let blamed_chunk_index = (MIN_FAILED_ATTEMPTS - 1..stalled_chunks.len())
                .find(|i| self.peer_replied_since_snapshot(positions[*i]));
            let (pos, text) =
                stalled_chunks.swap_remove(blamed_chunk_index.unwrap_or(MIN_FAILED_ATTEMPTS - 1));
            self.blame_record(pos, "figure 13", text);
        }
    }

    /// Returns true if the node of the trace record at `pos` has received an InstallSnapshot reply from
    /// the record's peer since the node last took a snapshot. If so, an unresponsive peer cannot be the
    /// reason for switching to the newer snapshot.
    fn peer_replied_since_snapshot(&self, pos: usize) -> bool {
        let Record { node, peer, .. } = *self.record_at(pos);
        let is_reply = |record: &Record| {
            let request = self.recording.trace().step_start(record.cause);
            record.peer == peer
                && matches!(record.what, RecordKind::Received(_))
                && request.is_some_and(|(_, request)| is_receipt_of(request, "InstallSnapshot"))
        };
        let since_pos = self.last_record_pos(node, RecordKind::WroteSnapshot, 0, pos).unwrap_or(0);
        self.records(since_pos, pos + 1).any(|(_, record)| record.node == node && is_reply(record))
    }

    /// Returns true if `node`'s commitIndex increases within a few election timeouts after trace
    /// position `pos`.
    fn commit_advances_soon(&self, node: NodeId, pos: usize) -> bool {
        let (recording, time_point) = (self.recording, self.recording.moment_before(pos));
        let commit_index = recording.state(node, time_point).commit_index;
        let deadline = self
            .record_at(pos)
            .time
            .saturating_add(recording.election_timeout_min().saturating_mul(MIN_FAILED_ATTEMPTS as u64));
        recording
            .history(node)
            .first_moment_where(time_point, |state| state.commit_index > commit_index)
            .is_some_and(|time_point| recording.moments()[time_point].time <= deadline)
    }

    /// Compares two snapshot chunks that arrived consecutively at a follower. If the transfer did not
    /// advance from the first to the second, returns the trace position and a description of the step
    /// responsible.
    fn find_stalled_chunk(&self, first_pos: usize, second_pos: usize) -> Option<(usize, String)> {
        let (trace, record) = (self.recording.trace(), self.record_at(first_pos));
        let (node, leader, send_pos) = (record.node, record.peer, trace.send_pos(second_pos)?);
        let ((snapshot_index, chunk_number), (next_snapshot_index, next_chunk_number)) =
            (chunk_id(record)?, chunk_id(self.record_at(second_pos))?);
        let is_installed = self.recording.state(node, self.recording.moment_before(second_pos)).commit_index
            >= u64::from(snapshot_index);
        // The follower must reject a chunk from an earlier term.
        if Term::from(record.term) < self.recording.state(node, self.recording.moment_before(first_pos)).term
        {
            return None;
        }
        let next_chunk_text = format_message(self.record_at(send_pos));
        if next_snapshot_index != snapshot_index {
            let text = format!(
                "{leader} sends {node} {next_chunk_text}, abandoning its unfinished snapshot at index {snapshot_index}"
            );
            // A leader may switch to a newer snapshot if the follower does not respond, or replies that it has
            // no chunks.
            let has_responded = self.records(trace.send_pos(first_pos)?, send_pos).any(|(_, reply)| {
                (reply.node, reply.peer) == (leader, node)
                    && matches!(reply.what, RecordKind::Received(_))
                    && !matches!(reply.event().payload(), Some(Payload::Other { index: 1.., count: 0 }))
                    && trace
                        .step_start(reply.cause)
                        .is_some_and(|(_, event)| is_receipt_of(event, "InstallSnapshot"))
            });
            return (has_responded && !is_installed && !self.commit_advances_soon(node, send_pos))
                .then_some((send_pos, text));
        }
        let (arrival_pos, reply) = self.records(first_pos, send_pos).find(|(_, reply)| {
            (reply.node, reply.cause) == (leader, record.step)
                && matches!(reply.what, RecordKind::Received(_))
        })?;
        let is_accepted = match reply.event().payload() {
            Some(Payload::Other { count: received_count, .. }) => received_count >= chunk_number,
            _ => is_positive_reply(reply) && reply.event().log_index() >= u64::from(snapshot_index),
        };
        (next_chunk_number <= chunk_number).then(|| match is_accepted {
            true => (
                arrival_pos,
                format!(
                    "{leader} does not advance{}: it next sends {next_chunk_text}",
                    format_trigger(reply)
                ),
            ),
            false => {
                (first_pos, format!("{node} does not acknowledge {leader}'s {}", format_message(record)))
            }
        })
    }
}

/// The snapshot index and the chunk number of an InstallSnapshot.
fn chunk_id(record: &Record) -> Option<(u32, u32)> {
    let Payload::InstallSnapshot { last_index, piece: chunk_number } = record.event().payload()? else {
        return None;
    };
    Some((last_index, chunk_number))
}
