//! Explains a read that a leader served without a quorum check. A lease allows that (thesis §6.4.1) unless a
//! newer leader exists. Then the lease was too long, a node did not wait for its end, or clocks drifted.

use crate::recording::tape::sends;
use crate::why::format::{millis, whom};
use crate::why::priority::Priority;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::scene::Leases;
use whitewater_sim::trace::{Record, What};
use whitewater_sim::words::Transferred;

const SECTION: &str = "thesis §6.4.1";

impl Slice<'_> {
    /// Explains the read at `place`. At `renewed` the leader sent the last message that a quorum answered.
    pub(in crate::why) fn unconfirmed(&mut self, place: usize, renewed: Option<usize>, text: &str) {
        let with = |rest: &str| (Topic::Read, format!("{text} {rest}"));
        if self.film.leases() == Leases::Off {
            return self.accuse_at(
                place,
                self.read_section(),
                with("without confirming its leadership with a quorum"),
            );
        }
        self.timed = true;
        let read = self.record(place);
        let term = self.film.frame(read.node, self.film.before(place)).term;
        self.tell_of(Priority::SERVED_READ, place, SECTION, with("with no quorum check (leases are on)"));
        let transfer = self.records(0, place).rfind(|(_, record)| {
            (record.node, Term::from(record.term)) == (read.node, term) && sends(record, "TimeoutNow")
        });
        if let Some((sent, _)) = transfer {
            self.timeout_now(Priority::READ_MESSAGE, sent);
            self.aborted_transfer(sent, place);
        }
        let Some((successor, next)) = self.successor(term, place) else { return };
        self.ask(Claim::Led(successor, next));
        if transfer.is_some() {
            let rest = "with no quorum check, although its TimeoutNow allows an election during its lease";
            return self.accuse_at(place, SECTION, with(rest));
        }
        self.last_voter(term, successor, next);
        let start = self.election_start(successor, next);
        let age = renewed.map(|sent| read.time - self.record(sent).time);
        let is_expired = age.is_none_or(|age| age >= self.film.patience());
        let voted_early = !self.film.evidence(Property::StaysWithLeader).is_empty();
        if start.is_some_and(|start| self.abandoned_pre_vote(start, next)) || voted_early {
            return;
        }
        if self.film.leases() == Leases::Outrun {
            let rest = "with no quorum check; clock drift exceeds what its lease allows";
            return self.tell_of(Priority::LEASE_DRIFT, place, SECTION, with(rest));
        }
        let timeout = millis(self.film.patience());
        let limit = if is_expired { "before" } else { "early enough to allow for clock drift within" };
        let rest = age.map_or(format!("although no quorum has confirmed it in term {term}"), |age| {
            format!(
                "{} after sending the last message that a quorum answered; a lease must end {limit} the min \
                 election timeout ({timeout})",
                millis(age)
            )
        });
        self.accuse_at(place, SECTION, with(&format!("with no quorum check, {rest}")));
    }

    /// Adds the step in which a leader gave up the transfer for which it `sent` a TimeoutNow.
    fn aborted_transfer(&mut self, sent: usize, until: usize) {
        let Record { node, peer: to, .. } = *self.record(sent);
        let aborts = TraceEvent::TransferEnded { to, outcome: Transferred::GaveUp };
        if let Some((place, _)) =
            self.records(sent, until).find(|(_, it)| it.node == node && it.event() == aborts)
        {
            let text = format!(
                "{node} aborts the transfer to {to}, but cannot know whether its TimeoutNow will still arrive"
            );
            self.tell_of(Priority::ABORTED_TRANSFER, place, SECTION, text);
        }
    }

    /// The first leader of a later term before a position, with its term.
    fn successor(&self, term: Term, until: usize) -> Option<(NodeId, Term)> {
        let mut elected =
            self.records(0, until).filter(|(_, record)| record.what == What::Became(Role::Leader));
        elected.find(|(_, record)| Term::from(record.term) > term).map(|(_, one)| (one.node, one.term.into()))
    }

    /// Adds the vote for `successor` by the node that heard from the leader of `term` most recently.
    fn last_voter(&mut self, term: Term, successor: NodeId, next: Term) {
        let votes = self.all().flat_map(|voter| self.votes(voter, next)).filter(|(to, _)| *to == successor);
        let contact = |(_, vote)| Some((self.leader_contact(self.record(vote).node, term, vote)?, vote));
        let Some((heard, vote)) = votes.filter_map(contact).max() else { return };
        let Some((_, event)) = self.film.tape().event(self.record(vote).step) else { return };
        let (voter, heard) = (event.node, self.record(heard));
        let text = format!(
            "{voter} votes for {} in term {next}, {} after last hearing from {}",
            whom(voter, successor),
            millis(event.time.saturating_sub(heard.time)),
            heard.peer
        );
        self.tell_of(Priority::ELECTION, vote, "", (Topic::Vote, text));
    }
}
