//! The injected faults that still matter after the fault phase.

use whitewater_check::types::{Index, NodeId, Term};

/// The faults that stay active during the recovery phase. Nodes are given as bitmasks, and
/// partitions and message faults by ID.
#[derive(Clone, Debug, Default)]
pub(crate) struct PermanentFaults {
    pub crashed_nodes: u64,
    pub paused_nodes: u64,
    pub stalled_disks: u64,
    pub broken_disks: u64,
    pub drifting_clocks: u64,
    pub partition_ids: Vec<u32>,
    pub interception_ids: Vec<u32>,
}

/// A disk wipe: the node, and the term and last log index that its disk held before the wipe.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskWipe {
    pub node: NodeId,
    pub term: Term,
    pub last_index: Index,
}
