//! Explains how a node became leader (§5.2): which nodes voted for the candidate, whether the
//! voters formed a quorum, and whether each vote obeyed the election restriction (§5.4.1). Also
//! checks that a node votes only once per term, even across restarts.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::{received_kind, sent_kind};
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::facts::Fact::{Before, NotYet, VotedFor};
use crate::why::facts::{Act, State, say};
use crate::why::format::{candidate_name, format_entry, format_log_end, join_list, message_name};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::trace::{Record, RecordKind};

/// Maps `(voter, term)` to the candidates that the voter voted for in that term, each with the
/// trace position at which the vote was sent.
pub(super) type VotesByVoterAndTerm = BTreeMap<(NodeId, Term), Vec<(NodeId, usize)>>;

/// The RequestVote replies that a candidate received before becoming leader.
#[derive(Debug, Default)]
struct VoteReplies {
    /// The nodes that granted their vote in the candidate's term, each with the trace position of its
    /// first granting reply.
    granted_votes: Vec<(NodeId, usize)>,
    /// Descriptions of the replies that must not count: rejections, duplicates and votes from other
    /// terms.
    uncounted_reply_texts: Vec<String>,
    /// Whether the trace has a reply that does not show if the vote was granted.
    has_unknown_result: bool,
}

/// Lists each text once, in the order of first appearance, with its count if it is repeated.
fn count_repeats(texts: &[String]) -> impl Iterator<Item = String> {
    let distinct_texts =
        texts.iter().enumerate().filter(|(position, text)| !texts[..*position].contains(text));
    distinct_texts.map(|(_, text)| match texts.iter().filter(|other| *other == text).count() {
        1 => text.clone(),
        count => format!("{text} ({count} times)"),
    })
}

impl Explainer<'_> {
    pub(super) fn explain_election(&mut self, node: NodeId, term: Term) {
        let is_leader = |state: &crate::recording::node_history::NodeState| {
            state.role == Role::Leader && state.term == term
        };
        let Some(frame) = self.recording.history(node).first_frame_where(0, is_leader) else {
            return self.explain_unfinished_election(node, term);
        };
        if self.check_leads_without_election(node, term, frame) {
            return;
        }
        let replies = self.vote_replies_before(node, term, frame, self.recording.trace_len(frame));
        let voter_mask =
            replies.granted_votes.iter().fold(node.bit(), |node_mask, (voter, _)| node_mask | voter.bit());
        let can_count_votes = self.are_votes_observable(frame) && !replies.has_unknown_result;
        let missing_entry_clause = self.describe_missing_entry(node, frame);
        let members = self.config_used_for_quorum(QuorumKind::Election, node, frame, voter_mask);
        let vote_count_text =
            self.describe_quorum_tally(QuorumKind::Election, "votes", (node, frame), members, voter_mask);
        self.explain_quorum_config(QuorumKind::Election, node, frame, members, voter_mask);
        self.explain_election_start(node, term);
        if (can_count_votes || self.is_elected_without_votes(node, term, frame))
            && !self.is_quorum(QuorumKind::Election, members, voter_mask)
        {
            let uncounted_clause = if replies.uncounted_reply_texts.is_empty() {
                String::new()
            } else {
                format!(", after receiving {}", join_list(count_repeats(&replies.uncounted_reply_texts)))
            };
            let text = (
                LineTopic::Election,
                format!(
                    "{node} becomes leader of term {term} {vote_count_text}{uncounted_clause}{missing_entry_clause}"
                ),
            );
            self.blame_step(node, frame, "§5.2", text);
            if replies.uncounted_reply_texts.is_empty() {
                self.show_earlier_votes(node, term, frame, voter_mask);
            }
        } else {
            let votes_clause = if can_count_votes { format!(" {vote_count_text}") } else { String::new() };
            let text = (
                LineTopic::Election,
                format!("{node} becomes leader of term {term}{votes_clause}{missing_entry_clause}"),
            );
            self.add_step_line(
                Priority::ELECTION,
                node,
                frame,
                if missing_entry_clause.is_empty() { "§5.2" } else { "§5.4.1" },
                text,
            );
        }
        for (voter, pos) in replies.granted_votes {
            // A voter that had lost its log may be why a node without a committed entry could win.
            if !missing_entry_clause.is_empty() {
                self.add_disk_loss_line(voter, pos);
            }
            self.check_election_restriction(node, voter, term, pos);
            self.queue_explanation(ExplainTask::Votes(voter, term));
        }
        self.queue_explanation(ExplainTask::Votes(node, term));
        self.queue_leader_log_explanations(node, term, frame);
    }

    /// Shows the votes of earlier terms that `node` has received since it started, if they complete the quorum that its
    /// `voters` are not.
    fn show_earlier_votes(&mut self, node: NodeId, term: Term, frame: FrameIndex, mut voters: u64) {
        let end_pos = self.recording.trace_len(frame);
        let start_pos = self.last_record_pos(node, RecordKind::Started, 0, end_pos).unwrap_or(0);
        let members = self.recording.state(node, frame).members;
        let mut votes = Vec::new();
        for (pos, record) in self.records(start_pos, end_pos).rev() {
            if (record.node, record.what, record.granted())
                == (node, RecordKind::Received(Kind::RequestVoteReply), Some(true))
                && voters & record.peer.bit() == 0
                && !self.is_quorum(QuorumKind::Election, members, voters)
            {
                voters |= record.peer.bit();
                votes.push((pos, record));
            }
        }
        if self.is_quorum(QuorumKind::Election, members, voters) {
            for (pos, vote) in votes {
                let text = format!(
                    "{node} receives {}'s vote for term {}, which does not count in term {term}",
                    vote.peer, vote.term
                );
                self.add_line(Priority::VIOLATION_CONTEXT, pos, "", (LineTopic::StepStart, text));
            }
        }
    }

    /// Explains a leader whose election is visible only in its messages, because the step that elected it never ended.
    fn explain_unfinished_election(&mut self, node: NodeId, term: Term) {
        let Some(pos) = self.first_leader_message(node, term) else { return };
        let before = self.recording.frame_before(pos);
        let replies = self.vote_replies_before(node, term, before, pos);
        let voters = replies.granted_votes.iter().fold(node.bit(), |voters, (voter, _)| voters | voter.bit());
        let members = self.config_used_for_quorum(QuorumKind::Election, node, before, voters);
        let tally =
            self.describe_quorum_tally(QuorumKind::Election, "votes", (node, before), members, voters);
        // A node that leads in the step of its election timeout cannot have received any vote.
        let step_start = self.recording.trace().step_start(self.record_at(pos).step);
        let can_count_votes = step_start.is_some_and(|(_, event)| event.what == RecordKind::ElectionTimeout)
            || self.are_votes_observable(before) && !replies.has_unknown_result;
        let votes = if can_count_votes { format!(" {tally}") } else { String::new() };
        let text = format!(
            "{node} becomes leader of term {term}{votes}, and sends {}",
            message_name(self.record_at(pos))
        );
        if can_count_votes && !self.is_quorum(QuorumKind::Election, members, voters) {
            self.blame_record(pos, "§5.2", (LineTopic::Election, text));
        } else {
            self.add_line(Priority::ELECTION, pos, "§5.2", (LineTopic::Election, text));
        }
        for (voter, pos) in replies.granted_votes {
            self.check_election_restriction(node, voter, term, pos);
            self.queue_explanation(ExplainTask::Votes(voter, term));
        }
        self.queue_explanation(ExplainTask::Votes(node, term));
    }

    /// Blames a follower that makes itself leader of the term that it is in, in the step that ends at `frame`.
    /// An election begins a new term (§5.2).
    fn check_leads_without_election(&mut self, node: NodeId, term: Term, frame: FrameIndex) -> bool {
        let Some((pos, event)) = self.recording.step_event(node, frame) else { return false };
        let before = self.recording.state(node, self.recording.frame_before(pos));
        let votes =
            self.collect_votes(|voter_and_term| voter_and_term == (node, term)).into_values().flatten();
        let sent_votes =
            votes.filter(|(_, vote_pos)| *vote_pos < self.recording.trace_len(frame)).map(|(vote, _)| vote);
        let votes =
            Vec::from_iter(sent_votes.chain(before.stored_vote.filter(|_| before.stored_term == term)));
        let was_candidate = self
            .recording
            .history(node)
            .frames
            .iter()
            .any(|(_, state)| (state.role, state.term) == (Role::Candidate, term));
        // A system may bootstrap its first leader in the term that its nodes start with.
        let has_received_term = self.records(0, pos).any(|(_, record)| {
            record.node == node && Term::from(record.term) == term && received_kind(record.what).is_some()
        });
        if !before.up
            || before.term != term
            || term == 0
            || !has_received_term
            || was_candidate
            || votes.contains(&node)
        {
            return false;
        }
        let mut text = say!(
            "{node} becomes leader of term {term}{}, although it never started an election for that term; it was a {} in it",
            self.fields.format_trigger(event),
            Before(State::Role(before.role))
        );
        if let Some(&vote) = votes.first() {
            text = say!("{}, and had voted for {vote}", text).stating(VotedFor(vote, term));
        }
        let text = text.stating(Before(State::Term(term))).stating(NotYet(Act::RequestsVotes(term)));
        self.blame_step(node, frame, "§5.2", (LineTopic::Election, text));
        self.explain_quorum_config(QuorumKind::Election, node, frame, before.members, node.bit());
        true
    }

    /// Collects the RequestVote replies that `node` received before the trace position `end_pos`, since it entered
    /// `term` or last restarted in that term, as of `frame`.
    fn vote_replies_before(
        &self,
        node: NodeId,
        term: Term,
        frame: FrameIndex,
        end_pos: usize,
    ) -> VoteReplies {
        let is_in_term = |state: &crate::recording::node_history::NodeState| state.up && state.term == term;
        let term_start_frame =
            self.recording.history(node).state_matches_since(frame, is_in_term).unwrap_or(frame);
        let start_pos = self.recording.trace_len(term_start_frame.saturating_sub(1));
        let mut replies = VoteReplies::default();
        for (pos, record) in self.records(start_pos, end_pos) {
            if record.node != node || record.what != RecordKind::Received(Kind::RequestVoteReply) {
                continue;
            }
            let (peer, reply_term) = (record.peer, Term::from(record.term));
            let is_duplicate = replies.granted_votes.iter().any(|(voter, _)| *voter == peer);
            let Some(is_granted) = record.granted() else {
                replies.has_unknown_result = true;
                continue;
            };
            match (is_granted, reply_term == term) {
                (true, true) if is_duplicate => {
                    replies.uncounted_reply_texts.push(format!("{peer}'s vote twice"))
                }
                (true, true) => replies.granted_votes.push((peer, pos)),
                (true, false) => {
                    replies.uncounted_reply_texts.push(format!("{peer}'s vote from term {reply_term}"))
                }
                (false, _) => replies.uncounted_reply_texts.push(format!("a rejection from {peer}")),
            }
        }
        replies
    }

    /// Returns true if votes can be counted from the trace: a RequestVoteReply was sent by `frame`,
    /// or the cluster has a single node.
    fn are_votes_observable(&self, frame: FrameIndex) -> bool {
        let is_reply = |record: &Record| record.what.message() == Some(Kind::RequestVoteReply);
        self.recording.nodes() == 1
            || self.records(0, self.recording.trace_len(frame)).any(|(_, record)| is_reply(record))
    }

    /// Returns true if `node` became leader in the very step in which its election timeout started
    /// `term`. The node cannot have received any vote by then.
    fn is_elected_without_votes(&self, node: NodeId, term: Term, frame: FrameIndex) -> bool {
        let is_timeout = self
            .recording
            .step_event(node, frame)
            .is_some_and(|(_, event)| event.what == RecordKind::ElectionTimeout);
        is_timeout && self.recording.state(node, frame.saturating_sub(1)).term < term
    }

    /// Returns a clause such as ` without committed entry 3 (term 2)` if the new leader lacks the
    /// committed entry under investigation. Otherwise returns an empty string.
    fn describe_missing_entry(&self, node: NodeId, frame: FrameIndex) -> String {
        let Some((index, entry)) =
            self.disputed_entry.filter(|_| self.was_investigated_entry_committed(frame))
        else {
            return String::new();
        };
        match self.recording.entry(node, index, frame) {
            Some(local_entry) if local_entry == entry => String::new(),
            _ if self.recording.state(node, frame).term < entry.term => String::new(),
            Some(_) | None => format!(" without committed {}", format_entry(index, entry)),
        }
    }

    /// Returns true if, before `frame`, any node had committed the entry whose loss or divergence the
    /// explanation is about.
    fn was_investigated_entry_committed(&self, frame: FrameIndex) -> bool {
        let Some((index, entry)) = self.disputed_entry else { return false };
        let has_committed = |node: NodeId| {
            let earlier_states = self
                .recording
                .history(node)
                .frames
                .iter()
                .take_while(|(state_frame, _)| *state_frame < frame);
            let mut committed_states = earlier_states.filter(|(_, state)| state.commit_index >= index);
            committed_states
                .any(|(state_frame, _)| self.recording.entry(node, index, *state_frame) == Some(entry))
        };
        self.node_ids().any(has_committed)
    }

    /// Returns the frame at which `node` first sent RequestVote for the term that the node has at
    /// `frame`.
    fn vote_request_frame(&self, node: NodeId, frame: FrameIndex) -> Option<FrameIndex> {
        let term = self.recording.state(node, frame).term;
        let is_request = |record: &Record| {
            let kind = sent_kind(record.what).map(|(kind, _)| kind);
            record.node == node && kind == Some(Kind::RequestVote) && Term::from(record.term) == term
        };
        let (_, record) =
            self.records(0, self.recording.trace_len(frame)).find(|(_, record)| is_request(record))?;
        Some(self.recording.step_end(record.step, node))
    }

    /// Blames a voter that voted for a candidate whose log was less up-to-date than the voter's own
    /// (§5.4.1). If a log changed during the request or the vote step, the comparison uses the version
    /// that makes the vote legal.
    fn check_election_restriction(&mut self, node: NodeId, voter: NodeId, term: Term, reply_pos: usize) {
        let is_grant = |record: &Record| {
            let kind = sent_kind(record.what).map(|(kind, _)| kind);
            (record.node, record.peer, kind) == (voter, node, Some(Kind::RequestVoteReply))
                && (Term::from(record.term), record.granted()) == (term, Some(true))
        };
        // The voter may have sent the same vote more than once, so check the first grant.
        let Some((_, first_grant)) = self.records(0, reply_pos).find(|(_, record)| is_grant(record)) else {
            return;
        };
        let grant_frame = self.recording.step_end(first_grant.step, voter);
        let Some((request_pos, _)) = self.recording.step_event(voter, grant_frame) else { return };
        let Some((candidate, request_frame)) =
            self.sender_and_send_frame(request_pos).filter(|(sender, _)| *sender == node)
        else {
            return;
        };
        let (voter_last_term, voter_last_index) =
            self.last_log_ids_around_step(voter, grant_frame).into_iter().min().unwrap_or_default();
        let (last_term, index) =
            self.last_log_ids_around_step(candidate, request_frame).into_iter().max().unwrap_or_default();
        if (voter_last_term, voter_last_index) > (last_term, index) {
            let snapshot_index = self.recording.state(voter, grant_frame).covered;
            let compaction_clause = if snapshot_index > 0 && snapshot_index == voter_last_index {
                ", all compacted into a snapshot"
            } else {
                ""
            };
            let text = format!(
                "{node} starts an election for term {term}{}; its log {}",
                self.describe_election_trigger(node, request_frame),
                format_log_end((index, last_term))
            );
            self.add_step_line(
                Priority::CANDIDATE_LAST_ENTRY,
                node,
                request_frame,
                "§5.2",
                (LineTopic::Vote, text),
            );
            let decision = format!("{voter} votes for {node}");
            let text = (
                LineTopic::Vote,
                format!(
                    "{decision}, although its own log is more up-to-date: it {}{compaction_clause}",
                    format_log_end((voter_last_index, voter_last_term))
                ),
            );
            self.blame_response(request_pos, "§5.4.1", &decision, text);
        }
    }

    /// Describes the message, such as a TimeoutNow, that made `node` start an election. Returns an
    /// empty string if no message triggered the election.
    fn describe_election_trigger(&self, node: NodeId, frame: FrameIndex) -> String {
        let event = self
            .recording
            .step_event(node, frame)
            .filter(|(_, event)| matches!(event.what, RecordKind::Received(_)));
        event.map_or_else(String::new, |(_, event)| self.fields.format_trigger(event))
    }

    /// Returns the `(term, index)` of `node`'s last log entry both before and after the step that ended
    /// at `frame`.
    pub(super) fn last_log_ids_around_step(&self, node: NodeId, frame: FrameIndex) -> [(Term, Index); 2] {
        [frame.saturating_sub(1), frame].map(|frame| {
            let (index, term) = self.recording.last_log_id(node, frame);
            (term, index)
        })
    }

    /// Queues follow-up explanations for a new leader that lacks the entry under investigation: where
    /// the leader's last entry came from, if that entry's higher term won the election, and what the
    /// leader holds in place of the missing entry.
    fn queue_leader_log_explanations(&mut self, node: NodeId, term: Term, frame: FrameIndex) {
        let Some((index, entry)) = self.disputed_entry else { return };
        let local_entry = self.recording.entry(node, index, frame);
        let request_frame = self.vote_request_frame(node, frame).unwrap_or(frame);
        let (last_index, last_term) = self.recording.last_log_id(node, request_frame);
        if local_entry != Some(entry) && last_term > entry.term && last_index != index {
            self.queue_explanation(ExplainTask::EntryOrigin(node, last_index, request_frame));
        }
        if local_entry.is_some_and(|local_entry| local_entry != entry && local_entry.term < term) {
            self.queue_explanation(ExplainTask::EntryOrigin(node, index, frame));
        } else if local_entry.is_none() {
            self.queue_explanation(ExplainTask::EntryLoss(node, index, 0));
        }
    }

    /// Explains a vote in `term` that `voter` had erased from its disk by `until_frame`.
    pub(super) fn explain_erased_vote(&mut self, voter: NodeId, term: Term, until_frame: FrameIndex) {
        let Some(&(candidate, pos)) = self.votes_cast(voter, term).first() else { return };
        let text = format!("{voter} votes for {} in term {term}", candidate_name(voter, candidate));
        self.add_line(Priority::FIRST_VOTE_IN_TERM, pos, "§5.2", (LineTopic::Vote, text));
        self.check_vote_cleared(voter, term, self.recording.frame_before(pos), until_frame);
    }

    pub(super) fn explain_votes(&mut self, voter: NodeId, term: Term) {
        let votes = self.votes_cast(voter, term);
        let Some((first_vote, later_votes)) = votes.split_first() else { return };
        let mut previous_vote = *first_vote;
        for vote in later_votes.iter().copied() {
            let (candidate, pos) = vote;
            let describe_vote =
                |candidate| format!("{voter} votes for {} in term {term}", candidate_name(voter, candidate));
            self.add_line(
                Priority::FIRST_VOTE_IN_TERM,
                previous_vote.1,
                "§5.2",
                (LineTopic::Vote, describe_vote(previous_vote.0)),
            );
            // If the voter lost its earlier vote, blame the step that lost the vote, not the step that voted
            // again.
            match self.check_lost_vote(voter, term, previous_vote, pos) {
                true => self.add_line(
                    Priority::SECOND_VOTE_IN_TERM,
                    pos,
                    "§5.2",
                    (LineTopic::Vote, describe_vote(candidate)),
                ),
                false => self.blame_record(
                    pos,
                    "§5.2",
                    (LineTopic::Vote, describe_vote(candidate) + ", its second vote"),
                ),
            }
            previous_vote = vote;
        }
    }

    /// Returns the candidates that `voter` voted for in `term`, each with the trace position at which
    /// the vote was cast. Votes for a candidate that was already leader have no effect, and are left
    /// out, unless the violation names them.
    pub(super) fn votes_cast(&self, voter: NodeId, term: Term) -> Vec<(NodeId, usize)> {
        let mut votes = self
            .collect_votes(|voter_and_term| voter_and_term == (voter, term))
            .remove(&(voter, term))
            .unwrap_or_default();
        // A candidate votes for itself when it starts its election. Its requests may leave much later.
        if let Some(own) = votes.iter().position(|(candidate, _)| *candidate == voter)
            && let Some(start_pos) =
                self.election_start_pos(voter, term).filter(|pos| *pos < votes[0].1 && own > 0)
        {
            votes.remove(own);
            votes.insert(0, (voter, start_pos));
        }
        let evidence = self.recording.evidence(Property::OneVoteATerm);
        votes.retain(|&(candidate, pos)| {
            let state = self.recording.state(candidate, self.recording.frame_before(pos));
            let is_named =
                |item: &Evidence| (item.at.node, item.says) == (voter, Statement::Voted { candidate, term });
            state.role != Role::Leader || state.term != term || evidence.iter().any(is_named)
        });
        votes
    }

    /// Collects from the trace all votes whose `(voter, term)` pair satisfies `should_include`.
    pub(super) fn collect_votes(
        &self,
        should_include: impl Fn((NodeId, Term)) -> bool,
    ) -> VotesByVoterAndTerm {
        let mut votes_by_voter = VotesByVoterAndTerm::new();
        for (pos, record) in self.records(0, usize::MAX) {
            let (voter, term) = (record.node, Term::from(record.term));
            if !should_include((voter, term)) {
                continue;
            }
            let candidate = match sent_kind(record.what) {
                Some((Kind::RequestVote, _)) => voter,
                Some((Kind::RequestVoteReply, _)) if record.granted() == Some(true) => record.peer,
                _ => continue,
            };
            let votes = votes_by_voter.entry((voter, term)).or_default();
            if votes.iter().all(|(other_candidate, _)| *other_candidate != candidate) {
                votes.push((candidate, pos));
            }
        }
        votes_by_voter
    }

    /// Returns true if `voter` had lost its earlier vote before voting again at trace position
    /// `second_vote_pos`. Adds the cause to the explanation: a disk wipe, a cleared votedFor, a term
    /// decrease, or a crash before the vote was durable.
    fn check_lost_vote(
        &mut self,
        voter: NodeId,
        term: Term,
        vote: (NodeId, usize),
        second_vote_pos: usize,
    ) -> bool {
        let (candidate, first_vote_pos) = vote;
        let (from_frame, to_frame) =
            (self.recording.frame_before(first_vote_pos), self.recording.frame_after(second_vote_pos));
        if self.report_disk_wipe(voter, first_vote_pos, second_vote_pos, &format!("its vote in term {term}"))
            || self.check_vote_cleared(voter, term, from_frame, to_frame)
            || self.check_term_decrease(voter, from_frame, to_frame)
        {
            return true;
        }
        let crash_record = self
            .records(first_vote_pos, second_vote_pos)
            .find(|(_, record)| record.node == voter && record.what == RecordKind::Crashed);
        let Some((crash_pos, _)) = crash_record else { return false };
        let restart_record = self
            .records(crash_pos, second_vote_pos)
            .find(|(_, record)| record.node == voter && record.what == RecordKind::Started);
        let recovered_state = self
            .recording
            .state(voter, self.recording.frame_after(restart_record.map_or(crash_pos, |(pos, _)| pos)));
        if recovered_state.stored_term == term && recovered_state.stored_vote == Some(candidate)
            || recovered_state.stored_term > term
        {
            return false;
        }
        self.add_crash_line(Priority::LOST_VOTE, crash_pos, Some("the vote"));
        let term_was_persisted = recovered_state.stored_term == term;
        if let Some((restart_pos, _)) =
            restart_record.filter(|_| term_was_persisted && recovered_state.stored_vote.is_none())
        {
            self.add_line(
                Priority::LOST_VOTE,
                restart_pos,
                "",
                (LineTopic::StepStart, self.describe_startup(restart_pos) + " with no vote on disk"),
            );
        }
        // A candidate may request votes before its vote for itself is durable, as long as the candidate
        // does not count its own vote yet.
        let election_frame = self
            .recording
            .history(voter)
            .first_frame_where(0, |state| state.role == Role::Leader && state.term == term);
        let has_vote_violation = !self.recording.evidence(Property::OneVoteATerm).is_empty();
        let must_persist_vote = candidate != voter || election_frame.is_some() || has_vote_violation;
        if !self.check_ignored_disk_error(voter, first_vote_pos) && must_persist_vote {
            let persistence_clause =
                if term_was_persisted { "without persisting the vote" } else { "before persisting it" };
            let text = (
                LineTopic::Vote,
                format!(
                    "{voter} votes for {} in term {term} {persistence_clause}",
                    candidate_name(voter, candidate)
                ),
            );
            self.blame_record(first_vote_pos, "figure 2", text);
        }
        true
    }

    /// Returns true, and blames the step, if a node cleared its durable votedFor within the same term.
    fn check_vote_cleared(
        &mut self,
        voter: NodeId,
        term: Term,
        from_frame: FrameIndex,
        to_frame: FrameIndex,
    ) -> bool {
        let recording = self.recording;
        let state_changes = recording
            .history(voter)
            .frames
            .iter()
            .filter(|(frame, _)| (from_frame..=to_frame).contains(frame));
        let mut previous_state = recording.state(voter, from_frame);
        for (frame, state) in state_changes {
            let same_term = (previous_state.stored_term, state.stored_term) == (term, term);
            if let Some(vote) =
                previous_state.stored_vote.filter(|_| same_term && state.stored_vote.is_none())
            {
                let event = recording.step_event(voter, *frame);
                if event.is_some_and(|(pos, record)| {
                    record.what != RecordKind::ElectionTimeout
                        && self.check_vote_erased_by_pre_vote(pos, term)
                }) {
                    return true;
                }
                let trigger_text =
                    event.map_or_else(String::new, |(_, record)| self.fields.format_trigger(record));
                let text = format!(
                    "{voter} clears its vote for {}{trigger_text}, although it stays in term {term}",
                    candidate_name(voter, vote)
                );
                self.blame_step(voter, *frame, "§5.2", text);
                return true;
            }
            previous_state = *state;
        }
        false
    }

    /// Returns the running nodes that consider themselves leader at `frame`, each with its term.
    pub(super) fn leaders_at(&self, frame: FrameIndex) -> Vec<(NodeId, Term)> {
        let nodes = nodes_in_mask((1 << self.recording.nodes()) - 1);
        let states = nodes.map(|node| (node, self.recording.state(node, frame)));
        states
            .filter(|(_, state)| state.up && state.role == Role::Leader)
            .map(|(node, state)| (node, state.term))
            .collect()
    }
}
