//! A copy of the whole cluster's state at one position in a debugged run. The copy stays valid after
//! the run ends.

use std::cell::Cell;
use std::ops::ControlFlow;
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

/// Captures the cluster at one of a run's states, counted from 1, or else at its end.
pub(crate) struct Capture {
    pub(crate) states_left: Option<usize>,
    pub(crate) cluster: Rc<Cell<Option<PausedCluster>>>,
}

impl RunObserver for Capture {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        let Some(states_left) = &mut self.states_left else { return ControlFlow::Continue(()) };
        if *states_left == 1 {
            self.cluster.set(Some(PausedCluster::capture(cluster)));
        }
        *states_left = states_left.saturating_sub(1);
        // The simulator may report further states at the same virtual time before it stops.
        if *states_left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        if self.states_left.is_none() {
            self.cluster.set(Some(PausedCluster::capture(cluster)));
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
