//! The log store and network implementations that openraft requires.
//!
//! These implementations perform no I/O. They queue openraft's requests in [`IoState`], and the
//! adapter executes the requests in order once openraft is idle. Every write is therefore durable
//! before any later message is sent.

use super::runtime::Runtime;
use super::to_sim_index;
use openraft::async_runtime::AsyncRuntime;
use openraft::error::{InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest};
use openraft::raft::{InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{EmptyNode, LogId, LogState, RaftLogReader, RaftNetwork, RaftNetworkFactory};
use openraft::{StorageError, StoredMembership, Vote};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Cursor;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Index, Nanos, NodeId};
use whitewater_sim::contract_types::{Snapshot, StateName};

openraft::declare_raft_types!(
    /// openraft's type configuration: commands and node IDs are both `u64`.
    pub Types:
        D = u64,
        R = (),
        NodeId = u64,
        Node = EmptyNode,
        Entry = openraft::Entry<Types>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = Runtime,
);

pub(super) type LogEntry = openraft::Entry<Types>;
pub(super) type StorageResult<T> = Result<T, StorageError<u64>>;
type Sender<T> = <Runtime as AsyncRuntime>::OneshotSender<T>;
pub(super) type Receiver<T> = <Runtime as AsyncRuntime>::OneshotReceiver<T>;

/// State shared between openraft's components and the adapter.
#[derive(Debug, Default)]
pub(super) struct IoState {
    /// The entries after `last_purged`.
    pub(super) log: Vec<LogEntry>,
    pub(super) last_purged: Option<LogId<u64>>,
    /// The last committed entry that the node found on its disk.
    pub(super) saved_commit: Option<LogId<u64>>,
    pub(super) applied: Applied,
    pub(super) snapshot: StoredSnapshot,
    /// The number of chunks in which this node sends a snapshot.
    pub(super) chunk_count: u64,
    pub(super) vote: Option<Vote<u64>>,
    /// I/O requests that the adapter has not executed yet, in order.
    pub(super) pending_requests: Vec<IoRequest>,
    /// The ID of the last RPC that this node sent.
    pub(super) last_request_id: u64,
    /// Response channels of this node's outstanding RPCs, by request ID.
    pub(super) response_senders: BTreeMap<u64, Sender<Rc<Response>>>,
}

impl IoState {
    /// The number of entries, including the purged ones.
    pub(super) fn entry_count(&self) -> u64 {
        to_sim_index(self.last_purged) + self.log.len() as u64
    }

    /// The number of entries in `log` that come before openraft's `index`.
    pub(super) fn position(&self, index: u64) -> usize {
        index.min(self.entry_count()).saturating_sub(to_sim_index(self.last_purged)) as usize
    }

    /// Queues an RPC and returns its request ID.
    fn send(&mut self, to: NodeId, request: Request, sender: Sender<Rc<Response>>) -> u64 {
        self.last_request_id += 1;
        self.response_senders.insert(self.last_request_id, sender);
        self.pending_requests
            .push(IoRequest::Send(to, Wire::Request(self.last_request_id, Rc::new(request))));
        self.last_request_id
    }
}

/// How far a state machine has got.
#[derive(Clone, Debug, Default)]
pub(super) struct Applied {
    pub(super) log_id: Option<LogId<u64>>,
    pub(super) members: StoredMembership<u64, EmptyNode>,
}

/// A snapshot, or by default the lack of one.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredSnapshot {
    pub(super) applied: Applied,
    pub(super) state: StateName,
}

/// An I/O operation requested by openraft.
#[derive(Debug)]
pub(super) enum IoRequest {
    SaveVote(Vote<u64>),
    SaveCommit(LogId<u64>),
    SavePurge(LogId<u64>),
    /// `(first index, entries)`: replaces the log from the first index on with the entries.
    SaveLog(Index, Vec<LogEntry>),
    Send(NodeId, Wire),
    Apply(Index, Option<Command>),
    Reply(Command, Index),
    RejectNotLeader(Command, Option<u64>),
    AnswerAt(Index, Command),
    Capture(Applied, Sender<(StoredSnapshot, Nanos)>),
    StoreChunk {
        last_index: Index,
        number: u32,
        count: u32,
    },
    SaveSnapshot(Snapshot),
    Restore(Snapshot),
    MembersChanged(Membership),
    ChangeFailed(Membership),
}

/// A message between two nodes. The request ID matches a response to its request.
#[derive(Clone, Debug, Default)]
pub enum Wire {
    /// No message. The default value for the simulator's unused message buffers.
    #[default]
    Nothing,
    /// An RPC request with its ID.
    Request(u64, Rc<Request>),
    /// An RPC response with the ID of its request.
    Response(u64, Rc<Response>),
}

/// An RPC request.
#[derive(Debug)]
pub enum Request {
    AppendEntries(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    InstallSnapshot(InstallSnapshotRequest<Types>),
}

/// An RPC response.
#[derive(Debug)]
pub enum Response {
    AppendEntries {
        response: AppendEntriesResponse<u64>,
        /// The vote from the request, which openraft's response does not include.
        vote: Vote<u64>,
        /// The last log index of the AppendEntries request, if the follower accepted the request.
        accepted: Option<Index>,
    },
    Vote(VoteResponse<u64>),
    InstallSnapshot {
        /// The follower's vote.
        result: Result<Vote<u64>, InstallSnapshotError>,
        /// The snapshot's last index, if the follower has accepted its last chunk.
        accepted: Option<Index>,
    },
}

/// A handle to the node's [`IoState`]. Implements openraft's storage, state machine and network
/// traits.
#[derive(Clone, Debug)]
pub(super) struct SimulatedIo(pub(super) Rc<RefCell<IoState>>);

impl SimulatedIo {
    /// Delivers a response to the task waiting for it.
    pub(super) fn deliver_response(&self, request_id: u64, response: &Rc<Response>) {
        use openraft::async_runtime::AsyncOneshotSendExt;
        let sender = self.0.borrow_mut().response_senders.remove(&request_id);
        if let Some(sender) = sender {
            // Sending fails if the requesting task has stopped waiting, which is harmless.
            let _ = sender.send(Rc::clone(response));
        }
    }

    pub(super) fn enqueue(&self, request: IoRequest) {
        self.0.borrow_mut().pending_requests.push(request);
    }
}

impl RaftLogReader<Types> for SimulatedIo {
    async fn try_get_log_entries<R>(&mut self, range: R) -> StorageResult<Vec<LogEntry>>
    where
        R: RangeBounds<u64> + Clone + Debug + openraft::OptionalSend,
    {
        let state = self.0.borrow();
        let start = match range.start_bound() {
            Bound::Included(&first) => first,
            Bound::Excluded(&excluded_index) => excluded_index + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(&last) => last + 1,
            Bound::Excluded(&end) => end,
            Bound::Unbounded => u64::MAX,
        };
        Ok(state.log[state.position(start.min(end))..state.position(end)].to_vec())
    }
}

impl RaftLogStorage<Types> for SimulatedIo {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        let state = self.0.borrow();
        let last_log_id = state.log.last().map(|entry| entry.log_id).or(state.last_purged);
        Ok(LogState { last_purged_log_id: state.last_purged, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StorageResult<()> {
        self.0.borrow_mut().vote = Some(*vote);
        self.enqueue(IoRequest::SaveVote(*vote));
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        Ok(self.0.borrow().vote)
    }

    async fn save_committed(&mut self, log_id: Option<LogId<u64>>) -> StorageResult<()> {
        self.0.borrow_mut().pending_requests.extend(log_id.map(IoRequest::SaveCommit));
        Ok(())
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId<u64>>> {
        Ok(self.0.borrow().saved_commit)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = LogEntry> + openraft::OptionalSend,
        I::IntoIter: openraft::OptionalSend,
    {
        let entries: Vec<LogEntry> = entries.into_iter().collect();
        let mut state = self.0.borrow_mut();
        let log_len = state.entry_count();
        let first_index = entries.first().map_or(log_len, |entry| entry.log_id.index);
        assert_eq!(first_index, log_len, "openraft appends right after the end of its log");
        state.log.extend(entries.iter().cloned());
        drop(state);
        self.enqueue(IoRequest::SaveLog(first_index + 1, entries));
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> StorageResult<()> {
        let position = self.0.borrow().position(log_id.index);
        self.0.borrow_mut().log.truncate(position);
        self.enqueue(IoRequest::SaveLog(log_id.index + 1, Vec::new()));
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId<u64>) -> StorageResult<()> {
        let mut state = self.0.borrow_mut();
        let count = state.position(log_id.index + 1);
        state.log.drain(..count);
        state.last_purged = Some(log_id);
        // On the simulated disk, a snapshot removes its own entries when it is written.
        if state.last_purged > state.snapshot.applied.log_id {
            state.pending_requests.push(IoRequest::SavePurge(log_id));
        }
        Ok(())
    }
}

impl RaftNetworkFactory<Types> for SimulatedIo {
    type Network = PeerConnection;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> PeerConnection {
        PeerConnection { io: self.clone(), to: NodeId(target as u8) }
    }
}

/// A connection to one peer.
#[derive(Debug)]
pub(super) struct PeerConnection {
    io: SimulatedIo,
    to: NodeId,
}

impl PeerConnection {
    /// Sends a request and waits for the response. openraft enforces the timeout.
    #[expect(clippy::result_large_err, reason = "openraft's network trait returns this error")]
    async fn call<E: std::error::Error>(
        &self,
        request: Request,
    ) -> Result<Rc<Response>, RPCError<u64, EmptyNode, RaftError<u64, E>>> {
        let (sender, receiver) = Runtime::oneshot();
        let request_id = self.io.0.borrow_mut().send(self.to, request, sender);
        let _guard = PendingRequestGuard { io: self.io.clone(), request_id };
        receiver.await.map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }
}

/// Removes an outstanding RPC when its caller stops waiting for the response.
struct PendingRequestGuard {
    io: SimulatedIo,
    request_id: u64,
}

impl Drop for PendingRequestGuard {
    fn drop(&mut self) {
        self.io.0.borrow_mut().response_senders.remove(&self.request_id);
    }
}

type RpcResult<T, E = openraft::error::Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

impl RaftNetwork<Types> for PeerConnection {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<u64>> {
        let response = self.call(Request::AppendEntries(request)).await?;
        let Response::AppendEntries { response, .. } = &*response else {
            unreachable!("the number belongs to AppendEntries")
        };
        Ok(match response {
            AppendEntriesResponse::Success => AppendEntriesResponse::Success,
            AppendEntriesResponse::PartialSuccess(last_log_id) => {
                AppendEntriesResponse::PartialSuccess(*last_log_id)
            }
            AppendEntriesResponse::Conflict => AppendEntriesResponse::Conflict,
            AppendEntriesResponse::HigherVote(vote) => AppendEntriesResponse::HigherVote(*vote),
        })
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> RpcResult<VoteResponse<u64>> {
        let response = self.call(Request::Vote(request)).await?;
        let Response::Vote(response) = &*response else { unreachable!("the number belongs to a vote") };
        Ok(response.clone())
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        let response = self.call(Request::InstallSnapshot(request)).await?;
        let Response::InstallSnapshot { result, .. } = &*response else {
            unreachable!("the number belongs to a chunk")
        };
        let vote =
            result.clone().map_err(|error| RemoteError::new(self.to.0.into(), RaftError::APIError(error)))?;
        Ok(InstallSnapshotResponse { vote })
    }
}
