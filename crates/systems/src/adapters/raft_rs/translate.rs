//! Nodes and commands in the words of the crate, and back.

use raft::ReadState;
use raft::eraftpb::{Entry, EntryType};
use whitewater_check::types::{Command, Index, NodeId};

/// A read that a majority has confirmed: the index that must be applied first, and the command.
pub(super) fn confirmed(state: ReadState) -> Option<(Index, Command)> {
    let word = state.request_ctx.first_chunk()?;
    Command::from_word(u64::from_le_bytes(*word)).map(|command| (state.index, command))
}

/// A command as the bytes of an entry.
pub(super) fn data(command: Command) -> Vec<u8> {
    command.word().to_le_bytes().to_vec()
}

/// The command of an entry; `None` for the empty entry that a new leader writes, and for a change of the members.
pub(super) fn command(entry: &Entry) -> Option<Command> {
    if is_change(entry) {
        return None;
    }
    let bytes = entry.data.as_ref().try_into().ok()?;
    Command::from_word(u64::from_le_bytes(bytes))
}

/// The crate counts nodes from 1; 0 means no node.
pub(super) fn theirs(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

pub(super) fn ours(node: u64) -> Option<NodeId> {
    node.checked_sub(1).map(|slot| NodeId(slot as u8))
}

/// Returns true if an entry changes the members.
pub(super) fn is_change(entry: &Entry) -> bool {
    entry.get_entry_type() != EntryType::EntryNormal
}
