//! The network traits of openraft 0.9, and the other end of their calls. openraft enforces the timeouts.

use super::convert::to_sim_index;
use super::io::SimulatedIo;
use super::network::Call;
use super::wire::{Request, Response};
use super::{AppendEntriesRequest, Raft, Types, calls};
use openraft::error::{Infallible, InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse};
use openraft::{EmptyNode, RaftNetwork, RaftNetworkFactory};
use std::rc::Rc;
use whitewater_check::types::NodeId;

pub(super) type AppendResult = AppendEntriesResponse<u64>;
pub(super) type VoteRequest = openraft::raft::VoteRequest<u64>;
pub(super) type VoteResponse = openraft::raft::VoteResponse<u64>;
pub(super) type ChunkRequest = InstallSnapshotRequest<Types>;
pub(super) type ChunkRefusal = InstallSnapshotError;
type RpcResult<T, E = Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

impl RaftNetworkFactory<Types> for SimulatedIo {
    type Network = PeerConnection;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> PeerConnection {
        PeerConnection { io: self.clone(), to: NodeId(target as u8) }
    }
}

#[derive(Debug)]
pub(super) struct PeerConnection {
    io: SimulatedIo,
    to: NodeId,
}

impl PeerConnection {
    async fn call(&self, request: Request) -> Result<Rc<Response>, Unreachable> {
        Call::start(&self.io, self.to, None, request)
            .response()
            .await
            .map_err(|error| Unreachable::new(&error))
    }
}

impl RaftNetwork<Types> for PeerConnection {
    async fn append_entries(
        &mut self,
        mut request: AppendEntriesRequest,
        _: RPCOption,
    ) -> RpcResult<AppendResult> {
        let is_partial = self.io.shorten(&mut request);
        let last_log_id = request.entries.last().map(|entry| entry.log_id);
        let response = self.call(Request::AppendEntries(request)).await?;
        let Response::AppendEntries { result, .. } = &*response else {
            unreachable!("the ID belongs to AppendEntries")
        };
        Ok(match result {
            AppendResult::Success if is_partial => AppendResult::PartialSuccess(last_log_id),
            AppendResult::Success => AppendResult::Success,
            AppendResult::PartialSuccess(_) => unreachable!("only a transport accepts part of a batch"),
            AppendResult::Conflict => AppendResult::Conflict,
            AppendResult::HigherVote(vote) => AppendResult::HigherVote(*vote),
        })
    }

    async fn vote(&mut self, request: VoteRequest, _: RPCOption) -> RpcResult<VoteResponse> {
        let response = self.call(Request::Vote(request)).await?;
        let Response::Vote(response) = &*response else { unreachable!("the ID belongs to a vote") };
        Ok(response.clone())
    }

    async fn install_snapshot(
        &mut self,
        request: ChunkRequest,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        let response = self.call(Request::InstallSnapshot(request)).await?;
        let Response::InstallSnapshot { result, .. } = &*response else {
            unreachable!("the ID belongs to a chunk")
        };
        let vote =
            result.clone().map_err(|error| RemoteError::new(self.to.0.into(), RaftError::APIError(error)))?;
        Ok(InstallSnapshotResponse { vote })
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(self.io.version.backoff))
    }
}

/// Returns `None` if openraft has stopped.
pub(super) async fn serve(raft: &Raft, io: &SimulatedIo, _: NodeId, request: &Request) -> Option<Response> {
    Some(match request {
        Request::InstallSnapshot(request) => {
            io.prepare_installation();
            let result = match raft.install_snapshot(request.clone()).await {
                Ok(response) => Ok(response.vote),
                Err(error) => Err(error.into_api_error()?),
            };
            let is_accepted = request.done && result == Ok(request.vote);
            Response::InstallSnapshot {
                result,
                accepted: is_accepted.then(|| to_sim_index(request.meta.last_log_id)),
            }
        }
        Request::Vote(request) => Response::Vote(raft.vote(request.clone()).await.ok()?),
        Request::AppendEntries(request) => {
            let last_log_id = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
            let result = raft.append_entries(request.clone()).await.ok()?;
            let vote = if let AppendResult::HigherVote(vote) = result { vote } else { request.vote };
            let accepted = matches!(result, AppendResult::Success).then(|| to_sim_index(last_log_id));
            Response::AppendEntries { result, vote, accepted }
        }
        Request::ReadIndex => Response::ReadIndex(calls::confirm_read(raft, io).await),
        Request::PreVote(_) | Request::TransferLeader { .. } => unreachable!("only 0.10 sends this"),
    })
}
