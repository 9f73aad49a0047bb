//! Explains a read on a follower (thesis §6.4). The follower asks the leader for a read index, and serves the
//! read once it has applied that index.

use crate::recording::indexed_trace::{is_sent, received_kind};
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{format_trigger, message_name, role_name};
use crate::why::priority::Priority;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::Record;

const SECTION: &str = "thesis §6.4";

impl Explainer<'_> {
    /// Explains the read that arrived at `read_pos` and was served at `pos`.
    pub(in crate::why) fn explain_follower_read(&mut self, read_pos: usize, pos: usize, text: &str) {
        let (recording, read) = (self.recording, self.record(pos));
        let (node, index) = (read.node, read.event().log_index());
        let exchange = self
            .forwarded_read_pos(read_pos, pos)
            .and_then(|request_pos| Some((request_pos, self.read_index_reply_pos(request_pos, pos)?)));
        let Some((request_pos, reply_pos)) = exchange else {
            let text = format!("{text}{}", self.describe_missing_read_index(read_pos, pos));
            return self.blame_at(pos, self.read_section(), (Topic::Read, text));
        };
        let leader = self.record(request_pos).node;
        let line = (Topic::Read, format!("{text} after {leader}'s {}", message_name(self.record(reply_pos))));
        self.add_line(Priority::SERVED_READ, pos, SECTION, line);
        if self.node_ids().all(|other| self.highest_commit(other, read_pos) <= index) {
            let is_reported = self
                .verdict
                .violations()
                .any(|finding| finding.property == Property::FreshReads && finding.at.step == read.step);
            if is_reported
                && !self.is_confirmed(request_pos, reply_pos)
                && !self.has_earlier_pending_request(request_pos, reply_pos)
            {
                let text = format!(
                    "{leader} sends {node} a read index without confirming its leadership with a quorum"
                );
                self.blame_at(reply_pos, SECTION, (Topic::Read, text));
            }
            return;
        }
        let state = recording.state(leader, recording.moment_before(request_pos));
        let commit_index = state.commit_index;
        self.enqueue(Claim::Led(leader, state.term));
        let request = format!(
            "{leader} receives {node}'s {} (commitIndex {commit_index})",
            message_name(self.record(request_pos))
        );
        self.add_line(Priority::READ_MESSAGE, request_pos, "", (Topic::Start, request));
        // Few systems report the index in the reply. The leader's commitIndex is then the best evidence.
        let required_index = Some(self.record(reply_pos).event().log_index())
            .filter(|read_index| *read_index > 0)
            .unwrap_or(commit_index);
        if index < required_index {
            let text = format!(
                "{text} without waiting to apply index {required_index}, which {leader} had committed"
            );
            return self.blame_at(pos, SECTION, (Topic::Read, text));
        }
        let text = format!(
            "{leader} sends {node} a stale read index{}",
            self.describe_stale_read_index(request_pos, reply_pos, commit_index)
        );
        self.blame_at(reply_pos, SECTION, (Topic::Read, text));
    }

    /// Returns true if another node is blamed for a read. The follower then only trusted that node's reply.
    pub(in crate::why) fn blames_read_index(&self, follower: NodeId) -> bool {
        self.lines.iter().any(|ranked| {
            ranked.line.broken && ranked.topic == Topic::Read && ranked.line.at.node != follower
        })
    }

    /// Returns true if the leader still owed the follower a reply to a request before the one at `request_pos`.
    fn has_earlier_pending_request(&self, request_pos: usize, reply_pos: usize) -> bool {
        let count = |pos| {
            let key =
                |other: &Record| (other.node, other.peer, other.term, other.what.message(), is_sent(other));
            self.records(0, pos).filter(|(_, other)| key(other) == key(self.record(pos))).count()
        };
        count(request_pos) > count(reply_pos)
    }

    /// How a follower served a read for which it had no reply, for the end of a sentence.
    fn describe_missing_read_index(&self, read_pos: usize, pos: usize) -> String {
        let (trace, Record { node, step, .. }) = (self.recording.trace(), *self.record(pos));
        let state = self.recording.state(node, self.recording.moment_before(pos));
        let role = if state.members.learners & node.bit() == 0 { role_name(state.role) } else { "learner" };
        let Some((arrival, event)) = trace.step_start(step).filter(|_| self.record(read_pos).step != step)
        else {
            return format!(" locally, as a {role}");
        };
        let is_before_request = |send_pos| {
            self.forwarded_read_pos(read_pos, usize::MAX).is_some_and(|request_pos| request_pos > send_pos)
        };
        let age = match trace.send_pos(arrival) {
            Some(send_pos) if send_pos < read_pos => ", which was sent before the read arrived",
            Some(send_pos) if is_before_request(send_pos) => {
                ", which was sent before its request for this read was delivered"
            }
            _ => "",
        };
        format!(" as a {role}{}{age}", format_trigger(event))
    }

    /// Why the read index was stale, for the end of a sentence.
    fn describe_stale_read_index(&self, request_pos: usize, reply_pos: usize, commit_index: Index) -> String {
        let (leader, moment) = (self.record(request_pos).node, self.recording.moment_before(request_pos));
        let state = self.recording.state(leader, moment);
        if state.role != Role::Leader {
            format!(", as a {}", role_name(state.role))
        } else if self.recording.term_at(leader, commit_index, moment) != Some(state.term) {
            format!(": when the request arrived, it had not committed any entry in term {}", state.term)
        } else if self.is_confirmed(request_pos, reply_pos) {
            String::new()
        } else {
            " without confirming its leadership with a quorum".to_owned()
        }
    }

    /// The position at which another node received the request for a read that arrived at `read_pos`.
    pub(super) fn forwarded_read_pos(&self, read_pos: usize, until: usize) -> Option<usize> {
        let read = self.record(read_pos);
        let arrival = self.records(read_pos, until).find(|(_, record)| {
            let is_for_read = record.cause == read.step
                || record.cause > read.step && message_name(record).contains("Read");
            received_kind(record.what).is_some()
                && record.peer == read.node
                && is_custom_message(record)
                && is_for_read
        });
        arrival.map(|(pos, _)| pos)
    }

    /// The position at which the leader replied to the request that it received at `request_pos`.
    pub(super) fn read_index_reply_pos(&self, request_pos: usize, until: usize) -> Option<usize> {
        let request = self.record(request_pos);
        // Tell quorum checks from read indexes by behaviour: the follower replies only to the former.
        let is_probe = |record: &Record| {
            let mut step_sends = self
                .recording
                .trace()
                .step_records(record.step)
                .filter(|(_, other)| is_sent(other) && is_custom_message(other));
            step_sends
                .any(|(_, other)| other.peer == request.node && message_name(other) != message_name(request))
        };
        let replies = self.records(request_pos, until).filter(|(_, record)| {
            (record.node, record.peer) == (request.peer, request.node)
                && is_custom_message(record)
                && !is_sent(record)
                && !is_probe(record)
        });
        // Prefer the reply on which the follower served the read.
        let serving_step = self.recording.trace().records().get(until).map(|read| read.step);
        let reply_sends = replies.filter_map(|(pos, other)| {
            Some((Some(other.step) != serving_step, self.recording.trace().send_pos(pos)?))
        });
        reply_sends.filter(|(_, send_pos)| *send_pos > request_pos).min().map(|(_, send_pos)| send_pos)
    }
}

/// Returns true for a message that belongs neither to replication nor to an election.
fn is_custom_message(record: &Record) -> bool {
    record.event().message().is_some_and(|message| {
        let is_known = |prefix: &&str| message.kind.standard_name().starts_with(prefix);
        matches!(message.kind, Kind::Named(_) | Kind::Other)
            && !["Heartbeat", "PreVote", "TimeoutNow", "PieceReply"].iter().any(is_known)
    })
}
