//! Explains a leadership transfer (thesis §3.10): the admin request, the TimeoutNow message, and
//! the reason why a stuck transfer does not complete.

use crate::recording::indexed_trace::{is_receipt_of, is_send_of};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{format_log_end, is_voter_in};
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

const TRANSFER_THESIS_SECTION: &str = "thesis §3.10";

impl Explainer<'_> {
    /// Adds an explanation line for the last request to transfer leadership to node `target` that the
    /// leader had received by trace position `pos`.
    pub(super) fn add_transfer_request_line(&mut self, target: NodeId, pos: usize) {
        let node = self.record_at(pos).node;
        let is_request = |record: &Record| {
            record.node == node && record.event() == TraceEvent::TransferAsked { to: target }
        };
        if let Some((request_pos, _)) = self.records(0, pos + 1).rfind(|(_, record)| is_request(record)) {
            self.add_admin_request_line(request_pos);
        }
    }

    /// Adds an explanation line for the TimeoutNow that a leader sent at trace position `send_pos`.
    pub(super) fn add_timeout_now_line(&mut self, priority: Priority, send_pos: usize) {
        let Record { node, peer, .. } = *self.record_at(send_pos);
        let text = format!("{node} sends TimeoutNow to transfer leadership to {peer}");
        self.add_line(priority, send_pos, "", (LineTopic::Transfer, text));
    }

    pub(super) fn check_stuck_transfer(&mut self, since_pos: usize) {
        let refusal_event = AdminEvent::TransferEnded(Transferred::Refused);
        let Some(pos) = self.find_stuck_request(AdminEvent::TransferAsked, refusal_event, since_pos) else {
            return;
        };
        let Record { node: leader, peer: target, .. } = *self.record_at(pos);
        self.add_target_removal_line(pos);
        let later_records = self.records(pos, usize::MAX);
        let mut timeout_now_arrivals =
            later_records.filter(|(_, record)| record.peer == leader && is_receipt_of(record, "TimeoutNow"));
        if let Some((arrival_pos, _)) = timeout_now_arrivals.next() {
            self.check_transfer_election(arrival_pos, target);
            return self.check_lost_transfers(pos, usize::MAX);
        }
        let last_index = |frame| self.recording.state(leader, frame).last_index;
        if self.step_has_admin_event(pos, refusal_event) {
            self.blame_record(
                pos,
                TRANSFER_THESIS_SECTION,
                format!("{leader} rejects the leadership transfer to {target}"),
            );
        } else if let Some(caught_up_pos) = self.caught_up_pos(target, pos, last_index) {
            let text = format!("{leader} sends no TimeoutNow, although {target} has acked its whole log");
            self.blame_record(caught_up_pos, TRANSFER_THESIS_SECTION, text);
        }
    }

    /// Blames the first leader in a range of the trace that accepts a write after its TimeoutNow, if the target then loses its
    /// election for lack of that entry.
    pub(super) fn check_lost_transfers(&mut self, from_pos: usize, to_pos: usize) {
        for (pos, record) in self.records(from_pos, to_pos) {
            if is_send_of(record, "TimeoutNow") && !self.has_blamed_step() {
                self.check_lost_transfer(pos);
            }
        }
    }

    fn check_lost_transfer(&mut self, send_pos: usize) -> Option<()> {
        let recording = self.recording;
        let Record { node: leader, peer: target, time, .. } = *self.record_at(send_pos);
        let term = recording.state(leader, recording.frame_before(send_pos)).term;
        // After an election timeout, the leader may abort the transfer.
        let soon_after = || {
            self.records(send_pos, usize::MAX)
                .take_while(|(_, record)| record.time - time < recording.election_timeout_min())
        };
        let (write_pos, index) = soon_after()
            .filter(|(_, record)| record.node == leader)
            .take_while(|(_, record)| {
                !matches!(
                    record.event(),
                    TraceEvent::Became { .. }
                        | TraceEvent::TransferEnded { outcome: Transferred::GaveUp, .. }
                )
            })
            .find_map(|(pos, record)| {
                let [before, after] = [recording.frame_before(pos), recording.step_end(record.step, leader)]
                    .map(|frame| recording.state(leader, frame).last_index);
                (record.what == RecordKind::Requested && after > before).then_some((pos, after))
            })?;
        let (request_pos, _) =
            soon_after().find(|(_, record)| record.node == target && is_send_of(record, "RequestVote"))?;
        let log_end = recording.last_log_id(target, recording.frame_before(request_pos));
        let (denial_pos, denial) = soon_after().find(|(pos, record)| {
            is_send_of(record, "RequestVote reply")
                && (record.peer, record.granted()) == (target, Some(false))
                && recording.state(record.node, recording.frame_before(*pos)).last_index > log_end.0
        })?;
        let has_won = recording
            .history(target)
            .frames
            .iter()
            .any(|(_, state)| (state.role, state.term) == (Role::Leader, term + 1));
        if has_won || log_end.0 + 1 < index {
            return None;
        }
        self.add_timeout_now_line(Priority::STUCK_TRANSFER_CONTEXT, send_pos);
        let text = format!(
            "{leader} appends entry {index} for a client after its TimeoutNow; it must accept no writes during a transfer"
        );
        self.blame_record(write_pos, TRANSFER_THESIS_SECTION, (LineTopic::Log, text));
        let text = format!(
            "{} denies {target} its vote, because {target}'s log {}; {target} loses the election of term {}",
            denial.node,
            format_log_end(log_end),
            term + 1
        );
        self.add_line(Priority::STUCK_TRANSFER_CONTEXT, denial_pos, "§5.4.1", (LineTopic::Vote, text));
        Some(())
    }

    /// If the target of the leadership transfer requested at trace position `request_pos` was later
    /// removed from the voters, adds an explanation line for the removal.
    pub(super) fn add_target_removal_line(&mut self, request_pos: usize) {
        let Record { node, peer, .. } = *self.record_at(request_pos);
        let (recording, request_frame) = (self.recording, self.recording.frame_before(request_pos));
        let is_voter = |frame| is_voter_in(recording.state(node, frame).members, peer);
        let removal_frame =
            self.step_end_frames(node).find(|frame| *frame > request_frame && !is_voter(*frame));
        if let Some(frame) = removal_frame.filter(|_| is_voter(request_frame)) {
            let config_text = self.describe_config(node, recording.state(node, frame).members, frame);
            let text =
                format!("{node} removes transfer target {peer} from the voters: it adopts {config_text}");
            self.add_step_line(
                Priority::STUCK_REQUEST_CAUSE,
                node,
                frame,
                TRANSFER_THESIS_SECTION,
                (LineTopic::Configuration, text),
            );
        }
    }

    /// Checks the election that a TimeoutNow should trigger. The transfer target must start an election
    /// immediately, without a pre-vote, and voters must consider the request even if they recently
    /// heard from the old leader.
    fn check_transfer_election(&mut self, arrival_pos: usize, target: NodeId) {
        let (recording, timeout_now) = (self.recording, self.record_at(arrival_pos));
        let Some(send_pos) = recording.trace().send_pos(arrival_pos) else { return };
        self.add_timeout_now_line(Priority::STUCK_TRANSFER_CONTEXT, send_pos);
        if timeout_now.node != target {
            let text =
                format!("{} sends TimeoutNow to {} instead of {target}", timeout_now.peer, timeout_now.node);
            return self.blame_record(send_pos, TRANSFER_THESIS_SECTION, (LineTopic::Transfer, text));
        }
        let term = recording.state(target, recording.step_end(timeout_now.step, target)).term;
        if term <= u64::from(timeout_now.term) {
            let starts_pre_vote = recording
                .trace()
                .step_records(timeout_now.step)
                .any(|(_, record)| is_send_of(record, "PreVote"));
            let started_text =
                if starts_pre_vote { "a pre-vote instead of an election" } else { "no election" };
            return self.blame_record(
                arrival_pos,
                TRANSFER_THESIS_SECTION,
                format!("{target} starts {started_text}{}", self.fields.format_trigger(timeout_now)),
            );
        }
        let text =
            format!("{target} starts an election for term {term}{}", self.fields.format_trigger(timeout_now));
        self.add_line(
            Priority::STUCK_TRANSFER_CONTEXT,
            arrival_pos,
            TRANSFER_THESIS_SECTION,
            (LineTopic::Vote, text),
        );
        let ignored_request = self.records(arrival_pos, usize::MAX).find(|(_, record)| {
            (record.peer, record.term.into()) == (target, term)
                && is_receipt_of(record, "RequestVote")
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
                self.fields.format_trigger(record)
            );
            self.blame_record(pos, TRANSFER_THESIS_SECTION, text);
        }
    }
}
