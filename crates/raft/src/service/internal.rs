//! Lets the log store tests call a `Storage` as a node does. These items are not part of the stable API.

use alloc::vec::Vec;

use crate::effects::Suffix;
use crate::members::Members;
use crate::service::error::Error;
use crate::service::storage::{LogEntry, Saved, SavedSnapshot, Update};
use crate::types::{HardState, Index, NodeId, Term};

/// Creates an update. `suffix` replaces the log from its index on.
#[must_use]
pub fn new_update<'a, C>(
    hard_state: Option<HardState>,
    snapshot: Option<&'a SavedSnapshot>,
    suffix: Option<(Index, &'a [LogEntry<C>])>,
) -> Update<'a, C> {
    Update { hard_state, snapshot, suffix: suffix.map(|(from, entries)| Suffix { from, entries }) }
}

/// Creates a snapshot with its checksum.
#[must_use]
pub fn new_snapshot(node: NodeId, last: (Index, Term), members: Members, data: Vec<u8>) -> SavedSnapshot {
    SavedSnapshot::new(node, last, members, data)
}

/// Checks a loaded state.
///
/// # Errors
///
/// Returns the error with which `node` would refuse to start.
pub fn validate<C>(saved: &Saved<C>, node: NodeId) -> Result<(), Error> {
    saved.validate(node)
}
