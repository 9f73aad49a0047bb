//! Reproduces findings in openraft 0.10, on Tokio and without the simulator.

use crate::openraft::run;
use futures_util::{Stream, TryStreamExt};
use openraft_0_10::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft_0_10::network::RPCOption;
use openraft_0_10::raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse};
use openraft_0_10::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft_0_10::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf};
use openraft_0_10::type_config::alias::{StoredMembershipOf, VoteOf};
use openraft_0_10::{Config, EmptyNode, Entry, EntryPayload, LogId, LogState, Raft, Vote};
use openraft_0_10::{RaftLogReader, RaftNetworkFactory, RaftNetworkV2, RaftSnapshotBuilder};
use std::cell::{Cell, RefCell};
use std::io;
use std::ops::RangeBounds;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::sleep;

/// The follower starts with one entry. Each AppendEntries then commits the previous entry and brings another.
#[test]
fn wait_for_recovery_does_not_return_while_writes_continue() {
    run(async {
        let vote: VoteOf<Types> = Vote::new_committed(1, 1);
        let log_id = |index| LogId::new(vote.leader_id, index);
        let entry = |index| Entry { log_id: log_id(index), payload: EntryPayload::Blank };
        let append = |previous, entries| {
            let previous = Some(log_id(previous));
            AppendEntriesRequest { vote, prev_log_id: previous, entries, leader_commit: previous }
        };
        let store = Store::default();
        store.vote.set(Some(vote));
        store.log.borrow_mut().push(entry(0));
        let raft = Raft::new(2, Config::default().into(), Link, store.clone(), store.clone());
        let raft: Raft<Types, Store> = raft.await.expect("it starts");
        let waiter = raft.clone();
        let recovery = tokio::task::spawn_local(async move { waiter.wait_for_recovery(None).await });
        for index in 1..=1000 {
            let result = raft.append_entries(append(index - 1, vec![entry(index)])).await;
            result.expect("it runs").expect("it follows");
            sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(store.applied.get(), Some(log_id(999)));
        assert!(!recovery.is_finished());
        raft.append_entries(append(1000, Vec::new())).await.expect("it runs").expect("it follows");
        recovery.await.expect("it does not panic").expect("the writes have paused");
    });
}

openraft_0_10::declare_raft_types!(Types: D = u64, R = (), Node = EmptyNode);

/// The log store and the state machine of a follower that only appends and applies.
#[derive(Clone, Default)]
struct Store {
    log: Rc<RefCell<Vec<EntryOf<Types>>>>,
    vote: Rc<Cell<Option<VoteOf<Types>>>>,
    applied: Rc<Cell<Option<LogIdOf<Types>>>>,
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self.log.borrow().iter().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.vote.get())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState {
            last_purged_log_id: None,
            last_log_id: self.log.borrow().last().map(|entry| entry.log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.vote.set(Some(*vote));
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>>,
    {
        self.log.borrow_mut().extend(entries);
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, _: Option<LogIdOf<Types>>) -> io::Result<()> {
        unreachable!("there is one leader")
    }

    async fn purge(&mut self, _: LogIdOf<Types>) -> io::Result<()> {
        unreachable!("the log is too short for a snapshot")
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = ();
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok((self.applied.get(), Default::default()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin,
    {
        while let Some((entry, _)) = entries.try_next().await? {
            self.applied.set(Some(entry.log_id));
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, (): ()) -> io::Result<()> {
        unreachable!("the leader sends no snapshot")
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, ()>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, ()>> {
        unreachable!("the log is too short for a snapshot")
    }
}

/// The network of a node that knows no members, and so calls none.
struct Link;

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, _: u64, _: &EmptyNode) -> Self {
        Self
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        _: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        unreachable!("it does not lead")
    }

    async fn vote(
        &mut self,
        _: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        unreachable!("it is no voter")
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<Types>,
        _: SnapshotOf<Types, ()>,
        _: impl Future<Output = ReplicationClosed> + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        unreachable!("the log is too short for a snapshot")
    }
}
