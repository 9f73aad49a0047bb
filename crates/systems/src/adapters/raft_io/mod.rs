//! Adapter for the crate raft-io, which takes one event, returns a list of actions, and accesses its
//! log through a trait.
//!
//! The interval timer drives the tick, five times per heartbeat interval. The crate modifies its log
//! while it handles an event. `RecordingLog` records these changes, and the adapter writes them in order
//! before it executes the actions, so no message is sent before the state it relies on is durable.
//!
//! The crate implements PreVote, ReadIndex, snapshots and membership changes. With membership changes
//! disabled, all nodes are members and configurations are not stored on the simulated disk.

mod members;

use raft_io::{
    Action, Event as LibraryEvent, HardState as LibraryHardState, LogEntry, MemoryLog, Message, RaftConfig,
    RaftLog, RaftNode, Role as LibraryRole, Snapshot as LibrarySnapshot,
};
use std::cell::RefCell;
use std::fmt;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig};
use whitewater_sim::contract_types::{HardState, NotLeader, Snapshot, StateName, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

/// The number of ticks between two heartbeats.
const TICKS_PER_HEARTBEAT: u64 = 5;

/// The raft-io system.
#[derive(Clone, Copy, Debug)]
pub struct RaftIo {
    /// Number of entries between snapshots; 0 disables snapshots.
    snapshot_every: usize,
    /// Maximum number of entries per message.
    max_entries_per_message: usize,
    /// Whether reads use ReadIndex. Otherwise they go through the log.
    uses_read_index: bool,
    /// The initial number of voters if membership changes are enabled; otherwise 0.
    initial_voter_count: u8,
}

impl System for RaftIo {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let mut system = Self {
            snapshot_every: 0,
            max_entries_per_message: 64,
            uses_read_index: true,
            initial_voter_count: 0,
        };
        for (name, value) in &config.options {
            match name.as_str() {
                "snapshot_every" => system.snapshot_every = *value as usize,
                "max_batch" => system.max_entries_per_message = *value as usize,
                "read_index" => system.uses_read_index = *value != 0,
                MEMBERS_OPTION => system.initial_voter_count = u8::try_from(*value).unwrap_or(u8::MAX),
                // The crate always uses single-server changes and PreVote.
                "single_changes" | "pre_vote" => {}
                _ => return Err(Unsupported(format!("raft-io has no option `{name}`"))),
            }
        }
        match &config.bug {
            Some(bug) => Err(Unsupported(format!("raft-io has no bug `{bug}` to plant"))),
            None => Ok(system),
        }
    }

    fn untested() -> Vec<&'static str> {
        vec!["errors of the log", "late applying"]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let has_dynamic_membership = self.initial_voter_count > 0;
        let voter_count = if has_dynamic_membership { self.initial_voter_count } else { start_state.voters };
        let voters: Vec<u64> = (0..voter_count).map(|node| to_raft_id(NodeId(node))).collect();
        let tick_interval = start_state.heartbeat / TICKS_PER_HEARTBEAT;
        let to_ticks = |time: Nanos| (time / tick_interval) as u32;
        let config = RaftConfig::new(to_raft_id(start_state.node), voters.clone())
            .with_election_timeout(
                to_ticks(start_state.election_timeout.0),
                to_ticks(start_state.election_timeout.1),
            )
            .with_heartbeat_interval(TICKS_PER_HEARTBEAT as u32)
            .with_snapshot_threshold(self.snapshot_every)
            .with_max_batch(self.max_entries_per_message)
            .with_seed(start_state.luck);
        if start_state.snapshot.last_index > 0 {
            effects.restore(start_state.snapshot);
        }
        effects.set_interval_timer(1 + start_state.luck % tick_interval);
        let mut snapshot_voters = voters.clone();
        if has_dynamic_membership && start_state.snapshot.last_index > 0 {
            snapshot_voters = decode_member_ids(effects.attached(start_state.snapshot.state));
        }
        let bootstrap_voters = (start_state.node.0 >= voter_count).then_some(voters);
        let log = recover_log(&start_state, &snapshot_voters);
        Server {
            raft: RaftNode::with_log(
                config,
                RecordingLog { log, pending_changes: RefCell::default(), bootstrap_voters },
            ),
            tick_interval,
            last_applied: start_state.snapshot.last_index,
            first_changed_index: None,
            uses_read_index: self.uses_read_index,
            has_dynamic_membership,
            pending_membership: None,
        }
    }

    fn abilities(&self) -> &'static [Ability] {
        if self.initial_voter_count > 0 { &[Ability::Members] } else { &[] }
    }
}

/// Decodes the member IDs that the adapter stores with a snapshot.
fn decode_member_ids(bytes: &[u8]) -> Vec<u64> {
    bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect()
}

/// Rebuilds the crate's in-memory log from the simulated disk.
fn recover_log(start_state: &StartState<'_>, voters: &[u64]) -> MemoryLog {
    const MEMORY_LOG_NEVER_FAILS: &str = "a log in memory does not fail";
    let mut log = MemoryLog::new();
    let HardState { term, vote } = start_state.hard_state;
    log.set_hard_state(LibraryHardState { term, voted_for: vote.map(to_raft_id) })
        .expect(MEMORY_LOG_NEVER_FAILS);
    let Snapshot { last_index, last_term, state } = start_state.snapshot;
    if last_index > 0 {
        let data = state.0.to_le_bytes().to_vec();
        let snapshot = LibrarySnapshot::with_config(last_index, last_term, voters.to_vec(), data);
        log.apply_snapshot(&snapshot).expect(MEMORY_LOG_NEVER_FAILS);
    }
    let to_log_entry = |(index, entry): (Index, &Entry)| match entry.command {
        Some(command) => members::to_config_entry(index, entry)
            .unwrap_or_else(|| LogEntry::new(entry.term, index, command.word().to_le_bytes().to_vec())),
        None => LogEntry::config(entry.term, index, voters),
    };
    let entries: Vec<LogEntry> = (last_index + 1..).zip(start_state.log).map(to_log_entry).collect();
    log.append(&entries).expect(MEMORY_LOG_NEVER_FAILS);
    log
}

/// A change that the crate made to its log.
enum LogChange {
    HardState(HardState),
    /// `(first index, entries)`: replaces the log from the first index on with the entries.
    Suffix(Index, Vec<LogEntry>),
    /// A snapshot, the member IDs in its configuration, and whether later log entries are kept.
    Snapshot(Snapshot, Vec<u64>, bool),
    Sync,
}

/// An in-memory log that queues every change, for the adapter to copy to the simulated disk.
struct RecordingLog {
    log: MemoryLog,
    pending_changes: RefCell<Vec<LogChange>>,
    /// The cluster's initial voters. `Some` only on a node that starts outside the cluster.
    bootstrap_voters: Option<Vec<u64>>,
}

impl RaftLog for RecordingLog {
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
        if let Some(first_entry) = entries.first() {
            self.pending_changes.get_mut().push(LogChange::Suffix(first_entry.index, entries.to_vec()));
        }
        Ok(())
    }

    fn truncate(&mut self, first_index: Index) -> raft_io::Result<()> {
        self.pending_changes.get_mut().push(LogChange::Suffix(first_index, Vec::new()));
        self.log.truncate(first_index)
    }

    fn hard_state(&self) -> LibraryHardState {
        self.log.hard_state()
    }

    fn set_hard_state(&mut self, state: LibraryHardState) -> raft_io::Result<()> {
        let LibraryHardState { term, voted_for } = state;
        self.pending_changes
            .get_mut()
            .push(LogChange::HardState(HardState { term, vote: voted_for.map(to_sim_id) }));
        self.log.set_hard_state(state)
    }

    fn sync(&mut self) -> raft_io::Result<()> {
        self.pending_changes.get_mut().push(LogChange::Sync);
        Ok(())
    }

    fn snapshot_index(&self) -> Index {
        self.log.snapshot_index()
    }

    fn snapshot(&self) -> Option<LibrarySnapshot> {
        let bootstrap_snapshot =
            || Some(LibrarySnapshot::with_config(0, 0, self.bootstrap_voters.clone()?, Vec::new()));
        self.log.snapshot().or_else(bootstrap_snapshot)
    }

    fn apply_snapshot(&mut self, snapshot: &LibrarySnapshot) -> raft_io::Result<()> {
        if snapshot.index > self.log.snapshot_index() {
            let keeps_log_suffix = self.log.term_at(snapshot.index) == Some(snapshot.term);
            let (last_index, last_term, state) =
                (snapshot.index, snapshot.term, decode_state_id(&snapshot.data));
            let sim_snapshot = Snapshot { last_index, last_term, state };
            self.pending_changes.get_mut().push(LogChange::Snapshot(
                sim_snapshot,
                snapshot.config.clone(),
                keeps_log_suffix,
            ));
        }
        self.log.apply_snapshot(snapshot)
    }
}

/// A raft-io node.
pub struct Server {
    raft: RaftNode<RecordingLog>,
    tick_interval: Nanos,
    /// The last index applied to the state machine. raft-io's own `last_applied` can be higher,
    /// because it includes apply actions that the adapter has not executed yet.
    last_applied: Index,
    first_changed_index: Option<Index>,
    uses_read_index: bool,
    /// Whether membership changes are enabled.
    has_dynamic_membership: bool,
    /// The target configuration of the membership change in progress, if there is one.
    pending_membership: Option<Membership>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("id", &self.raft.id()).finish_non_exhaustive()
    }
}

/// A raft-io message. `None` is the default value for the simulator's unused message buffers.
pub type Wire = Option<Message>;

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(Timer::Interval) => {
                effects.set_interval_timer(self.tick_interval);
                self.step(LibraryEvent::Tick, effects);
            }
            // A scenario forces an election timeout. The crate has no timer to expire, so tick the
            // node until it emits an action. A non-voter never starts an election, so it is skipped.
            Event::Timer(Timer::Election) => {
                let is_voter = self.raft.members().contains(&self.raft.id());
                while is_voter && !self.raft.is_leader() && !self.step(LibraryEvent::Tick, effects) {}
            }
            Event::Message { message: Some(message), .. } => {
                self.step(LibraryEvent::Message(message.clone()), effects);
            }
            Event::Request { command, read_only } => {
                let request = match read_only && self.uses_read_index {
                    true => LibraryEvent::Read { id: command.word() },
                    false => LibraryEvent::Propose(command.word().to_le_bytes().to_vec()),
                };
                match self.raft.step(request) {
                    Ok(actions) => _ = self.process_actions(actions, effects),
                    Err(raft_io::Error::NotLeader { leader }) => {
                        effects.refuse(command, NotLeader { hint: leader.map(to_sim_id) });
                    }
                    Err(error) => panic!("raft-io failed a request: {error}"),
                }
            }
            Event::DiskFailed => effects.halt(),
            Event::Message { message: None, .. } | Event::Durable(_) => {}
        }
        self.report_membership_change(effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        self.propose_membership(target, effects);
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
        let base_info = MessageInfo { term: message.term(), ..MessageInfo::default() };
        match message {
            Message::RequestVote(_) => MessageInfo { kind: Kind::RequestVote, ..base_info },
            Message::RequestVoteReply(reply) => {
                MessageInfo { kind: Kind::RequestVoteReply, granted: Some(reply.vote_granted), ..base_info }
            }
            Message::AppendEntries(request) => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(request.leader_commit),
                prev_log_index: request.prev_log_index,
                entries: request.entries.len() as u32,
                ..base_info
            },
            Message::AppendEntriesReply(reply) => {
                append_reply_info(base_info, reply.success, reply.match_index)
            }
            Message::InstallSnapshot(request) => MessageInfo {
                kind: Kind::InstallSnapshot,
                prev_log_index: request.snapshot.index,
                ..base_info
            },
            Message::InstallSnapshotReply(reply) => {
                append_reply_info(base_info, reply.last_index > 0, reply.last_index)
            }
            // A PreVote carries the sender's current term plus one.
            Message::PreVote(request) => MessageInfo { term: request.term - 1, ..base_info },
            Message::PreVoteReply(_)
            | Message::TimeoutNow(_)
            | Message::ReadProbe(_)
            | Message::ReadProbeReply(_)
            | _ => base_info,
        }
    }
}

fn append_reply_info(base_info: MessageInfo, granted: bool, index: Index) -> MessageInfo {
    let acknowledged_index = granted.then_some(index);
    MessageInfo {
        kind: Kind::AppendEntriesReply,
        granted: Some(granted),
        acknowledged: acknowledged_index,
        ..base_info
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let role = match self.raft.role() {
            LibraryRole::Follower => Role::Follower,
            LibraryRole::Candidate => Role::Candidate,
            LibraryRole::Leader => Role::Leader,
        };
        Observation {
            role,
            term: self.raft.term(),
            commit_index: self.raft.commit_index(),
            last_applied: self.last_applied,
            last_index: self.raft.log().last_index(),
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.to_sim_entry(&self.raft.log().entry(index).expect("the entry is in the log"))
    }

    fn snapshot(&self) -> (Index, Term) {
        let index = self.raft.log().snapshot_index();
        (index, self.raft.log().term_at(index).unwrap_or(0))
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }

    fn membership(&self) -> Option<Membership> {
        self.has_dynamic_membership.then(|| self.members())
    }
}

impl Server {
    /// Passes an event to raft-io and executes the resulting actions. Returns true if there were any.
    fn step(&mut self, event: LibraryEvent, effects: &mut Effects<'_, Self>) -> bool {
        let actions = self.raft.step(event).expect("only requests fail");
        self.process_actions(actions, effects)
    }

    fn process_actions(&mut self, actions: Vec<Action>, effects: &mut Effects<'_, Self>) -> bool {
        self.persist(effects);
        let has_actions = !actions.is_empty();
        for action in actions {
            match action {
                Action::Send { to, message } => effects.send(to_sim_id(to), &Some(message)),
                Action::Apply { index, term, command } => {
                    self.apply_config_entries(index - 1, effects);
                    let command = decode_command(&command);
                    effects.apply(index, command);
                    self.last_applied = index;
                    let should_reply = self.raft.is_leader() && term == self.raft.term();
                    if let Some(command) = command.filter(|_| should_reply) {
                        effects.reply(command, index);
                    }
                }
                Action::Snapshot { index, .. } => {
                    self.apply_config_entries(index, effects);
                    let data = effects.capture().0.to_le_bytes().to_vec();
                    self.step(LibraryEvent::Snapshot { index, data }, effects);
                }
                Action::RestoreSnapshot { index, term, data } => {
                    effects.restore(Snapshot {
                        last_index: index,
                        last_term: term,
                        state: decode_state_id(&data),
                    });
                    self.last_applied = index;
                }
                Action::ReadReady { id, index } => {
                    self.apply_config_entries(index, effects);
                    effects.answer(Command::from_word(id).expect("it was a command's"));
                }
                Action::MembershipChanged { .. } | _ => {}
            }
        }
        self.apply_config_entries(self.raft.last_applied(), effects);
        has_actions
    }

    /// Applies the configuration entries up to `index`, for which the crate emits no action.
    fn apply_config_entries(&mut self, index: Index, effects: &mut Effects<'_, Self>) {
        while self.last_applied < index {
            self.last_applied += 1;
            effects.apply(self.last_applied, None);
        }
    }

    /// Replays the crate's log changes onto the simulated disk.
    fn persist(&mut self, effects: &mut Effects<'_, Self>) {
        for log_change in self.raft.log().pending_changes.take() {
            match log_change {
                LogChange::HardState(state) => effects.write(Some(state), None),
                LogChange::Suffix(first_index, entries) => {
                    let entries: Vec<Entry> = entries.iter().map(|entry| self.to_sim_entry(entry)).collect();
                    self.mark_log_changed(first_index);
                    effects.write(None, Some((first_index, &entries)));
                }
                LogChange::Snapshot(snapshot, members, keeps_log_suffix) => {
                    let next_index = snapshot.last_index + 1;
                    if self.has_dynamic_membership {
                        let bytes: Vec<u8> = members.iter().flat_map(|id| id.to_le_bytes()).collect();
                        effects.attach(snapshot.state, &bytes);
                    }
                    if !keeps_log_suffix {
                        self.mark_log_changed(next_index);
                    }
                    effects.write_snapshot(
                        None,
                        snapshot,
                        (!keeps_log_suffix).then_some((next_index, &[][..])),
                    );
                }
                LogChange::Sync => effects.sync(),
            }
        }
    }

    /// Converts an entry to the form stored on the simulated disk.
    fn to_sim_entry(&self, entry: &LogEntry) -> Entry {
        let command = match entry.members() {
            None => decode_command(&entry.command),
            Some(_) => members::membership_command(entry).filter(|_| self.has_dynamic_membership),
        };
        Entry { term: entry.term, command }
    }

    fn mark_log_changed(&mut self, first_index: Index) {
        self.first_changed_index =
            Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
    }
}

/// Converts a node ID to the crate's numbering, which starts at 1.
fn to_raft_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn to_sim_id(id: u64) -> NodeId {
    NodeId(id as u8 - 1)
}

fn decode_command(data: &[u8]) -> Option<Command> {
    Command::from_word(u64::from_le_bytes(data.try_into().ok()?))
}

/// Decodes a snapshot's data: the ID of a state machine copy that the simulator holds.
fn decode_state_id(data: &[u8]) -> StateName {
    StateName(u64::from_le_bytes(data.try_into().expect("a snapshot contains a name")))
}
