//! The calls to a log store that are specific to openraft 0.9.

use super::local_slot::LocalSlot;
use super::spec::OpenraftSpec;
use super::types::{EntryOf, LogIdOf, VoteOf};
use crate::adapters::openraft::failed;
use crate::client::store::BoxError;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{RaftLogReader, RaftTypeConfig, StorageError};
use std::ops::Range;

/// Whether openraft starts on a log whose last ID is before its purged ID.
pub(super) const REPAIRS_LAST_ID: bool = true;
pub(super) const TRUNCATE_CALL: &str = "truncate";

type ReaderOf<S> = <<S as OpenraftSpec>::Storage as RaftLogStorage<<S as OpenraftSpec>::Config>>::LogReader;

pub(super) struct Log<S: OpenraftSpec> {
    /// A leader keeps one reader for each follower, and expects to see every later entry through it.
    reader: LocalSlot,
    pub(super) storage: S::Storage,
}

impl<S: OpenraftSpec> Log<S> {
    pub(super) async fn new(storage: S::Storage) -> Self {
        Self { reader: LocalSlot::new(), storage }
    }

    pub(super) async fn close(self) -> Result<(), BoxError> {
        // The reader may keep the store's files open.
        drop(self.reader);
        S::close(self.storage).await
    }

    /// What openraft reads from at startup, and to apply entries.
    pub(super) fn reader(&mut self) -> &mut S::Storage {
        &mut self.storage
    }

    pub(super) async fn read_vote(&mut self) -> Result<Option<VoteOf<S>>, BoxError> {
        self.storage.read_vote().await.map_err(failed("read_vote"))
    }

    /// This version finds the first entry of each leader by itself.
    pub(super) async fn check_key_ids(&mut self, _: &[LogIdOf<S>]) -> Result<(), BoxError> {
        Ok(())
    }

    /// Like openraft, this waits for the flush callback before it makes any other call.
    pub(super) async fn append(&mut self, entries: Vec<EntryOf<S>>) -> Result<(), BoxError> {
        self.with_reader(async |_| ()).await;
        self.storage.blocking_append(entries).await.map_err(failed("append"))
    }

    /// The store has already reported each vote and entry as durable.
    pub(super) async fn await_flushes(&mut self) -> Result<(), BoxError> {
        Ok(())
    }

    pub(super) async fn truncate(
        &mut self,
        _last_kept: Option<LogIdOf<S>>,
        first_deleted: LogIdOf<S>,
    ) -> Result<(), BoxError> {
        // Only a follower truncates, and it has no readers.
        self.reader.take();
        self.storage.truncate(first_deleted).await.map_err(failed(TRUNCATE_CALL))
    }

    /// Reads entries in each way that a running node does, and names the call.
    pub(super) async fn reads(
        &mut self,
        range: Range<u64>,
    ) -> Result<[(&str, Vec<EntryOf<S>>); 3], BoxError> {
        let applied = self.storage.try_get_log_entries(range.clone()).await;
        let listed = self.with_reader(async |reader| reader.try_get_log_entries(range.clone()).await).await;
        Ok([
            ("try_get_log_entries", applied.map_err(failed("try_get_log_entries"))?),
            ("try_get_log_entries", listed.map_err(failed("try_get_log_entries"))?),
            ("limited_get_log_entries", self.replicate(range).await?),
        ])
    }

    /// Reads entries as a leader does to send them.
    pub(super) async fn replicate(&mut self, mut range: Range<u64>) -> Result<Vec<EntryOf<S>>, BoxError> {
        let mut entries = Vec::new();
        while !range.is_empty() {
            #[allow(unused_mut, reason = "`UnlimitedReader` needs it")]
            let part = self
                .with_reader(async |mut reader| reader.limited_get_log_entries(range.start, range.end).await)
                .await;
            let part = part.map_err(failed("limited_get_log_entries"))?;
            // Replication would be stuck here. The caller reports the entries that are missing.
            if part.is_empty() {
                break;
            }
            range.start += part.len() as u64;
            entries.extend(part);
        }
        Ok(entries)
    }

    async fn with_reader<T>(&mut self, read: impl AsyncFnOnce(&mut ReaderOf<S>) -> T) -> T {
        let mut reader: Box<ReaderOf<S>> = match self.reader.take() {
            Some(reader) => reader.downcast().expect("only this function stores a reader"),
            None => Box::new(self.storage.get_log_reader().await),
        };
        let result = read(&mut *reader).await;
        self.reader.put(reader);
        result
    }
}

/// Early releases of 0.9 lack `limited_get_log_entries`. Where it exists, a method call prefers it to this one, which
/// needs one more reference.
#[allow(dead_code, reason = "only those releases use it")]
trait UnlimitedReader<C: RaftTypeConfig> {
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<C::Entry>, StorageError<C::NodeId>>;
}

impl<C: RaftTypeConfig, R: RaftLogReader<C>> UnlimitedReader<C> for &mut R {
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<C::Entry>, StorageError<C::NodeId>> {
        self.try_get_log_entries(start..end).await
    }
}
