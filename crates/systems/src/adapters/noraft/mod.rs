//! Adapter for the crate noraft.
//!
//! noraft stores only the positions of entries and leaves the commands to its user. So the adapter stores the commands
//! and sends them together with the entries. It carries out noraft's actions in the order in which the crate lists
//! them: first it writes and syncs one record with everything to save, then it sends the messages. One timer is the
//! election timer and, on a leader, the heartbeat timer.
//!
//! noraft also leaves it to its user how a snapshot is sent. The adapter attaches it to an AppendEntries call without
//! entries, whose previous position is the end of the snapshot. The call carries the leader's term. Its reply says how
//! far the log reaches after the snapshot is installed. The members travel with the state of the snapshot.

mod members;

use noraft::{Action, ClusterConfig, Log, LogEntries, LogEntry, LogIndex, LogPosition, Message, Node};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{MEMBERS, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Snapshot, Timer};

/// The number of applied entries in the log at which a snapshot replaces them, unless the scenario sets another one.
const SNAPSHOT_EVERY: u64 = 10_000;

/// The system noraft. The option `snapshot_every` is the number of applied entries between snapshots, 0 for no
/// snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Noraft {
    snapshot_every: u64,
    /// How many members the cluster begins with, if it can change them; otherwise 0.
    members: u8,
}

impl System for Noraft {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        if let Some(bug) = &choice.bug {
            return Err(Unsupported(format!("noraft has no bug `{bug}` to plant")));
        }
        let mut system = Self { snapshot_every: SNAPSHOT_EVERY, members: 0 };
        for (name, value) in &choice.options {
            match (name.as_str(), *value) {
                ("snapshot_every", 0) => system.snapshot_every = u64::MAX,
                ("snapshot_every", entries) => system.snapshot_every = entries,
                (MEMBERS, count) => system.members = u8::try_from(count).unwrap_or(u8::MAX),
                _ => {
                    return Err(Unsupported(format!(
                        "noraft has no option `{name}`; valid options: snapshot_every and members"
                    )));
                }
            }
        }
        Ok(system)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let mut config = ClusterConfig::new();
        let founders = if self.members > 0 { self.members } else { boot.voters };
        if boot.node.0 < founders {
            config.voters.extend((0..founders).map(|node| noraft::NodeId::new(node.into())));
        }
        // Without a snapshot, `state` may name a state that another node has captured.
        let kept = Membership::of_bytes(effects.attached(boot.snapshot.state))
            .filter(|_| boot.snapshot.last_index > 0);
        let config = kept.map_or(config, members::config_of);
        let entry = |entry: &Entry| match entry.command {
            Some(command) => Membership::of(command)
                .map_or(LogEntry::Command, |members| LogEntry::ClusterConfig(members::config_of(members))),
            None => LogEntry::Term(noraft::Term::new(entry.term)),
        };
        let entries = LogEntries::from_iter(position(boot.snapshot), boot.log.iter().map(entry));
        let node = Node::restart(
            noraft::NodeId::new(boot.node.0.into()),
            noraft::Term::new(boot.hard_state.term),
            boot.hard_state.vote.map(|node| noraft::NodeId::new(node.0.into())),
            Log::new(config, entries),
        );
        let mut server = Server {
            node,
            heartbeat: boot.heartbeat,
            snapshot_every: self.snapshot_every,
            snapshot: boot.snapshot,
            commands: boot.log.iter().map(|entry| entry.command).collect(),
            applied: boot.snapshot.last_index,
            changed_from: None,
            changes: self.members > 0,
            patience: boot.election_timeout.0,
            hears_until: 0,
            wanted: None,
        };
        if boot.snapshot.last_index > 0 {
            effects.restore(boot.snapshot);
        }
        server.carry_out(&[], 0, effects);
        server
    }

    fn abilities(&self) -> &'static [Ability] {
        if self.members > 0 { &[Ability::Snapshots, Ability::Members] } else { &[Ability::Snapshots] }
    }
}

/// A noraft node, with the data that the crate leaves to its user.
#[derive(Debug)]
pub struct Server {
    node: Node,
    heartbeat: Nanos,
    snapshot_every: u64,
    /// The snapshot that replaced the entries before the start of noraft's log.
    snapshot: Snapshot,
    /// The command of each entry after the snapshot; `None` for an entry that noraft created itself.
    commands: Vec<Option<Command>>,
    applied: Index,
    changed_from: Option<Index>,
    /// Whether the members of the cluster can change.
    changes: bool,
    /// The shortest election timeout, and until when this node hears a leader, by its own clock.
    patience: Nanos,
    hears_until: Nanos,
    /// The members that an administrator waits for.
    wanted: Option<Membership>,
}

/// A message of noraft, with the commands of its entries and with a snapshot if one is attached.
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
                self.carry_out(&[], 0, effects);
            }
            Event::Message { message: Wire { message: Some(message), commands, snapshot }, .. } => {
                if self.changes && self.ignores(message, effects.clock()) {
                    return;
                }
                self.node.handle_message(message).expect("noraft rejected a message from a peer");
                if let Some(snapshot) = snapshot.filter(|_| message.term() == self.node.current_term()) {
                    self.install(snapshot, effects);
                }
                self.carry_out(commands, first_index(message), effects);
            }
            Event::Request { command, .. } => {
                let position = self.node.propose_command();
                if position.is_invalid() {
                    let hint = self.node.voted_for().filter(|&node| node != self.node.id());
                    effects.refuse(command, NotLeader { hint: hint.map(ours) });
                } else {
                    self.carry_out(&[Some(command)], position.index.get(), effects);
                }
            }
            Event::Message { message: Wire { message: None, .. }, .. } | Event::Durable(_) => {}
            Event::DiskFailed => effects.halt(),
        }
        self.tell_members(effects);
    }

    fn change_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        self.want(wanted, effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.compact(1, effects);
    }

    /// noraft shows the state of its role only through `Debug`. Its metrics affect nothing, and count every
    /// duplicate.
    fn fingerprint(&self) -> Option<u64> {
        Some(fingerprint(&format!("{self:?}").replacen(&format!("{:?}", self.node.metrics()), "", 1)))
    }

    fn fingerprint_of(Wire { message, commands, snapshot }: &Wire) -> Option<u64> {
        let snapshot = snapshot.map(|snapshot| (snapshot.last_index, snapshot.last_term, snapshot.state));
        Some(fingerprint(&(message, commands, snapshot)))
    }

    fn describe(wire: &Wire) -> MessageInfo {
        let Some(message) = &wire.message else { return MessageInfo::default() };
        let brief = MessageInfo { term: message.term().get(), ..MessageInfo::default() };
        if let Some(snapshot) = wire.snapshot {
            return MessageInfo { kind: Kind::InstallSnapshot, prev_log_index: snapshot.last_index, ..brief };
        }
        match message {
            Message::RequestVoteCall { .. } => MessageInfo { kind: Kind::RequestVote, ..brief },
            Message::RequestVoteReply { vote_granted, .. } => {
                MessageInfo { kind: Kind::RequestVoteReply, granted: Some(*vote_granted), ..brief }
            }
            Message::AppendEntriesCall { commit_index, entries, .. } => MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(commit_index.get()),
                prev_log_index: entries.prev_position().index.get(),
                entries: entries.len() as u32,
                ..brief
            },
            Message::AppendEntriesReply { last_position, .. } => MessageInfo {
                kind: Kind::AppendEntriesReply,
                acknowledged: Some(last_position.index.get()),
                ..brief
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
            last_applied: self.applied,
            last_index: self.last_index(),
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let term = self.node.log().entries().get_term(LogIndex::new(index));
        Entry { term: term.map_or(0, noraft::Term::get), command: self.commands[self.place(index)] }
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.snapshot.last_index, self.snapshot.last_term)
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }

    fn membership(&self) -> Option<Membership> {
        self.changes.then(|| members::shown(self.node.config()))
    }
}

impl Server {
    fn last_index(&self) -> Index {
        self.node.log().last_position().index.get()
    }

    /// The position in `commands` of the entry at `index`, which must be after the snapshot.
    fn place(&self, index: Index) -> usize {
        (index - self.snapshot.last_index) as usize - 1
    }

    fn hard_state(&self) -> HardState {
        HardState { term: self.node.current_term().get(), vote: self.node.voted_for().map(ours) }
    }

    /// Carries out the actions that noraft lists after a call. `fresh` holds the commands of the new entries from index
    /// `first` on.
    fn carry_out(&mut self, fresh: &[Option<Command>], first: Index, effects: &mut Effects<'_, Self>) {
        let mut hard_state = None;
        let mut suffix = None;
        self.forget_after(self.last_index());
        while let Some(action) = self.node.actions_mut().next() {
            match action {
                Action::SetElectionTimeout => self.set_timer(effects),
                Action::SaveCurrentTerm | Action::SaveVotedFor => hard_state = Some(self.hard_state()),
                Action::AppendLogEntries(entries) => suffix = Some(self.append(&entries, fresh, first)),
                Action::BroadcastMessage(message) => {
                    self.save(&mut hard_state, &mut suffix, effects);
                    let wire = self.wire(message);
                    let me = self.node.id();
                    self.node
                        .peers()
                        .filter(|&peer| peer != me)
                        .for_each(|peer| effects.send(ours(peer), &wire));
                }
                Action::SendMessage(to, message) => {
                    self.save(&mut hard_state, &mut suffix, effects);
                    effects.send(ours(to), &self.wire(message));
                }
                Action::InstallSnapshot(to) => effects.send(ours(to), &self.snapshot_to_send()),
            }
        }
        self.save(&mut hard_state, &mut suffix, effects);
        self.apply(effects);
        self.compact(self.snapshot_every, effects);
    }

    /// The last snapshot, attached to a call without entries. The call's commit index is the last index of the
    /// snapshot.
    fn snapshot_to_send(&self) -> Wire {
        let call = Message::AppendEntriesCall {
            from: self.node.id(),
            term: self.node.current_term(),
            commit_index: LogIndex::new(self.snapshot.last_index),
            entries: LogEntries::new(position(self.snapshot)),
        };
        Wire { message: Some(call), commands: Vec::new(), snapshot: Some(self.snapshot) }
    }

    /// Installs a snapshot from the leader, unless everything that it covers is already committed here. If the log has
    /// the last entry of the snapshot, the entries after it stay.
    fn install(&mut self, snapshot: Snapshot, effects: &mut Effects<'_, Self>) {
        let stays = self.node.log().entries().contains(position(snapshot));
        let kept = Membership::of_bytes(effects.attached(snapshot.state));
        let config = kept.map_or_else(|| self.node.config().clone(), members::config_of);
        if self.node.commit_index().get() >= snapshot.last_index
            || !self.node.handle_snapshot_installed(position(snapshot), config)
        {
            return;
        }
        self.commands.drain(..if stays { self.place(snapshot.last_index) + 1 } else { self.commands.len() });
        self.snapshot = snapshot;
        self.applied = snapshot.last_index;
        self.changed(snapshot.last_index + 1);
        let end: Option<(Index, &[Entry])> = (!stays).then_some((snapshot.last_index + 1, &[]));
        effects.write_snapshot(Some(self.hard_state()), snapshot, end);
        effects.sync();
        effects.restore(snapshot);
    }

    /// Takes a snapshot if there are at least so many applied entries, and removes these entries.
    fn compact(&mut self, least: u64, effects: &mut Effects<'_, Self>) {
        let gone = self.applied - self.snapshot.last_index;
        if gone < least {
            return;
        }
        let Entry { term, .. } = self.entry(self.applied);
        let snapshot = Snapshot { last_index: self.applied, last_term: term, state: effects.capture() };
        let known = self.node.log().get_position_and_config(LogIndex::new(self.applied));
        let config = known.map_or_else(ClusterConfig::new, |(_, config)| config.clone());
        if let Some(members) = members::shown(&config).to_bytes().filter(|_| self.changes) {
            effects.attach(snapshot.state, &members);
        }
        assert!(
            self.node.handle_snapshot_installed(position(snapshot), config),
            "an applied entry is missing from the log"
        );
        effects.write_snapshot(None, snapshot, None);
        self.commands.drain(..gone as usize);
        self.snapshot = snapshot;
    }

    fn set_timer(&self, effects: &mut Effects<'_, Self>) {
        if self.node.role().is_leader() {
            effects.cancel_timer(Timer::Election);
            effects.set_interval_timer(self.heartbeat);
        } else {
            effects.cancel_timer(Timer::Interval);
            effects.set_election_timer();
        }
    }

    /// noraft truncates its log in memory before it lists the action that saves this. Removes the commands of the
    /// truncated entries.
    fn forget_after(&mut self, last: Index) {
        let length = (last - self.snapshot.last_index) as usize;
        if length < self.commands.len() {
            self.commands.truncate(length);
            self.changed(last + 1);
        }
    }

    fn changed(&mut self, from: Index) {
        self.changed_from = Some(self.changed_from.map_or(from, |lowest| lowest.min(from)));
    }

    /// Records entries that noraft has added to its log. Returns the first changed index and the entries to write.
    fn append(
        &mut self,
        entries: &LogEntries,
        fresh: &[Option<Command>],
        first: Index,
    ) -> (Index, Vec<Entry>) {
        let from = entries.prev_position().index.get() + 1;
        let command = |index: Index| match index.checked_sub(first).and_then(|at| fresh.get(at as usize)) {
            Some(command) => *command,
            None => self.commands.get(self.place(index)).copied().flatten(),
        };
        let written: Vec<Entry> = entries
            .iter_with_positions()
            .map(|(position, entry)| Entry {
                term: position.term.get(),
                command: match entry {
                    LogEntry::Command => command(position.index.get()),
                    LogEntry::Term(_) | LogEntry::ClusterConfig(_) => {
                        members::command_in(&entry).filter(|_| self.changes)
                    }
                },
            })
            .collect();
        self.commands.truncate(self.place(from));
        self.commands.extend(written.iter().map(|entry| entry.command));
        self.changed(from);
        (from, written)
    }

    fn save(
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

    fn wire(&self, message: Message) -> Wire {
        let commands = match &message {
            Message::AppendEntriesCall { entries, .. } => {
                let positions = entries.iter_with_positions();
                positions.map(|(position, _)| self.commands[self.place(position.index.get())]).collect()
            }
            Message::RequestVoteCall { .. }
            | Message::RequestVoteReply { .. }
            | Message::AppendEntriesReply { .. } => Vec::new(),
        };
        Wire { message: Some(message), commands, snapshot: None }
    }

    fn apply(&mut self, effects: &mut Effects<'_, Self>) {
        while self.applied < self.node.commit_index().get() {
            self.applied += 1;
            let Entry { term, command } = self.entry(self.applied);
            let command = command.filter(|command| Membership::of(*command).is_none());
            effects.apply(self.applied, command);
            let mine = self.node.role().is_leader() && term == self.node.current_term().get();
            if let Some(command) = command.filter(|_| mine) {
                effects.reply(command, self.applied);
            }
        }
    }
}

/// The index of the first entry in a message; 0 for a message that never has entries.
fn first_index(message: &Message) -> Index {
    match message {
        Message::AppendEntriesCall { entries, .. } => entries.prev_position().index.get() + 1,
        Message::RequestVoteCall { .. }
        | Message::RequestVoteReply { .. }
        | Message::AppendEntriesReply { .. } => 0,
    }
}

/// The position of the last entry that a snapshot covers.
fn position(snapshot: Snapshot) -> LogPosition {
    LogPosition { term: noraft::Term::new(snapshot.last_term), index: LogIndex::new(snapshot.last_index) }
}

fn ours(node: noraft::NodeId) -> NodeId {
    NodeId(node.get() as u8)
}
