//! The data of snapshots, which the node knows only by name: splits it into chunks, and reassembles it.
//!
//! The name is a checksum of the data. Two nodes may serialize the same state differently, so the index alone would not
//! keep their chunks apart.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;

use crate::members::Members;
use crate::message::{Body, Extension};
use crate::progress::Partial;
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
    kept: Vec<(Snapshot, SavedSnapshot)>,
    /// The chunks that have arrived before this step.
    assembled: Vec<u8>,
    /// What this step has received or captured.
    pub(super) current: Option<Chunk>,
}

/// The snapshot that a message carries, the number of its chunk, and the number of chunks.
fn announced<C>(body: &Body<'_, C>) -> Option<(Snapshot, u32, u32)> {
    if let Body::Extension(Extension::Piece { snapshot, piece, pieces }) = *body {
        Some((snapshot, piece, pieces))
    } else if let Body::InstallSnapshot(snapshot) = *body {
        Some((snapshot, 0, 1))
    } else {
        None
    }
}

impl Snapshots {
    pub(super) fn new(chunk_bytes: usize, name: Snapshot, saved: SavedSnapshot) -> Self {
        Self { chunk_bytes, kept: alloc::vec![(name, saved)], assembled: Vec::new(), current: None }
    }

    pub(super) fn get(&self, name: &Snapshot) -> Option<&SavedSnapshot> {
        self.kept.iter().find(|(kept, _)| kept == name).map(|(_, saved)| saved)
    }

    /// Keeps the data of this step under the name that the node is writing.
    pub(super) fn keep(&mut self, node: NodeId, name: Snapshot) -> Option<&SavedSnapshot> {
        let Chunk { members, data } = self.current.take()?;
        self.kept.push((name, SavedSnapshot::new(node, (name.last_index, name.last_term), members, data)));
        self.kept.last().map(|(_, saved)| saved)
    }

    pub(super) fn end_step(&mut self, is_needed: impl Fn(&Snapshot) -> bool) {
        self.current = None;
        if self.kept.len() > 1 {
            self.kept.retain(|(name, _)| is_needed(name));
        }
    }

    pub(super) fn count_chunks(&self, name: &Snapshot) -> u32 {
        let bytes = self.get(name).map_or(0, |saved| saved.data.len());
        u32::try_from(bytes.div_ceil(self.chunk_bytes)).unwrap_or(u32::MAX)
    }

    /// The data that goes with an outgoing message.
    pub(super) fn chunk_for<C>(&self, body: &Body<'_, C>) -> Option<Box<Chunk>> {
        let (name, number, _) = announced(body)?;
        let saved = self.get(&name)?;
        let data = saved.data.chunks(self.chunk_bytes).nth(number as usize).unwrap_or_default();
        Some(Box::new(Chunk { members: saved.members, data: data.to_vec() }))
    }

    /// Returns false if a message lacks its chunk, or would complete a snapshot with the wrong checksum. That happens
    /// if a new leader with another chunk size continues the same snapshot.
    pub(super) fn accepts<C>(&self, body: &Body<'_, C>, incoming: Option<Partial>) -> bool {
        let Some((snapshot, number, count)) = announced(body) else { return true };
        let Some(chunk) = &self.current else { return false };
        let before = if number == 0 { &[] } else { &self.assembled[..] };
        let is_next = number == 0 || incoming == Some(Partial { snapshot, arrived: number });
        let completes = is_next && number.saturating_add(1) >= count;
        !completes || checksum(before.iter().chain(&chunk.data)) == snapshot.state
    }

    /// Appends the chunk of this step. After the last one, `current` is the whole snapshot.
    pub(super) fn assemble(&mut self, number: u32, count: u32) {
        let Some(chunk) = &mut self.current else { return };
        if number == 0 {
            self.assembled.clear();
        }
        self.assembled.append(&mut chunk.data);
        if number.saturating_add(1) >= count {
            chunk.data = mem::take(&mut self.assembled);
        }
    }
}
