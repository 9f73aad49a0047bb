//! Explains a read that a node served from its own state (§8, thesis §6.4): whether the node could know that the
//! state was current, through a quorum or a lease.

mod follower_reads;
mod leases;
mod stuck_read;

use crate::recording::tape::arrived;
use crate::why::format::{kind, message, millis, nodes, occasion, ordinal, shortfall, votes};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Index, NodeId, Term};
use whitewater_sim::administered::Administered;
use whitewater_sim::scene::Leases;
use whitewater_sim::trace::{Record, What};

/// A reply that confirms a leader.
#[derive(Clone, Copy)]
struct Confirmation {
    by: NodeId,
    /// The position at which the leader sent the request, if it is known.
    requested: Option<usize>,
    arrived: usize,
}

impl Slice<'_> {
    /// Explains the reply to a read at this position of the trace.
    pub(super) fn read(&mut self, command: Command, place: usize, reply: &Record) {
        let (film, node, index) = (self.film, reply.node, reply.event().log_index());
        let before = film.before(place);
        let frame = film.frame(node, before);
        let text = format!("{node} serves read {command}{} at index {index}", self.operation(command));
        let received = self.read_arrival(command, place);
        // It may have committed its first entry and replied in one step.
        let has_committed = [before, film.end_of(reply.step, node)].into_iter().any(|moment| {
            film.term_at(node, film.frame(node, moment).commit_index, moment) == Some(frame.term)
        });
        if frame.role == Role::Leader {
            self.ask(Claim::Led(node, frame.term));
        }
        if frame.role != Role::Leader {
            self.read_as_follower(received, place, &text);
        } else if has_committed {
            self.read_as_leader(command, place, text);
        } else {
            let confirmed =
                if self.is_confirmed(received, place) { "" } else { ", with no quorum check and" };
            let text = format!("{text}{confirmed} before committing any entry in term {}", frame.term);
            self.accuse_at(place, self.read_section(), (Topic::Read, text));
        }
        let newer =
            self.leaders(before).into_iter().filter(|(other, term)| *other != node && *term > frame.term);
        newer.for_each(|(other, term)| self.ask(Claim::Led(other, term)));
    }

    /// The paper and the thesis both have the rules for reads. Returns the section that the heading cites.
    pub(super) fn read_section(&self) -> &'static str {
        let first = self.verdict.found().next().filter(|first| first.property == Property::FreshReads);
        first.map_or("§8", |first| first.property.section())
    }

    fn read_as_leader(&mut self, command: Command, place: usize, text: String) {
        let Record { node, step, .. } = *self.record(place);
        let before = self.film.before(place);
        let term = self.film.frame(node, before).term;
        let received = self.read_arrival(command, place);
        if self.record(received).step != step {
            self.tell_of(Priority::READ_REQUEST, received, "", format!("{node} receives read {command}"));
        }
        self.configured.push((node, before));
        let known = self.film.frame(node, self.film.before(received)).commit_index;
        let index = self.record(place).event().log_index();
        if index < known {
            let text = format!("{text}, although its commitIndex was {known} when the read arrived");
            return self.accuse_at(place, "thesis §6.4", (Topic::Read, text));
        }
        if self.film.term_at(node, index, before).unwrap_or(0) < term
            && index < self.film.frame(node, self.film.end_of(step, node)).commit_index
        {
            let text = format!("{text}, which precedes its first entry of term {term}");
            return self.accuse_at(place, "thesis §6.4", (Topic::Read, text));
        }
        if !self.is_confirmed(received, place) {
            let renewed = self.last_quorum(place, received);
            self.partial_quorum(received, renewed, place);
            // A lease read does not wait. One that a reply releases relied on that reply.
            let event = self.film.tape().event(step).filter(|(_, event)| arrived(event.what).is_some());
            let is_stale = self.all().any(|other| self.highest_commit(other, received) > index);
            if let Some((_, reply)) = event.filter(|_| is_stale) {
                let text = format!(
                    "{text}{}, before a quorum has answered any message sent after the read arrived",
                    occasion(reply)
                );
                return self.accuse_at(place, "thesis §6.4", (Topic::Read, text));
            }
            if self.false_confirmations(renewed.unwrap_or(received), place, term) {
                return self.tell_of(Priority::SERVED_READ, place, "", (Topic::Read, text));
            }
            return self.unconfirmed(place, renewed, &text);
        }
        self.false_confirmations(received, place, term);
        self.tell_of(Priority::SERVED_READ, place, "§8", (Topic::Read, text + " after a quorum check"));
    }

    /// Returns true, and blames it, if a node in a later term confirmed the leader of `term`.
    fn false_confirmations(&mut self, since: usize, place: usize, term: Term) -> bool {
        let node = self.record(place).node;
        for Confirmation { by, arrived, .. } in self.confirmations(since, place) {
            let Some(sent) = self.film.tape().sender(arrived) else { continue };
            let own = self.film.frame(by, self.film.before(sent)).term;
            let event = self.film.tape().event(self.record(sent).step);
            let is_direct =
                event.is_some_and(|(_, event)| event.peer == node && event.event().message().is_some());
            if own > term && is_direct && self.record(sent).granted() != Some(false) {
                let text = format!(
                    "{by} confirms {node} as leader with a {}, although it is in term {own}",
                    message(self.record(sent))
                );
                self.accuse_at(sent, "§5.1", text);
                return true;
            }
        }
        false
    }

    /// The highest commitIndex that a node has had before a position of the trace.
    pub(super) fn highest_commit(&self, node: NodeId, place: usize) -> Index {
        let until = self.film.before(place);
        let frames = self.film.reel(node).frames.iter().take_while(|(since, _)| *since <= until);
        frames.map(|(_, frame)| frame.commit_index).max().unwrap_or(0)
    }

    /// Reports the replies that could confirm a read or renew a lease, if there are some but no quorum.
    fn partial_quorum(&mut self, received: usize, renewed: Option<usize>, place: usize) {
        let (node, moment) = (self.record(place).node, self.film.before(place));
        let (first, origin) = match (self.film.leases(), renewed) {
            (Leases::Off, _) => (self.record(received).step, "since the read arrived".to_owned()),
            (_, Some(sent)) => (self.record(sent).step + 1, format!("after step {}", self.record(sent).step)),
            (_, None) => (0, "in this term".to_owned()),
        };
        let mut replies = self.confirmations(renewed.unwrap_or(0), place);
        replies.retain(|reply| reply.requested.is_some_and(|sent| self.record(sent).step >= first));
        let heard = replies.iter().fold(node.bit(), |set, reply| set | reply.by.bit());
        let members = self.members(Quorum::Read, node, moment, heard);
        // A system that has a message for quorum checks probably counts only the replies to it.
        let what = |reply: &Confirmation| self.record(reply.arrived).what;
        let last = replies.iter().max_by_key(|reply| what(reply) != What::Received(Kind::AppendEntriesReply));
        let Some(last) = last.filter(|_| !self.is_quorum(Quorum::Read, members, heard)) else { return };
        let again = match replies.iter().filter(|it| (it.by, what(it)) == (last.by, what(last))).count() {
            1 => String::new(),
            count => format!(
                " again ({} {}; a node counts once)",
                ordinal(count as u32),
                kind(self.record(last.arrived))
            ),
        };
        let text = format!(
            "{node} hears from {}{again}, but only {} answered messages sent {origin}: no quorum \
             (with {node}, {}; {})",
            last.by,
            nodes(heard & !node.bit()),
            shortfall(members, heard),
            self.sourced(node, members, moment)
        );
        self.tell_of(Priority::PARTIAL_READ_QUORUM, last.arrived, "", (Topic::Configuration, text));
    }

    /// Reports the newest quorum of replies that a leader had when it served the read that it `received`.
    /// Returns the position at which it sent the oldest message that they answer.
    fn last_quorum(&mut self, place: usize, received: usize) -> Option<usize> {
        let node = self.record(place).node;
        let members = self.film.frame(node, self.film.before(place)).members;
        let mut heard = node.bit();
        let mut replies = self.confirmations(0, place);
        if let Some(&Confirmation { by, requested: Some(sent), arrived }) = replies.last()
            && sent < received
            && received < arrived
        {
            let text = format!(
                "{node} receives {by}'s reply to a message sent in step {}, before the read arrived",
                self.record(sent).step
            );
            self.tell_of(Priority::READ_MESSAGE, arrived, "", (Topic::Start, text));
        }
        replies.sort_by_key(|reply| reply.requested.unwrap_or(reply.arrived));
        let mut counted = Vec::new();
        let oldest = replies.into_iter().rev().find(|reply| {
            if heard & reply.by.bit() == 0 && votes(members, reply.by) {
                counted.push(*reply);
            }
            heard |= reply.by.bit();
            self.is_quorum(Quorum::Read, members, heard)
        })?;
        // The reply to the oldest message need not be the one that completes the quorum.
        let Confirmation { by, requested, arrived } =
            counted.into_iter().max_by_key(|reply| reply.arrived).unwrap_or(oldest);
        let age = |sent| millis(self.record(arrived).time - self.record(sent).time);
        let mut text = match requested {
            Some(sent) => format!(
                "{node} last hears from a quorum: {by} replies to a message sent {} earlier",
                age(sent)
            ),
            None => format!("{node} last hears from a quorum"),
        };
        let step = |sent: usize| self.record(sent).step;
        if let Some(sent) = oldest.requested.filter(|sent| Some(step(*sent)) != requested.map(step)) {
            text += &format!("; {} answered one sent {} earlier", oldest.by, age(sent));
        }
        self.tell_of(Priority::LAST_QUORUM_CONTACT, arrived, "", (Topic::Start, text));
        Some(oldest.requested.unwrap_or(oldest.arrived))
    }

    /// The position at which a read last reached the node that serves it at `place`.
    fn read_arrival(&self, command: Command, place: usize) -> usize {
        let node = self.record(place).node;
        let arrives = |record: &Record| {
            record.node == node && record.what == What::Requested && record.event().is_about(command)
        };
        self.records(0, place).rfind(|(_, record)| arrives(record)).map_or(place, |(place, _)| place)
    }

    /// Returns true if, by `place`, a quorum replied to requests that the leader sent after `since`.
    pub(super) fn is_confirmed(&self, since: usize, place: usize) -> bool {
        let Record { node, step, .. } = *self.record(place);
        let replies = self.confirmations(since, place).into_iter();
        let fresh = replies.filter(|reply| reply.requested.is_none_or(|sent| sent >= since));
        let heard = fresh.fold(node.bit(), |set, reply| set | reply.by.bit());
        let members = self.members(Quorum::Read, node, self.film.end_of(step, node), heard);
        self.is_quorum(Quorum::Read, members, heard)
    }

    /// The replies in its own term that the leader that serves a read at `place` has received since `since`.
    fn confirmations(&self, since: usize, place: usize) -> Vec<Confirmation> {
        let (tape, node) = (self.film.tape(), self.record(place).node);
        let term = self.film.frame(node, self.film.before(place)).term;
        let is_forwarded = |record: &Record| {
            kind(record).contains("Read")
                && tape.event(record.cause).is_some_and(|(_, it)| it.what == What::Requested)
        };
        let confirms = |record: &Record| {
            let is_other = |kind: Kind| {
                matches!(kind, Kind::Named(_))
                    && !kind.standard_name().starts_with("PreVote")
                    && kind.standard_name() != "ReadIndex"
                    && Administered::of(record).is_none()
                    && !is_forwarded(record)
            };
            let reply =
                arrived(record.what).is_some_and(|kind| kind == Kind::AppendEntriesReply || is_other(kind));
            record.node == node && reply && Term::from(record.term) == term
        };
        let confirmation = |(arrived, record): (usize, &Record)| {
            let event = tape.sender(arrived).and_then(|sent| tape.event(self.record(sent).step));
            let requested =
                event.filter(|(_, event)| event.peer == node).and_then(|(place, _)| tape.sender(place));
            Confirmation { by: record.peer, requested, arrived }
        };
        self.records(since, place + 1).filter(|(_, record)| confirms(record)).map(confirmation).collect()
    }
}
