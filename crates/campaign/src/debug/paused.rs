//! A copy of the whole cluster's state at one position in a debugged run. The copy stays valid after
//! the run ends.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};
use std::rc::Rc;
use whitewater_check::observe::{Observation, Progress};
use whitewater_check::types::{Entry, Index, Nanos, NodeId};
use whitewater_sim::contract_types::HardState;
use whitewater_sim::scene::RunObserver;
use whitewater_sim::scene::{ClusterState, MessageInFlight, ProcessState};
use whitewater_sim::trace::DiskState;

/// The state of the cluster at the position where the debugger is paused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PausedCluster {
    /// The number of steps so far.
    pub step: u32,
    /// Virtual time in nanoseconds.
    pub time: Nanos,
    /// The state of each node, indexed by zero-based node ID.
    pub nodes: Vec<PausedNode>,
    /// The messages in flight, including held messages.
    pub flights: Vec<MessageInFlight>,
}

/// The state of one node at the position where the debugger is paused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PausedNode {
    /// The ID of the node.
    pub node: NodeId,
    /// The node's observed Raft state after its last step.
    pub look: Observation,
    /// The simulator's state for the node: its process, its clock and its timers.
    pub server: ProcessState,
    /// The log, from index 1. If the node is down, the log on its disk.
    pub log: Vec<Entry>,
    /// The last index of the node's log that is included in a snapshot. 0 if there is no snapshot.
    pub covered: Index,
    /// The durable term and vote.
    pub hard_state: HardState,
    /// The durable log, from index 1.
    pub stored: Vec<Entry>,
    /// The last index of the durable log that a snapshot covers. 0 if there is no snapshot.
    pub covered_on_disk: Index,
    /// The number of disk records that are written but not yet fsynced.
    pub unsynced: usize,
    /// The state of the disk.
    pub disk: DiskState,
    /// The leader's replication progress for each peer. Empty if the node is not the leader or its
    /// system does not report progress.
    pub progress: Vec<(NodeId, Progress)>,
    /// The nodes that messages from this node cannot reach, as a bit set of zero-based node IDs.
    pub cut_off: u64,
}

/// The number of the state in which a run ends. The others are counted from 1.
pub(crate) const FINAL_STATE: usize = usize::MAX;

/// One rerun captures at most this many states, with about this many log entries in all.
const MAX_STATES_PER_RERUN: usize = 32;
const MAX_ENTRIES_PER_RERUN: usize = 4_000_000;

/// The states that the last rerun has captured, by their numbers.
pub(crate) type CapturedStates = BTreeMap<usize, PausedCluster>;

/// Captures the cluster in some of a run's states.
pub(crate) struct Capture {
    wanted: RangeInclusive<usize>,
    state_count: usize,
    pub(crate) states: Rc<RefCell<CapturedStates>>,
}

impl Capture {
    /// Captures the state `number`. If that is near the `previous` ones, the user is stepping and will want the next too.
    pub(crate) fn new(number: usize, previous: &CapturedStates) -> Self {
        let window = |cluster: &PausedCluster| {
            let entry_count: usize =
                cluster.nodes.iter().map(|node| node.log.len() + node.stored.len()).sum();
            (MAX_ENTRIES_PER_RERUN / entry_count.max(1)).clamp(1, MAX_STATES_PER_RERUN)
        };
        let nearest = previous.iter().min_by_key(|(other, _)| other.abs_diff(number));
        let wanted = match nearest.filter(|(other, _)| other.abs_diff(number) <= MAX_STATES_PER_RERUN) {
            Some((other, cluster)) if *other > number => number.saturating_sub(window(cluster) - 1)..=number,
            Some((_, cluster)) => number..=number + window(cluster) - 1,
            None => number..=number,
        };
        Self { wanted, state_count: 0, states: Rc::default() }
    }
}

impl RunObserver for Capture {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        self.state_count += 1;
        if self.wanted.contains(&self.state_count) {
            self.states.borrow_mut().insert(self.state_count, PausedCluster::capture(cluster));
        }
        // The simulator may report further states at the same virtual time before it stops.
        if self.state_count >= *self.wanted.end() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        if self.wanted.contains(&FINAL_STATE) {
            self.states.borrow_mut().insert(FINAL_STATE, PausedCluster::capture(cluster));
        }
    }
}

impl PausedCluster {
    pub(crate) fn capture(cluster: &dyn ClusterState) -> Self {
        Self {
            step: cluster.step(),
            time: cluster.time(),
            nodes: node_ids(cluster).map(|node| PausedNode::capture(cluster, node)).collect(),
            flights: cluster.flights(),
        }
    }
}

impl PausedNode {
    fn capture(cluster: &dyn ClusterState, node: NodeId) -> Self {
        let (observation, process, disk_contents) =
            (cluster.look_mid_step(node), cluster.server(node), cluster.stored(node));
        let peers = || node_ids(cluster).filter(|peer| *peer != node);
        let read_memory_log = || (1..).map_while(|index| cluster.entry(node, index)).collect();
        let durable_log: Vec<Entry> = (1..).map_while(|index| cluster.stored_entry(node, index)).collect();
        let peer_progress = |peer| cluster.progress(node, peer).map(|progress| (peer, progress));
        let unreachable_peers = peers().filter(|peer| !cluster.reaches(node, *peer));
        Self {
            node,
            look: observation,
            server: process,
            log: if process.up { read_memory_log() } else { durable_log.clone() },
            hard_state: disk_contents.hard_state,
            covered: if process.up { cluster.covered(node) } else { disk_contents.covered },
            stored: durable_log,
            covered_on_disk: disk_contents.covered,
            unsynced: disk_contents.unsynced,
            disk: disk_contents.state,
            progress: peers().filter_map(peer_progress).collect(),
            cut_off: unreachable_peers.fold(0, |mask, peer| mask | peer.bit()),
        }
    }
}

fn node_ids(cluster: &dyn ClusterState) -> impl Iterator<Item = NodeId> + use<> {
    (0..cluster.nodes()).map(NodeId)
}
