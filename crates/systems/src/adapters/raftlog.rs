//! Adapter for the crate raftlog, the Raft of the object storage Frugalos.
//!
//! raftlog is a stream that its user polls. It asks for everything else through its trait `Io`, whose operations are
//! futures. Here they are complete at once, because the world's sync blocks the process. The adapter notes what
//! raftlog asks for and does it, in this order, after each poll. So whatever raftlog saves is durable before the
//! messages that it sends afterwards.
//!
//! raftlog counts entries from 0, and its log tail is the number of entries. So entry `i` of raftlog has the index
//! `i + 1` here, and a tail is the index of the last entry.
//!
//! raftlog removes conflicting entries only in memory. On the disk they stay until others replace them. The adapter
//! keeps this, because the trait has no operation that would remove them.

use futures::future::{FutureResult, ok};
use futures::{Async, Future, Poll, Stream};
use prometrics::metrics::MetricBuilder;
use raftlog::election::{Ballot, Role as TheirRole};
use raftlog::log::{Log, LogEntry, LogIndex, LogPosition, LogPrefix, LogSuffix};
use raftlog::message::Message;
use raftlog::{Error, Event as Happened, Io, ReplicatedLog};
use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Timer};

/// The system raftlog. It has no options and takes no snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Raftlog;

impl System for Raftlog {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        match choice.options.keys().chain(&choice.bug).next() {
            Some(name) => Err(Unsupported(format!("raftlog has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let state = Rc::new(RefCell::new(State {
            hard_state: boot.hard_state,
            log: boot.log.iter().map(entry_for_raftlog).collect(),
            ..State::default()
        }));
        let members = (0..boot.voters).map(|node| theirs(NodeId(node))).collect();
        let io = Desk { me: boot.node, state: Rc::clone(&state) };
        let raft = ReplicatedLog::new(theirs(boot.node), members, io, &MetricBuilder::without_registry())
            .expect("the names of the metrics are valid");
        let last_index = boot.log.len() as Index;
        let mut server =
            Server { raft, state, heartbeat: boot.heartbeat, applied: 0, last_index, changed_from: None };
        server.carry_out(effects);
        server
    }
}

/// A raftlog node, with the side of `Io` that the adapter reads.
pub struct Server {
    raft: ReplicatedLog<Desk>,
    state: Rc<RefCell<State>>,
    heartbeat: Nanos,
    applied: Index,
    /// The last index of raftlog's log after the last poll, to notice that raftlog removed entries.
    last_index: Index,
    changed_from: Option<Index>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("node", self.raft.local_node()).finish_non_exhaustive()
    }
}

/// What raftlog and the adapter share: the content of the disk, and what is still to be done or read.
#[derive(Debug, Default)]
struct State {
    hard_state: HardState,
    log: Vec<LogEntry>,
    /// What raftlog has asked for since the last poll, in order.
    asked: Vec<Asked>,
    received: Option<Message>,
    /// True if the timeout that raftlog waits for has passed.
    timed_out: Rc<Cell<bool>>,
}

/// An operation that raftlog asked for.
#[derive(Debug)]
enum Asked {
    SaveBallot(HardState),
    SaveLog(Index, Vec<Entry>),
    Send(Message),
    SetTimer(TheirRole),
}

/// The implementation of raftlog's `Io`.
#[derive(Debug)]
struct Desk {
    me: NodeId,
    state: Rc<RefCell<State>>,
}

/// The timeout that raftlog waits for.
#[derive(Debug)]
struct Timeout(Rc<Cell<bool>>);

impl Future for Timeout {
    type Item = ();
    type Error = Error;

    fn poll(&mut self) -> Poll<(), Error> {
        Ok(if self.0.replace(false) { Async::Ready(()) } else { Async::NotReady })
    }
}

impl Io for Desk {
    type SaveBallot = FutureResult<(), Error>;
    type LoadBallot = FutureResult<Option<Ballot>, Error>;
    type SaveLog = FutureResult<(), Error>;
    type LoadLog = FutureResult<Log, Error>;
    type Timeout = Timeout;

    fn try_recv_message(&mut self) -> raftlog::Result<Option<Message>> {
        Ok(self.state.borrow_mut().received.take())
    }

    fn send_message(&mut self, message: Message) {
        self.state.borrow_mut().asked.push(Asked::Send(message));
    }

    fn save_ballot(&mut self, ballot: Ballot) -> Self::SaveBallot {
        let hard_state = HardState { term: ballot.term.as_u64(), vote: Some(ours(&ballot.voted_for)) };
        let mut state = self.state.borrow_mut();
        state.hard_state = hard_state;
        state.asked.push(Asked::SaveBallot(hard_state));
        ok(())
    }

    fn load_ballot(&mut self) -> Self::LoadBallot {
        let HardState { term, vote } = self.state.borrow().hard_state;
        let ballot = Ballot { term: term.into(), voted_for: theirs(vote.unwrap_or(self.me)) };
        ok((term > 0).then_some(ballot))
    }

    fn save_log_prefix(&mut self, _: LogPrefix) -> Self::SaveLog {
        unreachable!("the adapter takes no snapshots")
    }

    fn save_log_suffix(&mut self, suffix: &LogSuffix) -> Self::SaveLog {
        let mut state = self.state.borrow_mut();
        let head = suffix.head.index.as_u64();
        assert!(head <= state.log.len() as u64, "raftlog left a gap in the log before index {head}");
        state.log.truncate(head as usize);
        state.log.extend(suffix.entries.iter().cloned());
        state.asked.push(Asked::SaveLog(head + 1, suffix.entries.iter().map(entry_of_raftlog).collect()));
        ok(())
    }

    fn load_log(&mut self, start: LogIndex, end: Option<LogIndex>) -> Self::LoadLog {
        let log = &self.state.borrow().log;
        let start = start.as_u64() as usize;
        let end = end.map_or(log.len(), |end| log.len().min(end.as_u64() as usize));
        let prev_term = start.checked_sub(1).map_or(0.into(), |last| log[last].term());
        let head = LogPosition { prev_term, index: LogIndex::new(start as u64) };
        ok(Log::Suffix(LogSuffix { head, entries: log[start..end].to_vec() }))
    }

    fn create_timeout(&mut self, role: TheirRole) -> Timeout {
        let mut state = self.state.borrow_mut();
        state.asked.push(Asked::SetTimer(role));
        state.timed_out = Rc::default();
        Timeout(Rc::clone(&state.timed_out))
    }
}

/// A message of raftlog. `None` only stands in memory that no message uses yet.
#[derive(Clone, Debug, Default)]
pub struct Wire(Option<Message>);

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let leads = self.raft.local_node().role == TheirRole::Leader;
        match event {
            // A scenario can make the election timer of a leader run out. It has none.
            Event::Timer(timer) if leads == (timer == Timer::Interval) => {
                self.state.borrow().timed_out.set(true)
            }
            Event::Message { message, .. } => self.state.borrow_mut().received.clone_from(&message.0),
            Event::Request { command, .. } if leads => {
                self.raft.propose_command(command.word().to_le_bytes().to_vec()).expect("this node leads");
            }
            Event::Request { command, .. } => {
                let followed = ours(&self.raft.local_node().ballot.voted_for);
                let hint = Some(followed).filter(|&node| node != ours(&self.raft.local_node().id));
                effects.refuse(command, NotLeader { hint });
            }
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Durable(_) => {}
        }
        self.carry_out(effects);
    }

    fn describe(Wire(message): &Wire) -> MessageInfo {
        let Some(message) = message else { return MessageInfo::default() };
        let brief = MessageInfo { term: message.header().term.as_u64(), ..MessageInfo::default() };
        match message {
            Message::RequestVoteCall(_) => MessageInfo { kind: Kind::RequestVote, ..brief },
            Message::RequestVoteReply(reply) => {
                MessageInfo { kind: Kind::RequestVoteReply, granted: Some(reply.voted), ..brief }
            }
            Message::AppendEntriesCall(call) => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(call.committed_log_tail.as_u64()),
                prev_log_index: call.suffix.head.index.as_u64(),
                entries: call.suffix.entries.len() as u32,
                ..brief
            },
            // The tail in the reply is also a hint where to go on. So it acknowledges nothing for certain.
            Message::AppendEntriesReply(_) => MessageInfo { kind: Kind::AppendEntriesReply, ..brief },
            Message::InstallSnapshotCast(_) => MessageInfo { kind: Kind::InstallSnapshot, ..brief },
        }
    }
}

impl Server {
    /// Polls raftlog until it has nothing more to do, and does what it asks for.
    fn carry_out(&mut self, effects: &mut Effects<'_, Self>) {
        loop {
            let polled = self.raft.poll();
            let idle = self.state.borrow().asked.is_empty();
            self.do_asked(effects);
            self.notice_removed();
            match polled {
                Ok(Async::Ready(Some(Happened::Committed { index, entry }))) => {
                    self.apply(index.as_u64() + 1, &entry, effects);
                }
                Ok(Async::NotReady) if idle => return,
                Ok(_) => {}
                Err(error) => panic!("raftlog hit a fatal error: {error}"),
            }
        }
    }

    fn do_asked(&mut self, effects: &mut Effects<'_, Self>) {
        let asked = std::mem::take(&mut self.state.borrow_mut().asked);
        for asked in asked {
            match asked {
                Asked::SaveBallot(hard_state) => {
                    effects.write(Some(hard_state), None);
                    effects.sync();
                }
                Asked::SaveLog(first, entries) => {
                    effects.write(None, Some((first, &entries)));
                    effects.sync();
                    self.changed(first);
                }
                Asked::Send(message) => {
                    let to = ours(&message.header().destination);
                    effects.send(to, &Wire(Some(message)));
                }
                Asked::SetTimer(TheirRole::Leader) => {
                    effects.cancel_timer(Timer::Election);
                    effects.set_interval_timer(self.heartbeat);
                }
                Asked::SetTimer(TheirRole::Follower | TheirRole::Candidate) => {
                    effects.cancel_timer(Timer::Interval);
                    effects.set_election_timer();
                }
            }
        }
    }

    fn notice_removed(&mut self) {
        // Until raftlog has loaded its log, it reports an empty one. It counts that as a snapshot being installed.
        if self.raft.is_snapshot_installing() {
            return;
        }
        let last_index = self.raft.local_history().tail().index.as_u64();
        if last_index < self.last_index {
            self.changed(last_index + 1);
        }
        self.last_index = last_index;
    }

    fn changed(&mut self, from: Index) {
        self.changed_from = Some(self.changed_from.map_or(from, |lowest| lowest.min(from)));
    }

    fn apply(&mut self, index: Index, entry: &LogEntry, effects: &mut Effects<'_, Self>) {
        let Entry { term, command } = entry_of_raftlog(entry);
        self.applied = index;
        effects.apply(index, command);
        let node = self.raft.local_node();
        let mine = node.role == TheirRole::Leader && term == node.ballot.term.as_u64();
        if let Some(command) = command.filter(|_| mine) {
            effects.reply(command, index);
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let node = self.raft.local_node();
        let role = match node.role {
            TheirRole::Follower => Role::Follower,
            TheirRole::Candidate => Role::Candidate,
            TheirRole::Leader => Role::Leader,
        };
        Observation {
            role,
            term: node.ballot.term.as_u64(),
            commit_index: self.raft.local_history().committed_tail().index.as_u64(),
            last_applied: self.applied,
            last_index: self.last_index,
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        entry_of_raftlog(&self.state.borrow().log[index as usize - 1])
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }
}

fn entry_of_raftlog(entry: &LogEntry) -> Entry {
    let command = match entry {
        LogEntry::Command { command, .. } => command.as_slice().try_into().ok().map(u64::from_le_bytes),
        LogEntry::Noop { .. } | LogEntry::Config { .. } => None,
    };
    Entry { term: entry.term().as_u64(), command: command.and_then(Command::from_word) }
}

fn entry_for_raftlog(entry: &Entry) -> LogEntry {
    let term = entry.term.into();
    match entry.command {
        Some(command) => LogEntry::Command { term, command: command.word().to_le_bytes().to_vec() },
        None => LogEntry::Noop { term },
    }
}

/// The order of the names is the order of the nodes.
fn theirs(node: NodeId) -> raftlog::node::NodeId {
    raftlog::node::NodeId::new(format!("{:03}", node.0))
}

fn ours(node: &raftlog::node::NodeId) -> NodeId {
    NodeId(node.as_str().parse().expect("the adapter has made this name of a number"))
}
