//! Explains a read that a leader served without a quorum check. A lease allows that (thesis §6.4.1) unless a
//! newer leader exists. Then the lease was too long, a node did not wait for its end, or clocks drifted.

use crate::recording::indexed_trace::sends;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{candidate_name, format_millis};
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::scene::Leases;
use whitewater_sim::trace::{Record, RecordKind};

const SECTION: &str = "thesis §6.4.1";

impl Explainer<'_> {
    /// Explains the read served at `pos`. `renewal_pos` is the position of the lease renewal: the last
    /// message of the leader that a quorum answered.
    pub(in crate::why) fn explain_unconfirmed_read(
        &mut self,
        pos: usize,
        renewal_pos: Option<usize>,
        text: &str,
    ) {
        let read_line = |suffix: &str| (Topic::Read, format!("{text} {suffix}"));
        if self.recording.leases() == Leases::Off {
            return self.blame_at(
                pos,
                self.read_section(),
                read_line("without confirming its leadership with a quorum"),
            );
        }
        self.depends_on_clocks = true;
        let read = self.record(pos);
        let term = self.recording.state(read.node, self.recording.moment_before(pos)).term;
        self.add_line(Priority::SERVED_READ, pos, SECTION, read_line("with no quorum check (leases are on)"));
        let transfer = self.records(0, pos).rfind(|(_, record)| {
            (record.node, Term::from(record.term)) == (read.node, term) && sends(record, "TimeoutNow")
        });
        if let Some((send_pos, _)) = transfer {
            self.add_timeout_now(Priority::READ_MESSAGE, send_pos);
            self.add_aborted_transfer(send_pos, pos);
        }
        let Some((successor, next_term)) = self.next_leader(term, pos) else { return };
        self.enqueue(Claim::Led(successor, next_term));
        if transfer.is_some() {
            let suffix = "with no quorum check, although its TimeoutNow allows an election during its lease";
            return self.blame_at(pos, SECTION, read_line(suffix));
        }
        self.add_last_voter(term, successor, next_term);
        let start = self.election_start(successor, next_term);
        let age = renewal_pos.map(|send_pos| read.time - self.record(send_pos).time);
        let is_expired = age.is_none_or(|age| age >= self.recording.election_timeout_min());
        let voted_early = !self.recording.evidence(Property::StaysWithLeader).is_empty();
        if start.is_some_and(|start| self.check_stale_pre_vote(start, next_term)) || voted_early {
            return;
        }
        if self.recording.leases() == Leases::Outrun {
            let suffix = "with no quorum check; clock drift exceeds what its lease allows";
            return self.add_line(Priority::LEASE_DRIFT, pos, SECTION, read_line(suffix));
        }
        let timeout = format_millis(self.recording.election_timeout_min());
        let margin_note = if is_expired { "before" } else { "early enough to allow for clock drift within" };
        let suffix = age.map_or(format!("although no quorum has confirmed it in term {term}"), |age| {
            format!(
                "{} after sending the last message that a quorum answered; a lease must end {margin_note} the min \
                 election timeout ({timeout})",
                format_millis(age)
            )
        });
        self.blame_at(pos, SECTION, read_line(&format!("with no quorum check, {suffix}")));
    }

    /// Adds the step in which a leader aborted the transfer whose TimeoutNow is at position `send_pos`.
    fn add_aborted_transfer(&mut self, send_pos: usize, until: usize) {
        let Record { node, peer: to, .. } = *self.record(send_pos);
        let abort_event = TraceEvent::TransferEnded { to, outcome: Transferred::GaveUp };
        if let Some((pos, _)) = self
            .records(send_pos, until)
            .find(|(_, record)| record.node == node && record.event() == abort_event)
        {
            let text = format!(
                "{node} aborts the transfer to {to}, but cannot know whether its TimeoutNow will still arrive"
            );
            self.add_line(Priority::ABORTED_TRANSFER, pos, SECTION, text);
        }
    }

    /// The first leader of a later term before a position, with its term.
    fn next_leader(&self, term: Term, until: usize) -> Option<(NodeId, Term)> {
        let mut elected =
            self.records(0, until).filter(|(_, record)| record.what == RecordKind::Became(Role::Leader));
        elected
            .find(|(_, record)| Term::from(record.term) > term)
            .map(|(_, record)| (record.node, record.term.into()))
    }

    /// Adds the vote for `successor` by the node that heard from the leader of `term` most recently.
    fn add_last_voter(&mut self, term: Term, successor: NodeId, next_term: Term) {
        let votes = self
            .node_ids()
            .flat_map(|voter| self.votes_cast(voter, next_term))
            .filter(|(to, _)| *to == successor);
        let contact = |(_, vote_pos)| {
            Some((self.leader_contact(self.record(vote_pos).node, term, vote_pos)?, vote_pos))
        };
        let Some((contact_pos, vote_pos)) = votes.filter_map(contact).max() else { return };
        let Some((_, event)) = self.recording.trace().step_start(self.record(vote_pos).step) else { return };
        let (voter, contact) = (event.node, self.record(contact_pos));
        let text = format!(
            "{voter} votes for {} in term {next_term}, {} after last hearing from {}",
            candidate_name(voter, successor),
            format_millis(event.time.saturating_sub(contact.time)),
            contact.peer
        );
        self.add_line(Priority::ELECTION, vote_pos, "", (Topic::Vote, text));
    }
}
