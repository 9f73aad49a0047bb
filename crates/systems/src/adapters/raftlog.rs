//! Adapter for the crate raftlog, the Raft library of the Frugalos object store.
//!
//! raftlog is a stream that the application polls. All I/O goes through its `Io` trait, whose
//! operations are futures. Here they complete immediately, because the simulator's fsync blocks the
//! process. The adapter queues raftlog's requests and executes them in order after each poll, so
//! every write is durable before any later message is sent.
//!
//! raftlog numbers entries from 0, and its log tail is the number of entries. Its entry `i`
//! therefore has index `i + 1` here, and a tail equals the last index.
//!
//! raftlog removes conflicting entries only in memory; they stay on disk until overwritten. The
//! adapter preserves this behavior, because the trait has no truncate operation.

use futures::future::{FutureResult, ok};
use futures::{Async, Future, Poll, Stream};
use prometrics::metrics::MetricBuilder;
use raftlog::election::{Ballot, Role as LibraryRole};
use raftlog::log::{Log, LogEntry, LogIndex, LogPosition, LogPrefix, LogSuffix};
use raftlog::message::Message;
use raftlog::{Error, Event as RaftlogEvent, Io, ReplicatedLog};
use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};

/// The raftlog system. It has no options and takes no snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Raftlog;

impl System for Raftlog {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        match config.options.keys().chain(&config.bug).next() {
            Some(name) => Err(Unsupported(format!("raftlog has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn untested() -> Vec<&'static str> {
        vec!["I/O that completes later", "`install_snapshot`", "`propose_config`"]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let io_state = Rc::new(RefCell::new(IoState {
            hard_state: start_state.hard_state,
            log: start_state.log.iter().map(to_raft_entry).collect(),
            ..IoState::default()
        }));
        let members = (0..start_state.voters).map(|node| to_raft_id(NodeId(node))).collect();
        let io = SimulatedIo { node_id: start_state.node, io_state: Rc::clone(&io_state) };
        let raft =
            ReplicatedLog::new(to_raft_id(start_state.node), members, io, &MetricBuilder::without_registry())
                .expect("the names of the metrics are valid");
        let last_index = start_state.log.len() as Index;
        let mut server = Server {
            raft,
            io_state,
            heartbeat_interval: start_state.heartbeat,
            last_applied: 0,
            last_index,
            first_changed_index: None,
        };
        server.run_until_idle(effects);
        server
    }
}

/// A raftlog node and the state that it shares with its `Io` implementation.
pub struct Server {
    raft: ReplicatedLog<SimulatedIo>,
    io_state: Rc<RefCell<IoState>>,
    heartbeat_interval: Nanos,
    last_applied: Index,
    /// raftlog's last index after the previous poll, used to detect truncation.
    last_index: Index,
    first_changed_index: Option<Index>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("node", self.raft.local_node()).finish_non_exhaustive()
    }
}

/// State shared by raftlog and the adapter: the disk contents, and pending input and output.
#[derive(Debug, Default)]
struct IoState {
    hard_state: HardState,
    log: Vec<LogEntry>,
    /// I/O requests made since the last poll, in order.
    pending_requests: Vec<IoRequest>,
    inbox: Option<Message>,
    /// Set when the timeout that raftlog created most recently expires.
    timed_out: Rc<Cell<bool>>,
}

/// An I/O operation requested by raftlog.
#[derive(Debug)]
enum IoRequest {
    SaveBallot(HardState),
    SaveLog(Index, Vec<Entry>),
    Send(Message),
    SetTimer(LibraryRole),
}

/// The implementation of raftlog's `Io`.
#[derive(Debug)]
struct SimulatedIo {
    node_id: NodeId,
    io_state: Rc<RefCell<IoState>>,
}

/// A future that completes when the adapter sets the shared `timed_out` flag.
#[derive(Debug)]
struct Timeout(Rc<Cell<bool>>);

impl Future for Timeout {
    type Item = ();
    type Error = Error;

    fn poll(&mut self) -> Poll<(), Error> {
        Ok(if self.0.replace(false) { Async::Ready(()) } else { Async::NotReady })
    }
}

impl Io for SimulatedIo {
    type SaveBallot = FutureResult<(), Error>;
    type LoadBallot = FutureResult<Option<Ballot>, Error>;
    type SaveLog = FutureResult<(), Error>;
    type LoadLog = FutureResult<Log, Error>;
    type Timeout = Timeout;

    fn try_recv_message(&mut self) -> raftlog::Result<Option<Message>> {
        Ok(self.io_state.borrow_mut().inbox.take())
    }

    fn send_message(&mut self, message: Message) {
        self.io_state.borrow_mut().pending_requests.push(IoRequest::Send(message));
    }

    fn save_ballot(&mut self, ballot: Ballot) -> Self::SaveBallot {
        let hard_state = HardState { term: ballot.term.as_u64(), vote: Some(to_sim_id(&ballot.voted_for)) };
        let mut state = self.io_state.borrow_mut();
        state.hard_state = hard_state;
        state.pending_requests.push(IoRequest::SaveBallot(hard_state));
        ok(())
    }

    fn load_ballot(&mut self) -> Self::LoadBallot {
        let HardState { term, vote } = self.io_state.borrow().hard_state;
        let ballot = Ballot { term: term.into(), voted_for: to_raft_id(vote.unwrap_or(self.node_id)) };
        ok((term > 0).then_some(ballot))
    }

    fn save_log_prefix(&mut self, _: LogPrefix) -> Self::SaveLog {
        unreachable!("the adapter takes no snapshots")
    }

    fn save_log_suffix(&mut self, suffix: &LogSuffix) -> Self::SaveLog {
        let mut state = self.io_state.borrow_mut();
        let first_offset = suffix.head.index.as_u64();
        assert!(
            first_offset <= state.log.len() as u64,
            "raftlog left a gap in the log before index {first_offset}"
        );
        state.log.truncate(first_offset as usize);
        state.log.extend(suffix.entries.iter().cloned());
        state
            .pending_requests
            .push(IoRequest::SaveLog(first_offset + 1, suffix.entries.iter().map(to_sim_entry).collect()));
        ok(())
    }

    fn load_log(&mut self, start: LogIndex, end: Option<LogIndex>) -> Self::LoadLog {
        let log = &self.io_state.borrow().log;
        let start = start.as_u64() as usize;
        let end = end.map_or(log.len(), |end| log.len().min(end.as_u64() as usize));
        let prev_term = start.checked_sub(1).map_or(0.into(), |prev_offset| log[prev_offset].term());
        let head = LogPosition { prev_term, index: LogIndex::new(start as u64) };
        ok(Log::Suffix(LogSuffix { head, entries: log[start..end].to_vec() }))
    }

    fn create_timeout(&mut self, role: LibraryRole) -> Timeout {
        let mut state = self.io_state.borrow_mut();
        state.pending_requests.push(IoRequest::SetTimer(role));
        state.timed_out = Rc::default();
        Timeout(Rc::clone(&state.timed_out))
    }
}

/// A raftlog message. `None` is the default value for the simulator's unused message buffers.
#[derive(Clone, Debug, Default)]
pub struct Wire(Option<Message>);

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let is_leader = self.raft.local_node().role == LibraryRole::Leader;
        match event {
            // A leader's timeout is the heartbeat interval, so ignore an election timeout that a
            // scenario forces on a leader.
            Event::Timer(timer) if is_leader == (timer == Timer::Interval) => {
                self.io_state.borrow().timed_out.set(true)
            }
            Event::Message { message, .. } => self.io_state.borrow_mut().inbox.clone_from(&message.0),
            Event::Request { command, .. } if is_leader => {
                self.raft.propose_command(command.word().to_le_bytes().to_vec()).expect("this node leads");
            }
            Event::Request { command, .. } => {
                let voted_for = to_sim_id(&self.raft.local_node().ballot.voted_for);
                let leader_hint =
                    Some(voted_for).filter(|&node| node != to_sim_id(&self.raft.local_node().id));
                effects.refuse(command, NotLeader { hint: leader_hint });
            }
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Durable(_) => {}
        }
        self.run_until_idle(effects);
    }

    fn describe(Wire(message): &Wire) -> MessageInfo {
        let Some(message) = message else { return MessageInfo::default() };
        let base_info = MessageInfo { term: message.header().term.as_u64(), ..MessageInfo::default() };
        match message {
            Message::RequestVoteCall(_) => MessageInfo { kind: Kind::RequestVote, ..base_info },
            Message::RequestVoteReply(reply) => {
                MessageInfo { kind: Kind::RequestVoteReply, granted: Some(reply.voted), ..base_info }
            }
            Message::AppendEntriesCall(request) => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(request.committed_log_tail.as_u64()),
                prev_log_index: request.suffix.head.index.as_u64(),
                entries: request.suffix.entries.len() as u32,
                ..base_info
            },
            // The reply's last log index is also a hint for where the leader should retry, so it
            // cannot be reported as an acknowledged index.
            Message::AppendEntriesReply(_) => MessageInfo { kind: Kind::AppendEntriesReply, ..base_info },
            Message::InstallSnapshotCast(_) => MessageInfo { kind: Kind::InstallSnapshot, ..base_info },
        }
    }
}

impl Server {
    /// Polls raftlog until it is idle, executing its I/O requests after each poll.
    fn run_until_idle(&mut self, effects: &mut Effects<'_, Self>) {
        loop {
            let poll_result = self.raft.poll();
            let is_idle = self.io_state.borrow().pending_requests.is_empty();
            self.execute_requests(effects);
            self.detect_truncation();
            match poll_result {
                Ok(Async::Ready(Some(RaftlogEvent::Committed { index, entry }))) => {
                    self.apply(index.as_u64() + 1, &entry, effects);
                }
                Ok(Async::NotReady) if is_idle => return,
                Ok(_) => {}
                Err(error) => panic!("raftlog hit a fatal error: {error}"),
            }
        }
    }

    fn execute_requests(&mut self, effects: &mut Effects<'_, Self>) {
        let requests = std::mem::take(&mut self.io_state.borrow_mut().pending_requests);
        for request in requests {
            match request {
                IoRequest::SaveBallot(hard_state) => {
                    effects.write(Some(hard_state), None);
                    effects.sync();
                }
                IoRequest::SaveLog(first_index, entries) => {
                    effects.write(None, Some((first_index, &entries)));
                    effects.sync();
                    self.mark_log_changed(first_index);
                }
                IoRequest::Send(message) => {
                    let to = to_sim_id(&message.header().destination);
                    effects.send(to, &Wire(Some(message)));
                }
                IoRequest::SetTimer(LibraryRole::Leader) => {
                    effects.cancel_timer(Timer::Election);
                    effects.set_interval_timer(self.heartbeat_interval);
                }
                IoRequest::SetTimer(LibraryRole::Follower | LibraryRole::Candidate) => {
                    effects.cancel_timer(Timer::Interval);
                    effects.set_election_timer();
                }
            }
        }
    }

    fn detect_truncation(&mut self) {
        // While raftlog is loading its log, it reports an empty log and a snapshot installation in
        // progress. Do not mistake that empty log for a truncation.
        if self.raft.is_snapshot_installing() {
            return;
        }
        let last_index = self.raft.local_history().tail().index.as_u64();
        if last_index < self.last_index {
            self.mark_log_changed(last_index + 1);
        }
        self.last_index = last_index;
    }

    fn mark_log_changed(&mut self, first_index: Index) {
        self.first_changed_index =
            Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
    }

    fn apply(&mut self, index: Index, entry: &LogEntry, effects: &mut Effects<'_, Self>) {
        let Entry { term, command } = to_sim_entry(entry);
        self.last_applied = index;
        effects.apply(index, command);
        let node = self.raft.local_node();
        let should_reply = node.role == LibraryRole::Leader && term == node.ballot.term.as_u64();
        if let Some(command) = command.filter(|_| should_reply) {
            effects.reply(command, index);
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let node = self.raft.local_node();
        let role = match node.role {
            LibraryRole::Follower => Role::Follower,
            LibraryRole::Candidate => Role::Candidate,
            LibraryRole::Leader => Role::Leader,
        };
        Observation {
            role,
            term: node.ballot.term.as_u64(),
            commit_index: self.raft.local_history().committed_tail().index.as_u64(),
            last_applied: self.last_applied,
            last_index: self.last_index,
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        to_sim_entry(&self.io_state.borrow().log[index as usize - 1])
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}

fn to_sim_entry(entry: &LogEntry) -> Entry {
    let command = match entry {
        LogEntry::Command { command, .. } => command.as_slice().try_into().ok().map(u64::from_le_bytes),
        LogEntry::Noop { .. } | LogEntry::Config { .. } => None,
    };
    Entry { term: entry.term().as_u64(), command: command.and_then(Command::from_word) }
}

fn to_raft_entry(entry: &Entry) -> LogEntry {
    let term = entry.term.into();
    match entry.command {
        Some(command) => LogEntry::Command { term, command: command.word().to_le_bytes().to_vec() },
        None => LogEntry::Noop { term },
    }
}

/// Converts a node ID to a raftlog name, zero-padded so that names sort in ID order.
fn to_raft_id(node: NodeId) -> raftlog::node::NodeId {
    raftlog::node::NodeId::new(format!("{:03}", node.0))
}

fn to_sim_id(node: &raftlog::node::NodeId) -> NodeId {
    NodeId(node.as_str().parse().expect("the adapter has made this name of a number"))
}
