//! Why a cluster has stalled.

pub use whitewater_check::finding::Stall;
use whitewater_check::types::NodeId;

/// A leader that cannot commit, and that a stalled cluster has not replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UselessLeader {
    /// It gets no acknowledgements from a quorum, but wins the elections again.
    KeepsWinning(NodeId),
    /// It is not connected to a quorum, and the nodes in this bitmask ignore vote requests.
    Protected(NodeId, u64),
    /// It is not connected to a quorum, and no node challenges it successfully.
    Isolated(NodeId),
}
