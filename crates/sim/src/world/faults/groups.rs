//! Assigns nodes to the groups of a partition that lists roles.

use crate::node::selection::{pick_random_nodes, turn_of};
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::Target;

/// Returns a bitmask of nodes for each group, followed by zeros. `candidates` gives the nodes that match a target and how
/// many it selects. Returns `None` if a role cannot be filled now, or if no link would be cut.
pub(super) fn assign_nodes(
    groups: &[Vec<Target>],
    key: Key,
    candidates: impl Fn(Target) -> (u64, u8),
) -> Option<[u64; NodeId::MAX]> {
    let (mut sides, mut assigned) = ([0_u64; NodeId::MAX], 0);
    let (live_nodes, _) = candidates(Target::Random);
    for turn in 0..=turn_of(Target::All) {
        for (index, group) in groups.iter().enumerate() {
            let side = sides.get_mut(index)?;
            for &target in group.iter().filter(|target| turn_of(**target) == turn) {
                let (matching, count) = candidates(target);
                let (free, present) = (matching & !assigned, (matching & *side).count_ones() as u8);
                let missing = match target {
                    Target::Nodes(_) | Target::Crashed | Target::All => (free.count_ones() as u8).max(1),
                    // These describe the side, so `["leader", "minority"]` is a minority that has the leader.
                    Target::Leader | Target::Minority | Target::Majority => count.saturating_sub(present),
                    Target::Follower
                    | Target::Candidate
                    | Target::Random
                    | Target::Member
                    | Target::Outsider
                    | Target::Learner => count,
                };
                if free.count_ones() < u32::from(missing) {
                    return None;
                }
                // A majority that is down would not behave like one, so running nodes go first.
                let running = pick_random_nodes(free & live_nodes, missing, key.subkey(index as u64));
                *side |= running
                    | pick_random_nodes(free & !live_nodes, missing - running.count_ones() as u8, key);
                assigned |= *side;
            }
        }
    }
    let (all_nodes, _) = candidates(Target::All);
    let cuts_links = assigned != 0 && sides[..groups.len()].iter().all(|side| ![0, all_nodes].contains(side));
    cuts_links.then_some(sides)
}

#[cfg(test)]
mod tests {
    use super::*;
    use Target::{All, Candidate, Follower, Leader, Majority, Minority, Nodes, Random};
    use whitewater_scenario::draws::KeyPurpose;

    /// Five voters, led by n1.
    fn assign(groups: &[Vec<Target>], seed: u64) -> Option<[u64; NodeId::MAX]> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "no node has another role")]
        assign_nodes(groups, Key::new(seed, KeyPurpose::Timeline, 0), |target| match target {
            Nodes(nodes) => (nodes, 5),
            Leader => (0b1, 1),
            Follower => (0b11110, 1),
            Random => (0b11111, 1),
            Minority => (0b11111, 2),
            Majority => (0b11111, 3),
            All => (0b11111, 5),
            _ => (0, 1),
        })
    }

    #[test]
    fn each_role_gets_nodes_of_its_own() {
        for (groups, sizes, side_of_leader) in [
            (vec![vec![Leader, Follower]], [2, 0], 0),
            (vec![vec![Follower, Follower, Nodes(0b10)], vec![Follower, Leader]], [3, 2], 1),
            (vec![vec![Random; 4], vec![Leader]], [4, 1], 1),
            (vec![vec![Majority], vec![Minority, Leader]], [3, 2], 1),
            (vec![vec![All], vec![Leader, Nodes(0b1)]], [4, 1], 1),
        ] {
            for seed in 0..50 {
                let sides = assign(&groups, seed).unwrap();
                assert_eq!([sides[0].count_ones(), sides[1].count_ones()], sizes, "{groups:?}");
                assert_eq!((sides[0] & sides[1], sides[side_of_leader] & 1), (0, 1), "{groups:?}");
            }
        }
    }

    #[test]
    fn partition_waits_while_a_role_is_missing_or_no_link_would_be_cut() {
        for groups in [
            vec![vec![Leader, Candidate]],
            vec![vec![Follower; 5]],
            vec![vec![Leader], vec![Nodes(0b1)]],
            vec![vec![Random; 5]],
            vec![],
        ] {
            assert_eq!(assign(&groups, 1), None, "{groups:?}");
        }
    }
}
