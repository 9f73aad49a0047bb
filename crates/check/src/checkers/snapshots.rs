//! A restored snapshot must have all of its chunks (§7, figure 13).
//!
//! Messages carry only a handle to the state, so a node could restore a snapshot of which it has a single
//! chunk. This checker models the file that a real node would assemble.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::types::{At, Index};
use std::hash::{Hash, Hasher};

/// The snapshot file of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct SnapshotAssembly {
    /// Sorted by number.
    chunks: Vec<Chunk>,
    /// The snapshots that the node has in full and has not restored yet.
    complete: Vec<Index>,
    /// The snapshot of the last message without a chunk number. It is whole unless a chunk of it is stored.
    unnumbered: Option<Index>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Chunk {
    pub(crate) at: At,
    /// The last index of its snapshot.
    pub(crate) index: Index,
    pub(crate) number: u32,
    pub(crate) count: u32,
}

impl SnapshotAssembly {
    pub(crate) fn clear(&mut self) {
        self.chunks.clear();
        self.complete.clear();
        self.unnumbered = None;
    }

    pub(crate) fn has_chunks(&self) -> bool {
        !self.chunks.is_empty()
    }

    pub(crate) fn store(&mut self, chunk: Chunk) {
        // A numbered chunk shows that this snapshot is not sent in a single message.
        self.unnumbered.take_if(|index| *index == chunk.index);
        // Chunk 1 starts a new file (figure 13).
        if chunk.number == 1 {
            self.chunks.clear();
        }
        match self.chunks.binary_search_by_key(&chunk.number, |stored| stored.number) {
            Ok(position) => self.chunks[position] = chunk,
            Err(position) => self.chunks.insert(position, chunk),
        }
        // Record completion now, because the next snapshot may replace the chunks before the restore.
        if self.chunks.len() >= chunk.count as usize && self.first_bad_chunk(chunk.at, chunk.index).is_none()
        {
            self.complete.push(chunk.index);
            self.complete.sort_unstable();
            self.complete.dedup();
        }
    }

    pub(crate) fn received_unnumbered(&mut self, index: Index) {
        self.unnumbered = Some(index);
    }

    pub(crate) fn on_restore(&mut self, at: At, index: Index, findings: &mut Findings) {
        let is_complete = self.unnumbered.take() == Some(index) || self.complete.contains(&index);
        if let Some(first_bad_chunk) = self.first_bad_chunk(at, index).filter(|_| !is_complete) {
            findings.report(Property::StateMachineSafety, at, || {
                vec![Evidence::new(at, Statement::RestoresSnapshot { index }), first_bad_chunk]
            });
        }
        // The chunks of a newer snapshot may already be arriving, so keep those.
        self.chunks.retain(|chunk| chunk.index > index);
        self.complete.retain(|complete| *complete > index);
    }

    /// The first missing or foreign chunk of a snapshot. `None` also if the file has no chunk of it.
    fn first_bad_chunk(&self, at: At, index: Index) -> Option<Evidence> {
        let count = self.chunks.iter().rfind(|chunk| chunk.index == index)?.count;
        let mut chunks = self.chunks.iter();
        (1..=count).find_map(|number| match chunks.next().filter(|chunk| chunk.number == number) {
            Some(chunk) if chunk.index != index => {
                Some(Evidence::new(chunk.at, Statement::StoredChunk { number, index: chunk.index }))
            }
            // A chunk with a different count is from another split of the snapshot, and counts as missing.
            Some(chunk) if chunk.count == count => None,
            Some(_) | None => Some(Evidence::new(at, Statement::MissingChunk { number, count })),
        })
    }

    /// Hashes the state that affects later checks, excluding times and step numbers.
    pub(crate) fn fingerprint(&self, hasher: &mut impl Hasher) {
        self.chunks.iter().for_each(|chunk| (chunk.index, chunk.number, chunk.count).hash(hasher));
        self.complete.iter().for_each(|index| index.hash(hasher));
        self.unnumbered.iter().for_each(|index| Some(index).hash(hasher));
    }
}
