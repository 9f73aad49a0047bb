//! The storage, the state machine and the network that openraft asks its user for.
//!
//! None of them does anything itself. They note in [`Shared`] what openraft asks for, and the adapter does it in this
//! order when openraft has nothing more to do. So what openraft has saved is durable before the messages that it sends
//! afterwards.

use super::runtime::Runtime;
use openraft::async_runtime::AsyncRuntime;
use openraft::error::{InstallSnapshotError, NetworkError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest};
use openraft::raft::{InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{EmptyNode, EntryPayload, LogId, LogState, RaftLogReader, RaftNetwork, RaftNetworkFactory};
use openraft::{RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError, StoredMembership, Vote};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Cursor;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;
use whitewater_check::types::{Command, Index, NodeId};

openraft::declare_raft_types!(
    /// The types that openraft works with: commands are words, nodes are numbers.
    pub Types:
        D = u64,
        R = (),
        Node = EmptyNode,
        AsyncRuntime = Runtime,
);

pub(super) type LogEntry = openraft::Entry<Types>;
type Stored<T> = Result<T, StorageError<u64>>;
type Sender<T> = <Runtime as AsyncRuntime>::OneshotSender<T>;

/// What the parts of openraft and the adapter share.
#[derive(Debug, Default)]
pub(super) struct Shared {
    pub(super) log: Vec<LogEntry>,
    pub(super) vote: Option<Vote<u64>>,
    /// What openraft has asked for and is not done yet, in order.
    pub(super) asked: Vec<Asked>,
    /// The number of the last request that this node has sent.
    pub(super) last_call: u64,
    /// The requests of this node that have no response yet.
    pub(super) calls: BTreeMap<u64, Sender<Rc<Response>>>,
}

impl Shared {
    /// Sends a request. Returns its number.
    fn send(&mut self, to: NodeId, request: Request, waiting: Sender<Rc<Response>>) -> u64 {
        self.last_call += 1;
        self.calls.insert(self.last_call, waiting);
        self.asked.push(Asked::Send(to, Wire::Request(self.last_call, Rc::new(request))));
        self.last_call
    }
}

/// An operation that openraft asked for.
#[derive(Debug)]
pub(super) enum Asked {
    SaveVote(Vote<u64>),
    /// The log from this index on is replaced by these entries.
    SaveLog(Index, Vec<LogEntry>),
    Send(NodeId, Wire),
    Apply(Index, Option<Command>),
    Reply(Command, Index),
    Refuse(Command, Option<u64>),
}

/// A message between two nodes. The number connects a response with its request.
#[derive(Clone, Debug, Default)]
pub enum Wire {
    /// Only stands in memory that no message uses yet.
    #[default]
    Nothing,
    /// A call of a function of the other node.
    Request(u64, Rc<Request>),
    /// What that function returned.
    Response(u64, Rc<Response>),
}

/// A call of a function of another node.
#[derive(Debug)]
pub enum Request {
    AppendEntries(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
}

/// What the function returned.
#[derive(Debug)]
pub enum Response {
    AppendEntries {
        response: AppendEntriesResponse<u64>,
        /// The vote of the request: the response does not repeat it.
        vote: Vote<u64>,
        /// The last index that the request had, if it was accepted.
        accepted: Option<Index>,
    },
    Vote(VoteResponse<u64>),
}

/// One side of what is shared: the storage, the state machine or the network.
#[derive(Clone, Debug)]
pub(super) struct Desk(pub(super) Rc<RefCell<Shared>>);

impl Desk {
    /// Hands a response to the task that waits for it.
    pub(super) fn answered(&self, number: u64, response: &Rc<Response>) {
        use openraft::async_runtime::AsyncOneshotSendExt;
        let waiting = self.0.borrow_mut().calls.remove(&number);
        if let Some(waiting) = waiting {
            // The task may have given up.
            let _ = waiting.send(Rc::clone(response));
        }
    }

    pub(super) fn ask(&self, asked: Asked) {
        self.0.borrow_mut().asked.push(asked);
    }
}

impl RaftLogReader<Types> for Desk {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Stored<Vec<LogEntry>>
    where
        R: RangeBounds<u64> + Clone + Debug + openraft::OptionalSend,
    {
        let log = &self.0.borrow().log;
        let from = match range.start_bound() {
            Bound::Included(&from) => from,
            Bound::Excluded(&before) => before + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(&last) => last + 1,
            Bound::Excluded(&to) => to,
            Bound::Unbounded => u64::MAX,
        };
        let to = to.min(log.len() as u64);
        Ok(log[from.min(to) as usize..to as usize].to_vec())
    }
}

impl RaftLogStorage<Types> for Desk {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let last_log_id = self.0.borrow().log.last().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.0.borrow_mut().vote = Some(*vote);
        self.ask(Asked::SaveVote(*vote));
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.0.borrow().vote)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = LogEntry> + openraft::OptionalSend,
        I::IntoIter: openraft::OptionalSend,
    {
        let entries: Vec<LogEntry> = entries.into_iter().collect();
        let mut shared = self.0.borrow_mut();
        let from = shared.log.len();
        let first = entries.first().map_or(from as u64, |entry| entry.log_id.index);
        assert_eq!(first, from as u64, "openraft appends right after the end of its log");
        shared.log.extend(entries.iter().cloned());
        drop(shared);
        self.ask(Asked::SaveLog(first + 1, entries));
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Stored<()> {
        self.0.borrow_mut().log.truncate(log_id.index as usize);
        self.ask(Asked::SaveLog(log_id.index + 1, Vec::new()));
        Ok(())
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("without snapshots nothing is purged")
    }
}

impl RaftStateMachine<Types> for Desk {
    type SnapshotBuilder = Self;

    /// The state machine is new after each start, and gets all entries again.
    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        Ok((None, StoredMembership::default()))
    }

    async fn apply<I>(&mut self, entries: I) -> Stored<Vec<()>>
    where
        I: IntoIterator<Item = LogEntry> + openraft::OptionalSend,
        I::IntoIter: openraft::OptionalSend,
    {
        let apply = |entry: LogEntry| self.ask(Asked::Apply(entry.log_id.index + 1, command(&entry)));
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        unreachable!("the adapter takes no snapshots")
    }

    async fn install_snapshot(
        &mut self,
        _: &SnapshotMeta<u64, EmptyNode>,
        _: Box<Cursor<Vec<u8>>>,
    ) -> Stored<()> {
        unreachable!("the adapter takes no snapshots")
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Desk {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        unreachable!("the adapter takes no snapshots")
    }
}

impl RaftNetworkFactory<Types> for Desk {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Peer {
        Peer { desk: self.clone(), to: NodeId(target as u8) }
    }
}

/// The way to one other node.
#[derive(Debug)]
pub(super) struct Peer {
    desk: Desk,
    to: NodeId,
}

impl Peer {
    /// Sends a request and waits for the response. openraft itself ends the waiting if it takes too long.
    async fn call<E: std::error::Error>(
        &self,
        request: Request,
    ) -> Result<Rc<Response>, RPCError<u64, EmptyNode, RaftError<u64, E>>> {
        let (sender, receiver) = Runtime::oneshot();
        let number = self.desk.0.borrow_mut().send(self.to, request, sender);
        let _forgotten = Forget { desk: self.desk.clone(), number };
        receiver.await.map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }
}

/// Forgets a request when nothing waits for its response any longer.
struct Forget {
    desk: Desk,
    number: u64,
}

impl Drop for Forget {
    fn drop(&mut self) {
        self.desk.0.borrow_mut().calls.remove(&self.number);
    }
}

type Answer<T, E = openraft::error::Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

impl RaftNetwork<Types> for Peer {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        let response = self.call(Request::AppendEntries(request)).await?;
        let Response::AppendEntries { response, .. } = &*response else {
            unreachable!("the number belongs to AppendEntries")
        };
        Ok(match response {
            AppendEntriesResponse::Success => AppendEntriesResponse::Success,
            AppendEntriesResponse::PartialSuccess(last) => AppendEntriesResponse::PartialSuccess(*last),
            AppendEntriesResponse::Conflict => AppendEntriesResponse::Conflict,
            AppendEntriesResponse::HigherVote(vote) => AppendEntriesResponse::HigherVote(*vote),
        })
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Answer<VoteResponse<u64>> {
        let response = self.call(Request::Vote(request)).await?;
        let Response::Vote(response) = &*response else { unreachable!("the number belongs to a vote") };
        Ok(response.clone())
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        unreachable!("the adapter takes no snapshots")
    }
}

/// The command in an entry, if there is one.
pub(super) fn command(entry: &LogEntry) -> Option<Command> {
    match entry.payload {
        EntryPayload::Normal(word) => Command::from_word(word),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    }
}
