//! The store as a `RaftLogStorage` of openraft 0.10.

#[path = "file_store.rs"]
mod file_store;
#[path = "node_0_10.rs"]
mod node;
#[path = "real_library.rs"]
mod real_library;

use self::file_store::{Correct, FileStore, entries, open_damaged, workload};
use crate::Id;
use crate::variant::*;
use futures_util::{Stream, stream};
use openraft::impls::leader_id_adv::LeaderId;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::alias;
use openraft::{LogIdOptionExt, LogState, RaftLogReader};
use openraft_0_10 as openraft;
use std::io;
use std::ops::{RangeBounds, RangeInclusive};
use std::path::Path;
use whitewater_store::openraft_0_10::{Openraft, OpenraftSpec};
use whitewater_store::{BoxError, Entry, Store};

openraft::declare_raft_types!(Config: D = String, R = ());

type LogEntry = alias::EntryOf<Config>;
type LogId = alias::LogIdOf<Config>;
type Vote = alias::VoteOf<Config>;

const FIRST_ID: Id = (0, 1, 0);

fn decode_id((term, leader, index): Id) -> LogId {
    LogId::new(LeaderId { term, node_id: leader }, index)
}

impl<const BUG: u8> RaftLogReader<Config> for FileStore<BUG> {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> io::Result<Vec<LogEntry>> {
        Self::record("try_get_log_entries");
        Ok(self.entries(range))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Self::record("read_vote");
        Ok(self.vote())
    }

    async fn get_key_log_ids(&mut self, range: RangeInclusive<LogId>) -> io::Result<Vec<LogId>> {
        Self::record("get_key_log_ids");
        let entries = self.entries(range.start().index..=range.end().index);
        let leaders = entries.chunk_by(|a, b| a.log_id.leader_id == b.log_id.leader_id);
        Ok(leaders
            .map(|entries| entries[entries.len() - 1].log_id)
            .skip((BUG == OMITS_KEY_IDS).into())
            .collect())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<LogEntry>> {
        Ok(self.limited_entries(start, end))
    }

    async fn entries_stream<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> impl Stream<Item = io::Result<LogEntry>> {
        Self::record("entries_stream");
        let limit = if BUG == STREAM_IS_SHORT { 2 } else { usize::MAX };
        stream::iter(self.entries(range).into_iter().take(limit).map(Ok))
    }
}

impl<const BUG: u8> RaftLogStorage<Config> for FileStore<BUG> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Config>> {
        Ok(self.state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.reader()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.set_vote(vote);
        Ok(())
    }

    async fn save_committed(&mut self, id: Option<LogId>) -> io::Result<()> {
        self.set_committed(id);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.committed())
    }

    async fn append<I: IntoIterator<Item = LogEntry>>(
        &mut self,
        entries: I,
        callback: IOFlushed<Config>,
    ) -> io::Result<()> {
        self.add(entries, |result| callback.io_completed(result));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        assert!(last.is_none_or(|id| self.has(id)), "{last:?} is not in the log");
        self.delete_from(last.next_index());
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.delete_up_to(upto);
        Ok(())
    }
}

#[test]
fn every_way_of_reading_must_be_current() {
    type Workload = fn(&Path) -> Result<(), BoxError>;
    let cases: [(Workload, &str); 2] = [
        (workload::<READABLE_ONLY_AFTER_FLUSH>, "`try_get_log_entries(0..5)` returns no entries"),
        (workload::<STREAM_IS_SHORT>, "`entries_stream(0..5)` returns 0:0 1:1 instead"),
    ];
    for (workload, expected) in cases {
        let error = workload(tempfile::tempdir().unwrap().path()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error:?} lacks {expected:?}");
    }
}

#[test]
fn key_ids_must_include_every_leader() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    let (mut store, _) = Correct::open(dir.path())?;
    store.append(&entries())?;
    store.close()?;
    let error = Openraft::<FileStore<OMITS_KEY_IDS>>::open(dir.path()).unwrap_err().to_string();
    assert!(error.starts_with("`get_key_log_ids` returns ["), "{error}");
    Ok(())
}

#[test]
fn writes_continue_before_the_flush() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    let (mut store, _) = Openraft::<FileStore<FLUSHES_WITH_NEXT_VOTE>>::open(dir.path())?;
    store.append(&entries()[..2])?;
    store.append(&entries()[2..])?;
    assert_eq!(Correct::open(dir.path())?.1.log, []);
    store.vote(2, 1)?;
    store.close()?;
    assert_eq!(Correct::open(dir.path())?.1.log, entries());
    Ok(())
}

#[test]
fn log_must_not_end_before_its_purged_id() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    let (mut store, _) = Openraft::<FileStore<EMPTY_LOG_HAS_NO_LAST_ID>>::open(dir.path())?;
    let error = store.compact(7, 2).unwrap_err().to_string();
    assert!(error.contains("last None) instead of"), "{error}");
    let error = open_damaged(|contents| contents.purged = Some((2, 1, 7))).unwrap_err().to_string();
    assert!(error.contains("so `Raft::new` fails"), "{error}");
    Ok(())
}

#[test]
fn terms_of_any_size_are_read_back() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    for (index, term) in (1..).zip([1, 255, 256, (1 << 32) + 5, 1 << 63, u64::MAX]) {
        let (mut store, _) = Correct::open(dir.path())?;
        store.vote(term, 3)?;
        store.append(&[Entry::new(index, term, "a")])?;
        store.close()?;
        let loaded = Correct::open(dir.path())?.1;
        assert_eq!((loaded.term, loaded.vote), (term, 3));
        assert_eq!(loaded.log.last(), Some(&Entry::new(index, term, "a")));
    }
    Ok(())
}
