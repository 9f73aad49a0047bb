//! Adds the crashes, restarts, pauses, disk faults and clock faults that affected the steps of an explanation.

use crate::recording::FrameIndex;
use crate::text::pluralize;
use crate::why::explainer::{Explainer, LineTopic, RankedLine};
use crate::why::format::{NANOS_PER_MILLI, format_entry_range, format_millis, join_list};
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_scenario::text::on_release;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::{FaultEffect, StagedValue};

/// The explanation line for a crash lists the individual unsynced writes only if there are at most
/// this many.
const MAX_LISTED_WRITES: u32 = 4;

/// The rate of a correct clock, in parts per million.
const NOMINAL_CLOCK_RATE_PPM: u32 = 1_000_000;

impl Explainer<'_> {
    /// For each node that appears in `lines`, adds explanation lines for the faults that affected the
    /// node. `lines` must be in time order.
    pub(super) fn add_node_fault_lines(&mut self, lines: &[RankedLine]) {
        let Some(last_line_pos) = lines.last().map(|ranked_line| ranked_line.trace_pos) else { return };
        for node in self.node_ids() {
            let is_line_about_node = |ranked_line: &&RankedLine| {
                ranked_line.line.at.node == node
                    && self.record_at(ranked_line.trace_pos).what != RecordKind::Settling
            };
            let line_positions: Vec<usize> =
                lines.iter().filter(is_line_about_node).map(|ranked_line| ranked_line.trace_pos).collect();
            let earliest_line = lines.iter().find(is_line_about_node);
            earliest_line.into_iter().for_each(|ranked_line| self.add_earlier_fault_lines(ranked_line));
            line_positions.windows(2).for_each(|adjacent_positions| {
                self.add_fault_lines_between(node, adjacent_positions[0], adjacent_positions[1])
            });
            if let (Some(&first_pos), Some(&last_pos)) = (line_positions.first(), line_positions.last()) {
                if self.record_at(first_pos).what == RecordKind::Started {
                    self.add_fault_lines_between(node, 0, first_pos);
                }
                let next_election = lines.iter().find(|ranked_line| {
                    ranked_line.trace_pos > last_pos && ranked_line.topic == LineTopic::Election
                });
                next_election.into_iter().for_each(|ranked_line| {
                    self.add_leader_failure_line(node, last_pos, ranked_line.trace_pos)
                });
                self.add_disk_stall_line(node, last_pos);
            }
            if self.depends_on_clocks {
                self.add_clock_fault_lines(node, last_line_pos);
            }
        }
    }

    /// Adds explanation lines for `node`'s last crash or pause, last disk wipe and last disk corruption
    /// between two trace positions.
    fn add_fault_lines_between(&mut self, node: NodeId, from_pos: usize, to_pos: usize) {
        if let Some(crash_pos) = self.last_record_pos(node, RecordKind::Crashed, from_pos, to_pos)
            && let Some(start_pos) = self.first_record_pos(node, RecordKind::Started, crash_pos, to_pos + 1)
        {
            self.add_crash_line(Priority::NODE_FAULT, crash_pos, None);
            self.add_line(
                Priority::NODE_FAULT,
                start_pos,
                "",
                (LineTopic::StepStart, self.describe_startup(start_pos)),
            );
        } else if let Some(pause_pos) = self.last_record_pos(node, RecordKind::Paused, from_pos, to_pos) {
            self.add_pause_line(pause_pos);
        }
        if let Some(pos) = self.last_record_pos(node, RecordKind::Disk(DiskState::Wiped), from_pos, to_pos) {
            self.add_fault_line(pos, format!("{node}'s disk is {}", self.describe_disk_loss(pos)));
        }
        if let Some(pos) = self.last_record_pos(node, RecordKind::Disk(DiskState::Damaged), from_pos, to_pos)
        {
            self.add_fault_line(pos, format!("{node}'s disk is corrupted"));
        }
    }

    /// If `node`'s disk was wiped between two trace positions, adds the wipe to the explanation and
    /// returns true. A node is not at fault for durable state that a wipe destroys.
    pub(super) fn report_disk_wipe(
        &mut self,
        node: NodeId,
        from_pos: usize,
        to_pos: usize,
        lost_state_text: &str,
    ) -> bool {
        let Some(wipe_pos) = self.last_record_pos(node, RecordKind::Disk(DiskState::Wiped), from_pos, to_pos)
        else {
            return false;
        };
        let is_restore = matches!(self.record_at(wipe_pos).event(), TraceEvent::BackupRestored { .. });
        let loss = if is_restore { "restored from a backup, losing" } else { "wiped, including" };
        let text =
            format!("{node}'s disk is {loss} {lost_state_text}; Raft assumes that durable state survives");
        if is_restore || !self.report_replaced_disk(node, wipe_pos) {
            self.add_line(Priority::LOST_NODE_STATE, wipe_pos, "", (LineTopic::Crash, text));
        }
        self.add_restart_line(node, to_pos);
        true
    }

    /// Adds to the explanation the faults that hit a node before the explanation first mentions it: its
    /// last disk wipe and, if timing matters and that first mention blames the node, a restart less
    /// than an election timeout earlier.
    fn add_earlier_fault_lines(&mut self, first_line: &RankedLine) {
        let node = first_line.line.at.node;
        if let Some(wipe_pos) =
            self.last_record_pos(node, RecordKind::Disk(DiskState::Wiped), 0, first_line.trace_pos)
        {
            self.add_fault_line(wipe_pos, format!("{node}'s disk is {}", self.describe_disk_loss(wipe_pos)));
        }
        let is_recent = |start_pos| {
            first_line.line.at.time - self.record_at(start_pos).time < self.recording.election_timeout_min()
        };
        if first_line.line.broken
            && self.depends_on_clocks
            && self.last_record_pos(node, RecordKind::Started, 0, first_line.trace_pos).is_some_and(is_recent)
        {
            self.add_restart_line(node, first_line.trace_pos);
        }
    }

    /// Adds an explanation line if `node` crashed or was paused while leader between two trace
    /// positions. Such a fault explains the election that follows.
    fn add_leader_failure_line(&mut self, node: NodeId, from_pos: usize, to_pos: usize) {
        let is_leader =
            |pos: &usize| self.recording.state(node, self.recording.frame_before(*pos)).role == Role::Leader;
        if let Some(crash_pos) =
            self.first_record_pos(node, RecordKind::Crashed, from_pos, to_pos).filter(is_leader)
        {
            self.add_crash_line(Priority::NODE_FAULT, crash_pos, None);
        } else if let Some(pause_pos) =
            self.last_record_pos(node, RecordKind::Paused, from_pos, to_pos).filter(is_leader)
        {
            self.add_pause_line(pause_pos);
        }
    }

    /// Adds an explanation line for the crash or pause, if any, that keeps `node` from replying at
    /// `frame`.
    pub(super) fn add_node_outage_line(&mut self, node: NodeId, frame: FrameIndex) {
        let end_pos = self.recording.trace_len(frame);
        let ongoing_fault_pos = |start_kind, end_kind| {
            self.last_record_pos(node, start_kind, 0, end_pos)
                .filter(|pos| self.first_record_pos(node, end_kind, *pos, end_pos).is_none())
        };
        if let Some(crash_pos) = ongoing_fault_pos(RecordKind::Crashed, RecordKind::Started) {
            self.add_crash_line(Priority::NODE_FAULT, crash_pos, None);
        } else if let Some(pause_pos) =
            ongoing_fault_pos(RecordKind::Paused, RecordKind::Resumed).filter(|pause_pos| {
                self.first_record_pos(node, RecordKind::Started, *pause_pos, end_pos).is_none()
            })
        {
            self.add_pause_line(pause_pos);
        }
    }

    /// Adds an explanation line for `node`'s last restart before trace position `end_pos`, if there is
    /// one.
    pub(super) fn add_restart_line(&mut self, node: NodeId, end_pos: usize) {
        let crash_pos = self.last_record_pos(node, RecordKind::Crashed, 0, end_pos);
        if let Some(start_pos) = crash_pos
            .and_then(|crash_pos| self.first_record_pos(node, RecordKind::Started, crash_pos, end_pos))
        {
            self.add_line(
                Priority::NODE_RESTART,
                start_pos,
                "",
                (LineTopic::StepStart, self.describe_startup(start_pos)),
            );
        }
    }

    /// Adds an explanation line for the fault at trace position `pos`, unless a line for that position
    /// exists.
    pub(super) fn add_fault_line(&mut self, pos: usize, text: String) {
        if self.lines.iter().all(|ranked_line| ranked_line.trace_pos != pos) {
            self.add_line(Priority::NODE_FAULT, pos, "", text);
        }
    }

    pub(super) fn add_pause_line(&mut self, pos: usize) {
        let Record { node, time, .. } = *self.record_at(pos);
        let ends_pause = |record: &Record| {
            record.node == node && matches!(record.what, RecordKind::Resumed | RecordKind::Crashed)
        };
        let pause_end = self.records(pos, usize::MAX).find(|(_, record)| ends_pause(record));
        let duration_clause = pause_end.map_or_else(String::new, |(_, end_record)| {
            format!(" for {}", format_millis(end_record.time - time))
        });
        self.add_fault_line(pos, format!("{node} is paused{duration_clause}"));
    }

    pub(super) fn add_disk_stall_line(&mut self, node: NodeId, end_pos: usize) {
        if let Some(pos) = self.last_record_pos(node, RecordKind::Disk(DiskState::Stalled), 0, end_pos)
            && self.first_record_pos(node, RecordKind::Disk(DiskState::Works), pos, end_pos).is_none()
        {
            self.add_fault_line(pos, format!("{node}'s disk stalls"));
        }
    }

    /// Adds explanation lines for the last jump of `node`'s clock, and for the clock's drift if it runs
    /// fast or slow.
    fn add_clock_fault_lines(&mut self, node: NodeId, end_pos: usize) {
        let (mut last_clock_jump, mut last_clock_drift) = (None, None);
        for (pos, record) in self.records(0, end_pos).filter(|(_, record)| record.node == node) {
            let TraceEvent::ClockRate { parts_per_million: rate_ppm, ahead_ms } = record.event() else {
                continue;
            };
            if ahead_ms > 0 {
                let jump = format_millis(u64::from(ahead_ms) * NANOS_PER_MILLI);
                last_clock_jump = Some((pos, format!("{node}'s clock jumps {jump} ahead")));
            } else {
                let drift_percent = f64::from(rate_ppm.abs_diff(NOMINAL_CLOCK_RATE_PPM)) / 10_000.0;
                let direction = if rate_ppm < NOMINAL_CLOCK_RATE_PPM { "slow" } else { "fast" };
                last_clock_drift = (rate_ppm != NOMINAL_CLOCK_RATE_PPM)
                    .then(|| (pos, format!("{node}'s clock runs {drift_percent}% {direction}")));
            }
        }
        last_clock_jump
            .into_iter()
            .chain(last_clock_drift)
            .for_each(|(pos, text)| self.add_fault_line(pos, text));
    }

    /// Adds an explanation line for the crash at trace position `pos`, with the cause of the crash.
    /// `lost_state_text` names the state that the node lost, if the caller knows.
    pub(super) fn add_crash_line(&mut self, priority: Priority, pos: usize, lost_state_text: Option<&str>) {
        let Record { node, step, .. } = *self.record_at(pos);
        let step_has_record =
            |kind| self.recording.trace().step_records(step).any(|(_, record)| record.what == kind);
        let cause_text = match (step_has_record(RecordKind::Halted), step_has_record(RecordKind::Failed)) {
            (true, true) => format!("{node}'s disk write fails; {node} crashes"),
            (true, false) => format!("{node} halts"),
            (false, _) if self.is_recovery_check_crash(pos) => {
                let role_clause = if self.was_leader_at_crash(pos) { " while leader" } else { "" };
                format!("{node} is crashed by the recovery check{role_clause}")
            }
            (false, _) => format!("{node} {}", self.describe_exit(pos)),
        };
        let partial_write_clause = self.describe_partial_write(pos);
        let data_loss_clause = match lost_state_text {
            Some(lost_text) => format!(" and loses {lost_text}{}", partial_write_clause.unwrap_or_default()),
            None if partial_write_clause.is_none() && step_has_record(RecordKind::Torn) => {
                " during a write, leaving a torn record on disk".to_owned()
            }
            None => self.describe_lost_writes(pos),
        };
        self.add_line(priority, pos, "", (LineTopic::Crash, cause_text + &data_loss_clause));
    }

    /// Names the fault behind the crash record at `pos`, which `kill` and `stop` leave too.
    fn describe_exit(&self, pos: usize) -> &'static str {
        let Record { node, time, .. } = *self.record_at(pos);
        // A restart at the same instant ends one period, and the next may begin then.
        let mut causes = self.recording.periods.faults.iter().filter(|fault| {
            fault.nodes == node.bit()
                && (fault.start..=fault.end).contains(&time)
                && matches!(fault.effect, FaultEffect::Crash | FaultEffect::Kill | FaultEffect::Stop)
        });
        match causes.next_back().map(|fault| &fault.effect) {
            Some(FaultEffect::Kill) => "is killed",
            Some(FaultEffect::Stop) => "is stopped",
            _ => "crashes",
        }
    }

    /// Returns a clause such as ` and loses 2 unsynced writes` for the crash at trace position `crash_pos`.
    /// Returns an empty string if the crash lost no write.
    pub(super) fn describe_lost_writes(&self, crash_pos: usize) -> String {
        if let Some(partial_write_clause) = self.describe_partial_write(crash_pos) {
            return partial_write_clause;
        }
        let record = self.record_at(crash_pos);
        let TraceEvent::Crashed { survived: kept_write_count, lost: lost_write_count @ 1.. } = record.event()
        else {
            return String::new();
        };
        let unsynced_count = kept_write_count + lost_write_count;
        let node_records =
            self.records(0, crash_pos).rev().filter(|(_, other_record)| other_record.node == record.node);
        let writes = node_records
            .filter_map(|(pos, _)| Some((pos, self.describe_write(pos)?)))
            .take(unsynced_count.min(MAX_LISTED_WRITES) as usize);
        let (write_positions, mut write_texts): (Vec<usize>, Vec<String>) = writes.unzip();
        write_texts.reverse();
        let text = match kept_write_count {
            0 => format!(" and loses {}", pluralize(lost_write_count, "unsynced write")),
            _ => format!(" and loses {lost_write_count} of {unsynced_count} separate unsynced writes"),
        };
        // If the crash lost every unsynced write, the explanation line for the restart already shows
        // the missing term and entries. List the lost writes then only if they include a metadata key.
        let should_list_writes = kept_write_count > 0
            || write_positions.iter().any(|&pos| !self.describe_metadata_changes(pos).is_empty());
        if !should_list_writes || unsynced_count > MAX_LISTED_WRITES {
            text
        } else if kept_write_count == 0 || !self.recording.crash_keeps_write_order {
            format!("{text} ({})", join_list(write_texts))
        } else {
            let (kept_writes, lost_writes) =
                write_texts.split_at(write_texts.len().min(kept_write_count as usize));
            format!("{text} (kept: {}; lost: {})", join_list(kept_writes), join_list(lost_writes))
        }
    }

    /// Describes the data that the trace record at position `pos` writes to disk. Returns `None` if the
    /// record is not a write.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these records are writes")]
    pub(super) fn describe_write(&self, pos: usize) -> Option<String> {
        let raft_state_text = match self.record_at(pos).event() {
            TraceEvent::Wrote { from: None, .. } => self.written_term(pos).map(|term| format!("term {term}")),
            TraceEvent::Wrote { from: Some(first_index), entries: 0, .. } => {
                Some(format!("truncation from index {first_index}"))
            }
            TraceEvent::Wrote { from: Some(first_index), entries: entry_count, .. } => {
                Some(format_entry_range(
                    first_index.into(),
                    Index::from(first_index) + Index::from(entry_count) - 1,
                ))
            }
            TraceEvent::WroteSnapshot { last_index, .. } => Some(format!("snapshot at index {last_index}")),
            _ => return None,
        };
        let written_parts: Vec<String> =
            raft_state_text.into_iter().chain(self.describe_metadata_changes(pos)).collect();
        Some(if written_parts.is_empty() { "metadata".to_owned() } else { written_parts.join(" + ") })
    }

    /// Describes the metadata keys that the disk write at trace position `write_pos` stores or deletes.
    fn describe_metadata_changes(&self, write_pos: usize) -> Vec<String> {
        let node = self.record_at(write_pos).node;
        let is_write = |record: &Record| {
            matches!(record.what, RecordKind::Wrote | RecordKind::WroteSnapshot | RecordKind::Started)
        };
        let previous_write =
            self.records(0, write_pos).rfind(|(_, record)| record.node == node && is_write(record));
        let positions_since_last_write = previous_write.map_or(0, |(pos, _)| pos)..write_pos;
        let log_lines = self
            .recording
            .log()
            .lines()
            .filter(|line| line.at.node == node && positions_since_last_write.contains(&line.record));
        let change_texts =
            log_lines.filter_map(|line| line.staged_value.as_ref()).map(|change| match change {
                StagedValue::Stored(name) => format!("value `{name}`"),
                StagedValue::Deleted(name) => format!("deletion of `{name}`"),
            });
        change_texts.collect()
    }

    /// Describes the process startup at trace position `pos`, such as `n1 restarts in term 2`.
    pub(super) fn describe_startup(&self, pos: usize) -> String {
        let Record { node, term, .. } = *self.record_at(pos);
        let restart_prefix = if self.record_at(pos).time > 0
            || self.first_record_pos(node, RecordKind::Started, 0, pos).is_some()
        {
            "re"
        } else {
            ""
        };
        let TraceEvent::Started { release, .. } = self.record_at(pos).event() else {
            unreachable!("{node} does not start at position {pos}")
        };
        format!("{node} {restart_prefix}starts{} in term {term}", on_release(release))
    }
}
