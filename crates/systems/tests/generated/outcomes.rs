//! Each entry of the timeline leaves its effect in the trace at once, or is reported to have waited or to have had none.

use crate::Finding;
use crate::run::Run;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Action, AdminRequest};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::{ActionReport, ActionWait, InboxObstacle, NoEffect};

/// An entry that has run.
struct Entry<'a> {
    run: &'a Run,
    action: &'a Action,
    report: &'a ActionReport,
    time: Nanos,
    /// The position of the first record that it may have caused.
    start: usize,
    /// The position of its own record, which follows its immediate effects.
    position: usize,
}

pub(crate) fn check(run: &Run) -> Result<(), Finding> {
    let records = run.scenario_records();
    for (position, record) in records.iter().enumerate().filter(|(_, record)| record.what == RecordKind::Act)
    {
        let index = record.a as usize - 1;
        let is_earlier = |other: &Record| other.time < record.time || other.what == RecordKind::Act;
        let entry = Entry {
            run,
            action: &run.plan.timeline[index].action,
            report: &run.verdict.details.periods.actions.timeline[index],
            time: record.time,
            start: records[..position].iter().rposition(is_earlier).map_or(0, |earlier| earlier + 1),
            position,
        };
        let Entry { action, report, .. } = entry;
        require!(
            report.no_effect.is_some() || entry.has_effect().unwrap_or(true),
            "an entry does nothing, and the output does not say so",
            "timeline[{index}]: {action:?}: {report:?}"
        );
        require!(
            report.no_effect != Some(NoEffect::NoElection) || !entry.starts_election_at_once(),
            "a timeout starts an election, but is reported as ignored",
            "timeline[{index}]: {report:?}"
        );
        for node in nodes_in_mask(report.nodes) {
            let wait = report.waits.iter().find(|(other, _)| *other == node).map(|(_, wait)| *wait);
            require!(
                entry.is_true_wait(node, wait),
                "the output misreports a wait",
                "timeline[{index}] on {node}: {action:?}: {report:?}"
            );
        }
    }
    Ok(())
}

/// Returns true if the step that begins with `event` sends a message, changes the role or term, blocks or crashes.
pub(crate) fn acts_in(records: &[Record], event: &Record) -> bool {
    let later = &records[records.partition_point(|record| record.time < event.time)..];
    let step = later.iter().take_while(|record| record.time == event.time);
    // A write that fails stops the node in the next step.
    let is_caused = |record: &&Record| {
        record.step == event.step || record.step == event.step + 1 && record.what == RecordKind::Halted
    };
    step.filter(|record| record.node == event.node).filter(is_caused).any(|record| {
        use RecordKind::{Became, Crashed, Cut, Dropped, Halted, Held, Lost, Sent, Syncing};
        matches!(
            record.what,
            Sent(_) | Lost(_) | Cut(_) | Dropped(_) | Held(_) | Became(_) | Syncing | Crashed | Halted
        )
    })
}

impl Entry<'_> {
    fn at_once(&self) -> &[Record] {
        &self.run.verdict.trace[self.start..self.position]
    }

    fn since(&self) -> &[Record] {
        &self.run.verdict.trace[self.start..]
    }

    /// Returns true if the last of the node's records of these kinds, before the entry, is of the kind `begin`.
    fn is_between(&self, node: NodeId, begin: RecordKind, ends: &[RecordKind]) -> bool {
        let is_change =
            |record: &&Record| record.node == node && (record.what == begin || ends.contains(&record.what));
        // An event of the same instant may precede the entry, whose own step begins with its event.
        let own_step =
            self.at_once().iter().rposition(|record| record.node == node && self.is_own_event(record));
        let end = own_step.map_or(self.position, |offset| self.start + offset);
        self.run.verdict.trace[..end].iter().rfind(is_change).is_some_and(|record| record.what == begin)
    }

    /// The end of an earlier, asynchronous fsync ends no wait. The node then handles no event until its next fsync ends.
    fn is_still_blocked(&self, node: NodeId) -> bool {
        use RecordKind::{Crashed, ElectionTimeout, Failed, Interval, Received, Requested, Synced, Syncing};
        let (earlier, later) = self.run.verdict.trace.split_at(self.position);
        let is_own = |record: &&Record| record.node == node;
        let shows_activity = |record: &&Record| {
            matches!(
                record.what,
                Received(_) | ElectionTimeout | Interval | Requested | Crashed | Syncing | Failed
            )
        };
        let last = earlier.iter().filter(is_own).rfind(shows_activity);
        let next = later.iter().filter(is_own).find(|record| shows_activity(record) || record.what == Synced);
        last.is_some_and(|record| record.what == Syncing)
            && next.is_none_or(|record| matches!(record.what, Synced | Failed | Crashed))
    }

    /// Under `capacity`, taking or restoring a snapshot takes time, so the rest of that step follows the entry.
    fn is_busy_with_snapshot(&self, node: NodeId) -> bool {
        let trace = &self.run.verdict.trace;
        let ends_earlier_step = |record: &Record| {
            record.node == node
                && record.step <= trace[self.position].step
                && matches!(record.event(), TraceEvent::WroteSnapshot { .. } | TraceEvent::Became { .. })
        };
        trace[self.position..].iter().any(ends_earlier_step)
    }

    fn is_paused(&self, node: NodeId) -> bool {
        self.is_between(node, RecordKind::Paused, &[RecordKind::Resumed, RecordKind::Crashed])
    }

    /// Returns true if the node has a record of this kind after the entry, and before its next crash.
    fn precedes_crash(&self, node: NodeId, kind: RecordKind) -> bool {
        let later = self.run.verdict.trace[self.position..].iter().filter(|record| record.node == node);
        later.take_while(|record| record.what != RecordKind::Crashed).any(|record| record.what == kind)
    }

    /// Returns true if `record` begins a step in which a node handles an action like this one.
    fn is_own_event(&self, record: &Record) -> bool {
        let admin_event = AdminEvent::from_record(record);
        match self.action {
            Action::Timeout(_) => record.what == RecordKind::ElectionTimeout,
            Action::Heartbeat(_) => record.what == RecordKind::Interval,
            Action::Request(..) | Action::Ask(..) => record.what == RecordKind::Requested,
            Action::Administer(_, AdminRequest::Transfer(_)) => {
                admin_event == Some(AdminEvent::TransferAsked)
            }
            Action::Administer(_, AdminRequest::Members(_)) => admin_event == Some(AdminEvent::ChangeAsked),
            Action::Administer(_, AdminRequest::Snapshot) => admin_event == Some(AdminEvent::SnapshotAsked),
            _ => false,
        }
    }

    fn starts_election_at_once(&self) -> bool {
        // A timer of its own may be due just when a node resumes or ends an fsync.
        let ends_wait = |record: &Record| matches!(record.what, RecordKind::Resumed | RecordKind::Synced);
        let is_election = |record: &Record| {
            self.report.nodes & record.node.bit() != 0
                && self.is_own_event(record)
                // A later action of the same instant may crash the node, which is recorded under its last step.
                && acts_in(self.at_once(), record)
        };
        !self.at_once().iter().any(ends_wait) && self.at_once().iter().any(is_election)
    }

    /// `None` for an action that leaves no record, or that another oracle judges.
    fn has_effect(&self) -> Option<bool> {
        use RecordKind::{ClockRate, Clogged, Crashed, DidNotStart, Disk, Partitioned, Started};
        let is_target = |record: &&Record| self.report.nodes & record.node.bit() != 0;
        let now =
            |is_effect: fn(RecordKind) -> bool| self.at_once().iter().any(|record| is_effect(record.what));
        let ever = |is_effect: fn(RecordKind) -> bool| {
            self.since().iter().filter(is_target).any(|record| is_effect(record.what))
        };
        // The event may still be in the inbox when the node crashes or the run ends.
        let is_queued = || {
            let ends = [RecordKind::Synced, RecordKind::Failed, Crashed];
            !self.report.waits.is_empty()
                || nodes_in_mask(self.report.nodes).any(|node| {
                    self.is_between(node, RecordKind::Syncing, &ends)
                        || self.is_still_blocked(node)
                        || self.is_busy_with_snapshot(node)
                })
        };
        let mut own_events = self.since().iter().filter(|record| self.is_own_event(record));
        Some(match self.action {
            // Only the built-in Raft is known to use the simulator's timer.
            Action::Timeout(_) if self.run.plan.system.name == "whitewater" => {
                let mut timeouts = own_events.filter(is_target);
                timeouts.any(|event| (event.time == self.time || is_queued()) && acts_in(self.since(), event))
            }
            // The leader's successors get the retries of a change.
            Action::Administer(_, AdminRequest::Members(_)) => own_events.next().is_some() || is_queued(),
            Action::Timeout(_)
            | Action::Heartbeat(_)
            | Action::Administer(_, AdminRequest::Transfer(_) | AdminRequest::Snapshot) => {
                own_events.any(|event| event.time == self.time) || is_queued()
            }
            Action::Request(..) | Action::Ask(..) => {
                now(|what| matches!(what, RecordKind::Asked | RecordKind::AskedAgain))
            }
            Action::Administer(_, AdminRequest::ReplaceDisk) => {
                ever(|what| what == Disk(DiskState::Wiped)) || !self.report.cut_short.is_empty()
            }
            Action::Wipe(..) | Action::Administer(_, AdminRequest::SwapDisk) => {
                now(|what| what == Disk(DiskState::Wiped))
            }
            Action::RestartWith(..) => now(|what| matches!(what, Started | DidNotStart)),
            Action::Damage(_) => now(|what| what == Disk(DiskState::Damaged)),
            Action::Jump(..) => now(|what| what == ClockRate),
            Action::Drift(..) => ever(|what| what == ClockRate),
            Action::Clog(..) => now(|what| matches!(what, Clogged(_))),
            Action::Swizzle(_) if self.run.verdict.details.periods.actions.is_complete => {
                ever(|what| matches!(what, Clogged(_)))
            }
            Action::Isolate(..)
            | Action::Partition(_)
            | Action::Bridge(_)
            | Action::Ring
            | Action::Flap(..)
            | Action::Halve
            | Action::PartitionByRole(_)
            | Action::CutQuorum(_) => now(|what| matches!(what, Partitioned(_))),
            _ => return None,
        })
    }

    /// Returns true if the trace agrees that the entry has waited on `node` for this, or for nothing.
    fn is_true_wait(&self, node: NodeId, wait: Option<ActionWait>) -> bool {
        let is_recorded_at = |kind, time| {
            self.since().iter().any(|record| (record.node, record.what, record.time) == (node, kind, time))
        };
        let wipe = RecordKind::Disk(DiskState::Wiped);
        match (wait, self.action) {
            (Some(ActionWait::Inbox { obstacle: InboxObstacle::Pause, is_in_vain }), _) => {
                self.is_paused(node) && is_in_vain != self.precedes_crash(node, RecordKind::Resumed)
            }
            (Some(ActionWait::Inbox { obstacle: InboxObstacle::StalledDisk, is_in_vain }), _) => {
                self.is_between(node, RecordKind::Syncing, &[RecordKind::Synced, RecordKind::Crashed])
                    && (is_in_vain || self.precedes_crash(node, RecordKind::Disk(DiskState::Works)))
            }
            (Some(ActionWait::Handover(end)), _) => {
                end > self.time && is_recorded_at(RecordKind::Crashed, end)
            }
            (Some(ActionWait::Replacement(_, Some(end))), _) => is_recorded_at(wipe, end),
            (Some(ActionWait::Replacement(_, None)), _) => !self.report.cut_short.is_empty(),
            // The first attempt at the wipe comes after one election timeout at most.
            (None, Action::Administer(_, AdminRequest::ReplaceDisk)) => {
                let first_attempt = self.time + self.run.plan.timing.election_timeout_max;
                first_attempt >= self.run.plan.run_for.min(self.run.verdict.time)
                    || self.since().iter().any(|record| {
                        (record.node, record.what) == (node, wipe) && record.time <= first_attempt
                    })
            }
            (
                None,
                Action::Timeout(_)
                | Action::Request(..)
                | Action::Ask(..)
                | Action::Heartbeat(_)
                | Action::Administer(
                    _,
                    AdminRequest::Transfer(_) | AdminRequest::Members(_) | AdminRequest::Snapshot,
                ),
            ) => !self.is_paused(node),
            (None, _) => true,
        }
    }
}
