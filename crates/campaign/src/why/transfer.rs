//! Explains a leadership transfer (thesis §3.10): its request, its TimeoutNow, and why it does not complete.

use crate::recording::indexed_trace::{receives, sends};
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{format_trigger, is_voter_in};
use crate::why::priority::Priority;
use whitewater_check::types::NodeId;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::Record;

const TRANSFER_SECTION: &str = "thesis §3.10";

impl Explainer<'_> {
    /// Adds the last request for a transfer to this target that the node at this position has received.
    pub(super) fn add_transfer_request(&mut self, to: NodeId, pos: usize) {
        let node = self.record(pos).node;
        let is_request =
            |record: &Record| record.node == node && record.event() == TraceEvent::TransferAsked { to };
        if let Some((request_pos, _)) = self.records(0, pos + 1).rfind(|(_, record)| is_request(record)) {
            self.add_admin_request(request_pos);
        }
    }

    /// Adds a line for the TimeoutNow sent at this position.
    pub(super) fn add_timeout_now(&mut self, priority: Priority, send_pos: usize) {
        let Record { node, peer, .. } = *self.record(send_pos);
        let text = format!("{node} sends TimeoutNow to transfer leadership to {peer}");
        self.add_line(priority, send_pos, "", (Topic::Transfer, text));
    }

    pub(super) fn check_stuck_transfer(&mut self, since: usize) {
        let refusal = AdminEvent::TransferEnded(Transferred::Refused);
        let Some(pos) = self.find_stuck_request(AdminEvent::TransferAsked, refusal, since) else { return };
        let Record { node: leader, peer: target, .. } = *self.record(pos);
        self.add_target_removal(pos);
        let later_records = self.records(pos, usize::MAX);
        let mut timeout_nows =
            later_records.filter(|(_, record)| record.peer == leader && receives(record, "TimeoutNow"));
        if let Some((arrival, _)) = timeout_nows.next() {
            return self.check_transfer_election(arrival, target);
        }
        let last_index = |moment| self.recording.state(leader, moment).last_index;
        if self.step_reports(pos, refusal) {
            self.blame_at(
                pos,
                TRANSFER_SECTION,
                format!("{leader} rejects the leadership transfer to {target}"),
            );
        } else if let Some(caught_up) = self.caught_up_pos(target, pos, last_index) {
            let text = format!("{leader} sends no TimeoutNow, although {target} has acked its whole log");
            self.blame_at(caught_up, TRANSFER_SECTION, text);
        }
    }

    /// Adds the step in which the target of the transfer requested at this position stopped being a voter.
    pub(super) fn add_target_removal(&mut self, request_pos: usize) {
        let Record { node, peer, .. } = *self.record(request_pos);
        let (recording, before) = (self.recording, self.recording.moment_before(request_pos));
        let is_voter = |moment| is_voter_in(recording.state(node, moment).members, peer);
        let removed_at = self.steps_of(node).find(|moment| *moment > before && !is_voter(*moment));
        if let Some(moment) = removed_at.filter(|_| is_voter(before)) {
            let config = self.describe_config(node, recording.state(node, moment).members, moment);
            let text = format!("{node} removes transfer target {peer} from the voters: it adopts {config}");
            self.add_step_line(
                Priority::REQUEST_OBSTACLE,
                node,
                moment,
                TRANSFER_SECTION,
                (Topic::Configuration, text),
            );
        }
    }

    /// The target must start an election at once, and voters must treat it as a transfer.
    fn check_transfer_election(&mut self, arrival: usize, target: NodeId) {
        let (recording, timeout_now) = (self.recording, self.record(arrival));
        let Some(send_pos) = recording.trace().send_pos(arrival) else { return };
        self.add_timeout_now(Priority::STUCK_TRANSFER_STEP, send_pos);
        if timeout_now.node != target {
            let text =
                format!("{} sends TimeoutNow to {} instead of {target}", timeout_now.peer, timeout_now.node);
            return self.blame_at(send_pos, TRANSFER_SECTION, (Topic::Transfer, text));
        }
        let term = recording.state(target, recording.step_end(timeout_now.step, target)).term;
        if term <= timeout_now.term.into() {
            let starts_pre_vote =
                recording.trace().step_records(timeout_now.step).any(|(_, record)| sends(record, "PreVote"));
            let started = if starts_pre_vote { "a pre-vote instead of an election" } else { "no election" };
            return self.blame_at(
                arrival,
                TRANSFER_SECTION,
                format!("{target} starts {started}{}", format_trigger(timeout_now)),
            );
        }
        let text = format!("{target} starts an election for term {term}{}", format_trigger(timeout_now));
        self.add_line(Priority::STUCK_TRANSFER_STEP, arrival, TRANSFER_SECTION, (Topic::Vote, text));
        let ignored_request = self.records(arrival, usize::MAX).find(|(_, record)| {
            (record.peer, record.term.into()) == (target, term)
                && receives(record, "RequestVote")
                && recording.state(record.node, recording.step_end(record.step, record.node)).term < term
                && !recording
                    .trace()
                    .step_records(record.step)
                    .any(|(_, reply)| reply.granted() == Some(true))
        });
        if let Some((pos, record)) = ignored_request {
            let text = format!(
                "{} stays with its leader{}: the request is not marked as a transfer, or the mark is ignored",
                record.node,
                format_trigger(record)
            );
            self.blame_at(pos, TRANSFER_SECTION, text);
        }
    }
}
