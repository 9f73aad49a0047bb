//! Shows what the simulator did in the settle phase: it ends the faults, and its recovery check
//! crashes nodes.

use crate::why::explainer::Explainer;
use crate::why::format::join_list;
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// The position at which the settle phase began.
    pub(in crate::why) fn settle_start(&self) -> Option<usize> {
        self.records(0, usize::MAX)
            .rfind(|(_, record)| record.what == RecordKind::Settling)
            .map(|(pos, _)| pos)
    }

    /// Adds a line for the start of the settle phase, with the nodes that are running after its restarts.
    pub(in crate::why) fn add_settle_start(&mut self, start: usize) {
        let time = self.record(start).time;
        let until = self.recording.trace().records().partition_point(|record| record.time <= time);
        let last_pos = |node, kind| self.last_record(node, kind, 0, until);
        let running = self
            .node_ids()
            .filter(|node| last_pos(*node, RecordKind::Started) > last_pos(*node, RecordKind::Crashed));
        self.add_line(
            Priority::FAULTS_END,
            start,
            "§5.6",
            format!("fault injection ends (running: {})", join_list(running)),
        );
    }

    /// Returns true if the recovery check caused the crash at this position.
    pub(in crate::why) fn is_recovery_crash(&self, crash: usize) -> bool {
        let Record { node, step, time, .. } = *self.record(crash);
        if self.settle_start().is_none_or(|start| crash < start) {
            return false;
        }
        let step_records = || {
            self.recording
                .trace()
                .step_records(step)
                .filter(|(pos, record)| *pos < crash && record.node == node)
        };
        let halted = step_records().any(|(_, record)| record.what == RecordKind::Halted);
        // A crash that waits for a node's next write or message may fire late, and interrupts a step.
        let has_ended =
            self.recording.moments()[self.recording.step_end(step, node)].ended == Some((step, node));
        let is_waiting = step_records()
            .last()
            .is_some_and(|(_, record)| record.time < time || record.what == RecordKind::Syncing);
        !halted && (has_ended || is_waiting)
    }

    /// The crashes that the recovery check caused.
    fn recovery_crashes(&self) -> Vec<usize> {
        let settle_records = self.records(self.settle_start().unwrap_or(usize::MAX), usize::MAX);
        let crashes =
            settle_records.filter(|(_, record)| record.what == RecordKind::Crashed).map(|(pos, _)| pos);
        crashes.filter(|crash| self.is_recovery_crash(*crash)).collect()
    }

    /// Returns true if the node that crashes at this position was leader.
    pub(in crate::why) fn was_leader(&self, crash: usize) -> bool {
        let node = self.record(crash).node;
        let changes_role =
            |record: &Record| matches!(record.what, RecordKind::Became(_) | RecordKind::Started);
        let last_role_change =
            self.records(0, crash).rfind(|(_, record)| record.node == node && changes_role(record));
        last_role_change.is_some_and(|(_, record)| record.what == RecordKind::Became(Role::Leader))
    }

    /// The last crash by the recovery check. The cluster had caught up by then, so earlier problems
    /// were resolved.
    pub(in crate::why) fn last_recovery_crash(&self) -> Option<usize> {
        // A crash at the very start of the settle phase happens before the cluster is first checked.
        let start = self.record(self.settle_start()?).time;
        self.recovery_crashes().pop().filter(|crash| self.record(*crash).time > start)
    }

    /// Adds the recovery check's crashes of leaders, and of the nodes that are down at the end.
    pub(in crate::why) fn show_recovery_crashes(&mut self) {
        for crash in self.recovery_crashes() {
            let restart = self.first_record(self.record(crash).node, RecordKind::Started, crash, usize::MAX);
            if restart.is_none() || self.was_leader(crash) {
                self.add_crash(Priority::RECOVERY_CRASH, crash, None);
            }
        }
    }
}
