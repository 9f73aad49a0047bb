//! The links from a timeout to a leader (§5.2).

use super::{Chain, Detail, MissingLink};
use crate::recording::FrameIndex;
use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, is_send_of, is_sent};
use crate::recording::node_history::NodeState;
use crate::text::role_name;
use crate::why::explainer::LineTopic;
use crate::why::facts::Fact::After;
use crate::why::facts::{State, say};
use crate::why::format::{format_log_end, format_nodes, is_voter_in};
use crate::why::liveness::duration::MIN_FAILED_ATTEMPTS;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::RecordKind;

impl Chain<'_> {
    /// If `node` ends the run with no timer running, finds the step that left the node without a
    /// timer. A leader needs a heartbeat timer, and any other voter needs an election timer (§5.2).
    pub(super) fn timer(&self, node: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let has_no_timer = |frame: FrameIndex| {
            let timers = recording.timers(node, frame);
            timers.election.is_none() && timers.interval.is_none()
        };
        let state = recording.state(node, self.end);
        let is_sole_leader = state.role == Role::Leader && self.run.peers(node, self.end).next().is_none();
        if is_sole_leader || !has_no_timer(self.end) || !self.run.is_voter_at_end(node) {
            return None;
        }
        let no_timer_frame = self
            .run
            .step_end_frames(node)
            .rev()
            .take_while(|frame| has_no_timer(*frame))
            .filter(|frame| recording.step_event(node, *frame).is_some())
            .last()
            .filter(|no_timer_frame| !self.run.may_await_custom_timer(*no_timer_frame))?;
        let no_timer_frame = self.step_down_without_timer(node, no_timer_frame).unwrap_or(no_timer_frame);
        let state_without_timer = recording.state(node, no_timer_frame);
        let timer_name = if state_without_timer.role == Role::Leader { "heartbeat" } else { "election" };
        let topic =
            if state_without_timer.role == Role::Leader { LineTopic::Election } else { LineTopic::Vote };
        let text = say!(
            "{node} does not set its {timer_name} timer as {} in term {}",
            After(State::Role(state_without_timer.role)),
            After(State::Term(state_without_timer.term))
        );
        let (pos, _) = recording.step_event(node, no_timer_frame)?;
        Some(MissingLink::new(pos, "§5.2", text).about(topic))
    }

    /// Finds the step in which `node` stopped leading, if only its last heartbeat timer ran from then until `end`.
    fn step_down_without_timer(&self, node: NodeId, end: FrameIndex) -> Option<FrameIndex> {
        let recording = self.recording;
        let earlier = || self.run.step_end_frames(node).rev().skip_while(|frame| *frame >= end);
        // A node that counts ticks needs no other timer, so the step that omits the next tick is the faulty one.
        earlier().find(|frame| recording.timers(node, *frame).election.is_some())?;
        let timers = recording.timers(node, earlier().next()?);
        let mut step_down = None;
        for frame in earlier().filter(|_| timers.election.is_none()) {
            if recording.state(node, frame).role == Role::Leader {
                return step_down.filter(|_| recording.timers(node, frame) == timers);
            }
            if recording.timers(node, frame) != timers {
                break;
            }
            step_down = Some(frame);
        }
        None
    }

    /// Finds a voter that repeatedly times out without requesting votes from enough live nodes to win.
    /// In a joint configuration, the candidate must ask a quorum of both the old and the new voters
    /// (§6).
    pub(super) fn vote_requests(&self, node: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let NodeState { members, last_applied, commit_index, .. } = recording.state(node, self.end);
        let config_adopted_frame = recording
            .history(node)
            .state_matches_since(self.end, |state| state.up && state.members == members)?;
        let node_records = || {
            self.run
                .records(self.since.max(recording.trace_len(config_adopted_frame)), usize::MAX)
                .filter(|(_, record)| record.node == node)
        };
        // Some Raft implementations do not campaign until they have applied all committed entries.
        if !is_voter_in(members, node) || last_applied < commit_index {
            return None;
        }
        // Over TCP, nothing is sent without a connection. Nor need a node ask for votes that its log rules out.
        let live_voter_mask = self.run.possible_voters_at_end(node);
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
            let Some(first_pos) = self.run.first_of_sustained_failures(&positions) else { continue };
            let sent_requests = node_records().filter(|(pos, record)| {
                *pos >= first_pos && rpc_names.iter().any(|rpc_name| is_send_of(record, rpc_name))
            });
            let contacted_voter_mask =
                sent_requests.fold(node.bit(), |node_mask, (_, record)| node_mask | record.peer.bit());
            if self.run.is_quorum(QuorumKind::Election, members, live_voter_mask)
                && !self.run.is_quorum(QuorumKind::Election, members, contacted_voter_mask & live_voter_mask)
                && self.run.is_leaderless(recording.frame_before(first_pos))
            {
                let text = format!(
                    "{node} sends no {} to {}{}, or later, so it cannot reach a quorum of {}",
                    rpc_names.join(" or "),
                    format_nodes(live_voter_mask & !contacted_voter_mask),
                    self.run
                        .describe_trigger(node, recording.step_end(self.run.record_at(first_pos).step, node)),
                    self.describe_config_at(node, first_pos)
                );
                let paper_section = if members.is_joint() { "§6" } else { "§5.2" };
                return Some(MissingLink::new(first_pos, paper_section, text).about(LineTopic::Vote));
            }
        }
        None
    }

    /// Returns true if the vote request that arrives at trace position `pos` should be granted: there
    /// has been no leader recently, the request's term is not stale, and the candidate's log is at
    /// least as up-to-date as the voter's.
    pub(super) fn should_grant_vote(&self, pos: usize) -> bool {
        let (recording, request, frame) =
            (self.recording, self.run.record_at(pos), self.recording.frame_before(pos));
        let log_end_of = |node| self.run.last_log_ids_around_step(node, frame)[1];
        let cutoff_time = request
            .time
            .saturating_sub(recording.election_timeout_min().saturating_mul(MIN_FAILED_ATTEMPTS as u64));
        let cutoff_frame = recording.frames().partition_point(|frame_info| frame_info.time < cutoff_time);
        // In its own term, the voter may have voted already.
        let min_term =
            recording.state(request.node, frame).term + Term::from(is_receipt_of(request, "RequestVote"));
        Term::from(request.term) >= min_term
            && log_end_of(request.peer) >= log_end_of(request.node)
            && recording.state(request.node, cutoff_frame).life == recording.state(request.node, frame).life
            && self.run.is_leaderless(cutoff_frame)
    }

    /// Finds a node that keeps denying pre-votes that it should grant.
    pub(super) fn pre_votes(&self, node: NodeId) -> Option<MissingLink> {
        let replies = self
            .run
            .records(self.since, usize::MAX)
            .filter(|(_, record)| record.node == node && is_send_of(record, "PreVoteReply"));
        let denied_replies = replies.rev().take_while(|(_, reply)| !is_positive_reply(reply));
        let pre_vote_positions = denied_replies
            .filter_map(|(_, reply)| self.recording.trace().step_start(reply.step))
            .map(|(pos, _)| pos);
        let mut positions: Vec<usize> =
            pre_vote_positions.filter(|pos| self.should_grant_vote(*pos)).collect();
        positions.reverse();
        let pos = self.run.first_of_sustained_failures(&positions)?;
        let candidate = self.run.record_at(pos).peer;
        let frame = self.recording.frame_before(pos);
        let decision = format!("{node} does not grant {candidate} a pre-vote");
        let text = format!(
            "{decision}, although there is no leader; its log {}, {candidate}'s {}{}",
            format_log_end(self.recording.last_log_id(node, frame)),
            format_log_end(self.recording.last_log_id(candidate, frame)),
            self.run.unknown_sender_clause(pos)
        );
        Some(MissingLink::new(pos, "thesis §9.6", text).about(LineTopic::Vote).with(Detail::Vote(decision)))
    }

    /// Finds a node that repeatedly collects a quorum and ignores it. A quorum of pre-votes must start
    /// an election, and a quorum of votes must make the candidate leader.
    pub(super) fn victory(&self, node: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let mut round_start_step = 0;
        let mut granted_mask = 0;
        let mut ignored_quorums = Vec::new();
        for (pos, record) in
            self.run.records(self.since, usize::MAX).filter(|(_, record)| record.node == node)
        {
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
                let had_quorum =
                    self.run.is_quorum(QuorumKind::Election, state_at_reply.members, granted_mask);
                granted_mask |= record.peer.bit();
                if !had_quorum
                    && self.run.is_quorum(QuorumKind::Election, state_at_reply.members, granted_mask)
                    && state_at_reply.role != Role::Leader
                    && (NodeState { role: state_at_request.role, ..state_at_reply }) == state_at_request
                    && state_at_reply.stored_term == state_at_reply.term
                {
                    ignored_quorums.push((pos, granted_mask));
                }
            }
        }
        let positions: Vec<usize> = ignored_quorums.iter().map(|(pos, _)| *pos).collect();
        if let Some(pos) = self
            .run
            .first_of_sustained_failures(&positions)
            .filter(|pos| self.run.is_leaderless(recording.frame_before(*pos)))
        {
            let (vote_label, expected_action_text, paper_section) =
                match is_receipt_of(self.run.record_at(pos), "PreVoteReply") {
                    true => ("pre-votes", "start an election", "thesis §9.6"),
                    false => ("votes", "become leader", "§5.2"),
                };
            let frame = recording.frame_before(pos);
            let voter_mask = ignored_quorums[0].1;
            let tally_text = self.run.describe_quorum_tally(
                QuorumKind::Election,
                vote_label,
                (node, frame),
                self.run.config_for_counting_quorum(QuorumKind::Election, node, frame, voter_mask),
                voter_mask,
            );
            let text = format!("{node} has a quorum {tally_text} but does not {expected_action_text}");
            return Some(MissingLink::new(pos, paper_section, text).with(Detail::IgnoredReply));
        }
        self.victory_alone(node)
    }

    /// Finds a node that keeps timing out without winning, although it needs no other vote.
    fn victory_alone(&self, node: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let pos = self.first_lasting_miss(node, self.since, &|_, record| {
            (record.what == RecordKind::ElectionTimeout).then(|| {
                let state = recording.state(node, recording.step_end(record.step, node));
                // Some Raft implementations do not campaign until they have applied all committed entries.
                state.last_applied == state.commit_index
                    && is_voter_in(state.members, node)
                    && self.run.is_quorum(QuorumKind::Election, state.members, node.bit())
            })
        })?;
        let step = self.run.record_at(pos).step;
        let NodeState { role, term, members, .. } = recording.state(node, recording.step_end(step, node));
        let is_pre_vote =
            recording.trace().step_records(step).any(|(_, record)| is_send_of(record, "PreVote"));
        let (section, result) = if is_pre_vote {
            ("thesis §9.6", "only starts a pre-vote".to_owned())
        } else {
            ("§5.2", format!("is then a {} in term {term}", role_name(role)))
        };
        let text = format!(
            "{node} times out and {result}; it must become leader, because its own vote is a quorum of {members}"
        );
        self.run
            .is_leaderless(recording.frame_before(pos))
            .then(|| MissingLink::new(pos, section, text).about(LineTopic::Vote))
    }
}
