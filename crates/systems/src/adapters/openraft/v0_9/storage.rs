//! The storage traits of openraft 0.9.

use super::io::{IoRequest, SimulatedIo};
use super::snapshot::{Applied, StoredSnapshot};
use super::state_machine::SnapshotBuilder;
use super::{LogEntry, LogId, Snapshot, StoredMembership, Types, Vote};
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{EmptyNode, LogState, RaftLogReader, RaftSnapshotBuilder, SnapshotMeta, StorageError};
use std::io::Cursor;
use std::ops::RangeBounds;

type StorageResult<T> = Result<T, StorageError<u64>>;

impl RaftLogReader<Types> for SimulatedIo {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> StorageResult<Vec<LogEntry>> {
        Ok(self.read_entries(range))
    }
}

impl RaftLogStorage<Types> for SimulatedIo {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        Ok(self.log_state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> StorageResult<()> {
        self.store_vote(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote>> {
        Ok(self.state.borrow().vote)
    }

    async fn save_committed(&mut self, log_id: Option<LogId>) -> StorageResult<()> {
        self.store_commit(log_id);
        Ok(())
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId>> {
        Ok(self.state.borrow().commit)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = LogEntry>,
    {
        self.write_entries(entries);
        self.enqueue(IoRequest::Sync);
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId) -> StorageResult<()> {
        self.truncate_from(first.index);
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> StorageResult<()> {
        self.purge_through(last);
        Ok(())
    }
}

impl RaftStateMachine<Types> for SimulatedIo {
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId>, StoredMembership)> {
        let Applied { log_id, members } = self.state.borrow().applied.clone();
        Ok((log_id, members))
    }

    async fn apply<I: IntoIterator<Item = LogEntry>>(&mut self, entries: I) -> StorageResult<Vec<()>> {
        self.pause_before_applying().await;
        Ok(entries.into_iter().map(|entry| self.apply_entry(entry)).collect())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder::new(self)
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, EmptyNode>,
        file: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        self.install_file(
            Applied { log_id: meta.last_log_id, members: meta.last_membership.clone() },
            file.get_ref(),
        );
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot>> {
        Ok(self.current_snapshot())
    }
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot> {
        Ok(self.build().await)
    }
}

pub(super) fn to_raft_snapshot(snapshot: &StoredSnapshot, chunk_count: u64) -> Snapshot {
    let meta = SnapshotMeta {
        last_log_id: snapshot.applied.log_id,
        last_membership: snapshot.applied.members.clone(),
        snapshot_id: format!("{}-{}-{chunk_count}", snapshot.state.0, snapshot.to_sim().last_index),
    };
    Snapshot { meta, snapshot: Box::new(Cursor::new(snapshot.to_file(chunk_count))) }
}
