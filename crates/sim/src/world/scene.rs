//! A read-only view of the whole cluster at the end of a step, for external observers.
//!
//! A [`RunObserver`] can learn more about a run than the verdict and the trace contain. An observer
//! sees the cluster after every step and every scenario action, and may stop the run. Observing has
//! no other effect: the run's digest is the same with and without an observer. A run without an
//! observer has no overhead.

use crate::capacity::series::CapacitySample;
use crate::contract_types::HardState;
pub use crate::contract_types::LeaseStatus;
use crate::environment::Environment;
use crate::node::disk::{Disk, DiskCondition};
use crate::node::process::{Process, TimerState};
use crate::queue::event::ScheduledEvent;
use crate::record::contents::RecordContent;
use crate::record::periods::Periods;
use crate::record::trace::{DiskState, NodeLog};
use crate::replica::{Replica, System};
use crate::world::World;
use crate::world::watch::LiveClusterView;
use std::fmt;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::finding::Findings;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress};
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::predicate::Condition;

/// A generous bound on how many entries an unfinished step may have appended to a log.
const MAX_ENTRIES_PER_STEP: u64 = 1 << 16;

/// A callback that inspects the cluster state as a run progresses.
pub trait RunObserver {
    /// Called with the cluster state after each step and each action. `Break` stops the run.
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()>;

    /// Returns true if the simulator should record the log entries and hard state of each traced
    /// message and write; see [`ClusterState::contents`].
    fn wants_contents(&self) -> bool {
        false
    }

    /// Returns true to record the lines that nodes log; see [`ClusterState::log`].
    fn wants_log(&self) -> bool {
        false
    }

    /// Returns a step number and a callback. The simulator invokes the callback just before that step,
    /// so that a debugger can stop there.
    fn breakpoint(&self) -> Option<(u32, fn(At))> {
        None
    }

    /// Returns true if [`RunObserver::stalls`] should be called however the run ends.
    fn wants_stacks(&self) -> bool {
        false
    }

    /// Called before [`RunObserver::ends`] if the run has stalled, with the [`Replica::stacks`] of each node.
    fn stalls(&mut self, _stacks: Vec<Vec<String>>) {}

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

/// A read-only view of the cluster at one point in a run.
pub trait ClusterState {
    /// The number of steps started so far. The last step may still be blocked on a disk sync.
    fn step(&self) -> u32;

    /// The number of trace records written so far.
    fn noted(&self) -> usize;

    /// Virtual time in nanoseconds.
    fn time(&self) -> Nanos;

    /// The number of nodes in the cluster, including those that are down.
    fn nodes(&self) -> u8;

    /// A node's Raft state (role, term and log indexes) after its last step. Returns the default value
    /// for a node that is down.
    fn look(&self, node: NodeId) -> Observation;

    /// Like [`ClusterState::look`], but includes a step that is waiting for the disk.
    fn look_mid_step(&self, node: NodeId) -> Observation {
        self.look(node)
    }

    /// The entry at `index` in a live node's log, even in the middle of a step. Returns `None` if the
    /// index is beyond the end of the log or the node is down. A compacted entry is returned if the
    /// checkers saw the entry before it was compacted.
    fn entry(&self, node: NodeId, index: Index) -> Option<Entry>;

    /// The last index of a live node's snapshot; 0 if it has none.
    fn covered(&self, node: NodeId) -> Index;

    /// The membership configuration that a node uses. Without membership changes, every node is a
    /// voter.
    fn membership(&self, node: NodeId) -> Membership {
        let _ = node;
        Membership::with_first_voters(u32::from(self.nodes()))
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

    /// A lower bound on how many entries at the start of [`DiskContents::log`] are unchanged since the
    /// previous call of [`RunObserver::sees`].
    fn unchanged_stored_entries(&self, _node: NodeId) -> usize {
        0
    }

    /// The entry at `index` in a node's durable log, or `None` beyond the end of the log. A compacted
    /// entry is returned if the checkers saw the entry before it was compacted.
    fn stored_entry(&self, node: NodeId, index: Index) -> Option<Entry>;

    /// The metadata attached to a node's durable snapshot, or an empty slice.
    fn snapshot_metadata(&self, _node: NodeId) -> &[u8] {
        &[]
    }

    /// The messages that are in flight or held back by a fault, in send order on each link.
    fn flights(&self) -> Vec<MessageInFlight>;

    /// Returns true if messages from one node reach another now.
    fn reaches(&self, from: NodeId, to: NodeId) -> bool;

    /// Returns true if a condition on the cluster's state, such as `term == 1`, is true now.
    fn holds(&self, condition: &Condition) -> bool;

    /// The violations found so far.
    fn findings(&self) -> Option<&Findings> {
        None
    }

    /// Whether the system serves lease reads and, if so, whether clock drift has stayed within the
    /// bound that leases assume.
    fn leases(&self) -> LeaseStatus {
        LeaseStatus::Off
    }

    /// The steps in which a deliberately injected bug changed the system's behaviour, if the system
    /// reports such steps.
    fn mistakes(&self) -> &[At] {
        &[]
    }

    /// The log entries and hard state of each traced message and write, in trace order. Empty unless
    /// the observer requests them and the run keeps a trace.
    fn contents(&self) -> &[RecordContent] {
        &[]
    }

    /// The lags and queues so far, if the scenario has `capacity`.
    fn capacity_samples(&self) -> &[CapacitySample] {
        &[]
    }

    /// The outages and faults so far, if the run keeps a trace.
    fn periods(&self) -> Periods {
        Periods::default()
    }

    /// The step, index and term of each [`Replica::log_position`] that a node has received.
    fn log_positions(&self) -> &[(u32, Index, Term)] {
        &[]
    }

    /// The step and the value of each leaderCommit and acknowledged index that a node has received.
    fn stated_indexes(&self) -> &[(u32, u32)] {
        &[]
    }

    /// The node's CheckQuorum limit.
    fn step_down_limit(&self, _node: NodeId) -> Option<Nanos> {
        None
    }

    /// The lines that nodes have logged so far. `None` unless the observer requests them.
    fn log(&self) -> Option<&NodeLog> {
        None
    }
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessState {
    /// Whether the process is up, as opposed to crashed or halted.
    pub up: bool,
    /// Whether a fault has paused the process.
    pub paused: bool,
    /// Whether the process is blocked on a disk sync in the middle of a step.
    pub blocked: bool,
    /// The incarnation number: how many times the process has started.
    pub life: u32,
    /// The number of the step that the process is executing, or last executed.
    pub step: u32,
    /// The number of events queued in the process's inbox.
    pub inbox: usize,
    /// The deadline of the node's election timer, if the timer is set.
    pub election: Option<Nanos>,
    /// The earliest deadline among the node's interval timer and custom timers, if any of them is set.
    pub interval: Option<Nanos>,
    /// The current time on the node's local clock.
    pub clock: Nanos,
    /// A hash of the node's state machine. Equal states have equal hashes.
    pub state: u64,
}

/// The contents and state of a node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskContents<'a> {
    /// The durable hard state.
    pub hard_state: HardState,
    /// The last index that the durable snapshot covers; 0 if there is none.
    pub covered: Index,
    /// The durable log entries that follow the snapshot.
    pub log: &'a [Entry],
    /// The number of records that are written but not yet synced.
    pub unsynced: usize,
    /// Whether the disk is working, or else which fault affects the disk.
    pub state: DiskState,
}

/// A message that is in flight or held back by a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageInFlight {
    /// The sender of the message.
    pub from: NodeId,
    /// The receiver of the message.
    pub to: NodeId,
    /// The message's sequence number on its link, counted from 1.
    pub number: u32,
    /// The message summary: kind, term and log indexes.
    pub brief: MessageInfo,
    /// The number of the step in which the message was sent.
    pub sent_in: u32,
    /// Whether the message is a duplicate that the network created.
    pub copy: bool,
    /// The message's arrival time. `None` while a fault holds the message back.
    pub due: Option<Nanos>,
}

impl<S: System> World<S> {
    /// Passes the current cluster state to the observer, if there is one.
    #[cold]
    pub(crate) fn notify_observer(&mut self) {
        // Move the observer out temporarily, because the cluster view borrows the whole simulator.
        let Some(mut observer) = self.observer.take() else { return };
        self.stop_requested = observer.sees(&self.cluster_view()).is_break();
        self.observer = Some(observer);
        self.environment.processes.iter_mut().for_each(|process| process.disk.mark_log_observed());
    }

    /// Passes the final cluster state to the observer, if there is one.
    pub(crate) fn notify_observer_of_end(&mut self, has_stalled: bool) {
        if let Some(mut observer) = self.observer.take() {
            if has_stalled || observer.wants_stacks() {
                let stacks = self
                    .replicas
                    .iter()
                    .map(|replica| replica.as_ref().map_or_else(Vec::new, Replica::stacks));
                observer.stalls(stacks.collect());
            }
            observer.ends(&self.cluster_view());
        }
    }
}

impl<R: Replica> ClusterState for LiveClusterView<'_, R> {
    fn step(&self) -> u32 {
        self.environment.step_count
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

    fn look_mid_step(&self, node: NodeId) -> Observation {
        let is_mid_step = self.environment.processes[node.slot()].is_blocked_on_sync;
        self.replicas[node.slot()]
            .as_ref()
            .filter(|_| is_mid_step)
            .map_or_else(|| self.look(node), Observe::look)
    }

    fn entry(&self, node: NodeId, index: Index) -> Option<Entry> {
        let replica = self.replicas[node.slot()].as_ref()?;
        let snapshot_index = replica.snapshot().0;
        // The replica has compacted this entry, but the checker may remember it.
        if index <= snapshot_index {
            return self.environment.checks.entry_in_memory(node, index);
        }
        // A buggy replica may report a last index beyond its log, and panic when such an entry is read.
        (index <= self.max_plausible_last_index(node, snapshot_index).min(replica.look().last_index))
            .then(|| replica.entry(index))
    }

    fn covered(&self, node: NodeId) -> Index {
        self.replicas[node.slot()].as_ref().map_or(0, |replica| replica.snapshot().0)
    }

    fn membership(&self, node: NodeId) -> Membership {
        let reported_config = self.replicas[node.slot()].as_ref().and_then(Observe::membership);
        reported_config.unwrap_or_else(|| Membership::with_first_voters(self.replicas.len() as u32))
    }

    fn quorum_sizes(&self) -> QuorumSizes {
        *self.environment.checks.quorum_sizes()
    }

    fn progress(&self, node: NodeId, peer: NodeId) -> Option<Progress> {
        let replica = self.replicas[node.slot()].as_ref()?;
        // The checkers query only some peers, so the replica might panic for this peer. Catch the panic,
        // so that observing a run does not change its result.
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
            unsynced: disk.unsynced_record_count(),
            state: disk_state(disk),
        }
    }

    fn unchanged_stored_entries(&self, node: NodeId) -> usize {
        self.environment.processes[node.slot()].disk.unchanged_log_len()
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
        // Without a snapshot, `snapshot.state` is a default ID that may refer to another node's snapshot.
        if snapshot.last_index == 0 {
            &[]
        } else {
            self.environment.state_machines.snapshot_metadata(snapshot.state)
        }
    }

    fn flights(&self) -> Vec<MessageInFlight> {
        messages_in_flight(self.environment)
    }

    fn reaches(&self, from: NodeId, to: NodeId) -> bool {
        !self.environment.network.is_cut(from, to)
    }

    fn holds(&self, condition: &Condition) -> bool {
        condition.holds(self)
    }

    fn findings(&self) -> Option<&Findings> {
        Some(self.environment.checks.findings())
    }

    fn leases(&self) -> LeaseStatus {
        self.environment.lease_status
    }

    fn mistakes(&self) -> &[At] {
        &self.environment.bug_trigger_steps
    }

    fn contents(&self) -> &[RecordContent] {
        self.environment.trace_contents.as_slice()
    }

    fn capacity_samples(&self) -> &[CapacitySample] {
        &self.environment.capacity.series.samples
    }

    fn periods(&self) -> Periods {
        self.environment.periods()
    }

    fn log_positions(&self) -> &[(u32, Index, Term)] {
        &self.environment.trace_contents.log_positions
    }

    fn stated_indexes(&self) -> &[(u32, u32)] {
        &self.environment.trace_contents.stated_indexes
    }

    fn step_down_limit(&self, node: NodeId) -> Option<Nanos> {
        self.replicas[node.slot()].as_ref()?.leads_unheard()
    }

    fn log(&self) -> Option<&NodeLog> {
        self.environment.node_log.as_deref()
    }
}

impl<R: Replica> LiveClusterView<'_, R> {
    /// An upper bound on the last log index that a replica can plausibly report. The checker knows the
    /// log's length at the end of each step, but the log may have grown in an unfinished step. With
    /// checks disabled, the bound is based on the log on disk.
    fn max_plausible_last_index(&self, node: NodeId, snapshot_index: Index) -> Index {
        let Environment { checks_enabled, checks, processes, .. } = self.environment;
        let Process { is_blocked_on_sync, disk, .. } = &processes[node.slot()];
        match (checks_enabled, is_blocked_on_sync) {
            (true, false) => checks.tracked_last_index(node),
            (true, true) => checks.tracked_last_index(node).saturating_add(MAX_ENTRIES_PER_STEP),
            (false, _) => snapshot_index.saturating_add(disk.log().len() as u64 + MAX_ENTRIES_PER_STEP),
        }
    }
}

fn process_state(environment: &Environment, node: NodeId) -> ProcessState {
    let process = &environment.processes[node.slot()];
    let deadline_if_set = |timer: &TimerState| timer.is_set().then_some(timer.deadline);
    let [election_timer, interval_timer] = &process.builtin_timers;
    let next_interval_deadline =
        process.custom_timers.iter().chain([interval_timer]).filter_map(deadline_if_set).min();
    ProcessState {
        up: process.is_up,
        paused: process.is_paused,
        blocked: process.is_blocked_on_sync,
        life: process.incarnation,
        step: process.current_step,
        inbox: process.inbox.len(),
        election: deadline_if_set(election_timer),
        interval: next_interval_deadline,
        clock: process.clock.read(environment.now),
        state: environment.state_machines.state_hash(node),
    }
}

fn disk_state(disk: &Disk) -> DiskState {
    // A disk can have several faults at once. Report the most severe one.
    match (disk.is_corrupted, disk.is_stalled, disk.condition) {
        (true, _, _) => DiskState::Damaged,
        (_, true, _) => DiskState::Stalled,
        (_, _, DiskCondition::Failing) => DiskState::Failing,
        (_, _, DiskCondition::Full) => DiskState::Full,
        (false, false, DiskCondition::Healthy) => DiskState::Works,
    }
}

fn messages_in_flight(environment: &Environment) -> Vec<MessageInFlight> {
    let describe_message = |message_slot: u32, arrival_time: Option<Nanos>| {
        let envelope = &environment.messages[message_slot];
        MessageInFlight {
            from: envelope.from,
            to: envelope.to,
            number: envelope.sequence,
            brief: envelope.info,
            sent_in: envelope.sent_step,
            copy: envelope.is_duplicate,
            due: arrival_time,
        }
    };
    let scheduled_messages = environment.queue.iter().filter_map(|(time, packed_event)| {
        let ScheduledEvent::DeliverMessage(message_slot) = ScheduledEvent::unpack(packed_event) else {
            return None;
        };
        Some(describe_message(message_slot, Some(time)))
    });
    let held_messages =
        environment.interceptor.held_messages().map(|message| describe_message(message.slot, None));
    let mut messages: Vec<MessageInFlight> = scheduled_messages.chain(held_messages).collect();
    messages.sort_unstable_by_key(|message| (message.from, message.to, message.number, message.copy));
    messages
}

impl fmt::Debug for dyn ClusterState + '_ {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterState")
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
        disk.is_stalled = true;
        assert_eq!(disk_state(&disk), DiskState::Stalled);
        disk.is_corrupted = true;
        assert_eq!(disk_state(&disk), DiskState::Damaged);
    }
}
