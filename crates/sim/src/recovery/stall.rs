//! The kinds of liveness violation, which are reported under the `progress` property.

use whitewater_check::types::NodeId;

/// The kind of a liveness violation, named after what the stalled cluster failed to do.
///
/// For every kind except `Recovery`, [`Finding::at`](whitewater_check::finding::Finding::at) gives
/// the affected node and the start of the liveness probe that failed.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    /// The cluster did not elect a leader, complete a write, or bring all members up to date.
    Recovery,
    /// The cluster did not leave a joint configuration.
    Joint,
    /// The cluster did not commit a membership change.
    Change,
    /// The target of a leadership transfer did not become leader.
    Transfer,
    /// A node did not respond to a read.
    Read,
    /// A lagging follower did not catch up while clients kept writing.
    CatchUp,
    /// A healthy cluster did not respond to some of several concurrent requests.
    LostRequest,
    /// The leaders of a healthy cluster kept stepping down.
    UnstableLeader,
    /// A node answered a read only after the clients had stopped writing.
    StarvedRead,
    /// A node or a backlog stayed behind, although the links and disks could carry the load with a wide margin.
    Capacity,
    /// Like `Capacity`, because most of what the leader sent was data that it had sent before.
    RepeatedData,
    /// Like `Capacity`, because each snapshot was outdated before the follower had restored it.
    EndlessSnapshots,
    /// A healthy quorum committed nothing while another node was behind.
    BlockedBySlowNode,
}

impl Stall {
    /// The heading for this kind of liveness violation. The violation's text starts with the heading.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::Recovery => "cluster did not recover",
            Self::Joint => "cluster did not leave its joint configuration",
            Self::Change => "membership change did not complete",
            Self::Transfer => "leadership transfer did not complete",
            Self::Read => "read did not complete",
            Self::LostRequest => "request got no response",
            Self::UnstableLeader => "leaders kept stepping down",
            Self::StarvedRead => "read was not answered under load",
            Self::Capacity => "cluster did not catch up despite spare capacity",
            Self::RepeatedData => "leader filled a link with repeated data",
            Self::EndlessSnapshots => "follower kept needing another snapshot",
            Self::BlockedBySlowNode => "commits stopped for a node that the quorum does not need",
            Self::CatchUp => "follower did not catch up under load",
        }
    }
}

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
