//! Shows what the simulator itself did in the settle phase: it ends the faults, and its recovery check crashes nodes.

use crate::why::format::list;
use crate::why::priority::Priority;
use crate::why::slice::Slice;
use whitewater_check::observe::Role;
use whitewater_sim::trace::{Record, What};

impl Slice<'_> {
    /// The position at which the settle phase began.
    pub(in crate::why) fn settle_start(&self) -> Option<usize> {
        self.records(0, usize::MAX).rfind(|(_, record)| record.what == What::Settling).map(|(place, _)| place)
    }

    /// Adds the start of the settle phase, with the nodes that ran once it had restarted them.
    pub(in crate::why) fn faults_end(&mut self, start: usize) {
        let time = self.record(start).time;
        let until = self.film.tape().records().partition_point(|record| record.time <= time);
        let last = |node, what| self.last_record(node, what, 0, until);
        let up = self.all().filter(|node| last(*node, What::Started) > last(*node, What::Crashed));
        self.tell_of(
            Priority::FAULTS_END,
            start,
            "§5.6",
            format!("fault injection ends (running: {})", list(up)),
        );
    }

    /// Returns true if the recovery check caused the crash at this position.
    pub(in crate::why) fn is_recovery_crash(&self, crash: usize) -> bool {
        let Record { node, step, time, .. } = *self.record(crash);
        if self.settle_start().is_none_or(|start| crash < start) {
            return false;
        }
        let own = || self.film.tape().of_step(step).filter(|(place, it)| *place < crash && it.node == node);
        let halted = own().any(|(_, record)| record.what == What::Halted);
        // A fault that waits for a node's next write or message may strike late, and then cuts a step short.
        let has_ended = self.film.moments()[self.film.end_of(step, node)].ended == Some((step, node));
        let is_waiting = own().last().is_some_and(|(_, it)| it.time < time || it.what == What::Syncing);
        !halted && (has_ended || is_waiting)
    }

    /// The crashes that the recovery check caused.
    fn recovery_crashes(&self) -> Vec<usize> {
        let later = self.records(self.settle_start().unwrap_or(usize::MAX), usize::MAX);
        let crashes = later.filter(|(_, record)| record.what == What::Crashed).map(|(place, _)| place);
        crashes.filter(|crash| self.is_recovery_crash(*crash)).collect()
    }

    /// Returns true if the node that crashes at this position was leader.
    pub(in crate::why) fn was_leader(&self, crash: usize) -> bool {
        let node = self.record(crash).node;
        let changes = |record: &Record| matches!(record.what, What::Became(_) | What::Started);
        let last = self.records(0, crash).rfind(|(_, record)| record.node == node && changes(record));
        last.is_some_and(|(_, record)| record.what == What::Became(Role::Leader))
    }

    /// The last crash by the recovery check. The cluster had caught up then, so earlier trouble was resolved.
    pub(in crate::why) fn last_recovery_crash(&self) -> Option<usize> {
        // A crash that comes with the start of the phase precedes any check of the cluster.
        let start = self.record(self.settle_start()?).time;
        self.recovery_crashes().pop().filter(|crash| self.record(*crash).time > start)
    }

    /// Adds the recovery check's crashes of leaders, and of the nodes that are down at the end.
    pub(in crate::why) fn show_recovery_crashes(&mut self) {
        for crash in self.recovery_crashes() {
            let restart = self.first_record(self.record(crash).node, What::Started, crash, usize::MAX);
            if restart.is_none() || self.was_leader(crash) {
                self.crash(Priority::RECOVERY_CRASH, crash, None);
            }
        }
    }
}
