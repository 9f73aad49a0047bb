//! Explains why a node applied an entry (§5.3, figure 2). The entry must be committed, and in this life of the process
//! every entry before it must be applied first.

use crate::recording::Moment;
use crate::recording::reel::Frame;
use crate::why::format::{entries, entry, list, named, occasion};
use crate::why::received::Received;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, Record, What};

impl Slice<'_> {
    /// A node must apply the entries that it knows to be committed (figure 2). Reports one that has not done so for
    /// longer than an election timeout, although no fault holds it back.
    pub(super) fn stops_applying(&mut self, node: NodeId, last: Moment) {
        let film = self.film;
        let applied = film.frame(node, last).last_applied;
        let is_behind =
            |frame: &Frame| frame.up && frame.last_applied == applied && frame.commit_index > applied;
        let Some(since) = film.reel(node).since(last, is_behind) else { return };
        let is_held_back =
            film.plight(node).is_some_and(|plight| plight.paused || plight.disk == DiskState::Stalled);
        if !is_held_back && film.at(node, last).time - film.at(node, since).time > film.election_timeout_max {
            let text = format!(
                "{node} advances commitIndex to {} but never applies entry {}",
                film.frame(node, since).commit_index,
                applied + 1
            );
            self.accuse(node, since, "figure 2", text);
        }
    }

    pub(super) fn applied(&mut self, node: NodeId, index: Index, until: Moment) {
        let film = self.film;
        let own = |record: &Record| record.node == node && record.what == What::Applied;
        let here = |record: &Record| own(record) && record.event().log_index() == index;
        let found = self
            .records(0, film.noted(until).max(self.end_of_trace(until)))
            .rfind(|(_, record)| here(record));
        let Some((place, record)) = found else { return };
        let moment = film.end_of(record.step, node);
        let what =
            film.entry(node, index, moment).map_or(format!("entry {index}"), |held| named(index, held));
        let starts = |record: &Record| record.node == node && record.what == What::Started;
        let start = self.records(0, place).rfind(|(_, record)| starts(record));
        let (since, life) = start.map_or((0, 0), |(place, record)| (place, record.step));
        let first = self.records(since, place + 1).find(|(_, record)| own(record));
        let over = film.moments()[moment].ended == Some((record.step, node));
        if let Some((place, first)) = first.filter(|(place, first)| self.skips(node, since, *place, first)) {
            self.begins_too_late(since, place, first);
        } else if record.step == life {
            let text = (
                Topic::Apply,
                format!("{node} applies {what} at startup, before it knows that the entry is committed"),
            );
            self.accuse_at(place, "figure 2", text);
        } else if !over && self.applied_other(index, record) {
            self.tell_of(108, place, "§5.3", (Topic::Apply, format!("{node} applies {what}")));
        } else if over && film.frame(node, moment).up && film.frame(node, moment).commit_index < index {
            let text = (
                Topic::Apply,
                format!(
                    "{node} applies {what}, beyond its commitIndex {}",
                    film.frame(node, moment).commit_index
                ),
            );
            self.accuse_at(place, "figure 2", text);
        } else {
            self.tell_of(108, place, "§5.3", (Topic::Apply, format!("{node} applies {what}")));
        }
        self.ask(Claim::Committed(node, index, moment));
    }

    /// For a step that ended the run, of which only the effects are known. Returns true if the node applied a different
    /// command than the leader that sent the message holds at this index.
    fn applied_other(&mut self, index: Index, applied: &Record) -> bool {
        let Some((event, _)) = self.film.tape().event(applied.step) else { return false };
        let Some(received) = self.received(event) else { return false };
        if self.judge_unfinished(&received) {
            return true;
        }
        let Received { node, leader, previous, reaches, sent, before, .. } = received;
        let Some(own) = self.film.entry(node, index, before) else { return false };
        let theirs = self.film.entry(leader, index, sent);
        let applied = applied.event();
        let is_own = own.command.map_or(applied.request().is_none(), |command| applied.is_about(command));
        let known = index <= previous || index <= self.film.frame(node, before).commit_index;
        if !is_own || known || theirs.is_some_and(|theirs| theirs.command == own.command) {
            return false;
        }
        let (section, text) = match theirs.filter(|_| index <= reaches) {
            Some(theirs) => {
                let text = (
                    Topic::Log,
                    format!(
                        "{node} accepts {} from {leader} but keeps its conflicting {}",
                        entry(index, theirs),
                        entry(index, own)
                    ),
                );
                ("§5.3", text)
            }
            None => {
                let text = (
                    Topic::Commit,
                    format!(
                        "{node} commits its own {}{}, which only verifies the log up to index {reaches}",
                        entry(index, own),
                        occasion(self.record(event))
                    ),
                );
                ("figure 2", text)
            }
        };
        self.accuse_at(event, section, text);
        true
    }

    /// Returns true if the first entry that a process applied does not directly follow what it restored from a
    /// snapshot.
    fn skips(&self, node: NodeId, since: usize, place: usize, first: &Record) -> bool {
        first.event().log_index() > self.restored_before(node, since, place) + 1
    }

    /// Reports that the process that started at `since` skipped entries when it applied its first entry at `place`.
    fn begins_too_late(&mut self, since: usize, place: usize, first: &Record) {
        let (node, index) = (first.node, first.event().log_index());
        let snapshot = match self.film.tape().records().get(since).map(Record::event) {
            Some(TraceEvent::Started { snapshot_index, .. }) => snapshot_index,
            _ => 0,
        };
        let restored = self.restored_before(node, since, place);
        let skipped = entries(restored + 1, index - 1);
        let text = format!("{node} applies entry {index} to a state machine that lacks {skipped}");
        if restored == 0 && snapshot > 0 {
            self.tell_of(125, place, "", (Topic::Apply, text));
            self.ask(Claim::Wrote(node, snapshot.into(), self.film.before(since)));
            let text =
                format!("{} but does not restore its snapshot at index {snapshot}", self.starts(since));
            return self.accuse_at(since, "§7", (Topic::Start, text));
        }
        self.restart(node, place);
        match self
            .taken_for_applied(node, restored, (since, place))
            .filter(|at| self.record(*at).step != first.step)
        {
            Some(earlier) => {
                self.tell_of(125, place, "", (Topic::Apply, text));
                let text = format!(
                    "{node} advances lastApplied{} without applying {skipped}",
                    occasion(self.record(earlier))
                );
                self.accuse_at(earlier, "figure 2", (Topic::Start, text));
            }
            None => {
                self.accuse_at(place, "figure 2", (Topic::Apply, text));
            }
        }
    }

    /// Returns the position of the step, between two positions, in which a node first counted entries as applied that
    /// it had not applied.
    fn taken_for_applied(
        &self,
        node: NodeId,
        restored: Index,
        (since, until): (usize, usize),
    ) -> Option<usize> {
        let film = self.film;
        let frames = film.reel(node).frames.iter().filter(|(moment, frame)| {
            let within = (film.after(since)..=film.after(until)).contains(moment);
            within && frame.up && frame.last_applied > restored
        });
        let (place, _) = film.event(node, frames.map(|(moment, _)| *moment).next()?)?;
        Some(place)
    }

    /// A step that ended the run may be incomplete. The whole trace counts then.
    pub(super) fn end_of_trace(&self, until: Moment) -> usize {
        let last = self.film.moments().len().saturating_sub(1);
        if until >= last { usize::MAX } else { 0 }
    }

    /// The entries of all nodes at an index, as text. Used when nothing else is known.
    pub(super) fn who_holds(&self, index: Index, moment: Moment) -> String {
        let of = |node: NodeId| {
            let held = self.film.entry(node, index, moment);
            held.map(|held| format!("{} on {node}", named(index, held)))
        };
        list(self.all().filter_map(of))
    }
}
