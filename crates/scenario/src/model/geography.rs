//! Where the nodes and the clients are: a scenario's `regions`, and the places of its client groups.
//!
//! A plan's `network.links` begin with the latencies between the nodes of these regions.

use crate::model::plan::{LinkPlan, Plan};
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

    /// The links between the nodes of each pair of regions, which differ from `default_link` in their latency.
    pub(crate) fn links(&self, default_link: &LinkPlan) -> Vec<(u64, u64, LinkPlan)> {
        let mut links = Vec::new();
        for (a, b, round_trip) in &self.round_trips {
            let link = LinkPlan { latency: round_trip.halved(), ..default_link.clone() };
            let (a, b) = (self.regions[*a].1, self.regions[*b].1);
            links.extend((a != b).then(|| (a, b, link.clone())));
            links.push((b, a, link));
        }
        links.retain(|(from, to, _)| *from != 0 && *to != 0);
        links
    }

    /// Returns false if the plan has been edited so that this no longer describes it.
    pub(crate) fn describes(&self, plan: &Plan) -> bool {
        let (placed_nodes, all_nodes) =
            (self.regions.iter().fold(0, |all, (_, nodes)| all | nodes), (1_u64 << plan.nodes) - 1);
        (self.regions.is_empty() || placed_nodes == all_nodes)
            && plan.network.links.starts_with(&self.links(&plan.network.all))
            && (self.clients.is_empty() || self.clients.len() == plan.clients.len())
            && self.clients.iter().all(|place| place.node.is_none_or(|node| node.0 < plan.nodes))
    }
}
