//! Checks how a node handled an AppendEntries, against each rule for the receiver (figure 2, §5.3).
//!
//! The content of the message follows from the sender's log at the time of sending. It is compared with the node's log
//! before and after the step. A rule counts as broken only if nothing else in the step can explain the difference. If
//! the sender's log is not known, nothing is reported.

use crate::recording::Moment;
use crate::why::format::{entry, message, named, place as in_place};
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::What;

/// An AppendEntries that arrived, and the facts about the step that it began.
#[derive(Clone, Copy, Debug)]
pub(super) struct Received {
    pub(super) node: NodeId,
    pub(super) leader: NodeId,
    pub(super) term: Term,
    /// The index before the entries, and the index of the last entry.
    pub(super) previous: Index,
    pub(super) reaches: Index,
    /// The ends of the step that sent the message and of the step that received it.
    pub(super) sent: Moment,
    pub(super) moment: Moment,
    /// The last moment before the message arrived.
    pub(super) before: Moment,
    /// The positions in the trace where the message was sent and where it arrived.
    sent_at: usize,
    place: usize,
    /// The node's reply in this step, if the system reports it: whether it accepts, and up to which index.
    answer: Option<(bool, Index)>,
}

/// A broken rule: which node broke it, its section, and a description.
pub(super) struct Breach {
    by: Culprit,
    section: &'static str,
    text: String,
}

/// The end of a message that broke a rule.
enum Culprit {
    Sender,
    Receiver,
    /// One of the two. The trace does not show which.
    Unknown,
}

impl Breach {
    fn of(section: &'static str, text: String) -> Self {
        Self { by: Culprit::Receiver, section, text }
    }
}

impl Slice<'_> {
    /// The AppendEntries of a record, if the record is about one.
    pub(super) fn received(&self, place: usize) -> Option<Received> {
        let tape = self.film.tape();
        let record = tape.records()[place];
        if record.what != What::Received(Kind::AppendEntries) || !self.reports_entries() {
            return None;
        }
        let Payload::AppendEntries { prev_log_index, .. } = record.event().payload()? else { return None };
        let sent_at = tape.sender(place)?;
        let answers = |what: What| what == What::Sent(Kind::AppendEntriesReply);
        let answer =
            tape.of_step(record.step).find(|(_, sent)| answers(sent.what) && sent.peer == record.peer);
        Some(Received {
            node: record.node,
            leader: record.peer,
            term: Term::from(record.term),
            previous: Index::from(prev_log_index),
            reaches: record.event().log_index(),
            sent: self.film.end_of(tape.records()[sent_at].step, record.peer),
            moment: self.film.end_of(record.step, record.node),
            before: self.film.before(place),
            sent_at,
            place,
            answer: answer.and_then(|(_, sent)| Some((sent.granted()?, sent.event().log_index()))),
        })
    }

    /// Reports a broken rule in a step. Returns true if there is one.
    pub(super) fn judge(&mut self, received: &Received) -> bool {
        let Some(Breach { by, section, text }) = self.breach(received) else { return false };
        match by {
            Culprit::Sender => self.accuse_at(received.sent_at, section, text),
            Culprit::Receiver => self.accuse(received.node, received.moment, section, (Topic::Log, text)),
            Culprit::Unknown => self.tell(
                Priority::UNATTRIBUTED_VIOLATION,
                received.node,
                received.moment,
                section,
                (Topic::Log, text),
            ),
        }
        true
    }

    /// Reports the first step between two moments in which a node broke a rule for an AppendEntries that reaches this
    /// index. Returns true if there is one.
    pub(super) fn judge_first(&mut self, node: NodeId, index: Index, (from, to): (Moment, Moment)) -> bool {
        for moment in from..=to {
            let Some((place, record)) = self.film.event(node, moment) else { continue };
            let reaches = record.event().log_index();
            let is_it = record.what == What::Received(Kind::AppendEntries) && reaches >= index;
            if let Some(received) = self.received(place).filter(|_| is_it)
                && self.judge(&received)
            {
                return true;
            }
        }
        false
    }

    /// Checks a step that ended the run and is therefore incomplete. Returns true, and reports it, if the node accepted
    /// entries although its previous entry differs from the leader's.
    pub(super) fn judge_unfinished(&mut self, received: &Received) -> bool {
        let Some(Breach { section, text, .. }) = self.wrong_place(received) else { return false };
        self.accuse_at(received.place, section, (Topic::Log, text));
        true
    }

    /// The message with its sender and fields.
    fn request(&self, received: &Received) -> String {
        format!("{}'s {}", received.leader, message(self.record(received.place)))
    }

    fn breach(&self, received: &Received) -> Option<Breach> {
        let Received { node, leader, term, moment, .. } = *received;
        let before = self.film.frame(node, received.before);
        let after = self.film.frame(node, moment);
        let step = self.film.tape().records()[received.place].step;
        // After a crash in the middle of the step there is nothing to compare with.
        if self.film.moments()[moment].ended != Some((step, node)) {
            return None;
        }
        let accepts = received.answer.is_some_and(|(accepts, _)| accepts);
        let changes = self.changed(node, moment) || after.commit_index > before.commit_index;
        if before.term > term {
            let text =
                format!("{node} accepts {}, although it is in term {}", self.request(received), before.term);
            return (accepts || changes).then(|| Breach::of("§5.1", text));
        }
        if !self.film.frame(leader, received.sent).up {
            return None;
        }
        if before.role == Role::Leader && before.term == term {
            return None;
        }
        match received.answer {
            Some((false, _)) if !changes => self.wrong_refusal(received),
            _ if accepts || changes => self
                .wrong_place(received)
                .or_else(|| self.wrong_entries(received))
                .or_else(|| self.wrong_answer(received)),
            _ => None,
        }
    }

    /// Returns true if the step changed the node's log.
    fn changed(&self, node: NodeId, moment: Moment) -> bool {
        let changes = &self.film.reel(node).memory.changes;
        changes.binary_search_by_key(&moment, |change| change.moment).is_ok()
    }

    /// Returns a breach if the node refused entries that it should accept.
    fn wrong_refusal(&self, received: &Received) -> Option<Breach> {
        let Received { node, leader, term, previous, sent, moment, before, .. } = *received;
        let own = self.film.entry(node, previous, before).map(|held| held.term);
        let theirs = self.film.entry(leader, previous, sent).map(|held| held.term);
        let fits = previous == 0 || own.is_some() && own == theirs;
        let text = match self.film.frame(node, before).role {
            Role::Candidate => {
                format!("{node} rejects {} and remains a candidate in the same term", self.request(received))
            }
            Role::Follower | Role::Leader => format!(
                "{node} rejects {}, although its log matches at index {previous}",
                self.request(received)
            ),
        };
        let section = if self.film.frame(node, before).role == Role::Candidate { "§5.2" } else { "§5.3" };
        (fits && self.film.frame(node, moment).term == term).then(|| Breach::of(section, text))
    }

    /// Returns a breach if the node accepted entries although its previous entry differs from the leader's.
    fn wrong_place(&self, received: &Received) -> Option<Breach> {
        let Received { node, leader, previous, sent, before, .. } = *received;
        let own = self.film.entry(node, previous, before);
        let theirs = self.film.entry(leader, previous, sent)?;
        let covered = previous <= self.film.frame(node, before).covered;
        let same = covered || own.is_some_and(|own| own.term == theirs.term);
        let text = || {
            format!(
                "{node} accepts {} with prevLogTerm {}, although it has {}",
                self.request(received),
                theirs.term,
                in_place(previous, own)
            )
        };
        (previous > 0 && !same).then(|| Breach::of("§5.3", text()))
    }

    /// Returns a breach if the log after the step is not the result of the log before it and the message.
    fn wrong_entries(&self, received: &Received) -> Option<Breach> {
        let Received { node, leader, previous, reaches, sent, moment, .. } = *received;
        let (before, after) = (received.before, moment);
        let own = |index, moment| self.film.entry(node, index, moment);
        let theirs = |index| self.film.entry(leader, index, sent);
        let terms = |index| (own(index, before).map(|held| held.term), theirs(index).map(|held| held.term));
        let conflict =
            (previous + 1..=reaches).find(|index| matches!(terms(*index), (Some(a), Some(b)) if a != b));
        let differs =
            |index: &Index| own(*index, after) != theirs(*index) && !self.is_unseen(node, *index, after);
        if let Some(index) = (previous + 1..=reaches).find(differs) {
            return self.other_entry(
                received,
                index,
                (own(index, before), own(index, after)),
                theirs(index)?,
            );
        }
        let (last_before, last_after) =
            (self.film.frame(node, before).last_index, self.film.frame(node, after).last_index);
        if conflict.is_none() && last_after < last_before && last_after >= previous {
            let lost = last_after + 1;
            let text = format!(
                "{node} deletes {} on {}, although nothing conflicts",
                in_place(lost, own(lost, before)),
                self.request(received)
            );
            return Some(Breach::of("§5.3", text));
        }
        let behind = reaches + 1;
        let kept = own(behind, after).filter(|kept| own(behind, before) == Some(*kept));
        if let (Some(kept), Some(_)) = (kept, conflict) {
            let text = format!(
                "{node} overwrites conflicting entries on {} but keeps its old {} after them",
                self.request(received),
                entry(behind, kept)
            );
            return Some(Breach::of("§5.3", text));
        }
        let new = (behind..=last_after).find(|index| own(*index, after) != own(*index, before))?;
        self.misplaced(received, new, own(new, after)?)
    }

    /// Returns a breach if the node acknowledged more than the message contained, and its additional entries differ
    /// from the leader's.
    fn wrong_answer(&self, received: &Received) -> Option<Breach> {
        let Received { node, leader, reaches, sent, moment, answer, .. } = *received;
        let (_, index) = answer.filter(|(accepts, index)| *accepts && *index > reaches)?;
        let differs = |at: &Index| {
            let other = self.film.entry(node, *at, moment) != self.film.entry(leader, *at, sent);
            other && !self.is_unseen(node, *at, moment) && !self.is_unseen(leader, *at, sent)
        };
        let at = (reaches + 1..=index).find(differs)?;
        let text = format!(
            "{node} acks index {index} in reply to {}; it has {} where {leader} has {}",
            self.request(received),
            in_place(at, self.film.entry(node, at, moment)),
            in_place(at, self.film.entry(leader, at, sent))
        );
        Some(Breach::of("figure 2", text))
    }

    /// Returns true if a log reaches this index but the entry was never seen. A snapshot may have replaced entries in
    /// the same step that added them.
    pub(super) fn is_unseen(&self, node: NodeId, index: Index, moment: Moment) -> bool {
        index <= self.film.frame(node, moment).last_index && self.film.entry(node, index, moment).is_none()
    }

    /// Returns a breach if the node holds a different entry than the message contains for this index.
    fn other_entry(
        &self,
        received: &Received,
        index: Index,
        (before, after): (Option<Entry>, Option<Entry>),
        theirs: Entry,
    ) -> Option<Breach> {
        let Received { node, leader, term, .. } = *received;
        match after {
            // If the node holds the same command in the term of the message, the message may have contained exactly
            // that entry.
            Some(kept) if before == after && (kept.command, kept.term) == (theirs.command, term) => None,
            Some(kept) if before == after => (kept.term != theirs.term).then(|| {
                let text = format!(
                    "{node} accepts {} from {leader} but keeps its conflicting {}",
                    entry(index, theirs),
                    entry(index, kept)
                );
                Breach::of("§5.3", text)
            }),
            Some(new) => self
                .misplaced(received, index, new)
                .filter(|_| new.command != theirs.command)
                .or_else(|| Some(self.altered(received, index, new, theirs))),
            None => {
                let text = format!(
                    "{node} acks {} but appends only up to index {}",
                    self.request(received),
                    index - 1
                );
                received.answer.is_some_and(|(accepts, _)| accepts).then(|| Breach::of("§5.3", text))
            }
        }
    }

    /// The node stored `new` where the leader's log has `theirs`. The message shows which of them changed the entry.
    fn altered(&self, received: &Received, index: Index, new: Entry, theirs: Entry) -> Breach {
        let Received { node, leader, previous, place, sent_at, .. } = *received;
        let carried = [place, sent_at].into_iter().find_map(|at| self.film.content(at)?.carries.as_ref());
        let (stored, original) = (named(index, new), named(index, theirs));
        let (by, text) = match carried.and_then(|entries| entries.get((index - previous - 1) as usize)) {
            Some(sent) if *sent == new => (
                Culprit::Sender,
                format!("{leader} sends {stored} to {node}, but its own log has {original}"),
            ),
            Some(sent) => (
                Culprit::Receiver,
                format!("{node} stores {stored}, but {leader} sent {}", named(index, *sent)),
            ),
            None => {
                let text = format!(
                    "{node} stores {stored} on {}, but {leader}'s log has {original}; the trace does not show \
                     which of the two the message contained",
                    self.request(received)
                );
                (Culprit::Unknown, text)
            }
        };
        Breach { by, section: "§5.3", text }
    }

    /// Returns a breach if the node put an entry of the message at a wrong index.
    fn misplaced(&self, received: &Received, index: Index, new: Entry) -> Option<Breach> {
        let Received { node, leader, previous, reaches, sent, .. } = *received;
        let from = (previous + 1..=reaches).find(|at| self.film.entry(leader, *at, sent) == Some(new))?;
        let had = self.film.entry(node, from, received.before) == Some(new);
        let covered = self.film.frame(node, received.before).covered;
        let although = match had {
            _ if from <= covered => format!(", although its snapshot at index {covered} covers it"),
            true => ", although it already has it".to_owned(),
            false => String::new(),
        };
        let text = format!("{node} appends {leader}'s {} at index {index}{although}", named(from, new));
        (from != index).then(|| Breach::of("§5.3", text))
    }
}
