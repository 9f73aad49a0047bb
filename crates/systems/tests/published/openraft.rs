//! Reproduces findings in openraft, on Tokio and without the simulator.

use openraft::error::{Infallible, InstallSnapshotError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest};
use openraft::raft::{InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    Config, EmptyNode, Entry, LogId, LogState, Raft, RaftLogReader, RaftNetwork, RaftNetworkFactory,
};
use openraft::{RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError, StoredMembership, Vote};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::rc::Rc;
use std::time::Duration;

/// The time for an entry of 24 KB at 4 MB/s.
const TIME_PER_ENTRY: Duration = Duration::from_millis(6);
const BATCH_COUNT: usize = 8;

#[test]
fn leader_repeats_a_batch_that_takes_longer_than_a_heartbeat() {
    let learner = add_learner(Config::default());
    assert_eq!(learner.batch_sizes[..BATCH_COUNT], [300; BATCH_COUNT]);
    assert_eq!(learner.entry_count, 0);
    assert!(add_learner(Config { max_payload_entries: 4, ..Config::default() }).entry_count > 0);
}

/// Node 1 hands its place as the only voter to the scripted node 2.
#[test]
#[cfg(debug_assertions)]
fn removed_leader_panics_on_the_next_membership_change() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("Tokio starts");
    tokio::task::LocalSet::new().block_on(&runtime, async {
        // A removed leader stops leading at its next tick.
        let config = Config { enable_tick: false, ..Config::default() };
        let store = Store::default();
        let raft =
            Raft::new(1, config.into(), Link::default(), store.clone(), store).await.expect("it starts");
        raft.initialize(BTreeSet::from([1])).await.expect("the store is empty");
        raft.wait(None).current_leader(1, "election").await.expect("it is the only voter");
        raft.add_learner(2, EmptyNode {}, false).await.expect("it leads");
        raft.change_membership([2], false).await.expect("it leads");
        let error = raft.add_learner(3, EmptyNode {}, false).await.expect_err("it is no member");
        assert_eq!(error.into_fatal(), Some(openraft::error::Fatal::Panicked));
    });
}

/// A follower that has restarted gets a late copy of the first chunk, and then the third.
#[test]
fn follower_installs_a_snapshot_with_a_missing_chunk() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("Tokio starts");
    tokio::task::LocalSet::new().block_on(&runtime, async {
        let store = Store::default();
        let raft = Raft::new(2, Config::default().into(), Link::default(), store.clone(), store.clone())
            .await
            .expect("it starts");
        let vote = Vote::new_committed(1, 1);
        let meta =
            SnapshotMeta { last_log_id: Some(LogId::new(vote.leader_id, 5)), ..SnapshotMeta::default() };
        for (offset, data, done) in [(0, b"ab", false), (4, b"ef", true)] {
            let chunk = InstallSnapshotRequest { vote, meta: meta.clone(), offset, data: data.into(), done };
            raft.install_snapshot(chunk).await.expect("the chunk is accepted");
        }
        assert_eq!(store.1.take(), b"ab\0\0ef");
    });
}

/// Adds a learner to a leader that has 400 commands, and returns it after `BATCH_COUNT` batches were sent.
fn add_learner(config: Config) -> Learner {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("Tokio starts");
    tokio::task::LocalSet::new().block_on(&runtime, async {
        let (link, store) = (Link::default(), Store::default());
        let raft = Raft::new(1, config.into(), link.clone(), store.clone(), store).await.expect("it starts");
        raft.initialize(BTreeSet::from([1])).await.expect("the store is empty");
        raft.wait(None).current_leader(1, "election").await.expect("it is the only voter");
        for _ in 0..400 {
            raft.client_write(()).await.expect("it leads");
        }
        raft.add_learner(2, EmptyNode {}, false).await.expect("it leads");
        while link.0.borrow().batch_sizes.len() < BATCH_COUNT {
            tokio::time::sleep(TIME_PER_ENTRY).await;
        }
        link.0.take()
    })
}

openraft::declare_raft_types!(Types: D = (), R = (), Node = EmptyNode);

type StorageResult<T> = Result<T, StorageError<u64>>;
type RpcResult<T, E = Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

#[derive(Default)]
struct Learner {
    entry_count: u64,
    /// The batches that the leader has begun to send.
    batch_sizes: Vec<usize>,
}

/// A slow link to a scripted learner. A cancelled request frees it at once.
#[derive(Clone, Default)]
struct Link(Rc<RefCell<Learner>>);

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, _: u64, _: &EmptyNode) -> Self {
        self.clone()
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<u64>> {
        // A mismatch costs no time, which favours the leader.
        if request.prev_log_id.is_some_and(|previous| previous.index >= self.0.borrow().entry_count) {
            return Ok(AppendEntriesResponse::Conflict);
        }
        if let Some(last) = request.entries.last() {
            self.0.borrow_mut().batch_sizes.push(request.entries.len());
            tokio::time::sleep(TIME_PER_ENTRY * request.entries.len() as u32).await;
            self.0.borrow_mut().entry_count = last.log_id.index + 1;
        }
        Ok(AppendEntriesResponse::Success)
    }

    async fn vote(&mut self, _: VoteRequest<u64>, _: RPCOption) -> RpcResult<VoteResponse<u64>> {
        unreachable!("there is one voter")
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        unreachable!("the log is too short for a snapshot")
    }
}

/// The log and the installed snapshot of a node that never restarts.
#[derive(Clone, Default)]
struct Store(Rc<RefCell<Vec<Entry<Types>>>>, Rc<RefCell<Vec<u8>>>);

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> StorageResult<Vec<Entry<Types>>> {
        Ok(self.0.borrow().iter().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        Ok(LogState::default())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, _: &Vote<u64>) -> StorageResult<()> {
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        Ok(None)
    }

    async fn append<I: IntoIterator<Item = Entry<Types>>>(
        &mut self,
        entries: I,
        callback: LogFlushed<Types>,
    ) -> StorageResult<()> {
        self.0.borrow_mut().extend(entries);
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, _: LogId<u64>) -> StorageResult<()> {
        unreachable!("there is one voter")
    }

    async fn purge(&mut self, last: LogId<u64>) -> StorageResult<()> {
        self.0.borrow_mut().retain(|entry| entry.log_id.index > last.index);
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
        self.1.replace(file.into_inner());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Types>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Types>> {
        unreachable!("the log is too short for a snapshot")
    }
}
