//! Storage for openraft that outlives a node. The state machine has no state.

use super::Types;
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{EmptyNode, Entry, LogId, LogState, RaftLogReader};
use openraft::{RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError, StoredMembership, Vote};
use std::cell::{Cell, RefCell};
use std::io::Cursor;
use std::ops::RangeBounds;
use std::rc::Rc;
use std::time::Duration;

type StorageResult<T> = Result<T, StorageError<u64>>;

#[derive(Clone, Default)]
pub(super) struct Store {
    pub(super) log: Rc<RefCell<Vec<Entry<Types>>>>,
    vote: Rc<Cell<Option<Vote<u64>>>>,
    pub(super) purged: Rc<Cell<Option<LogId<u64>>>>,
    pub(super) snapshot: Rc<RefCell<Vec<u8>>>,
    /// How long it takes to store a received snapshot.
    pub(super) install_time: Duration,
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> StorageResult<Vec<Entry<Types>>> {
        Ok(self.log.borrow().iter().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        Ok(LogState {
            last_purged_log_id: self.purged.get(),
            last_log_id: self.log.borrow().last().map(|entry| entry.log_id).or(self.purged.get()),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StorageResult<()> {
        self.vote.set(Some(*vote));
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        Ok(self.vote.get())
    }

    async fn append<I: IntoIterator<Item = Entry<Types>>>(
        &mut self,
        entries: I,
        callback: LogFlushed<Types>,
    ) -> StorageResult<()> {
        self.log.borrow_mut().extend(entries);
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> StorageResult<()> {
        self.log.borrow_mut().retain(|entry| entry.log_id.index < first.index);
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> StorageResult<()> {
        self.log.borrow_mut().retain(|entry| entry.log_id.index > last.index);
        self.purged.set(Some(last));
        Ok(())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> StorageResult<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        Ok(Default::default())
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>>>(&mut self, entries: I) -> StorageResult<Vec<()>> {
        Ok(entries.into_iter().map(drop).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        _: &SnapshotMeta<u64, EmptyNode>,
        file: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        tokio::time::sleep(self.install_time).await;
        self.snapshot.replace(file.into_inner());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Types>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Types>> {
        Ok(Snapshot { meta: SnapshotMeta::default(), snapshot: Box::default() })
    }
}
