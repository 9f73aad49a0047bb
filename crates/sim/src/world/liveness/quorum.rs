//! Searches for a fully connected quorum. If one exists, the cluster can make progress.

use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::types::NodeId;
use whitewater_scenario::text::nodes_in_mask;

/// The largest fully connected set of voters among `nodes` that is a quorum of each configuration; the empty
/// set if there is none. The search is exact, because an empty result excuses a stall.
pub(crate) fn connected_quorum(
    configurations: &[Membership],
    sizes: &QuorumSizes,
    nodes: u64,
    connected: impl Fn(NodeId, NodeId) -> bool,
) -> u64 {
    let voters =
        nodes & configurations.iter().fold(0, |set, members| set | members.voters | members.outgoing);
    let mut search = CliqueSearch { neighbours: [0; 64], configurations, sizes, best: 0 };
    for node in nodes_in_mask(voters) {
        let peers = nodes_in_mask(voters).filter(|&peer| peer != node && connected(node, peer));
        search.neighbours[node.slot()] = peers.fold(0, |set, peer| set | peer.bit());
    }
    search.extend(0, voters);
    search.best
}

/// A branch-and-bound search for a maximum clique.
struct CliqueSearch<'a> {
    neighbours: [u64; 64],
    configurations: &'a [Membership],
    sizes: &'a QuorumSizes,
    best: u64,
}

impl CliqueSearch<'_> {
    /// Extends `chosen` by nodes of `candidates`, each of which is connected to all of `chosen`.
    fn extend(&mut self, chosen: u64, candidates: u64) {
        let bound = chosen.count_ones() + self.colour_count(candidates);
        let is_possible = |members: &Membership| {
            self.sizes.makes_progress(*members, chosen | candidates)
                && bound >= self.sizes.election(members.voters.count_ones())
        };
        // Prune a branch that cannot beat the best clique, or cannot contain a quorum.
        if bound <= self.best.count_ones() || !self.configurations.iter().all(is_possible) {
            return;
        }
        // Choosing the node with the fewest neighbours rules out the most others.
        let pivot = nodes_in_mask(candidates)
            .min_by_key(|node| (candidates & self.neighbours[node.slot()]).count_ones());
        // If every candidate needs its own colour, the candidates already form a clique.
        match pivot.filter(|_| bound < (chosen | candidates).count_ones()) {
            None => self.best = chosen | candidates,
            Some(node) => {
                self.extend(chosen | node.bit(), candidates & self.neighbours[node.slot()]);
                self.extend(chosen, candidates & !node.bit());
            }
        }
    }

    /// The size of a greedy colouring of `nodes`. A clique has at most one node of each colour, and only a
    /// clique needs a colour for every node.
    fn colour_count(&self, mut nodes: u64) -> u32 {
        let mut colours = 0;
        while nodes != 0 {
            colours += 1;
            let mut uncoloured = nodes;
            while uncoloured != 0 {
                let node = uncoloured.trailing_zeros() as usize;
                nodes &= !(1 << node);
                uncoloured &= nodes & !self.neighbours[node];
            }
        }
        colours
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::network::{bridged, ring};
    use whitewater_scenario::draws::{Key, Purpose};

    fn find_quorum(nodes: u8, live: u64, reaches: impl Fn(NodeId) -> u64) -> u64 {
        connected_quorum(&[Membership::of_first(u32::from(nodes))], &QuorumSizes::default(), live, |a, b| {
            reaches(a) & b.bit() != 0 && reaches(b) & a.bit() != 0
        })
    }

    #[test]
    fn live_majority_on_healthy_network_is_a_quorum() {
        for (nodes, live, expected) in
            [(5, 0b11111, 0b11111), (5, 0b10101, 0b10101), (5, 0b101, 0), (1, 1, 1)]
        {
            assert_eq!(find_quorum(nodes, live, |_| u64::MAX), expected);
        }
        assert_eq!(find_quorum(63, u64::MAX >> 1, |_| u64::MAX), u64::MAX >> 1);
    }

    #[test]
    fn node_that_cannot_receive_is_excluded_from_quorum() {
        let deaf = NodeId(2);
        let reaches = |node| if node == deaf { u64::MAX } else { !deaf.bit() };
        assert_eq!(find_quorum(5, 0b11111, reaches), 0b11011);
        assert_eq!(find_quorum(3, 0b111, reaches), 0b011);
    }

    #[test]
    fn bridge_partition_has_a_quorum_but_seven_node_ring_has_none() {
        let quorum = find_quorum(5, 0b11111, bridged(NodeId(2), 5));
        assert_eq!((quorum.count_ones(), quorum & 0b100), (3, 0b100));
        assert_eq!(
            find_quorum(7, 0b111_1111, ring(7)),
            0,
            "neighbours hear each other, and no four of them do"
        );
    }

    #[test]
    fn joint_configuration_needs_a_majority_of_both_voter_sets() {
        let members = Membership { voters: 0b11100, outgoing: 0b00111, learners: 0b100000 };
        let find_quorum = |live| connected_quorum(&[members], &QuorumSizes::default(), live, |_, _| true);
        assert_eq!(find_quorum(u64::MAX), 0b11111);
        assert_eq!((find_quorum(0b111100), find_quorum(0b01110)), (0, 0b01110));
    }

    #[test]
    fn quorum_is_found_despite_many_smaller_cliques() {
        // The first 30 nodes form disconnected pairs, and reach only 16 of the other 33.
        let reaches = |node: NodeId| match node.0 {
            0..30 => ((1 << 46) - 1) & !(0b11 << (node.0 / 2 * 2)),
            _ => u64::MAX,
        };
        assert_eq!(find_quorum(63, u64::MAX >> 1, reaches), u64::MAX >> 31 << 30);
    }

    #[test]
    fn quorum_search_matches_brute_force() {
        for seed in 0..300 {
            let key = Key::new(seed, Purpose::Settle, 0);
            let members =
                Membership { voters: key.draw(0) & 0xff | 1, outgoing: key.draw(1) & 0xff, learners: 0 };
            let connected = |a: NodeId, b: NodeId| a == b || key.draw(a.bit() | b.bit()) & 3 != 0;
            let is_valid_quorum = |set: &u64| {
                let is_clique = nodes_in_mask(*set).all(|a| nodes_in_mask(*set).all(|b| connected(a, b)));
                is_clique && set & !members.all_nodes() == 0 && members.has_quorum(*set)
            };
            let largest = (0..256).filter(is_valid_quorum).map(u64::count_ones).max().unwrap_or(0);
            let found = connected_quorum(&[members], &QuorumSizes::default(), 0xff, connected);
            assert!(found.count_ones() == largest && (found == 0 || is_valid_quorum(&found)), "seed {seed}");
        }
    }

    #[test]
    fn quorum_search_terminates_on_worst_case_graph() {
        // Triples of mutually disconnected nodes: the most maximal cliques possible, all too small.
        let reaches = |node: NodeId| !(0b111_u64 << (node.0 / 3 * 3));
        assert_eq!(find_quorum(63, u64::MAX >> 1, reaches), 0);
    }
}
