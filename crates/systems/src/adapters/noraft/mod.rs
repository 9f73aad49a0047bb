//! Adapter for the crate noraft.
//!
//! noraft stores only entry positions and leaves the commands to the application, so the adapter
//! stores the commands and sends them with the entries. It executes noraft's actions in order: it
//! writes and fsyncs one record with all state to persist, then sends the messages. One timer serves
//! as the election timer and, on a leader, as the heartbeat timer.
//!
//! Snapshot transfer is also left to the application. The adapter attaches the snapshot to an empty
//! AppendEntries call that carries the leader's term and whose previous position is the snapshot's
//! last entry. The reply gives the follower's last position after installing the snapshot. The
//! membership is attached to the snapshot's state.

mod members;

use noraft::{Action, ClusterConfig, Log, LogEntries, LogEntry, LogIndex, LogPosition, Message, Node};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig};
use whitewater_sim::contract_types::{HardState, NotLeader, Snapshot, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

/// Default number of applied entries between snapshots.
const DEFAULT_SNAPSHOT_EVERY: u64 = 10_000;

/// The noraft system. The `snapshot_every` option is the number of applied entries between
/// snapshots; 0 disables them.
#[derive(Clone, Copy, Debug)]
pub struct Noraft {
    snapshot_every: u64,
    /// The initial number of voters if membership changes are enabled; otherwise 0.
    initial_voter_count: u8,
}

impl System for Noraft {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        if let Some(bug) = &config.bug {
            return Err(Unsupported(format!("noraft has no bug `{bug}` to plant")));
        }
        let mut system = Self { snapshot_every: DEFAULT_SNAPSHOT_EVERY, initial_voter_count: 0 };
        for (name, value) in &config.options {
            match (name.as_str(), *value) {
                ("snapshot_every", 0) => system.snapshot_every = u64::MAX,
                ("snapshot_every", entry_count) => system.snapshot_every = entry_count,
                (MEMBERS_OPTION, count) => {
                    system.initial_voter_count = u8::try_from(count).unwrap_or(u8::MAX)
                }
                _ => {
                    return Err(Unsupported(format!(
                        "noraft has no option `{name}`; valid options: snapshot_every and members"
                    )));
                }
            }
        }
        Ok(system)
    }

    fn untested() -> Vec<&'static str> {
        vec!["several events per batch of actions", "sending before the sync", "split AppendEntries"]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let mut config = ClusterConfig::new();
        let voter_count =
            if self.initial_voter_count > 0 { self.initial_voter_count } else { start_state.voters };
        if start_state.node.0 < voter_count {
            config.voters.extend((0..voter_count).map(|node| noraft::NodeId::new(node.into())));
        }
        // Without a snapshot, `snapshot.state` is a default ID that may refer to another node's snapshot.
        let snapshot_members = Membership::from_bytes(effects.attached(start_state.snapshot.state))
            .filter(|_| start_state.snapshot.last_index > 0);
        let config = snapshot_members.map_or(config, members::to_cluster_config);
        let to_log_entry = |entry: &Entry| match entry.command {
            Some(command) => Membership::from_command(command).map_or(LogEntry::Command, |members| {
                LogEntry::ClusterConfig(members::to_cluster_config(members))
            }),
            None => LogEntry::Term(noraft::Term::new(entry.term)),
        };
        let entries = LogEntries::from_iter(
            snapshot_position(start_state.snapshot),
            start_state.log.iter().map(to_log_entry),
        );
        let node = Node::restart(
            noraft::NodeId::new(start_state.node.0.into()),
            noraft::Term::new(start_state.hard_state.term),
            start_state.hard_state.vote.map(|node| noraft::NodeId::new(node.0.into())),
            Log::new(config, entries),
        );
        let mut server = Server {
            node,
            heartbeat_interval: start_state.heartbeat,
            snapshot_every: self.snapshot_every,
            snapshot: start_state.snapshot,
            commands: start_state.log.iter().map(|entry| entry.command).collect(),
            last_applied: start_state.snapshot.last_index,
            first_changed_index: None,
            has_dynamic_membership: self.initial_voter_count > 0,
            min_election_timeout: start_state.election_timeout.0,
            leader_active_until: 0,
            pending_membership: None,
        };
        if start_state.snapshot.last_index > 0 {
            effects.restore(start_state.snapshot);
        }
        server.process_actions(&[], 0, effects);
        server
    }

    fn abilities(&self) -> &'static [Ability] {
        if self.initial_voter_count > 0 {
            &[Ability::Snapshots, Ability::Members]
        } else {
            &[Ability::Snapshots]
        }
    }
}

/// A noraft node, plus the state that noraft leaves to the application.
#[derive(Debug)]
pub struct Server {
    node: Node,
    heartbeat_interval: Nanos,
    snapshot_every: u64,
    /// The snapshot that replaced the entries before the start of noraft's log.
    snapshot: Snapshot,
    /// The command of each entry after the snapshot; `None` for an entry that noraft created itself.
    commands: Vec<Option<Command>>,
    last_applied: Index,
    first_changed_index: Option<Index>,
    /// Whether membership changes are enabled.
    has_dynamic_membership: bool,
    /// The minimum election timeout. A leader counts as active for this long after an AppendEntries.
    min_election_timeout: Nanos,
    /// Local time until which this node considers the leader active.
    leader_active_until: Nanos,
    /// The target configuration of the membership change in progress, if there is one.
    pending_membership: Option<Membership>,
}

/// A noraft message, plus the commands of its entries and an optional snapshot.
#[derive(Clone, Debug, Default)]
pub struct Wire {
    message: Option<Message>,
    commands: Vec<Option<Command>>,
    snapshot: Option<Snapshot>,
}

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(_) => {
                self.node.handle_election_timeout();
                self.process_actions(&[], 0, effects);
            }
            Event::Message { message: Wire { message: Some(message), commands, snapshot }, .. } => {
                if self.has_dynamic_membership && self.should_ignore_vote_request(message, effects.clock()) {
                    return;
                }
                self.node.handle_message(message).expect("noraft rejected a message from a peer");
                if let Some(snapshot) = snapshot.filter(|_| message.term() == self.node.current_term()) {
                    self.install_snapshot(snapshot, effects);
                }
                self.process_actions(commands, first_entry_index(message), effects);
            }
            Event::Request { command, .. } => {
                let position = self.node.propose_command();
                if position.is_invalid() {
                    let leader_hint = self.node.voted_for().filter(|&node| node != self.node.id());
                    effects.refuse(command, NotLeader { hint: leader_hint.map(to_sim_id) });
                } else {
                    self.process_actions(&[Some(command)], position.index.get(), effects);
                }
            }
            Event::Message { message: Wire { message: None, .. }, .. } | Event::Durable(_) => {}
            Event::DiskFailed => effects.halt(),
        }
        self.report_membership_change(effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        self.propose_membership(target, effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.compact_log(1, effects);
    }

    /// Hashes the node's `Debug` output, the only access to noraft's role-specific state. noraft's
    /// metrics are excluded, because they do not affect behavior and count every duplicate message.
    fn fingerprint(&self) -> Option<u64> {
        Some(fingerprint(&format!("{self:?}").replacen(&format!("{:?}", self.node.metrics()), "", 1)))
    }

    fn fingerprint_of(Wire { message, commands, snapshot }: &Wire) -> Option<u64> {
        let snapshot = snapshot.map(|snapshot| (snapshot.last_index, snapshot.last_term, snapshot.state));
        Some(fingerprint(&(message, commands, snapshot)))
    }

    fn log_position(wire_message: &Wire) -> Option<(Index, Term)> {
        let position = match wire_message.message.as_ref()? {
            Message::RequestVoteCall { last_position, .. } => *last_position,
            Message::AppendEntriesCall { entries, .. } => entries.prev_position(),
            Message::RequestVoteReply { .. } | Message::AppendEntriesReply { .. } => return None,
        };
        Some((position.index.get(), position.term.get()))
    }

    fn describe(wire_message: &Wire) -> MessageInfo {
        let Some(message) = &wire_message.message else { return MessageInfo::default() };
        let base_info = MessageInfo { term: message.term().get(), ..MessageInfo::default() };
        if let Some(snapshot) = wire_message.snapshot {
            return MessageInfo {
                kind: Kind::InstallSnapshot,
                prev_log_index: snapshot.last_index,
                ..base_info
            };
        }
        match message {
            Message::RequestVoteCall { .. } => MessageInfo { kind: Kind::RequestVote, ..base_info },
            Message::RequestVoteReply { vote_granted, .. } => {
                MessageInfo { kind: Kind::RequestVoteReply, granted: Some(*vote_granted), ..base_info }
            }
            Message::AppendEntriesCall { commit_index, entries, .. } => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(commit_index.get()),
                prev_log_index: entries.prev_position().index.get(),
                entries: entries.len() as u32,
                ..base_info
            },
            Message::AppendEntriesReply { last_position, .. } => MessageInfo {
                kind: Kind::AppendEntriesReply,
                acknowledged: Some(last_position.index.get()),
                ..base_info
            },
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let role = match self.node.role() {
            noraft::Role::Follower => Role::Follower,
            noraft::Role::Candidate => Role::Candidate,
            noraft::Role::Leader => Role::Leader,
        };
        Observation {
            role,
            term: self.node.current_term().get(),
            commit_index: self.node.commit_index().get(),
            last_applied: self.last_applied,
            last_index: self.last_index(),
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let term = self.node.log().entries().get_term(LogIndex::new(index));
        Entry { term: term.map_or(0, noraft::Term::get), command: self.commands[self.command_offset(index)] }
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.snapshot.last_index, self.snapshot.last_term)
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }

    fn membership(&self) -> Option<Membership> {
        self.has_dynamic_membership.then(|| members::to_membership(self.node.config()))
    }
}

impl Server {
    fn last_index(&self) -> Index {
        self.node.log().last_position().index.get()
    }

    /// The position in `commands` of the entry at `index`, which must be after the snapshot.
    fn command_offset(&self, index: Index) -> usize {
        (index - self.snapshot.last_index) as usize - 1
    }

    fn hard_state(&self) -> HardState {
        HardState { term: self.node.current_term().get(), vote: self.node.voted_for().map(to_sim_id) }
    }

    /// Executes noraft's pending actions. `new_commands` contains the commands of the new entries, starting at
    /// index `first_new_index`.
    fn process_actions(
        &mut self,
        new_commands: &[Option<Command>],
        first_new_index: Index,
        effects: &mut Effects<'_, Self>,
    ) {
        let mut hard_state = None;
        let mut suffix = None;
        self.truncate_commands(self.last_index());
        while let Some(action) = self.node.actions_mut().next() {
            match action {
                Action::SetElectionTimeout => self.set_timer(effects),
                Action::SaveCurrentTerm | Action::SaveVotedFor => hard_state = Some(self.hard_state()),
                Action::AppendLogEntries(entries) => {
                    suffix = Some(self.append(&entries, new_commands, first_new_index))
                }
                Action::BroadcastMessage(message) => {
                    self.persist(&mut hard_state, &mut suffix, effects);
                    let wire_message = self.to_wire_message(message);
                    let self_id = self.node.id();
                    self.node
                        .peers()
                        .filter(|&peer| peer != self_id)
                        .for_each(|peer| effects.send(to_sim_id(peer), &wire_message));
                }
                Action::SendMessage(to, message) => {
                    self.persist(&mut hard_state, &mut suffix, effects);
                    effects.send(to_sim_id(to), &self.to_wire_message(message));
                }
                Action::InstallSnapshot(to) => effects.send(to_sim_id(to), &self.snapshot_message()),
            }
        }
        self.persist(&mut hard_state, &mut suffix, effects);
        self.apply_committed(effects);
        self.compact_log(self.snapshot_every, effects);
    }

    /// Builds an empty AppendEntries message that carries the latest snapshot. The message's commit
    /// index is the snapshot's last index.
    fn snapshot_message(&self) -> Wire {
        let append_entries = Message::AppendEntriesCall {
            from: self.node.id(),
            term: self.node.current_term(),
            commit_index: LogIndex::new(self.snapshot.last_index),
            entries: LogEntries::new(snapshot_position(self.snapshot)),
        };
        Wire { message: Some(append_entries), commands: Vec::new(), snapshot: Some(self.snapshot) }
    }

    /// Installs the leader's snapshot, unless all entries it covers are already committed locally. If
    /// the log contains the snapshot's last entry, the entries after it are kept.
    fn install_snapshot(&mut self, snapshot: Snapshot, effects: &mut Effects<'_, Self>) {
        let keeps_log_suffix = self.node.log().entries().contains(snapshot_position(snapshot));
        let snapshot_members = Membership::from_bytes(effects.attached(snapshot.state));
        let config = snapshot_members.map_or_else(|| self.node.config().clone(), members::to_cluster_config);
        if self.node.commit_index().get() >= snapshot.last_index
            || !self.node.handle_snapshot_installed(snapshot_position(snapshot), config)
        {
            return;
        }
        self.commands.drain(
            ..if keeps_log_suffix {
                self.command_offset(snapshot.last_index) + 1
            } else {
                self.commands.len()
            },
        );
        self.snapshot = snapshot;
        self.last_applied = snapshot.last_index;
        self.mark_log_changed(snapshot.last_index + 1);
        let truncation: Option<(Index, &[Entry])> =
            (!keeps_log_suffix).then_some((snapshot.last_index + 1, &[]));
        effects.write_snapshot(Some(self.hard_state()), snapshot, truncation);
        effects.sync();
        effects.restore(snapshot);
    }

    /// Takes a snapshot and compacts the log if it contains at least `min_entries` applied entries.
    fn compact_log(&mut self, min_entries: u64, effects: &mut Effects<'_, Self>) {
        let compacted_count = self.last_applied - self.snapshot.last_index;
        if compacted_count < min_entries {
            return;
        }
        let Entry { term, .. } = self.entry(self.last_applied);
        let snapshot = Snapshot { last_index: self.last_applied, last_term: term, state: effects.capture() };
        let applied_config = self.node.log().get_position_and_config(LogIndex::new(self.last_applied));
        let config = applied_config.map_or_else(ClusterConfig::new, |(_, config)| config.clone());
        if let Some(members) =
            members::to_membership(&config).to_bytes().filter(|_| self.has_dynamic_membership)
        {
            effects.attach(snapshot.state, &members);
        }
        assert!(
            self.node.handle_snapshot_installed(snapshot_position(snapshot), config),
            "an applied entry is missing from the log"
        );
        effects.write_snapshot(None, snapshot, None);
        self.commands.drain(..compacted_count as usize);
        self.snapshot = snapshot;
    }

    fn set_timer(&self, effects: &mut Effects<'_, Self>) {
        if self.node.role().is_leader() {
            effects.cancel_timer(Timer::Election);
            effects.set_interval_timer(self.heartbeat_interval);
        } else {
            effects.cancel_timer(Timer::Interval);
            effects.set_election_timer();
        }
    }

    /// Removes the commands of entries after `last_index`. noraft truncates its in-memory log before it emits
    /// the action that persists the truncation.
    fn truncate_commands(&mut self, last_index: Index) {
        let length = (last_index - self.snapshot.last_index) as usize;
        if length < self.commands.len() {
            self.commands.truncate(length);
            self.mark_log_changed(last_index + 1);
        }
    }

    fn mark_log_changed(&mut self, first_index: Index) {
        self.first_changed_index =
            Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
    }

    /// Stores the commands of the entries that noraft has appended to its log. Returns the first
    /// changed index and the entries to write to disk.
    fn append(
        &mut self,
        entries: &LogEntries,
        new_commands: &[Option<Command>],
        first_new_index: Index,
    ) -> (Index, Vec<Entry>) {
        let first_index = entries.prev_position().index.get() + 1;
        let command_at = |index: Index| match index
            .checked_sub(first_new_index)
            .and_then(|offset| new_commands.get(offset as usize))
        {
            Some(command) => *command,
            None => self.commands.get(self.command_offset(index)).copied().flatten(),
        };
        let new_entries: Vec<Entry> = entries
            .iter_with_positions()
            .map(|(position, entry)| Entry {
                term: position.term.get(),
                command: match entry {
                    LogEntry::Command => command_at(position.index.get()),
                    LogEntry::Term(_) | LogEntry::ClusterConfig(_) => {
                        members::membership_command(&entry).filter(|_| self.has_dynamic_membership)
                    }
                },
            })
            .collect();
        self.commands.truncate(self.command_offset(first_index));
        self.commands.extend(new_entries.iter().map(|entry| entry.command));
        self.mark_log_changed(first_index);
        (first_index, new_entries)
    }

    fn persist(
        &self,
        hard_state: &mut Option<HardState>,
        suffix: &mut Option<(Index, Vec<Entry>)>,
        effects: &mut Effects<'_, Self>,
    ) {
        let (hard_state, suffix) = (hard_state.take(), suffix.take());
        if hard_state.is_some() || suffix.is_some() {
            effects.write(hard_state, suffix.as_ref().map(|(from, entries)| (*from, entries.as_slice())));
            effects.sync();
        }
    }

    fn to_wire_message(&self, message: Message) -> Wire {
        let commands = match &message {
            Message::AppendEntriesCall { entries, .. } => {
                let positions = entries.iter_with_positions();
                positions
                    .map(|(position, _)| self.commands[self.command_offset(position.index.get())])
                    .collect()
            }
            Message::RequestVoteCall { .. }
            | Message::RequestVoteReply { .. }
            | Message::AppendEntriesReply { .. } => Vec::new(),
        };
        Wire { message: Some(message), commands, snapshot: None }
    }

    fn apply_committed(&mut self, effects: &mut Effects<'_, Self>) {
        while self.last_applied < self.node.commit_index().get() {
            self.last_applied += 1;
            let Entry { term, command } = self.entry(self.last_applied);
            let command = command.filter(|command| Membership::from_command(*command).is_none());
            effects.apply(self.last_applied, command);
            let should_reply = self.node.role().is_leader() && term == self.node.current_term().get();
            if let Some(command) = command.filter(|_| should_reply) {
                effects.reply(command, self.last_applied);
            }
        }
    }
}

/// The log index of the first entry in an AppendEntries message; 0 for any other message.
fn first_entry_index(message: &Message) -> Index {
    match message {
        Message::AppendEntriesCall { entries, .. } => entries.prev_position().index.get() + 1,
        Message::RequestVoteCall { .. }
        | Message::RequestVoteReply { .. }
        | Message::AppendEntriesReply { .. } => 0,
    }
}

/// The position of the last entry that a snapshot covers.
fn snapshot_position(snapshot: Snapshot) -> LogPosition {
    LogPosition { term: noraft::Term::new(snapshot.last_term), index: LogIndex::new(snapshot.last_index) }
}

fn to_sim_id(node: noraft::NodeId) -> NodeId {
    NodeId(node.get() as u8)
}
