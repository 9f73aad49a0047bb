//! A read-only view of the whole cluster at the end of a step, for external observers.
//!
//! A [`RunObserver`] can learn more about a run than the verdict and the trace contain. It sees the
//! cluster after every step and every action, and may stop the run. It cannot otherwise affect it:
//! the digest is the same with and without an observer. Runs without one pay nothing.

use crate::contract_types::HardState;
pub use crate::contract_types::Leases;
use crate::environment::Environment;
use crate::node::disk::{Disk, DiskCondition};
use crate::node::process::{Process, TimerState};
use crate::queue::event::ScheduledEvent;
use crate::record::contents::Content;
use crate::record::trace::{DiskState, NodeLog};
use crate::replica::{Replica, System};
use crate::world::World;
use crate::world::watch::View;
use std::fmt;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::finding::Findings;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress};
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId};
use whitewater_scenario::predicate::{self, Predicate};

#[doc(hidden)]
pub use crate::compat::scene::*;

/// A generous bound on how many entries an unfinished step may have appended to a log.
const MAX_ENTRIES_PER_STEP: u64 = 1 << 16;

/// An observer of a run.
pub trait RunObserver {
    /// Called with the cluster state after each step and each action. `Break` stops the run.
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()>;

    /// Returns true to record the full contents behind trace records; see [`ClusterState::contents`].
    fn wants_contents(&self) -> bool {
        false
    }

    /// Returns true to record the lines that nodes log; see [`ClusterState::log`].
    fn wants_log(&self) -> bool {
        false
    }

    /// A step, and a function that the simulator calls just before a node handles that step.
    fn breakpoint(&self) -> Option<(u32, fn(At))> {
        None
    }

    /// Called once more with the final cluster state, after the verdict has been computed.
    fn ends(&mut self, cluster: &dyn ClusterState) {
        let _ = cluster;
    }
}

impl<F: FnMut(&dyn ClusterState) -> ControlFlow<()>> RunObserver for F {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        self(cluster)
    }
}

/// The cluster at one moment.
pub trait ClusterState {
    /// How many steps there were. The last one may still wait for its disk.
    fn step(&self) -> u32;

    /// The number of trace records so far.
    fn noted(&self) -> usize;

    /// Virtual time in nanoseconds.
    fn time(&self) -> Nanos;

    /// How many nodes there are.
    fn nodes(&self) -> u8;

    /// The observation of a node after its last step; the default value for a node that is down.
    fn look(&self, node: NodeId) -> Observation;

    /// An entry of the log of a live node, even in the middle of a step. `None` beyond the end of the log, and for a
    /// node that is down. If a snapshot covers the index, this is the entry that was there, provided that the checks
    /// have seen it.
    fn entry(&self, node: NodeId, index: Index) -> Option<Entry>;

    /// The last index of a live node's snapshot; 0 if it has none.
    fn covered(&self, node: NodeId) -> Index;

    /// The configuration that a node uses. All nodes vote in a cluster that never changes its members.
    fn membership(&self, node: NodeId) -> Membership {
        let _ = node;
        Membership::of_first(u32::from(self.nodes()))
    }

    /// The quorum sizes that the system declares.
    fn quorum_sizes(&self) -> QuorumSizes {
        QuorumSizes::default()
    }

    /// A leader's replication progress for a peer, if the system reports it.
    fn progress(&self, node: NodeId, peer: NodeId) -> Option<Progress>;

    /// The state of a node's process.
    fn server(&self, node: NodeId) -> ProcessState;

    /// The contents of a node's disk.
    fn stored(&self, node: NodeId) -> DiskContents<'_>;

    /// An entry of the log on the disk of a node; `None` beyond the end of the log. If a snapshot covers the index,
    /// this is the entry that was there, provided that the checks have seen it.
    fn stored_entry(&self, node: NodeId, index: Index) -> Option<Entry>;

    /// The bytes attached to the durable snapshot of a node. Empty if there are none.
    fn snapshot_metadata(&self, _node: NodeId) -> &[u8] {
        &[]
    }

    /// The messages that are in flight or held, in send order on each link.
    fn flights(&self) -> Vec<MessageInFlight>;

    /// Returns true if messages from one node reach another now.
    fn reaches(&self, from: NodeId, to: NodeId) -> bool;

    /// Returns true if a predicate holds now.
    fn holds(&self, predicate: &Predicate) -> bool;

    /// Like [`ClusterState::holds`], for any condition. By default, one that is not a [`Predicate`] is false.
    fn satisfies(&self, condition: &predicate::Condition) -> bool {
        condition.as_predicate().is_some_and(|predicate| self.holds(predicate))
    }

    /// The violations found so far.
    fn findings(&self) -> Option<&Findings> {
        None
    }

    /// Whether leaders may answer reads during a lease.
    fn leases(&self) -> Leases {
        Leases::Off
    }

    /// The steps in which a planted bug changed behavior, if the system reports them.
    fn mistakes(&self) -> &[At] {
        &[]
    }

    /// The full contents behind trace records, in trace order. Empty unless the observer requests them
    /// and the run keeps a trace.
    fn contents(&self) -> &[Content] {
        &[]
    }

    /// The lines that nodes have logged so far. `None` unless the observer requests them.
    fn log(&self) -> Option<&NodeLog> {
        None
    }
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessState {
    /// Whether the process runs.
    pub up: bool,
    /// Whether a fault has paused it.
    pub paused: bool,
    /// Whether it waits for its disk in the middle of a step.
    pub blocked: bool,
    /// The incarnation number: how many times the process has started.
    pub life: u32,
    /// The current step, or the last one.
    pub step: u32,
    /// How many events are in its inbox.
    pub inbox: usize,
    /// When its election timer fires, if it is set.
    pub election: Option<Nanos>,
    /// When its interval timer or its earliest custom timer fires, if one is set.
    pub interval: Option<Nanos>,
    /// The reading of its local clock.
    pub clock: Nanos,
    /// The hash of the state of its state machine. Equal states have equal hashes.
    pub state: u64,
}

/// The contents and state of a node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskContents<'a> {
    /// The durable hard state.
    pub hard_state: HardState,
    /// The last index that the durable snapshot covers; 0 if there is none.
    pub covered: Index,
    /// The durable log after that index.
    pub log: &'a [Entry],
    /// How many records are written and not durable.
    pub unsynced: usize,
    /// The state of the disk.
    pub state: DiskState,
}

/// A message that is in flight or held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageInFlight {
    /// The node that sent it.
    pub from: NodeId,
    /// The node that it is sent to.
    pub to: NodeId,
    /// The sequence number on its link, counted from 1.
    pub number: u32,
    /// The message summary: kind, term and log indexes.
    pub brief: MessageInfo,
    /// The step that sent it.
    pub sent_in: u32,
    /// Whether it is the second copy of a duplicated message.
    pub copy: bool,
    /// When it arrives; `None` while it is held.
    pub due: Option<Nanos>,
}

impl<S: System> World<S> {
    /// Passes the current cluster state to the observer, if there is one.
    #[cold]
    pub(crate) fn notify_observer(&mut self) {
        // Taken out, because the view borrows the whole simulator.
        let Some(mut observer) = self.observer.take() else { return };
        self.stop_requested = observer.sees(&self.view()).is_break();
        self.observer = Some(observer);
    }

    /// Passes the final cluster state to the observer, if there is one.
    pub(crate) fn notify_observer_of_end(&mut self) {
        if let Some(mut observer) = self.observer.take() {
            observer.ends(&self.view());
        }
    }
}

impl<R: Replica> ClusterState for View<'_, R> {
    fn step(&self) -> u32 {
        self.environment.steps
    }

    fn noted(&self) -> usize {
        self.environment.trace.records().len()
    }

    fn time(&self) -> Nanos {
        self.environment.now
    }

    fn nodes(&self) -> u8 {
        self.replicas.len() as u8
    }

    fn look(&self, node: NodeId) -> Observation {
        self.environment.observations[node.slot()]
    }

    fn entry(&self, node: NodeId, index: Index) -> Option<Entry> {
        let replica = self.replicas[node.slot()].as_ref()?;
        let snapshot_index = replica.snapshot().0;
        // The replica has compacted this entry, but the checker may remember it.
        if index <= snapshot_index {
            return self.environment.checks.entry_in_memory(node, index);
        }
        // A buggy replica may report a last index beyond its log, and panic when that is read.
        (index <= self.max_trusted_index(node, snapshot_index).min(replica.look().last_index))
            .then(|| replica.entry(index))
    }

    fn covered(&self, node: NodeId) -> Index {
        self.replicas[node.slot()].as_ref().map_or(0, |replica| replica.snapshot().0)
    }

    fn membership(&self, node: NodeId) -> Membership {
        let reported = self.replicas[node.slot()].as_ref().and_then(Observe::membership);
        reported.unwrap_or_else(|| Membership::of_first(self.replicas.len() as u32))
    }

    fn quorum_sizes(&self) -> QuorumSizes {
        *self.environment.checks.quorum_sizes()
    }

    fn progress(&self, node: NodeId, peer: NodeId) -> Option<Progress> {
        let replica = self.replicas[node.slot()].as_ref()?;
        // The checks ask only about some peers. A panic over another one must not change an observed run.
        catch_unwind(AssertUnwindSafe(|| replica.progress(peer))).ok()?
    }

    fn server(&self, node: NodeId) -> ProcessState {
        process_state(self.environment, node)
    }

    fn stored(&self, node: NodeId) -> DiskContents<'_> {
        let disk = &self.environment.processes[node.slot()].disk;
        DiskContents {
            hard_state: disk.hard_state(),
            covered: disk.snapshot().last_index,
            log: disk.log(),
            unsynced: disk.unsynced(),
            state: disk_state(disk),
        }
    }

    fn stored_entry(&self, node: NodeId, index: Index) -> Option<Entry> {
        let disk = &self.environment.processes[node.slot()].disk;
        let snapshot_index = disk.snapshot().last_index;
        if index <= snapshot_index {
            return self.environment.checks.entry_on_disk(node, index);
        }
        disk.log().get((index - snapshot_index) as usize - 1).copied()
    }

    fn snapshot_metadata(&self, node: NodeId) -> &[u8] {
        let snapshot = self.environment.processes[node.slot()].disk.snapshot();
        // Without a snapshot, the handle is a default that may name another node's capture.
        if snapshot.last_index == 0 { &[] } else { self.environment.states.attached(snapshot.state) }
    }

    fn flights(&self) -> Vec<MessageInFlight> {
        messages_in_flight(self.environment)
    }

    fn reaches(&self, from: NodeId, to: NodeId) -> bool {
        !self.environment.network.is_cut(from, to)
    }

    fn holds(&self, predicate: &Predicate) -> bool {
        predicate.holds(self)
    }

    fn satisfies(&self, condition: &predicate::Condition) -> bool {
        condition.holds(self)
    }

    fn findings(&self) -> Option<&Findings> {
        Some(self.environment.checks.findings())
    }

    fn leases(&self) -> Leases {
        self.environment.leases
    }

    fn mistakes(&self) -> &[At] {
        &self.environment.bug_steps
    }

    fn contents(&self) -> &[Content] {
        self.environment.contents.all()
    }

    fn log(&self) -> Option<&NodeLog> {
        self.environment.log.as_deref()
    }
}

impl<R: Replica> View<'_, R> {
    /// An upper bound on the last log index that a replica can plausibly report. The checker knows the
    /// log's length at the end of each step, but it may be longer in mid-step. With checks disabled,
    /// the bound is based on the log on disk.
    fn max_trusted_index(&self, node: NodeId, snapshot_index: Index) -> Index {
        let Environment { checks_enabled, checks, processes, .. } = self.environment;
        let Process { blocked, disk, .. } = &processes[node.slot()];
        match (checks_enabled, blocked) {
            (true, false) => checks.tracked_last_index(node),
            (true, true) => checks.tracked_last_index(node).saturating_add(MAX_ENTRIES_PER_STEP),
            (false, _) => snapshot_index.saturating_add(disk.log().len() as u64 + MAX_ENTRIES_PER_STEP),
        }
    }
}

fn process_state(environment: &Environment, node: NodeId) -> ProcessState {
    let process = &environment.processes[node.slot()];
    let due = |timer: &TimerState| timer.is_set().then_some(timer.deadline);
    let [election, interval] = &process.timers;
    let interval = process.custom_timers.iter().chain([interval]).filter_map(due).min();
    ProcessState {
        up: process.up,
        paused: process.paused,
        blocked: process.blocked,
        life: process.incarnation,
        step: process.step,
        inbox: process.inbox.len(),
        election: due(election),
        interval,
        clock: process.clock.read(environment.now),
        state: environment.states.hash(node),
    }
}

fn disk_state(disk: &Disk) -> DiskState {
    // A disk can have several faults at once. Report the most severe one.
    match (disk.damaged, disk.stalled, disk.condition) {
        (true, _, _) => DiskState::Damaged,
        (_, true, _) => DiskState::Stalled,
        (_, _, DiskCondition::Failing) => DiskState::Failing,
        (_, _, DiskCondition::Full) => DiskState::Full,
        (false, false, DiskCondition::Healthy) => DiskState::Works,
    }
}

fn messages_in_flight(environment: &Environment) -> Vec<MessageInFlight> {
    let describe = |slot: u32, due: Option<Nanos>| {
        let envelope = &environment.messages[slot];
        MessageInFlight {
            from: envelope.from,
            to: envelope.to,
            number: envelope.sequence,
            brief: envelope.info,
            sent_in: envelope.sent_step,
            copy: envelope.is_duplicate,
            due,
        }
    };
    let scheduled = environment.queue.iter().filter_map(|(time, word)| {
        let ScheduledEvent::Deliver(slot) = ScheduledEvent::unpack(word) else { return None };
        Some(describe(slot, Some(time)))
    });
    let held = environment.interceptor.held().map(|held| describe(held.slot, None));
    let mut messages: Vec<MessageInFlight> = scheduled.chain(held).collect();
    messages.sort_unstable_by_key(|message| (message.from, message.to, message.number, message.copy));
    messages
}

impl fmt::Debug for dyn ClusterState + '_ {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scene")
            .field("step", &self.step())
            .field("time", &self.time())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_state_reports_the_most_severe_fault() {
        let mut disk = Disk::default();
        assert_eq!(disk_state(&disk), DiskState::Works);
        disk.condition = DiskCondition::Full;
        assert_eq!(disk_state(&disk), DiskState::Full);
        disk.condition = DiskCondition::Failing;
        assert_eq!(disk_state(&disk), DiskState::Failing);
        disk.stalled = true;
        assert_eq!(disk_state(&disk), DiskState::Stalled);
        disk.damaged = true;
        assert_eq!(disk_state(&disk), DiskState::Damaged);
    }
}
