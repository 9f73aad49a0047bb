//! The calls to a log store that are specific to openraft 0.10.

use super::spec::{ConfigOf, OpenraftSpec};
use super::types::{EntryOf, LogIdOf, VoteOf};
use crate::adapters::openraft::failed;
use crate::client::store::BoxError;
use futures_util::{FutureExt, TryStreamExt};
use openraft_0_10::entry::RaftEntry;
use openraft_0_10::storage::{IOFlushed, RaftLogStorage};
use openraft_0_10::type_config::TypeConfigExt;
use openraft_0_10::type_config::alias::{self, OneshotReceiverOf};
use openraft_0_10::{RaftLogReader, RaftTypeConfig};
use std::io;
use std::ops::{Range, RangeBounds};
use tokio::task::unconstrained;

/// Whether openraft starts on a log whose last ID is before its purged ID.
pub(super) const REPAIRS_LAST_ID: bool = false;
pub(super) const TRUNCATE_CALL: &str = "truncate_after";

type ReaderOf<S> = <<S as OpenraftSpec>::Storage as RaftLogStorage<ConfigOf<S>>>::LogReader;

pub(super) struct Log<S: OpenraftSpec> {
    /// Openraft takes one reader at startup, and expects to see every later entry through it.
    reader: ReaderOf<S>,
    pub(super) storage: S::Storage,
    /// One for each append that is not yet known to be durable.
    flushes: Vec<OneshotReceiverOf<S::Config, io::Result<()>>>,
}

impl<S: OpenraftSpec> Log<S> {
    pub(super) async fn new(mut storage: S::Storage) -> Self {
        Self { reader: storage.get_log_reader().await, storage, flushes: Vec::new() }
    }

    pub(super) async fn close(mut self) -> Result<(), BoxError> {
        let flushed = self.await_flushes().await;
        // The reader may keep the store's files open.
        drop(self.reader);
        flushed.and(S::close(self.storage).await)
    }

    /// What openraft reads from at startup, and to apply entries.
    pub(super) fn reader(&mut self) -> &mut ReaderOf<S> {
        &mut self.reader
    }

    pub(super) async fn read_vote(&mut self) -> Result<Option<VoteOf<S>>, BoxError> {
        self.reader.read_vote().await.map_err(failed("read_vote"))
    }

    /// Openraft builds its index of the log from `get_key_log_ids`, which a store may override.
    pub(super) async fn check_key_ids(&mut self, ids: &[LogIdOf<S>]) -> Result<(), BoxError> {
        let Some(range) = ids.first().cloned().zip(ids.last().cloned()).map(|(first, last)| first..=last)
        else {
            return Ok(());
        };
        let found = self.reader.get_key_log_ids(range.clone()).await.map_err(failed("get_key_log_ids"))?;
        let needed = BlankLog::<S::Config>(ids.to_vec()).get_key_log_ids(range).await?;
        if found.is_sorted()
            && needed.iter().all(|id| found.contains(id))
            && found.iter().all(|id| ids.binary_search(id).is_ok())
        {
            return Ok(());
        }
        let [found, needed] =
            [found, needed].map(|ids| Vec::from_iter(ids.iter().map(ToString::to_string)).join(", "));
        Err(format!("`get_key_log_ids` returns [{found}] instead of [{needed}]").into())
    }

    /// Like openraft, this does not wait for the flush callback.
    pub(super) async fn append(&mut self, entries: Vec<EntryOf<S>>) -> Result<(), BoxError> {
        let (sender, mut receiver) = S::Config::oneshot();
        self.storage.append(entries, IOFlushed::signal(sender)).await.map_err(failed("append"))?;
        // Most stores call back at once, and their errors belong to this request.
        let Some(callback) = unconstrained(&mut receiver).now_or_never() else {
            self.flushes.push(receiver);
            return Ok(());
        };
        self.finish_flushes(callback.ok())
    }

    /// Openraft takes a callback to cover all earlier appends, so this waits only for the last.
    pub(super) async fn await_flushes(&mut self) -> Result<(), BoxError> {
        let Some(last) = self.flushes.pop() else { return Ok(()) };
        self.finish_flushes(last.await.ok())
    }

    /// `last` is what the last append passed to its callback, or `None` if it dropped that.
    fn finish_flushes(&mut self, last: Option<io::Result<()>>) -> Result<(), BoxError> {
        for earlier in self.flushes.drain(..) {
            if let Some(Ok(result)) = unconstrained(earlier).now_or_never() {
                result.map_err(failed("append"))?;
            }
        }
        last.ok_or("`append` failed: it dropped its callback; call `io_completed` on it")?
            .map_err(failed("append"))
    }

    pub(super) async fn truncate(
        &mut self,
        last_kept: Option<LogIdOf<S>>,
        _first_deleted: LogIdOf<S>,
    ) -> Result<(), BoxError> {
        self.storage.truncate_after(last_kept).await.map_err(failed(TRUNCATE_CALL))
    }

    /// Reads entries in each way that a running node does, and names the call.
    pub(super) async fn reads(
        &mut self,
        range: Range<u64>,
    ) -> Result<[(&str, Vec<EntryOf<S>>); 3], BoxError> {
        let listed = self.reader.try_get_log_entries(range.clone()).await;
        let streamed = self.reader.entries_stream(range.clone()).await.try_collect().await;
        Ok([
            ("try_get_log_entries", listed.map_err(failed("try_get_log_entries"))?),
            ("entries_stream", streamed.map_err(failed("entries_stream"))?),
            ("limited_get_log_entries", self.replicate(range).await?),
        ])
    }

    /// Reads entries as a leader does to send them.
    pub(super) async fn replicate(&mut self, mut range: Range<u64>) -> Result<Vec<EntryOf<S>>, BoxError> {
        let mut reader = self.storage.get_log_reader().await;
        let mut entries = Vec::new();
        while !range.is_empty() {
            let part = reader.limited_get_log_entries(range.start, range.end).await;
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
}

/// A log with these IDs, on which openraft's own `get_key_log_ids` gives the expected answer.
struct BlankLog<C: RaftTypeConfig>(Vec<alias::LogIdOf<C>>);

impl<C: RaftTypeConfig> RaftLogReader<C> for BlankLog<C> {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> io::Result<Vec<C::Entry>> {
        Ok(self.0.iter().filter(|id| range.contains(&id.index)).cloned().map(C::Entry::new_blank).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<C::Vote>> {
        Ok(None)
    }
}
