//! The files that hold large snapshots.

use alloc::vec::Vec;

use crate::service::checksum::Checksum;
use crate::service::error::BoxError;

/// A node's snapshot files, which have numbers as names; see [`Storage::snapshot_files`]. Several handles are in use
/// at once, on different threads. Only one appends to a file, but two may delete it. Any error stops the node.
///
/// [`Storage::snapshot_files`]: crate::service::Storage::snapshot_files
pub trait SnapshotFiles: Send + Sync {
    /// Appends to a file, and creates it if it does not exist, even if `data` is empty.
    ///
    /// # Errors
    ///
    /// If the write fails.
    fn append(&mut self, file: u64, data: &[u8]) -> Result<(), BoxError>;

    /// Blocks until the file's content and its name are durable. Nothing is appended afterwards.
    ///
    /// # Errors
    ///
    /// If that cannot be guaranteed.
    fn sync(&mut self, file: u64) -> Result<(), BoxError>;

    /// Fills `buffer` with the file's content from `offset` on.
    ///
    /// # Errors
    ///
    /// If the file is missing or too short. Name the file in the error.
    fn read(&mut self, file: u64, offset: u64, buffer: &mut [u8]) -> Result<(), BoxError>;

    /// Returns all files, in any order.
    ///
    /// # Errors
    ///
    /// If they cannot be listed.
    fn list(&mut self) -> Result<Vec<u64>, BoxError>;

    /// Deletes a file, if it exists. The deletion need not be durable.
    ///
    /// # Errors
    ///
    /// If the file cannot be deleted.
    fn delete(&mut self, file: u64) -> Result<(), BoxError>;
}

/// A snapshot file, as far as it has been written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotFile {
    pub(crate) number: u64,
    pub(crate) length: u64,
    pub(crate) checksum: Checksum,
}

impl SnapshotFile {
    pub(crate) fn create(files: &mut dyn SnapshotFiles, number: u64) -> Result<Self, BoxError> {
        files.append(number, &[])?;
        Ok(Self { number, length: 0, checksum: Checksum::default() })
    }

    pub(crate) fn append(&mut self, files: &mut dyn SnapshotFiles, data: &[u8]) -> Result<(), BoxError> {
        self.length += data.len() as u64;
        self.checksum = self.checksum.and(data);
        files.append(self.number, data)
    }
}
