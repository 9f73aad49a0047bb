//! Stores snapshot data, splits it into chunks, and reassembles it. The node sees only an identifier.
//!
//! The identifier is a checksum of the data. Two nodes may serialize the same state differently, so the
//! index alone could not distinguish their chunks.

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use core::mem;

use crate::members::Members;
use crate::message::{Body, Extension};
use crate::progress::PartialSnapshot;
use crate::service::checksum::Checksum;
use crate::service::error::BoxError;
use crate::service::rules::ServiceRules;
use crate::service::snapshot_files::{SnapshotFile, SnapshotFiles};
use crate::service::state_machine::StateMachine;
use crate::service::storage::SavedSnapshot;
use crate::service::stream::SnapshotReader;
use crate::types::{NodeId, Snapshot};

/// The latest snapshot, one that a task writes, and one that is being received or still being sent.
const MAX_FILES: usize = 3;

/// All or part of a snapshot's data, together with the snapshot's cluster configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct SnapshotChunk {
    pub(super) members: Members,
    pub(super) data: Vec<u8>,
}

/// A complete snapshot. Its data is in `file` if it has one, and otherwise in `saved`.
#[derive(Debug)]
pub(super) struct StoredSnapshot {
    pub(super) saved: SavedSnapshot,
    pub(super) file: Option<SnapshotFile>,
    pub(super) id: Snapshot,
    /// The length and the checksum of the part of the file that has been sent in order.
    sent: (u64, Checksum),
}

impl StoredSnapshot {
    pub(super) fn new(saved: SavedSnapshot, file: Option<SnapshotFile>) -> Self {
        let state = file.map_or_else(|| Checksum::of(&saved.data), |file| file.checksum).0;
        Self {
            id: Snapshot { last_index: saved.last_index, last_term: saved.last_term, state },
            saved,
            file,
            sent: Default::default(),
        }
    }

    pub(super) fn length(&self) -> u64 {
        self.file.map_or(self.saved.data.len() as u64, |file| file.length)
    }

    /// Checks the file as its chunks are sent. Otherwise a damaged one would be sent and rejected forever, and
    /// the log could never be compacted.
    fn verify_chunk(&mut self, file: SnapshotFile, offset: u64, data: &[u8]) -> Result<(), BoxError> {
        if offset == self.sent.0 {
            self.sent = (offset + data.len() as u64, self.sent.1.and(data));
            if self.sent.0 == file.length && mem::take(&mut self.sent).1 != file.checksum {
                return Err(format!("snapshot file {} differs from what was written", file.number).into());
            }
        }
        Ok(())
    }
}

/// Holds the data of the snapshots that a node has taken, is sending or is receiving.
pub(super) struct SnapshotStore {
    chunk_bytes: usize,
    files: Option<Box<dyn SnapshotFiles>>,
    /// The latest snapshot, and older ones that are still being sent.
    retained: Vec<StoredSnapshot>,
    /// The chunks received before the current step, if there are no files.
    incoming_data: Vec<u8>,
    /// The chunks received before the current step, if there are files.
    incoming_file: Option<SnapshotFile>,
    /// The number of chunks into which the sender of the first one has split the partial snapshot.
    incoming_chunk_count: u32,
    /// The chunk received, or the snapshot taken, in the current step.
    pub(super) current_chunk: Option<SnapshotChunk>,
    /// The file that was completed in the current step. It has the data for `current_chunk`.
    pub(super) current_file: Option<SnapshotFile>,
    /// Whether a file may have become unused.
    pub(super) has_garbage: bool,
    /// The file that was given to a task, until its snapshot is stored or discarded.
    local_file: Option<SnapshotFile>,
    last_file_number: u64,
    rules: ServiceRules,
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
    pub(super) fn new(
        chunk_bytes: usize,
        files: Option<Box<dyn SnapshotFiles>>,
        latest: StoredSnapshot,
        rules: ServiceRules,
    ) -> Self {
        Self {
            chunk_bytes,
            files,
            retained: alloc::vec![latest],
            incoming_data: Vec::new(),
            incoming_file: None,
            incoming_chunk_count: 0,
            current_chunk: None,
            current_file: None,
            has_garbage: false,
            local_file: None,
            last_file_number: 0,
            rules,
        }
    }

    pub(super) fn has_files(&self) -> bool {
        self.files.is_some()
    }

    pub(super) fn get(&self, id: &Snapshot) -> Option<&StoredSnapshot> {
        self.retained.iter().find(|snapshot| snapshot.id == *id)
    }

    /// Keeps the snapshot that was taken or received in the current step, and returns it.
    pub(super) fn retain_current(&mut self, node: NodeId, id: Snapshot) -> Option<&StoredSnapshot> {
        let SnapshotChunk { members, data } = self.current_chunk.take()?;
        let saved = SavedSnapshot::new(node, (id.last_index, id.last_term), members, data);
        self.local_file.take_if(|local| self.current_file.is_some_and(|file| file.number == local.number));
        self.retained.push(StoredSnapshot {
            saved,
            file: self.current_file.take(),
            id,
            sent: Default::default(),
        });
        self.retained.last()
    }

    /// Drops the snapshots that are no longer needed, and the partial one unless `is_receiving`.
    #[inline(always)]
    pub(super) fn end_step(&mut self, is_receiving: bool, is_needed: impl Fn(&Snapshot) -> bool) {
        self.current_chunk = None;
        // The latest snapshot is always needed, so there is nothing to drop unless there are several.
        if self.retained.len() > 1 {
            let count = self.retained.len();
            self.retained.retain(|snapshot| is_needed(&snapshot.id));
            self.has_garbage |= self.retained.len() < count && self.has_files();
        }
        if !is_receiving && (self.incoming_file.is_some() || !self.incoming_data.is_empty()) {
            self.has_garbage |= self.incoming_file.take().is_some();
            self.incoming_data = Vec::new();
        }
    }

    /// Creates the file for a snapshot of this node's own state.
    pub(super) fn create_local_file(&mut self) -> Result<SnapshotFile, BoxError> {
        self.create_file().inspect(|file| self.local_file = Some(*file))
    }

    pub(super) fn discard_local_file(&mut self) {
        (self.local_file, self.has_garbage) = (None, true);
    }

    /// Creates an empty file with an unused number.
    fn create_file(&mut self) -> Result<SnapshotFile, BoxError> {
        // The tasks that delete files may be late or lost. Blocking is better than filling the disk.
        self.delete_unused_files_above(MAX_FILES - 1)?;
        self.last_file_number += 1;
        SnapshotFile::create(files_of(&mut self.files)?, self.last_file_number)
    }

    /// Deletes the unused files at once, if there are more than `max_count` files in all.
    pub(super) fn delete_unused_files_above(&mut self, max_count: usize) -> Result<(), BoxError> {
        let numbers = files_of(&mut self.files)?.list()?;
        // No number is used again, because a task may still be about to delete it.
        self.last_file_number = numbers.iter().copied().fold(self.last_file_number, u64::max);
        if (self.rules.has_too_many_files)(numbers.len(), max_count) {
            for number in self.unused_files()? {
                files_of(&mut self.files)?.delete(number)?;
            }
        }
        Ok(())
    }

    /// Lists the files that belong to no retained or partial snapshot.
    pub(super) fn unused_files(&mut self) -> Result<Vec<u64>, BoxError> {
        let mut numbers = files_of(&mut self.files)?.list()?;
        let used_files = || {
            self.retained
                .iter()
                .filter_map(|snapshot| snapshot.file)
                .chain(self.incoming_file)
                .chain(self.local_file)
        };
        numbers.retain(|number| used_files().all(|file| file.number != *number));
        Ok(numbers)
    }

    pub(super) fn restore(&mut self, id: &Snapshot, machine: &mut impl StateMachine) -> Result<(), BoxError> {
        match self.retained.iter().find(|snapshot| snapshot.id == *id) {
            Some(StoredSnapshot { file: Some(file), .. }) => {
                let mut reader = SnapshotReader::of_file(files_of(&mut self.files)?, *file);
                machine.restore_from(&mut reader).and_then(|()| reader.finish())
            }
            Some(StoredSnapshot { saved, .. }) => machine.restore(&saved.data),
            None => Ok(()),
        }
    }

    pub(super) fn count_chunks(&self, id: &Snapshot) -> u32 {
        let length = self.get(id).map_or(0, StoredSnapshot::length);
        u32::try_from(length.div_ceil(self.chunk_bytes as u64)).unwrap_or(u32::MAX)
    }

    pub(super) fn chunks_that_fit(&self, max_bytes: u64) -> u32 {
        u32::try_from(max_bytes / self.chunk_bytes as u64)
            .unwrap_or(u32::MAX)
            .min(self.rules.max_chunks_in_flight)
    }

    /// Returns the snapshot data to attach to an outgoing message, if the message carries any.
    #[inline]
    pub(super) fn chunk_for<C>(
        &mut self,
        body: &Body<'_, C>,
    ) -> Result<Option<Box<SnapshotChunk>>, BoxError> {
        chunk_info(body).map_or(Ok(None), |(id, chunk_index, _)| self.read_chunk(&id, chunk_index))
    }

    fn read_chunk(
        &mut self,
        id: &Snapshot,
        chunk_index: u32,
    ) -> Result<Option<Box<SnapshotChunk>>, BoxError> {
        let Some(snapshot) = self.retained.iter_mut().find(|snapshot| snapshot.id == *id) else {
            return Ok(None);
        };
        // An empty snapshot has no chunks, but is still sent as one message.
        let offset = snapshot.length().min(u64::from(chunk_index).saturating_mul(self.chunk_bytes as u64));
        let mut data = alloc::vec![0; (snapshot.length() - offset).min(self.chunk_bytes as u64) as usize];
        let length = data.len();
        match snapshot.file {
            Some(file) => {
                files_of(&mut self.files)?.read(file.number, offset, &mut data)?;
                snapshot.verify_chunk(file, offset, &data)?;
            }
            None => data.copy_from_slice(&snapshot.saved.data[offset as usize..][..length]),
        }
        Ok(Some(Box::new(SnapshotChunk { members: snapshot.saved.members, data })))
    }

    /// Returns true for a chunk that cannot continue the partial snapshot, because its sender has another chunk size.
    #[inline]
    pub(super) fn is_split_differently<C>(&self, body: &Body<'_, C>) -> bool {
        chunk_info(body).is_some_and(|(_, _, chunk_count)| chunk_count != self.incoming_chunk_count)
    }

    /// Returns false if a message lacks its chunk, or would complete a snapshot with the wrong checksum. That happens
    /// if a new leader with another chunk size continues the same snapshot.
    #[inline]
    pub(super) fn accepts_message<C>(&self, body: &Body<'_, C>, incoming: Option<PartialSnapshot>) -> bool {
        let Some((snapshot, chunk_index, chunk_count)) = chunk_info(body) else { return true };
        let Some(chunk) = &self.current_chunk else { return false };
        let is_next_chunk =
            chunk_index == 0 || incoming == Some(PartialSnapshot { snapshot, arrived: chunk_index });
        let is_last_chunk = is_next_chunk && chunk_index.saturating_add(1) >= chunk_count;
        let earlier_chunks = || match self.incoming_file {
            _ if chunk_index == 0 => Checksum::default(),
            Some(file) => file.checksum,
            None => Checksum::of(&self.incoming_data),
        };
        // The checksum covers the whole snapshot, so it can only be verified with the last chunk.
        !is_last_chunk || earlier_chunks().and(&chunk.data).0 == snapshot.state
    }

    /// Appends the chunk received in this step to the earlier chunks. After the last chunk, `current_chunk` and
    /// `current_file` hold the whole snapshot, and the file is durable.
    pub(super) fn append_chunk(&mut self, chunk_index: u32, chunk_count: u32) -> Result<(), BoxError> {
        // The first chunk starts a new snapshot, which replaces any partial one (figure 13).
        if chunk_index == 0 {
            self.incoming_data.clear();
            self.incoming_chunk_count = chunk_count;
            // A leader that this chunk has deposed no longer sends its older snapshots.
            let older_count = self.retained.len().saturating_sub(1);
            self.has_garbage |= self.retained.drain(..older_count).any(|older| older.file.is_some());
            self.has_garbage |= self.incoming_file.take().is_some();
            self.incoming_file = self.has_files().then(|| self.create_file()).transpose()?;
        }
        let Some(chunk) = &mut self.current_chunk else { return Ok(()) };
        let is_last_chunk = chunk_index.saturating_add(1) >= chunk_count;
        if let Some(file) = &mut self.incoming_file {
            let files = files_of(&mut self.files)?;
            file.append(files, &mem::take(&mut chunk.data))?;
            if is_last_chunk {
                files.sync(file.number)?;
                self.current_file = self.incoming_file.take();
            }
        } else {
            self.incoming_data.append(&mut chunk.data);
            if is_last_chunk {
                chunk.data = mem::take(&mut self.incoming_data);
            }
        }
        Ok(())
    }
}

/// The error for a storage that has a snapshot in a file, but no files.
pub(super) const NO_FILES: &str = "the snapshot is in a file, but `Storage::snapshot_files` returns `None`";

fn files_of(files: &mut Option<Box<dyn SnapshotFiles>>) -> Result<&mut dyn SnapshotFiles, BoxError> {
    match files {
        Some(files) => Ok(&mut **files),
        None => Err(NO_FILES.into()),
    }
}
