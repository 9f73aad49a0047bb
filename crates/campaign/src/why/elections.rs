//! Explains how a node became leader (§5.2): which nodes voted for it, whether they were a quorum, and whether each
//! of them could vote for it (§5.4.1). A node votes once in a term, even if it restarts.

use crate::recording::Moment;
use crate::recording::tape::left;
use crate::why::format::{end, entry as describe, list, members, occasion, whom};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Claim, Slice, Topic};
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, What};

/// For each node and term, the candidates that it voted for, each with the position in the trace where the vote was
/// sent.
pub(super) type Votes = BTreeMap<(NodeId, Term), Vec<(NodeId, usize)>>;

/// The replies that a candidate received before it became leader.
#[derive(Debug, Default)]
struct Ballot {
    /// The nodes that granted their vote in this term, with the position of the first such reply.
    granted: Vec<(NodeId, usize)>,
    /// All other replies, as text.
    odd: Vec<String>,
    /// Whether a reply does not say if it grants the vote.
    has_unreported: bool,
}

impl Slice<'_> {
    pub(super) fn led(&mut self, node: NodeId, term: Term) {
        let leads = |frame: &crate::recording::reel::Frame| frame.role == Role::Leader && frame.term == term;
        let Some(moment) = self.film.reel(node).first(0, leads) else { return };
        let ballot = self.ballot(node, term, moment);
        let voters = ballot.granted.iter().fold(node.bit(), |set, (voter, _)| set | voter.bit());
        let told = self.tells_votes(moment) && !ballot.has_unreported;
        let without = self.without(node, moment);
        let members = self.decided_in(Quorum::Election, node, moment, voters);
        let tally = self.tally(Quorum::Election, "votes", (node, moment), members, voters);
        self.counted_in(Quorum::Election, node, moment, members, voters);
        self.candidacy(node, term);
        if (told || self.at_once(node, term, moment)) && !self.is_quorum(Quorum::Election, members, voters) {
            let odd = if ballot.odd.is_empty() {
                String::new()
            } else {
                format!(", after receiving {}", list(&ballot.odd))
            };
            let text =
                (Topic::Election, format!("{node} becomes leader of term {term} {tally}{odd}{without}"));
            self.accuse(node, moment, "§5.2", text);
        } else {
            let votes = if told { format!(" {tally}") } else { String::new() };
            let text = (Topic::Election, format!("{node} becomes leader of term {term}{votes}{without}"));
            self.tell(
                Priority::ELECTION,
                node,
                moment,
                if without.is_empty() { "§5.2" } else { "§5.4.1" },
                text,
            );
        }
        for (voter, place) in ballot.granted {
            self.weigh_logs(node, voter, term, place);
            self.ask(Claim::Voted(voter, term));
        }
        self.ask(Claim::Voted(node, term));
        self.ask_for_last(node, term, moment);
    }

    /// The replies since the node became a candidate for the last time, or since its term began.
    fn ballot(&self, node: NodeId, term: Term, moment: Moment) -> Ballot {
        let asks = |frame: &crate::recording::reel::Frame| frame.up && frame.term == term;
        let since = self.film.reel(node).since(moment, asks).unwrap_or(moment);
        let from = self.film.noted(since.saturating_sub(1));
        let mut ballot = Ballot::default();
        for (place, record) in self.records(from, self.film.noted(moment)) {
            if record.node != node || record.what != What::Received(Kind::RequestVoteReply) {
                continue;
            }
            let (peer, of) = (record.peer, Term::from(record.term));
            let again = ballot.granted.iter().any(|(voter, _)| *voter == peer);
            let Some(granted) = record.granted() else {
                ballot.has_unreported = true;
                continue;
            };
            match (granted, of == term) {
                (true, true) if again => ballot.odd.push(format!("{peer}'s vote twice")),
                (true, true) => ballot.granted.push((peer, place)),
                (true, false) => ballot.odd.push(format!("{peer}'s vote from term {of}")),
                (false, _) => ballot.odd.push(format!("a rejection from {peer}")),
            }
        }
        ballot
    }

    /// Returns true if any granted vote is in the trace up to this moment. Some systems do not report votes.
    fn tells_votes(&self, moment: Moment) -> bool {
        let granted = |record: &Record| record.what == What::Received(Kind::RequestVoteReply);
        self.film.nodes() == 1 || self.records(0, self.film.noted(moment)).any(|(_, record)| granted(record))
    }

    /// Returns true if a node became leader in the same step in which its term began. It cannot have received any vote
    /// then.
    fn at_once(&self, node: NodeId, term: Term, moment: Moment) -> bool {
        let timeout =
            self.film.event(node, moment).is_some_and(|(_, event)| event.what == What::ElectionTimeout);
        timeout && self.film.frame(node, moment.saturating_sub(1)).term < term
    }

    /// Text that says that a new leader lacks the contested entry.
    fn without(&self, node: NodeId, moment: Moment) -> String {
        let Some((index, entry)) = self.contested.filter(|_| self.was_committed(moment)) else {
            return String::new();
        };
        match self.film.entry(node, index, moment) {
            Some(held) if held == entry => String::new(),
            _ if self.film.frame(node, moment).term < entry.term => String::new(),
            Some(_) | None => format!(" without committed {}", describe(index, entry)),
        }
    }

    /// Returns true if any node had the contested entry committed before this moment.
    fn was_committed(&self, moment: Moment) -> bool {
        let Some((index, entry)) = self.contested else { return false };
        let held = |node: NodeId| {
            let frames = self.film.reel(node).frames.iter().take_while(|(from, _)| *from < moment);
            let mut far = frames.filter(|(_, frame)| frame.commit_index >= index);
            far.any(|(from, _)| self.film.entry(node, index, *from) == Some(entry))
        };
        self.all().any(held)
    }

    /// The moment at which a leader had sent its requests for votes.
    fn asked_at(&self, node: NodeId, moment: Moment) -> Option<Moment> {
        let term = self.film.frame(node, moment).term;
        let asks = |record: &Record| {
            let kind = left(record.what).map(|(kind, _)| kind);
            record.node == node && kind == Some(Kind::RequestVote) && Term::from(record.term) == term
        };
        let (_, record) = self.records(0, self.film.noted(moment)).find(|(_, record)| asks(record))?;
        Some(self.film.end_of(record.step, node))
    }

    /// A node may only vote for a candidate whose log is at least as up-to-date as its own (§5.4.1). Of the logs before
    /// and after the step, this uses the ones that favour the voter.
    fn weigh_logs(&mut self, node: NodeId, voter: NodeId, term: Term, reply: usize) {
        let same = |record: &Record| {
            let kind = left(record.what).map(|(kind, _)| kind);
            (record.node, record.peer, kind) == (voter, node, Some(Kind::RequestVoteReply))
                && (Term::from(record.term), record.granted()) == (term, Some(true))
        };
        // The node may have sent the same vote more than once.
        let Some((_, first)) = self.records(0, reply).find(|(_, record)| same(record)) else { return };
        let granted = self.film.end_of(first.step, voter);
        let Some((asked, _)) = self.film.event(voter, granted) else { return };
        let Some((candidate, sent)) = self.sent_at(asked).filter(|(from, _)| *from == node) else { return };
        let (own_term, own) = self.around(voter, granted).into_iter().min().unwrap_or_default();
        let (last_term, index) = self.around(candidate, sent).into_iter().max().unwrap_or_default();
        if (own_term, own) > (last_term, index) {
            let covered = self.film.frame(voter, granted).covered;
            let compacted =
                if covered > 0 && covered == own { ", all compacted into a snapshot" } else { "" };
            let text = format!(
                "{node} starts an election for term {term}{}; its log {}",
                self.prompted(node, sent),
                end((index, last_term))
            );
            self.tell(Priority::CANDIDATE_LOG, node, sent, "§5.2", (Topic::Vote, text));
            let text = (
                Topic::Vote,
                format!(
                    "{voter} votes for {node}, although its own log is more up-to-date: it {}{compacted}",
                    end((own, own_term))
                ),
            );
            self.accuse(voter, granted, "§5.4.1", text);
        }
    }

    /// The message that made a node start an election, such as a TimeoutNow. Empty if it simply timed out.
    fn prompted(&self, node: NodeId, moment: Moment) -> String {
        let event =
            self.film.event(node, moment).filter(|(_, event)| matches!(event.what, What::Received(_)));
        event.map_or_else(String::new, |(_, event)| occasion(event))
    }

    /// The term and index of a node's last entry, before and after the step that ended at this moment.
    pub(super) fn around(&self, node: NodeId, moment: Moment) -> [(Term, Index); 2] {
        [moment.saturating_sub(1), moment].map(|moment| {
            let (index, term) = self.film.last(node, moment);
            (term, index)
        })
    }

    /// Explains the last entry of a leader, if it made the leader's log more up-to-date, or an entry that it holds in
    /// place of the contested one.
    fn ask_for_last(&mut self, node: NodeId, term: Term, moment: Moment) {
        let Some((index, entry)) = self.contested else { return };
        let held = self.film.entry(node, index, moment);
        let asked = self.asked_at(node, moment).unwrap_or(moment);
        let (last, last_term) = self.film.last(node, asked);
        if held != Some(entry) && last_term > entry.term && last != index {
            self.ask(Claim::Holds(node, last, asked));
        }
        if held.is_some_and(|held| held != entry && held.term < term) {
            self.ask(Claim::Holds(node, index, moment));
        } else if held.is_none() {
            self.ask(Claim::Lost(node, index, 0));
        }
    }

    /// Explains a vote that the step ending at `until` erased from the disk.
    pub(super) fn withdrawn_vote(&mut self, voter: NodeId, term: Term, until: Moment) {
        let Some(&(candidate, place)) = self.votes(voter, term).first() else { return };
        let text = format!("{voter} votes for {} in term {term}", whom(voter, candidate));
        self.tell_of(Priority::EARLIER_VOTE, place, "§5.2", (Topic::Vote, text));
        self.takes_back(voter, term, self.film.before(place), until);
    }

    pub(super) fn voted(&mut self, voter: NodeId, term: Term) {
        let votes = self.votes(voter, term);
        let Some((first, rest)) = votes.split_first() else { return };
        let mut before = *first;
        for vote in rest.iter().copied() {
            let (candidate, place) = vote;
            let votes = |candidate| format!("{voter} votes for {} in term {term}", whom(voter, candidate));
            self.tell_of(Priority::EARLIER_VOTE, before.1, "§5.2", (Topic::Vote, votes(before.0)));
            // If a node forgot its vote, the bug is where it forgot, not where it voted again.
            match self.forgot(voter, term, before, place) {
                true => self.tell_of(Priority::LATER_VOTE, place, "§5.2", (Topic::Vote, votes(candidate))),
                false => self.accuse_at(place, "§5.2", (Topic::Vote, votes(candidate) + ", its second vote")),
            }
            before = vote;
        }
    }

    /// The candidates that a node voted for in a term, each with the position where the vote was sent. A vote for a
    /// node that already leads has no effect and does not count.
    pub(super) fn votes(&self, voter: NodeId, term: Term) -> Vec<(NodeId, usize)> {
        let mut votes = self.grants(|of| of == (voter, term)).remove(&(voter, term)).unwrap_or_default();
        votes.retain(|(candidate, place)| {
            let frame = self.film.frame(*candidate, self.film.before(*place));
            frame.role != Role::Leader || frame.term != term
        });
        votes
    }

    /// All votes of the wanted nodes and terms.
    pub(super) fn grants(&self, wanted: impl Fn((NodeId, Term)) -> bool) -> Votes {
        let mut all = Votes::new();
        for (place, record) in self.records(0, usize::MAX) {
            let (voter, term) = (record.node, Term::from(record.term));
            if !wanted((voter, term)) {
                continue;
            }
            let candidate = match left(record.what) {
                Some((Kind::RequestVote, _)) => voter,
                Some((Kind::RequestVoteReply, _)) if record.granted() == Some(true) => record.peer,
                _ => continue,
            };
            let votes = all.entry((voter, term)).or_default();
            if votes.iter().all(|(other, _)| *other != candidate) {
                votes.push((candidate, place));
            }
        }
        all
    }

    /// Returns true if a node had lost its vote before this position of the trace, and explains how: it overwrote the
    /// vote with none, its term fell, or it crashed before the vote was stored.
    fn forgot(&mut self, voter: NodeId, term: Term, vote: (NodeId, usize), second: usize) -> bool {
        let (candidate, first) = vote;
        let (from, to) = (self.film.before(first), self.film.after(second));
        if self.disk_loss(voter, first, second, &format!("its vote in term {term}"))
            || self.takes_back(voter, term, from, to)
            || self.falls(voter, from, to)
        {
            return true;
        }
        let crash = self
            .records(first, second)
            .find(|(_, record)| record.node == voter && record.what == What::Crashed);
        let Some((crash, _)) = crash else { return false };
        let start = self
            .records(crash, second)
            .find(|(_, record)| record.node == voter && record.what == What::Started);
        let held = self.film.frame(voter, self.film.after(start.map_or(crash, |(place, _)| place)));
        if held.stored_term == term && held.stored_vote == Some(candidate) || held.stored_term > term {
            return false;
        }
        self.crash(Priority::LOST_VOTE, crash, Some("the vote"));
        let has_term = held.stored_term == term;
        if let Some((start, _)) = start.filter(|_| has_term && held.stored_vote.is_none()) {
            self.tell_of(
                Priority::LOST_VOTE,
                start,
                "",
                (Topic::Start, self.starts(start) + " with no vote on disk"),
            );
        }
        // A candidate may request votes before its own is durable, as long as it does not count that vote.
        let led = self.film.reel(voter).first(0, |frame| frame.role == Role::Leader && frame.term == term);
        let is_reported = !self.film.evidence(Property::OneVoteATerm).is_empty();
        let mattered = candidate != voter || led.is_some() || is_reported;
        if !self.goes_on_after_failure(voter, first) && mattered {
            let how = if has_term { "without persisting the vote" } else { "before persisting it" };
            let text =
                (Topic::Vote, format!("{voter} votes for {} in term {term} {how}", whom(voter, candidate)));
            self.accuse_at(first, "figure 2", text);
        }
        true
    }

    /// Returns true if a node replaced its stored vote by none within the same term.
    fn takes_back(&mut self, voter: NodeId, term: Term, from: Moment, to: Moment) -> bool {
        let film = self.film;
        let frames = film.reel(voter).frames.iter().filter(|(moment, _)| (from..=to).contains(moment));
        let mut before = film.frame(voter, from);
        for (moment, frame) in frames {
            let same = (before.stored_term, frame.stored_term) == (term, term);
            if let Some(vote) = before.stored_vote.filter(|_| same && frame.stored_vote.is_none()) {
                let event = film.event(voter, *moment);
                if event.is_some_and(|(place, it)| {
                    it.what != What::ElectionTimeout && self.erased_vote(place, term)
                }) {
                    return true;
                }
                let at = event.map_or_else(String::new, |(_, record)| occasion(record));
                let text = format!(
                    "{voter} clears its vote for {}{at}, although it stays in term {term}",
                    whom(voter, vote)
                );
                self.accuse(voter, *moment, "§5.2", text);
                return true;
            }
            before = *frame;
        }
        false
    }

    /// The nodes that are up and lead at a moment, with their terms.
    pub(super) fn leaders(&self, moment: Moment) -> Vec<(NodeId, Term)> {
        let all = members((1 << self.film.nodes()) - 1);
        let frames = all.map(|node| (node, self.film.frame(node, moment)));
        frames
            .filter(|(_, frame)| frame.up && frame.role == Role::Leader)
            .map(|(node, frame)| (node, frame.term))
            .collect()
    }
}
