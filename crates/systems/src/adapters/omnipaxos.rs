//! Adapter for the crate omnipaxos: Sequence Paxos with a ballot leader election.
//!
//! A ballot stands for a term, and AcceptSync for AppendEntries. The crate's durable state has two ballots
//! and the decided index. They are kept beside the log, in the same records.
//!
//! The crate needs connections that keep order, and wants to hear when one is back. So run it with
//! `--set network.in_order=true`. On other networks it violates properties that it never promised there.
//!
//! A Paxos leader decides entries of earlier ballots, which Raft forbids. So the system waives
//! [`Property::CommittedByTheRule`].

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::messages::Message;
use omnipaxos::messages::ballot_leader_election::HeartbeatMsg;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::storage::{Entry as TheirEntry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos::{ClusterConfig, OmniPaxos, OmniPaxosConfig, ServerConfig};
use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Timer};

/// The system omnipaxos. It has no options and takes no snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Omnipaxos;

impl System for Omnipaxos {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        match choice.options.keys().chain(&choice.bug).next() {
            Some(name) => Err(Unsupported(format!("omnipaxos has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn waives() -> &'static [Property] {
        &[Property::CommittedByTheRule]
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let nodes = (0..boot.voters).map(|node| theirs(NodeId(node))).collect();
        let cluster_config = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let server_config = ServerConfig {
            pid: theirs(boot.node),
            election_tick_timeout: (boot.election_timeout.0 / boot.heartbeat).max(1),
            resend_message_tick_timeout: 2 * boot.election_timeout.1 / boot.heartbeat,
            flush_batch_tick_timeout: 1,
            ..ServerConfig::default()
        };
        let log = boot.log.iter().map(|entry| Proposal { command: entry.command, term: entry.term });
        let state = State { ballots: Ballots::read(effects.kept()), log: log.collect(), records: Vec::new() };
        let disk = Disk(Rc::new(RefCell::new(state)));
        let paxos = OmniPaxosConfig { cluster_config, server_config }.build(disk.clone());
        effects.set_interval_timer(1_000 + boot.luck % boot.heartbeat);
        let mut server = Server {
            id: boot.node,
            paxos: paxos.expect("the configuration is valid"),
            disk,
            tick: boot.heartbeat,
            applied: 0,
            changed_from: None,
        };
        server.carry_out(effects);
        server
    }
}

/// The durable state besides the log.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Ballots {
    promise: Option<Ballot>,
    accepted: Option<Ballot>,
    decided: usize,
}

impl Ballots {
    /// The state as five numbers: two for each ballot, and the decided index. The configuration and the priority of a
    /// ballot never change here.
    fn bytes(&self) -> Vec<u8> {
        let ballot =
            |ballot: Option<Ballot>| ballot.map_or([0, 0], |ballot| [u64::from(ballot.n), ballot.pid]);
        let numbers = [ballot(self.promise), ballot(self.accepted)].concat();
        numbers.into_iter().chain([self.decided as u64]).flat_map(u64::to_le_bytes).collect()
    }

    fn read(bytes: &[u8]) -> Self {
        let number = |place: usize| {
            let bytes = bytes.get(8 * place..8 * place + 8).unwrap_or(&[0; 8]);
            u64::from_le_bytes(bytes.try_into().expect("it has eight bytes"))
        };
        let ballot = |place| {
            let (n, pid) = (number(place) as u32, number(place + 1));
            (pid > 0).then(|| Ballot::with(1, n, 0, pid))
        };
        Self { promise: ballot(0), accepted: ballot(2), decided: number(4) as usize }
    }
}

/// A command, and the ballot in which it was first accepted, as a term.
#[derive(Clone, Copy, Debug)]
pub struct Proposal {
    command: Option<Command>,
    term: Term,
}

impl TheirEntry for Proposal {
    type Snapshot = NoSnapshot;
}

/// A record that the crate writes in one piece: its ballots, and the entries that replace the log from an index on.
type Record = (Ballots, Option<(usize, Vec<Proposal>)>);

#[derive(Debug)]
struct State {
    ballots: Ballots,
    log: Vec<Proposal>,
    /// The records that are still to be written.
    records: Vec<Record>,
}

impl State {
    /// Adds entries at the end of the log. A node that appends does so in the ballot that it has promised.
    fn append(&mut self, entries: impl IntoIterator<Item = Proposal>) -> usize {
        let (from, term) = (self.log.len(), self.ballots.promise.map_or(0, term));
        self.log.extend(entries.into_iter().map(|entry| Proposal { term, ..entry }));
        from
    }
}

/// The storage of a node, in memory. It notes what was written.
#[derive(Clone, Debug)]
struct Disk(Rc<RefCell<State>>);

impl Storage<Proposal> for Disk {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Proposal>>) -> StorageResult<()> {
        let state = &mut *self.0.borrow_mut();
        let before = (state.ballots, state.log.len());
        let mut changed: Option<usize> = None;
        for operation in operations {
            let from = match operation {
                StorageOp::AppendEntry(entry) => state.append([entry]),
                StorageOp::AppendEntries(entries) => state.append(entries),
                StorageOp::AppendOnPrefix(from, entries) => {
                    state.log.truncate(from);
                    state.log.extend(entries);
                    from
                }
                StorageOp::SetPromise(ballot) => {
                    state.ballots.promise = Some(ballot);
                    continue;
                }
                StorageOp::SetAcceptedRound(ballot) => {
                    state.ballots.accepted = Some(ballot);
                    continue;
                }
                StorageOp::SetDecidedIndex(index) => {
                    state.ballots.decided = index;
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
            changed = Some(changed.map_or(from, |lowest| lowest.min(from)));
        }
        let suffix = changed.map(|from| (from, state.log[from..].to_vec()));
        // With every tick the crate appends what it has gathered, which is often nothing.
        let adds = suffix.as_ref().is_some_and(|(_, entries)| !entries.is_empty());
        if adds || (state.ballots, state.log.len()) != before {
            state.records.push((state.ballots, suffix));
        }
        Ok(())
    }

    fn append_entry(&mut self, entry: Proposal) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendEntry(entry)])
    }

    fn append_entries(&mut self, entries: Vec<Proposal>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendEntries(entries)])
    }

    fn append_on_prefix(&mut self, from: usize, entries: Vec<Proposal>) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::AppendOnPrefix(from, entries)])
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetPromise(ballot)])
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetDecidedIndex(index)])
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.0.borrow().ballots.decided)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write_atomically(vec![StorageOp::SetAcceptedRound(ballot)])
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.0.borrow().ballots.accepted)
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
        Ok(self.0.borrow().ballots.promise)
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
    paxos: OmniPaxos<Proposal, Disk>,
    disk: Disk,
    tick: Nanos,
    applied: usize,
    changed_from: Option<Index>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("id", &self.id).finish_non_exhaustive()
    }
}

/// A message of omnipaxos. `None` only in memory that is not in use.
pub type Wire = Option<Message<Proposal>>;

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(Timer::Interval) => {
                effects.set_interval_timer(self.tick);
                self.paxos.tick();
            }
            Event::Timer(Timer::Election) => self.paxos.try_become_leader(),
            Event::Message { message: Some(message), .. } => self.paxos.handle_incoming(message.clone()),
            Event::Request { command, .. } => match self.paxos.get_current_leader() {
                Some((leader, _)) if leader == theirs(self.id) => {
                    let proposal = Proposal { command: Some(command), term: 0 };
                    self.paxos.append(proposal).expect("the cluster never changes");
                }
                leader => effects.refuse(command, NotLeader { hint: leader.map(|(leader, _)| ours(leader)) }),
            },
            Event::DiskFailed => return effects.halt(),
            Event::Message { message: None, .. } | Event::Durable(_) => {}
        }
        self.carry_out(effects);
    }

    fn reconnected(&mut self, peer: NodeId, effects: &mut Effects<'_, Self>) {
        self.paxos.reconnected(theirs(peer));
        self.carry_out(effects);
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
        let of = |ballot| MessageInfo { term: term(ballot), ..MessageInfo::default() };
        match &message.msg {
            PaxosMsg::Prepare(call) => of(call.n),
            PaxosMsg::Promise(reply) => of(reply.n),
            PaxosMsg::NotAccepted(reply) => of(reply.n),
            PaxosMsg::AcceptDecide(call) => of(call.n),
            PaxosMsg::Decide(call) => of(call.n),
            PaxosMsg::AcceptSync(call) => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(call.decided_idx as Index),
                prev_log_index: call.log_sync.sync_idx as Index,
                entries: call.log_sync.suffix.len() as u32,
                ..of(call.n)
            },
            PaxosMsg::Accepted(reply) => MessageInfo {
                kind: Kind::AppendEntriesReply,
                granted: Some(true),
                acknowledged: Some(reply.accepted_idx as Index),
                ..of(reply.n)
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
            Some((leader, true)) if leader == theirs(self.id) => Role::Leader,
            Some((leader, false)) if leader == theirs(self.id) => Role::Candidate,
            _ => Role::Follower,
        };
        Observation {
            role,
            term: term(self.paxos.get_promise()),
            commit_index: self.paxos.get_decided_idx() as Index,
            last_applied: self.applied as Index,
            last_index: self.disk.0.borrow().log.len() as Index,
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let Proposal { command, term } = self.disk.0.borrow().log[index as usize - 1];
        Entry { term, command }
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }
}

impl Server {
    /// Writes what the crate has stored, then sends its messages, then applies what is decided.
    fn carry_out(&mut self, effects: &mut Effects<'_, Self>) {
        let records = std::mem::take(&mut self.disk.0.borrow_mut().records);
        let writes = !records.is_empty();
        for (ballots, suffix) in records {
            let entries: Vec<Entry> = suffix.iter().flat_map(|(_, entries)| entries).map(entry).collect();
            let from = suffix.map(|(from, _)| from as Index + 1);
            self.changed_from = self.changed_from.into_iter().chain(from).min();
            effects.keep(&ballots.bytes());
            let hard_state = HardState { term: ballots.promise.map_or(0, term), vote: None };
            effects.write(Some(hard_state), from.map(|from| (from, entries.as_slice())));
        }
        if writes {
            effects.sync();
        }
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        for message in messages {
            effects.send(ours(message.get_receiver()), &Some(message));
        }
        self.apply(effects);
    }

    fn apply(&mut self, effects: &mut Effects<'_, Self>) {
        let leads = self.look().role == Role::Leader;
        while self.applied < self.paxos.get_decided_idx() {
            self.applied += 1;
            let Entry { term: accepted, command } = self.entry(self.applied as Index);
            effects.apply(self.applied as Index, command);
            let mine = leads && accepted == term(self.paxos.get_promise());
            if let Some(command) = command.filter(|_| mine) {
                effects.reply(command, self.applied as Index);
            }
        }
    }
}

fn entry(proposal: &Proposal) -> Entry {
    Entry { term: proposal.term, command: proposal.command }
}

/// A ballot as a term: its number, and the node that it belongs to in the lowest bits.
fn term(ballot: Ballot) -> Term {
    u64::from(ballot.n) << 6 | ballot.pid
}

/// The crate counts nodes from 1.
fn theirs(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn ours(id: u64) -> NodeId {
    NodeId(id as u8 - 1)
}
