//! Explains a read that a node served from its own state (§8, thesis §6.4): whether the node could know that the
//! state was current, through a quorum or a lease.

mod follower_reads;
mod leases;
mod stuck_read;

use crate::recording::indexed_trace::received_kind;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{
    format_message, format_millis, format_nodes, format_shortfall, format_trigger, is_voter_in, message_name,
    ordinal,
};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Index, NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::scene::Leases;
use whitewater_sim::trace::{Record, RecordKind};

/// A reply that confirms the leadership of its receiver.
#[derive(Clone, Copy)]
struct Confirmation {
    peer: NodeId,
    /// The position at which the leader sent the request, if it is known.
    request_pos: Option<usize>,
    arrival: usize,
}

impl Explainer<'_> {
    /// Explains the reply to a read at this position of the trace.
    pub(super) fn explain_read(&mut self, command: Command, pos: usize, reply: &Record) {
        let (recording, node, index) = (self.recording, reply.node, reply.event().log_index());
        let before = recording.moment_before(pos);
        let state = recording.state(node, before);
        let text =
            format!("{node} serves read {command}{} at index {index}", self.describe_operation(command));
        let read_pos = self.read_arrival(command, pos);
        // The leader may commit its first entry and reply in the same step, so check both ends of it.
        let has_committed = [before, recording.step_end(reply.step, node)].into_iter().any(|moment| {
            recording.term_at(node, recording.state(node, moment).commit_index, moment) == Some(state.term)
        });
        if state.role == Role::Leader {
            self.enqueue(Claim::Led(node, state.term));
        }
        if state.role != Role::Leader {
            self.explain_follower_read(read_pos, pos, &text);
        } else if has_committed {
            self.explain_leader_read(command, pos, text);
        } else {
            let quorum_note =
                if self.is_confirmed(read_pos, pos) { "" } else { ", with no quorum check and" };
            let text = format!("{text}{quorum_note} before committing any entry in term {}", state.term);
            self.blame_at(pos, self.read_section(), (Topic::Read, text));
        }
        let newer_leaders =
            self.leaders(before).into_iter().filter(|(other, term)| *other != node && *term > state.term);
        newer_leaders.for_each(|(other, term)| self.enqueue(Claim::Led(other, term)));
    }

    /// The paper and the thesis both have the rules for reads. Returns the section that the heading cites.
    pub(super) fn read_section(&self) -> &'static str {
        let first = self.verdict.violations().next().filter(|first| first.property == Property::FreshReads);
        first.map_or("§8", |first| first.property.section())
    }

    fn explain_leader_read(&mut self, command: Command, pos: usize, text: String) {
        let Record { node, step, .. } = *self.record(pos);
        let before = self.recording.moment_before(pos);
        let term = self.recording.state(node, before).term;
        let read_pos = self.read_arrival(command, pos);
        if self.record(read_pos).step != step {
            self.add_line(Priority::READ_REQUEST, read_pos, "", format!("{node} receives read {command}"));
        }
        self.configs_to_check.push((node, before));
        let commit_at_arrival =
            self.recording.state(node, self.recording.moment_before(read_pos)).commit_index;
        let index = self.record(pos).event().log_index();
        if index < commit_at_arrival {
            let text =
                format!("{text}, although its commitIndex was {commit_at_arrival} when the read arrived");
            return self.blame_at(pos, "thesis §6.4", (Topic::Read, text));
        }
        if self.recording.term_at(node, index, before).unwrap_or(0) < term
            && index < self.recording.state(node, self.recording.step_end(step, node)).commit_index
        {
            let text = format!("{text}, which precedes its first entry of term {term}");
            return self.blame_at(pos, "thesis §6.4", (Topic::Read, text));
        }
        if !self.is_confirmed(read_pos, pos) {
            let renewal_pos = self.report_last_quorum(pos, read_pos);
            self.report_partial_quorum(read_pos, renewal_pos, pos);
            // A lease read does not wait, so a read that is served on a reply relied on that reply.
            let event = self
                .recording
                .trace()
                .step_start(step)
                .filter(|(_, event)| received_kind(event.what).is_some());
            let is_stale = self.node_ids().any(|other| self.highest_commit(other, read_pos) > index);
            if let Some((_, reply)) = event.filter(|_| is_stale) {
                let text = format!(
                    "{text}{}, before a quorum has answered any message sent after the read arrived",
                    format_trigger(reply)
                );
                return self.blame_at(pos, "thesis §6.4", (Topic::Read, text));
            }
            if self.check_false_confirmations(renewal_pos.unwrap_or(read_pos), pos, term) {
                return self.add_line(Priority::SERVED_READ, pos, "", (Topic::Read, text));
            }
            return self.explain_unconfirmed_read(pos, renewal_pos, &text);
        }
        self.check_false_confirmations(read_pos, pos, term);
        self.add_line(Priority::SERVED_READ, pos, "§8", (Topic::Read, text + " after a quorum check"));
    }

    /// Returns true, and blames it, if a node in a later term confirmed the leader of `term`.
    fn check_false_confirmations(&mut self, since: usize, pos: usize, term: Term) -> bool {
        let node = self.record(pos).node;
        for Confirmation { peer, arrival, .. } in self.confirmations(since, pos) {
            let Some(send_pos) = self.recording.trace().send_pos(arrival) else { continue };
            let peer_term = self.recording.state(peer, self.recording.moment_before(send_pos)).term;
            let event = self.recording.trace().step_start(self.record(send_pos).step);
            let is_direct =
                event.is_some_and(|(_, event)| event.peer == node && event.event().message().is_some());
            if peer_term > term && is_direct && self.record(send_pos).granted() != Some(false) {
                let text = format!(
                    "{peer} confirms {node} as leader with a {}, although it is in term {peer_term}",
                    format_message(self.record(send_pos))
                );
                self.blame_at(send_pos, "§5.1", text);
                return true;
            }
        }
        false
    }

    /// The highest commitIndex that a node has had before a position of the trace.
    pub(super) fn highest_commit(&self, node: NodeId, pos: usize) -> Index {
        let until = self.recording.moment_before(pos);
        let states = self.recording.history(node).frames.iter().take_while(|(since, _)| *since <= until);
        states.map(|(_, state)| state.commit_index).max().unwrap_or(0)
    }

    /// Reports the replies that could confirm a read or renew a lease, if there are some but no quorum.
    fn report_partial_quorum(&mut self, read_pos: usize, renewal_pos: Option<usize>, pos: usize) {
        let (node, moment) = (self.record(pos).node, self.recording.moment_before(pos));
        let (first_step, origin) = match (self.recording.leases(), renewal_pos) {
            (Leases::Off, _) => (self.record(read_pos).step, "since the read arrived".to_owned()),
            (_, Some(send_pos)) => {
                (self.record(send_pos).step + 1, format!("after step {}", self.record(send_pos).step))
            }
            (_, None) => (0, "in this term".to_owned()),
        };
        let mut replies = self.confirmations(renewal_pos.unwrap_or(0), pos);
        replies.retain(|reply| {
            reply.request_pos.is_some_and(|send_pos| self.record(send_pos).step >= first_step)
        });
        let responders = replies.iter().fold(node.bit(), |set, reply| set | reply.peer.bit());
        let members = self.counting_config(QuorumKind::Read, node, moment, responders);
        // A system that has a message for quorum checks probably counts only the replies to it.
        let kind_of = |reply: &Confirmation| self.record(reply.arrival).what;
        let last_reply = replies
            .iter()
            .max_by_key(|reply| kind_of(reply) != RecordKind::Received(Kind::AppendEntriesReply));
        let Some(last_reply) = last_reply.filter(|_| !self.is_quorum(QuorumKind::Read, members, responders))
        else {
            return;
        };
        let duplicate_note = match replies
            .iter()
            .filter(|reply| (reply.peer, kind_of(reply)) == (last_reply.peer, kind_of(last_reply)))
            .count()
        {
            1 => String::new(),
            count => format!(
                " again ({} {}; a node counts once)",
                ordinal(count as u32),
                message_name(self.record(last_reply.arrival))
            ),
        };
        let text = format!(
            "{node} hears from {}{duplicate_note}, but only {} answered messages sent {origin}: no quorum \
             (with {node}, {}; {})",
            last_reply.peer,
            format_nodes(responders & !node.bit()),
            format_shortfall(members, responders),
            self.describe_config(node, members, moment)
        );
        self.add_line(Priority::PARTIAL_READ_QUORUM, last_reply.arrival, "", (Topic::Configuration, text));
    }

    /// Reports the newest quorum of replies that a leader had when it served the read that arrived at
    /// `read_pos`. Returns the position at which it sent the oldest message that they answer.
    fn report_last_quorum(&mut self, pos: usize, read_pos: usize) -> Option<usize> {
        let node = self.record(pos).node;
        let members = self.recording.state(node, self.recording.moment_before(pos)).members;
        let mut responders = node.bit();
        let mut replies = self.confirmations(0, pos);
        if let Some(&Confirmation { peer, request_pos: Some(send_pos), arrival }) = replies.last()
            && send_pos < read_pos
            && read_pos < arrival
        {
            let text = format!(
                "{node} receives {peer}'s reply to a message sent in step {}, before the read arrived",
                self.record(send_pos).step
            );
            self.add_line(Priority::READ_MESSAGE, arrival, "", (Topic::Start, text));
        }
        replies.sort_by_key(|reply| reply.request_pos.unwrap_or(reply.arrival));
        let mut counted = Vec::new();
        let oldest = replies.into_iter().rev().find(|reply| {
            if responders & reply.peer.bit() == 0 && is_voter_in(members, reply.peer) {
                counted.push(*reply);
            }
            responders |= reply.peer.bit();
            self.is_quorum(QuorumKind::Read, members, responders)
        })?;
        // The reply to the oldest message need not be the one that completes the quorum.
        let Confirmation { peer, request_pos, arrival } =
            counted.into_iter().max_by_key(|reply| reply.arrival).unwrap_or(oldest);
        let age = |send_pos| format_millis(self.record(arrival).time - self.record(send_pos).time);
        let mut text = match request_pos {
            Some(send_pos) => format!(
                "{node} last hears from a quorum: {peer} replies to a message sent {} earlier",
                age(send_pos)
            ),
            None => format!("{node} last hears from a quorum"),
        };
        let step = |send_pos: usize| self.record(send_pos).step;
        if let Some(send_pos) =
            oldest.request_pos.filter(|send_pos| Some(step(*send_pos)) != request_pos.map(step))
        {
            text += &format!("; {} answered one sent {} earlier", oldest.peer, age(send_pos));
        }
        self.add_line(Priority::LAST_QUORUM_CONTACT, arrival, "", (Topic::Start, text));
        Some(oldest.request_pos.unwrap_or(oldest.arrival))
    }

    /// The position at which a read last reached the node that serves it at `pos`.
    fn read_arrival(&self, command: Command, pos: usize) -> usize {
        let node = self.record(pos).node;
        let is_arrival = |record: &Record| {
            record.node == node && record.what == RecordKind::Requested && record.event().is_about(command)
        };
        self.records(0, pos).rfind(|(_, record)| is_arrival(record)).map_or(pos, |(pos, _)| pos)
    }

    /// Returns true if, by `pos`, a quorum replied to requests that the leader sent after `since`.
    pub(super) fn is_confirmed(&self, since: usize, pos: usize) -> bool {
        let Record { node, step, .. } = *self.record(pos);
        let replies = self.confirmations(since, pos).into_iter();
        let fresh = replies.filter(|reply| reply.request_pos.is_none_or(|send_pos| send_pos >= since));
        let responders = fresh.fold(node.bit(), |set, reply| set | reply.peer.bit());
        let members =
            self.counting_config(QuorumKind::Read, node, self.recording.step_end(step, node), responders);
        self.is_quorum(QuorumKind::Read, members, responders)
    }

    /// The current-term replies that the leader serving the read at `pos` has received since `since`.
    fn confirmations(&self, since: usize, pos: usize) -> Vec<Confirmation> {
        let (trace, node) = (self.recording.trace(), self.record(pos).node);
        let term = self.recording.state(node, self.recording.moment_before(pos)).term;
        let is_forwarded = |record: &Record| {
            message_name(record).contains("Read")
                && trace
                    .step_start(record.cause)
                    .is_some_and(|(_, cause)| cause.what == RecordKind::Requested)
        };
        let confirms = |record: &Record| {
            let is_custom_reply = |kind: Kind| {
                matches!(kind, Kind::Named(_))
                    && !kind.standard_name().starts_with("PreVote")
                    && kind.standard_name() != "ReadIndex"
                    && AdminEvent::of(record).is_none()
                    && !is_forwarded(record)
            };
            let is_reply = received_kind(record.what)
                .is_some_and(|kind| kind == Kind::AppendEntriesReply || is_custom_reply(kind));
            record.node == node && is_reply && Term::from(record.term) == term
        };
        let confirmation = |(arrival, record): (usize, &Record)| {
            let event =
                trace.send_pos(arrival).and_then(|send_pos| trace.step_start(self.record(send_pos).step));
            let request_pos =
                event.filter(|(_, event)| event.peer == node).and_then(|(pos, _)| trace.send_pos(pos));
            Confirmation { peer: record.peer, request_pos, arrival }
        };
        self.records(since, pos + 1).filter(|(_, record)| confirms(record)).map(confirmation).collect()
    }
}
