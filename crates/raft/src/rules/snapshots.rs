//! The rules for taking, sending and installing snapshots (§7, figure 13).

use super::View;
use crate::message::Body;
use crate::progress::PartialSnapshot;
use crate::state::State;
use crate::types::Index;

/// How a snapshot from a leader changes the log (§7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Install {
    /// Whether the log entries after the snapshot's last index are kept.
    pub keep_tail: bool,
}

/// Figure 13, InstallSnapshot: a follower needs a snapshot only if it covers more than the follower's committed
/// entries. If the log has the snapshot's last entry, the entries after it stay, because they may have been
/// acknowledged; the leader replaces them if they differ from its own. Otherwise, the whole log is deleted.
#[must_use]
pub fn install<C>(view: &View<'_, C>) -> Option<Install> {
    let Body::InstallSnapshot(snapshot) = view.message.body else { return None };
    let is_needed = snapshot.last_index > view.state.commit_index;
    is_needed.then(|| Install {
        keep_tail: view.state.log.term_at(snapshot.last_index) == Some(snapshot.last_term),
    })
}

/// Figure 13: returns the number of chunks received. Chunks of a different snapshot do not count.
#[must_use]
pub fn arrived<C>(view: &View<'_, C>, partial_snapshot: Option<&PartialSnapshot>) -> u32 {
    let Body::InstallSnapshot(snapshot) = view.message.body else { return 0 };
    partial_snapshot
        .filter(|partial_snapshot| partial_snapshot.snapshot == snapshot)
        .map_or(0, |partial_snapshot| partial_snapshot.arrived)
}

/// Figure 13: the leader resumes at the chunk that the follower reports. A lower number than before
/// means that the follower has restarted.
#[must_use]
pub fn resume_at(_assumed_chunks: u32, received_chunks: u32) -> u32 {
    received_chunks
}

/// §7: returns the last index of a new snapshot. It is lastApplied, because the snapshot holds the
/// state after all applied entries.
#[must_use]
pub fn snapshot_up_to<C>(state: &State<C>) -> Index {
    state.last_applied
}
