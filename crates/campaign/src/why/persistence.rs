//! Explains a message that promised something that was not durable (figure 2).

use crate::recording::Moment;
use crate::recording::tape::left;
use crate::why::format::{entries, place as in_place, whom};
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use whitewater_check::finding::Finding;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::Statement;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, What};

impl Slice<'_> {
    /// Either the sender believed that its state was durable, or it did not wait for its disk.
    pub(super) fn not_stored(&mut self, finding: &Finding) {
        let (node, step) = (finding.at.node, finding.at.step);
        let Some((place, _)) = self.film.tape().event(step) else { return };
        let Some(text) = self.premature_message(place) else { return };
        if self.goes_on_after_failure(node, place + 1) || self.starts_ahead(node, place + 1) {
            return self.tell_of(Priority::UNPERSISTED_STATE, place, "figure 2", text);
        }
        self.entered_unstored(node, step);
        self.accuse_at(place, finding.property.section(), text);
    }

    /// Describes the message that violated `persist_before_send`, in the step that begins at this position.
    pub(super) fn premature_message(&mut self, place: usize) -> Option<(Topic, String)> {
        let evidence = self.film.evidence(Property::PersistBeforeSend);
        let Record { node, step, .. } = *self.record(place);
        let mut disk = None;
        let mut sent = None;
        for one in evidence {
            if let Statement::Acknowledged { index, to } = one.says {
                return Some((Topic::Log, self.premature_ack(place, index, to)));
            } else if let Statement::DiskHolds { term, vote } = one.says {
                disk = Some((term, vote));
            } else if let Statement::Sent { kind, term, to } = one.says {
                sent = Some((kind, term, to));
            } else if let Statement::Voted { candidate, term } = one.says {
                let kind = if candidate == node { Kind::RequestVote } else { Kind::RequestVoteReply };
                sent = Some((kind, term, candidate));
            }
        }
        let ((kind, term, to), (stored, vote)) = sent.zip(disk)?;
        let grants =
            |(_, record): (usize, &Record)| left(record.what).is_some() && record.granted() == Some(true);
        let is_elected =
            self.film.tape().of_step(step).any(|(_, record)| record.what == What::Became(Role::Leader));
        let does = if kind == Kind::RequestVote && is_elected {
            format!("counts its own vote in term {term}")
        } else if kind == Kind::RequestVote {
            format!("votes for itself in term {term}")
        } else if kind == Kind::RequestVoteReply && self.film.tape().of_step(step).any(grants) {
            format!("votes for {to} in term {term}")
        } else if self.record(place).what == What::Received(Kind::InstallSnapshot) {
            format!("replies to {to}'s InstallSnapshot from term {term}")
        } else {
            let text = format!(
                "{node} sends {} to {to} before persisting term {term} (on disk: term {stored})",
                kind.name()
            );
            return Some((Topic::Other, text));
        };
        let vote = vote.map_or("no vote".to_owned(), |vote| format!("vote for {}", whom(node, vote)));
        let when = if stored < term { "before persisting it" } else { "without persisting the vote" };
        Some((Topic::Vote, format!("{node} {does} {when} (on disk: term {stored}, {vote})")))
    }

    /// Describes an ack of an index that is not durable, in the step that begins at this position.
    pub(super) fn premature_ack(&mut self, place: usize, index: Index, to: NodeId) -> String {
        let (film, event) = (self.film, self.record(place));
        let (node, moment) = (event.node, film.end_of(event.step, event.node));
        if event.what == What::Received(Kind::InstallSnapshot) {
            return format!("{node} acks {to}'s snapshot at index {index} before persisting it");
        }
        self.write_during_fsync(place, index);
        let (memory, disk) = (film.reel(node).memory.whole(moment), film.reel(node).disk.whole(moment));
        let differs = (1..=index).zip(memory.iter().zip(disk)).find(|(_, (kept, stored))| *kept != stored);
        match differs {
            Some((at, (kept, stored))) => format!(
                "{node} acks index {index} to {to} with {} in memory but {} on disk",
                in_place(at, Some(*kept)),
                in_place(at, Some(stored))
            ),
            None if film.event(node, moment).is_some() && film.frame(node, moment).last_index < index => {
                format!(
                    "{node} acks index {index}{}, but its log only reaches index {}",
                    self.trigger(node, moment),
                    film.frame(node, moment).last_index
                )
            }
            None => format!("{node} acks entry {index} to {to} before persisting it"),
        }
    }

    /// If an fsync completes at this position, reports a write of the index that it does not cover.
    pub(super) fn write_during_fsync(&mut self, place: usize, index: Index) {
        let Record { node, cause, what, .. } = *self.record(place);
        let Some((began, _)) = self.film.tape().event(cause).filter(|_| what == What::Durable) else {
            return;
        };
        for (write, record) in
            self.records(began, place).filter(|(_, record)| record.node == node && record.step > cause)
        {
            let TraceEvent::Wrote { from: Some(from), entries: count, .. } = record.event() else { continue };
            let range = Index::from(from)..Index::from(from) + Index::from(count);
            if range.contains(&index) {
                let written = entries(range.start, range.end - 1);
                self.tell_of(
                    Priority::OVERLAPPING_WRITE,
                    write,
                    "",
                    (Topic::Log, format!("{node} writes {written} while an earlier fsync is in progress")),
                );
                let text = format!("{node}'s fsync from step {cause} completes; it does not cover {written}");
                self.tell_of(Priority::OVERLAPPING_WRITE, place, "", (Topic::Start, text));
            }
        }
    }

    /// Reports the earlier step in which a node entered its term, if its disk does not hold that term yet.
    fn entered_unstored(&mut self, node: NodeId, step: u32) {
        let film = self.film;
        let now = film.end_of(step, node);
        let term = film.frame(node, now).term;
        let is_same = |moment: &Moment| film.frame(node, *moment).term == term;
        let entered = self.steps_of(node).rev().skip_while(|moment| *moment > now).take_while(is_same).last();
        let Some(entered) = entered.filter(|entered| *entered < now) else { return };
        let stored = film.frame(node, entered).stored_term;
        if stored < term {
            let text = format!("{node} moves to term {term}, with term {stored} still on disk");
            self.tell(Priority::UNPERSISTED_STATE, node, entered, "figure 2", text);
        }
    }

    /// Returns true if the process that ran at this position of the trace started with more than its disk held.
    pub(super) fn starts_ahead(&mut self, node: NodeId, place: usize) -> bool {
        let starts = |record: &Record| record.node == node && record.what == What::Started;
        let Some((start, record)) = self.records(0, place).rfind(|(_, record)| starts(record)) else {
            return false;
        };
        let moment = self.film.end_of(record.step, node);
        let frame = self.film.frame(node, moment);
        let (has, stored) = (frame.last_index, record.event().log_index());
        // What the first step writes, for example to bootstrap the node, was not recovered.
        let writes = || {
            self.film.tape().of_step(record.step).map(|(_, own)| own).filter(|own| own.what == What::Wrote)
        };
        let writes_term = writes().any(|write| Term::from(write.term) >= frame.term);
        let writes_log =
            writes().any(|write| matches!(write.event(), TraceEvent::Wrote { entries: 1.., .. }));
        let text = if frame.term > frame.stored_term && !writes_term {
            format!(
                "{node} recovers term {}, but the last intact record on disk has term {}",
                frame.term, frame.stored_term
            )
        } else if has > stored && !writes_log && self.film.stored(node, has, moment).is_none() {
            format!("{node} recovers a log up to index {has}, but only {stored} entries are intact on disk")
        } else {
            return false;
        };
        if frame.up {
            self.accuse_at(start, "figure 2", (Topic::Start, text));
        }
        frame.up
    }

    /// After a failed write or sync a node cannot know what its disk holds, and must stop. Returns true if the process
    /// went on after such a failure, before this position of the trace.
    pub(super) fn goes_on_after_failure(&mut self, node: NodeId, place: usize) -> bool {
        let own = |record: &Record| record.node == node;
        let life = self.records(0, place).rfind(|(_, record)| own(record) && record.what == What::Started);
        let since = life.map_or(0, |(place, _)| place);
        let failed = |record: &Record| own(record) && record.what == What::Failed;
        let Some((failure, _)) = self.records(since, place).rfind(|(_, record)| failed(record)) else {
            return false;
        };
        let text = (Topic::Start, format!("{node}'s disk write fails; {node} ignores the error"));
        self.accuse_at(failure, "figure 2", text);
        true
    }
}
