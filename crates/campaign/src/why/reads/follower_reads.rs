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
    /// Explains the read that arrived at `received` and was served at `pos`.
    pub(in crate::why) fn explain_follower_read(&mut self, received: usize, pos: usize, text: &str) {
        let (recording, read) = (self.recording, self.record(pos));
        let (node, index) = (read.node, read.event().log_index());
        let exchange = self
            .forwarded_read_pos(received, pos)
            .and_then(|requested| Some((requested, self.read_index_reply_pos(requested, pos)?)));
        let Some((requested, replied)) = exchange else {
            let text = format!("{text}{}", self.describe_missing_read_index(received, pos));
            return self.blame_at(pos, self.read_section(), (Topic::Read, text));
        };
        let leader = self.record(requested).node;
        let served = (Topic::Read, format!("{text} after {leader}'s {}", message_name(self.record(replied))));
        self.add_line(Priority::SERVED_READ, pos, SECTION, served);
        if self.node_ids().all(|other| self.highest_commit(other, received) <= index) {
            let is_reported = self
                .verdict
                .violations()
                .any(|finding| finding.property == Property::FreshReads && finding.at.step == read.step);
            if is_reported
                && !self.is_confirmed(requested, replied)
                && !self.has_earlier_pending_request(requested, replied)
            {
                let text = format!(
                    "{leader} sends {node} a read index without confirming its leadership with a quorum"
                );
                self.blame_at(replied, SECTION, (Topic::Read, text));
            }
            return;
        }
        let state = recording.state(leader, recording.moment_before(requested));
        let commit = state.commit_index;
        self.enqueue(Claim::Led(leader, state.term));
        let request = format!(
            "{leader} receives {node}'s {} (commitIndex {commit})",
            message_name(self.record(requested))
        );
        self.add_line(Priority::READ_MESSAGE, requested, "", (Topic::Start, request));
        // Few systems report the index in the reply. The leader's commitIndex is then the best evidence.
        let required =
            Some(self.record(replied).event().log_index()).filter(|sent| *sent > 0).unwrap_or(commit);
        if index < required {
            let text =
                format!("{text} without waiting to apply index {required}, which {leader} had committed");
            return self.blame_at(pos, SECTION, (Topic::Read, text));
        }
        let text = format!(
            "{leader} sends {node} a stale read index{}",
            self.describe_stale_read_index(requested, replied, commit)
        );
        self.blame_at(replied, SECTION, (Topic::Read, text));
    }

    /// Returns true if another node is blamed for a read, so that the follower only relied on its reply.
    pub(in crate::why) fn blames_read_index(&self, follower: NodeId) -> bool {
        self.lines.iter().any(|ranked| {
            ranked.line.broken && ranked.topic == Topic::Read && ranked.line.at.node != follower
        })
    }

    /// Returns true if the leader still owed the follower a reply to a request before the one at `requested`.
    fn has_earlier_pending_request(&self, requested: usize, replied: usize) -> bool {
        let count = |pos| {
            let key =
                |other: &Record| (other.node, other.peer, other.term, other.what.message(), is_sent(other));
            self.records(0, pos).filter(|(_, other)| key(other) == key(self.record(pos))).count()
        };
        count(requested) > count(replied)
    }

    /// How a follower served a read for which it had no reply, for the end of a sentence.
    fn describe_missing_read_index(&self, received: usize, pos: usize) -> String {
        let (trace, Record { node, step, .. }) = (self.recording.trace(), *self.record(pos));
        let state = self.recording.state(node, self.recording.moment_before(pos));
        let role = if state.members.learners & node.bit() == 0 { role_name(state.role) } else { "learner" };
        let Some((arrival, event)) = trace.step_start(step).filter(|_| self.record(received).step != step)
        else {
            return format!(" locally, as a {role}");
        };
        let is_before_request =
            |sent| self.forwarded_read_pos(received, usize::MAX).is_some_and(|requested| requested > sent);
        let age = match trace.send_pos(arrival) {
            Some(sent) if sent < received => ", which was sent before the read arrived",
            Some(sent) if is_before_request(sent) => {
                ", which was sent before its request for this read was delivered"
            }
            _ => "",
        };
        format!(" as a {role}{}{age}", format_trigger(event))
    }

    /// Why the read index was stale, for the end of a sentence.
    fn describe_stale_read_index(&self, requested: usize, replied: usize, commit: Index) -> String {
        let (leader, moment) = (self.record(requested).node, self.recording.moment_before(requested));
        let state = self.recording.state(leader, moment);
        if state.role != Role::Leader {
            format!(", as a {}", role_name(state.role))
        } else if self.recording.term_at(leader, commit, moment) != Some(state.term) {
            format!(": when the request arrived, it had not committed any entry in term {}", state.term)
        } else if self.is_confirmed(requested, replied) {
            String::new()
        } else {
            " without confirming its leadership with a quorum".to_owned()
        }
    }

    /// The position at which another node received the request for a read that arrived at `received`.
    pub(super) fn forwarded_read_pos(&self, received: usize, until: usize) -> Option<usize> {
        let read = self.record(received);
        let found = self.records(received, until).find(|(_, record)| {
            let is_for_read = record.cause == read.step
                || record.cause > read.step && message_name(record).contains("Read");
            received_kind(record.what).is_some()
                && record.peer == read.node
                && is_custom(record)
                && is_for_read
        });
        found.map(|(pos, _)| pos)
    }

    /// The position at which the leader replied to the request that it received at `requested`.
    pub(super) fn read_index_reply_pos(&self, requested: usize, until: usize) -> Option<usize> {
        let request = self.record(requested);
        // The follower answers a quorum check, whatever its name, but not a read index.
        let is_probe = |record: &Record| {
            let mut sent = self
                .recording
                .trace()
                .step_records(record.step)
                .filter(|(_, other)| is_sent(other) && is_custom(other));
            sent.any(|(_, other)| other.peer == request.node && message_name(other) != message_name(request))
        };
        let replies = self.records(requested, until).filter(|(_, record)| {
            (record.node, record.peer) == (request.peer, request.node)
                && is_custom(record)
                && !is_sent(record)
                && !is_probe(record)
        });
        // Prefer the reply on which the follower served the read.
        let served = self.recording.trace().records().get(until).map(|read| read.step);
        let sent = replies.filter_map(|(pos, other)| {
            Some((Some(other.step) != served, self.recording.trace().send_pos(pos)?))
        });
        sent.filter(|(_, sent)| *sent > requested).min().map(|(_, sent)| sent)
    }
}

/// Returns true for a message that belongs neither to replication nor to an election.
fn is_custom(record: &Record) -> bool {
    record.event().message().is_some_and(|message| {
        let is_known = |prefix: &&str| message.kind.standard_name().starts_with(prefix);
        matches!(message.kind, Kind::Named(_) | Kind::Other)
            && !["Heartbeat", "PreVote", "TimeoutNow", "PieceReply"].iter().any(is_known)
    })
}
