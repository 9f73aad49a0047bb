//! Searches for a quorum whose nodes can all reach each other. If such a quorum exists, the cluster
//! can make progress.

use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::types::NodeId;
use whitewater_scenario::text::nodes_in_mask;

/// Returns a bitmask of the largest fully connected set of voters among `nodes` that is a quorum of
/// every given configuration, or 0 if there is none. The search must be exact, because the liveness
/// check is skipped when no quorum is found.
pub(crate) fn find_connected_quorum(
    configurations: &[Membership],
    quorum_sizes: &QuorumSizes,
    nodes: u64,
    are_connected: impl Fn(NodeId, NodeId) -> bool,
) -> u64 {
    let voters =
        nodes & configurations.iter().fold(0, |mask, members| mask | members.voters | members.outgoing);
    let mut search = CliqueSearch { neighbour_masks: [0; 64], configurations, quorum_sizes, best_clique: 0 };
    for node in nodes_in_mask(voters) {
        let peers = nodes_in_mask(voters).filter(|&peer| peer != node && are_connected(node, peer));
        search.neighbour_masks[node.slot()] = peers.fold(0, |mask, peer| mask | peer.bit());
    }
    search.extend_clique(0, voters);
    search.best_clique
}

/// A branch-and-bound search for a maximum clique.
struct CliqueSearch<'a> {
    neighbour_masks: [u64; 64],
    configurations: &'a [Membership],
    quorum_sizes: &'a QuorumSizes,
    best_clique: u64,
}

impl CliqueSearch<'_> {
    /// Searches for larger cliques by adding nodes from `addable_nodes` to `clique`. Every node in
    /// `addable_nodes` is connected to every node in `clique`.
    fn extend_clique(&mut self, clique: u64, addable_nodes: u64) {
        let max_clique_size = clique.count_ones() + self.greedy_colour_count(addable_nodes);
        let may_contain_quorum = |members: &Membership| {
            self.quorum_sizes.can_elect_and_commit(*members, clique | addable_nodes)
                && max_clique_size >= self.quorum_sizes.election(members.voters.count_ones())
        };
        // Prune a branch that cannot beat the best clique, or cannot contain a quorum.
        if max_clique_size <= self.best_clique.count_ones()
            || !self.configurations.iter().all(may_contain_quorum)
        {
            return;
        }
        // Branch on the node with the fewest neighbours, because adding it rules out the most other nodes.
        let pivot_node = nodes_in_mask(addable_nodes)
            .min_by_key(|node| (addable_nodes & self.neighbour_masks[node.slot()]).count_ones());
        // If the colouring needs one colour per node, the addable nodes already form a clique.
        match pivot_node.filter(|_| max_clique_size < (clique | addable_nodes).count_ones()) {
            None => self.best_clique = clique | addable_nodes,
            Some(node) => {
                self.extend_clique(clique | node.bit(), addable_nodes & self.neighbour_masks[node.slot()]);
                self.extend_clique(clique, addable_nodes & !node.bit());
            }
        }
    }

    /// Returns the number of colours in a greedy graph colouring of `nodes`. The count is an upper
    /// bound on the size of any clique, and equals the number of nodes only if all of them form a
    /// clique.
    fn greedy_colour_count(&self, mut nodes: u64) -> u32 {
        let mut colour_count = 0;
        while nodes != 0 {
            colour_count += 1;
            let mut colourable_nodes = nodes;
            while colourable_nodes != 0 {
                let node = colourable_nodes.trailing_zeros() as usize;
                nodes &= !(1 << node);
                colourable_nodes &= nodes & !self.neighbour_masks[node];
            }
        }
        colour_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::network::{bridge_reachability, ring_reachability};
    use whitewater_scenario::draws::{Key, KeyPurpose};

    fn find_quorum(node_count: u8, live_nodes: u64, reachable_from: impl Fn(NodeId) -> u64) -> u64 {
        find_connected_quorum(
            &[Membership::with_first_voters(u32::from(node_count))],
            &QuorumSizes::default(),
            live_nodes,
            |a, b| reachable_from(a) & b.bit() != 0 && reachable_from(b) & a.bit() != 0,
        )
    }

    #[test]
    fn live_majority_on_healthy_network_is_a_quorum() {
        for (nodes, live_nodes, expected) in
            [(5, 0b11111, 0b11111), (5, 0b10101, 0b10101), (5, 0b101, 0), (1, 1, 1)]
        {
            assert_eq!(find_quorum(nodes, live_nodes, |_| u64::MAX), expected);
        }
        assert_eq!(find_quorum(63, u64::MAX >> 1, |_| u64::MAX), u64::MAX >> 1);
    }

    #[test]
    fn node_that_cannot_receive_is_excluded_from_quorum() {
        let send_only_node = NodeId(2);
        let reachable_from = |node| if node == send_only_node { u64::MAX } else { !send_only_node.bit() };
        assert_eq!(find_quorum(5, 0b11111, reachable_from), 0b11011);
        assert_eq!(find_quorum(3, 0b111, reachable_from), 0b011);
    }

    #[test]
    fn partial_partition_has_quorum_only_if_a_majority_is_fully_connected() {
        let quorum = find_quorum(5, 0b11111, bridge_reachability(NodeId(2), 5));
        assert_eq!((quorum.count_ones(), quorum & 0b100), (3, 0b100));
        assert_eq!(
            find_quorum(7, 0b111_1111, ring_reachability(7)),
            0,
            "neighbours hear each other, and no four of them do"
        );
    }

    #[test]
    fn joint_configuration_needs_a_majority_of_both_voter_sets() {
        let members = Membership { voters: 0b11100, outgoing: 0b00111, learners: 0b100000 };
        let find_quorum =
            |live_nodes| find_connected_quorum(&[members], &QuorumSizes::default(), live_nodes, |_, _| true);
        assert_eq!(find_quorum(u64::MAX), 0b11111);
        assert_eq!((find_quorum(0b111100), find_quorum(0b01110)), (0, 0b01110));
    }

    #[test]
    fn quorum_search_finds_majority_among_many_smaller_connected_groups() {
        // The first 30 nodes form pairs whose two nodes cannot reach each other. These 30 nodes reach only
        // 16 of the other 33, which are fully connected.
        let reachable_from = |node: NodeId| match node.0 {
            0..30 => ((1 << 46) - 1) & !(0b11 << (node.0 / 2 * 2)),
            _ => u64::MAX,
        };
        assert_eq!(find_quorum(63, u64::MAX >> 1, reachable_from), u64::MAX >> 31 << 30);
    }

    #[test]
    fn quorum_search_matches_brute_force() {
        for seed in 0..300 {
            let key = Key::new(seed, KeyPurpose::Settle, 0);
            let members =
                Membership { voters: key.draw(0) & 0xff | 1, outgoing: key.draw(1) & 0xff, learners: 0 };
            let are_connected = |a: NodeId, b: NodeId| a == b || key.draw(a.bit() | b.bit()) & 3 != 0;
            let is_valid_quorum = |mask: &u64| {
                let is_clique =
                    nodes_in_mask(*mask).all(|a| nodes_in_mask(*mask).all(|b| are_connected(a, b)));
                is_clique && mask & !members.all_nodes() == 0 && members.has_quorum(*mask)
            };
            let largest_size = (0..256).filter(is_valid_quorum).map(u64::count_ones).max().unwrap_or(0);
            let found_quorum =
                find_connected_quorum(&[members], &QuorumSizes::default(), 0xff, are_connected);
            assert!(
                found_quorum.count_ones() == largest_size
                    && (found_quorum == 0 || is_valid_quorum(&found_quorum)),
                "seed {seed}"
            );
        }
    }

    #[test]
    fn quorum_search_terminates_on_worst_case_graph() {
        // Splitting the nodes into mutually disconnected triples yields the largest possible number of
        // maximal cliques, and none of those cliques is a majority.
        let reachable_from = |node: NodeId| !(0b111_u64 << (node.0 / 3 * 3));
        assert_eq!(find_quorum(63, u64::MAX >> 1, reachable_from), 0);
    }
}
