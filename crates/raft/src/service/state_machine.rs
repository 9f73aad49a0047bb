//! The state that a service replicates.

use alloc::vec::Vec;

use crate::service::error::BoxError;
use crate::service::stream::{FrozenState, SnapshotReader};
use crate::types::Index;

/// The replicated state. It lives in memory: after a restart, the node restores a snapshot and applies the log again.
pub trait StateMachine {
    /// A command. It is cloned for each follower, so keep large data in an `Arc`.
    type Command: Clone;
    /// The result of a command, for the client that proposed it.
    type Output;

    /// Applies a committed command. All nodes must get the same state from the same commands. Indexes
    /// increase, but skip Raft's internal entries (no-ops and configurations).
    fn apply(&mut self, index: Index, command: &Self::Command) -> Self::Output;

    /// Serializes the whole state.
    fn snapshot(&self) -> Vec<u8>;

    /// Replaces the whole state by a snapshot of this node or another.
    ///
    /// # Errors
    ///
    /// If the data cannot be read. That stops the node.
    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError>;

    /// The size of a command, for the limits in bytes. The default is the size of the type, without the content of
    /// any string or vector, so **override it if commands have those**.
    fn command_bytes(command: &Self::Command) -> usize
    where
        Self: Sized,
    {
        size_of_val(command)
    }

    /// Captures the state for a snapshot that is written to a [file](crate::service::SnapshotFiles) in the
    /// background. The node is blocked during this call, and the default serializes the whole state in it. For a
    /// large state, capture a cheap copy instead, such as a clone of a persistent map.
    ///
    /// The format must be that of [`snapshot`](Self::snapshot), because either kind of restore may read it.
    fn freeze(&self) -> FrozenState {
        let data = self.snapshot();
        FrozenState::new(move |writer| writer.write(&data))
    }

    /// Like [`restore`](Self::restore), for a snapshot in a file. The default reads the whole file into memory. For
    /// a large state, drop the old state first, and read piece by piece.
    ///
    /// # Errors
    ///
    /// If the data cannot be read. That stops the node, as does leaving any of it unread.
    fn restore_from(&mut self, reader: &mut SnapshotReader<'_>) -> Result<(), BoxError> {
        self.restore(reader.read(reader.remaining().try_into()?)?)
    }
}
