//! Explains a read served by a follower (thesis §6.4). The follower must ask the leader for a read
//! index, and may serve the read only after applying the log up to that index.

use crate::recording::indexed_trace::{is_sent, received_kind};
use crate::text::role_name;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::message_name;
use crate::why::priority::Priority;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::Record;

const READ_INDEX_THESIS_SECTION: &str = "thesis §6.4";

impl Explainer<'_> {
    /// Explains a read that reached a follower at trace position `read_pos` and was served at position
    /// `pos`.
    pub(in crate::why) fn explain_follower_read(&mut self, read_pos: usize, pos: usize, text: &str) {
        let (recording, read_record) = (self.recording, self.record_at(pos));
        let (node, index) = (read_record.node, read_record.event().log_index());
        let read_index_positions = self
            .read_index_request_pos(read_pos, pos)
            .and_then(|request_pos| Some((request_pos, self.read_index_reply_pos(request_pos, pos)?)));
        let Some((request_pos, reply_pos)) = read_index_positions else {
            let text = format!("{text}{}", self.describe_missing_read_index(read_pos, pos));
            return self.blame_record(pos, self.read_rule_citation(), (LineTopic::Read, text));
        };
        let leader = self.record_at(request_pos).node;
        let line_text =
            (LineTopic::Read, format!("{text} after {leader}'s {}", message_name(self.record_at(reply_pos))));
        self.add_line(Priority::SERVED_READ, pos, READ_INDEX_THESIS_SECTION, line_text);
        if self.node_ids().all(|other_node| self.highest_commit_index(other_node, read_pos) <= index) {
            let is_reported_stale = self.verdict.violations().any(|violation| {
                violation.property == Property::FreshReads && violation.at.step == read_record.step
            });
            if is_reported_stale
                && !self.is_leadership_confirmed(request_pos, reply_pos)
                && !self.may_answer_older_request(request_pos, reply_pos)
            {
                let text = format!(
                    "{leader} sends {node} a read index without confirming its leadership with a quorum"
                );
                self.blame_record(reply_pos, READ_INDEX_THESIS_SECTION, (LineTopic::Read, text));
            }
            return;
        }
        let state = recording.state(leader, recording.frame_before(request_pos));
        let commit_index = state.commit_index;
        self.queue_explanation(ExplainTask::Election(leader, state.term));
        let request_text = format!(
            "{leader} receives {node}'s {} (commitIndex {commit_index})",
            message_name(self.record_at(request_pos))
        );
        self.add_line(Priority::READ_SAFETY_MESSAGE, request_pos, "", (LineTopic::StepStart, request_text));
        // Few systems expose the read index in the leader's reply. If the index is missing, assume the
        // leader's commitIndex at the time of the request.
        let required_index = self.fields.read(self.record_at(reply_pos)).last_index().unwrap_or(commit_index);
        if index < required_index {
            let text = format!(
                "{text} without waiting to apply index {required_index}, which {leader} had committed"
            );
            return self.blame_record(pos, READ_INDEX_THESIS_SECTION, (LineTopic::Read, text));
        }
        let text = format!(
            "{leader} sends {node} a stale read index{}",
            self.describe_stale_read_index(request_pos, reply_pos, commit_index)
        );
        self.blame_record(reply_pos, READ_INDEX_THESIS_SECTION, (LineTopic::Read, text));
    }

    /// Returns true if the explanation already blames a node other than `follower` for a read. In that
    /// case the follower merely trusted a wrong read index, and is not at fault.
    pub(in crate::why) fn is_read_blamed_on_other_node(&self, follower: NodeId) -> bool {
        self.lines.iter().any(|ranked_line| {
            ranked_line.line.broken
                && ranked_line.topic == LineTopic::Read
                && ranked_line.line.at.node != follower
        })
    }

    /// Returns true if the leader's reply at trace position `reply_pos` may belong to an earlier read
    /// index request than the one at `request_pos`, because the leader had received more requests than
    /// it had answered.
    fn may_answer_older_request(&self, request_pos: usize, reply_pos: usize) -> bool {
        let count_similar_before = |pos| {
            let message_key = |other_record: &Record| {
                (
                    other_record.node,
                    other_record.peer,
                    other_record.term,
                    other_record.what.message(),
                    is_sent(other_record),
                )
            };
            self.records(0, pos)
                .filter(|(_, other_record)| message_key(other_record) == message_key(self.record_at(pos)))
                .count()
        };
        count_similar_before(request_pos) > count_similar_before(reply_pos)
    }

    /// Returns a clause, such as ` locally, as a follower`, that describes how a follower served a read
    /// without having received a read index.
    fn describe_missing_read_index(&self, read_pos: usize, pos: usize) -> String {
        let (trace, Record { node, step, .. }) = (self.recording.trace(), *self.record_at(pos));
        let state = self.recording.state(node, self.recording.frame_before(pos));
        let role_text =
            if state.members.learners & node.bit() == 0 { role_name(state.role) } else { "learner" };
        let Some((arrival_pos, event)) =
            trace.step_start(step).filter(|_| self.record_at(read_pos).step != step)
        else {
            return format!(" locally, as a {role_text}");
        };
        let sent_before_request = |send_pos| {
            self.read_index_request_pos(read_pos, usize::MAX)
                .is_some_and(|request_pos| request_pos > send_pos)
        };
        let staleness_clause = match trace.send_pos(arrival_pos) {
            Some(send_pos) if send_pos < read_pos => ", which was sent before the read arrived",
            Some(send_pos) if sent_before_request(send_pos) => {
                ", which was sent before its request for this read was delivered"
            }
            _ => "",
        };
        format!(" as a {role_text}{}{staleness_clause}", self.fields.format_trigger(event))
    }

    /// Returns a clause, such as ` without confirming its leadership with a quorum`, that says why the
    /// leader's read index was stale.
    fn describe_stale_read_index(&self, request_pos: usize, reply_pos: usize, commit_index: Index) -> String {
        let (leader, frame) = (self.record_at(request_pos).node, self.recording.frame_before(request_pos));
        let state = self.recording.state(leader, frame);
        if state.role != Role::Leader {
            format!(", as a {}", role_name(state.role))
        } else if self.recording.term_at(leader, commit_index, frame) != Some(state.term) {
            format!(": when the request arrived, it had not committed any entry in term {}", state.term)
        } else if self.is_leadership_confirmed(request_pos, reply_pos) {
            String::new()
        } else {
            " without confirming its leadership with a quorum".to_owned()
        }
    }

    /// Given a client read that reached a follower at trace position `read_pos`, returns the position
    /// at which the follower's read index request reached another node.
    pub(super) fn read_index_request_pos(&self, read_pos: usize, end_pos: usize) -> Option<usize> {
        let read_record = self.record_at(read_pos);
        let request_arrival = self.records(read_pos, end_pos).find(|(_, record)| {
            let is_for_read = record.cause == read_record.step
                || record.cause > read_record.step && message_name(record).contains("Read");
            received_kind(record.what).is_some()
                && record.peer == read_record.node
                && is_custom_message(record)
                && is_for_read
        });
        request_arrival.map(|(pos, _)| pos)
    }

    /// Returns the trace position at which the leader sent its reply to the read index request that it
    /// received at position `request_pos`.
    pub(super) fn read_index_reply_pos(&self, request_pos: usize, end_pos: usize) -> Option<usize> {
        let request = self.record_at(request_pos);
        // An implementation-specific message from the leader is either a request to confirm its leadership
        // or the read index reply. The follower answers the former, but not the latter.
        let is_quorum_check = |record: &Record| {
            let mut step_sends = self
                .recording
                .trace()
                .step_records(record.step)
                .filter(|(_, other_record)| is_sent(other_record) && is_custom_message(other_record));
            step_sends.any(|(_, other_record)| {
                other_record.peer == request.node && message_name(other_record) != message_name(request)
            })
        };
        let replies = self.records(request_pos, end_pos).filter(|(_, record)| {
            (record.node, record.peer) == (request.peer, request.node)
                && is_custom_message(record)
                && !is_sent(record)
                && !is_quorum_check(record)
        });
        // If several replies match, prefer the reply that triggered the step in which the follower served
        // the read.
        let serving_step = self.recording.trace().records().get(end_pos).map(|read_record| read_record.step);
        let reply_send_positions = replies.filter_map(|(pos, other_record)| {
            Some((Some(other_record.step) != serving_step, self.recording.trace().send_pos(pos)?))
        });
        reply_send_positions
            .filter(|(_, send_pos)| *send_pos > request_pos)
            .min()
            .map(|(_, send_pos)| send_pos)
    }
}

/// Returns true if `record` is about an implementation-specific message that is not part of
/// replication or elections, such as a read index request.
fn is_custom_message(record: &Record) -> bool {
    record.event().message().is_some_and(|message| {
        let is_standard_prefix = |name_prefix: &&str| message.kind.standard_name().starts_with(name_prefix);
        matches!(message.kind, Kind::Named(_) | Kind::Other)
            && !["Heartbeat", "PreVote", "TimeoutNow", "PieceReply"].iter().any(is_standard_prefix)
    })
}
