//! The two releases of an upgrade test, and which of them each node runs.

use whitewater_check::types::NodeId;

/// One of the two builds of the system under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Release {
    /// The previous release.
    Old,
    /// The release under test.
    New,
}

impl Release {
    /// Both releases, in the order of their discriminants.
    pub const ALL: [Self; 2] = [Self::Old, Self::New];

    /// The release of `node`, if the nodes in this bitmask run the old one.
    #[must_use]
    pub fn of(node: NodeId, old_nodes: u64) -> Self {
        if old_nodes & node.bit() == 0 { Self::New } else { Self::Old }
    }

    /// `old` or `new`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Old => "old",
            Self::New => "new",
        }
    }
}

/// Which release the nodes run until an `upgrade`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReleasePlan {
    /// The nodes that start on the old release, as a bitmask.
    pub old_nodes: u64,
    /// In a control run, the release that stands in for both. The actions still select and restart the same nodes.
    pub control: Option<Release>,
}
