//! Searches for a quorum whose nodes all hear each other. If there is one, the cluster can make progress.

use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::types::NodeId;
use whitewater_scenario::text::nodes_of;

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
    let mut search = Search { neighbours: [0; 64], configurations, sizes, best: 0 };
    for node in nodes_of(voters) {
        let peers = nodes_of(voters).filter(|&peer| peer != node && connected(node, peer));
        search.neighbours[node.slot()] = peers.fold(0, |set, peer| set | peer.bit());
    }
    search.extend(0, voters);
    search.best
}

/// A branch-and-bound search for a maximum clique.
struct Search<'a> {
    neighbours: [u64; 64],
    configurations: &'a [Membership],
    sizes: &'a QuorumSizes,
    best: u64,
}

impl Search<'_> {
    /// Extends `chosen` by nodes of `open`, each of which is connected to all of `chosen`.
    fn extend(&mut self, chosen: u64, open: u64) {
        let bound = chosen.count_ones() + self.colours(open);
        let is_possible = |members: &Membership| {
            self.sizes.makes_progress(*members, chosen | open)
                && bound >= self.sizes.election(members.voters.count_ones())
        };
        if bound <= self.best.count_ones() || !self.configurations.iter().all(is_possible) {
            return;
        }
        // Choosing the node with the fewest neighbours rules out the most others.
        let worst = nodes_of(open).min_by_key(|node| (open & self.neighbours[node.slot()]).count_ones());
        match worst.filter(|_| bound < (chosen | open).count_ones()) {
            None => self.best = chosen | open,
            Some(node) => {
                self.extend(chosen | node.bit(), open & self.neighbours[node.slot()]);
                self.extend(chosen, open & !node.bit());
            }
        }
    }

    /// The size of a greedy colouring of `nodes`. A clique has at most one node of each colour, and only a
    /// clique needs a colour for every node.
    fn colours(&self, mut nodes: u64) -> u32 {
        let mut colours = 0;
        while nodes != 0 {
            colours += 1;
            let mut free = nodes;
            while free != 0 {
                let node = free.trailing_zeros() as usize;
                nodes &= !(1 << node);
                free &= nodes & !self.neighbours[node];
            }
        }
        colours
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::network::{bridged, ring};
    use whitewater_scenario::chance::{Key, Purpose};

    fn among(nodes: u8, live: u64, reaches: impl Fn(NodeId) -> u64) -> u64 {
        connected_quorum(&[Membership::of_first(u32::from(nodes))], &QuorumSizes::default(), live, |a, b| {
            reaches(a) & b.bit() != 0 && reaches(b) & a.bit() != 0
        })
    }

    #[test]
    fn live_nodes_of_a_healthy_network_are_a_quorum_if_they_are_enough() {
        for (nodes, live, expected) in
            [(5, 0b11111, 0b11111), (5, 0b10101, 0b10101), (5, 0b101, 0), (1, 1, 1)]
        {
            assert_eq!(among(nodes, live, |_| u64::MAX), expected);
        }
        assert_eq!(among(63, u64::MAX >> 1, |_| u64::MAX), u64::MAX >> 1);
    }

    #[test]
    fn a_node_that_is_deaf_is_left_out() {
        let deaf = NodeId(2);
        let reaches = |node| if node == deaf { u64::MAX } else { !deaf.bit() };
        assert_eq!(among(5, 0b11111, reaches), 0b11011);
        assert_eq!(among(3, 0b111, reaches), 0b011);
    }

    #[test]
    fn a_bridge_leaves_one_of_the_halves_with_it() {
        let quorum = among(5, 0b11111, bridged(NodeId(2), 5));
        assert_eq!((quorum.count_ones(), quorum & 0b100), (3, 0b100));
        assert_eq!(among(7, 0b111_1111, ring(7)), 0, "neighbours hear each other, and no four of them do");
    }

    #[test]
    fn both_halves_of_a_joint_configuration_are_needed() {
        let members = Membership { voters: 0b11100, outgoing: 0b00111, learners: 0b100000 };
        let among = |live| connected_quorum(&[members], &QuorumSizes::default(), live, |_, _| true);
        assert_eq!(among(u64::MAX), 0b11111);
        assert_eq!((among(0b111100), among(0b01110)), (0, 0b01110));
    }

    #[test]
    fn a_quorum_is_found_behind_many_smaller_cliques() {
        // The first 30 nodes form disconnected pairs, and reach only 16 of the other 33.
        let reaches = |node: NodeId| match node.0 {
            0..30 => ((1 << 46) - 1) & !(0b11 << (node.0 / 2 * 2)),
            _ => u64::MAX,
        };
        assert_eq!(among(63, u64::MAX >> 1, reaches), u64::MAX >> 31 << 30);
    }

    #[test]
    fn the_search_agrees_with_trying_every_subset() {
        for seed in 0..300 {
            let key = Key::new(seed, Purpose::Settle, 0);
            let members =
                Membership { voters: key.draw(0) & 0xff | 1, outgoing: key.draw(1) & 0xff, learners: 0 };
            let connected = |a: NodeId, b: NodeId| a == b || key.draw(a.bit() | b.bit()) & 3 != 0;
            let fits = |set: &u64| {
                let is_clique = nodes_of(*set).all(|a| nodes_of(*set).all(|b| connected(a, b)));
                is_clique && set & !members.everybody() == 0 && members.has_quorum(*set)
            };
            let largest = (0..256).filter(fits).map(u64::count_ones).max().unwrap_or(0);
            let found = connected_quorum(&[members], &QuorumSizes::default(), 0xff, connected);
            assert!(found.count_ones() == largest && (found == 0 || fits(&found)), "seed {seed}");
        }
    }

    #[test]
    fn the_graph_with_the_most_maximal_cliques_is_decided() {
        // Triples whose nodes do not hear each other. No graph has more maximal sets, and all of them are too small.
        let reaches = |node: NodeId| !(0b111_u64 << (node.0 / 3 * 3));
        assert_eq!(among(63, u64::MAX >> 1, reaches), 0);
    }
}
