//! Explains a read that a node served from its local state machine (§8, thesis §6.4). Checks
//! whether the node could know that its state was up to date, from a lease or from a *quorum
//! check*: a round of messages in which a quorum confirms the leader.

mod follower_reads;
mod leases;
mod stuck_read;

use crate::recording::indexed_trace::received_kind;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{
    format_millis, format_nodes, format_ordinal, format_quorum_shortfall, is_voter_in, message_name,
};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Index, NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::scene::LeaseStatus;
use whitewater_sim::trace::{Record, RecordKind};

/// A follower's reply, in the leader's term, that confirms that the leader is still in charge.
#[derive(Clone, Copy)]
struct LeadershipAck {
    peer: NodeId,
    /// The trace position at which the leader sent the request that this reply answers, if known.
    request_pos: Option<usize>,
    arrival_pos: usize,
}

impl Explainer<'_> {
    /// Explains the reply to the read `command` that a node sent at trace position `pos`.
    pub(super) fn explain_read(&mut self, command: Command, pos: usize, reply: &Record) {
        let (recording, node, index) = (self.recording, reply.node, reply.event().log_index());
        let frame_before_read = recording.frame_before(pos);
        let state = recording.state(node, frame_before_read);
        let text =
            format!("{node} serves read {command}{} at index {index}", self.describe_operation(command));
        let read_pos = self.read_arrival_pos(command, pos);
        // A leader may commit the first entry of its term and serve the read in the same step, so check
        // commitIndex both before and after the step.
        let has_committed_in_term =
            [frame_before_read, recording.step_end(reply.step, node)].into_iter().any(|frame| {
                recording.term_at(node, recording.state(node, frame).commit_index, frame) == Some(state.term)
            });
        if state.role == Role::Leader {
            self.queue_explanation(ExplainTask::Election(node, state.term));
        }
        if state.role != Role::Leader {
            self.explain_follower_read(read_pos, pos, &text);
        } else if has_committed_in_term {
            self.explain_leader_read(command, pos, text);
        } else {
            let quorum_clause =
                if self.is_leadership_confirmed(read_pos, pos) { "" } else { ", with no quorum check and" };
            let text = format!("{text}{quorum_clause} before committing any entry in term {}", state.term);
            self.blame_record(pos, self.read_rule_citation(), (LineTopic::Read, text));
        }
        let newer_leaders = self
            .leaders_at(frame_before_read)
            .into_iter()
            .filter(|(other_node, term)| *other_node != node && *term > state.term);
        newer_leaders
            .for_each(|(other_node, term)| self.queue_explanation(ExplainTask::Election(other_node, term)));
    }

    /// Returns the section to cite for a broken read rule. Both the Raft paper (§8) and the thesis
    /// state these rules, so this picks the source that the heading of the failure report cites.
    pub(super) fn read_rule_citation(&self) -> &'static str {
        let first_violation = self
            .verdict
            .violations()
            .next()
            .filter(|first_violation| first_violation.property == Property::FreshReads);
        first_violation.map_or("§8", |first_violation| first_violation.property.paper_section())
    }

    fn explain_leader_read(&mut self, command: Command, pos: usize, text: String) {
        let Record { node, step, .. } = *self.record_at(pos);
        let frame_before_read = self.recording.frame_before(pos);
        let term = self.recording.state(node, frame_before_read).term;
        let read_pos = self.read_arrival_pos(command, pos);
        if self.record_at(read_pos).step != step {
            self.add_line(Priority::READ_REQUEST, read_pos, "", format!("{node} receives read {command}"));
        }
        self.configs_to_check.push((node, frame_before_read));
        let arrival_commit_index =
            self.recording.state(node, self.recording.frame_before(read_pos)).commit_index;
        let index = self.record_at(pos).event().log_index();
        if index < arrival_commit_index {
            let text =
                format!("{text}, although its commitIndex was {arrival_commit_index} when the read arrived");
            return self.blame_record(pos, "thesis §6.4", (LineTopic::Read, text));
        }
        if self.recording.term_at(node, index, frame_before_read).unwrap_or(0) < term
            && index < self.recording.state(node, self.recording.step_end(step, node)).commit_index
        {
            let text = format!("{text}, which precedes its first entry of term {term}");
            return self.blame_record(pos, "thesis §6.4", (LineTopic::Read, text));
        }
        if !self.is_leadership_confirmed(read_pos, pos) {
            let lease_renewal_pos = self.report_last_quorum_contact(pos, read_pos);
            self.report_partial_quorum(read_pos, lease_renewal_pos, pos);
            // A lease read is served without waiting. If this read was served on the arrival of a message, the
            // leader must have mistaken that message for a quorum confirmation.
            let event = self
                .recording
                .trace()
                .step_start(step)
                .filter(|(_, event)| received_kind(event.what).is_some());
            let is_stale_read =
                self.node_ids().any(|other_node| self.highest_commit_index(other_node, read_pos) > index);
            if let Some((_, reply)) = event.filter(|_| is_stale_read) {
                let text = format!(
                    "{text}{}, before a quorum has answered any message sent after the read arrived",
                    self.fields.format_trigger(reply)
                );
                return self.blame_record(pos, "thesis §6.4", (LineTopic::Read, text));
            }
            if self.check_acks_from_later_term(lease_renewal_pos.unwrap_or(read_pos), pos, term) {
                return self.add_line(Priority::SERVED_READ, pos, "", (LineTopic::Read, text));
            }
            return self.explain_unconfirmed_read(pos, lease_renewal_pos, &text);
        }
        self.check_acks_from_later_term(read_pos, pos, term);
        self.add_line(Priority::SERVED_READ, pos, "§8", (LineTopic::Read, text + " after a quorum check"));
    }

    /// If a follower that was already in a later term confirmed the leader of `term`, blames the
    /// follower and returns true.
    fn check_acks_from_later_term(&mut self, since_pos: usize, pos: usize, term: Term) -> bool {
        let node = self.record_at(pos).node;
        for LeadershipAck { peer, arrival_pos, .. } in self.leadership_acks(since_pos, pos) {
            let Some(send_pos) = self.recording.trace().send_pos(arrival_pos) else { continue };
            let peer_term = self.recording.state(peer, self.recording.frame_before(send_pos)).term;
            let event = self.recording.trace().step_start(self.record_at(send_pos).step);
            let is_direct_reply =
                event.is_some_and(|(_, event)| event.peer == node && event.event().message().is_some());
            if peer_term > term && is_direct_reply && self.record_at(send_pos).granted() != Some(false) {
                let text = format!(
                    "{peer} confirms {node} as leader with a {}, although it is in term {peer_term}",
                    self.fields.format_message(self.record_at(send_pos))
                );
                self.blame_record(send_pos, "§5.1", text);
                return true;
            }
        }
        false
    }

    /// Returns the highest commitIndex that `node` had at any time before trace position `pos`.
    pub(super) fn highest_commit_index(&self, node: NodeId, pos: usize) -> Index {
        let end_frame = self.recording.frame_before(pos);
        let states = self
            .recording
            .history(node)
            .frames
            .iter()
            .take_while(|(state_frame, _)| *state_frame <= end_frame);
        states.map(|(_, state)| state.commit_index).max().unwrap_or(0)
    }

    /// Adds an explanation line if some followers, but fewer than a quorum, sent replies that could
    /// confirm the read or renew the lease.
    fn report_partial_quorum(&mut self, read_pos: usize, lease_renewal_pos: Option<usize>, pos: usize) {
        let (node, frame) = (self.record_at(pos).node, self.recording.frame_before(pos));
        let (min_request_step, since_when_text) = match (self.recording.leases(), lease_renewal_pos) {
            (LeaseStatus::Off, _) => (self.record_at(read_pos).step, "since the read arrived".to_owned()),
            (_, Some(send_pos)) => {
                (self.record_at(send_pos).step + 1, format!("after step {}", self.record_at(send_pos).step))
            }
            (_, None) => (0, "in this term".to_owned()),
        };
        let mut replies = self.leadership_acks(lease_renewal_pos.unwrap_or(0), pos);
        replies.retain(|reply| {
            reply.request_pos.is_some_and(|send_pos| self.record_at(send_pos).step >= min_request_step)
        });
        let responder_mask = replies.iter().fold(node.bit(), |node_mask, reply| node_mask | reply.peer.bit());
        let members = self.config_for_counting_quorum(QuorumKind::Read, node, frame, responder_mask);
        // If the system has a dedicated message for quorum checks, the leader probably counts only replies
        // to that message, so prefer those to AppendEntries replies.
        let reply_kind = |reply: &LeadershipAck| self.record_at(reply.arrival_pos).what;
        let last_reply = replies
            .iter()
            .max_by_key(|reply| reply_kind(reply) != RecordKind::Received(Kind::AppendEntriesReply));
        let Some(last_reply) =
            last_reply.filter(|_| !self.is_quorum(QuorumKind::Read, members, responder_mask))
        else {
            return;
        };
        let duplicate_clause = match replies
            .iter()
            .filter(|reply| (reply.peer, reply_kind(reply)) == (last_reply.peer, reply_kind(last_reply)))
            .count()
        {
            1 => String::new(),
            reply_count => format!(
                " again ({} {}; a node counts once)",
                format_ordinal(reply_count as u32),
                message_name(self.record_at(last_reply.arrival_pos))
            ),
        };
        let text = format!(
            "{node} hears from {}{duplicate_clause}, but only {} answered messages sent {since_when_text}: no quorum \
             (with {node}, {}; {})",
            last_reply.peer,
            format_nodes(responder_mask & !node.bit()),
            format_quorum_shortfall(members, responder_mask),
            self.describe_config(node, members, frame)
        );
        self.add_line(
            Priority::PARTIAL_READ_QUORUM,
            last_reply.arrival_pos,
            "",
            (LineTopic::Configuration, text),
        );
    }

    /// Adds an explanation line for the most recent quorum of replies that the leader had received when
    /// serving the read at trace position `pos`. Returns the position at which the leader sent the
    /// oldest request that this quorum answered.
    fn report_last_quorum_contact(&mut self, pos: usize, read_pos: usize) -> Option<usize> {
        let node = self.record_at(pos).node;
        let members = self.recording.state(node, self.recording.frame_before(pos)).members;
        let mut responder_mask = node.bit();
        let mut replies = self.leadership_acks(0, pos);
        if let Some(&LeadershipAck { peer, request_pos: Some(send_pos), arrival_pos }) = replies.last()
            && send_pos < read_pos
            && read_pos < arrival_pos
        {
            let text = format!(
                "{node} receives {peer}'s reply to a message sent in step {}, before the read arrived",
                self.record_at(send_pos).step
            );
            self.add_line(Priority::READ_SAFETY_MESSAGE, arrival_pos, "", (LineTopic::StepStart, text));
        }
        replies.sort_by_key(|reply| reply.request_pos.unwrap_or(reply.arrival_pos));
        let mut counted_replies = Vec::new();
        let oldest_reply = replies.into_iter().rev().find(|reply| {
            if responder_mask & reply.peer.bit() == 0 && is_voter_in(members, reply.peer) {
                counted_replies.push(*reply);
            }
            responder_mask |= reply.peer.bit();
            self.is_quorum(QuorumKind::Read, members, responder_mask)
        })?;
        // Show the reply that arrived last, because that reply completed the quorum. It may differ from the
        // reply to the oldest request.
        let LeadershipAck { peer, request_pos, arrival_pos } =
            counted_replies.into_iter().max_by_key(|reply| reply.arrival_pos).unwrap_or(oldest_reply);
        let format_age =
            |send_pos| format_millis(self.record_at(arrival_pos).time - self.record_at(send_pos).time);
        let mut text = match request_pos {
            Some(send_pos) => format!(
                "{node} last hears from a quorum: {peer} replies to a message sent {} earlier",
                format_age(send_pos)
            ),
            None => format!("{node} last hears from a quorum"),
        };
        let step_at = |send_pos: usize| self.record_at(send_pos).step;
        if let Some(send_pos) =
            oldest_reply.request_pos.filter(|send_pos| Some(step_at(*send_pos)) != request_pos.map(step_at))
        {
            text += &format!("; {} answered one sent {} earlier", oldest_reply.peer, format_age(send_pos));
        }
        self.add_line(Priority::LAST_QUORUM_CONTACT, arrival_pos, "", (LineTopic::StepStart, text));
        Some(oldest_reply.request_pos.unwrap_or(oldest_reply.arrival_pos))
    }

    /// Given a read that a node served at trace position `pos`, returns the position at which the
    /// client's request last reached that node.
    fn read_arrival_pos(&self, command: Command, pos: usize) -> usize {
        let node = self.record_at(pos).node;
        let is_arrival = |record: &Record| {
            record.node == node
                && record.what == RecordKind::Requested
                && record.event().concerns_command(command)
        };
        self.records(0, pos).rfind(|(_, record)| is_arrival(record)).map_or(pos, |(pos, _)| pos)
    }

    /// Returns true if, by trace position `pos`, a quorum had replied to requests that the leader sent
    /// at or after position `since_pos`.
    pub(super) fn is_leadership_confirmed(&self, since_pos: usize, pos: usize) -> bool {
        let Record { node, step, .. } = *self.record_at(pos);
        let replies = self.leadership_acks(since_pos, pos).into_iter();
        let fresh_replies =
            replies.filter(|reply| reply.request_pos.is_none_or(|send_pos| send_pos >= since_pos));
        let responder_mask = fresh_replies.fold(node.bit(), |node_mask, reply| node_mask | reply.peer.bit());
        let members = self.config_for_counting_quorum(
            QuorumKind::Read,
            node,
            self.recording.step_end(step, node),
            responder_mask,
        );
        self.is_quorum(QuorumKind::Read, members, responder_mask)
    }

    /// Returns the replies in the leader's current term that arrived between trace positions `since_pos`
    /// and `pos`. The leader is the node of the record at `pos`.
    fn leadership_acks(&self, since_pos: usize, pos: usize) -> Vec<LeadershipAck> {
        let (trace, node) = (self.recording.trace(), self.record_at(pos).node);
        let term = self.recording.state(node, self.recording.frame_before(pos)).term;
        let is_forwarded_read = |record: &Record| {
            message_name(record).contains("Read")
                && trace
                    .step_start(record.cause)
                    .is_some_and(|(_, cause_record)| cause_record.what == RecordKind::Requested)
        };
        let is_leadership_ack = |record: &Record| {
            let is_custom_reply = |kind: Kind| {
                matches!(kind, Kind::Named(_))
                    && !kind.standard_name().starts_with("PreVote")
                    && kind.standard_name() != "ReadIndex"
                    && AdminEvent::from_record(record).is_none()
                    && !is_forwarded_read(record)
            };
            let is_reply = received_kind(record.what)
                .is_some_and(|kind| kind == Kind::AppendEntriesReply || is_custom_reply(kind));
            record.node == node && is_reply && Term::from(record.term) == term
        };
        let to_leadership_ack = |(arrival_pos, record): (usize, &Record)| {
            let event = trace
                .send_pos(arrival_pos)
                .and_then(|send_pos| trace.step_start(self.record_at(send_pos).step));
            let request_pos =
                event.filter(|(_, event)| event.peer == node).and_then(|(pos, _)| trace.send_pos(pos));
            LeadershipAck { peer: record.peer, request_pos, arrival_pos }
        };
        self.records(since_pos, pos + 1)
            .filter(|(_, record)| is_leadership_ack(record))
            .map(to_leadership_ack)
            .collect()
    }
}
