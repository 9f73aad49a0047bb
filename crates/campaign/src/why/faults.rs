//! Adds the crashes, restarts, pauses, disk faults and clock faults that affected the steps of an explanation.

use crate::recording::Moment;
use crate::why::format::{count, entries, list, millis};
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Told, Topic};
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, Record, What};

/// A crash lists its unsynced writes if there are at most this many.
const MAX_WRITES: u32 = 4;

/// The rate of a correct clock, in parts per million.
const NOMINAL_RATE: u32 = 1_000_000;

impl Slice<'_> {
    /// Adds the faults of each node that has one of these lines, which are in time order.
    pub(super) fn node_faults(&mut self, lines: &[Told]) {
        let Some(end) = lines.last().map(|told| told.place) else { return };
        for node in self.all() {
            let is_own =
                |told: &&Told| told.line.at.node == node && self.record(told.place).what != What::Settling;
            let own: Vec<usize> = lines.iter().filter(is_own).map(|told| told.place).collect();
            let earliest = lines.iter().find(is_own);
            earliest.into_iter().for_each(|told| self.earlier_faults(told));
            own.windows(2).for_each(|pair| self.faults_between(node, pair[0], pair[1]));
            if let (Some(&first), Some(&last)) = (own.first(), own.last()) {
                if self.record(first).what == What::Started {
                    self.faults_between(node, 0, first);
                }
                let successor = lines.iter().find(|told| told.place > last && told.topic == Topic::Election);
                successor.into_iter().for_each(|told| self.leader_fails(node, last, told.place));
                self.stalled_disk(node, last);
            }
            if self.timed {
                self.clock(node, end);
            }
        }
    }

    /// Adds the last fault of each kind that a node suffered between two of its lines.
    fn faults_between(&mut self, node: NodeId, from: usize, to: usize) {
        if let Some(crash) = self.last_record(node, What::Crashed, from, to)
            && let Some(start) = self.first_record(node, What::Started, crash, to + 1)
        {
            self.crash(Priority::FAULT, crash, None);
            self.tell_of(Priority::FAULT, start, "", (Topic::Start, self.starts(start)));
        } else if let Some(pause) = self.last_record(node, What::Paused, from, to) {
            self.pause(pause);
        }
        for (state, word) in [(DiskState::Wiped, "wiped"), (DiskState::Damaged, "corrupted")] {
            let place = self.last_record(node, What::Disk(state), from, to);
            place.into_iter().for_each(|place| self.fault(place, format!("{node}'s disk is {word}")));
        }
    }

    /// Returns true, and reports it, if a node's disk was wiped in a range of the trace. The node `loses`
    /// durable state through no fault of its own.
    pub(super) fn disk_loss(&mut self, node: NodeId, from: usize, to: usize, loses: &str) -> bool {
        let Some(wipe) = self.last_record(node, What::Disk(DiskState::Wiped), from, to) else { return false };
        let text =
            format!("{node}'s disk is wiped, including {loses}; Raft assumes that durable state survives");
        if !self.replaced_disk(node, wipe) {
            self.tell_of(Priority::DISK_LOSS, wipe, "", (Topic::Crash, text));
        }
        self.restart(node, to);
        true
    }

    /// Adds the last wipe of a node before its first line, and a restart shortly before a blamed step.
    fn earlier_faults(&mut self, first: &Told) {
        let node = first.line.at.node;
        if let Some(wipe) = self.last_record(node, What::Disk(DiskState::Wiped), 0, first.place) {
            self.fault(wipe, format!("{node}'s disk is wiped"));
        }
        let is_recent = |start| first.line.at.time - self.record(start).time < self.film.patience();
        if first.line.broken
            && self.timed
            && self.last_record(node, What::Started, 0, first.place).is_some_and(is_recent)
        {
            self.restart(node, first.place);
        }
    }

    /// Adds the crash or pause of a leader that made way for the next one.
    fn leader_fails(&mut self, node: NodeId, from: usize, to: usize) {
        let leads = |place: &usize| self.film.frame(node, self.film.before(*place)).role == Role::Leader;
        if let Some(crash) = self.first_record(node, What::Crashed, from, to).filter(leads) {
            self.crash(Priority::FAULT, crash, None);
        } else if let Some(pause) = self.last_record(node, What::Paused, from, to).filter(leads) {
            self.pause(pause);
        }
    }

    /// Adds the crash or pause that keeps a node from replying at this moment, if there is one.
    pub(super) fn down(&mut self, node: NodeId, moment: Moment) {
        let until = self.film.noted(moment);
        let lasts = |begins, ends| {
            self.last_record(node, begins, 0, until)
                .filter(|place| self.first_record(node, ends, *place, until).is_none())
        };
        if let Some(crash) = lasts(What::Crashed, What::Started) {
            self.crash(Priority::FAULT, crash, None);
        } else if let Some(pause) = lasts(What::Paused, What::Resumed)
            .filter(|pause| self.first_record(node, What::Started, *pause, until).is_none())
        {
            self.pause(pause);
        }
    }

    /// Adds the last restart of a node before a position of the trace, if there is one.
    pub(super) fn restart(&mut self, node: NodeId, until: usize) {
        let crash = self.last_record(node, What::Crashed, 0, until);
        if let Some(start) = crash.and_then(|crash| self.first_record(node, What::Started, crash, until)) {
            self.tell_of(Priority::RESTART, start, "", (Topic::Start, self.starts(start)));
        }
    }

    /// Adds a fault, unless it already has a line.
    pub(super) fn fault(&mut self, place: usize, text: String) {
        if self.told.iter().all(|told| told.place != place) {
            self.tell_of(Priority::FAULT, place, "", text);
        }
    }

    pub(super) fn pause(&mut self, place: usize) {
        let Record { node, time, .. } = *self.record(place);
        let ends =
            |record: &Record| record.node == node && matches!(record.what, What::Resumed | What::Crashed);
        let end = self.records(place, usize::MAX).find(|(_, record)| ends(record));
        let length = end.map_or_else(String::new, |(_, end)| format!(" for {}", millis(end.time - time)));
        self.fault(place, format!("{node} is paused{length}"));
    }

    pub(super) fn stalled_disk(&mut self, node: NodeId, until: usize) {
        if let Some(place) = self.last_record(node, What::Disk(DiskState::Stalled), 0, until)
            && self.first_record(node, What::Disk(DiskState::Works), place, until).is_none()
        {
            self.fault(place, format!("{node}'s disk stalls"));
        }
    }

    /// Adds the last jump of a node's clock, and its rate if that is wrong.
    fn clock(&mut self, node: NodeId, until: usize) {
        let (mut jump, mut drift) = (None, None);
        for (place, record) in self.records(0, until).filter(|(_, record)| record.node == node) {
            let TraceEvent::ClockRate { parts_per_million: rate, ahead_ms } = record.event() else {
                continue;
            };
            if ahead_ms > 0 {
                jump = Some((place, format!("{node}'s clock jumps {ahead_ms}ms ahead")));
            } else {
                let percent = f64::from(rate.abs_diff(NOMINAL_RATE)) / 10_000.0;
                let way = if rate < NOMINAL_RATE { "slow" } else { "fast" };
                drift =
                    (rate != NOMINAL_RATE).then(|| (place, format!("{node}'s clock runs {percent}% {way}")));
            }
        }
        jump.into_iter().chain(drift).for_each(|(place, text)| self.fault(place, text));
    }

    /// Adds a crash with its cause, and with what the node `loses` if the caller knows.
    pub(super) fn crash(&mut self, priority: Priority, place: usize, loses: Option<&str>) {
        let Record { node, step, .. } = *self.record(place);
        let has = |what| self.film.tape().of_step(step).any(|(_, record)| record.what == what);
        let crashes = match (has(What::Halted), has(What::Failed)) {
            (true, true) => format!("{node}'s disk write fails; {node} crashes"),
            (true, false) => format!("{node} halts"),
            (false, _) if self.is_recovery_crash(place) => {
                let role = if self.was_leader(place) { " while leader" } else { "" };
                format!("{node} is crashed by the recovery check{role}")
            }
            (false, _) => format!("{node} crashes"),
        };
        let effect = match loses {
            Some(what) => format!(" and loses {what}"),
            None if has(What::Torn) => " during a write, leaving a torn record on disk".to_owned(),
            None => self.unsynced(place),
        };
        self.tell_of(priority, place, "", (Topic::Crash, crashes + &effect));
    }

    /// What a crash did to the unsynced writes, for the end of a sentence. Empty if none was lost.
    pub(super) fn unsynced(&self, crash: usize) -> String {
        let record = self.record(crash);
        let TraceEvent::Crashed { survived, lost: lost @ 1.. } = record.event() else { return String::new() };
        let all = survived + lost;
        let own = self.records(0, crash).rev().filter(|(_, other)| other.node == record.node);
        let writes = own.filter_map(|(place, _)| self.write(place)).take(all.min(MAX_WRITES) as usize);
        let mut writes: Vec<String> = writes.collect();
        writes.reverse();
        let text = match survived {
            0 => format!(" and loses {}", count(lost.into(), "unsynced write", "unsynced writes")),
            _ => format!(" and loses {lost} of {all} separate unsynced writes"),
        };
        // If all writes are lost, the restart shows what is missing, except for named values.
        let is_listed = survived > 0 || writes.iter().any(|write| write.contains('`'));
        if !is_listed || all > MAX_WRITES {
            text
        } else if survived == 0 || !self.film.keeps_write_order {
            format!("{text} ({})", list(writes))
        } else {
            let (kept, lost) = writes.split_at(writes.len().min(survived as usize));
            format!("{text} (kept: {}; lost: {})", list(kept), list(lost))
        }
    }

    /// What the record at this position writes to disk, if anything.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these records are writes")]
    fn write(&self, place: usize) -> Option<String> {
        let main = match self.record(place).event() {
            TraceEvent::Wrote { from: None, term: 0, .. } => None,
            TraceEvent::Wrote { from: None, term, .. } => Some(format!("term {term}")),
            TraceEvent::Wrote { from: Some(from), entries: 0, .. } => {
                Some(format!("truncation from index {from}"))
            }
            TraceEvent::Wrote { from: Some(from), entries: count, .. } => {
                Some(entries(from.into(), Index::from(from) + Index::from(count) - 1))
            }
            TraceEvent::WroteSnapshot { last_index, .. } => Some(format!("snapshot at index {last_index}")),
            _ => return None,
        };
        let parts: Vec<String> = main.into_iter().chain(self.named_values(place)).collect();
        Some(if parts.is_empty() { "metadata".to_owned() } else { parts.join(" + ") })
    }

    /// The named values that the write at this position changes. The simulator logs each one before the write.
    fn named_values(&self, write: usize) -> Vec<String> {
        let node = self.record(write).node;
        let is_write =
            |record: &Record| matches!(record.what, What::Wrote | What::WroteSnapshot | What::Started);
        let previous = self.records(0, write).rfind(|(_, record)| record.node == node && is_write(record));
        let staged = previous.map_or(0, |(place, _)| place)..write;
        let lines =
            self.film.log().lines().filter(|line| line.at.node == node && staged.contains(&line.record));
        let changes = lines.filter_map(|line| line.text.strip_prefix("disk: next record "));
        let names = changes.filter_map(|change| match change.strip_prefix("deletes ") {
            Some(name) => Some(format!("deletion of `{name}`")),
            None => Some(format!("value `{}`", change.strip_prefix("stores ")?.split_once(" = ")?.0)),
        });
        names.collect()
    }

    /// The start of a sentence about a process that starts, such as `n1 restarts in term 2`.
    pub(super) fn starts(&self, place: usize) -> String {
        let Record { node, term, .. } = *self.record(place);
        let again = if self.first_record(node, What::Started, 0, place).is_some() { "re" } else { "" };
        format!("{node} {again}starts in term {term}")
    }
}
