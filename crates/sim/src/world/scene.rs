//! A scene: the whole cluster at the end of a step, for observers outside of the run.
//!
//! A [`Spectator`] can learn more about a run than the verdict and the trace tell. It gets the scene after every step
//! and after every act, and may end the run. It cannot change the run: the digest is the same with and without a
//! spectator. A run without a spectator has no extra cost.

use crate::contract_types::HardState;
pub use crate::contract_types::Leases;
use crate::environment::Environment;
use crate::node::disk::{Condition, Disk};
use crate::node::process::{Process, TimerState};
use crate::queue::event::Scheduled;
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

/// How many entries a step that has not ended may have added to a log that a spectator reads. No step adds that many.
const LONGEST_STEP: u64 = 1 << 16;

/// An observer of a run.
pub trait Spectator {
    /// Gets the cluster after a step or after an act. `Break` ends the run.
    fn sees(&mut self, scene: &dyn Scene) -> ControlFlow<()>;

    /// Returns true if the run shall keep what the records of its trace are about in full; see [`Scene::contents`].
    fn wants_contents(&self) -> bool {
        false
    }

    /// Returns true to record the lines that nodes log; see [`Scene::log`].
    fn wants_log(&self) -> bool {
        false
    }

    /// A step, and a function that the simulator calls just before a node handles that step.
    fn breakpoint(&self) -> Option<(u32, fn(At))> {
        None
    }

    /// Gets the cluster once more when the run is over and judged.
    fn ends(&mut self, scene: &dyn Scene) {
        let _ = scene;
    }
}

impl<F: FnMut(&dyn Scene) -> ControlFlow<()>> Spectator for F {
    fn sees(&mut self, scene: &dyn Scene) -> ControlFlow<()> {
        self(scene)
    }
}

/// The cluster at one moment.
pub trait Scene {
    /// How many steps there were. The last one may still wait for its disk.
    fn step(&self) -> u32;

    /// How many records the trace has.
    fn noted(&self) -> usize;

    /// Virtual time in nanoseconds.
    fn time(&self) -> Nanos;

    /// How many nodes there are.
    fn nodes(&self) -> u8;

    /// What the replica looked like after its last step; the default for a node that is down.
    fn look(&self, node: NodeId) -> Observation;

    /// An entry of the log of a live node, even in the middle of a step. `None` beyond the end of the log, and for a
    /// node that is down. If a snapshot covers the index, this is the entry that was there, provided that the checks
    /// have seen it.
    fn entry(&self, node: NodeId, index: Index) -> Option<Entry>;

    /// The last index that a snapshot covers in the log of a live node; 0 if there is none.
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

    /// What a leader knows about a peer, if its system tells.
    fn progress(&self, node: NodeId, peer: NodeId) -> Option<Progress>;

    /// The state of a node's process.
    fn server(&self, node: NodeId) -> Server;

    /// What the disk of a node holds.
    fn stored(&self, node: NodeId) -> Stored<'_>;

    /// An entry of the log on the disk of a node; `None` beyond the end of the log. If a snapshot covers the index,
    /// this is the entry that was there, provided that the checks have seen it.
    fn stored_entry(&self, node: NodeId, index: Index) -> Option<Entry>;

    /// The bytes attached to the durable snapshot of a node. Empty if there are none.
    fn snapshot_metadata(&self, _node: NodeId) -> &[u8] {
        &[]
    }

    /// The messages that are on their way or held, in the order in which they were sent on each link.
    fn flights(&self) -> Vec<Flight>;

    /// Returns true if messages from one node reach another now.
    fn reaches(&self, from: NodeId, to: NodeId) -> bool;

    /// Returns true if a predicate holds now.
    fn holds(&self, predicate: &Predicate) -> bool;

    /// Like [`Scene::holds`], for any condition. By default, one that is not a [`Predicate`] is false.
    fn satisfies(&self, condition: &predicate::Condition) -> bool {
        condition.as_predicate().is_some_and(|predicate| self.holds(predicate))
    }

    /// What the checks have found so far.
    fn findings(&self) -> Option<&Findings> {
        None
    }

    /// Whether leaders may answer reads during a lease.
    fn leases(&self) -> Leases {
        Leases::Off
    }

    /// The steps that a planted mistake has changed, if the system tells.
    fn mistakes(&self) -> &[At] {
        &[]
    }

    /// What the records of the trace are about in full, in the order of the records. Empty unless the spectator asks for
    /// it, or if the run keeps no trace.
    fn contents(&self) -> &[Content] {
        &[]
    }

    /// The lines that nodes have logged so far. `None` unless the spectator asks for them.
    fn log(&self) -> Option<&NodeLog> {
        None
    }
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    /// Whether the process runs.
    pub up: bool,
    /// Whether a fault has paused it.
    pub paused: bool,
    /// Whether it waits for its disk in the middle of a step.
    pub blocked: bool,
    /// How often it has started.
    pub life: u32,
    /// The current step, or the last one.
    pub step: u32,
    /// How many events are in its inbox.
    pub inbox: usize,
    /// When its election timer fires, if it is set.
    pub election: Option<Nanos>,
    /// When its interval timer fires, or the first of those that the system numbers, if one is set.
    pub interval: Option<Nanos>,
    /// What its clock shows.
    pub clock: Nanos,
    /// The hash of the state of its state machine. Equal states have equal hashes.
    pub state: u64,
}

/// What a disk holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored<'a> {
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

/// A message on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flight {
    /// The node that sent it.
    pub from: NodeId,
    /// The node that it is sent to.
    pub to: NodeId,
    /// Its number on the link, counted from 1.
    pub number: u32,
    /// What it says.
    pub brief: MessageInfo,
    /// The step that sent it.
    pub sent_in: u32,
    /// Whether it is the second copy of a duplicated message.
    pub copy: bool,
    /// When it arrives; `None` while it is held.
    pub due: Option<Nanos>,
}

impl<S: System> World<S> {
    /// Shows the spectator the scene, if there is one.
    #[cold]
    pub(crate) fn show(&mut self) {
        let Some(mut spectator) = self.spectator.take() else { return };
        self.left = spectator.sees(&self.view()).is_break();
        self.spectator = Some(spectator);
    }

    /// Shows the spectator the end of the run, if there is one.
    pub(crate) fn show_end(&mut self) {
        if let Some(mut spectator) = self.spectator.take() {
            spectator.ends(&self.view());
        }
    }
}

impl<R: Replica> Scene for View<'_, R> {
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
        self.environment.looks[node.slot()]
    }

    fn entry(&self, node: NodeId, index: Index) -> Option<Entry> {
        let replica = self.replicas[node.slot()].as_ref()?;
        let covered = replica.snapshot().0;
        if index <= covered {
            return self.environment.checks.entry_in_memory(node, index);
        }
        (index <= self.reach(node, covered).min(replica.look().last_index)).then(|| replica.entry(index))
    }

    fn covered(&self, node: NodeId) -> Index {
        self.replicas[node.slot()].as_ref().map_or(0, |replica| replica.snapshot().0)
    }

    fn membership(&self, node: NodeId) -> Membership {
        let shown = self.replicas[node.slot()].as_ref().and_then(Observe::membership);
        shown.unwrap_or_else(|| Membership::of_first(self.replicas.len() as u32))
    }

    fn quorum_sizes(&self) -> QuorumSizes {
        *self.environment.checks.quorum_sizes()
    }

    fn progress(&self, node: NodeId, peer: NodeId) -> Option<Progress> {
        let replica = self.replicas[node.slot()].as_ref()?;
        // The checks ask only about some peers. A panic over another one must not change an observed run.
        catch_unwind(AssertUnwindSafe(|| replica.progress(peer))).ok()?
    }

    fn server(&self, node: NodeId) -> Server {
        server(self.environment, node)
    }

    fn stored(&self, node: NodeId) -> Stored<'_> {
        let disk = &self.environment.processes[node.slot()].disk;
        Stored {
            hard_state: disk.hard_state(),
            covered: disk.snapshot().last_index,
            log: disk.log(),
            unsynced: disk.unsynced(),
            state: state(disk),
        }
    }

    fn stored_entry(&self, node: NodeId, index: Index) -> Option<Entry> {
        let disk = &self.environment.processes[node.slot()].disk;
        let covered = disk.snapshot().last_index;
        if index <= covered {
            return self.environment.checks.entry_on_disk(node, index);
        }
        disk.log().get((index - covered) as usize - 1).copied()
    }

    fn snapshot_metadata(&self, node: NodeId) -> &[u8] {
        let snapshot = self.environment.processes[node.slot()].disk.snapshot();
        if snapshot.last_index == 0 { &[] } else { self.environment.states.attached(snapshot.state) }
    }

    fn flights(&self) -> Vec<Flight> {
        flights(self.environment)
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
        &self.environment.mistakes
    }

    fn contents(&self) -> &[Content] {
        self.environment.contents.all()
    }

    fn log(&self) -> Option<&NodeLog> {
        self.environment.log.as_deref()
    }
}

impl<R: Replica> View<'_, R> {
    /// The highest index that is believed when a replica says where its log ends. The checks know how far the log has
    /// come at the end of each step. In the middle of a step it may be longer. Without checks, the log on the disk
    /// serves as the measure.
    fn reach(&self, node: NodeId, covered: Index) -> Index {
        let Environment { checked, checks, processes, .. } = self.environment;
        let Process { blocked, disk, .. } = &processes[node.slot()];
        match (checked, blocked) {
            (true, false) => checks.followed(node),
            (true, true) => checks.followed(node).saturating_add(LONGEST_STEP),
            (false, _) => covered.saturating_add(disk.log().len() as u64 + LONGEST_STEP),
        }
    }
}

fn server(environment: &Environment, node: NodeId) -> Server {
    let process = &environment.processes[node.slot()];
    let due = |timer: &TimerState| timer.is_set().then_some(timer.deadline);
    let [election, interval] = &process.timers;
    let interval = process.numbered.iter().chain([interval]).filter_map(due).min();
    Server {
        up: process.up,
        paused: process.paused,
        blocked: process.blocked,
        life: process.life,
        step: process.step,
        inbox: process.inbox.len(),
        election: due(election),
        interval,
        clock: process.clock.shows(environment.now),
        state: environment.states.hash(node),
    }
}

fn state(disk: &Disk) -> DiskState {
    match (disk.damaged, disk.stalled, disk.condition) {
        (true, _, _) => DiskState::Damaged,
        (_, true, _) => DiskState::Stalled,
        (_, _, Condition::Failing) => DiskState::Failing,
        (_, _, Condition::Full) => DiskState::Full,
        (false, false, Condition::Works) => DiskState::Works,
    }
}

fn flights(environment: &Environment) -> Vec<Flight> {
    let flight = |slot: u32, due: Option<Nanos>| {
        let envelope = &environment.messages[slot];
        Flight {
            from: envelope.from,
            to: envelope.to,
            number: envelope.number,
            brief: envelope.brief,
            sent_in: envelope.sent_in,
            copy: envelope.copy,
            due,
        }
    };
    let flying = environment.queue.iter().filter_map(|(time, word)| {
        let Scheduled::Deliver(slot) = Scheduled::of_word(word) else { return None };
        Some(flight(slot, Some(time)))
    });
    let held = environment.interceptor.held().map(|held| flight(held.slot, None));
    let mut flights: Vec<Flight> = flying.chain(held).collect();
    flights.sort_unstable_by_key(|flight| (flight.from, flight.to, flight.number, flight.copy));
    flights
}

impl fmt::Debug for dyn Scene + '_ {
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
    fn damage_is_told_before_everything_else() {
        let mut disk = Disk::default();
        assert_eq!(state(&disk), DiskState::Works);
        disk.condition = Condition::Full;
        assert_eq!(state(&disk), DiskState::Full);
        disk.condition = Condition::Failing;
        assert_eq!(state(&disk), DiskState::Failing);
        disk.stalled = true;
        assert_eq!(state(&disk), DiskState::Stalled);
        disk.damaged = true;
        assert_eq!(state(&disk), DiskState::Damaged);
    }
}
