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
        let origin = self.describe_origin(since);
        let became = |role: Role| move |record: &Record| record.what == RecordKind::Became(role);
        let elected = self.records(since, usize::MAX).any(|(_, record)| became(Role::Leader)(record));
        let last = self.recording.moments().len().saturating_sub(1);
        for node in self.node_ids().filter(|node| self.recording.state(*node, last).up) {
            let is_candidacy = |record: &Record| record.node == node && became(Role::Candidate)(record);
            let count = self.records(since, usize::MAX).filter(|(_, record)| is_candidacy(record)).count();
            let pos = self.records(since, usize::MAX).rfind(|(_, record)| is_candidacy(record));
            match pos {
                Some(_) if elected && count == 1 => {}
                Some((pos, _)) => {
                    let suffix = if elected { "" } else { "; still no leader" };
                    let nth = ordinal(count as u32);
                    let text =
                        (Topic::Vote, format!("{node} starts its {nth} election since {origin}{suffix}"));
                    self.add_line(Priority::FAILED_ELECTION, pos, "§5.2", text);
                }
                None if self.is_non_voter_everywhere(node, last) => {}
                None if self.lines.iter().any(|ranked| ranked.line.broken && ranked.line.at.node == node) => {
                }
                None if !elected && self.report_pre_votes(node, since) => {}
                None if self.blocks_election_after_removal(node, since) => {}
                None if !elected
                    && self
                        .leaders(last)
                        .iter()
                        .all(|(_, term)| *term < self.recording.state(node, last).term) =>
                {
                    let text = match self.is_voter(node) {
                        true => format!("{node} has started no election since {origin}"),
                        false => self.describe_non_voter(node, last),
                    };
                    self.add_step_line(Priority::FAILED_ELECTION, node, last, "§5.2", (Topic::End, text));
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
        let last = self.records(since, usize::MAX).rfind(|(_, record)| is_pre_vote(record));
        let Some((pos, _)) = last else { return false };
        let (nth, origin) = (ordinal(steps.len() as u32), self.describe_origin(since));
        let text = format!("{node} starts its {nth} pre-vote since {origin}; none led to an election");
        self.add_line(Priority::FAILED_ELECTION, pos, "thesis §9.6", text);
        true
    }

    /// Returns true if the node is a voter in its own final configuration.
    fn is_voter(&self, node: NodeId) -> bool {
        let last = self.recording.moments().len().saturating_sub(1);
        is_voter_in(self.recording.state(node, last).members, node)
    }

    /// Returns true if no leader regards the node as a voter or, without a leader, no node does.
    fn is_non_voter_everywhere(&self, node: NodeId, last: Moment) -> bool {
        let leaders = self.leaders(last);
        let mut observers = self
            .node_ids()
            .filter(|other| leaders.is_empty() || leaders.iter().any(|(leader, _)| leader == other));
        let has_voters = self.node_ids().any(|other| self.is_voter(other));
        has_voters
            && !observers.any(|observer| {
                let latest = self.latest_config(observer, Index::MAX, last);
                is_voter_in(self.recording.state(observer, last).members, node)
                    || latest.is_some_and(|(_, config)| is_voter_in(config, node))
            })
    }

    /// A non-leader must have an election timer running, and a leader a heartbeat timer (§5.2). Blames
    /// the step since which a node has had no timer.
    fn check_missing_timer(&mut self, node: NodeId) {
        let recording = self.recording;
        let last = recording.moments().len().saturating_sub(1);
        let idle = |moment: Moment| {
            let timers = recording.timers(node, moment);
            timers.election.is_none() && timers.interval.is_none()
        };
        let state = recording.state(node, last);
        let alone = state.role == Role::Leader && self.peers(node, last).next().is_none();
        if !state.up || alone || !idle(last) || !self.is_voter(node) {
            return;
        }
        let Some(since) = self
            .steps_of(node)
            .rev()
            .take_while(|moment| idle(*moment))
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
            let (earlier, state) =
                (recording.state(node, moment.saturating_sub(1)), recording.state(node, *moment));
            let refused = |(_, record): (usize, &Record)| {
                sent_kind(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply)
                    && record.granted() == Some(false)
            };
            // A node that enters a new term may restart its timer.
            let same_term_non_leader = earlier.term == state.term && state.role != Role::Leader;
            let stale =
                received_kind(event.what) == Some(Kind::AppendEntries) && Term::from(event.term) < state.term;
            same_term_non_leader && (stale || recording.trace().step_records(event.step).any(refused))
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
        let mut refused: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since, usize::MAX) {
            let is_reply = sent_kind(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply);
            if is_reply && record.granted() == Some(false) {
                refused.entry((record.node, record.peer)).or_default().push(pos);
            }
        }
        let votes = self.collect_votes(|_| true);
        let mut worst: BTreeMap<NodeId, VoteRefusal> = BTreeMap::new();
        for ((voter, candidate), positions) in refused {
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
    fn logs_at(&self, refusal: usize) -> ((Index, Term), (Index, Term)) {
        let record = self.recording.trace().records()[refusal];
        let requested =
            self.recording.trace().step_start(record.step).and_then(|(pos, _)| self.send_moment(pos));
        let moment = requested.map_or(self.recording.moment_before(refusal), |(_, moment)| moment);
        (
            self.recording.last_log_id(record.node, self.recording.moment_before(refusal)),
            self.recording.last_log_id(record.peer, moment),
        )
    }

    /// Returns the reason why a node may have refused its vote. `None` if there is no valid reason.
    fn refusal_reason(&self, votes: &Votes, refusal: usize) -> Option<RefusalReason> {
        let recording = self.recording;
        let record = recording.trace().records()[refusal];
        let (voter, candidate, term) = (record.node, record.peer, Term::from(record.term));
        let step = recording.step_end(record.step, voter);
        let Some((pos, event)) = recording.trace().step_start(record.step) else {
            return Some(RefusalReason::Other);
        };
        let Some((_, requested)) = self.send_moment(pos) else { return Some(RefusalReason::Other) };
        if event.what != RecordKind::Received(Kind::RequestVote) || Term::from(event.term) < term {
            return Some(RefusalReason::Other);
        }
        let mut cast = votes.get(&(voter, term)).into_iter().flatten();
        if let Some((other, _)) = cast.find(|(other, pos)| *other != candidate && *pos < refusal) {
            return Some(RefusalReason::Vote(*other));
        }
        let stored = recording.state(voter, recording.moment_before(refusal));
        if let Some(other) =
            stored.stored_vote.filter(|other| stored.stored_term == term && *other != candidate)
        {
            return Some(RefusalReason::Vote(other));
        }
        let newest = |node, moment| self.last_log_ids(node, moment).into_iter().max();
        let oldest = |node, moment| self.last_log_ids(node, moment).into_iter().min();
        if newest(voter, step) > oldest(candidate, requested) {
            return Some(RefusalReason::Log);
        }
        let is_from_leader = |earlier: &Record| {
            let is_recent = record.time - earlier.time <= recording.election_timeout_min();
            earlier.node == voter && earlier.what == RecordKind::Received(Kind::AppendEntries) && is_recent
        };
        let mut before = self
            .records(0, pos)
            .rev()
            .take_while(|(_, earlier)| record.time - earlier.time <= recording.election_timeout_min());
        before.any(|(_, earlier)| is_from_leader(earlier)).then_some(RefusalReason::Other)
    }

    /// Describes the event at the trace position from which elections are counted. The position is 0 if
    /// the run had no settle phase.
    fn describe_origin(&self, since: usize) -> String {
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
