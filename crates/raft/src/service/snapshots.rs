//! Stores snapshot data, splits it into chunks, and reassembles it. The node sees only an identifier.
//!
//! The identifier is a checksum of the data. Two nodes may serialize the same state differently, so the
//! index alone could not distinguish their chunks.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;

use crate::members::Members;
use crate::message::{Body, Extension};
use crate::progress::PartialSnapshot;
use crate::service::storage::{SavedSnapshot, checksum};
use crate::types::{NodeId, Snapshot};

/// All or part of a snapshot's data, together with the snapshot's cluster configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct SnapshotChunk {
    pub(super) members: Members,
    pub(super) data: Vec<u8>,
}

/// Holds the data of the snapshots that a node has taken, is sending or is receiving.
#[derive(Debug)]
pub(super) struct SnapshotStore {
    chunk_bytes: usize,
    /// The latest snapshot, and older ones that are still being sent.
    retained_snapshots: Vec<(Snapshot, SavedSnapshot)>,
    /// The concatenated data of the snapshot chunks received before the current step.
    assembled_data: Vec<u8>,
    /// The chunk received, or the snapshot taken, in the current step.
    pub(super) current_chunk: Option<SnapshotChunk>,
}

/// Returns the snapshot that a message carries, its chunk index, and the number of chunks.
fn chunk_info<C>(body: &Body<'_, C>) -> Option<(Snapshot, u32, u32)> {
    if let Body::Extension(Extension::Piece { snapshot, piece, pieces }) = *body {
        Some((snapshot, piece, pieces))
    } else if let Body::InstallSnapshot(snapshot) = *body {
        Some((snapshot, 0, 1))
    } else {
        None
    }
}

impl SnapshotStore {
    pub(super) fn new(chunk_bytes: usize, metadata: Snapshot, saved_snapshot: SavedSnapshot) -> Self {
        Self {
            chunk_bytes,
            retained_snapshots: alloc::vec![(metadata, saved_snapshot)],
            assembled_data: Vec::new(),
            current_chunk: None,
        }
    }

    pub(super) fn get(&self, metadata: &Snapshot) -> Option<&SavedSnapshot> {
        self.retained_snapshots
            .iter()
            .find(|(stored_metadata, _)| stored_metadata == metadata)
            .map(|(_, saved_snapshot)| saved_snapshot)
    }

    /// Stores the snapshot data that was taken or received in the current step under `metadata`, and
    /// returns the snapshot to persist.
    pub(super) fn retain_current_snapshot(
        &mut self,
        node: NodeId,
        metadata: Snapshot,
    ) -> Option<&SavedSnapshot> {
        let SnapshotChunk { members, data } = self.current_chunk.take()?;
        self.retained_snapshots.push((
            metadata,
            SavedSnapshot::new(node, (metadata.last_index, metadata.last_term), members, data),
        ));
        self.retained_snapshots.last().map(|(_, saved_snapshot)| saved_snapshot)
    }

    pub(super) fn end_step(&mut self, is_needed: impl Fn(&Snapshot) -> bool) {
        self.current_chunk = None;
        // The latest snapshot is always needed, so there is nothing to drop unless there are several.
        if self.retained_snapshots.len() > 1 {
            self.retained_snapshots.retain(|(metadata, _)| is_needed(metadata));
        }
    }

    pub(super) fn count_chunks(&self, metadata: &Snapshot) -> u32 {
        let byte_count = self.get(metadata).map_or(0, |saved_snapshot| saved_snapshot.data.len());
        u32::try_from(byte_count.div_ceil(self.chunk_bytes)).unwrap_or(u32::MAX)
    }

    /// Returns the snapshot data to attach to an outgoing message, if the message carries any.
    pub(super) fn chunk_for<C>(&self, body: &Body<'_, C>) -> Option<Box<SnapshotChunk>> {
        let (metadata, chunk_index, _) = chunk_info(body)?;
        let saved_snapshot = self.get(&metadata)?;
        // An empty snapshot has no chunks, but is still sent as one message.
        let data = saved_snapshot.data.chunks(self.chunk_bytes).nth(chunk_index as usize).unwrap_or_default();
        Some(Box::new(SnapshotChunk { members: saved_snapshot.members, data: data.to_vec() }))
    }

    /// Returns false if a message lacks its chunk, or would complete a snapshot with the wrong checksum. That happens
    /// if a new leader with another chunk size continues the same snapshot.
    pub(super) fn accepts_message<C>(&self, body: &Body<'_, C>, incoming: Option<PartialSnapshot>) -> bool {
        let Some((snapshot, chunk_index, chunk_count)) = chunk_info(body) else { return true };
        let Some(chunk) = &self.current_chunk else { return false };
        let earlier_chunk_data = if chunk_index == 0 { &[] } else { &self.assembled_data[..] };
        let is_next_chunk =
            chunk_index == 0 || incoming == Some(PartialSnapshot { snapshot, arrived: chunk_index });
        let is_last_chunk = is_next_chunk && chunk_index.saturating_add(1) >= chunk_count;
        // The checksum covers the whole snapshot, so it can only be verified with the last chunk.
        !is_last_chunk || checksum(earlier_chunk_data.iter().chain(&chunk.data)) == snapshot.state
    }

    /// Appends the chunk received in this step to the earlier chunks. After the last chunk,
    /// `current_chunk` holds the whole snapshot.
    pub(super) fn append_chunk(&mut self, chunk_index: u32, chunk_count: u32) {
        let Some(chunk) = &mut self.current_chunk else { return };
        // The first chunk starts a new snapshot, which replaces any partial one (figure 13).
        if chunk_index == 0 {
            self.assembled_data.clear();
        }
        self.assembled_data.append(&mut chunk.data);
        if chunk_index.saturating_add(1) >= chunk_count {
            chunk.data = mem::take(&mut self.assembled_data);
        }
    }
}
