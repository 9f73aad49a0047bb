//! Explains a read that is never answered on a healthy cluster.

use crate::recording::indexed_trace::{is_sent, receives, sends};
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{format_trigger, message_name};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

const READ_SECTION: &str = "thesis §6.4";

impl Explainer<'_> {
    pub(in crate::why) fn check_stuck_read(&mut self, node: NodeId, since: usize) {
        let node_records =
            |from| self.records(from, usize::MAX).filter(move |(_, record)| record.node == node);
        let unanswered = node_records(since).find(|(pos, read)| {
            let answers = |reply: &Record| {
                reply.what == RecordKind::Replied && reply.event().request() == read.event().request()
            };
            read.what == RecordKind::Requested && !node_records(*pos).any(|(_, reply)| answers(reply))
        });
        let Some((pos, read)) = unanswered.and_then(|(pos, read)| Some((pos, read.event().request()?)))
        else {
            return;
        };
        self.add_line(Priority::REQUEST, pos, "", (Topic::Start, format!("{node} receives read {read}")));
        let is_leader = self.recording.state(node, self.recording.moment_before(pos)).role == Role::Leader;
        let arrival_pos = if is_leader { Some(pos) } else { self.forwarded_read_pos(pos, usize::MAX) };
        let Some(arrival_pos) = arrival_pos else {
            return self.blame_at(
                pos,
                READ_SECTION,
                format!("{node} neither serves nor forwards read {read}"),
            );
        };
        let request = self.record(arrival_pos);
        if let Some(reply_pos) = self.read_index_reply_pos(arrival_pos, usize::MAX).filter(|_| !is_leader) {
            let mut later_positions = self.records(reply_pos, usize::MAX).map(|(pos, _)| pos);
            let arrival = later_positions
                .find(|pos| self.recording.trace().send_pos(*pos) == Some(reply_pos))
                .unwrap_or(pos);
            let text =
                format!("{node} does not serve read {read}{} or later", format_trigger(self.record(arrival)));
            return self.blame_at(arrival, READ_SECTION, text);
        }
        let read_text =
            if is_leader { format!("read {read}") } else { format!("{node}'s {}", message_name(request)) };
        self.check_unanswered_read(arrival_pos, &read_text);
    }

    /// A leader must start a quorum check for a read, and reply when it succeeds.
    fn check_unanswered_read(&mut self, arrival_pos: usize, read_text: &str) {
        let Record { node, step, .. } = *self.record(arrival_pos);
        let mut replies = self.records(arrival_pos, usize::MAX).filter(|(_, reply)| {
            let request = || self.recording.trace().step_start(reply.cause).map(|(_, request)| request.cause);
            reply.node == node && matches!(reply.what, RecordKind::Received(_)) && request() == Some(step)
        });
        if let Some((pos, _)) = replies.find(|(pos, _)| self.is_confirmed(arrival_pos, *pos)) {
            self.blame_at(
                pos,
                READ_SECTION,
                format!("{node} has heard from a quorum but never answers {read_text}"),
            );
        } else if !self
            .recording
            .trace()
            .step_records(step)
            .any(|(_, record)| matches!(record.what, RecordKind::Sent(_)))
        {
            if let Some(round_pos) = self.pending_quorum_check(arrival_pos) {
                return self.check_quorum_check_retry(round_pos, arrival_pos, read_text);
            }
            self.blame_at(
                arrival_pos,
                READ_SECTION,
                format!("{node} starts no quorum check for {read_text} and never answers it"),
            );
        }
    }

    /// The position of the last Heartbeat that a leader sent in its term before a read arrived, if no quorum
    /// had replied to the Heartbeats of that step. The read may wait for that quorum check to end.
    fn pending_quorum_check(&self, arrival_pos: usize) -> Option<usize> {
        let node = self.record(arrival_pos).node;
        let state = self.recording.state(node, self.recording.moment_before(arrival_pos));
        let node_records = |from| {
            let records = self.records(from, arrival_pos);
            records.filter(move |(_, other)| other.node == node && Term::from(other.term) == state.term)
        };
        let (round_pos, heartbeat) = node_records(0).rfind(|(_, record)| sends(record, "Heartbeat"))?;
        let replies = node_records(round_pos).filter(|(_, reply)| {
            let request = || self.recording.trace().step_start(reply.cause).map(|(_, request)| request.cause);
            receives(reply, "HeartbeatReply") && request() == Some(heartbeat.step)
        });
        let responders = replies.fold(node.bit(), |set, (_, reply)| set | reply.peer.bit());
        (!self.is_quorum(QuorumKind::Commit, state.members, responders)).then_some(round_pos)
    }

    /// Messages may be lost, so a leader must repeat a quorum check that a read waits for.
    fn check_quorum_check_retry(&mut self, round_pos: usize, arrival_pos: usize, read_text: &str) {
        let (trace, Record { node, step, .. }) = (self.recording.trace(), *self.record(round_pos));
        let text = format!("{node} sends a Heartbeat that no quorum has answered when {read_text} arrives");
        self.add_line(Priority::REQUEST_OBSTACLE, round_pos, READ_SECTION, text);
        let mut later_records = self
            .records(arrival_pos, usize::MAX)
            .filter(|(_, record)| record.node == node)
            .take_while(|(_, record)| !matches!(record.what, RecordKind::Became(_) | RecordKind::Crashed));
        // A system may have several timers. One that sends nothing is not its heartbeat timer.
        let is_heartbeat_timer = |record: &Record| {
            record.what == RecordKind::Interval
                && trace.step_records(record.step).any(|(_, other)| is_sent(other))
        };
        let Some((timer, _)) = later_records.find(|(_, record)| is_heartbeat_timer(record)) else { return };
        if !self
            .records(arrival_pos, usize::MAX)
            .any(|(_, other)| other.node == node && sends(other, "Heartbeat"))
        {
            let text = format!(
                "{node} does not repeat the Heartbeat of step {step} on this or any later timer, and never \
                 answers {read_text}"
            );
            self.blame_at(timer, READ_SECTION, text);
        }
    }
}
