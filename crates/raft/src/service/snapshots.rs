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

/// The whole data of a snapshot or a part of it, and its configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Chunk {
    pub(super) members: Members,
    pub(super) data: Vec<u8>,
}

/// The snapshots of one node.
#[derive(Debug)]
pub(super) struct Snapshots {
    chunk_bytes: usize,
    /// The latest snapshot, and older ones that are still being sent.
    retained: Vec<(Snapshot, SavedSnapshot)>,
    /// The chunks that have arrived before this step.
    assembled: Vec<u8>,
    /// The chunk received, or the snapshot taken, in the current step.
    pub(super) current: Option<Chunk>,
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

impl Snapshots {
    pub(super) fn new(chunk_bytes: usize, metadata: Snapshot, saved: SavedSnapshot) -> Self {
        Self { chunk_bytes, retained: alloc::vec![(metadata, saved)], assembled: Vec::new(), current: None }
    }

    pub(super) fn get(&self, metadata: &Snapshot) -> Option<&SavedSnapshot> {
        self.retained.iter().find(|(stored, _)| stored == metadata).map(|(_, saved)| saved)
    }

    /// Retains the current step's data as the snapshot that the node is writing.
    pub(super) fn retain_current(&mut self, node: NodeId, metadata: Snapshot) -> Option<&SavedSnapshot> {
        let Chunk { members, data } = self.current.take()?;
        self.retained.push((
            metadata,
            SavedSnapshot::new(node, (metadata.last_index, metadata.last_term), members, data),
        ));
        self.retained.last().map(|(_, saved)| saved)
    }

    pub(super) fn end_step(&mut self, is_needed: impl Fn(&Snapshot) -> bool) {
        self.current = None;
        // The latest snapshot is always needed, so a single one is never dropped.
        if self.retained.len() > 1 {
            self.retained.retain(|(metadata, _)| is_needed(metadata));
        }
    }

    pub(super) fn count_chunks(&self, metadata: &Snapshot) -> u32 {
        let bytes = self.get(metadata).map_or(0, |saved| saved.data.len());
        u32::try_from(bytes.div_ceil(self.chunk_bytes)).unwrap_or(u32::MAX)
    }

    /// The data that goes with an outgoing message.
    pub(super) fn chunk_for<C>(&self, body: &Body<'_, C>) -> Option<Box<Chunk>> {
        let (metadata, chunk_index, _) = chunk_info(body)?;
        let saved = self.get(&metadata)?;
        // An empty snapshot has no chunks, but is still sent as one message.
        let data = saved.data.chunks(self.chunk_bytes).nth(chunk_index as usize).unwrap_or_default();
        Some(Box::new(Chunk { members: saved.members, data: data.to_vec() }))
    }

    /// Returns false if a message lacks its chunk, or would complete a snapshot with the wrong checksum. That happens
    /// if a new leader with another chunk size continues the same snapshot.
    pub(super) fn accepts<C>(&self, body: &Body<'_, C>, incoming: Option<PartialSnapshot>) -> bool {
        let Some((snapshot, chunk_index, chunk_count)) = chunk_info(body) else { return true };
        let Some(chunk) = &self.current else { return false };
        let prefix = if chunk_index == 0 { &[] } else { &self.assembled[..] };
        let is_next =
            chunk_index == 0 || incoming == Some(PartialSnapshot { snapshot, arrived: chunk_index });
        let is_last = is_next && chunk_index.saturating_add(1) >= chunk_count;
        // The checksum covers the whole snapshot, so it can only be verified with the last chunk.
        !is_last || checksum(prefix.iter().chain(&chunk.data)) == snapshot.state
    }

    /// Appends the chunk of this step. After the last one, `current` is the whole snapshot.
    pub(super) fn assemble(&mut self, chunk_index: u32, chunk_count: u32) {
        let Some(chunk) = &mut self.current else { return };
        // The first chunk starts a new snapshot, which replaces any partial one (figure 13).
        if chunk_index == 0 {
            self.assembled.clear();
        }
        self.assembled.append(&mut chunk.data);
        if chunk_index.saturating_add(1) >= chunk_count {
            chunk.data = mem::take(&mut self.assembled);
        }
    }
}
