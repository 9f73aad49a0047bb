//! The network traits of openraft 0.10, and the other end of their calls. The transport enforces the timeouts.

use super::convert::to_sim_index;
use super::executor::{self, Instant};
use super::io::SimulatedIo;
use super::network::Call;
use super::openraft::base::{BoxFuture, BoxStream};
use super::openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use super::openraft::network::{RPCOption, stream_append_sequential};
use super::openraft::raft::{
    self, AppendError, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
};
use super::openraft::{EmptyNode, RaftNetworkFactory, RaftNetworkV2};
use super::wire::{Request, Response};
use super::{AppendEntriesRequest, Raft, Snapshot, Types, Vote, calls, snapshot_transfer};
use futures_util::future::{Either, select};
use futures_util::{Stream, StreamExt};
use std::cell::Cell;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;
use whitewater_check::types::NodeId;

pub(super) use super::snapshot_transfer::{ChunkRefusal, ChunkRequest};

pub(super) type AppendResult = raft::AppendResult<Types>;
pub(super) type VoteRequest = raft::VoteRequest<Types>;
pub(super) type VoteResponse = raft::VoteResponse<Types>;
pub(super) type RpcResult<T> = Result<T, RPCError<Types>>;

/// How often a chunk is sent before the transfer fails, and openraft begins another.
const MAX_ATTEMPTS: usize = 3;

impl RaftNetworkFactory<Types> for SimulatedIo {
    type Network = PeerConnection;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> PeerConnection {
        PeerConnection {
            io: self.clone(),
            to: NodeId(target as u8),
            timeout: Cell::default(),
            max_factor: 16,
        }
    }

    /// openraft sends no other heartbeat while it waits for one, so the limit is lower: with the default timeouts, the lease.
    async fn new_heartbeat_client(&mut self, target: u64, node: &EmptyNode) -> PeerConnection {
        PeerConnection { max_factor: 8, ..self.new_client(target, node).await }
    }
}

/// openraft advises a transport to fail calls when their connection is dead, and not when they are slow. The simulator's
/// network loses single messages, so this one adapts its timeout to the link instead, as TCP does.
#[derive(Debug)]
pub(super) struct PeerConnection {
    io: SimulatedIo,
    to: NodeId,
    /// At least twice the time that the last call took.
    timeout: Cell<Duration>,
    /// The longest timeout, as a multiple of openraft's `soft_ttl`.
    max_factor: u32,
}

impl PeerConnection {
    pub(super) async fn call(&self, request: Request, option: &RPCOption) -> RpcResult<Rc<Response>> {
        self.finish(Call::start(&self.io, self.to, None, request), option.soft_ttl()).await
    }

    async fn finish(&self, call: Call, soft_ttl: Duration) -> RpcResult<Rc<Response>> {
        let start = Instant::now();
        let limit = self.timeout.get().clamp(soft_ttl, soft_ttl * self.max_factor);
        let result = executor::timeout(limit, call.response()).await;
        // The timeout shrinks slowly, because a quick call without entries says little about the next batch.
        self.timeout.set(((Instant::now() - start) * 2).max(limit * 7 / 8));
        let response = result.map_err(|_| NetworkError::new(&io::Error::from(io::ErrorKind::TimedOut)))?;
        Ok(response.map_err(|error| Unreachable::new(&error))?)
    }

    async fn finish_append(&self, call: Call, soft_ttl: Duration) -> RpcResult<AppendResult> {
        let response = self.finish(call, soft_ttl).await?;
        let Response::AppendEntries { result, .. } = &*response else {
            unreachable!("the ID belongs to AppendEntries")
        };
        Ok(result.clone())
    }

    async fn ask_for_vote(&self, request: Request, option: &RPCOption) -> RpcResult<VoteResponse> {
        // Each request has a new connection, and a late vote still counts.
        self.timeout.set(Duration::MAX);
        let response = self.call(request, option).await?;
        let (Response::Vote(response) | Response::PreVote(response)) = &*response else {
            unreachable!("the ID belongs to a vote")
        };
        Ok(response.clone())
    }
}

impl RaftNetworkV2<Types> for PeerConnection {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        mut request: AppendEntriesRequest,
        option: RPCOption,
    ) -> RpcResult<AppendResult> {
        self.io.shorten(&mut request);
        let call = Call::start(&self.io, self.to, None, Request::AppendEntries(request));
        self.finish_append(call, option.soft_ttl()).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, RpcResult<BoxStream<'s, RpcResult<AppendResult>>>>
    where
        S: Stream<Item = AppendEntriesRequest> + Unpin + 'static,
    {
        let window = self.io.version.window;
        if window == 1 {
            return stream_append_sequential(self, input, option);
        }
        let connection = &*self;
        let mut previous_id = None;
        let calls = input.map(move |request| {
            let call =
                Call::start(&connection.io, connection.to, previous_id, Request::AppendEntries(request));
            previous_id = Some(call.id);
            connection.finish_append(call, option.soft_ttl())
        });
        let responses: BoxStream<'s, _> = Box::pin(calls.buffered(window));
        Box::pin(async { Ok(responses) })
    }

    async fn vote(&mut self, request: VoteRequest, option: RPCOption) -> RpcResult<VoteResponse> {
        self.ask_for_vote(Request::Vote(request), &option).await
    }

    async fn pre_vote(&mut self, request: VoteRequest, option: RPCOption) -> RpcResult<VoteResponse> {
        self.ask_for_vote(Request::PreVote(request), &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        match select(pin!(cancel), pin!(send_snapshot(self, vote, snapshot, &option))).await {
            Either::Left((closed, _)) => Err(closed.into()),
            Either::Right((result, _)) => Ok(SnapshotResponse::new(result?)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<Types>> {
        let request = Request::TransferLeader {
            from: *request.from_leader(),
            to: *request.to_node_id(),
            is_for_target: *request.to_node_id() == u64::from(self.to.0),
            last_log_id: request.last_log_id().copied(),
        };
        // openraft only logs the response, so none is sent.
        self.call(request, &option).await.map(|_| Ok(()))
    }
}

/// Returns `None` if there is no response.
pub(super) async fn serve(
    raft: &Raft,
    io: &SimulatedIo,
    from: NodeId,
    request: &Request,
) -> Option<Response> {
    Some(match request {
        Request::AppendEntries(request) => {
            let result = raft.append_entries(request.clone()).await.ok()?;
            let vote = if let Err(AppendError::HigherVote(vote)) = result { vote } else { request.vote };
            let accepted = result.as_ref().ok().map(|last_log_id| to_sim_index(*last_log_id));
            Response::AppendEntries { result, vote, accepted }
        }
        Request::Vote(request) => Response::Vote(raft.vote(request.clone()).await.ok()?),
        Request::PreVote(request) => Response::PreVote(raft.pre_vote(request.clone()).await.ok()?),
        Request::InstallSnapshot(chunk) => snapshot_transfer::receive(raft, io, from, chunk).await?,
        Request::ReadIndex => Response::ReadIndex(calls::confirm_read(raft, io).await),
        Request::TransferLeader { from, to, last_log_id, .. } => {
            _ = raft.handle_transfer_leader(TransferLeaderRequest::new(*from, *to, *last_log_id)).await;
            return None;
        }
    })
}

/// Returns the follower's vote.
async fn send_snapshot(
    connection: &PeerConnection,
    vote: Vote,
    snapshot: Snapshot,
    option: &RPCOption,
) -> RpcResult<Vote> {
    let mut follower_vote = vote;
    for chunk in snapshot_transfer::split(vote, snapshot) {
        follower_vote = send_chunk(connection, chunk, option).await?;
    }
    Ok(follower_vote)
}

async fn send_chunk(connection: &PeerConnection, chunk: ChunkRequest, option: &RPCOption) -> RpcResult<Vote> {
    let mut attempt_count = 0;
    let response = loop {
        attempt_count += 1;
        match connection.call(Request::InstallSnapshot(chunk.clone()), option).await {
            Err(RPCError::Network(_)) if attempt_count < MAX_ATTEMPTS => {}
            result => break result?,
        }
    };
    let Response::InstallSnapshot { result, .. } = &*response else {
        unreachable!("the ID belongs to a chunk")
    };
    Ok(result.map_err(|ChunkRefusal| NetworkError::new(&io::Error::other("a chunk is missing")))?)
}
