//! Where the nodes and the clients are: a scenario's `regions`, and the places of its client groups.

use crate::random::distribution::Distribution;
use whitewater_check::types::NodeId;

/// The regions, the round trips between them, and the places of the clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Geography {
    /// The name of each region, and a bitmask of its nodes.
    pub regions: Vec<(String, u64)>,
    /// Positions of two regions in `regions`, and their round-trip time. Each pair appears once at most.
    pub round_trips: Vec<(usize, usize, Distribution)>,
    /// The place of each of the plan's client groups. Empty if no group has one.
    pub clients: Vec<ClientPlace>,
}

/// Where a group of clients is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClientPlace {
    /// A position in [`Geography::regions`].
    pub region: Option<usize>,
    /// The only node to which the clients send requests.
    pub node: Option<NodeId>,
}

impl Geography {
    /// The position of the region that has `node`.
    #[must_use]
    pub fn region_of(&self, node: NodeId) -> Option<usize> {
        self.regions.iter().position(|(_, nodes)| nodes & node.bit() != 0)
    }

    /// The one-way latency between two regions. `None` stands for the network's own.
    #[must_use]
    pub fn latency(&self, a: usize, b: usize) -> Option<Distribution> {
        let is_pair = |(from, to, _): &&(usize, usize, _)| (*from, *to) == (a, b) || (*from, *to) == (b, a);
        self.round_trips.iter().find(is_pair).map(|(_, _, round_trip)| round_trip.halved())
    }
}
