//! Adapter for the crate omnipaxos: Sequence Paxos with a ballot leader election.
//!
//! Ballots map to terms, and AcceptSync to AppendEntries. The crate's durable state consists of two
//! ballots and the decided index, which are stored in the same records as the log.
//!
//! The crate requires ordered connections and a notification on reconnect, so run it with
//! `--set network.in_order=true`. On a network that reorders messages, the crate makes no
//! guarantees, and runs report property violations.
//!
//! A Paxos leader decides entries from earlier ballots, which Raft forbids, so this system waives
//! [`Property::CommittedByTheRule`].

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::messages::Message;
use omnipaxos::messages::ballot_leader_election::HeartbeatMsg;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::storage::{Entry as LibraryEntry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos::{ClusterConfig, OmniPaxos, OmniPaxosConfig, ServerConfig};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt;
use std::rc::Rc;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Limitation, Replica, StartState, System, Unsupported};

/// The omnipaxos system. It has no options and takes no snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Omnipaxos;

impl System for Omnipaxos {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        match config.options.keys().chain(&config.bug).next() {
            Some(name) => Err(Unsupported(format!("omnipaxos has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn limitations() -> &'static [Limitation] {
        // A prepared disk has a term, but none of the ballots.
        &[Limitation::MinNodes(2), Limitation::NoPreloading]
    }

    fn waives() -> &'static [Property] {
        &[Property::CommittedByTheRule]
    }

    fn untested() -> Vec<&'static str> {
        vec![
            "batched entries",
            "several events per batch of messages",
            "trimming",
            "reconfiguration",
            "priorities",
        ]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let nodes = (0..start_state.voters).map(|node| to_paxos_id(NodeId(node))).collect();
        let cluster_config = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let server_config = ServerConfig {
            pid: to_paxos_id(start_state.node),
            election_tick_timeout: (start_state.election_timeout.0 / start_state.heartbeat).max(1),
            resend_message_tick_timeout: 2 * start_state.election_timeout.1 / start_state.heartbeat,
            flush_batch_tick_timeout: 1,
            ..ServerConfig::default()
        };
        let log = start_state.log.iter().map(|entry| Proposal { command: entry.command, term: entry.term });
        let state = StorageState {
            paxos_state: PaxosState::from_bytes(effects.kept()),
            log: log.collect(),
            pending_writes: Vec::new(),
        };
        let storage = RecordingStorage(Rc::new(RefCell::new(state)));
        let paxos = OmniPaxosConfig { cluster_config, server_config }.build(storage.clone());
        effects.set_interval_timer(1_000 + start_state.luck % start_state.heartbeat);
        let mut server = Server {
            id: start_state.node,
            paxos: paxos.expect("the configuration is valid"),
            storage,
            tick_interval: start_state.heartbeat,
            last_applied: 0,
            waiting_requests: BTreeSet::new(),
            first_changed_index: None,
        };
        server.flush_effects(effects);
        server
    }
}

/// The durable Paxos state other than the log: two ballots and the decided index.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct PaxosState {
    promised_ballot: Option<Ballot>,
    accepted_ballot: Option<Ballot>,
    decided_index: usize,
}

impl PaxosState {
    /// Encodes the state as five integers: two per ballot, then the decided index. A ballot's
    /// configuration ID and priority are constant here, so they are omitted.
    fn to_bytes(self) -> Vec<u8> {
        let encode_ballot =
            |ballot: Option<Ballot>| ballot.map_or([0, 0], |ballot| [u64::from(ballot.n), ballot.pid]);
        let encoded_ballots =
            [encode_ballot(self.promised_ballot), encode_ballot(self.accepted_ballot)].concat();
        encoded_ballots.into_iter().chain([self.decided_index as u64]).flat_map(u64::to_le_bytes).collect()
    }

    fn from_bytes(bytes: &[u8]) -> Self {
        let read_u64 = |i: usize| {
            let bytes = bytes.get(8 * i..8 * i + 8).unwrap_or(&[0; 8]);
            u64::from_le_bytes(bytes.try_into().expect("it has eight bytes"))
        };
        let read_ballot = |i| {
            let (ballot_number, node_id) = (read_u64(i) as u32, read_u64(i + 1));
            (node_id > 0).then(|| Ballot::with(1, ballot_number, 0, node_id))
        };
        Self {
            promised_ballot: read_ballot(0),
            accepted_ballot: read_ballot(2),
            decided_index: read_u64(4) as usize,
        }
    }
}

/// A command and the ballot in which it was first accepted, encoded as a term.
#[derive(Clone, Copy, Debug)]
pub struct Proposal {
    command: Option<Command>,
    term: Term,
}

impl LibraryEntry for Proposal {
    type Snapshot = NoSnapshot;
}

/// One atomic write: the Paxos state and, optionally, a new log suffix with its start offset.
type StorageWrite = (PaxosState, Option<(usize, Vec<Proposal>)>);

#[derive(Debug)]
struct StorageState {
    paxos_state: PaxosState,
    log: Vec<Proposal>,
    /// Writes that omnipaxos has made and that the adapter has not yet copied to the simulated disk.
    pending_writes: Vec<StorageWrite>,
}

impl StorageState {
    /// Appends entries under the currently promised ballot. Returns the first new entry's log offset.
    fn append(&mut self, entries: impl IntoIterator<Item = Proposal>) -> usize {
        let (first_offset, term) =
            (self.log.len(), self.paxos_state.promised_ballot.map_or(0, ballot_to_term));
        self.log.extend(entries.into_iter().map(|entry| Proposal { term, ..entry }));
        first_offset
    }
}

/// A node's in-memory storage. It queues every write, for the adapter to copy to the simulated disk.
#[derive(Clone, Debug)]
struct RecordingStorage(Rc<RefCell<StorageState>>);

impl Storage<Proposal> for RecordingStorage {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Proposal>>) -> StorageResult<()> {
        let state = &mut *self.0.borrow_mut();
        let old_state_and_log_len = (state.paxos_state, state.log.len());
        let mut first_changed_offset: Option<usize> = None;
        for operation in operations {
            let first_offset = match operation {
                StorageOp::AppendEntry(entry) => state.append([entry]),
                StorageOp::AppendEntries(entries) => state.append(entries),
                StorageOp::AppendOnPrefix(prefix_len, entries) => {
                    state.log.truncate(prefix_len);
                    state.log.extend(entries);
                    prefix_len
                }
                StorageOp::SetPromise(ballot) => {
                    state.paxos_state.promised_ballot = Some(ballot);
                    continue;
                }
                StorageOp::SetAcceptedRound(ballot) => {
                    state.paxos_state.accepted_ballot = Some(ballot);
                    continue;
                }
                StorageOp::SetDecidedIndex(index) => {
                    state.paxos_state.decided_index = index;
                    continue;
                }
                StorageOp::SetStopsign(None) => continue,
                StorageOp::SetStopsign(_)
                | StorageOp::SetCompactedIdx(_)
                | StorageOp::Trim(_)
                | StorageOp::SetSnapshot(_) => {
                    panic!("the log is never compacted, and the cluster never changes")
                }
            };
            first_changed_offset =
                Some(first_changed_offset.map_or(first_offset, |lowest| lowest.min(first_offset)));
        }
        let suffix = first_changed_offset.map(|from| (from, state.log[from..].to_vec()));
        // The crate flushes its batch of entries on every tick, and the batch is often empty.
        let has_new_entries = suffix.as_ref().is_some_and(|(_, entries)| !entries.is_empty());
        if has_new_entries || (state.paxos_state, state.log.len()) != old_state_and_log_len {
            state.pending_writes.push((state.paxos_state, suffix));
        }
        Ok(())
    }

    fn append_entry(&mut self, entry: Proposal) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendEntry(entry)])
    }

    fn append_entries(&mut self, entries: Vec<Proposal>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendEntries(entries)])
    }

    fn append_on_prefix(&mut self, prefix_len: usize, entries: Vec<Proposal>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendOnPrefix(prefix_len, entries)])
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetPromise(ballot)])
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetDecidedIndex(index)])
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.0.borrow().paxos_state.decided_index)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetAcceptedRound(ballot)])
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.0.borrow().paxos_state.accepted_ballot)
    }

    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<Proposal>> {
        Ok(self.0.borrow().log.get(from..to).unwrap_or_default().to_vec())
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok(self.0.borrow().log.len())
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<Proposal>> {
        Ok(self.0.borrow().log.get(from..).unwrap_or_default().to_vec())
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.0.borrow().paxos_state.promised_ballot)
    }

    fn set_stopsign(&mut self, _: Option<StopSign>) -> StorageResult<()> {
        Ok(())
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(None)
    }

    fn trim(&mut self, _: usize) -> StorageResult<()> {
        Ok(())
    }

    fn set_compacted_idx(&mut self, _: usize) -> StorageResult<()> {
        Ok(())
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(0)
    }

    fn set_snapshot(&mut self, _: Option<NoSnapshot>) -> StorageResult<()> {
        Ok(())
    }

    fn get_snapshot(&self) -> StorageResult<Option<NoSnapshot>> {
        Ok(None)
    }
}

/// An omnipaxos node.
pub struct Server {
    id: NodeId,
    paxos: OmniPaxos<Proposal, RecordingStorage>,
    storage: RecordingStorage,
    tick_interval: Nanos,
    last_applied: usize,
    /// The commands that this process has proposed and not answered. A ballot does not tell them apart, because a new
    /// leader accepts its predecessor's entries again.
    waiting_requests: BTreeSet<u64>,
    first_changed_index: Option<Index>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("id", &self.id).finish_non_exhaustive()
    }
}

/// An omnipaxos message. `None` is the default value for the simulator's unused message buffers.
pub type Wire = Option<Message<Proposal>>;

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(Timer::Interval) => {
                effects.set_interval_timer(self.tick_interval);
                self.paxos.tick();
            }
            Event::Timer(Timer::Election) => self.paxos.try_become_leader(),
            Event::Message { message: Some(message), .. } => self.paxos.handle_incoming(message.clone()),
            Event::Request { command, .. } => match self.paxos.get_current_leader() {
                Some((leader, _)) if leader == to_paxos_id(self.id) => {
                    let proposal = Proposal { command: Some(command), term: 0 };
                    self.waiting_requests.insert(command.word());
                    self.paxos.append(proposal).expect("the cluster never changes");
                }
                leader => {
                    effects.refuse(command, NotLeader { hint: leader.map(|(leader, _)| to_sim_id(leader)) })
                }
            },
            Event::DiskFailed => return effects.halt(),
            Event::Message { message: None, .. } | Event::Durable(_) => {}
        }
        self.flush_effects(effects);
    }

    fn reconnected(&mut self, peer: NodeId, effects: &mut Effects<'_, Self>) {
        self.paxos.reconnected(to_paxos_id(peer));
        self.flush_effects(effects);
    }

    fn called(message: &Wire) -> Option<&'static str> {
        Some(match message.as_ref()? {
            Message::BLE(message) => match &message.msg {
                HeartbeatMsg::Request(_) => "HeartbeatRequest",
                HeartbeatMsg::Reply(_) => "HeartbeatReply",
            },
            Message::SequencePaxos(message) => match &message.msg {
                PaxosMsg::PrepareReq(_) => "PrepareRequest",
                PaxosMsg::Prepare(_) => "Prepare",
                PaxosMsg::Promise(_) => "Promise",
                PaxosMsg::NotAccepted(_) => "NotAccepted",
                PaxosMsg::Decide(_) => "Decide",
                PaxosMsg::AcceptDecide(_) => "AcceptDecide",
                PaxosMsg::ProposalForward(_) => "ForwardedProposal",
                PaxosMsg::AcceptSync(_)
                | PaxosMsg::Accepted(_)
                | PaxosMsg::Compaction(_)
                | PaxosMsg::AcceptStopSign(_)
                | PaxosMsg::ForwardStopSign(_) => return None,
            },
        })
    }

    fn describe(message: &Wire) -> MessageInfo {
        let Some(Message::SequencePaxos(message)) = message else { return MessageInfo::default() };
        let base_info = |ballot| MessageInfo { term: ballot_to_term(ballot), ..MessageInfo::default() };
        match &message.msg {
            PaxosMsg::Prepare(request) => base_info(request.n),
            PaxosMsg::Promise(reply) => base_info(reply.n),
            PaxosMsg::NotAccepted(reply) => base_info(reply.n),
            PaxosMsg::AcceptDecide(request) => base_info(request.n),
            PaxosMsg::Decide(request) => base_info(request.n),
            PaxosMsg::AcceptSync(request) => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(request.decided_idx as Index),
                prev_log_index: request.log_sync.sync_idx as Index,
                entries: request.log_sync.suffix.len() as u32,
                ..base_info(request.n)
            },
            PaxosMsg::Accepted(reply) => MessageInfo {
                kind: Kind::AppendEntriesReply,
                granted: Some(true),
                acknowledged: Some(reply.accepted_idx as Index),
                ..base_info(reply.n)
            },
            PaxosMsg::PrepareReq(_)
            | PaxosMsg::ProposalForward(_)
            | PaxosMsg::Compaction(_)
            | PaxosMsg::AcceptStopSign(_)
            | PaxosMsg::ForwardStopSign(_) => MessageInfo::default(),
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let role = match self.paxos.get_current_leader() {
            Some((leader, true)) if leader == to_paxos_id(self.id) => Role::Leader,
            Some((leader, false)) if leader == to_paxos_id(self.id) => Role::Candidate,
            _ => Role::Follower,
        };
        Observation {
            role,
            term: ballot_to_term(self.paxos.get_promise()),
            commit_index: self.paxos.get_decided_idx() as Index,
            last_applied: self.last_applied as Index,
            last_index: self.storage.0.borrow().log.len() as Index,
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let Proposal { command, term } = self.storage.0.borrow().log[index as usize - 1];
        Entry { term, command }
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}

impl Server {
    /// Persists pending writes, sends outgoing messages, then applies decided entries.
    fn flush_effects(&mut self, effects: &mut Effects<'_, Self>) {
        let writes = std::mem::take(&mut self.storage.0.borrow_mut().pending_writes);
        let needs_sync = !writes.is_empty();
        for (paxos_state, suffix) in writes {
            let entries: Vec<Entry> =
                suffix.iter().flat_map(|(_, entries)| entries).map(to_sim_entry).collect();
            let first_index = suffix.map(|(offset, _)| offset as Index + 1);
            self.first_changed_index = self.first_changed_index.into_iter().chain(first_index).min();
            effects.keep(&paxos_state.to_bytes());
            let hard_state =
                HardState { term: paxos_state.promised_ballot.map_or(0, ballot_to_term), vote: None };
            effects.write(Some(hard_state), first_index.map(|first_index| (first_index, entries.as_slice())));
        }
        if needs_sync {
            effects.sync();
        }
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        for message in messages {
            effects.send(to_sim_id(message.get_receiver()), &Some(message));
        }
        self.apply_decided(effects);
    }

    fn apply_decided(&mut self, effects: &mut Effects<'_, Self>) {
        let is_leader = self.look().role == Role::Leader;
        while self.last_applied < self.paxos.get_decided_idx() {
            self.last_applied += 1;
            let Entry { term: accepted_term, command } = self.entry(self.last_applied as Index);
            effects.apply(self.last_applied as Index, command);
            let should_reply = is_leader && accepted_term == ballot_to_term(self.paxos.get_promise());
            if let Some(command) = command
                && should_reply
                && self.waiting_requests.remove(&command.word())
            {
                effects.reply(command, self.last_applied as Index);
            }
        }
    }
}

fn to_sim_entry(proposal: &Proposal) -> Entry {
    Entry { term: proposal.term, command: proposal.command }
}

/// Encodes a ballot as a term: the ballot number in the high bits, and the ID of the ballot's
/// owner in the low six bits.
fn ballot_to_term(ballot: Ballot) -> Term {
    u64::from(ballot.n) << 6 | ballot.pid
}

/// Converts a node ID to the crate's numbering, which starts at 1.
fn to_paxos_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn to_sim_id(id: u64) -> NodeId {
    NodeId(id as u8 - 1)
}
