//! Adapter for the crate raft-consensus, which calls back: for its log, its state machine, messages, clients and timers.
//!
//! `Shared` is all of these at once, so that the calls are noted in one order. The adapter does what was asked for in
//! this order, and syncs what was written before anything else happens. The crate has an election timer and a heartbeat
//! timer for each peer; these have the number of the peer.
//!
//! The crate returns an error for a message that it refuses. That is as if the message had not come.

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
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Timer};

/// The system raft-consensus. It has no options and takes no snapshots. Reads go through the log.
#[derive(Clone, Copy, Debug)]
pub struct RaftConsensus;

impl System for RaftConsensus {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        match choice.options.keys().chain(&choice.bug).next() {
            Some(name) => Err(Unsupported(format!("raft-consensus has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let state = State { hard_state: boot.hard_state, log: boot.log.to_vec(), asked: Vec::new() };
        let shared = Shared(Arc::new(Mutex::new(state)));
        let peers = (0..boot.voters).map(NodeId).filter(|peer| *peer != boot.node).map(theirs).collect();
        let raft = Consensus::new(theirs(boot.node), peers, shared.clone(), shared.clone());
        let raft = raft.expect("the log can be read");
        let mut server =
            Server { raft, shared, heartbeat: boot.heartbeat, applied: Vec::new(), changed_from: None };
        server.raft.init(&mut server.shared);
        server.carry_out(effects);
        server
    }
}

/// Something that the crate asked for.
#[derive(Debug)]
enum Asked {
    HardState(HardState),
    /// These entries replace the log from an index on.
    Suffix(Index, Vec<Entry>),
    Send(ServerId, PeerMessage),
    Answer(ClientId, ClientResponse),
    Set(ConsensusTimeout),
    Clear(ConsensusTimeout),
    Apply(Command),
}

#[derive(Debug)]
struct State {
    hard_state: HardState,
    log: Vec<Entry>,
    asked: Vec<Asked>,
}

/// The log, the state machine and the handler of a node. The crate wants a state machine that threads can share.
#[derive(Clone, Debug)]
struct Shared(Arc<Mutex<State>>);

impl Shared {
    fn get(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("there is one thread")
    }

    fn note(&self, asked: Asked) {
        self.get().asked.push(asked);
    }

    fn set(&self, hard_state: HardState) {
        self.get().hard_state = hard_state;
        self.note(Asked::HardState(hard_state));
    }
}

impl Log for Shared {
    type Error = Error;

    fn current_term(&self) -> Result<Term, Error> {
        Ok(Term(self.get().hard_state.term))
    }

    fn set_current_term(&mut self, term: Term) -> Result<(), Error> {
        self.set(HardState { term: term.0, vote: None });
        Ok(())
    }

    fn inc_current_term(&mut self) -> Result<Term, Error> {
        let term = self.get().hard_state.term + 1;
        self.set(HardState { term, vote: None });
        Ok(Term(term))
    }

    fn voted_for(&self) -> Result<Option<ServerId>, Error> {
        Ok(self.get().hard_state.vote.map(theirs))
    }

    fn set_voted_for(&mut self, server: ServerId) -> Result<(), Error> {
        let term = self.get().hard_state.term;
        self.set(HardState { term, vote: Some(ours(server)) });
        Ok(())
    }

    fn latest_log_index(&self) -> Result<LogIndex, Error> {
        Ok(LogIndex(self.get().log.len() as u64))
    }

    fn latest_log_term(&self) -> Result<Term, Error> {
        Ok(Term(self.get().log.last().map_or(0, |entry| entry.term)))
    }

    fn entry<W: Write>(&self, index: LogIndex, buf: Option<W>) -> Result<Term, Error> {
        let entry = *self.get().log.get(index.0 as usize - 1).ok_or(Error::BadIndex)?;
        if let Some(mut buf) = buf {
            buf.write_all(&entry.command.map_or(0, Command::word).to_le_bytes())?;
        }
        Ok(Term(entry.term))
    }

    /// Replaces the log from an index on, as the crate's own logs do.
    fn append_entries<R: Read, I: Iterator<Item = (Term, R)>>(
        &mut self,
        from: LogIndex,
        entries: I,
    ) -> Result<(), Error> {
        let mut suffix = Vec::new();
        for (term, mut data) in entries {
            let mut bytes = Vec::new();
            data.read_to_end(&mut bytes)?;
            suffix.push(Entry { term: term.0, command: command(&bytes) });
        }
        let mut state = self.get();
        if (state.log.len() as u64) + 1 < from.0 {
            return Err(Error::BadLogIndex);
        }
        state.log.truncate(from.0 as usize - 1);
        state.log.extend_from_slice(&suffix);
        state.asked.push(Asked::Suffix(from.0, suffix));
        Ok(())
    }
}

impl StateMachine for Shared {
    fn apply(&mut self, data: &[u8]) -> Vec<u8> {
        self.note(Asked::Apply(command(data).expect("an entry contains a command")));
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

impl ConsensusHandler for Shared {
    fn send_peer_message(&mut self, id: ServerId, message: PeerMessage) {
        self.note(Asked::Send(id, message));
    }

    fn send_client_response(&mut self, id: ClientId, message: ClientResponse) {
        self.note(Asked::Answer(id, message));
    }

    fn set_timeout(&mut self, timeout: ConsensusTimeout) {
        self.note(Asked::Set(timeout));
    }

    fn clear_timeout(&mut self, timeout: ConsensusTimeout) {
        self.note(Asked::Clear(timeout));
    }
}

/// A raft-consensus node.
#[derive(Debug)]
pub struct Server {
    raft: Consensus<Shared, Shared>,
    shared: Shared,
    heartbeat: Nanos,
    /// The applied commands, in order.
    applied: Vec<Command>,
    changed_from: Option<Index>,
}

/// A message of raft-consensus. `None` only in memory that is not in use.
pub type Wire = Option<PeerMessage>;

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        _ = match event {
            Event::Timer(_) => self.raft.apply_timeout(&mut self.shared, ConsensusTimeout::Election),
            Event::Message { from, message: Some(message) } => {
                self.raft.apply_peer_message(&mut self.shared, theirs(from), message.clone())
            }
            Event::Request { command, .. } => {
                let data = command.word().to_le_bytes().to_vec();
                let from =
                    ClientId::from_bytes(&[&data[..], &[0; 8]].concat()).expect("it has sixteen bytes");
                self.raft.apply_client_message(&mut self.shared, from, ClientRequest::Proposal(data))
            }
            Event::DiskFailed => return effects.halt(),
            Event::Message { message: None, .. } | Event::Durable(_) => Ok(()),
        };
        self.carry_out(effects);
    }

    fn timer(&mut self, id: u8, effects: &mut Effects<'_, Self>) {
        let heartbeat = ConsensusTimeout::Heartbeat(theirs(NodeId(id)));
        _ = self.raft.apply_timeout(&mut self.shared, heartbeat);
        self.carry_out(effects);
    }

    fn describe(message: &Wire) -> MessageInfo {
        let Some(message) = message else { return MessageInfo::default() };
        match message {
            PeerMessage::RequestVoteRequest(call) => {
                MessageInfo { kind: Kind::RequestVote, term: call.term.0, ..MessageInfo::default() }
            }
            PeerMessage::RequestVoteResponse(reply) => MessageInfo {
                kind: Kind::RequestVoteReply,
                term: reply.voter_term().0,
                granted: Some(matches!(reply, RequestVoteResponse::Granted(_))),
                ..MessageInfo::default()
            },
            PeerMessage::AppendEntriesRequest(call) => MessageInfo {
                kind: Kind::AppendEntries,
                term: call.term.0,
                commit_index: Some(call.leader_commit.0),
                prev_log_index: call.prev_log_index.0,
                entries: call.entries.len() as u32,
                ..MessageInfo::default()
            },
            PeerMessage::AppendEntriesResponse(reply) => {
                let (term, acknowledged) = match reply {
                    AppendEntriesResponse::Success(term, index) => (term.0, Some(index.0)),
                    AppendEntriesResponse::StaleTerm(term)
                    | AppendEntriesResponse::InconsistentPrevEntry(term, _) => (term.0, None),
                    AppendEntriesResponse::StaleEntry => (0, None),
                };
                let granted = Some(acknowledged.is_some());
                let kind = Kind::AppendEntriesReply;
                MessageInfo { kind, term, granted, acknowledged, ..MessageInfo::default() }
            }
        }
    }
}

impl Observe for Server {
    /// The crate does not show its commit index, so the last applied index stands for it.
    fn look(&self) -> Observation {
        let role = match self.raft.get_state() {
            ConsensusState::Follower => Role::Follower,
            ConsensusState::Candidate => Role::Candidate,
            ConsensusState::Leader => Role::Leader,
        };
        let state = self.shared.get();
        let applied = self.applied.len() as Index;
        Observation {
            role,
            term: state.hard_state.term,
            commit_index: applied,
            last_applied: applied,
            last_index: state.log.len() as Index,
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.shared.get().log[index as usize - 1]
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }
}

impl Server {
    fn carry_out(&mut self, effects: &mut Effects<'_, Self>) {
        let asked = std::mem::take(&mut self.shared.get().asked);
        let mut unsynced = false;
        for asked in asked {
            let writes = matches!(asked, Asked::HardState(_) | Asked::Suffix(..));
            if unsynced && !writes {
                effects.sync();
            }
            unsynced = writes;
            self.carry_out_one(asked, effects);
        }
        if unsynced {
            effects.sync();
        }
    }

    fn carry_out_one(&mut self, asked: Asked, effects: &mut Effects<'_, Self>) {
        match asked {
            Asked::HardState(state) => effects.write(Some(state), None),
            Asked::Suffix(from, entries) => {
                self.changed_from = Some(self.changed_from.map_or(from, |lowest| lowest.min(from)));
                effects.write(None, Some((from, &entries)));
            }
            Asked::Send(to, message) => effects.send(ours(to), &Some(message)),
            Asked::Set(ConsensusTimeout::Election) => effects.set_election_timer(),
            Asked::Clear(ConsensusTimeout::Election) => effects.cancel_timer(Timer::Election),
            Asked::Set(ConsensusTimeout::Heartbeat(peer)) => effects.set_timer(ours(peer).0, self.heartbeat),
            Asked::Clear(ConsensusTimeout::Heartbeat(peer)) => effects.stop_timer(ours(peer).0),
            Asked::Apply(command) => {
                self.applied.push(command);
                effects.apply(self.applied.len() as Index, Some(command));
            }
            Asked::Answer(client, ClientResponse::Proposal(answer)) => {
                let command = command(client.as_bytes()).expect("a client is named after its command");
                match answer {
                    CommandResponse::Success(_) => {
                        let place = self.applied.iter().rposition(|applied| *applied == command);
                        effects.reply(command, place.expect("it was applied") as Index + 1);
                    }
                    CommandResponse::NotLeader(leader) => {
                        effects.refuse(command, NotLeader { hint: Some(ours(leader)) });
                    }
                    CommandResponse::UnknownLeader => effects.refuse(command, NotLeader { hint: None }),
                    CommandResponse::Queued => {}
                }
            }
            Asked::Answer(..) => {}
        }
    }
}

/// The crate's name of a node. It counts from 1.
fn theirs(node: NodeId) -> ServerId {
    ServerId(u64::from(node.0) + 1)
}

fn ours(id: ServerId) -> NodeId {
    NodeId(id.0 as u8 - 1)
}

fn command(data: &[u8]) -> Option<Command> {
    Command::from_word(u64::from_le_bytes(data.get(..8)?.try_into().ok()?))
}
