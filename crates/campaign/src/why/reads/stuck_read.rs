//! Explains why a client's read is never answered, although fault injection has ended.

use crate::recording::indexed_trace::{is_receipt_of, is_send_of, is_sent};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::message_name;
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

const READ_INDEX_THESIS_SECTION: &str = "thesis §6.4";

impl Explainer<'_> {
    pub(in crate::why) fn check_stuck_read(&mut self, node: NodeId, since_pos: usize) {
        let node_records =
            |from_pos| self.records(from_pos, usize::MAX).filter(move |(_, record)| record.node == node);
        let unanswered_read = node_records(since_pos).find(|(pos, read_record)| {
            let answers_read = |reply: &Record| {
                reply.what == RecordKind::Replied && reply.event().request() == read_record.event().request()
            };
            read_record.what == RecordKind::Requested
                && !node_records(*pos).any(|(_, reply)| answers_read(reply))
        });
        let Some((pos, read_request)) =
            unanswered_read.and_then(|(pos, read_record)| Some((pos, read_record.event().request()?)))
        else {
            return;
        };
        self.add_line(
            Priority::STUCK_REQUEST,
            pos,
            "",
            (LineTopic::StepStart, format!("{node} receives read {read_request}")),
        );
        let is_leader = self.recording.state(node, self.recording.frame_before(pos)).role == Role::Leader;
        let step = self.record_at(pos).step;
        if is_leader
            && self.recording.trace().step_records(step).any(|(_, record)| record.what == RecordKind::Refused)
        {
            let text =
                format!("{node} rejects read {read_request}, although it is leader, and answers no retry");
            return self.blame_record(pos, READ_INDEX_THESIS_SECTION, text);
        }
        let arrival_pos = if is_leader { Some(pos) } else { self.read_index_request_pos(pos, usize::MAX) };
        let Some(arrival_pos) = arrival_pos else {
            return self.blame_record(
                pos,
                READ_INDEX_THESIS_SECTION,
                format!("{node} neither serves nor forwards read {read_request}"),
            );
        };
        let request = self.record_at(arrival_pos);
        if let Some(reply_pos) = self.read_index_reply_pos(arrival_pos, usize::MAX).filter(|_| !is_leader) {
            let mut later_positions = self.records(reply_pos, usize::MAX).map(|(pos, _)| pos);
            let reply_arrival_pos = later_positions
                .find(|pos| self.recording.trace().send_pos(*pos) == Some(reply_pos))
                .unwrap_or(pos);
            let text = format!(
                "{node} does not serve read {read_request}{} or later",
                self.fields.format_trigger(self.record_at(reply_arrival_pos))
            );
            return self.blame_record(reply_arrival_pos, READ_INDEX_THESIS_SECTION, text);
        }
        let read_text = if is_leader {
            format!("read {read_request}")
        } else {
            format!("{node}'s {}", message_name(request))
        };
        self.check_unanswered_read(arrival_pos, &read_text);
    }

    /// Finds the step at fault when a leader never answers the read that arrived at trace position
    /// `arrival_pos`. The leader must ask a quorum to confirm its leadership, and must reply once the
    /// quorum has done so.
    fn check_unanswered_read(&mut self, arrival_pos: usize, read_text: &str) {
        let Record { node, step, .. } = *self.record_at(arrival_pos);
        let mut replies = self.records(arrival_pos, usize::MAX).filter(|(_, reply)| {
            let request_step =
                || self.recording.trace().step_start(reply.cause).map(|(_, request)| request.cause);
            reply.node == node
                && matches!(reply.what, RecordKind::Received(_))
                && request_step() == Some(step)
        });
        if let Some((pos, _)) = replies.find(|(pos, _)| self.is_leadership_confirmed(arrival_pos, *pos)) {
            self.blame_record(
                pos,
                READ_INDEX_THESIS_SECTION,
                format!("{node} has heard from a quorum but never answers {read_text}"),
            );
        } else if !self
            .recording
            .trace()
            .step_records(step)
            .any(|(_, record)| matches!(record.what, RecordKind::Sent(_)))
        {
            if let Some(quorum_check_pos) = self.pending_quorum_check_pos(arrival_pos) {
                return self.check_quorum_check_retry(quorum_check_pos, arrival_pos, read_text);
            }
            let members = self.recording.state(node, self.recording.frame_before(arrival_pos)).members;
            let text = match self.is_quorum(QuorumKind::Commit, members, node.bit()) {
                true => format!("{node} is a quorum by itself, but never answers {read_text}"),
                false => format!("{node} starts no quorum check for {read_text} and never answers it"),
            };
            self.blame_record(arrival_pos, READ_INDEX_THESIS_SECTION, text);
        }
    }

    /// Returns the trace position of the leader's last Heartbeat before a read arrived, if a quorum had
    /// not yet answered that round of Heartbeats. The leader may legally delay the read until that
    /// quorum check ends.
    fn pending_quorum_check_pos(&self, arrival_pos: usize) -> Option<usize> {
        let node = self.record_at(arrival_pos).node;
        let state = self.recording.state(node, self.recording.frame_before(arrival_pos));
        let node_records = |from_pos| {
            let records = self.records(from_pos, arrival_pos);
            records.filter(move |(_, other_record)| {
                other_record.node == node && Term::from(other_record.term) == state.term
            })
        };
        let (quorum_check_pos, heartbeat) =
            node_records(0).rfind(|(_, record)| is_send_of(record, "Heartbeat"))?;
        let replies = node_records(quorum_check_pos).filter(|(_, reply)| {
            let request_step =
                || self.recording.trace().step_start(reply.cause).map(|(_, request)| request.cause);
            is_receipt_of(reply, "HeartbeatReply") && request_step() == Some(heartbeat.step)
        });
        let responder_mask = replies.fold(node.bit(), |node_mask, (_, reply)| node_mask | reply.peer.bit());
        (!self.is_quorum(QuorumKind::Commit, state.members, responder_mask)).then_some(quorum_check_pos)
    }

    /// Blames a leader that never repeats its unanswered request to confirm its leadership, while a
    /// read waits for that confirmation. The leader must retry, because messages can be lost.
    fn check_quorum_check_retry(&mut self, quorum_check_pos: usize, arrival_pos: usize, read_text: &str) {
        let (trace, Record { node, step, .. }) = (self.recording.trace(), *self.record_at(quorum_check_pos));
        let text = format!("{node} sends a Heartbeat that no quorum has answered when {read_text} arrives");
        self.add_line(Priority::STUCK_REQUEST_CAUSE, quorum_check_pos, READ_INDEX_THESIS_SECTION, text);
        let mut later_records = self
            .records(arrival_pos, usize::MAX)
            .filter(|(_, record)| record.node == node)
            .take_while(|(_, record)| !matches!(record.what, RecordKind::Became(_) | RecordKind::Crashed));
        // A node may run several interval timers. Only a timer whose step sends a message can be the
        // heartbeat timer.
        let is_heartbeat_timer = |record: &Record| {
            record.what == RecordKind::Interval
                && trace.step_records(record.step).any(|(_, other_record)| is_sent(other_record))
        };
        let Some((timer_pos, _)) = later_records.find(|(_, record)| is_heartbeat_timer(record)) else {
            return;
        };
        if !self
            .records(arrival_pos, usize::MAX)
            .any(|(_, other_record)| other_record.node == node && is_send_of(other_record, "Heartbeat"))
        {
            let text = format!(
                "{node} does not repeat the Heartbeat of step {step} on this or any later timer, and never \
                 answers {read_text}"
            );
            self.blame_record(timer_pos, READ_INDEX_THESIS_SECTION, text);
        }
    }
}
