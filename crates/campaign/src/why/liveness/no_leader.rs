//! Explains why no leader is elected (§5.2, §5.4.1): which nodes are candidates, which are not, and which votes are
//! refused.

use crate::recording::Moment;
use crate::recording::indexed_trace::{is_send_of, received_kind, sent_kind};
use crate::why::elections::VotesByVoterAndTerm;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{
    candidate_name, format_log_end, format_message, format_ordinal, is_voter_in, role_name,
};
use crate::why::priority::Priority;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

/// For each pair of voter and candidate, only this many of the most recent vote refusals are
/// checked for a valid reason.
const MAX_CHECKED_VOTE_REFUSALS: usize = 20;

/// The vote refusal chosen to represent all of one voter's refusals of one candidate.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct VoteRefusal {
    /// Whether the voter had no valid reason to refuse the vote.
    is_unjustified: bool,
    /// How often the voter had refused the candidate, up to and including this refusal.
    refusal_count: u32,
    candidate: NodeId,
    /// The trace position of the last unjustified refusal or, if all were justified, of the last
    /// refusal.
    pos: usize,
}

/// A valid reason to refuse a vote.
enum RefusalReason {
    /// The voter's log is more up-to-date (§5.4.1).
    VoterLogNewer,
    /// The voter has voted for another candidate (§5.2).
    AlreadyVoted(NodeId),
    /// The request was from an older term, or the voter still hears from a leader (thesis §4.2.3).
    StaleTermOrLiveLeader,
}

impl Explainer<'_> {
    /// Explains why no leader is elected after trace position `since_pos`: missing or wrongly reset timers,
    /// failed elections and refused votes.
    pub(in crate::why) fn explain_no_leader(&mut self, since_pos: usize) {
        // A leader that stops its timer may have told its followers to stop theirs, so it is checked first.
        let leaders = self.leaders_at(self.recording.moments().len().saturating_sub(1));
        let line_count = self.lines.len();
        leaders.into_iter().for_each(|(leader, _)| self.check_missing_timer(leader));
        if self.lines.len() == line_count {
            self.node_ids().for_each(|node| self.check_missing_timer(node));
        }
        self.report_candidacies(since_pos);
        self.node_ids().for_each(|node| self.check_election_timer_reset(node));
        self.node_ids().for_each(|node| self.check_starved_election_timer(node, since_pos));
        self.report_vote_refusals(since_pos);
    }

    /// Blames a voter that never times out, because the vote requests that it denies keep resetting its timer. Many
    /// designs reset it on entering a term, so one such reset is no fault.
    fn check_starved_election_timer(&mut self, node: NodeId, since_pos: usize) {
        let recording = self.recording;
        let since_pos = self
            .last_record_pos(node, RecordKind::ElectionTimeout, since_pos, usize::MAX)
            .unwrap_or(since_pos);
        let resets_timer = |(_, reply): &(usize, &Record)| {
            let election_deadline = |time_point| recording.timers(node, time_point).election;
            let time_point = recording.step_end(reply.step, node);
            election_deadline(time_point) != election_deadline(time_point.saturating_sub(1))
        };
        let denials = self.records(since_pos, usize::MAX).filter(|(_, reply)| {
            reply.node == node && is_send_of(reply, "RequestVote reply") && reply.granted() == Some(false)
        });
        let resets = Vec::from_iter(denials.filter(resets_timer).map(|(pos, _)| pos));
        let is_blamed =
            self.lines.iter().any(|ranked_line| ranked_line.line.broken && ranked_line.line.at.node == node);
        if let Some(pos) = self.first_of_sustained_failures(&resets)
            && !is_blamed
            && self.is_voter_at_end(node)
            && self.is_leaderless(recording.moment_before(pos))
        {
            let text = format!(
                "{node} resets its election timer on {}'s RequestVote, although it denies the vote; after {} such resets it has not timed out",
                self.record_at(pos).peer,
                resets.len()
            );
            self.blame_record(pos, "§5.2", text);
        }
    }

    /// Adds an explanation line for each running node that says how many elections the node started
    /// after trace position `since_pos`, or that it started none.
    fn report_candidacies(&mut self, since_pos: usize) {
        let since_text = self.describe_period_start(since_pos);
        let is_role_change_to = |role: Role| move |record: &Record| record.what == RecordKind::Became(role);
        let has_elected_leader =
            self.records(since_pos, usize::MAX).any(|(_, record)| is_role_change_to(Role::Leader)(record));
        let last_time_point = self.recording.moments().len().saturating_sub(1);
        for node in self.node_ids().filter(|node| self.recording.state(*node, last_time_point).up) {
            let is_candidacy =
                |record: &Record| record.node == node && is_role_change_to(Role::Candidate)(record);
            let candidacy_count =
                self.records(since_pos, usize::MAX).filter(|(_, record)| is_candidacy(record)).count();
            let last_candidacy =
                self.records(since_pos, usize::MAX).rfind(|(_, record)| is_candidacy(record));
            match last_candidacy {
                Some(_) if has_elected_leader && candidacy_count == 1 => {}
                Some((pos, _)) => {
                    let no_leader_clause = if has_elected_leader { "" } else { "; still no leader" };
                    let ordinal_text = format_ordinal(candidacy_count as u32);
                    let text = (
                        LineTopic::Vote,
                        format!(
                            "{node} starts its {ordinal_text} election since {since_text}{no_leader_clause}"
                        ),
                    );
                    self.add_line(Priority::FAILED_ELECTION, pos, "§5.2", text);
                }
                None if self.is_non_voter_everywhere(node, last_time_point) => {}
                None if self
                    .lines
                    .iter()
                    .any(|ranked_line| ranked_line.line.broken && ranked_line.line.at.node == node) => {}
                None if !has_elected_leader && self.report_pre_votes(node, since_pos) => {}
                None if self.blocks_election_after_removal(node, since_pos) => {}
                None if !has_elected_leader
                    && self
                        .leaders_at(last_time_point)
                        .iter()
                        .all(|(_, term)| *term < self.recording.state(node, last_time_point).term) =>
                {
                    let text = match self.is_voter_at_end(node) {
                        true => format!(
                            "{node} has started no election since {since_text}{}",
                            self.config_clause(node, last_time_point)
                        ),
                        false => self.describe_non_voter(node, last_time_point),
                    };
                    self.add_step_line(
                        Priority::FAILED_ELECTION,
                        node,
                        last_time_point,
                        "§5.2",
                        (LineTopic::FinalState, text),
                    );
                }
                None => {}
            }
        }
    }

    /// Adds an explanation line with the number of pre-vote rounds that `node` started after trace
    /// position `since_pos`, and returns true if there were any. With PreVote, a node starts an election
    /// only after a majority grants its pre-vote (thesis §9.6).
    fn report_pre_votes(&mut self, node: NodeId, since_pos: usize) -> bool {
        let is_pre_vote = |record: &Record| {
            record.node == node
                && sent_kind(record.what).is_some_and(|(kind, _)| kind.standard_name() == "PreVote")
        };
        let pre_vote_steps: BTreeSet<u32> = self
            .records(since_pos, usize::MAX)
            .filter(|(_, record)| is_pre_vote(record))
            .map(|(_, record)| record.step)
            .collect();
        let last_pre_vote = self.records(since_pos, usize::MAX).rfind(|(_, record)| is_pre_vote(record));
        let Some((pos, _)) = last_pre_vote else { return false };
        let (ordinal_text, since_text) =
            (format_ordinal(pre_vote_steps.len() as u32), self.describe_period_start(since_pos));
        let text =
            format!("{node} starts its {ordinal_text} pre-vote since {since_text}; none led to an election");
        self.add_line(Priority::FAILED_ELECTION, pos, "thesis §9.6", text);
        true
    }

    /// Names the configuration that `node` uses, unless every node is a voter in it.
    fn config_clause(&self, node: NodeId, time_point: Moment) -> String {
        let members = self.recording.state(node, time_point).members;
        match members == Membership::with_first_voters(self.recording.nodes().into()) {
            true => String::new(),
            false => format!("; it uses {}", self.describe_config(node, members, time_point)),
        }
    }

    /// Returns true if `node` is a voter in the cluster configuration that the node itself uses at the
    /// end of the run.
    fn is_voter_at_end(&self, node: NodeId) -> bool {
        let last_time_point = self.recording.moments().len().saturating_sub(1);
        is_voter_in(self.recording.state(node, last_time_point).members, node)
    }

    /// Returns true if `node` is not a voter in any leader's configuration. If there is no leader, the
    /// configurations of all nodes are checked.
    fn is_non_voter_everywhere(&self, node: NodeId, last_time_point: Moment) -> bool {
        let leaders = self.leaders_at(last_time_point);
        let mut config_holders = self.node_ids().filter(|other_node| {
            leaders.is_empty() || leaders.iter().any(|(leader, _)| leader == other_node)
        });
        let has_voters = self.node_ids().any(|other_node| self.is_voter_at_end(other_node));
        has_voters
            && !config_holders.any(|config_holder| {
                let latest_config = self.latest_config(config_holder, Index::MAX, last_time_point);
                is_voter_in(self.recording.state(config_holder, last_time_point).members, node)
                    || latest_config.is_some_and(|(_, config)| is_voter_in(config, node))
            })
    }

    /// If `node` ends the run with no timer running, blames the step that left the node without a
    /// timer. A leader needs a heartbeat timer, and any other voter needs an election timer (§5.2).
    fn check_missing_timer(&mut self, node: NodeId) {
        let recording = self.recording;
        let last_time_point = recording.moments().len().saturating_sub(1);
        let has_no_timer = |time_point: Moment| {
            let timers = recording.timers(node, time_point);
            timers.election.is_none() && timers.interval.is_none()
        };
        let state = recording.state(node, last_time_point);
        let is_sole_leader = state.role == Role::Leader && self.peers(node, last_time_point).next().is_none();
        if !state.up || is_sole_leader || !has_no_timer(last_time_point) || !self.is_voter_at_end(node) {
            return;
        }
        let Some(no_timer_time_point) = self
            .step_end_time_points(node)
            .rev()
            .take_while(|time_point| has_no_timer(*time_point))
            .filter(|time_point| recording.step_event(node, *time_point).is_some())
            .last()
            .filter(|no_timer_time_point| !self.may_await_custom_timer(*no_timer_time_point))
        else {
            return;
        };
        let state_without_timer = recording.state(node, no_timer_time_point);
        let timer_name = if state_without_timer.role == Role::Leader { "heartbeat" } else { "election" };
        let topic =
            if state_without_timer.role == Role::Leader { LineTopic::Election } else { LineTopic::Vote };
        let text = format!(
            "{node} does not set its {timer_name} timer as {} in term {}",
            role_name(state_without_timer.role),
            state_without_timer.term
        );
        self.blame_step(node, no_timer_time_point, "§5.2", (topic, text));
    }

    /// Blames the last step in which `node` reset its election timer on a stale AppendEntries or while
    /// refusing a vote. Only a message from the current leader, or granting a vote, may reset the timer
    /// (§5.2).
    fn check_election_timer_reset(&mut self, node: NodeId) {
        let recording = self.recording;
        let is_illegal_timer_reset = |time_point: &Moment| {
            let (old_timers, new_timers) =
                (recording.timers(node, time_point.saturating_sub(1)), recording.timers(node, *time_point));
            let was_reset = new_timers.election.is_some()
                && old_timers.election.is_some()
                && new_timers.election != old_timers.election;
            let Some((_, event)) = recording.step_event(node, *time_point).filter(|_| was_reset) else {
                return false;
            };
            let (state_before, state) =
                (recording.state(node, time_point.saturating_sub(1)), recording.state(node, *time_point));
            let is_refusal = |(_, record): (usize, &Record)| {
                sent_kind(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply)
                    && record.granted() == Some(false)
            };
            // A node that enters a new term may restart its timer.
            let is_non_leader_in_same_term = state_before.term == state.term && state.role != Role::Leader;
            let is_stale_append =
                received_kind(event.what) == Some(Kind::AppendEntries) && Term::from(event.term) < state.term;
            is_non_leader_in_same_term
                && (is_stale_append || recording.trace().step_records(event.step).any(is_refusal))
        };
        let Some(time_point) = self.step_end_time_points(node).rev().find(is_illegal_timer_reset) else {
            return;
        };
        let Some((_, event)) = recording.step_event(node, time_point) else { return };
        let reason = match received_kind(event.what) == Some(Kind::RequestVote) {
            true => "rejects it".to_owned(),
            false => format!("is in term {}", recording.state(node, time_point).term),
        };
        let text = format!(
            "{node} resets its election timer on {}'s {}, although it {reason}",
            event.peer,
            format_message(event)
        );
        self.blame_step(node, time_point, "§5.2", text);
    }

    /// Adds an explanation line for each voter that refused votes, with the number of refusals and the
    /// reason. The line names a candidate that the voter refused without a valid reason, or else the
    /// candidate refused most often.
    fn report_vote_refusals(&mut self, since_pos: usize) {
        let mut refusals: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since_pos, usize::MAX) {
            let is_reply = sent_kind(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply);
            if is_reply && record.granted() == Some(false) {
                refusals.entry((record.node, record.peer)).or_default().push(pos);
            }
        }
        let votes = self.collect_votes(|_| true);
        let mut refusal_by_voter: BTreeMap<NodeId, VoteRefusal> = BTreeMap::new();
        for ((voter, candidate), positions) in refusals {
            let mut refusal_indexes = (0..positions.len()).rev().take(MAX_CHECKED_VOTE_REFUSALS);
            let unjustified_index = refusal_indexes
                .find(|refusal_index| self.refusal_reason(&votes, positions[*refusal_index]).is_none());
            let refusal_index = unjustified_index.unwrap_or(positions.len() - 1);
            let refusal = VoteRefusal {
                is_unjustified: unjustified_index.is_some(),
                refusal_count: refusal_index as u32 + 1,
                candidate,
                pos: positions[refusal_index],
            };
            refusal_by_voter
                .entry(voter)
                .and_modify(|kept_refusal| *kept_refusal = refusal.max(*kept_refusal))
                .or_insert(refusal);
        }
        for (voter, VoteRefusal { refusal_count: count, candidate, pos, .. }) in refusal_by_voter {
            let text = format!("{voter} denies {candidate} its vote ({} time)", format_ordinal(count));
            let (voter_log, candidate_log) = self.last_log_ids_at_refusal(pos);
            let logs_text = if voter_log.0 == 0 && candidate_log.0 == 0 {
                "both logs are empty".to_owned()
            } else if voter_log == candidate_log {
                "the logs are equally up-to-date".to_owned()
            } else {
                format!(
                    "its log {}, {candidate}'s {}",
                    format_log_end(voter_log),
                    format_log_end(candidate_log)
                )
            };
            let term = self.recording.trace().records()[pos].term;
            match self.refusal_reason(&votes, pos) {
                None => {
                    let paper_section = if (candidate_log.1, candidate_log.0) > (voter_log.1, voter_log.0) {
                        "§5.4.1"
                    } else {
                        "§5.2"
                    };
                    let text =
                        format!("{text}, although it has cast no other vote in term {term}; {logs_text}");
                    let request = self.recording.trace().step_start(self.record_at(pos).step);
                    self.blame_response(
                        request.map_or(pos, |(pos, _)| pos),
                        paper_section,
                        (LineTopic::Other, text),
                    );
                }
                Some(RefusalReason::VoterLogNewer) => {
                    self.add_line(Priority::REFUSED_VOTE, pos, "§5.4.1", format!("{text}: {logs_text}"))
                }
                Some(RefusalReason::AlreadyVoted(_)) if count == 1 => {}
                Some(RefusalReason::AlreadyVoted(voted_for)) => {
                    let text =
                        format!("{text}: it voted for {} in term {term}", candidate_name(voter, voted_for));
                    self.add_line(Priority::REFUSED_VOTE, pos, "§5.2", text);
                }
                Some(RefusalReason::StaleTermOrLiveLeader) => {}
            }
        }
    }

    /// Returns the `(index, term)` of the voter's last log entry when the vote was refused, and of the
    /// candidate's last log entry when the vote was requested.
    fn last_log_ids_at_refusal(&self, refusal_pos: usize) -> ((Index, Term), (Index, Term)) {
        let record = self.recording.trace().records()[refusal_pos];
        let candidate_and_time_point = self
            .recording
            .trace()
            .step_start(record.step)
            .and_then(|(pos, _)| self.sender_and_send_time_point(pos));
        let time_point = candidate_and_time_point
            .map_or(self.recording.moment_before(refusal_pos), |(_, time_point)| time_point);
        (
            self.recording.last_log_id(record.node, self.recording.moment_before(refusal_pos)),
            self.recording.last_log_id(record.peer, time_point),
        )
    }

    /// Returns a valid reason for the vote refusal at trace position `refusal_pos`, or `None` if the
    /// voter should have granted the vote.
    fn refusal_reason(&self, votes: &VotesByVoterAndTerm, refusal_pos: usize) -> Option<RefusalReason> {
        let recording = self.recording;
        let record = recording.trace().records()[refusal_pos];
        let (voter, candidate, term) = (record.node, record.peer, Term::from(record.term));
        let reply_time_point = recording.step_end(record.step, voter);
        let Some((pos, event)) = recording.trace().step_start(record.step) else {
            return Some(RefusalReason::StaleTermOrLiveLeader);
        };
        let Some((_, request_time_point)) = self.sender_and_send_time_point(pos) else {
            return Some(RefusalReason::StaleTermOrLiveLeader);
        };
        if event.what != RecordKind::Received(Kind::RequestVote) || Term::from(event.term) < term {
            return Some(RefusalReason::StaleTermOrLiveLeader);
        }
        let mut votes_cast = votes.get(&(voter, term)).into_iter().flatten();
        if let Some((voted_for, _)) =
            votes_cast.find(|(voted_for, pos)| *voted_for != candidate && *pos < refusal_pos)
        {
            return Some(RefusalReason::AlreadyVoted(*voted_for));
        }
        let voter_state = recording.state(voter, recording.moment_before(refusal_pos));
        if let Some(voted_for) = voter_state
            .stored_vote
            .filter(|voted_for| voter_state.stored_term == term && *voted_for != candidate)
        {
            return Some(RefusalReason::AlreadyVoted(voted_for));
        }
        let max_log_id = |node, time_point| self.last_log_ids_around_step(node, time_point).into_iter().max();
        let min_log_id = |node, time_point| self.last_log_ids_around_step(node, time_point).into_iter().min();
        if max_log_id(voter, reply_time_point) > min_log_id(candidate, request_time_point) {
            return Some(RefusalReason::VoterLogNewer);
        }
        let is_from_leader = |earlier_record: &Record| {
            let is_recent = record.time - earlier_record.time <= recording.election_timeout_min();
            earlier_record.node == voter
                && earlier_record.what == RecordKind::Received(Kind::AppendEntries)
                && is_recent
        };
        let mut recent_records = self.records(0, pos).rev().take_while(|(_, earlier_record)| {
            record.time - earlier_record.time <= recording.election_timeout_min()
        });
        recent_records
            .any(|(_, earlier_record)| is_from_leader(earlier_record))
            .then_some(RefusalReason::StaleTermOrLiveLeader)
    }

    /// Describes the event at trace position `since_pos`, to complete a sentence such as "n1 starts its 3rd
    /// election since ...". Position 0 stands for the start of the run.
    fn describe_period_start(&self, since_pos: usize) -> String {
        match self.record_at(since_pos) {
            _ if since_pos == 0 => "the run began".to_owned(),
            record if record.what == RecordKind::Crashed => format!("{}'s crash", record.node),
            record if record.what == RecordKind::Became(Role::Leader) => {
                format!("{} was elected", record.node)
            }
            _ => "the faults ended".to_owned(),
        }
    }
}
