//! Explains the recovery phase at the end of a run. In this phase the simulator stops injecting
//! faults, and then runs a recovery check: it crashes nodes on purpose to verify that the cluster
//! recovers.

use crate::why::explainer::Explainer;
use crate::why::format::{format_millis, join_list};
use crate::why::priority::Priority;
use whitewater_check::finding::Stall;
use whitewater_check::observe::Role;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Returns the trace position at which fault injection ended and the recovery phase began.
    pub(in crate::why) fn recovery_phase_start(&self) -> Option<usize> {
        self.records(0, usize::MAX)
            .rfind(|(_, record)| record.what == RecordKind::Settling)
            .map(|(pos, _)| pos)
    }

    /// Adds an explanation line for the end of fault injection. The line lists the nodes that are
    /// running once the simulator has restarted crashed nodes.
    pub(in crate::why) fn add_recovery_start_line(&mut self, start_pos: usize) {
        let time = self.record_at(start_pos).time;
        let end_pos = self.recording.trace().records().partition_point(|record| record.time <= time);
        let last_pos = |node, kind| self.last_record_pos(node, kind, 0, end_pos);
        let running_nodes = self
            .node_ids()
            .filter(|node| last_pos(*node, RecordKind::Started) > last_pos(*node, RecordKind::Crashed))
            .filter(|node| {
                last_pos(*node, RecordKind::Paused)
                    < last_pos(*node, RecordKind::Resumed).max(last_pos(*node, RecordKind::Started))
            });
        let restarted_nodes = Vec::from_iter(
            self.node_ids().filter(|node| last_pos(*node, RecordKind::Started) > Some(start_pos)),
        );
        let restarts = if restarted_nodes.is_empty() {
            String::new()
        } else {
            format!("; the simulator has restarted {}", join_list(restarted_nodes))
        };
        // Each stage of the recovery check has a time limit of its own.
        let stall = self.verdict.stalled.as_ref().filter(|stall| stall.stall() == Some(Stall::Recovery));
        let clock = stall.filter(|stall| stall.at.time > time).map_or_else(String::new, |stall| {
            format!("; the time limit counts from {}", format_millis(stall.at.time))
        });
        self.add_line(
            Priority::FAULT_INJECTION_END,
            start_pos,
            "§5.6",
            format!("fault injection ends (running: {}){restarts}{clock}", join_list(running_nodes)),
        );
    }

    /// Returns true if the simulator caused the crash at trace position `crash_pos` on purpose, to check
    /// recovery after fault injection ended.
    pub(in crate::why) fn is_recovery_check_crash(&self, crash_pos: usize) -> bool {
        let Record { node, step, time, .. } = *self.record_at(crash_pos);
        if self.recovery_phase_start().is_none_or(|start_pos| crash_pos < start_pos) {
            return false;
        }
        let step_records = || {
            self.recording
                .trace()
                .step_records(step)
                .filter(|(pos, record)| *pos < crash_pos && record.node == node)
        };
        let has_halted = step_records().any(|(_, record)| record.what == RecordKind::Halted);
        // The scenario can also cause a crash in the recovery phase, by arming it to fire on a node's
        // next write or message. Such a crash interrupts a running step, whereas a crash that checks
        // recovery does not.
        let was_step_finished =
            self.recording.frames()[self.recording.step_end(step, node)].ended == Some((step, node));
        let was_step_waiting = step_records()
            .last()
            .is_some_and(|(_, record)| record.time < time || record.what == RecordKind::Syncing);
        !has_halted && (was_step_finished || was_step_waiting)
    }

    /// Returns the trace positions of the crashes that the simulator caused to check recovery after
    /// fault injection ended.
    fn recovery_check_crashes(&self) -> Vec<usize> {
        let recovery_records = self.records(self.recovery_phase_start().unwrap_or(usize::MAX), usize::MAX);
        let crash_positions =
            recovery_records.filter(|(_, record)| record.what == RecordKind::Crashed).map(|(pos, _)| pos);
        crash_positions.filter(|crash_pos| self.is_recovery_check_crash(*crash_pos)).collect()
    }

    /// Returns true if the node that crashes at trace position `crash_pos` was leader at the time.
    pub(in crate::why) fn was_leader_at_crash(&self, crash_pos: usize) -> bool {
        let node = self.record_at(crash_pos).node;
        let changes_role =
            |record: &Record| matches!(record.what, RecordKind::Became(_) | RecordKind::Started);
        let last_role_change =
            self.records(0, crash_pos).rfind(|(_, record)| record.node == node && changes_role(record));
        last_role_change.is_some_and(|(_, record)| record.what == RecordKind::Became(Role::Leader))
    }

    /// Returns the trace position of the last crash that the simulator caused to check recovery. Such a
    /// crash happens only after the cluster has caught up, so earlier problems cannot be the cause of a
    /// stall.
    pub(in crate::why) fn last_recovery_check_crash(&self) -> Option<usize> {
        // Ignore a crash at the very start of the recovery phase: the simulator has not yet checked that
        // the cluster caught up.
        let start_time = self.record_at(self.recovery_phase_start()?).time;
        self.recovery_check_crashes().pop().filter(|crash_pos| self.record_at(*crash_pos).time > start_time)
    }

    /// Adds explanation lines for the crashes that the simulator caused to check recovery, if the
    /// crashed node was leader or never restarted.
    pub(in crate::why) fn show_recovery_check_crashes(&mut self) {
        for crash_pos in self.recovery_check_crashes() {
            let restart_pos = self.first_record_pos(
                self.record_at(crash_pos).node,
                RecordKind::Started,
                crash_pos,
                usize::MAX,
            );
            if restart_pos.is_none() || self.was_leader_at_crash(crash_pos) {
                self.add_crash_line(Priority::RECOVERY_CHECK_CRASH, crash_pos, None);
            }
        }
    }
}
