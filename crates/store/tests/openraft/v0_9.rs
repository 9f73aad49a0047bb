//! The store as a `RaftLogStorage` of openraft 0.9.

#[path = "file_store.rs"]
mod file_store;
#[path = "node_0_9.rs"]
mod node;
#[path = "real_library.rs"]
mod real_library;

use self::file_store::FileStore;
use crate::variant::*;
use crate::{Contents, Id};
use ::openraft;
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{CommittedLeaderId, LogState, RaftLogReader, StorageError};
use std::io::Cursor;
use std::ops::RangeBounds;
use whitewater_store::{BoxError, Openraft, OpenraftSpec, Store};

openraft::declare_raft_types!(Config: D = String, R = ());

type LogEntry = openraft::Entry<Config>;
type LogId = openraft::LogId<u64>;
type Vote = openraft::Vote<u64>;
type Outcome<T> = Result<T, StorageError<u64>>;

const FIRST_ID: Id = (0, 0, 0);

fn decode_id((term, leader, index): Id) -> LogId {
    LogId::new(CommittedLeaderId::new(term, leader), index)
}

impl<const BUG: u8> RaftLogReader<Config> for FileStore<BUG> {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> Outcome<Vec<LogEntry>> {
        Self::record("try_get_log_entries");
        Ok(self.entries(range))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Outcome<Vec<LogEntry>> {
        Ok(self.limited_entries(start, end))
    }
}

impl<const BUG: u8> RaftLogStorage<Config> for FileStore<BUG> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Outcome<LogState<Config>> {
        Ok(self.state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.reader()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Outcome<()> {
        self.set_vote(vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Outcome<Option<Vote>> {
        Self::record("read_vote");
        Ok(self.vote())
    }

    async fn save_committed(&mut self, id: Option<LogId>) -> Outcome<()> {
        self.set_committed(id);
        Ok(())
    }

    async fn read_committed(&mut self) -> Outcome<Option<LogId>> {
        Ok(self.committed())
    }

    async fn append<I: IntoIterator<Item = LogEntry>>(
        &mut self,
        entries: I,
        callback: LogFlushed<Config>,
    ) -> Outcome<()> {
        self.add(entries, |result| callback.log_io_completed(result));
        Ok(())
    }

    async fn truncate(&mut self, since: LogId) -> Outcome<()> {
        assert!(self.has(since), "{since} is not in the log");
        self.delete_from(since.index);
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Outcome<()> {
        self.delete_up_to(upto);
        Ok(())
    }
}

#[test]
fn purge_is_repeated_if_the_empty_log_has_no_last_id() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    for _ in 0..2 {
        Openraft::<FileStore<EMPTY_LOG_HAS_NO_LAST_ID>>::open(dir.path())?.0.compact(7, 2)?;
    }
    assert_eq!(Contents::read(dir.path())?.purge_count, 2);
    Ok(())
}
