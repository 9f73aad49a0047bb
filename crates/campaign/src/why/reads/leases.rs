//! Explains a read that a leader served without confirming its leadership with a quorum. A lease
//! makes such a read safe (thesis §6.4.1) as long as no newer leader exists. If one does exist,
//! then the lease was too long, a voter did not wait for the lease to expire, or the clocks
//! drifted.

use crate::recording::indexed_trace::is_send_of;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{candidate_name, format_millis};
use crate::why::priority::Priority;
use whitewater_check::finding::OTHER_TIMEOUT_REMEDY;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::scene::LeaseStatus;
use whitewater_sim::trace::{Record, RecordKind};

const LEASE_THESIS_SECTION: &str = "thesis §6.4.1";

impl Explainer<'_> {
    /// Explains a read that a leader served at trace position `pos` without a quorum check.
    /// `renewal_pos` is where the lease was last renewed: the send of the leader's last message that a
    /// quorum answered.
    pub(in crate::why) fn explain_unconfirmed_read(
        &mut self,
        pos: usize,
        renewal_pos: Option<usize>,
        text: &str,
    ) {
        let line_text_with_reason = |reason: &str| (LineTopic::Read, format!("{text} {reason}"));
        if self.recording.leases() == LeaseStatus::Off {
            return self.blame_record(
                pos,
                self.read_rule_citation(),
                line_text_with_reason("without confirming its leadership with a quorum"),
            );
        }
        self.depends_on_clocks = true;
        let read_record = self.record_at(pos);
        let term = self.recording.state(read_record.node, self.recording.frame_before(pos)).term;
        self.add_line(
            Priority::SERVED_READ,
            pos,
            LEASE_THESIS_SECTION,
            line_text_with_reason("with no quorum check (leases are on)"),
        );
        let timeout_now_send = self.records(0, pos).rfind(|(_, record)| {
            (record.node, Term::from(record.term)) == (read_record.node, term)
                && is_send_of(record, "TimeoutNow")
        });
        if let Some((send_pos, _)) = timeout_now_send {
            self.add_timeout_now_line(Priority::READ_SAFETY_MESSAGE, send_pos);
            self.add_aborted_transfer_line(send_pos, pos);
        }
        let Some((next_leader, next_term)) = self.first_leader_after_term(term, pos) else { return };
        self.queue_explanation(ExplainTask::Election(next_leader, next_term));
        if timeout_now_send.is_some() {
            let reason = "with no quorum check, although its TimeoutNow allows an election during its lease";
            return self.blame_record(pos, LEASE_THESIS_SECTION, line_text_with_reason(reason));
        }
        self.explain_vote_ending_lease(term, next_leader, next_term);
        let election_pos = self.election_start_pos(next_leader, next_term);
        let lease_age = renewal_pos.map(|send_pos| read_record.time - self.record_at(send_pos).time);
        let is_lease_expired =
            lease_age.is_none_or(|lease_age| lease_age >= self.recording.election_timeout_min());
        let voted_during_lease = !self.recording.evidence(Property::StaysWithLeader).is_empty();
        if election_pos.is_some_and(|election_pos| self.check_stale_pre_vote(election_pos, next_term))
            || voted_during_lease
        {
            return;
        }
        if self.recording.leases() == LeaseStatus::Outrun {
            let reason = "with no quorum check; clock drift exceeds what its lease allows";
            return self.add_line(
                Priority::LEASE_CLOCK_DRIFT,
                pos,
                LEASE_THESIS_SECTION,
                line_text_with_reason(reason),
            );
        }
        let timeout_text = self.describe_min_timeout();
        let timeout_clause =
            if is_lease_expired { "before" } else { "early enough to allow for clock drift within" };
        let reason = lease_age.map_or(format!("although no quorum has confirmed it in term {term}"), |lease_age| {
            format!(
                "{} after sending the last message that a quorum answered; a lease must end {timeout_clause} \
                 {timeout_text}; {OTHER_TIMEOUT_REMEDY}",
                format_millis(lease_age)
            )
        });
        self.blame_record(
            pos,
            LEASE_THESIS_SECTION,
            line_text_with_reason(&format!("with no quorum check, {reason}")),
        );
    }

    /// If the leader aborted its leadership transfer after sending the TimeoutNow at trace position
    /// `send_pos`, adds an explanation line for the abort.
    fn add_aborted_transfer_line(&mut self, send_pos: usize, end_pos: usize) {
        let Record { node, peer: target, .. } = *self.record_at(send_pos);
        let abort_event = TraceEvent::TransferEnded { to: target, outcome: Transferred::GaveUp };
        if let Some((pos, _)) = self
            .records(send_pos, end_pos)
            .find(|(_, record)| record.node == node && record.event() == abort_event)
        {
            let text = format!(
                "{node} aborts the transfer to {target}, but cannot know whether its TimeoutNow will still arrive"
            );
            self.add_line(Priority::ABORTED_TRANSFER, pos, LEASE_THESIS_SECTION, text);
        }
    }

    /// Returns the first node elected in a term above `term` before trace position `end_pos`, with the
    /// node's term.
    fn first_leader_after_term(&self, term: Term, end_pos: usize) -> Option<(NodeId, Term)> {
        let mut election_records =
            self.records(0, end_pos).filter(|(_, record)| record.what == RecordKind::Became(Role::Leader));
        election_records
            .find(|(_, record)| Term::from(record.term) > term)
            .map(|(_, record)| (record.node, record.term.into()))
    }

    /// Among the nodes that voted for `next_leader`, finds the one that had heard from the old leader of
    /// `term` most recently, and adds an explanation line for that node's vote.
    fn explain_vote_ending_lease(&mut self, term: Term, next_leader: NodeId, next_term: Term) {
        let votes = self
            .node_ids()
            .flat_map(|voter| self.votes_cast(voter, next_term))
            .filter(|(candidate, _)| *candidate == next_leader);
        let last_contact_before_vote = |(_, vote_pos)| {
            Some((self.last_leader_contact_pos(self.record_at(vote_pos).node, term, vote_pos)?, vote_pos))
        };
        let Some((contact_pos, vote_pos)) = votes.filter_map(last_contact_before_vote).max() else { return };
        let Some((_, event)) = self.recording.trace().step_start(self.record_at(vote_pos).step) else {
            return;
        };
        let (voter, contact_record) = (event.node, self.record_at(contact_pos));
        let text = format!(
            "{voter} votes for {} in term {next_term}, {} after last hearing from {}",
            candidate_name(voter, next_leader),
            format_millis(event.time.saturating_sub(contact_record.time)),
            contact_record.peer
        );
        self.add_line(Priority::ELECTION, vote_pos, "", (LineTopic::Vote, text));
    }
}
