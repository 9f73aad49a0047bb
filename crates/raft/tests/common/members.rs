//! Encodes configurations as readable commands: `members 1 2 3`, `members 1 2 -> 2 3` (joint, old
//! voters first), and `members 1 2 learning 3`.

use whitewater_raft::{Members, NodeId, NodeSet, Snapshot};

use super::Command;

/// The low bits of a snapshot's `u64` hold the state machine's state. Above them, each node set
/// takes 8 bits, so membership tests can use n1 to n8.
const STATE_BITS: u32 = 40;

pub(crate) fn format_members(members: &Members) -> Command {
    let format_set = |set: NodeSet| set.iter().map(|node| format!(" {}", node.0 + 1)).collect::<String>();
    let Members { voters, outgoing, learners } = *members;
    let outgoing_text =
        if outgoing.is_empty() { String::new() } else { format!("{} ->", format_set(outgoing)) };
    let learners_text =
        if learners.is_empty() { String::new() } else { format!(" learning{}", format_set(learners)) };
    format!("members{outgoing_text}{}{learners_text}", format_set(voters))
}

/// Parses a configuration command. Returns `None` for a client command.
pub(crate) fn parse_members(command: &str) -> Option<Members> {
    let parse_set =
        |list: &str| list.split_whitespace().map(|node| NodeId(node.parse::<u8>().unwrap() - 1)).collect();
    let text = command.strip_prefix("members")?;
    let (voting, learners) = text.split_once("learning").unwrap_or((text, ""));
    let (outgoing, voters) = voting.split_once("->").unwrap_or(("", voting));
    Some(Members { voters: parse_set(voters), outgoing: parse_set(outgoing), learners: parse_set(learners) })
}

/// Packs a state and a configuration into the `u64` of a snapshot.
pub(crate) fn pack_snapshot(state: u64, members: &Members) -> u64 {
    let Members { voters, outgoing, learners } = *members;
    let bits = [voters, outgoing, learners].map(|set| set.iter().fold(0, |bits, node| bits | 1 << node.0));
    assert!(bits.iter().all(|bits| *bits < 256), "a snapshot has no room for {members:?}");
    state | (bits[0] | bits[1] << 8 | bits[2] << 16) << STATE_BITS
}

/// Unpacks the `u64` of a snapshot into the state and, if present, the configuration.
pub(crate) fn unpack_snapshot(packed: u64) -> (u64, Option<Members>) {
    let set_at = |shift: u32| {
        (0..8).map(NodeId).filter(|node| packed >> (shift + u32::from(node.0)) & 1 == 1).collect()
    };
    let members = Members {
        voters: set_at(STATE_BITS),
        outgoing: set_at(STATE_BITS + 8),
        learners: set_at(STATE_BITS + 16),
    };
    (packed % (1 << STATE_BITS), (members != Members::default()).then_some(members))
}

pub(crate) fn from_snapshot(snapshot: &Snapshot) -> Option<Members> {
    unpack_snapshot(snapshot.state).1
}
