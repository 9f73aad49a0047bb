//! The storage traits of openraft 0.10.

use super::convert::to_sim_index;
use super::io::{IoRequest, SimulatedIo};
use super::openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use super::openraft::type_config::alias::SnapshotMetaOf;
use super::openraft::{LogState, RaftLogReader, RaftSnapshotBuilder, SnapshotMeta};
use super::snapshot::{Applied, StoredSnapshot};
use super::state_machine::SnapshotBuilder;
use super::{LogEntry, LogId, Snapshot, StoredMembership, Types, Vote, executor};
use futures_util::{Stream, TryStreamExt};
use std::io;
use std::ops::RangeBounds;
use tokio::sync::oneshot;

impl RaftLogReader<Types> for SimulatedIo {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> io::Result<Vec<LogEntry>> {
        Ok(self.read_entries(range))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<LogEntry>> {
        Ok(self.read_entries(start..end.min(start.saturating_add(self.version.entries_per_read))))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.state.borrow().vote)
    }
}

impl RaftLogStorage<Types> for SimulatedIo {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(self.log_state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.store_vote(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, log_id: Option<LogId>) -> io::Result<()> {
        self.store_commit(log_id);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.state.borrow().commit)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry>,
    {
        self.write_entries(entries);
        if self.version.syncs_in_background {
            let (sender, durable) = oneshot::channel();
            self.enqueue(IoRequest::SyncInBackground(sender));
            executor::spawn(async move { callback.io_completed(durable.await.map_err(io::Error::other)) });
        } else {
            self.enqueue(IoRequest::Sync);
            callback.io_completed(Ok(()));
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.truncate_from(to_sim_index(last));
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        self.purge_through(last);
        Ok(())
    }
}

impl RaftStateMachine<Types> for SimulatedIo {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let Applied { log_id, members } = self.state.borrow().applied.clone();
        Ok((log_id, members))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin,
    {
        self.pause_before_applying().await;
        while let Some((entry, responder)) = entries.try_next().await? {
            self.apply_entry(entry);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder::new(self)
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, file: Vec<u8>) -> io::Result<()> {
        self.install_file(Applied { log_id: meta.last_log_id, members: meta.last_membership.clone() }, &file);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.current_snapshot())
    }
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        Ok(self.build().await)
    }
}

pub(super) fn to_raft_snapshot(snapshot: &StoredSnapshot, chunk_count: u64) -> Snapshot {
    let Applied { log_id: last_log_id, members: last_membership } = snapshot.applied.clone();
    Snapshot { meta: SnapshotMeta { last_log_id, last_membership }, snapshot: snapshot.to_file(chunk_count) }
}
