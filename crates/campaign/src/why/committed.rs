//! Explains why a node considered an index committed (§5.3, §5.4.2). A leader counts copies; a follower learns it from
//! a message of the leader. Each counted copy is checked: did the node hold the entry, and was it durable?

use crate::recording::Moment;
use crate::recording::reel::Frame;
use crate::why::format::{commas, entry, members, message, occasion, place as in_place};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::administered::Administered;
use whitewater_sim::trace::{Record, What};

/// An acknowledgement that a leader has received.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acknowledged {
    pub(super) by: NodeId,
    pub(super) index: Index,
    /// The position in the trace of its arrival.
    arrived: usize,
}

impl Slice<'_> {
    pub(super) fn committed(&mut self, node: NodeId, index: Index, until: Moment) {
        let film = self.film;
        let up_to = |frame: &Frame| frame.up && frame.commit_index >= index;
        let Some(moment) = film.reel(node).since(until, up_to) else { return };
        let frame = film.frame(node, moment);
        let Some(held) = film.entry(node, index, moment) else { return };
        let Some((place, event)) = film.event(node, moment) else { return };
        let earlier = film.frame(node, film.before(place));
        match (frame.role, event.what) {
            (Role::Leader, _) => self.counted(node, index, held, moment, place),
            // A leader steps down in the step that commits its own removal.
            _ if earlier.up && (earlier.role, earlier.term) == (Role::Leader, frame.term) => {
                self.counted(node, index, held, moment, place);
            }
            (Role::Follower | Role::Candidate, What::Received(kind)) if Administered::of(event).is_none() => {
                self.learnt(node, index, held, place, kind);
            }
            (Role::Follower | Role::Candidate, What::Started) if self.knew(node, index, held, moment) => {}
            (Role::Follower | Role::Candidate, _) => {
                let text = (
                    Topic::Commit,
                    format!(
                        "{node} marks {} committed{}, without hearing from a leader",
                        entry(index, held),
                        occasion(event)
                    ),
                );
                self.accuse(node, moment, "§5.3", text);
            }
        }
        self.ask(Claim::Holds(node, index, moment));
    }

    /// Returns true if a node that starts may consider an index committed: a snapshot on its disk covers the index, or
    /// the node considered the same entry committed in an earlier life.
    fn knew(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment) -> bool {
        let film = self.film;
        let frames = film.reel(node).frames.iter().rev().skip_while(|(since, _)| *since >= moment);
        let far = |frame: &Frame| frame.up && frame.commit_index >= index;
        let before = frames.map(|(since, frame)| (*since, *frame)).find(|(_, frame)| far(frame));
        let before = before.filter(|(since, _)| film.entry(node, index, *since) == Some(held));
        before.into_iter().for_each(|(since, _)| self.ask(Claim::Committed(node, index, since)));
        before.is_some() || film.frame(node, moment).covered >= index
    }

    /// A leader has counted copies.
    fn counted(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment, place: usize) {
        let frame = self.film.frame(node, moment);
        let (term, commit) = (frame.term, frame.commit_index);
        let acknowledged = self.acknowledged(node, term, moment);
        let enough: Vec<Acknowledged> =
            acknowledged.iter().copied().filter(|one| one.index >= index).collect();
        let copies = enough.iter().fold(node.bit(), |set, one| set | one.by.bit());
        let newest = self.film.entry(node, commit, moment);
        let older =
            newest.is_some_and(|newest| newest.term != term) && !self.is_safe_anyway(node, moment, place);
        let what = entry(index, held);
        let members = self.committed_in(node, index, moment, copies);
        let noun = if enough.iter().any(|one| self.lacks(*one, index, held)) { "acks" } else { "replicas" };
        let tally = self.tally(Quorum::Commit, noun, (node, moment), members, copies);
        self.counted_in(Quorum::Commit, node, moment, members, copies);
        let is_count_known = self.tells_acknowledgements() || !self.has_heard(node, moment);
        if !is_count_known {
            self.tell_of(Priority::COMMIT, place, "§5.3", (Topic::Commit, format!("{node} commits {what}")));
        } else if !self.is_quorum(Quorum::Commit, members, copies) {
            self.stale_ack(node, index, copies, moment);
            self.short_acks(node, index, &acknowledged, place);
            let rest = self.trigger(node, moment);
            let text = (Topic::Commit, format!("{node} commits {what} {tally}{rest}"));
            self.accuse_at(place, "§5.3", text);
        } else if older {
            let text = (
                Topic::Commit,
                format!("{node} commits {what} in term {term} by counting {noun} ({})", commas(copies)),
            );
            self.accuse_at(place, "§5.4.2", text);
        } else {
            let text = (Topic::Commit, format!("{node} commits entry {index} in term {term} {tally}"));
            self.tell_of(Priority::COUNTED_COMMIT, place, "§5.3", text);
        }
        let ours = self.film.reel(node).memory.whole(moment);
        enough.iter().for_each(|one| self.backed(node, index, &ours, *one));
        if is_count_known {
            self.backed_by_itself(node, index, held, (place, moment), copies);
        }
        if self.contested.is_some_and(|contested| contested == (index, held)) {
            let when = |one: &Acknowledged| Some((one.by, self.sent_at(one.arrived)?.1));
            let counted: Vec<_> = enough.iter().filter_map(when).chain([(node, moment)]).collect();
            counted.iter().for_each(|(by, since)| self.ask(Claim::Lost(*by, index, *since)));
            if older {
                counted.iter().for_each(|(by, since)| self.ask(Claim::Holds(*by, index, *since)));
            }
        }
        self.ask(Claim::Led(node, term));
    }

    /// Returns true if a node did not hold this entry when it sent an ack that covers it.
    fn lacks(&self, one: Acknowledged, index: Index, held: Entry) -> bool {
        self.sent_at(one.arrived).is_some_and(|(by, moment)| {
            self.film.frame(by, moment).up
                && self.film.entry(by, index, moment) != Some(held)
                && !self.is_unseen(by, index, moment)
        })
    }

    /// Reports the latest ack below `index` that a leader received while its own log already reached that
    /// index. The leader may have counted it as a copy.
    fn short_acks(&mut self, node: NodeId, index: Index, acks: &[Acknowledged], place: usize) {
        let short = self.records(0, place + 1).rfind(|(_, record)| {
            let is_short = acks.iter().any(|ack| ack.by == record.peer && ack.index < index);
            record.node == node
                && record.what == What::Received(Kind::AppendEntriesReply)
                && is_short
                && record.granted() == Some(true)
        });
        let Some((arrival, ack)) = short else { return };
        let last = self.film.frame(node, self.film.before(arrival)).last_index;
        if last >= index {
            let text = format!(
                "{node} receives {}'s {}, which does not cover entry {index}; its own last index is {last}",
                ack.peer,
                message(ack)
            );
            self.tell_of(Priority::UNSOUND_ACK, arrival, "", (Topic::Start, text));
        }
    }

    /// Reports the last ack of the index from an earlier term that a leader received from a node outside `copies`.
    fn stale_ack(&mut self, node: NodeId, index: Index, copies: u64, moment: Moment) {
        let (film, term) = (self.film, self.film.frame(node, moment).term);
        let elected = self.last_record(node, What::Became(Role::Leader), 0, film.noted(moment));
        let Some((since, (until, _))) = elected.zip(film.event(node, moment)) else { return };
        let stale = self.records(since, until).rfind(|(_, record)| {
            let is_ack =
                record.what == What::Received(Kind::AppendEntriesReply) && record.granted() == Some(true);
            let would_count = copies & record.peer.bit() == 0 && record.event().log_index() >= index;
            record.node == node && is_ack && would_count && Term::from(record.term) < term
        });
        if let Some((place, record)) = stale {
            self.tell_of(
                Priority::STALE_ACK,
                place,
                "",
                format!("{node} receives {}'s stale {}", record.peer, message(record)),
            );
        }
    }

    /// The highest index that each peer had acknowledged to the leader of this term.
    fn acknowledged(&self, node: NodeId, term: Term, moment: Moment) -> Vec<Acknowledged> {
        self.acknowledged_before(node, term, self.film.noted(moment))
    }

    /// Like `acknowledged`, up to a position of the trace.
    pub(super) fn acknowledged_before(&self, node: NodeId, term: Term, until: usize) -> Vec<Acknowledged> {
        let mut highest: Vec<Acknowledged> = Vec::new();
        for (place, record) in self.records(0, until) {
            let reply =
                record.what == What::Received(Kind::AppendEntriesReply) && record.granted() == Some(true);
            // A peer cannot hold more of the leader's log than the log contains.
            let last = || self.film.frame(node, self.film.before(place)).last_index;
            if record.node != node || !reply || Term::from(record.term) != term {
                continue;
            }
            let new = Acknowledged { by: record.peer, index: self.acked_index(place), arrived: place };
            if new.index > last() {
                continue;
            }
            match highest.iter_mut().find(|one| one.by == new.by) {
                Some(one) if new.index > one.index => *one = new,
                Some(_) => {}
                None => highest.push(new),
            }
        }
        highest
    }

    /// The index up to which each peer had acknowledged the log of a leader in a term.
    pub(super) fn copies(&self, leader: NodeId, term: Term, moment: Moment) -> Vec<(NodeId, Index)> {
        self.acknowledged(leader, term, moment).into_iter().map(|one| (one.by, one.index)).collect()
    }

    /// Returns true if the system reports which AppendEntries replies accept, and up to which index. Otherwise the
    /// copies that a leader counted are unknown.
    pub(super) fn tells_acknowledgements(&self) -> bool {
        self.film.nodes() == 1 || self.reports_acks()
    }

    /// Returns true if a node had received a message by this moment that may have been an acknowledgement.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only messages can be acknowledgements")]
    pub(super) fn has_heard(&self, node: NodeId, moment: Moment) -> bool {
        let may_be = |record: &Record| match record.what {
            What::Received(Kind::AppendEntriesReply | Kind::Other) => true,
            What::Received(Kind::Named(_)) => Administered::of(record).is_none(),
            _ => false,
        };
        self.records(0, self.film.noted(moment)).any(|(_, record)| record.node == node && may_be(record))
    }

    /// A node that acknowledges an entry must hold the entry and everything before it, on its disk (figure 2). Reports
    /// a node that does not.
    pub(super) fn backed(&mut self, leader: NodeId, index: Index, ours: &[Entry], one: Acknowledged) {
        let film = self.film;
        let Some(sent) = film.tape().sender(one.arrived) else { return };
        let Some((by, moment)) = self.sent_at(one.arrived) else { return };
        let step = film.tape().records()[sent].step;
        let seen = film.moments()[moment].ended == Some((step, by));
        if let Some(at) = differs(ours, &film.reel(by).memory.whole(moment), index).filter(|_| seen) {
            self.false_acks.extend(self.false_ack(leader, sent, moment));
            return self.parted_from(leader, by, at, (step, moment));
        }
        let landed = self.landed(by, sent);
        if self.needs_fsync() && differs(ours, &film.reel(by).disk.whole(landed), index).is_some() {
            let event = film.tape().event(step).map_or(sent, |(place, _)| place);
            let text = (Topic::Log, self.premature_ack(event, one.index, leader));
            match self.goes_on_after_failure(by, sent) {
                true => self.tell_of(Priority::UNSOUND_ACK, sent, "figure 2", text),
                false => self.accuse_at(sent, "figure 2", text),
            }
        }
    }

    /// Describes the ack sent at this position, if its sender could have known that its log differs from the
    /// leader's. A node compares only terms, and may trust what it has committed.
    fn false_ack(&self, leader: NodeId, sent: usize, moment: Moment) -> Option<(usize, String)> {
        let (film, ack) = (self.film, self.record(sent));
        let (by, index, term) = (ack.node, ack.event().log_index(), Term::from(ack.term));
        let (place, event) = film.tape().event(ack.step)?;
        let (own, theirs) = (film.entry(by, index, moment), film.entry(leader, index, moment)?);
        let is_current = [by, leader].into_iter().all(|node| film.frame(node, moment).term == term);
        let is_trusted = index <= film.frame(by, moment).commit_index || self.is_unseen(by, index, moment);
        let text = format!(
            "{by} acks index {index}{}; it has {} where {leader} has {}",
            occasion(event),
            in_place(index, own),
            entry(index, theirs)
        );
        (is_current && !is_trusted && own.is_none_or(|own| own.term != theirs.term)).then_some((place, text))
    }

    /// Blames the first counted ack of entries that differ from the leader's, unless that step or an earlier
    /// one is blamed already.
    pub(super) fn blame_false_ack(&mut self) {
        let Some((place, text)) = std::mem::take(&mut self.false_acks).into_iter().min() else { return };
        if !self.told.iter().any(|told| told.line.broken && told.place <= place) {
            self.accuse_at(place, "figure 2", (Topic::Log, text));
        }
    }

    /// Returns false if unsynced writes survive crashes and the checks found none missing.
    fn needs_fsync(&self) -> bool {
        let properties = [Property::PersistBeforeSend, Property::CommitDurability];
        !self.film.keeps_writes || self.verdict.found().any(|finding| properties.contains(&finding.property))
    }

    /// An entry from an earlier term may be committed if every voter has it, or if it already is (§5.4.2).
    fn is_safe_anyway(&self, node: NodeId, moment: Moment, place: usize) -> bool {
        let Frame { commit_index: index, members: used, .. } = self.film.frame(node, moment);
        let has = |voter| self.film.stored(voter, index, moment) == self.film.entry(node, index, moment);
        // The check also reports a leader that did not know that every voter has the entry.
        let is_reported = self.verdict.found().any(|finding| {
            finding.property == Property::CommittedByTheRule
                && self.film.end_of(finding.at.step, node) == moment
        });
        !is_reported && members(used.voters | used.outgoing).all(has)
            || self.all().any(|other| has(other) && self.highest_commit(other, place) >= index)
    }

    /// In one step, a node acknowledged an entry that differs from the leader's.
    fn parted_from(&mut self, leader: NodeId, by: NodeId, at: Index, (step, moment): (u32, Moment)) {
        let film = self.film;
        let written = |node: NodeId| film.reel(node).memory.writer(at, moment).map(|put| put.moment);
        let since = written(by).into_iter().chain(written(leader)).min().unwrap_or(0);
        let request = film.tape().event(step).and_then(|(place, _)| self.received(place));
        let wrong = request.is_some_and(|received| self.judge(&received));
        if !wrong && !self.judge_first(by, at, (since, moment)) {
            self.ask(Claim::Holds(by, at, moment));
            self.ask(Claim::Holds(leader, at, moment));
        }
    }

    /// A follower acknowledged entries that differ from the leader's, so the leader never sends it the right ones.
    /// Explains how that happened.
    pub(super) fn deceived(&mut self, leader: NodeId, by: NodeId, last: Moment) {
        let film = self.film;
        let term = film.frame(leader, last).term;
        let Some(one) = self.acknowledged(leader, term, last).into_iter().find(|one| one.by == by) else {
            return;
        };
        let (Some(sent), Some((_, moment))) = (film.tape().sender(one.arrived), self.sent_at(one.arrived))
        else {
            return;
        };
        let whole = |node: NodeId| film.reel(node).memory.whole(moment);
        if let Some(at) = differs(&whole(leader), &whole(by), one.index) {
            let text = (Topic::Log, format!("{by} acks index {} to {leader}", one.index));
            self.tell_of(Priority::MISLEADING_ACK, sent, "§5.3", text);
            self.parted_from(leader, by, at, (film.tape().records()[sent].step, moment));
        }
    }

    /// Returns a moment at which the disk of a node was in the same state as at this position of the trace. If a sync
    /// ended between two moments, all writes between them count as durable, which never blames a correct node.
    pub(super) fn landed(&self, node: NodeId, place: usize) -> Moment {
        let (before, after) = (self.film.before(place), self.film.after(place));
        let mut between = self.records(self.film.noted(before), place);
        let synced = between.any(|(_, record)| record.node == node && record.what == What::Synced);
        if synced { after } else { before }
    }

    /// The leader may count its own copy only if the copy is durable, if that copy is needed for the majority (thesis
    /// §10.2.1).
    fn backed_by_itself(
        &mut self,
        node: NodeId,
        index: Index,
        held: Entry,
        (place, moment): (usize, Moment),
        copies: u64,
    ) {
        let members = self.committed_in(node, index, moment, copies);
        let needed = self.is_quorum(Quorum::Commit, members, copies)
            && !self.is_quorum(Quorum::Commit, members, copies & !node.bit());
        if needed && self.needs_fsync() && self.film.stored(node, index, moment) != Some(held) {
            let text = (
                Topic::Commit,
                format!(
                    "{node} commits {} before its own copy is durable, {}",
                    entry(index, held),
                    self.tally(Quorum::Commit, "replicas", (node, moment), members, copies & !node.bit())
                ),
            );
            self.write_during_fsync(place, index);
            self.accuse_at(place, "thesis §10.2.1", text);
        }
    }

    /// A follower learned the commit index from a message of the leader.
    fn learnt(&mut self, node: NodeId, index: Index, held: Entry, place: usize, kind: Kind) {
        let record = &self.film.tape().records()[place];
        let leader = record.peer;
        let received = self.received(place);
        let broken = received.is_some_and(|received| self.judge(&received));
        let Some((_, sent)) = self.sent_at(place) else { return };
        let reaches = record.event().log_index();
        let theirs = self.film.entry(leader, index, sent);
        let alive = self.film.frame(leader, sent).up;
        let differs = alive && theirs != Some(held);
        if kind == Kind::AppendEntries && differs && index > reaches && !broken {
            let text = (
                Topic::Commit,
                format!(
                    "{node} commits its own {}{}, which only verifies the log up to index \
                 {reaches}; {leader} has {}",
                    entry(index, held),
                    occasion(record),
                    in_place(index, theirs)
                ),
            );
            self.accuse_at(place, "figure 2", text);
        } else if kind == Kind::InstallSnapshot && differs && theirs.is_some() && !broken {
            let (own, theirs) = (entry(index, held), in_place(index, theirs));
            let text = format!(
                "{node} commits its own {own}{} without verifying it; {leader} has {theirs}",
                occasion(record)
            );
            self.accuse_at(place, "§7", (Topic::Commit, text));
        } else {
            let text =
                (Topic::Commit, format!("{node} learns from {leader} that index {index} is committed"));
            self.tell_of(Priority::LEARNED_COMMIT, place, "§5.3", text);
        }
        self.ask(Claim::Committed(leader, index, sent));
    }
}

/// The lowest index, up to `index`, at which two logs differ.
fn differs(log: &[Entry], other: &[Entry], index: Index) -> Option<Index> {
    (1..=index).find(|at| {
        let place = *at as usize - 1;
        log.get(place) != other.get(place)
    })
}
