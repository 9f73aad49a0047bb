//! Finds exchanges that repeat without effect after the faults have ended: ignored requests, snapshots that
//! never finish, and elections that never end. One occurrence proves nothing, so each rule needs several.

use crate::recording::Moment;
use crate::recording::reel::Frame;
use crate::recording::tape::{is_granted, is_sent, receives, sends};
use crate::why::format::{end, message, nodes, occasion, votes};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Slice, Topic};
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::decoded::{Payload, TraceEvent};
use whitewater_sim::trace::{DiskState, Record, What};

/// How often an exchange must fail before a step is blamed.
const REPEATS: usize = 5;

/// The requests that need a reply.
const REQUESTS: [&str; 5] = ["AppendEntries", "InstallSnapshot", "Heartbeat", "RequestVote", "PreVote"];

impl Slice<'_> {
    /// Tries each rule on each working node, until a step is blamed.
    pub(in crate::why) fn stuck_exchanges(&mut self, since: usize, last: Moment) {
        let rules = [
            Self::ignored_requests,
            Self::endless_snapshot,
            Self::unused_quorum,
            Self::denied_pre_votes,
            Self::unasked_voters,
            Self::forgotten_member,
            Self::rejected_clients,
        ];
        for rule in rules {
            for node in self.all() {
                let works =
                    self.film.plight(node).is_some_and(|it| !it.paused && it.disk == DiskState::Works)
                        && self.backlogged_since(node, last).is_none();
                if works && self.film.frame(node, last).up && !self.has_blame() {
                    rule(self, node, since);
                }
            }
        }
    }

    fn ignored_requests(&mut self, node: NodeId, since: usize) {
        let mut waiting: BTreeMap<(NodeId, &str), Vec<usize>> = BTreeMap::new();
        for (place, record) in self.records(since, usize::MAX).filter(|(_, record)| record.node == node) {
            if let Some(name) = REQUESTS.into_iter().find(|name| receives(record, name)) {
                waiting.entry((record.peer, name)).or_default().push(place);
            } else if is_sent(record) && !REQUESTS.iter().any(|name| sends(record, name)) {
                // A direct reply to one kind of request does not answer the other kinds.
                let event = self.film.tape().event(record.step).map(|(_, event)| event);
                let answered = REQUESTS.into_iter().find(|name| event.is_some_and(|it| receives(it, name)));
                waiting
                    .retain(|(peer, name), _| *peer != record.peer || answered.is_some_and(|it| it != *name));
            }
        }
        for ((_, name), mut places) in waiting {
            places.retain(|place| match name.ends_with("Vote") {
                true => self.deserves_vote(*place),
                false => {
                    Term::from(self.record(*place).term)
                        >= self.film.frame(node, self.film.before(*place)).term
                }
            });
            // A reply may be waiting for the disk.
            places.retain(|place| self.is_synced(node, *place));
            if let Some(first) = self.repeated(&places) {
                let request = self.record(first);
                let text = format!(
                    "{node} replies neither to {}'s {} nor to later ones; it uses {}",
                    request.peer,
                    message(request),
                    self.in_use(node, first)
                );
                return self.accuse_at(first, "figure 2", text);
            }
        }
    }

    /// A voter that times out must ask enough voters to win, in both halves of a joint configuration (§6).
    fn unasked_voters(&mut self, node: NodeId, since: usize) {
        let (film, last) = (self.film, self.film.moments().len() - 1);
        let Frame { members, last_applied, commit_index, .. } = film.frame(node, last);
        let Some(adopted) = film.reel(node).since(last, |it| it.up && it.members == members) else { return };
        let own =
            || self.records(since.max(film.noted(adopted)), usize::MAX).filter(|(_, it)| it.node == node);
        // Some designs do not campaign while committed entries are unapplied.
        if !votes(members, node) || last_applied < commit_index {
            return;
        }
        let working = self.all().filter(|it| film.frame(*it, last).up && votes(members, *it));
        let working = working.fold(0, |set, voter| set | voter.bit());
        let rounds_of = |name| own().filter(|(_, it)| sends(it, name)).map(|(at, _)| at).collect::<Vec<_>>();
        let is_silent = |step| !film.tape().of_step(step).any(|(_, it)| is_sent(it));
        let timeouts = own().rev().filter(|(_, it)| it.what == What::ElectionTimeout);
        let mut silent: Vec<usize> =
            timeouts.take_while(|(_, it)| is_silent(it.step)).map(|(at, _)| at).collect();
        silent.reverse();
        for (places, request) in [
            (rounds_of("PreVote"), "PreVote"),
            (rounds_of("RequestVote"), "RequestVote"),
            (silent, "PreVote or RequestVote"),
        ] {
            let Some(first) = self.repeated(&places) else { continue };
            let sent =
                own().filter(|(at, it)| *at >= first && request.split(" or ").any(|name| sends(it, name)));
            let asked = sent.fold(node.bit(), |set, (_, it)| set | it.peer.bit());
            if self.is_quorum(Quorum::Election, members, working)
                && !self.is_quorum(Quorum::Election, members, asked & working)
                && self.is_leaderless(film.before(first))
            {
                let text = format!(
                    "{node} sends no {request} to {}{}, or later, so it cannot reach a quorum of {}",
                    nodes(working & !asked),
                    self.trigger(node, film.end_of(self.record(first).step, node)),
                    self.in_use(node, first)
                );
                let section = if members.is_joint() { "§6" } else { "§5.2" };
                return self.accuse_at(first, section, (Topic::Vote, text));
            }
        }
    }

    /// A leader must replicate to every member of its configuration, including learners (thesis §4.2.1).
    fn forgotten_member(&mut self, leader: NodeId, _since: usize) {
        let (film, last) = (self.film, self.film.moments().len() - 1);
        for peer in self.peers(leader, last) {
            let includes =
                |it: &Frame| it.up && it.role == Role::Leader && it.members.everybody() & peer.bit() != 0;
            let Some(added) = film.reel(leader).since(last, includes) else { return };
            let Some(added) = self.steps_of(leader).find(|moment| *moment >= added) else { return };
            let own = self.records(film.noted(added), usize::MAX).filter(|(_, it)| it.node == leader);
            let own: Vec<usize> = own.map(|(place, _)| place).collect();
            let contacts = |place: &usize| is_sent(self.record(*place)) && self.record(*place).peer == peer;
            if self.repeated(&own).is_some() && !own.iter().any(contacts) {
                let used = self.sourced(leader, film.frame(leader, added).members, added);
                let text = format!("{leader} leads with {used}, but sends {peer} nothing after this step");
                return self.accuse(leader, added, "§6", (Topic::Configuration, text));
            }
        }
    }

    /// A leader may reject clients only for a while, such as during a transfer (thesis §3.10).
    fn rejected_clients(&mut self, leader: NodeId, since: usize) {
        let (film, last) = (self.film, self.film.moments().len() - 1);
        let frame = film.frame(leader, last);
        let is_idle = |it: &Frame| it.role == Role::Leader && it.commit_index == frame.last_index;
        let Some(idle) = film.reel(leader).since(last, is_idle) else { return };
        let own = |from, to| self.records(from, to).filter(move |(_, record)| record.node == leader);
        let ended =
            own(0, usize::MAX).rfind(|(_, it)| matches!(it.event(), TraceEvent::TransferEnded { .. }));
        let from = since.max(film.noted(idle)).max(ended.map_or(0, |(place, _)| place));
        let refusals: Vec<usize> =
            own(from, usize::MAX).filter(|(_, it)| it.what == What::Refused).map(|(at, _)| at).collect();
        let Some(first) = self.repeated(&refusals) else { return };
        if let Some((place, record)) = ended {
            self.tell_of(
                Priority::TRANSFER_END,
                place,
                "",
                format!("{leader} reports the end of its transfer to {}", record.peer),
            );
        }
        let text = format!(
            "{leader} rejects {} client requests from here on, although it is leader",
            refusals.len()
        );
        self.accuse_at(first, "§8", text);
    }

    fn is_synced(&self, node: NodeId, place: usize) -> bool {
        self.last_record(node, What::Wrote, 0, place) <= self.last_record(node, What::Synced, 0, place)
    }

    fn in_use(&self, node: NodeId, place: usize) -> String {
        let moment = self.film.before(place);
        self.sourced(node, self.film.frame(node, moment).members, moment)
    }

    /// The first of these positions, if they are many and span several election timeouts.
    fn repeated(&self, places: &[usize]) -> Option<usize> {
        let (first, last) = (*places.first()?, *places.last()?);
        let span = self.record(last).time - self.record(first).time;
        (places.len() >= REPEATS && span > self.film.patience().saturating_mul(REPEATS as u64))
            .then_some(first)
    }

    /// Returns true if neither a leader, a term nor a log speaks against the request at this position.
    fn deserves_vote(&self, place: usize) -> bool {
        let (film, request, moment) = (self.film, self.record(place), self.film.before(place));
        let rank = |node| self.around(node, moment)[1];
        let long_ago = request.time.saturating_sub(film.patience().saturating_mul(REPEATS as u64));
        let earlier = film.moments().partition_point(|instant| instant.time < long_ago);
        Term::from(request.term) >= film.frame(request.node, moment).term
            && rank(request.peer) >= rank(request.node)
            && film.frame(request.node, earlier).life == film.frame(request.node, moment).life
            && self.is_leaderless(earlier)
    }

    /// Returns true if no node leads from this moment on.
    fn is_leaderless(&self, since: Moment) -> bool {
        self.all()
            .all(|node| self.film.reel(node).first(since, |it| it.up && it.role == Role::Leader).is_none())
    }

    fn denied_pre_votes(&mut self, node: NodeId, since: usize) {
        let replies =
            self.records(since, usize::MAX).filter(|(_, it)| it.node == node && sends(it, "PreVoteReply"));
        let denied = replies.rev().take_while(|(_, reply)| !is_granted(reply));
        let requests =
            denied.filter_map(|(_, reply)| self.film.tape().event(reply.step)).map(|(place, _)| place);
        let mut places: Vec<usize> = requests.filter(|place| self.deserves_vote(*place)).collect();
        places.reverse();
        let Some(place) = self.repeated(&places) else { return };
        let (candidate, moment) = (self.record(place).peer, self.film.before(place));
        let text = format!(
            "{node} does not grant {candidate} a pre-vote, although there is no leader; its log {}, \
             {candidate}'s {}",
            end(self.film.last(node, moment)),
            end(self.film.last(candidate, moment))
        );
        self.accuse_at(place, "thesis §9.6", (Topic::Vote, text));
    }

    /// A quorum of pre-votes must start an election, and a quorum of votes must win it.
    fn unused_quorum(&mut self, node: NodeId, since: usize) {
        let film = self.film;
        let (mut round, mut granted, mut unused) = (0, 0, Vec::new());
        for (place, record) in self.records(since, usize::MAX).filter(|(_, record)| record.node == node) {
            if sends(record, "PreVote") || sends(record, "RequestVote") {
                (round, granted) = (record.step, node.bit());
            } else if (receives(record, "PreVoteReply") || receives(record, "RequestVote reply"))
                && is_granted(record)
                && film.tape().event(record.cause).is_some_and(|(_, request)| request.cause == round)
            {
                let [began, now] = [round, record.step].map(|step| film.frame(node, film.end_of(step, node)));
                let had_quorum = self.is_quorum(Quorum::Election, now.members, granted);
                granted |= record.peer.bit();
                if !had_quorum
                    && self.is_quorum(Quorum::Election, now.members, granted)
                    && now == began
                    && now.stored_term == now.term
                {
                    unused.push((place, granted));
                }
            }
        }
        let places: Vec<usize> = unused.iter().map(|(place, _)| *place).collect();
        if let Some(place) = self.repeated(&places).filter(|place| self.is_leaderless(film.before(*place))) {
            let (noun, next, section) = match receives(self.record(place), "PreVoteReply") {
                true => ("pre-votes", "start an election", "thesis §9.6"),
                false => ("votes", "become leader", "§5.2"),
            };
            let (moment, agreed) = (film.before(place), unused[0].1);
            let tally = self.tally(
                Quorum::Election,
                noun,
                (node, moment),
                self.members(Quorum::Election, node, moment, agreed),
                agreed,
            );
            self.accuse_at(place, section, format!("{node} has a quorum {tally} but does not {next}"));
        }
    }

    /// Checks the snapshot chunks that a node has received since it last accepted log entries.
    fn endless_snapshot(&mut self, node: NodeId, since: usize) {
        let changes = self.film.reel(node).memory.changes.iter().rev();
        let mut events = changes.filter_map(|change| self.film.event(node, change.moment));
        let appended =
            events.find(|(_, event)| receives(event, "AppendEntries")).map_or(0, |(place, _)| place);
        let later = self.records(since.max(appended), usize::MAX);
        let chunks: Vec<usize> = later
            .filter(|(_, it)| it.node == node && receives(it, "InstallSnapshot"))
            .map(|(at, _)| at)
            .collect();
        let mut faults: BTreeMap<NodeId, Vec<(usize, String)>> = BTreeMap::new();
        for (place, text) in chunks.windows(2).filter_map(|pair| self.wasted_chunk(pair[0], pair[1])) {
            faults.entry(self.record(place).node).or_default().push((place, text));
        }
        let mut most = faults.into_values().max_by_key(Vec::len).unwrap_or_default();
        most.sort();
        let places: Vec<usize> = most.iter().map(|(place, _)| *place).collect();
        if self.repeated(&places).is_some() {
            // A correct exchange may waste its first chunks, too.
            let clearest = (REPEATS - 1..most.len()).find(|row| self.has_fresh_reply(places[*row]));
            let (place, text) = most.swap_remove(clearest.unwrap_or(REPEATS - 1));
            self.accuse_at(place, "figure 13", text);
        }
    }

    /// Returns true if the node at this position has heard from the peer since it last took a snapshot. It cannot
    /// have switched snapshots because the peer seemed to be down.
    fn has_fresh_reply(&self, place: usize) -> bool {
        let Record { node, peer, .. } = *self.record(place);
        let is_reply = |record: &Record| {
            let request = self.film.tape().event(record.cause);
            record.peer == peer
                && matches!(record.what, What::Received(_))
                && request.is_some_and(|(_, request)| receives(request, "InstallSnapshot"))
        };
        let since = self.last_record(node, What::WroteSnapshot, 0, place).unwrap_or(0);
        self.records(since, place + 1).any(|(_, record)| record.node == node && is_reply(record))
    }

    /// Returns true if a node's commitIndex rises within a few election timeouts after this position.
    fn advances_soon(&self, node: NodeId, place: usize) -> bool {
        let (film, now) = (self.film, self.film.before(place));
        let commit = film.frame(node, now).commit_index;
        let limit = self.record(place).time.saturating_add(film.patience().saturating_mul(REPEATS as u64));
        film.reel(node)
            .first(now, |it| it.commit_index > commit)
            .is_some_and(|at| film.moments()[at].time <= limit)
    }

    /// Compares two chunks that arrived in a row. Returns the step that kept the snapshot from advancing.
    fn wasted_chunk(&self, first: usize, second: usize) -> Option<(usize, String)> {
        let (tape, record) = (self.film.tape(), self.record(first));
        let (node, leader, sent) = (record.node, record.peer, tape.sender(second)?);
        let ((index, number), (next_index, next)) = (chunk(record)?, chunk(self.record(second))?);
        let is_installed = self.film.frame(node, self.film.before(second)).commit_index >= index.into();
        let again = message(self.record(sent));
        if next_index != index {
            let text =
                format!("{leader} sends {node} {again}, abandoning its unfinished snapshot at index {index}");
            // A leader may start over for a follower that does not respond, or that reports having no chunks.
            let responds = self.records(tape.sender(first)?, sent).any(|(_, reply)| {
                (reply.node, reply.peer) == (leader, node)
                    && matches!(reply.what, What::Received(_))
                    && !matches!(reply.event().payload(), Some(Payload::Other { index: 1.., count: 0 }))
                    && tape.event(reply.cause).is_some_and(|(_, event)| receives(event, "InstallSnapshot"))
            });
            return (responds && !is_installed && !self.advances_soon(node, sent)).then_some((sent, text));
        }
        let (arrival, reply) = self.records(first, sent).find(|(_, reply)| {
            (reply.node, reply.cause) == (leader, record.step) && matches!(reply.what, What::Received(_))
        })?;
        let is_accepted = match reply.event().payload() {
            Some(Payload::Other { count, .. }) => count >= number,
            _ => is_granted(reply) && reply.event().log_index() >= index.into(),
        };
        (next <= number).then(|| match is_accepted {
            true => (arrival, format!("{leader} does not advance{}: it next sends {again}", occasion(reply))),
            false => (first, format!("{node} does not acknowledge {leader}'s {}", message(record))),
        })
    }
}

/// The snapshot index and the chunk number of an InstallSnapshot.
fn chunk(record: &Record) -> Option<(u32, u32)> {
    let Payload::InstallSnapshot { last_index, piece } = record.event().payload()? else { return None };
    Some((last_index, piece))
}
