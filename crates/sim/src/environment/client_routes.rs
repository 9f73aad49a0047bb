//! The way between a client in a region and a node. It shares the fate of the links of that region's nodes.

use crate::environment::Environment;
use crate::net::network::SendOutcome;
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::Geography;
use whitewater_scenario::text::nodes_in_mask;

/// The routes of one group of clients.
#[derive(Debug)]
pub(crate) struct Routes {
    /// A bitmask of the nodes in the group's region.
    local_nodes: u64,
    /// The one-way latency to each node, unless it is the network's own.
    latencies: Vec<Option<Distribution>>,
}

/// The routes of each client group. Empty in a scenario without regions.
pub(super) fn plan_routes(geography: &Geography, node_count: u8) -> Vec<Routes> {
    let routes_from = |region: usize| {
        let latency = |node| geography.latency(region, geography.region_of(NodeId(node))?);
        Routes { local_nodes: geography.regions[region].1, latencies: (0..node_count).map(latency).collect() }
    };
    geography.clients.iter().map_while(|place| place.region.map(routes_from)).collect()
}

impl Environment {
    /// The delay of a request to `node`, or of its response; `None` if it is lost.
    #[cold]
    pub(super) fn delay_on_route(
        &mut self,
        command: Command,
        node: NodeId,
        is_response: bool,
        random_bits: u64,
    ) -> Option<Nanos> {
        let delay = self.direct_client_latency(random_bits)?;
        // A scripted client is in no region.
        let Some(group) = self.clients.group_of(command.client()) else { return Some(delay) };
        let Routes { local_nodes, latencies } = &self.client_routes[group];
        let retransmission_time = if self.network.client_latency(random_bits).is_none() { delay } else { 0 };
        let delay = latencies[node.slot()].as_ref().map_or(delay, |latency| {
            latency.sample((random_bits >> 32) as u32).saturating_add(retransmission_time)
        });
        if *local_nodes == 0 || local_nodes & node.bit() != 0 {
            return Some(delay);
        }
        let ways = || {
            nodes_in_mask(*local_nodes).map(|local| if is_response { (node, local) } else { (local, node) })
        };
        if ways()
            .all(|(from, to)| self.network.is_cut(from, to) || self.interceptor.blocks_all_messages(from, to))
        {
            for (from, to) in ways() {
                self.interceptor.block_link(from, to);
            }
            return None;
        }
        let links = if is_response { (node.bit(), *local_nodes) } else { (*local_nodes, node.bit()) };
        let outcome = SendOutcome::Arrives { delay, duplicate_delay: None };
        self.delay_with_slowdowns(links, outcome, random_bits)
    }

    /// The delay of an answer to the node that has forwarded its request; `None` if it gets no further.
    #[cold]
    pub(super) fn delay_to_relay(&mut self, command: Command, from: NodeId, relay: NodeId) -> Option<Nanos> {
        let process = &self.processes[relay.slot()];
        if !process.is_up || process.is_paused || self.interceptor.block_link(from, relay) {
            return None;
        }
        let random_bits = mix(self.clients.draw_network_bits(command, true), from.bit());
        self.delay_with_slowdowns(
            (from.bit(), relay.bit()),
            self.network.carry(from, relay, random_bits),
            random_bits,
        )
    }

    fn delay_with_slowdowns(
        &self,
        links: (u64, u64),
        outcome: SendOutcome,
        random_bits: u64,
    ) -> Option<Nanos> {
        match self.slowdowns.degrade(links, outcome, (self.now, self.connections.loss()), random_bits) {
            SendOutcome::Arrives { delay, .. } => Some(delay),
            SendOutcome::Cut | SendOutcome::Lost => None,
        }
    }
}
