//! Explains how a node became leader (§5.2): which nodes voted for it, whether they were a quorum, and whether each
//! of them could vote for it (§5.4.1). A node votes once in a term, even if it restarts.

use crate::recording::Moment;
use crate::recording::indexed_trace::sent_kind;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{candidate_name, format_entry, format_log_end, format_trigger, join_list, nodes_in};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

/// For each node and term, the candidates that it voted for, each with the position in the trace where the vote was
/// sent.
pub(super) type Votes = BTreeMap<(NodeId, Term), Vec<(NodeId, usize)>>;

/// The replies that a candidate received before it became leader.
#[derive(Debug, Default)]
struct VoteReplies {
    /// The nodes that granted their vote in this term, with the position of the first such reply.
    granted: Vec<(NodeId, usize)>,
    /// All other replies, as text.
    invalid: Vec<String>,
    /// Whether a reply does not say if it grants the vote.
    has_unreported: bool,
}

impl Explainer<'_> {
    pub(super) fn explain_election(&mut self, node: NodeId, term: Term) {
        let is_leader = |state: &crate::recording::node_history::NodeState| {
            state.role == Role::Leader && state.term == term
        };
        let Some(moment) = self.recording.history(node).first_where(0, is_leader) else { return };
        let replies = self.vote_replies(node, term, moment);
        let voters = replies.granted.iter().fold(node.bit(), |set, (voter, _)| set | voter.bit());
        let votes_known = self.reports_votes(moment) && !replies.has_unreported;
        let missing_note = self.missing_entry_note(node, moment);
        let members = self.deciding_config(QuorumKind::Election, node, moment, voters);
        let tally = self.describe_tally(QuorumKind::Election, "votes", (node, moment), members, voters);
        self.explain_quorum_config(QuorumKind::Election, node, moment, members, voters);
        self.explain_candidacy(node, term);
        if (votes_known || self.is_elected_instantly(node, term, moment))
            && !self.is_quorum(QuorumKind::Election, members, voters)
        {
            let invalid = if replies.invalid.is_empty() {
                String::new()
            } else {
                format!(", after receiving {}", join_list(&replies.invalid))
            };
            let text = (
                Topic::Election,
                format!("{node} becomes leader of term {term} {tally}{invalid}{missing_note}"),
            );
            self.blame_step(node, moment, "§5.2", text);
        } else {
            let votes = if votes_known { format!(" {tally}") } else { String::new() };
            let text =
                (Topic::Election, format!("{node} becomes leader of term {term}{votes}{missing_note}"));
            self.add_step_line(
                Priority::ELECTION,
                node,
                moment,
                if missing_note.is_empty() { "§5.2" } else { "§5.4.1" },
                text,
            );
        }
        for (voter, pos) in replies.granted {
            self.check_vote_up_to_date(node, voter, term, pos);
            self.enqueue(Claim::Voted(voter, term));
        }
        self.enqueue(Claim::Voted(node, term));
        self.enqueue_last_entry(node, term, moment);
    }

    /// The replies since the node became a candidate for the last time, or since its term began.
    fn vote_replies(&self, node: NodeId, term: Term, moment: Moment) -> VoteReplies {
        let is_in_term = |state: &crate::recording::node_history::NodeState| state.up && state.term == term;
        let since = self.recording.history(node).true_since(moment, is_in_term).unwrap_or(moment);
        let from = self.recording.trace_len(since.saturating_sub(1));
        let mut replies = VoteReplies::default();
        for (pos, record) in self.records(from, self.recording.trace_len(moment)) {
            if record.node != node || record.what != RecordKind::Received(Kind::RequestVoteReply) {
                continue;
            }
            let (peer, reply_term) = (record.peer, Term::from(record.term));
            let is_duplicate = replies.granted.iter().any(|(voter, _)| *voter == peer);
            let Some(granted) = record.granted() else {
                replies.has_unreported = true;
                continue;
            };
            match (granted, reply_term == term) {
                (true, true) if is_duplicate => replies.invalid.push(format!("{peer}'s vote twice")),
                (true, true) => replies.granted.push((peer, pos)),
                (true, false) => replies.invalid.push(format!("{peer}'s vote from term {reply_term}")),
                (false, _) => replies.invalid.push(format!("a rejection from {peer}")),
            }
        }
        replies
    }

    /// Returns true if the system reports votes: the trace has a RequestVoteReply by this moment, or the
    /// cluster has a single node.
    fn reports_votes(&self, moment: Moment) -> bool {
        let is_reply = |record: &Record| record.what == RecordKind::Received(Kind::RequestVoteReply);
        self.recording.nodes() == 1
            || self.records(0, self.recording.trace_len(moment)).any(|(_, record)| is_reply(record))
    }

    /// Returns true if a node became leader in the same step in which its term began. It cannot have received any vote
    /// then.
    fn is_elected_instantly(&self, node: NodeId, term: Term, moment: Moment) -> bool {
        let is_timeout = self
            .recording
            .step_event(node, moment)
            .is_some_and(|(_, event)| event.what == RecordKind::ElectionTimeout);
        is_timeout && self.recording.state(node, moment.saturating_sub(1)).term < term
    }

    /// A phrase saying that a new leader lacks the contested entry. Empty if that does not apply.
    fn missing_entry_note(&self, node: NodeId, moment: Moment) -> String {
        let Some((index, entry)) = self.contested_entry.filter(|_| self.was_committed(moment)) else {
            return String::new();
        };
        match self.recording.entry(node, index, moment) {
            Some(local_entry) if local_entry == entry => String::new(),
            _ if self.recording.state(node, moment).term < entry.term => String::new(),
            Some(_) | None => format!(" without committed {}", format_entry(index, entry)),
        }
    }

    /// Returns true if any node had the contested entry committed before this moment.
    fn was_committed(&self, moment: Moment) -> bool {
        let Some((index, entry)) = self.contested_entry else { return false };
        let has_committed = |node: NodeId| {
            let states = self.recording.history(node).frames.iter().take_while(|(from, _)| *from < moment);
            let mut committed = states.filter(|(_, state)| state.commit_index >= index);
            committed.any(|(from, _)| self.recording.entry(node, index, *from) == Some(entry))
        };
        self.node_ids().any(has_committed)
    }

    /// The moment at which this leader first sent RequestVote in its current term.
    fn vote_request_moment(&self, node: NodeId, moment: Moment) -> Option<Moment> {
        let term = self.recording.state(node, moment).term;
        let is_request = |record: &Record| {
            let kind = sent_kind(record.what).map(|(kind, _)| kind);
            record.node == node && kind == Some(Kind::RequestVote) && Term::from(record.term) == term
        };
        let (_, record) =
            self.records(0, self.recording.trace_len(moment)).find(|(_, record)| is_request(record))?;
        Some(self.recording.step_end(record.step, node))
    }

    /// A node may only vote for a candidate whose log is at least as up-to-date as its own (§5.4.1). Of the logs before
    /// and after the step, this uses the ones that favour the voter.
    fn check_vote_up_to_date(&mut self, node: NodeId, voter: NodeId, term: Term, reply_pos: usize) {
        let is_grant = |record: &Record| {
            let kind = sent_kind(record.what).map(|(kind, _)| kind);
            (record.node, record.peer, kind) == (voter, node, Some(Kind::RequestVoteReply))
                && (Term::from(record.term), record.granted()) == (term, Some(true))
        };
        // The node may have sent the same vote more than once.
        let Some((_, first_grant)) = self.records(0, reply_pos).find(|(_, record)| is_grant(record)) else {
            return;
        };
        let granted_at = self.recording.step_end(first_grant.step, voter);
        let Some((request_pos, _)) = self.recording.step_event(voter, granted_at) else { return };
        let Some((candidate, sent_at)) = self.send_moment(request_pos).filter(|(from, _)| *from == node)
        else {
            return;
        };
        let (voter_term, voter_index) =
            self.last_log_ids(voter, granted_at).into_iter().min().unwrap_or_default();
        let (last_term, index) = self.last_log_ids(candidate, sent_at).into_iter().max().unwrap_or_default();
        if (voter_term, voter_index) > (last_term, index) {
            let snapshot_index = self.recording.state(voter, granted_at).covered;
            let compacted = if snapshot_index > 0 && snapshot_index == voter_index {
                ", all compacted into a snapshot"
            } else {
                ""
            };
            let text = format!(
                "{node} starts an election for term {term}{}; its log {}",
                self.election_trigger(node, sent_at),
                format_log_end((index, last_term))
            );
            self.add_step_line(Priority::CANDIDATE_LOG, node, sent_at, "§5.2", (Topic::Vote, text));
            let text = (
                Topic::Vote,
                format!(
                    "{voter} votes for {node}, although its own log is more up-to-date: it {}{compacted}",
                    format_log_end((voter_index, voter_term))
                ),
            );
            self.blame_step(voter, granted_at, "§5.4.1", text);
        }
    }

    /// The message that made a node start an election, such as a TimeoutNow. Empty if it simply timed out.
    fn election_trigger(&self, node: NodeId, moment: Moment) -> String {
        let event = self
            .recording
            .step_event(node, moment)
            .filter(|(_, event)| matches!(event.what, RecordKind::Received(_)));
        event.map_or_else(String::new, |(_, event)| format_trigger(event))
    }

    /// The term and index of a node's last entry, before and after the step that ended at this moment.
    pub(super) fn last_log_ids(&self, node: NodeId, moment: Moment) -> [(Term, Index); 2] {
        [moment.saturating_sub(1), moment].map(|moment| {
            let (index, term) = self.recording.last_log_id(node, moment);
            (term, index)
        })
    }

    /// Enqueues claims about a leader's last entry, if it made the leader's log more up-to-date, and
    /// about what the leader has instead of the contested entry.
    fn enqueue_last_entry(&mut self, node: NodeId, term: Term, moment: Moment) {
        let Some((index, entry)) = self.contested_entry else { return };
        let local_entry = self.recording.entry(node, index, moment);
        let requested_at = self.vote_request_moment(node, moment).unwrap_or(moment);
        let (last_index, last_term) = self.recording.last_log_id(node, requested_at);
        if local_entry != Some(entry) && last_term > entry.term && last_index != index {
            self.enqueue(Claim::Holds(node, last_index, requested_at));
        }
        if local_entry.is_some_and(|local_entry| local_entry != entry && local_entry.term < term) {
            self.enqueue(Claim::Holds(node, index, moment));
        } else if local_entry.is_none() {
            self.enqueue(Claim::Lost(node, index, 0));
        }
    }

    /// Explains a vote that the step ending at `until` erased from the disk.
    pub(super) fn explain_erased_vote(&mut self, voter: NodeId, term: Term, until: Moment) {
        let Some(&(candidate, pos)) = self.votes_cast(voter, term).first() else { return };
        let text = format!("{voter} votes for {} in term {term}", candidate_name(voter, candidate));
        self.add_line(Priority::EARLIER_VOTE, pos, "§5.2", (Topic::Vote, text));
        self.check_vote_cleared(voter, term, self.recording.moment_before(pos), until);
    }

    pub(super) fn explain_votes(&mut self, voter: NodeId, term: Term) {
        let votes = self.votes_cast(voter, term);
        let Some((first, rest)) = votes.split_first() else { return };
        let mut previous_vote = *first;
        for vote in rest.iter().copied() {
            let (candidate, pos) = vote;
            let describe_vote =
                |candidate| format!("{voter} votes for {} in term {term}", candidate_name(voter, candidate));
            self.add_line(
                Priority::EARLIER_VOTE,
                previous_vote.1,
                "§5.2",
                (Topic::Vote, describe_vote(previous_vote.0)),
            );
            // If a node forgot its vote, the bug is where it forgot, not where it voted again.
            match self.check_lost_vote(voter, term, previous_vote, pos) {
                true => {
                    self.add_line(Priority::LATER_VOTE, pos, "§5.2", (Topic::Vote, describe_vote(candidate)))
                }
                false => {
                    self.blame_at(pos, "§5.2", (Topic::Vote, describe_vote(candidate) + ", its second vote"))
                }
            }
            previous_vote = vote;
        }
    }

    /// The candidates that a node voted for in a term, each with the position where the vote was sent. A vote for a
    /// node that already leads has no effect and does not count.
    pub(super) fn votes_cast(&self, voter: NodeId, term: Term) -> Vec<(NodeId, usize)> {
        let mut votes =
            self.collect_votes(|key| key == (voter, term)).remove(&(voter, term)).unwrap_or_default();
        votes.retain(|(candidate, pos)| {
            let state = self.recording.state(*candidate, self.recording.moment_before(*pos));
            state.role != Role::Leader || state.term != term
        });
        votes
    }

    /// All votes cast, for the (node, term) pairs that pass the filter.
    pub(super) fn collect_votes(&self, is_wanted: impl Fn((NodeId, Term)) -> bool) -> Votes {
        let mut by_voter = Votes::new();
        for (pos, record) in self.records(0, usize::MAX) {
            let (voter, term) = (record.node, Term::from(record.term));
            if !is_wanted((voter, term)) {
                continue;
            }
            let candidate = match sent_kind(record.what) {
                Some((Kind::RequestVote, _)) => voter,
                Some((Kind::RequestVoteReply, _)) if record.granted() == Some(true) => record.peer,
                _ => continue,
            };
            let votes = by_voter.entry((voter, term)).or_default();
            if votes.iter().all(|(other, _)| *other != candidate) {
                votes.push((candidate, pos));
            }
        }
        by_voter
    }

    /// Returns true if a node had lost its vote before this position of the trace, and explains how: it overwrote the
    /// vote with none, its term fell, or it crashed before the vote was stored.
    fn check_lost_vote(
        &mut self,
        voter: NodeId,
        term: Term,
        vote: (NodeId, usize),
        second_pos: usize,
    ) -> bool {
        let (candidate, first_pos) = vote;
        let (from, to) = (self.recording.moment_before(first_pos), self.recording.moment_after(second_pos));
        if self.report_disk_wipe(voter, first_pos, second_pos, &format!("its vote in term {term}"))
            || self.check_vote_cleared(voter, term, from, to)
            || self.check_term_decrease(voter, from, to)
        {
            return true;
        }
        let crash = self
            .records(first_pos, second_pos)
            .find(|(_, record)| record.node == voter && record.what == RecordKind::Crashed);
        let Some((crash, _)) = crash else { return false };
        let start = self
            .records(crash, second_pos)
            .find(|(_, record)| record.node == voter && record.what == RecordKind::Started);
        let recovered =
            self.recording.state(voter, self.recording.moment_after(start.map_or(crash, |(pos, _)| pos)));
        if recovered.stored_term == term && recovered.stored_vote == Some(candidate)
            || recovered.stored_term > term
        {
            return false;
        }
        self.add_crash(Priority::LOST_VOTE, crash, Some("the vote"));
        let has_term = recovered.stored_term == term;
        if let Some((start, _)) = start.filter(|_| has_term && recovered.stored_vote.is_none()) {
            self.add_line(
                Priority::LOST_VOTE,
                start,
                "",
                (Topic::Start, self.describe_start(start) + " with no vote on disk"),
            );
        }
        // A candidate may request votes before its own is durable, as long as it does not count that vote.
        let elected_at = self
            .recording
            .history(voter)
            .first_where(0, |state| state.role == Role::Leader && state.term == term);
        let is_reported = !self.recording.evidence(Property::OneVoteATerm).is_empty();
        let vote_matters = candidate != voter || elected_at.is_some() || is_reported;
        if !self.check_ignored_disk_error(voter, first_pos) && vote_matters {
            let detail = if has_term { "without persisting the vote" } else { "before persisting it" };
            let text = (
                Topic::Vote,
                format!("{voter} votes for {} in term {term} {detail}", candidate_name(voter, candidate)),
            );
            self.blame_at(first_pos, "figure 2", text);
        }
        true
    }

    /// Returns true, and blames the step, if a node cleared its durable votedFor within the same term.
    fn check_vote_cleared(&mut self, voter: NodeId, term: Term, from: Moment, to: Moment) -> bool {
        let recording = self.recording;
        let states =
            recording.history(voter).frames.iter().filter(|(moment, _)| (from..=to).contains(moment));
        let mut before = recording.state(voter, from);
        for (moment, state) in states {
            let same_term = (before.stored_term, state.stored_term) == (term, term);
            if let Some(vote) = before.stored_vote.filter(|_| same_term && state.stored_vote.is_none()) {
                let event = recording.step_event(voter, *moment);
                if event.is_some_and(|(pos, record)| {
                    record.what != RecordKind::ElectionTimeout && self.check_vote_erased(pos, term)
                }) {
                    return true;
                }
                let trigger = event.map_or_else(String::new, |(_, record)| format_trigger(record));
                let text = format!(
                    "{voter} clears its vote for {}{trigger}, although it stays in term {term}",
                    candidate_name(voter, vote)
                );
                self.blame_step(voter, *moment, "§5.2", text);
                return true;
            }
            before = *state;
        }
        false
    }

    /// The nodes that are up and lead at a moment, with their terms.
    pub(super) fn leaders(&self, moment: Moment) -> Vec<(NodeId, Term)> {
        let nodes = nodes_in((1 << self.recording.nodes()) - 1);
        let states = nodes.map(|node| (node, self.recording.state(node, moment)));
        states
            .filter(|(_, state)| state.up && state.role == Role::Leader)
            .map(|(node, state)| (node, state.term))
            .collect()
    }
}
