//! Explains why no leader is elected (§5.2, §5.4.1): which nodes are candidates, which are not, and which votes are
//! refused.

use crate::recording::Moment;
use crate::recording::indexed_trace::{received_kind, sent_kind};
use crate::why::elections::Votes;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{candidate_name, format_log_end, format_message, is_voter_in, ordinal, role_name};
use crate::why::priority::Priority;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

/// For each voter and candidate, only this many refusals are checked, from the last one back.
const MAX_CHECKED_REFUSALS: usize = 20;

/// The votes that one node refused to one candidate.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct VoteRefusal {
    /// Whether the node should have granted one of them.
    is_unjustified: bool,
    /// The number of refusals up to that one.
    count: u32,
    candidate: NodeId,
    /// The position in the trace of the wrong refusal, or of the last one.
    pos: usize,
}

/// A valid reason to refuse a vote.
enum RefusalReason {
    /// The voter's log is more up-to-date (§5.4.1).
    Log,
    /// The voter has voted for another candidate (§5.2).
    Vote(NodeId),
    /// The request was from an older term, or the voter still hears from a leader (thesis §4.2.3).
    Other,
}

impl Explainer<'_> {
    /// Reports everything that keeps a cluster without a leader, after this position of the trace.
    pub(in crate::why) fn explain_no_leader(&mut self, since: usize) {
        self.node_ids().for_each(|node| self.check_missing_timer(node));
        self.report_candidacies(since);
        self.node_ids().for_each(|node| self.check_election_timer_reset(node));
        self.report_vote_refusals(since);
    }

    /// Reports how many times each node was a candidate.
    fn report_candidacies(&mut self, since: usize) {
        let period_start = self.describe_period_start(since);
        let became = |role: Role| move |record: &Record| record.what == RecordKind::Became(role);
        let has_elected = self.records(since, usize::MAX).any(|(_, record)| became(Role::Leader)(record));
        let last_moment = self.recording.moments().len().saturating_sub(1);
        for node in self.node_ids().filter(|node| self.recording.state(*node, last_moment).up) {
            let is_candidacy = |record: &Record| record.node == node && became(Role::Candidate)(record);
            let count = self.records(since, usize::MAX).filter(|(_, record)| is_candidacy(record)).count();
            let last_candidacy = self.records(since, usize::MAX).rfind(|(_, record)| is_candidacy(record));
            match last_candidacy {
                Some(_) if has_elected && count == 1 => {}
                Some((pos, _)) => {
                    let suffix = if has_elected { "" } else { "; still no leader" };
                    let nth = ordinal(count as u32);
                    let text = (
                        Topic::Vote,
                        format!("{node} starts its {nth} election since {period_start}{suffix}"),
                    );
                    self.add_line(Priority::FAILED_ELECTION, pos, "§5.2", text);
                }
                None if self.is_non_voter_everywhere(node, last_moment) => {}
                None if self.lines.iter().any(|ranked| ranked.line.broken && ranked.line.at.node == node) => {
                }
                None if !has_elected && self.report_pre_votes(node, since) => {}
                None if self.blocks_election_after_removal(node, since) => {}
                None if !has_elected
                    && self
                        .leaders(last_moment)
                        .iter()
                        .all(|(_, term)| *term < self.recording.state(node, last_moment).term) =>
                {
                    let text = match self.is_voter(node) {
                        true => format!("{node} has started no election since {period_start}"),
                        false => self.describe_non_voter(node, last_moment),
                    };
                    self.add_step_line(
                        Priority::FAILED_ELECTION,
                        node,
                        last_moment,
                        "§5.2",
                        (Topic::End, text),
                    );
                }
                None => {}
            }
        }
    }

    /// With PreVote, a node starts an election only after a majority has granted its pre-vote (thesis
    /// §9.6). Reports how many pre-votes the node started, and returns true if there were any.
    fn report_pre_votes(&mut self, node: NodeId, since: usize) -> bool {
        let is_pre_vote = |record: &Record| {
            record.node == node
                && sent_kind(record.what).is_some_and(|(kind, _)| kind.standard_name() == "PreVote")
        };
        let steps: BTreeSet<u32> = self
            .records(since, usize::MAX)
            .filter(|(_, record)| is_pre_vote(record))
            .map(|(_, record)| record.step)
            .collect();
        let last_pre_vote = self.records(since, usize::MAX).rfind(|(_, record)| is_pre_vote(record));
        let Some((pos, _)) = last_pre_vote else { return false };
        let (nth, period_start) = (ordinal(steps.len() as u32), self.describe_period_start(since));
        let text = format!("{node} starts its {nth} pre-vote since {period_start}; none led to an election");
        self.add_line(Priority::FAILED_ELECTION, pos, "thesis §9.6", text);
        true
    }

    /// Returns true if the node is a voter in its own final configuration.
    fn is_voter(&self, node: NodeId) -> bool {
        let last_moment = self.recording.moments().len().saturating_sub(1);
        is_voter_in(self.recording.state(node, last_moment).members, node)
    }

    /// Returns true if no leader regards the node as a voter or, without a leader, no node does.
    fn is_non_voter_everywhere(&self, node: NodeId, last_moment: Moment) -> bool {
        let leaders = self.leaders(last_moment);
        let mut observers = self
            .node_ids()
            .filter(|other| leaders.is_empty() || leaders.iter().any(|(leader, _)| leader == other));
        let has_voters = self.node_ids().any(|other| self.is_voter(other));
        has_voters
            && !observers.any(|observer| {
                let latest = self.latest_config(observer, Index::MAX, last_moment);
                is_voter_in(self.recording.state(observer, last_moment).members, node)
                    || latest.is_some_and(|(_, config)| is_voter_in(config, node))
            })
    }

    /// A non-leader must have an election timer running, and a leader a heartbeat timer (§5.2). Blames
    /// the step since which a node has had no timer.
    fn check_missing_timer(&mut self, node: NodeId) {
        let recording = self.recording;
        let last_moment = recording.moments().len().saturating_sub(1);
        let has_no_timer = |moment: Moment| {
            let timers = recording.timers(node, moment);
            timers.election.is_none() && timers.interval.is_none()
        };
        let state = recording.state(node, last_moment);
        let is_sole_leader = state.role == Role::Leader && self.peers(node, last_moment).next().is_none();
        if !state.up || is_sole_leader || !has_no_timer(last_moment) || !self.is_voter(node) {
            return;
        }
        let Some(since) = self
            .steps_of(node)
            .rev()
            .take_while(|moment| has_no_timer(*moment))
            .filter(|moment| recording.step_event(node, *moment).is_some())
            .last()
            .filter(|since| !self.may_await_numbered_timer(*since))
        else {
            return;
        };
        let idle_state = recording.state(node, since);
        let timer = if idle_state.role == Role::Leader { "heartbeat" } else { "election" };
        let topic = if idle_state.role == Role::Leader { Topic::Election } else { Topic::Vote };
        let text = format!(
            "{node} never starts its {timer} timer as {} in term {}",
            role_name(idle_state.role),
            idle_state.term
        );
        self.blame_step(node, since, "§5.2", (topic, text));
    }

    /// Only a message from the leader of the current term, or a granted vote, may restart the election timer (§5.2).
    fn check_election_timer_reset(&mut self, node: NodeId) {
        let recording = self.recording;
        let is_bad_reset = |moment: &Moment| {
            let (before, now) =
                (recording.timers(node, moment.saturating_sub(1)), recording.timers(node, *moment));
            let was_reset =
                now.election.is_some() && before.election.is_some() && now.election != before.election;
            let Some((_, event)) = recording.step_event(node, *moment).filter(|_| was_reset) else {
                return false;
            };
            let (state_before, state) =
                (recording.state(node, moment.saturating_sub(1)), recording.state(node, *moment));
            let is_refusal = |(_, record): (usize, &Record)| {
                sent_kind(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply)
                    && record.granted() == Some(false)
            };
            // A node that enters a new term may restart its timer.
            let same_term_non_leader = state_before.term == state.term && state.role != Role::Leader;
            let is_stale =
                received_kind(event.what) == Some(Kind::AppendEntries) && Term::from(event.term) < state.term;
            same_term_non_leader && (is_stale || recording.trace().step_records(event.step).any(is_refusal))
        };
        let Some(moment) = self.steps_of(node).rev().find(is_bad_reset) else { return };
        let Some((_, event)) = recording.step_event(node, moment) else { return };
        let reason = match received_kind(event.what) == Some(Kind::RequestVote) {
            true => "rejects it".to_owned(),
            false => format!("is in term {}", recording.state(node, moment).term),
        };
        let text = format!(
            "{node} resets its election timer on {}'s {}, although it {reason}",
            event.peer,
            format_message(event)
        );
        self.blame_step(node, moment, "§5.2", text);
    }

    /// Reports refused votes with their number and reason. For each voter this is the candidate that was wrongly
    /// refused, or else the one that was refused most often.
    fn report_vote_refusals(&mut self, since: usize) {
        let mut refusals: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since, usize::MAX) {
            let is_reply = sent_kind(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply);
            if is_reply && record.granted() == Some(false) {
                refusals.entry((record.node, record.peer)).or_default().push(pos);
            }
        }
        let votes = self.collect_votes(|_| true);
        let mut worst: BTreeMap<NodeId, VoteRefusal> = BTreeMap::new();
        for ((voter, candidate), positions) in refusals {
            let mut indexes = (0..positions.len()).rev().take(MAX_CHECKED_REFUSALS);
            let unjustified = indexes.find(|nth| self.refusal_reason(&votes, positions[*nth]).is_none());
            let nth = unjustified.unwrap_or(positions.len() - 1);
            let refusal = VoteRefusal {
                is_unjustified: unjustified.is_some(),
                count: nth as u32 + 1,
                candidate,
                pos: positions[nth],
            };
            worst.entry(voter).and_modify(|current| *current = refusal.max(*current)).or_insert(refusal);
        }
        for (voter, VoteRefusal { count, candidate, pos, .. }) in worst {
            let text = format!("{voter} denies {candidate} its vote ({} time)", ordinal(count));
            let (voter_log, candidate_log) = self.logs_at(pos);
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
                    let section = if (candidate_log.1, candidate_log.0) > (voter_log.1, voter_log.0) {
                        "§5.4.1"
                    } else {
                        "§5.2"
                    };
                    let text =
                        format!("{text}, although it has cast no other vote in term {term}; {logs_text}");
                    self.blame_at(pos, section, text);
                }
                Some(RefusalReason::Log) => {
                    self.add_line(Priority::REFUSED_VOTE, pos, "§5.4.1", format!("{text}: {logs_text}"))
                }
                Some(RefusalReason::Vote(_)) if count == 1 => {}
                Some(RefusalReason::Vote(other)) => {
                    let text =
                        format!("{text}: it voted for {} in term {term}", candidate_name(voter, other));
                    self.add_line(Priority::REFUSED_VOTE, pos, "§5.2", text);
                }
                Some(RefusalReason::Other) => {}
            }
        }
    }

    /// The last entries of the voter's log at the refusal, and of the candidate's log at the request.
    fn logs_at(&self, refusal_pos: usize) -> ((Index, Term), (Index, Term)) {
        let record = self.recording.trace().records()[refusal_pos];
        let request_sent =
            self.recording.trace().step_start(record.step).and_then(|(pos, _)| self.send_moment(pos));
        let moment = request_sent.map_or(self.recording.moment_before(refusal_pos), |(_, moment)| moment);
        (
            self.recording.last_log_id(record.node, self.recording.moment_before(refusal_pos)),
            self.recording.last_log_id(record.peer, moment),
        )
    }

    /// Returns the reason why a node may have refused its vote. `None` if there is no valid reason.
    fn refusal_reason(&self, votes: &Votes, refusal_pos: usize) -> Option<RefusalReason> {
        let recording = self.recording;
        let record = recording.trace().records()[refusal_pos];
        let (voter, candidate, term) = (record.node, record.peer, Term::from(record.term));
        let replied_at = recording.step_end(record.step, voter);
        let Some((pos, event)) = recording.trace().step_start(record.step) else {
            return Some(RefusalReason::Other);
        };
        let Some((_, requested_at)) = self.send_moment(pos) else { return Some(RefusalReason::Other) };
        if event.what != RecordKind::Received(Kind::RequestVote) || Term::from(event.term) < term {
            return Some(RefusalReason::Other);
        }
        let mut votes_cast = votes.get(&(voter, term)).into_iter().flatten();
        if let Some((other, _)) = votes_cast.find(|(other, pos)| *other != candidate && *pos < refusal_pos) {
            return Some(RefusalReason::Vote(*other));
        }
        let voter_state = recording.state(voter, recording.moment_before(refusal_pos));
        if let Some(other) =
            voter_state.stored_vote.filter(|other| voter_state.stored_term == term && *other != candidate)
        {
            return Some(RefusalReason::Vote(other));
        }
        let max_log_id = |node, moment| self.last_log_ids(node, moment).into_iter().max();
        let min_log_id = |node, moment| self.last_log_ids(node, moment).into_iter().min();
        if max_log_id(voter, replied_at) > min_log_id(candidate, requested_at) {
            return Some(RefusalReason::Log);
        }
        let is_from_leader = |earlier: &Record| {
            let is_recent = record.time - earlier.time <= recording.election_timeout_min();
            earlier.node == voter && earlier.what == RecordKind::Received(Kind::AppendEntries) && is_recent
        };
        let mut recent_records = self
            .records(0, pos)
            .rev()
            .take_while(|(_, earlier)| record.time - earlier.time <= recording.election_timeout_min());
        recent_records.any(|(_, earlier)| is_from_leader(earlier)).then_some(RefusalReason::Other)
    }

    /// Describes the event at the trace position from which elections are counted. The position is 0 if
    /// the run had no settle phase.
    fn describe_period_start(&self, since: usize) -> String {
        match self.record(since) {
            _ if since == 0 => "the run began".to_owned(),
            record if record.what == RecordKind::Crashed => format!("{}'s crash", record.node),
            record if record.what == RecordKind::Became(Role::Leader) => {
                format!("{} was elected", record.node)
            }
            _ => "the faults ended".to_owned(),
        }
    }
}
