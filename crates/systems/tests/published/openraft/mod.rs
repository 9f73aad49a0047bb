//! Reproduces findings in openraft, on Tokio and without the simulator.

mod deposed_leader;
mod elections;
mod store;

use openraft::error::{Infallible, InstallSnapshotError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest};
use openraft::raft::{InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::{Config, EmptyNode, LogId, Raft, RaftNetwork, RaftNetworkFactory, SnapshotMeta, Vote};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::Cursor;
use std::rc::Rc;
use std::time::Duration;
use store::Store;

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
    run(async {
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
    run(async {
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
        assert_eq!(store.snapshot.take(), b"ab\0\0ef");
    });
}

/// The first runtime ends, as in a crash, while the state machine stores the snapshot.
#[test]
fn follower_purges_its_log_before_the_snapshot_is_stored() {
    use openraft::{Entry, EntryPayload, Snapshot};
    let mut store = Store::default();
    store.install_time = Duration::from_secs(1);
    let start = || Raft::new(2, Config::default().into(), Link::default(), store.clone(), store.clone());
    let vote = Vote::new_committed(1, 1);
    let [covered, next] = [5, 6].map(|index| LogId::new(vote.leader_id, index));
    run(async {
        let raft = start().await.expect("it starts");
        let meta = SnapshotMeta { last_log_id: Some(covered), ..SnapshotMeta::default() };
        let snapshot = Snapshot { meta, snapshot: Box::new(Cursor::new(b"state".into())) };
        let install = raft.install_full_snapshot(vote, snapshot);
        tokio::time::timeout(store.install_time / 2, install).await.expect_err("it is not stored yet");
    });
    assert_eq!((store.purged.get(), store.snapshot.take()), (Some(covered), Vec::new()));
    run(async {
        let raft = start().await.expect("it starts");
        let entries = vec![Entry { log_id: next, payload: EntryPayload::Blank }];
        let request =
            AppendEntriesRequest { vote, prev_log_id: Some(covered), entries, leader_commit: Some(next) };
        // With debug assertions, the node has stopped already. Otherwise, it stops when it applies the purged entries.
        _ = raft.append_entries(request).await;
        tokio::time::sleep(store.install_time).await;
        raft.is_initialized().await.expect_err("the node has stopped");
    });
}

/// The follower has two configurations, so it takes the first for committed, but a restart has reset its commit index.
#[test]
#[cfg(debug_assertions)]
fn follower_panics_on_a_snapshot_that_conflicts_with_its_log() {
    use openraft::{Entry, EntryPayload, Membership, Snapshot};
    run(async {
        let store = Store::default();
        let start = || Raft::new(2, Config::default().into(), Link::default(), store.clone(), store.clone());
        let raft = start().await.expect("it starts");
        let vote = Vote::new_committed(1, 1);
        let entry = |log_id, learners| Entry {
            log_id,
            payload: EntryPayload::Membership(Membership::new(vec![[1, 2, 3].into()], learners)),
        };
        let blank = Entry { log_id: LogId::new(vote.leader_id, 1), payload: EntryPayload::Blank };
        let leader_commit = Some(blank.log_id);
        let entries = vec![
            entry(LogId::default(), None),
            blank,
            entry(LogId::new(vote.leader_id, 2), Some(BTreeSet::from([4]))),
        ];
        raft.append_entries(AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit })
            .await
            .expect("it follows");
        raft.shutdown().await.expect("it runs");
        let raft = start().await.expect("it starts");
        let vote = Vote::new_committed(2, 3);
        let meta =
            SnapshotMeta { last_log_id: Some(LogId::new(vote.leader_id, 2)), ..SnapshotMeta::default() };
        let result = raft.install_full_snapshot(vote, Snapshot { meta, snapshot: Box::default() }).await;
        assert_eq!(result.err(), Some(openraft::error::Fatal::Panicked));
    });
}

/// Runs a test on Tokio's paused clock, which skips the time in which every task waits.
pub(crate) fn run<T>(test: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("Tokio starts");
    tokio::task::LocalSet::new().block_on(&runtime, test)
}

/// Adds a learner to a leader that has 400 commands, and returns it after `BATCH_COUNT` batches were sent.
fn add_learner(config: Config) -> Learner {
    run(async {
        let link = Link::default();
        let store = Store::default();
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
