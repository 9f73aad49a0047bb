//! Adds the crashes, restarts, pauses, disk faults and clock faults that affected the steps of an explanation.

use crate::recording::Moment;
use crate::why::explainer::{Explainer, RankedLine, Topic};
use crate::why::format::{format_millis, format_range, join_list, pluralize};
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// A crash lists its unsynced writes if there are at most this many.
const MAX_LISTED_WRITES: u32 = 4;

/// The rate of a correct clock, in parts per million.
const NOMINAL_RATE: u32 = 1_000_000;

impl Explainer<'_> {
    /// Adds the faults of each node that has one of these lines, which are in time order.
    pub(super) fn add_node_faults(&mut self, lines: &[RankedLine]) {
        let Some(end) = lines.last().map(|ranked| ranked.pos) else { return };
        for node in self.node_ids() {
            let is_on_node = |ranked: &&RankedLine| {
                ranked.line.at.node == node && self.record(ranked.pos).what != RecordKind::Settling
            };
            let positions: Vec<usize> = lines.iter().filter(is_on_node).map(|ranked| ranked.pos).collect();
            let earliest = lines.iter().find(is_on_node);
            earliest.into_iter().for_each(|ranked| self.add_earlier_faults(ranked));
            positions.windows(2).for_each(|pair| self.add_faults_between(node, pair[0], pair[1]));
            if let (Some(&first), Some(&last)) = (positions.first(), positions.last()) {
                if self.record(first).what == RecordKind::Started {
                    self.add_faults_between(node, 0, first);
                }
                let next_election =
                    lines.iter().find(|ranked| ranked.pos > last && ranked.topic == Topic::Election);
                next_election.into_iter().for_each(|ranked| self.add_leader_failure(node, last, ranked.pos));
                self.add_disk_stall(node, last);
            }
            if self.depends_on_clocks {
                self.add_clock_faults(node, end);
            }
        }
    }

    /// Adds the last fault of each kind that a node suffered between two of its lines.
    fn add_faults_between(&mut self, node: NodeId, from: usize, to: usize) {
        if let Some(crash) = self.last_record(node, RecordKind::Crashed, from, to)
            && let Some(start) = self.first_record(node, RecordKind::Started, crash, to + 1)
        {
            self.add_crash(Priority::FAULT, crash, None);
            self.add_line(Priority::FAULT, start, "", (Topic::Start, self.describe_start(start)));
        } else if let Some(pause) = self.last_record(node, RecordKind::Paused, from, to) {
            self.add_pause(pause);
        }
        for (state, label) in [(DiskState::Wiped, "wiped"), (DiskState::Damaged, "corrupted")] {
            let pos = self.last_record(node, RecordKind::Disk(state), from, to);
            pos.into_iter().for_each(|pos| self.add_fault(pos, format!("{node}'s disk is {label}")));
        }
    }

    /// Reports a wipe of a node's disk within a trace range, and returns true if there was one. The
    /// node is not to blame for the durable state that it loses.
    pub(super) fn report_disk_wipe(
        &mut self,
        node: NodeId,
        from: usize,
        to: usize,
        lost_state: &str,
    ) -> bool {
        let Some(wipe) = self.last_record(node, RecordKind::Disk(DiskState::Wiped), from, to) else {
            return false;
        };
        let text = format!(
            "{node}'s disk is wiped, including {lost_state}; Raft assumes that durable state survives"
        );
        if !self.report_replaced_disk(node, wipe) {
            self.add_line(Priority::DISK_LOSS, wipe, "", (Topic::Crash, text));
        }
        self.add_restart(node, to);
        true
    }

    /// Adds the last wipe of a node before its first line, and a restart shortly before a blamed step.
    fn add_earlier_faults(&mut self, first: &RankedLine) {
        let node = first.line.at.node;
        if let Some(wipe) = self.last_record(node, RecordKind::Disk(DiskState::Wiped), 0, first.pos) {
            self.add_fault(wipe, format!("{node}'s disk is wiped"));
        }
        let is_recent =
            |start| first.line.at.time - self.record(start).time < self.recording.election_timeout_min();
        if first.line.broken
            && self.depends_on_clocks
            && self.last_record(node, RecordKind::Started, 0, first.pos).is_some_and(is_recent)
        {
            self.add_restart(node, first.pos);
        }
    }

    /// Adds the crash or pause of a leader that preceded the next election.
    fn add_leader_failure(&mut self, node: NodeId, from: usize, to: usize) {
        let is_leader =
            |pos: &usize| self.recording.state(node, self.recording.moment_before(*pos)).role == Role::Leader;
        if let Some(crash) = self.first_record(node, RecordKind::Crashed, from, to).filter(is_leader) {
            self.add_crash(Priority::FAULT, crash, None);
        } else if let Some(pause) = self.last_record(node, RecordKind::Paused, from, to).filter(is_leader) {
            self.add_pause(pause);
        }
    }

    /// Adds the crash or pause that keeps a node from replying at this moment, if there is one.
    pub(super) fn add_outage(&mut self, node: NodeId, moment: Moment) {
        let until = self.recording.trace_len(moment);
        let ongoing = |start_kind, end_kind| {
            self.last_record(node, start_kind, 0, until)
                .filter(|pos| self.first_record(node, end_kind, *pos, until).is_none())
        };
        if let Some(crash) = ongoing(RecordKind::Crashed, RecordKind::Started) {
            self.add_crash(Priority::FAULT, crash, None);
        } else if let Some(pause) = ongoing(RecordKind::Paused, RecordKind::Resumed)
            .filter(|pause| self.first_record(node, RecordKind::Started, *pause, until).is_none())
        {
            self.add_pause(pause);
        }
    }

    /// Adds the last restart of a node before a position of the trace, if there is one.
    pub(super) fn add_restart(&mut self, node: NodeId, until: usize) {
        let crash = self.last_record(node, RecordKind::Crashed, 0, until);
        if let Some(start) =
            crash.and_then(|crash| self.first_record(node, RecordKind::Started, crash, until))
        {
            self.add_line(Priority::RESTART, start, "", (Topic::Start, self.describe_start(start)));
        }
    }

    /// Adds a fault, unless it already has a line.
    pub(super) fn add_fault(&mut self, pos: usize, text: String) {
        if self.lines.iter().all(|ranked| ranked.pos != pos) {
            self.add_line(Priority::FAULT, pos, "", text);
        }
    }

    pub(super) fn add_pause(&mut self, pos: usize) {
        let Record { node, time, .. } = *self.record(pos);
        let ends_pause = |record: &Record| {
            record.node == node && matches!(record.what, RecordKind::Resumed | RecordKind::Crashed)
        };
        let end = self.records(pos, usize::MAX).find(|(_, record)| ends_pause(record));
        let duration =
            end.map_or_else(String::new, |(_, end)| format!(" for {}", format_millis(end.time - time)));
        self.add_fault(pos, format!("{node} is paused{duration}"));
    }

    pub(super) fn add_disk_stall(&mut self, node: NodeId, until: usize) {
        if let Some(pos) = self.last_record(node, RecordKind::Disk(DiskState::Stalled), 0, until)
            && self.first_record(node, RecordKind::Disk(DiskState::Works), pos, until).is_none()
        {
            self.add_fault(pos, format!("{node}'s disk stalls"));
        }
    }

    /// Adds the last jump of a node's clock, and its rate if that is wrong.
    fn add_clock_faults(&mut self, node: NodeId, until: usize) {
        let (mut jump, mut drift) = (None, None);
        for (pos, record) in self.records(0, until).filter(|(_, record)| record.node == node) {
            let TraceEvent::ClockRate { parts_per_million: rate, ahead_ms } = record.event() else {
                continue;
            };
            if ahead_ms > 0 {
                jump = Some((pos, format!("{node}'s clock jumps {ahead_ms}ms ahead")));
            } else {
                let percent = f64::from(rate.abs_diff(NOMINAL_RATE)) / 10_000.0;
                let direction = if rate < NOMINAL_RATE { "slow" } else { "fast" };
                drift = (rate != NOMINAL_RATE)
                    .then(|| (pos, format!("{node}'s clock runs {percent}% {direction}")));
            }
        }
        jump.into_iter().chain(drift).for_each(|(pos, text)| self.add_fault(pos, text));
    }

    /// Adds a crash with its cause and, if the caller knows it, the state that the node lost.
    pub(super) fn add_crash(&mut self, priority: Priority, pos: usize, lost_state: Option<&str>) {
        let Record { node, step, .. } = *self.record(pos);
        let step_has =
            |kind| self.recording.trace().step_records(step).any(|(_, record)| record.what == kind);
        let cause = match (step_has(RecordKind::Halted), step_has(RecordKind::Failed)) {
            (true, true) => format!("{node}'s disk write fails; {node} crashes"),
            (true, false) => format!("{node} halts"),
            (false, _) if self.is_recovery_crash(pos) => {
                let role = if self.was_leader(pos) { " while leader" } else { "" };
                format!("{node} is crashed by the recovery check{role}")
            }
            (false, _) => format!("{node} crashes"),
        };
        let effect = match lost_state {
            Some(lost) => format!(" and loses {lost}"),
            None if step_has(RecordKind::Torn) => " during a write, leaving a torn record on disk".to_owned(),
            None => self.describe_lost_writes(pos),
        };
        self.add_line(priority, pos, "", (Topic::Crash, cause + &effect));
    }

    /// What a crash did to the unsynced writes, for the end of a sentence. Empty if none was lost.
    pub(super) fn describe_lost_writes(&self, crash: usize) -> String {
        let record = self.record(crash);
        let TraceEvent::Crashed { survived, lost: lost @ 1.. } = record.event() else { return String::new() };
        let total = survived + lost;
        let node_records = self.records(0, crash).rev().filter(|(_, other)| other.node == record.node);
        let writes = node_records
            .filter_map(|(pos, _)| self.describe_write(pos))
            .take(total.min(MAX_LISTED_WRITES) as usize);
        let mut writes: Vec<String> = writes.collect();
        writes.reverse();
        let text = match survived {
            0 => format!(" and loses {}", pluralize(lost.into(), "unsynced write", "unsynced writes")),
            _ => format!(" and loses {lost} of {total} separate unsynced writes"),
        };
        // If all writes are lost, the restart shows what is missing, except for named values.
        let is_listed = survived > 0 || writes.iter().any(|write| write.contains('`'));
        if !is_listed || total > MAX_LISTED_WRITES {
            text
        } else if survived == 0 || !self.recording.keeps_write_order {
            format!("{text} ({})", join_list(writes))
        } else {
            let (kept, lost) = writes.split_at(writes.len().min(survived as usize));
            format!("{text} (kept: {}; lost: {})", join_list(kept), join_list(lost))
        }
    }

    /// What the record at this position writes to disk, if anything.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these records are writes")]
    fn describe_write(&self, pos: usize) -> Option<String> {
        let main = match self.record(pos).event() {
            TraceEvent::Wrote { from: None, term: 0, .. } => None,
            TraceEvent::Wrote { from: None, term, .. } => Some(format!("term {term}")),
            TraceEvent::Wrote { from: Some(from), entries: 0, .. } => {
                Some(format!("truncation from index {from}"))
            }
            TraceEvent::Wrote { from: Some(from), entries: count, .. } => {
                Some(format_range(from.into(), Index::from(from) + Index::from(count) - 1))
            }
            TraceEvent::WroteSnapshot { last_index, .. } => Some(format!("snapshot at index {last_index}")),
            _ => return None,
        };
        let parts: Vec<String> = main.into_iter().chain(self.named_values(pos)).collect();
        Some(if parts.is_empty() { "metadata".to_owned() } else { parts.join(" + ") })
    }

    /// The named values that the write at this position changes. The simulator logs each one before the write.
    fn named_values(&self, write_pos: usize) -> Vec<String> {
        let node = self.record(write_pos).node;
        let is_write = |record: &Record| {
            matches!(record.what, RecordKind::Wrote | RecordKind::WroteSnapshot | RecordKind::Started)
        };
        let previous =
            self.records(0, write_pos).rfind(|(_, record)| record.node == node && is_write(record));
        let staged = previous.map_or(0, |(pos, _)| pos)..write_pos;
        let lines =
            self.recording.log().lines().filter(|line| line.at.node == node && staged.contains(&line.record));
        let changes = lines.filter_map(|line| line.text.strip_prefix("disk: next record "));
        let names = changes.filter_map(|change| match change.strip_prefix("deletes ") {
            Some(name) => Some(format!("deletion of `{name}`")),
            None => Some(format!("value `{}`", change.strip_prefix("stores ")?.split_once(" = ")?.0)),
        });
        names.collect()
    }

    /// The start of a sentence about a process that starts, such as `n1 restarts in term 2`.
    pub(super) fn describe_start(&self, pos: usize) -> String {
        let Record { node, term, .. } = *self.record(pos);
        let prefix = if self.first_record(node, RecordKind::Started, 0, pos).is_some() { "re" } else { "" };
        format!("{node} {prefix}starts in term {term}")
    }
}
