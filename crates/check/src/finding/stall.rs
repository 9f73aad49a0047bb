//! The kinds of liveness violation, which are reported under the `progress` property.

/// The kind of a liveness violation, named after what the stalled cluster failed to do.
///
/// For every kind except `Recovery`, [`Finding::at`](crate::finding::Finding::at) gives
/// the affected node and the start of the liveness probe that failed.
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
    /// The failures of the capacity check.
    pub const CAPACITY: [Self; 4] =
        [Self::Capacity, Self::RepeatedData, Self::EndlessSnapshots, Self::BlockedBySlowNode];

    /// The failures of the probes.
    pub const PROBES: [Self; 8] = [
        Self::Joint,
        Self::Change,
        Self::Transfer,
        Self::Read,
        Self::CatchUp,
        Self::LostRequest,
        Self::UnstableLeader,
        Self::StarvedRead,
    ];

    /// Reads the kind from the text that a file has stored.
    #[must_use]
    pub fn from_stored(text: &str) -> Self {
        let mut kinds = Self::PROBES.into_iter().chain(Self::CAPACITY);
        kinds.find(|kind| text.starts_with(kind.title())).unwrap_or(Self::Recovery)
    }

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
