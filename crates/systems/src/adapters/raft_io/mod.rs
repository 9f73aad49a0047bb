//! Adapter for the crate raft-io: one event in, a list of actions out, and a log behind a trait.
//!
//! The interval timer is the tick, a fifth of a heartbeat. The crate changes its log while it handles an event. `Disk`
//! notes these changes, and the adapter writes them in the same order, before it carries out the actions. So nothing is
//! sent before the crate has synced what it relies on.
//!
//! PreVote, ReadIndex, snapshots and changes of the members are the crate's own. If the members cannot change, the world's
//! disk does not keep the entries that contain them: all nodes are members.

mod members;

use raft_io::{
    Action, Event as TheirEvent, HardState as TheirHardState, LogEntry, MemoryLog, Message, RaftConfig,
    RaftLog, RaftNode, Role as TheirRole, Snapshot as TheirSnapshot,
};
use std::cell::RefCell;
use std::fmt;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{MEMBERS, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Snapshot, StateName, Timer};

/// The number of ticks between two heartbeats.
const TICKS_PER_HEARTBEAT: u64 = 5;

/// The system raft-io.
#[derive(Clone, Copy, Debug)]
pub struct RaftIo {
    /// The number of entries at which a snapshot replaces them; 0 for never.
    snapshot_every: usize,
    /// The largest number of entries in a message.
    max_batch: usize,
    /// Whether reads use ReadIndex. Otherwise they go through the log.
    read_index: bool,
    /// How many members the cluster begins with, if it can change them; otherwise 0.
    members: u8,
}

impl System for RaftIo {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        let mut system = Self { snapshot_every: 0, max_batch: 64, read_index: true, members: 0 };
        for (name, value) in &choice.options {
            match name.as_str() {
                "snapshot_every" => system.snapshot_every = *value as usize,
                "max_batch" => system.max_batch = *value as usize,
                "read_index" => system.read_index = *value != 0,
                MEMBERS => system.members = u8::try_from(*value).unwrap_or(u8::MAX),
                // The crate has no other changes, and asks for pre-votes in any case.
                "single_changes" | "pre_vote" => {}
                _ => return Err(Unsupported(format!("raft-io has no option `{name}`"))),
            }
        }
        match &choice.bug {
            Some(bug) => Err(Unsupported(format!("raft-io has no bug `{bug}` to plant"))),
            None => Ok(system),
        }
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let changes = self.members > 0;
        let founders = if changes { self.members } else { boot.voters };
        let voters: Vec<u64> = (0..founders).map(|node| theirs(NodeId(node))).collect();
        let tick = boot.heartbeat / TICKS_PER_HEARTBEAT;
        let ticks = |time: Nanos| (time / tick) as u32;
        let config = RaftConfig::new(theirs(boot.node), voters.clone())
            .with_election_timeout(ticks(boot.election_timeout.0), ticks(boot.election_timeout.1))
            .with_heartbeat_interval(TICKS_PER_HEARTBEAT as u32)
            .with_snapshot_threshold(self.snapshot_every)
            .with_max_batch(self.max_batch)
            .with_seed(boot.luck);
        if boot.snapshot.last_index > 0 {
            effects.restore(boot.snapshot);
        }
        effects.set_interval_timer(1 + boot.luck % tick);
        let mut kept = voters.clone();
        if changes && boot.snapshot.last_index > 0 {
            kept = ids_in(effects.attached(boot.snapshot.state));
        }
        let stranger = (boot.node.0 >= founders).then_some(voters);
        let log = log(&boot, &kept);
        Server {
            raft: RaftNode::with_log(config, Disk { log, changes: RefCell::default(), stranger }),
            tick,
            applied: boot.snapshot.last_index,
            changed_from: None,
            read_index: self.read_index,
            changes,
            wanted: None,
        }
    }

    fn abilities(&self) -> &'static [Ability] {
        if self.members > 0 { &[Ability::Members] } else { &[] }
    }
}

/// The members that are attached to the state of a snapshot.
fn ids_in(bytes: &[u8]) -> Vec<u64> {
    bytes.chunks_exact(8).map(|id| id.iter().rev().fold(0, |id, byte| id << 8 | u64::from(*byte))).collect()
}

/// The log that a node finds on its disk, for the crate.
fn log(boot: &StartState<'_>, voters: &[u64]) -> MemoryLog {
    const NEVER: &str = "a log in memory does not fail";
    let mut log = MemoryLog::new();
    let HardState { term, vote } = boot.hard_state;
    log.set_hard_state(TheirHardState { term, voted_for: vote.map(theirs) }).expect(NEVER);
    let Snapshot { last_index, last_term, state } = boot.snapshot;
    if last_index > 0 {
        let data = state.0.to_le_bytes().to_vec();
        let snapshot = TheirSnapshot::with_config(last_index, last_term, voters.to_vec(), data);
        log.apply_snapshot(&snapshot).expect(NEVER);
    }
    let entry = |(index, entry): (Index, &Entry)| match entry.command {
        Some(command) => members::entry(index, entry)
            .unwrap_or_else(|| LogEntry::new(entry.term, index, command.word().to_le_bytes().to_vec())),
        None => LogEntry::config(entry.term, index, voters),
    };
    let entries: Vec<LogEntry> = (last_index + 1..).zip(boot.log).map(entry).collect();
    log.append(&entries).expect(NEVER);
    log
}

/// A change that the crate made to its log.
enum Change {
    HardState(HardState),
    /// These entries replace the log from an index on.
    Suffix(Index, Vec<LogEntry>),
    /// A snapshot, the members in it, and whether the entries after it stay.
    Snapshot(Snapshot, Vec<u64>, bool),
    Sync,
}

/// A log in memory that notes how it changes.
struct Disk {
    log: MemoryLog,
    changes: RefCell<Vec<Change>>,
    /// The members that the cluster began with, if this server is not one of them.
    stranger: Option<Vec<u64>>,
}

impl RaftLog for Disk {
    fn last_index(&self) -> Index {
        self.log.last_index()
    }

    fn last_term(&self) -> Term {
        self.log.last_term()
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        self.log.term_at(index)
    }

    fn entry(&self, index: Index) -> Option<LogEntry> {
        self.log.entry(index)
    }

    fn entries(&self, from: Index, to: Index) -> Vec<LogEntry> {
        self.log.entries(from, to)
    }

    fn append(&mut self, entries: &[LogEntry]) -> raft_io::Result<()> {
        self.log.append(entries)?;
        if let Some(first) = entries.first() {
            self.changes.get_mut().push(Change::Suffix(first.index, entries.to_vec()));
        }
        Ok(())
    }

    fn truncate(&mut self, from: Index) -> raft_io::Result<()> {
        self.changes.get_mut().push(Change::Suffix(from, Vec::new()));
        self.log.truncate(from)
    }

    fn hard_state(&self) -> TheirHardState {
        self.log.hard_state()
    }

    fn set_hard_state(&mut self, state: TheirHardState) -> raft_io::Result<()> {
        let TheirHardState { term, voted_for } = state;
        self.changes.get_mut().push(Change::HardState(HardState { term, vote: voted_for.map(node) }));
        self.log.set_hard_state(state)
    }

    fn sync(&mut self) -> raft_io::Result<()> {
        self.changes.get_mut().push(Change::Sync);
        Ok(())
    }

    fn snapshot_index(&self) -> Index {
        self.log.snapshot_index()
    }

    fn snapshot(&self) -> Option<TheirSnapshot> {
        let began = || Some(TheirSnapshot::with_config(0, 0, self.stranger.clone()?, Vec::new()));
        self.log.snapshot().or_else(began)
    }

    fn apply_snapshot(&mut self, snapshot: &TheirSnapshot) -> raft_io::Result<()> {
        if snapshot.index > self.log.snapshot_index() {
            let stays = self.log.term_at(snapshot.index) == Some(snapshot.term);
            let (last_index, last_term, state) = (snapshot.index, snapshot.term, name(&snapshot.data));
            let ours = Snapshot { last_index, last_term, state };
            self.changes.get_mut().push(Change::Snapshot(ours, snapshot.config.clone(), stays));
        }
        self.log.apply_snapshot(snapshot)
    }
}

/// A raft-io node.
pub struct Server {
    raft: RaftNode<Disk>,
    tick: Nanos,
    /// The last index that the state machine has. The crate counts ahead of the actions that are still to be done.
    applied: Index,
    changed_from: Option<Index>,
    read_index: bool,
    /// Whether the members of the cluster can change.
    changes: bool,
    /// The members that an administrator waits for.
    wanted: Option<Membership>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("id", &self.raft.id()).finish_non_exhaustive()
    }
}

/// A message of raft-io. `None` only in memory that is not in use.
pub type Wire = Option<Message>;

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(Timer::Interval) => {
                effects.set_interval_timer(self.tick);
                self.step(TheirEvent::Tick, effects);
            }
            // A scenario lets the election timer run out. The crate has none to set, so it gets ticks until it acts. A node
            // that does not vote never does.
            Event::Timer(Timer::Election) => {
                let votes = self.raft.members().contains(&self.raft.id());
                while votes && !self.raft.is_leader() && !self.step(TheirEvent::Tick, effects) {}
            }
            Event::Message { message: Some(message), .. } => {
                self.step(TheirEvent::Message(message.clone()), effects);
            }
            Event::Request { command, read_only } => {
                let asked = match read_only && self.read_index {
                    true => TheirEvent::Read { id: command.word() },
                    false => TheirEvent::Propose(command.word().to_le_bytes().to_vec()),
                };
                match self.raft.step(asked) {
                    Ok(actions) => _ = self.carry_out(actions, effects),
                    Err(raft_io::Error::NotLeader { leader }) => {
                        effects.refuse(command, NotLeader { hint: leader.map(node) });
                    }
                    Err(error) => panic!("raft-io failed a request: {error}"),
                }
            }
            Event::DiskFailed => effects.halt(),
            Event::Message { message: None, .. } | Event::Durable(_) => {}
        }
        self.tell_members(effects);
    }

    fn change_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        self.want(wanted, effects);
    }

    fn called(message: &Wire) -> Option<&'static str> {
        match message.as_ref()? {
            Message::PreVote(_) => Some("PreVote"),
            Message::PreVoteReply(_) => Some("PreVoteReply"),
            Message::TimeoutNow(_) => Some("TimeoutNow"),
            Message::ReadProbe(_) => Some("ReadProbe"),
            Message::ReadProbeReply(_) => Some("ReadProbeReply"),
            Message::RequestVote(_)
            | Message::RequestVoteReply(_)
            | Message::AppendEntries(_)
            | Message::AppendEntriesReply(_)
            | Message::InstallSnapshot(_)
            | Message::InstallSnapshotReply(_)
            | _ => None,
        }
    }

    fn describe(message: &Wire) -> MessageInfo {
        let Some(message) = message else { return MessageInfo::default() };
        let brief = MessageInfo { term: message.term(), ..MessageInfo::default() };
        match message {
            Message::RequestVote(_) => MessageInfo { kind: Kind::RequestVote, ..brief },
            Message::RequestVoteReply(reply) => {
                MessageInfo { kind: Kind::RequestVoteReply, granted: Some(reply.vote_granted), ..brief }
            }
            Message::AppendEntries(call) => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(call.leader_commit),
                prev_log_index: call.prev_log_index,
                entries: call.entries.len() as u32,
                ..brief
            },
            Message::AppendEntriesReply(reply) => acknowledgement(brief, reply.success, reply.match_index),
            Message::InstallSnapshot(call) => {
                MessageInfo { kind: Kind::InstallSnapshot, prev_log_index: call.snapshot.index, ..brief }
            }
            Message::InstallSnapshotReply(reply) => {
                acknowledgement(brief, reply.last_index > 0, reply.last_index)
            }
            // The term that the sender would have if it stood for election. It has not adopted it.
            Message::PreVote(call) => MessageInfo { term: call.term - 1, ..brief },
            Message::PreVoteReply(_)
            | Message::TimeoutNow(_)
            | Message::ReadProbe(_)
            | Message::ReadProbeReply(_)
            | _ => brief,
        }
    }
}

fn acknowledgement(brief: MessageInfo, granted: bool, index: Index) -> MessageInfo {
    let acknowledged = granted.then_some(index);
    MessageInfo { kind: Kind::AppendEntriesReply, granted: Some(granted), acknowledged, ..brief }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let role = match self.raft.role() {
            TheirRole::Follower => Role::Follower,
            TheirRole::Candidate => Role::Candidate,
            TheirRole::Leader => Role::Leader,
        };
        Observation {
            role,
            term: self.raft.term(),
            commit_index: self.raft.commit_index(),
            last_applied: self.applied,
            last_index: self.raft.log().last_index(),
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.ours(&self.raft.log().entry(index).expect("the entry is in the log"))
    }

    fn snapshot(&self) -> (Index, Term) {
        let index = self.raft.log().snapshot_index();
        (index, self.raft.log().term_at(index).unwrap_or(0))
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }

    fn membership(&self) -> Option<Membership> {
        self.changes.then(|| self.members())
    }
}

impl Server {
    /// Lets the crate handle an event. Returns true if it asks for any action.
    fn step(&mut self, event: TheirEvent, effects: &mut Effects<'_, Self>) -> bool {
        let actions = self.raft.step(event).expect("only requests fail");
        self.carry_out(actions, effects)
    }

    fn carry_out(&mut self, actions: Vec<Action>, effects: &mut Effects<'_, Self>) -> bool {
        self.persist(effects);
        let any = !actions.is_empty();
        for action in actions {
            match action {
                Action::Send { to, message } => effects.send(node(to), &Some(message)),
                Action::Apply { index, term, command } => {
                    self.apply_members(index - 1, effects);
                    let command = self::command(&command);
                    effects.apply(index, command);
                    self.applied = index;
                    let mine = self.raft.is_leader() && term == self.raft.term();
                    if let Some(command) = command.filter(|_| mine) {
                        effects.reply(command, index);
                    }
                }
                Action::Snapshot { index, .. } => {
                    self.apply_members(index, effects);
                    let data = effects.capture().0.to_le_bytes().to_vec();
                    self.step(TheirEvent::Snapshot { index, data }, effects);
                }
                Action::RestoreSnapshot { index, term, data } => {
                    effects.restore(Snapshot { last_index: index, last_term: term, state: name(&data) });
                    self.applied = index;
                }
                Action::ReadReady { id, index } => {
                    self.apply_members(index, effects);
                    effects.answer(Command::from_word(id).expect("it was a command's"));
                }
                Action::MembershipChanged { .. } | _ => {}
            }
        }
        self.apply_members(self.raft.last_applied(), effects);
        any
    }

    /// Applies the entries up to an index that contain members. The crate has no action for them.
    fn apply_members(&mut self, index: Index, effects: &mut Effects<'_, Self>) {
        while self.applied < index {
            self.applied += 1;
            effects.apply(self.applied, None);
        }
    }

    /// Does to the world's disk what the crate did to its log.
    fn persist(&mut self, effects: &mut Effects<'_, Self>) {
        for change in self.raft.log().changes.take() {
            match change {
                Change::HardState(state) => effects.write(Some(state), None),
                Change::Suffix(from, entries) => {
                    let entries: Vec<Entry> = entries.iter().map(|entry| self.ours(entry)).collect();
                    self.changed(from);
                    effects.write(None, Some((from, &entries)));
                }
                Change::Snapshot(snapshot, members, stays) => {
                    let next = snapshot.last_index + 1;
                    if self.changes {
                        let bytes: Vec<u8> = members.iter().flat_map(|id| id.to_le_bytes()).collect();
                        effects.attach(snapshot.state, &bytes);
                    }
                    if !stays {
                        self.changed(next);
                    }
                    effects.write_snapshot(None, snapshot, (!stays).then_some((next, &[][..])));
                }
                Change::Sync => effects.sync(),
            }
        }
    }

    /// An entry as the world's disk holds it.
    fn ours(&self, entry: &LogEntry) -> Entry {
        let command = match entry.members() {
            None => command(&entry.command),
            Some(_) => members::command_in(entry).filter(|_| self.changes),
        };
        Entry { term: entry.term, command }
    }

    fn changed(&mut self, from: Index) {
        self.changed_from = Some(self.changed_from.map_or(from, |lowest| lowest.min(from)));
    }
}

/// The crate counts nodes from 1.
fn theirs(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn node(id: u64) -> NodeId {
    NodeId(id as u8 - 1)
}

fn command(data: &[u8]) -> Option<Command> {
    Command::from_word(u64::from_le_bytes(data.try_into().ok()?))
}

/// The name of a state, as the data of a snapshot.
fn name(data: &[u8]) -> StateName {
    StateName(u64::from_le_bytes(data.try_into().expect("a snapshot contains a name")))
}
