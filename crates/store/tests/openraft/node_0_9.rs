//! What a node of openraft 0.9 needs besides its log.

use super::{Config, LogEntry, LogId, Outcome, Vote};
use crate::Calls;
use openraft::error::{InstallSnapshotError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::storage::RaftStateMachine;
use openraft::{BasicNode, EntryPayload, RaftNetwork, RaftNetworkFactory, RaftSnapshotBuilder};
use std::io::Cursor;
use std::sync::{Arc, Mutex, MutexGuard};
use whitewater_store::BoxError;

pub(super) use whitewater_machine::{Openraft as MachineAdapter, OpenraftSpec as MachineSpec};

pub(super) type Node = openraft::Raft<Config>;
type Membership = openraft::StoredMembership<u64, BasicNode>;
type Meta = openraft::SnapshotMeta<u64, BasicNode>;
type Snapshot = openraft::Snapshot<Config>;
type Reply<T, E = RaftError<u64>> = Result<T, RPCError<u64, BasicNode, E>>;

pub(super) static MACHINE_CALLS: Calls = Calls::new();

/// A state machine that keeps only its position and its snapshot.
#[derive(Clone, Default)]
pub(super) struct Machine(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    applied: Option<LogId>,
    membership: Membership,
    snapshot: Option<Meta>,
}

impl Machine {
    fn call(&self, name: &'static str) -> MutexGuard<'_, State> {
        MACHINE_CALLS.record(name);
        self.0.lock().expect("no holder panics")
    }
}

impl State {
    fn apply(&mut self, entry: LogEntry) {
        self.applied = Some(entry.log_id);
        if let EntryPayload::Membership(voters) = entry.payload {
            self.membership = Membership::new(self.applied, voters);
        }
    }

    fn snapshot(&self) -> Option<Snapshot> {
        self.snapshot.clone().map(|meta| Snapshot { meta, snapshot: Box::default() })
    }
}

impl RaftSnapshotBuilder<Config> for Machine {
    async fn build_snapshot(&mut self) -> Outcome<Snapshot> {
        let mut state = self.call("build_snapshot");
        let (last_log_id, last_membership) = (state.applied, state.membership.clone());
        state.snapshot = Some(Meta { last_log_id, last_membership, snapshot_id: String::new() });
        Ok(state.snapshot().expect("it was just stored"))
    }
}

impl RaftStateMachine<Config> for Machine {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Outcome<(Option<LogId>, Membership)> {
        let state = self.call("applied_state");
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = LogEntry>>(&mut self, entries: I) -> Outcome<Vec<()>> {
        let mut state = self.call("apply");
        Ok(entries.into_iter().map(|entry| state.apply(entry)).collect())
    }

    async fn begin_receiving_snapshot(&mut self) -> Outcome<Box<Cursor<Vec<u8>>>> {
        MACHINE_CALLS.record("begin_receiving_snapshot");
        Ok(Box::default())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        MACHINE_CALLS.record("get_snapshot_builder");
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &Meta, _: Box<Cursor<Vec<u8>>>) -> Outcome<()> {
        let (applied, membership) = (meta.last_log_id, meta.last_membership.clone());
        *self.call("install_snapshot") = State { applied, membership, snapshot: Some(meta.clone()) };
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Outcome<Option<Snapshot>> {
        Ok(self.call("get_current_snapshot").snapshot())
    }
}

/// Peers that agree to everything.
pub(super) struct Network;

impl RaftNetworkFactory<Config> for Network {
    type Network = Self;

    async fn new_client(&mut self, _: u64, _: &BasicNode) -> Self {
        Self
    }
}

impl RaftNetwork<Config> for Network {
    async fn append_entries(
        &mut self,
        _: AppendEntriesRequest<Config>,
        _: RPCOption,
    ) -> Reply<AppendEntriesResponse<u64>> {
        Ok(AppendEntriesResponse::Success)
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Reply<VoteResponse<u64>> {
        Ok(VoteResponse { vote: request.vote, vote_granted: true, last_log_id: None })
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Config>,
        _: RPCOption,
    ) -> Reply<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        Ok(InstallSnapshotResponse { vote: request.vote })
    }
}

pub(super) async fn append(
    raft: &Node,
    vote: Vote,
    prev_log_id: Option<LogId>,
    entries: Vec<LogEntry>,
    leader_commit: Option<LogId>,
) -> Result<(), BoxError> {
    raft.append_entries(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit }).await?;
    Ok(())
}

pub(super) async fn install(raft: &Node, vote: Vote, snapshot: Snapshot) -> Result<(), BoxError> {
    raft.begin_receiving_snapshot().await?;
    raft.install_full_snapshot(vote, snapshot).await?;
    Ok(())
}

pub(super) async fn elect(raft: &Node) -> Result<(), BoxError> {
    Ok(raft.trigger().elect().await?)
}
