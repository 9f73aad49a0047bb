//! Writes and reads a snapshot piece by piece, so that it need not be in memory.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use crate::service::checksum::Checksum;
use crate::service::error::BoxError;
use crate::service::snapshot_files::{SnapshotFile, SnapshotFiles};

/// The size of the reads and writes of snapshot files.
pub(super) const BUFFER_BYTES: usize = 1 << 20;

/// The first error of a file. It is permanent, because the caller may ignore it, as a `BufWriter` does when it is dropped.
#[derive(Default)]
struct FirstError(Option<String>);

impl FirstError {
    fn check(&self) -> Result<(), BoxError> {
        self.0.as_deref().map_or(Ok(()), |text| Err(text.into()))
    }

    fn record(&mut self, result: Result<(), BoxError>) -> Result<(), BoxError> {
        result.inspect_err(|error| self.0 = Some(error.to_string()))
    }
}

type WriteState = Box<dyn FnOnce(&mut SnapshotWriter<'_>) -> Result<(), BoxError> + Send + Sync>;

/// A state machine's state at one moment, which another thread can serialize; see [`StateMachine::freeze`].
///
/// [`StateMachine::freeze`]: crate::service::StateMachine::freeze
pub struct FrozenState(WriteState);

impl FrozenState {
    /// `write` serializes the state. Commands that are applied before it runs must not change what it writes.
    pub fn new(
        write: impl FnOnce(&mut SnapshotWriter<'_>) -> Result<(), BoxError> + Send + Sync + 'static,
    ) -> Self {
        Self(Box::new(write))
    }

    /// Serializes the state to `writer`.
    ///
    /// # Errors
    ///
    /// If the state cannot be serialized or written.
    pub fn write_to(self, writer: &mut SnapshotWriter<'_>) -> Result<(), BoxError> {
        self.0(writer)
    }

    /// Serializes the state in memory.
    ///
    /// # Errors
    ///
    /// If the state cannot be serialized.
    pub fn into_bytes(self) -> Result<Vec<u8>, BoxError> {
        let mut writer = SnapshotWriter {
            buffer: Vec::new(),
            buffer_bytes: BUFFER_BYTES,
            file: None,
            error: FirstError::default(),
        };
        self.write_to(&mut writer).map(|()| writer.buffer)
    }

    /// Serializes the state to an empty file, and makes the file durable.
    pub(super) fn into_file(
        self,
        files: &mut dyn SnapshotFiles,
        mut file: SnapshotFile,
        buffer_bytes: usize,
    ) -> Result<SnapshotFile, BoxError> {
        let mut writer = SnapshotWriter {
            buffer: Vec::new(),
            buffer_bytes,
            file: Some((files, &mut file)),
            error: FirstError::default(),
        };
        self.write_to(&mut writer)?;
        writer.error.check()?;
        let rest = writer.buffer;
        file.append(files, &rest)?;
        files.sync(file.number).map(|()| file)
    }
}

/// Where a [`FrozenState`] is written to. It buffers, so small writes are cheap.
pub struct SnapshotWriter<'a> {
    buffer: Vec<u8>,
    buffer_bytes: usize,
    /// Without a file, everything stays in the buffer.
    file: Option<(&'a mut dyn SnapshotFiles, &'a mut SnapshotFile)>,
    error: FirstError,
}

impl SnapshotWriter<'_> {
    /// Appends `data` to the snapshot.
    ///
    /// # Errors
    ///
    /// If the file cannot be written. The snapshot has then failed, even if you ignore the error.
    pub fn write(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.error.check()?;
        // Split large data, so that it is never copied as a whole.
        for part in data.chunks(self.buffer_bytes) {
            self.buffer.extend_from_slice(part);
            if let Some((files, file)) = self.file.as_mut().filter(|_| self.buffer.len() >= self.buffer_bytes)
            {
                self.error.record(file.append(*files, &self.buffer))?;
                self.buffer.clear();
            }
        }
        Ok(())
    }
}

/// A snapshot for [`StateMachine::restore_from`]. It buffers, so small reads are cheap.
///
/// [`StateMachine::restore_from`]: crate::service::StateMachine::restore_from
pub struct SnapshotReader<'a> {
    source: Source<'a>,
    position: u64,
    length: u64,
    error: FirstError,
}

enum Source<'a> {
    Memory(&'a [u8]),
    File { files: &'a mut dyn SnapshotFiles, number: u64, buffer: Vec<u8>, buffer_offset: u64 },
}

impl<'a> SnapshotReader<'a> {
    /// Reads a snapshot that is in memory.
    #[must_use]
    pub fn new(data: &'a [u8]) -> Self {
        Self {
            source: Source::Memory(data),
            position: 0,
            length: data.len() as u64,
            error: FirstError::default(),
        }
    }

    pub(super) fn of_file(files: &'a mut dyn SnapshotFiles, file: SnapshotFile) -> Self {
        let source = Source::File { files, number: file.number, buffer: Vec::new(), buffer_offset: 0 };
        Self { source, position: 0, length: file.length, error: FirstError::default() }
    }

    /// The number of bytes that have not been read.
    #[must_use]
    pub fn remaining(&self) -> u64 {
        self.length - self.position
    }

    /// Returns the next `count` bytes.
    ///
    /// # Errors
    ///
    /// If fewer remain, or the file cannot be read. The latter fails the restore, even if you ignore the error.
    pub fn read(&mut self, count: usize) -> Result<&[u8], BoxError> {
        self.error.check()?;
        let (position, remaining) = (self.position, self.remaining());
        if count as u64 > remaining {
            return Err(
                format!("the snapshot has {remaining} bytes after offset {position}, not {count}").into()
            );
        }
        self.position += count as u64;
        match &mut self.source {
            Source::Memory(data) => Ok(&data[position as usize..][..count]),
            Source::File { files, number, buffer, buffer_offset } => {
                if position < *buffer_offset || self.position > *buffer_offset + buffer.len() as u64 {
                    buffer.resize(remaining.min(count.max(BUFFER_BYTES) as u64) as usize, 0);
                    *buffer_offset = position;
                    self.error.record(files.read(*number, position, buffer))?;
                }
                Ok(&buffer[(position - *buffer_offset) as usize..][..count])
            }
        }
    }

    /// Checks that the whole snapshot has been read, as a node does after a restore.
    ///
    /// # Errors
    ///
    /// If any bytes remain, or the file could not be read.
    pub fn finish(self) -> Result<(), BoxError> {
        self.error.check()?;
        match self.remaining() {
            0 => Ok(()),
            unread => Err(format!("`restore_from` left {unread} of {} bytes unread", self.length).into()),
        }
    }

    /// Skips `prefix` and returns true if the unread bytes begin with it.
    pub(super) fn skip_prefix(&mut self, prefix: &[u8]) -> Result<bool, BoxError> {
        let start = self.position;
        let has_prefix = self.remaining() >= prefix.len() as u64 && self.read(prefix.len())? == prefix;
        if !has_prefix {
            self.position = start;
        }
        Ok(has_prefix)
    }

    /// Reads the rest of the snapshot, and returns its checksum.
    pub(super) fn into_checksum(mut self) -> Result<Checksum, BoxError> {
        let mut checksum = Checksum::default();
        while self.remaining() > 0 {
            checksum = checksum.and(self.read(self.remaining().min(BUFFER_BYTES as u64) as usize)?);
        }
        Ok(checksum)
    }
}

impl fmt::Debug for FrozenState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FrozenState").finish_non_exhaustive()
    }
}

impl fmt::Debug for SnapshotWriter<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnapshotWriter").finish_non_exhaustive()
    }
}

impl fmt::Debug for SnapshotReader<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnapshotReader").field("remaining", &self.remaining()).finish_non_exhaustive()
    }
}
