//! Explains what made a node start an election: a leadership transfer (thesis §3.10) or a pre-vote (§9.6).

use crate::recording::tape::{is_granted, receives, sends};
use crate::why::format::{millis, occasion, whom};
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, What};

impl Slice<'_> {
    /// The position of the event on which a node started its election for a term.
    pub(super) fn election_start(&self, node: NodeId, term: Term) -> Option<usize> {
        let (_, began) = self.records(0, usize::MAX).find(|(_, record)| {
            let runs = matches!(record.what, What::Became(Role::Candidate | Role::Leader));
            runs && (record.node, Term::from(record.term)) == (node, term)
        })?;
        self.film.tape().event(began.step).map(|(place, _)| place)
    }

    /// Adds the transfer or pre-vote that started an election. A pre-vote matters only if it deposes a leader.
    pub(super) fn candidacy(&mut self, node: NodeId, term: Term) {
        let Some(place) = self.election_start(node, term) else { return };
        let event = self.record(place);
        let text = format!("{node} starts an election for term {term}{}", occasion(event));
        if receives(event, "TimeoutNow") {
            self.tell_of(Priority::TRANSFER_CANDIDACY, place, "thesis §3.10", (Topic::Vote, text));
            self.film
                .tape()
                .sender(place)
                .into_iter()
                .for_each(|sent| self.timeout_now(Priority::TIMEOUT_NOW, sent));
        } else if receives(event, "PreVoteReply") && !self.leaders(self.film.before(place)).is_empty() {
            self.tell_of(Priority::PRE_VOTE_CANDIDACY, place, "thesis §9.6", (Topic::Vote, text));
        }
    }

    /// The last pre-vote that a node began before a position, and the nodes whose grants have arrived since.
    pub(super) fn pre_vote_round(&self, node: NodeId, until: usize) -> Option<(usize, u64)> {
        let own = |from| self.records(from, until).filter(move |(_, record)| record.node == node);
        let (began, _) = own(0).rfind(|(_, record)| sends(record, "PreVote"))?;
        let grants = own(began).filter(|(_, record)| receives(record, "PreVoteReply") && is_granted(record));
        Some((began, grants.fold(node.bit(), |set, (_, record)| set | record.peer.bit())))
    }

    /// The step at this position writes `term` without a vote. Returns true, and explains it, if that erases a
    /// vote and the node has started a pre-vote since its last write. The vote in memory is not observed, so
    /// either step may have cleared it, and neither is blamed.
    pub(super) fn erased_vote(&mut self, place: usize, term: Term) -> bool {
        let (event, before) = (self.record(place), self.film.before(place));
        let (node, frame) = (event.node, self.film.frame(event.node, before));
        let Some(vote) = frame.stored_vote.filter(|_| frame.stored_term == term) else { return false };
        let wrote = self.last_record(node, What::Wrote, 0, place);
        let since = wrote.max(self.last_record(node, What::Started, 0, place)).unwrap_or(0);
        let began = self.records(since, place).find(|(_, it)| it.node == node && sends(it, "PreVote"));
        let Some((began, round)) = began else { return false };
        let vote = format!("its vote for {} in term {term}", whom(node, vote));
        let text = format!("{node} starts a pre-vote, which must not clear {vote}");
        self.tell_of(Priority::ERASED_VOTE, began, "thesis §9.6", (Topic::Vote, text));
        let text = format!(
            "{node} erases {vote} from disk{}; this is its first write since step {}, so it may have \
             cleared the vote there",
            occasion(event),
            round.step
        );
        self.tell_of(Priority::ERASED_VOTE, place, "§5.2", (Topic::Vote, text));
        true
    }

    /// The last message that a node received from the leader of a term before a position.
    pub(super) fn leader_contact(&self, node: NodeId, term: Term, until: usize) -> Option<usize> {
        let found = self.records(0, until).rfind(|(_, record)| {
            (record.node, Term::from(record.term)) == (node, term)
                && ["AppendEntries", "InstallSnapshot", "Heartbeat"].iter().any(|name| receives(record, name))
        });
        found.map(|(place, _)| place)
    }

    /// A pre-vote ends when the node hears from its leader again. Returns true, and blames the step, if the
    /// event at this position started an election for `term` from such a pre-vote.
    pub(super) fn abandoned_pre_vote(&mut self, place: usize, term: Term) -> bool {
        let event = self.record(place);
        let node = event.node;
        let round = self.pre_vote_round(node, place).filter(|_| receives(event, "PreVoteReply"));
        let Some((began, _)) = round else { return false };
        self.tell_of(
            Priority::VIOLATION_CONTEXT,
            began,
            "thesis §9.6",
            (Topic::Vote, format!("{node} starts a pre-vote")),
        );
        let contact = self.leader_contact(node, term.saturating_sub(1), place);
        let Some(heard) = contact.filter(|heard| *heard > began) else { return false };
        let Record { peer, term: old, time, .. } = *self.record(heard);
        let text = format!("{node} hears from {peer}, the leader of term {old}");
        self.tell_of(Priority::VIOLATION_CONTEXT, heard, "", (Topic::Start, text));
        let text = format!(
            "{node} starts an election for term {term}{}, {} after last hearing from {peer}, which ended \
             its pre-vote",
            occasion(event),
            millis(event.time - time)
        );
        self.accuse_at(place, "thesis §9.6", (Topic::Vote, text));
        true
    }
}
