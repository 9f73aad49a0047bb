//! A restored snapshot must have all of its chunks (§7, figure 13).
//!
//! Simulated messages carry only a handle to the snapshot's state, so a buggy node could restore a
//! whole snapshot after receiving a single chunk. This checker models the file that a real node
//! would assemble.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::types::{At, Index};
use std::hash::{Hash, Hasher};

/// The snapshot file that one node is assembling from chunks.
#[derive(Clone, Debug, Default)]
pub(crate) struct SnapshotAssembly {
    /// The stored chunks, sorted by chunk number.
    chunks: Vec<SnapshotChunk>,
    /// The last indexes of the snapshots that the node has received in full and not yet restored.
    complete_snapshots: Vec<Index>,
    /// The last index of the latest snapshot that arrived without a chunk number. Such a snapshot
    /// counts as complete, unless the node then stores a numbered chunk of it.
    unchunked_snapshot: Option<Index>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SnapshotChunk {
    pub(crate) at: At,
    /// The last log index of the snapshot that this chunk belongs to.
    pub(crate) snapshot_index: Index,
    pub(crate) chunk_number: u32,
    pub(crate) chunk_count: u32,
}

impl SnapshotAssembly {
    pub(crate) fn clear(&mut self) {
        self.chunks.clear();
        self.complete_snapshots.clear();
        self.unchunked_snapshot = None;
    }

    pub(crate) fn has_chunks(&self) -> bool {
        !self.chunks.is_empty()
    }

    pub(crate) fn store_chunk(&mut self, chunk: SnapshotChunk) {
        // A chunk with a number shows that this snapshot is sent in several messages, so one message
        // does not complete it.
        self.unchunked_snapshot.take_if(|snapshot_index| *snapshot_index == chunk.snapshot_index);
        // The first chunk makes the receiver start a new snapshot file (figure 13).
        if chunk.chunk_number == 1 {
            self.chunks.clear();
        }
        match self.chunks.binary_search_by_key(&chunk.chunk_number, |stored_chunk| stored_chunk.chunk_number)
        {
            Ok(position) => self.chunks[position] = chunk,
            Err(position) => self.chunks.insert(position, chunk),
        }
        // Record completion now, because the next snapshot may replace the chunks before the restore.
        if self.chunks.len() >= chunk.chunk_count as usize
            && self.first_bad_chunk(chunk.at, chunk.snapshot_index).is_none()
        {
            self.complete_snapshots.push(chunk.snapshot_index);
            self.complete_snapshots.sort_unstable();
            self.complete_snapshots.dedup();
        }
    }

    pub(crate) fn on_unchunked_snapshot(&mut self, snapshot_index: Index) {
        self.unchunked_snapshot = Some(snapshot_index);
    }

    pub(crate) fn on_restore(&mut self, at: At, snapshot_index: Index, violations: &mut Findings) {
        let is_complete = self.unchunked_snapshot.take() == Some(snapshot_index)
            || self.complete_snapshots.contains(&snapshot_index);
        if let Some(first_bad_chunk) = self.first_bad_chunk(at, snapshot_index).filter(|_| !is_complete) {
            violations.report(Property::StateMachineSafety, at, || {
                vec![
                    Evidence::new(at, Statement::RestoresSnapshot { index: snapshot_index }),
                    first_bad_chunk,
                ]
            });
        }
        // Keep the chunks of newer snapshots, which may already be arriving.
        self.chunks.retain(|chunk| chunk.snapshot_index > snapshot_index);
        self.complete_snapshots.retain(|complete_index| *complete_index > snapshot_index);
    }

    /// Describes the first chunk of a snapshot that is missing or comes from another snapshot. Returns
    /// `None` if all chunks are present, or if no chunk of the snapshot is stored.
    fn first_bad_chunk(&self, at: At, snapshot_index: Index) -> Option<Evidence> {
        let chunk_count =
            self.chunks.iter().rfind(|chunk| chunk.snapshot_index == snapshot_index)?.chunk_count;
        let mut chunks = self.chunks.iter();
        (1..=chunk_count).find_map(|chunk_number| {
            match chunks.next().filter(|chunk| chunk.chunk_number == chunk_number) {
                Some(chunk) if chunk.snapshot_index != snapshot_index => Some(Evidence::new(
                    chunk.at,
                    Statement::StoredChunk { number: chunk_number, index: chunk.snapshot_index },
                )),
                // A chunk with a different chunk count comes from another way of splitting the snapshot, so it
                // counts as missing.
                Some(chunk) if chunk.chunk_count == chunk_count => None,
                Some(_) | None => Some(Evidence::new(
                    at,
                    Statement::MissingChunk { number: chunk_number, count: chunk_count },
                )),
            }
        })
    }

    /// Hashes the state that affects later checks, excluding times and step numbers, so that the
    /// exhaustive search can recognise a state that it has already visited.
    pub(crate) fn hash_state(&self, hasher: &mut impl Hasher) {
        self.chunks
            .iter()
            .for_each(|chunk| (chunk.snapshot_index, chunk.chunk_number, chunk.chunk_count).hash(hasher));
        self.complete_snapshots.iter().for_each(|snapshot_index| snapshot_index.hash(hasher));
        self.unchunked_snapshot.iter().for_each(|snapshot_index| Some(snapshot_index).hash(hasher));
    }
}
