//! Explains what made a node start an election: a leadership transfer (thesis §3.10) or a pre-vote (§9.6).

use crate::recording::indexed_trace::{is_granted, receives, sends};
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{candidate_name, format_millis, format_trigger};
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// The trace position of the event that made a node start its election for a term.
    pub(super) fn election_start(&self, node: NodeId, term: Term) -> Option<usize> {
        let (_, role_change) = self.records(0, usize::MAX).find(|(_, record)| {
            let is_election = matches!(record.what, RecordKind::Became(Role::Candidate | Role::Leader));
            is_election && (record.node, Term::from(record.term)) == (node, term)
        })?;
        self.recording.trace().step_start(role_change.step).map(|(pos, _)| pos)
    }

    /// Adds the transfer or pre-vote that started an election. A pre-vote matters only if it deposes a leader.
    pub(super) fn explain_candidacy(&mut self, node: NodeId, term: Term) {
        let Some(pos) = self.election_start(node, term) else { return };
        let event = self.record(pos);
        let text = format!("{node} starts an election for term {term}{}", format_trigger(event));
        if receives(event, "TimeoutNow") {
            self.add_line(Priority::TRANSFER_CANDIDACY, pos, "thesis §3.10", (Topic::Vote, text));
            self.recording
                .trace()
                .send_pos(pos)
                .into_iter()
                .for_each(|send_pos| self.add_timeout_now(Priority::TIMEOUT_NOW, send_pos));
        } else if receives(event, "PreVoteReply")
            && !self.leaders(self.recording.moment_before(pos)).is_empty()
        {
            self.add_line(Priority::PRE_VOTE_CANDIDACY, pos, "thesis §9.6", (Topic::Vote, text));
        }
    }

    /// The last pre-vote that a node began before a position, and the nodes whose grants have arrived since.
    pub(super) fn pre_vote_round(&self, node: NodeId, until: usize) -> Option<(usize, u64)> {
        let node_records = |from| self.records(from, until).filter(move |(_, record)| record.node == node);
        let (start_pos, _) = node_records(0).rfind(|(_, record)| sends(record, "PreVote"))?;
        let grants = node_records(start_pos)
            .filter(|(_, record)| receives(record, "PreVoteReply") && is_granted(record));
        Some((start_pos, grants.fold(node.bit(), |set, (_, record)| set | record.peer.bit())))
    }

    /// The step at this position writes `term` without a vote. Returns true, and explains it, if that erases a
    /// vote and the node has started a pre-vote since its last write. The vote in memory is not observed, so
    /// either step may have cleared it, and neither is blamed.
    pub(super) fn check_vote_erased(&mut self, pos: usize, term: Term) -> bool {
        let (event, before) = (self.record(pos), self.recording.moment_before(pos));
        let (node, state) = (event.node, self.recording.state(event.node, before));
        let Some(vote) = state.stored_vote.filter(|_| state.stored_term == term) else { return false };
        let write_pos = self.last_record(node, RecordKind::Wrote, 0, pos);
        let since = write_pos.max(self.last_record(node, RecordKind::Started, 0, pos)).unwrap_or(0);
        let pre_vote =
            self.records(since, pos).find(|(_, record)| record.node == node && sends(record, "PreVote"));
        let Some((start_pos, round)) = pre_vote else { return false };
        let vote = format!("its vote for {} in term {term}", candidate_name(node, vote));
        let text = format!("{node} starts a pre-vote, which must not clear {vote}");
        self.add_line(Priority::ERASED_VOTE, start_pos, "thesis §9.6", (Topic::Vote, text));
        let text = format!(
            "{node} erases {vote} from disk{}; this is its first write since step {}, so it may have \
             cleared the vote there",
            format_trigger(event),
            round.step
        );
        self.add_line(Priority::ERASED_VOTE, pos, "§5.2", (Topic::Vote, text));
        true
    }

    /// The last message that a node received from the leader of a term before a position.
    pub(super) fn leader_contact(&self, node: NodeId, term: Term, until: usize) -> Option<usize> {
        let contact = self.records(0, until).rfind(|(_, record)| {
            (record.node, Term::from(record.term)) == (node, term)
                && ["AppendEntries", "InstallSnapshot", "Heartbeat"].iter().any(|name| receives(record, name))
        });
        contact.map(|(pos, _)| pos)
    }

    /// A pre-vote ends when the node hears from its leader again. Returns true, and blames the step, if the
    /// event at this position started an election for `term` from such a pre-vote.
    pub(super) fn check_stale_pre_vote(&mut self, pos: usize, term: Term) -> bool {
        let event = self.record(pos);
        let node = event.node;
        let round = self.pre_vote_round(node, pos).filter(|_| receives(event, "PreVoteReply"));
        let Some((start_pos, _)) = round else { return false };
        self.add_line(
            Priority::VIOLATION_CONTEXT,
            start_pos,
            "thesis §9.6",
            (Topic::Vote, format!("{node} starts a pre-vote")),
        );
        let contact = self.leader_contact(node, term.saturating_sub(1), pos);
        let Some(contact_pos) = contact.filter(|contact_pos| *contact_pos > start_pos) else { return false };
        let Record { peer, term: leader_term, time, .. } = *self.record(contact_pos);
        let text = format!("{node} hears from {peer}, the leader of term {leader_term}");
        self.add_line(Priority::VIOLATION_CONTEXT, contact_pos, "", (Topic::Start, text));
        let text = format!(
            "{node} starts an election for term {term}{}, {} after last hearing from {peer}, which ended \
             its pre-vote",
            format_trigger(event),
            format_millis(event.time - time)
        );
        self.blame_at(pos, "thesis §9.6", (Topic::Vote, text));
        true
    }
}
