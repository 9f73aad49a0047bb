//! The links between the nodes of a scenario's regions. A plan's `network.links` begin with them.

use crate::model::geography::Geography;
use crate::model::plan::{LinkPlan, Plan};

impl Geography {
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
