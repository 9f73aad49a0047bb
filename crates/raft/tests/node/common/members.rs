//! Encodes configurations as readable commands: `members 1 2 3`, `members 1 2 -> 2 3` (joint, old
//! voters first), and `members 1 2 learning 3`.

use whitewater_raft::{Members, NodeId, NodeSet, Snapshot};

use super::Command;

/// The number of low bits that hold the state machine's state in a packed `u64` snapshot. The
/// higher bits hold three node sets of 8 bits each, so membership tests can use nodes n1 to n8.
const SNAPSHOT_STATE_BITS: u32 = 40;

pub(crate) fn format_members(members: &Members) -> Command {
    let format_node_set =
        |node_set: NodeSet| node_set.iter().map(|node| format!(" {}", node.0 + 1)).collect::<String>();
    let Members { voters, outgoing, learners } = *members;
    let old_voters_text =
        if outgoing.is_empty() { String::new() } else { format!("{} ->", format_node_set(outgoing)) };
    let learners_text =
        if learners.is_empty() { String::new() } else { format!(" learning{}", format_node_set(learners)) };
    format!("members{old_voters_text}{}{learners_text}", format_node_set(voters))
}

/// Parses a configuration command. Returns `None` for a client command.
pub(crate) fn parse_members(command: &str) -> Option<Members> {
    let parse_node_set = |node_list: &str| {
        node_list.split_whitespace().map(|node| NodeId(node.parse::<u8>().unwrap() - 1)).collect()
    };
    let text = command.strip_prefix("members")?;
    let (voters_text, learners) = text.split_once("learning").unwrap_or((text, ""));
    let (outgoing, voters) = voters_text.split_once("->").unwrap_or(("", voters_text));
    Some(Members {
        voters: parse_node_set(voters),
        outgoing: parse_node_set(outgoing),
        learners: parse_node_set(learners),
    })
}

/// Packs a state and a configuration into the `u64` of a snapshot.
pub(crate) fn pack_snapshot(state: u64, members: &Members) -> u64 {
    let Members { voters, outgoing, learners } = *members;
    let bitmasks = [voters, outgoing, learners]
        .map(|node_set| node_set.iter().fold(0, |bitmask, node| bitmask | 1 << node.0));
    assert!(bitmasks.iter().all(|bitmask| *bitmask < 256), "a snapshot has no room for {members:?}");
    state | (bitmasks[0] | bitmasks[1] << 8 | bitmasks[2] << 16) << SNAPSHOT_STATE_BITS
}

/// Unpacks the `u64` of a snapshot into the state and, if present, the configuration.
pub(crate) fn unpack_snapshot(packed_snapshot: u64) -> (u64, Option<Members>) {
    let node_set_at_bit = |shift: u32| {
        (0..8).map(NodeId).filter(|node| packed_snapshot >> (shift + u32::from(node.0)) & 1 == 1).collect()
    };
    let members = Members {
        voters: node_set_at_bit(SNAPSHOT_STATE_BITS),
        outgoing: node_set_at_bit(SNAPSHOT_STATE_BITS + 8),
        learners: node_set_at_bit(SNAPSHOT_STATE_BITS + 16),
    };
    (packed_snapshot % (1 << SNAPSHOT_STATE_BITS), (members != Members::default()).then_some(members))
}

pub(crate) fn members_from_snapshot(snapshot: &Snapshot) -> Option<Members> {
    unpack_snapshot(snapshot.state).1
}
