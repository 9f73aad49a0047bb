//! Explains why a node applied an entry (§5.3, figure 2). The entry must be committed, and in this life of the process
//! every entry before it must be applied first.

use crate::recording::Moment;
use crate::recording::reel::Frame;
use crate::why::format::{entries, entry, list, named, occasion};
use crate::why::priority::Priority;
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
        // A node may wait until the entry is durable, and until it has handled the events in its queue.
        let Some(durable) = film.reel(node).disk.writer(applied + 1, last) else { return };
        let is_ready = !is_held_back && film.stored(node, applied + 1, last).is_some();
        if is_ready && self.idle_time(node, since.max(durable.moment), last) > film.election_timeout_max {
            let text = format!(
                "{node} advances commitIndex to {} but never applies entry {}",
                film.frame(node, since).commit_index,
                applied + 1
            );
            self.accuse(node, since, "figure 2", text);
        }
    }

    /// Reports a node that counts entries as applied at the end of the run, although it never applied them.
    pub(super) fn skips_last_entries(&mut self, node: NodeId, last: Moment) {
        let (frame, end) = (self.film.frame(node, last), self.film.tape().records().len());
        let (since, reached) = self.state_machine_before(node, end);
        let Some(step) = self.passes_over(node, reached, (since, end)).filter(|_| frame.up) else { return };
        // A system may report lastApplied when it hands entries to its state machine, shortly before they are applied.
        if self.idle_time(node, self.film.after(step), last) > self.film.election_timeout_max {
            self.blame_skip(step, reached);
        }
    }

    pub(super) fn applied(&mut self, node: NodeId, index: Index, until: Moment) {
        let film = self.film;
        let here = |record: &Record| {
            record.node == node && record.what == What::Applied && record.event().log_index() == index
        };
        let found = self
            .records(0, film.noted(until).max(self.end_of_trace(until)))
            .rfind(|(_, record)| here(record));
        let Some((place, record)) = found else { return };
        let moment = film.end_of(record.step, node);
        let what =
            film.entry(node, index, moment).map_or(format!("entry {index}"), |held| named(index, held));
        let life = self.last_record(node, What::Started, 0, place).map_or(0, |start| self.record(start).step);
        let over = film.moments()[moment].ended == Some((record.step, node));
        if let Some(wrong) = self.out_of_order(node, place) {
            self.applies_out_of_order(wrong);
        } else if record.step == life {
            let text = (
                Topic::Apply,
                format!("{node} applies {what} at startup, before it knows that the entry is committed"),
            );
            self.accuse_at(place, "figure 2", text);
        } else if !over && self.applied_other(index, record) {
            self.tell_of(Priority::APPLY, place, "§5.3", (Topic::Apply, format!("{node} applies {what}")));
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
            self.tell_of(Priority::APPLY, place, "§5.3", (Topic::Apply, format!("{node} applies {what}")));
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

    /// The position of the last record before `place` that set the state of a node's state machine, and its index.
    fn state_machine_before(&self, node: NodeId, place: usize) -> (usize, Index) {
        let sets = |what| matches!(what, What::Applied | What::Restored | What::Started);
        match self.records(0, place).rfind(|(_, record)| record.node == node && sets(record.what)) {
            Some((place, record)) if record.what != What::Started => (place, record.event().log_index()),
            start => (start.map_or(0, |(place, _)| place), 0),
        }
    }

    /// The first application in this life of a process, up to `place`, that does not follow the one before it.
    fn out_of_order(&self, node: NodeId, place: usize) -> Option<usize> {
        let start = self.last_record(node, What::Started, 0, place).unwrap_or(0);
        let mut reached = 0;
        for (place, record) in self.records(start, place + 1).filter(|(_, record)| record.node == node) {
            if record.what == What::Applied && record.event().log_index() != reached + 1 {
                return Some(place);
            } else if matches!(record.what, What::Applied | What::Restored) {
                reached = record.event().log_index();
            }
        }
        None
    }

    /// Explains why the entry that is applied at this position is not the next one.
    fn applies_out_of_order(&mut self, place: usize) {
        let Record { node, step, .. } = *self.record(place);
        let index = self.record(place).event().log_index();
        let (since, reached) = self.state_machine_before(node, place);
        if index <= reached {
            return self.applies_again(place, since, reached);
        }
        let skipped = entries(reached + 1, index - 1);
        let text =
            (Topic::Apply, format!("{node} applies entry {index} to a state machine that lacks {skipped}"));
        if let TraceEvent::Started { snapshot_index: snapshot @ 1.., .. } = self.record(since).event() {
            self.tell_of(Priority::IRREGULAR_APPLY, place, "", text);
            self.ask(Claim::Wrote(node, snapshot.into(), self.film.before(since)));
            let text =
                format!("{} but does not restore its snapshot at index {snapshot}", self.starts(since));
            return self.accuse_at(since, "§7", (Topic::Start, text));
        }
        if self.record(since).what != What::Applied {
            self.restart(node, place);
        }
        match self
            .passes_over(node, reached, (since, place))
            .filter(|earlier| self.record(*earlier).step != step)
        {
            Some(earlier) => {
                self.tell_of(Priority::IRREGULAR_APPLY, place, "", text);
                self.blame_skip(earlier, reached);
            }
            None => self.accuse_at(place, "figure 2", text),
        }
    }

    /// The start of the step, between two positions, after which a node's lastApplied first exceeded `reached`.
    fn passes_over(&self, node: NodeId, reached: Index, (since, until): (usize, usize)) -> Option<usize> {
        let film = self.film;
        let ended = film.end_of(self.record(since).step, node);
        let moment = film.reel(node).first(ended, |frame| frame.up && frame.last_applied > reached)?;
        film.event(node, moment).map(|(place, _)| place).filter(|place| *place < until)
    }

    /// Blames the step that begins at this position for moving lastApplied past entries after `reached`.
    fn blame_skip(&mut self, place: usize, reached: Index) {
        let event = self.record(place);
        let (node, moment) = (event.node, self.film.end_of(event.step, event.node));
        let claimed = self.film.frame(node, moment).last_applied;
        let skipped = match self.film.entry(node, claimed, moment).filter(|_| claimed == reached + 1) {
            Some(held) => named(claimed, held),
            None => entries(reached + 1, claimed),
        };
        let text =
            format!("{node} advances lastApplied to {claimed}{} without applying {skipped}", occasion(event));
        self.accuse_at(place, "figure 2", (Topic::Start, text));
    }

    /// Explains an application at `place` to a state machine that had reached a later index at `since`.
    fn applies_again(&mut self, place: usize, since: usize, reached: Index) {
        let (film, record) = (self.film, self.record(place));
        let (node, index) = (record.node, record.event().log_index());
        let text = format!(
            "{node} applies entry {index} to a state machine that already has entries up to {reached}"
        );
        let ended = film.end_of(self.record(since).step, node);
        let lagging = film.reel(node).first(ended, |frame| frame.last_applied < reached);
        // The bug is where lastApplied fell behind the state machine, if an earlier step shows that.
        match lagging.filter(|moment| film.event(node, *moment).is_some_and(|(_, it)| it.step < record.step))
        {
            Some(moment) if film.frame(node, moment).last_applied + 1 == index => {
                self.tell_of(Priority::IRREGULAR_APPLY, place, "", (Topic::Apply, text));
                let text = format!(
                    "{node} has lastApplied {}{}, although its state machine is at index {reached}",
                    index - 1,
                    self.trigger(node, moment)
                );
                self.accuse(node, moment, "figure 2", text);
            }
            _ => self.accuse_at(place, "figure 2", (Topic::Apply, text)),
        }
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
