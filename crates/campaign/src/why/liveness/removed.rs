//! Explains the deadlock in which a node stops starting elections before its removal is committed, while the
//! others need its vote and cannot get it (thesis §4.2.2).

use crate::recording::Moment;
use crate::recording::tape::is_sent;
use crate::why::format::{end, list, occasion, votes};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Slice, Topic};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, What};

impl Slice<'_> {
    /// Reports how `node`, which has started no election after position `since` of the trace, causes this
    /// deadlock. Returns false if it does not.
    pub(in crate::why) fn blocks_election_after_removal(&mut self, node: NodeId, since: usize) -> bool {
        let film = self.film;
        let last = film.moments().len().saturating_sub(1);
        let Some((index, configuration)) = self.uncommitted_removal(node, last) else { return false };
        let can_run = |other: &NodeId| {
            let frame = film.frame(*other, last);
            frame.up && votes(frame.members, *other)
        };
        let best = self.all().filter(can_run).max_by_key(|other| self.log_rank(*other, last));
        let Some(candidate) = best.filter(|best| self.needs_vote(*best, node, last)) else { return false };
        if self.leaders(last).into_iter().next().is_some() {
            return false;
        }
        let removal = film.entry(node, index, last);
        let holds = |holder: NodeId, moment: Moment| film.entry(holder, index, moment) == removal;
        let appended =
            self.steps_of(node).rev().take_while(|moment| holds(node, *moment)).last().unwrap_or(last);
        let text = (
            Topic::Log,
            format!(
                "{node} appends entry {index} ({configuration}), which removes it; the entry \
                 remains only on {} and is never committed",
                list(self.all().filter(|holder| holds(*holder, last)))
            ),
        );
        self.tell(Priority::REMOVAL_DEADLOCK, node, appended, "§6", text);
        self.steps_down(node, appended);
        let text = (
            Topic::End,
            format!(
                "{candidate} still uses {} and cannot win without a vote from a newer log: its \
                 own {}, {node}'s {}",
                film.frame(candidate, last).members,
                end(film.last(candidate, last)),
                end(film.last(node, last))
            ),
        );
        self.tell(Priority::BLOCKED_CANDIDATE, candidate, last, "§5.4.1", text);
        self.starts_no_election(node, index, film.noted(appended), since);
        true
    }

    /// The configuration entry since which the node is no voter, if no node has committed it.
    fn uncommitted_removal(&self, node: NodeId, last: Moment) -> Option<(Index, Membership)> {
        let (film, frame) = (self.film, self.film.frame(node, last));
        let configuration = |index| Some((index, Membership::of(film.entry(node, index, last)?.command?)?));
        let newest_first = (frame.covered + 1..=frame.last_index).rev().filter_map(configuration);
        let (index, removal) = newest_first.take_while(|(_, members)| !votes(*members, node)).last()?;
        let commits = |other| film.reel(other).first(0, |frame| frame.commit_index >= index).is_some();
        (!votes(frame.members, node) && !self.all().any(commits)).then_some((index, removal))
    }

    /// Reports how a node that led at this moment lost its leadership.
    fn steps_down(&mut self, node: NodeId, moment: Moment) {
        let film = self.film;
        let ends =
            |record: &Record| record.node == node && matches!(record.what, What::Became(_) | What::Crashed);
        let ended = self.records(film.noted(moment), usize::MAX).find(|(_, record)| ends(record));
        let Some((place, record)) = ended.filter(|_| film.frame(node, moment).role == Role::Leader) else {
            return;
        };
        if record.what == What::Crashed {
            return self.crash(Priority::REMOVED_LEADER_EXIT, place, None);
        }
        let cause = film.tape().event(record.step).map(|(_, event)| occasion(event)).unwrap_or_default();
        let text = format!("{node} steps down to follower in term {}{cause}", record.term);
        self.tell_of(Priority::REMOVED_LEADER_EXIT, place, "", text);
    }

    /// Orders logs by how up to date they are (§5.4.1).
    fn log_rank(&self, node: NodeId, moment: Moment) -> (Term, Index) {
        let (index, term) = self.film.last(node, moment);
        (term, index)
    }

    /// Returns true if `candidate` has no quorum without voters whose logs are newer, and `voter` is one.
    fn needs_vote(&self, candidate: NodeId, voter: NodeId, last: Moment) -> bool {
        let frame = self.film.frame(candidate, last);
        let log = |node| self.log_rank(node, last);
        let willing =
            self.all().filter(|node| self.film.frame(*node, last).up && log(*node) <= log(candidate));
        votes(frame.members, voter)
            && log(voter) > log(candidate)
            && !self.is_quorum(Quorum::Election, frame.members, willing.fold(0, |set, node| set | node.bit()))
    }

    /// Blames the last election timeout after position `appended`, if the node ignored it. A node that counts
    /// ticks or sets no timer has no such step.
    fn starts_no_election(&mut self, node: NodeId, index: Index, appended: usize, since: usize) {
        let film = self.film;
        let times_out = |record: &Record| record.node == node && record.what == What::ElectionTimeout;
        let acts = |(_, record): (usize, &Record)| is_sent(record) || record.what == What::Wrote;
        let timeout = self.records(appended, usize::MAX).rfind(|(_, record)| times_out(record));
        let although = format!("although its removal (entry {index}) is not committed");
        match timeout.filter(|(_, record)| !film.tape().of_step(record.step).any(acts)) {
            Some((place, _)) => {
                let text = format!("{node} times out and starts no election, {although}");
                self.accuse_at(place, "thesis §4.2.2", text);
            }
            None => {
                let text = format!("{node} starts no election from here on, {although}");
                self.tell_of(
                    Priority::REMOVAL_DEADLOCK,
                    since.max(appended.saturating_sub(1)),
                    "thesis §4.2.2",
                    text,
                );
            }
        }
    }
}
