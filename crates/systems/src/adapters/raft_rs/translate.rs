//! Converts node IDs and commands between the simulator's and the crate's representations.

use raft::eraftpb::{Entry, EntryType};
use whitewater_check::types::{Command, NodeId};

/// Encodes a command as entry data.
pub(super) fn encode_command(command: Command) -> Vec<u8> {
    command.word().to_le_bytes().to_vec()
}

/// The command of an entry; `None` for a new leader's no-op and for a membership change.
pub(super) fn entry_command(entry: &Entry) -> Option<Command> {
    if is_conf_change(entry) {
        return None;
    }
    let bytes = entry.data.as_ref().try_into().ok()?;
    Command::from_word(u64::from_le_bytes(bytes))
}

/// Converts a node ID to the crate's numbering, which starts at 1; 0 means no node.
pub(super) fn to_raft_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

pub(super) fn to_sim_id(id: u64) -> Option<NodeId> {
    id.checked_sub(1).map(|node_index| NodeId(node_index as u8))
}

/// Returns true if the entry is a membership change.
pub(super) fn is_conf_change(entry: &Entry) -> bool {
    entry.get_entry_type() != EntryType::EntryNormal
}
