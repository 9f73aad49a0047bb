//! What a node of openraft 0.10 needs besides its log.

use super::{Config, LogEntry, LogId, Vote};
use crate::Calls;
use futures_util::{Stream, TryStreamExt};
use openraft_0_10::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft_0_10::network::RPCOption;
use openraft_0_10::raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse};
use openraft_0_10::storage::{EntryResponder, RaftStateMachine};
use openraft_0_10::type_config::alias;
use openraft_0_10::{
    BasicNode, EntryPayload, OptionalSend, RaftNetworkFactory, RaftNetworkV2, RaftSnapshotBuilder,
};
use std::io::Result as Outcome;
use std::sync::{Arc, Mutex, MutexGuard};
use whitewater_store::BoxError;

pub(super) use whitewater_machine::openraft_0_10::{Openraft as MachineAdapter, OpenraftSpec as MachineSpec};

pub(super) type Node = openraft_0_10::Raft<Config, Machine>;
type Membership = alias::StoredMembershipOf<Config>;
type Meta = alias::SnapshotMetaOf<Config>;
type Snapshot = alias::SnapshotOf<Config, Vec<u8>>;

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
        self.snapshot.clone().map(|meta| Snapshot { meta, snapshot: Vec::new() })
    }
}

impl RaftSnapshotBuilder<Config> for Machine {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> Outcome<Snapshot> {
        let mut state = self.call("build_snapshot");
        let (last_log_id, last_membership) = (state.applied, state.membership.clone());
        state.snapshot = Some(Meta { last_log_id, last_membership });
        Ok(state.snapshot().expect("it was just stored"))
    }
}

impl RaftStateMachine<Config> for Machine {
    type SnapshotData = Vec<u8>;

    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Outcome<(Option<LogId>, Membership)> {
        let state = self.call("applied_state");
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<E>(&mut self, mut entries: E) -> Outcome<()>
    where
        E: Stream<Item = Outcome<EntryResponder<Config>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            self.call("apply").apply(entry);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        MACHINE_CALLS.record("get_snapshot_builder");
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &Meta, _: Vec<u8>) -> Outcome<()> {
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

impl RaftNetworkV2<Config> for Network {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Config>,
        _: RPCOption,
    ) -> Result<AppendResult<Config>, RPCError<Config>> {
        Ok(Ok(request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Config>,
        _: RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        Ok(VoteResponse::new(request.vote, None, true))
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        _: Snapshot,
        _: impl Future<Output = ReplicationClosed>,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Config>, StreamingError<Config>> {
        Ok(SnapshotResponse::new(vote))
    }
}

pub(super) async fn append(
    raft: &Node,
    vote: Vote,
    prev_log_id: Option<LogId>,
    entries: Vec<LogEntry>,
    leader_commit: Option<LogId>,
) -> Result<(), BoxError> {
    let result =
        raft.append_entries(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit }).await?;
    assert!(result.is_ok(), "{result:?}");
    Ok(())
}

pub(super) async fn install(raft: &Node, vote: Vote, snapshot: Snapshot) -> Result<(), BoxError> {
    raft.install_full_snapshot(vote, snapshot).await?;
    Ok(())
}

pub(super) async fn elect(raft: &Node) -> Result<(), BoxError> {
    Ok(raft.trigger().elect(false).await?)
}
