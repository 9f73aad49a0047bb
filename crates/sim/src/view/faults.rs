//! The injected faults that still matter after the fault phase.

use whitewater_check::types::{Index, NodeId, Term};

/// A disk wipe: the node, and the term and last log index that its disk held before the wipe.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskWipe {
    pub node: NodeId,
    pub term: Term,
    pub last_index: Index,
    /// Whether a backup took the disk's place.
    pub is_restore: bool,
}
