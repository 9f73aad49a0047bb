//! Adapter for the crate raft-consensus, which uses callbacks for its log, state machine, messages,
//! client replies and timers.
//!
//! `SimulatedIo` implements all of these callbacks, so the calls are recorded in a single order.
//! The adapter executes the calls in that order, and fsyncs writes before any other operation. The
//! crate has an election timer, and one heartbeat timer per peer, identified by the peer's ID.
//!
//! The crate returns an error for a message that it rejects. The adapter treats the message as lost.

use raft_consensus::consensus::Consensus;
use raft_consensus::handler::ConsensusHandler;
use raft_consensus::message::{
    AppendEntriesResponse, ClientRequest, ClientResponse, CommandResponse, ConsensusTimeout, PeerMessage,
    RequestVoteResponse,
};
use raft_consensus::persistent_log::{Error, Log};
use raft_consensus::state::ConsensusState;
use raft_consensus::state_machine::StateMachine;
use raft_consensus::{ClientId, LogIndex, ServerId, Term};
use std::io::{Read, Write};
use std::sync::{Arc, Mutex, MutexGuard};
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};

/// The raft-consensus system. It has no options and takes no snapshots. Reads go through the log.
#[derive(Clone, Copy, Debug)]
pub struct RaftConsensus;

impl System for RaftConsensus {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        match config.options.keys().chain(&config.bug).next() {
            Some(name) => Err(Unsupported(format!("raft-consensus has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn untested() -> Vec<&'static str> {
        vec!["errors of the log", "`peer_connected`"]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let state = IoState {
            hard_state: start_state.hard_state,
            log: start_state.log.to_vec(),
            pending_requests: Vec::new(),
        };
        let io = SimulatedIo(Arc::new(Mutex::new(state)));
        let peers = (0..start_state.voters)
            .map(NodeId)
            .filter(|peer| *peer != start_state.node)
            .map(to_server_id)
            .collect();
        let raft = Consensus::new(to_server_id(start_state.node), peers, io.clone(), io.clone());
        let raft = raft.expect("the log can be read");
        let mut server = Server {
            raft,
            io,
            heartbeat_interval: start_state.heartbeat,
            applied_commands: Vec::new(),
            first_changed_index: None,
        };
        server.raft.init(&mut server.io);
        server.process_requests(effects);
        server
    }
}

/// An I/O operation that raft-consensus has requested, queued for the adapter to execute in order.
#[derive(Debug)]
enum IoRequest {
    WriteHardState(HardState),
    /// `(first index, entries)`: replaces the log from the first index on with the entries.
    WriteSuffix(Index, Vec<Entry>),
    Send(ServerId, PeerMessage),
    Reply(ClientId, ClientResponse),
    SetTimer(ConsensusTimeout),
    ClearTimer(ConsensusTimeout),
    Apply(Command),
}

#[derive(Debug)]
struct IoState {
    hard_state: HardState,
    log: Vec<Entry>,
    pending_requests: Vec<IoRequest>,
}

/// A node's log, state machine and handler. The mutex is needed because the crate requires a
/// thread-safe state machine.
#[derive(Clone, Debug)]
struct SimulatedIo(Arc<Mutex<IoState>>);

impl SimulatedIo {
    fn lock(&self) -> MutexGuard<'_, IoState> {
        self.0.lock().expect("there is one thread")
    }

    fn enqueue(&self, request: IoRequest) {
        self.lock().pending_requests.push(request);
    }

    fn set_hard_state(&self, hard_state: HardState) {
        self.lock().hard_state = hard_state;
        self.enqueue(IoRequest::WriteHardState(hard_state));
    }
}

impl Log for SimulatedIo {
    type Error = Error;

    fn current_term(&self) -> Result<Term, Error> {
        Ok(Term(self.lock().hard_state.term))
    }

    fn set_current_term(&mut self, term: Term) -> Result<(), Error> {
        self.set_hard_state(HardState { term: term.0, vote: None });
        Ok(())
    }

    fn inc_current_term(&mut self) -> Result<Term, Error> {
        let term = self.lock().hard_state.term + 1;
        self.set_hard_state(HardState { term, vote: None });
        Ok(Term(term))
    }

    fn voted_for(&self) -> Result<Option<ServerId>, Error> {
        Ok(self.lock().hard_state.vote.map(to_server_id))
    }

    fn set_voted_for(&mut self, server: ServerId) -> Result<(), Error> {
        let term = self.lock().hard_state.term;
        self.set_hard_state(HardState { term, vote: Some(to_sim_id(server)) });
        Ok(())
    }

    fn latest_log_index(&self) -> Result<LogIndex, Error> {
        Ok(LogIndex(self.lock().log.len() as u64))
    }

    fn latest_log_term(&self) -> Result<Term, Error> {
        Ok(Term(self.lock().log.last().map_or(0, |entry| entry.term)))
    }

    fn entry<W: Write>(&self, index: LogIndex, buf: Option<W>) -> Result<Term, Error> {
        let entry = *self.lock().log.get(index.0 as usize - 1).ok_or(Error::BadIndex)?;
        if let Some(mut buf) = buf {
            buf.write_all(&entry.command.map_or(0, Command::word).to_le_bytes())?;
        }
        Ok(Term(entry.term))
    }

    /// Replaces the log suffix starting at `first_index`, as the crate's own log implementations do.
    fn append_entries<R: Read, I: Iterator<Item = (Term, R)>>(
        &mut self,
        first_index: LogIndex,
        entries: I,
    ) -> Result<(), Error> {
        let mut suffix = Vec::new();
        for (term, mut data) in entries {
            let mut bytes = Vec::new();
            data.read_to_end(&mut bytes)?;
            suffix.push(Entry { term: term.0, command: decode_command(&bytes) });
        }
        let mut state = self.lock();
        if (state.log.len() as u64) + 1 < first_index.0 {
            return Err(Error::BadLogIndex);
        }
        state.log.truncate(first_index.0 as usize - 1);
        state.log.extend_from_slice(&suffix);
        state.pending_requests.push(IoRequest::WriteSuffix(first_index.0, suffix));
        Ok(())
    }
}

impl StateMachine for SimulatedIo {
    fn apply(&mut self, data: &[u8]) -> Vec<u8> {
        self.enqueue(IoRequest::Apply(decode_command(data).expect("an entry contains a command")));
        Vec::new()
    }

    fn query(&self, _: &[u8]) -> Vec<u8> {
        Vec::new()
    }

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore_snapshot(&mut self, _: Vec<u8>) {}
}

impl ConsensusHandler for SimulatedIo {
    fn send_peer_message(&mut self, id: ServerId, message: PeerMessage) {
        self.enqueue(IoRequest::Send(id, message));
    }

    fn send_client_response(&mut self, id: ClientId, message: ClientResponse) {
        self.enqueue(IoRequest::Reply(id, message));
    }

    fn set_timeout(&mut self, timeout: ConsensusTimeout) {
        self.enqueue(IoRequest::SetTimer(timeout));
    }

    fn clear_timeout(&mut self, timeout: ConsensusTimeout) {
        self.enqueue(IoRequest::ClearTimer(timeout));
    }
}

/// A raft-consensus node.
#[derive(Debug)]
pub struct Server {
    raft: Consensus<SimulatedIo, SimulatedIo>,
    io: SimulatedIo,
    heartbeat_interval: Nanos,
    applied_commands: Vec<Command>,
    first_changed_index: Option<Index>,
}

/// A raft-consensus message. `None` is the default value for the simulator's unused message
/// buffers.
pub type Wire = Option<PeerMessage>;

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        _ = match event {
            Event::Timer(_) => self.raft.apply_timeout(&mut self.io, ConsensusTimeout::Election),
            Event::Message { from, message: Some(message) } => {
                self.raft.apply_peer_message(&mut self.io, to_server_id(from), message.clone())
            }
            Event::Request { command, .. } => {
                let data = command.word().to_le_bytes().to_vec();
                let client =
                    ClientId::from_bytes(&[&data[..], &[0; 8]].concat()).expect("it has sixteen bytes");
                self.raft.apply_client_message(&mut self.io, client, ClientRequest::Proposal(data))
            }
            Event::DiskFailed => return effects.halt(),
            Event::Message { message: None, .. } | Event::Durable(_) => Ok(()),
        };
        self.process_requests(effects);
    }

    fn timer(&mut self, id: u8, effects: &mut Effects<'_, Self>) {
        let heartbeat_timeout = ConsensusTimeout::Heartbeat(to_server_id(NodeId(id)));
        _ = self.raft.apply_timeout(&mut self.io, heartbeat_timeout);
        self.process_requests(effects);
    }

    fn describe(message: &Wire) -> MessageInfo {
        let Some(message) = message else { return MessageInfo::default() };
        match message {
            PeerMessage::RequestVoteRequest(request) => {
                MessageInfo { kind: Kind::RequestVote, term: request.term.0, ..MessageInfo::default() }
            }
            PeerMessage::RequestVoteResponse(reply) => MessageInfo {
                kind: Kind::RequestVoteReply,
                term: reply.voter_term().0,
                granted: Some(matches!(reply, RequestVoteResponse::Granted(_))),
                ..MessageInfo::default()
            },
            PeerMessage::AppendEntriesRequest(request) => MessageInfo {
                kind: Kind::AppendEntries,
                term: request.term.0,
                commit_index: Some(request.leader_commit.0),
                prev_log_index: request.prev_log_index.0,
                entries: request.entries.len() as u32,
                ..MessageInfo::default()
            },
            PeerMessage::AppendEntriesResponse(reply) => {
                let (term, acknowledged_index) = match reply {
                    AppendEntriesResponse::Success(term, index) => (term.0, Some(index.0)),
                    AppendEntriesResponse::StaleTerm(term)
                    | AppendEntriesResponse::InconsistentPrevEntry(term, _) => (term.0, None),
                    AppendEntriesResponse::StaleEntry => (0, None),
                };
                let granted = Some(acknowledged_index.is_some());
                let kind = Kind::AppendEntriesReply;
                MessageInfo {
                    kind,
                    term,
                    granted,
                    acknowledged: acknowledged_index,
                    ..MessageInfo::default()
                }
            }
        }
    }
}

impl Observe for Server {
    /// The crate does not expose its commit index, so the last applied index is reported instead.
    fn look(&self) -> Observation {
        let role = match self.raft.get_state() {
            ConsensusState::Follower => Role::Follower,
            ConsensusState::Candidate => Role::Candidate,
            ConsensusState::Leader => Role::Leader,
        };
        let state = self.io.lock();
        let last_applied = self.applied_commands.len() as Index;
        Observation {
            role,
            term: state.hard_state.term,
            commit_index: last_applied,
            last_applied,
            last_index: state.log.len() as Index,
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.io.lock().log[index as usize - 1]
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}

impl Server {
    fn process_requests(&mut self, effects: &mut Effects<'_, Self>) {
        let requests = std::mem::take(&mut self.io.lock().pending_requests);
        let mut has_unsynced_write = false;
        for request in requests {
            let is_write = matches!(request, IoRequest::WriteHardState(_) | IoRequest::WriteSuffix(..));
            if has_unsynced_write && !is_write {
                effects.sync();
            }
            has_unsynced_write = is_write;
            self.execute_request(request, effects);
        }
        if has_unsynced_write {
            effects.sync();
        }
    }

    fn execute_request(&mut self, request: IoRequest, effects: &mut Effects<'_, Self>) {
        match request {
            IoRequest::WriteHardState(state) => effects.write(Some(state), None),
            IoRequest::WriteSuffix(first_index, entries) => {
                self.first_changed_index =
                    Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
                effects.write(None, Some((first_index, &entries)));
            }
            IoRequest::Send(to, message) => effects.send(to_sim_id(to), &Some(message)),
            IoRequest::SetTimer(ConsensusTimeout::Election) => effects.set_election_timer(),
            IoRequest::ClearTimer(ConsensusTimeout::Election) => effects.cancel_timer(Timer::Election),
            IoRequest::SetTimer(ConsensusTimeout::Heartbeat(peer)) => {
                effects.set_timer(to_sim_id(peer).0, self.heartbeat_interval)
            }
            IoRequest::ClearTimer(ConsensusTimeout::Heartbeat(peer)) => effects.stop_timer(to_sim_id(peer).0),
            IoRequest::Apply(command) => {
                self.applied_commands.push(command);
                effects.apply(self.applied_commands.len() as Index, Some(command));
            }
            IoRequest::Reply(client, ClientResponse::Proposal(response)) => {
                let command = decode_command(client.as_bytes()).expect("a client is named after its command");
                match response {
                    CommandResponse::Success(_) => {
                        let offset = self
                            .applied_commands
                            .iter()
                            .rposition(|applied_command| *applied_command == command);
                        effects.reply(command, offset.expect("it was applied") as Index + 1);
                    }
                    CommandResponse::NotLeader(leader) => {
                        effects.refuse(command, NotLeader { hint: Some(to_sim_id(leader)) });
                    }
                    CommandResponse::UnknownLeader => effects.refuse(command, NotLeader { hint: None }),
                    CommandResponse::Queued => {}
                }
            }
            IoRequest::Reply(..) => {}
        }
    }
}

/// Converts a node ID to the crate's numbering, which starts at 1.
fn to_server_id(node: NodeId) -> ServerId {
    ServerId(u64::from(node.0) + 1)
}

fn to_sim_id(id: ServerId) -> NodeId {
    NodeId(id.0 as u8 - 1)
}

fn decode_command(data: &[u8]) -> Option<Command> {
    Command::from_word(u64::from_le_bytes(data.get(..8)?.try_into().ok()?))
}
