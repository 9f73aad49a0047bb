//! The calls to a log store that are specific to openraft 0.9.

use super::spec::OpenraftSpec;
use super::types::{EntryOf, LogIdOf, VoteOf};
use crate::adapters::openraft::failed;
use crate::client::store::BoxError;
use openraft::RaftLogReader;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use std::ops::Range;

/// Whether openraft starts on a log whose last ID is before its purged ID.
pub(super) const REPAIRS_LAST_ID: bool = true;
pub(super) const TRUNCATE_CALL: &str = "truncate";

pub(super) struct Log<S: OpenraftSpec> {
    pub(super) storage: S::Storage,
}

impl<S: OpenraftSpec> Log<S> {
    pub(super) async fn new(storage: S::Storage) -> Self {
        Self { storage }
    }

    pub(super) async fn close(self) -> Result<(), BoxError> {
        S::close(self.storage).await
    }

    /// What openraft reads from at startup, and to apply entries.
    pub(super) fn reader(&mut self) -> &mut S::Storage {
        &mut self.storage
    }

    pub(super) async fn read_vote(&mut self) -> Result<Option<VoteOf<S>>, BoxError> {
        self.storage.read_vote().await.map_err(failed("read_vote"))
    }

    /// Like openraft, this waits for the flush callback before it makes any other call.
    pub(super) async fn append(&mut self, entries: Vec<EntryOf<S>>) -> Result<(), BoxError> {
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
        self.storage.truncate(first_deleted).await.map_err(failed(TRUNCATE_CALL))
    }

    /// Reads entries in each way that a running node does, and names the call.
    pub(super) async fn reads(
        &mut self,
        range: Range<u64>,
    ) -> Result<[(&str, Vec<EntryOf<S>>); 1], BoxError> {
        Ok([("try_get_log_entries", self.replicate(range).await?)])
    }

    /// Reads entries as a leader does to send them.
    pub(super) async fn replicate(&mut self, range: Range<u64>) -> Result<Vec<EntryOf<S>>, BoxError> {
        let mut reader = self.storage.get_log_reader().await;
        reader.try_get_log_entries(range).await.map_err(failed("try_get_log_entries"))
    }
}
