//! Adapter for the crate raftbare, the predecessor of noraft. raftbare has a known bug, and is
//! included to show that Whitewater finds that bug.
//!
//! A raftbare 0.2.2 voter compares last log indexes but not last log terms (§5.4.1). A candidate
//! with a long but stale log can therefore win and overwrite committed entries. The adapter does not
//! work around this.
//!
//! As with noraft, the adapter stores the commands and executes the crate's actions in order. A
//! broadcast is sent before the entries of the same step are persisted, which a leader may do
//! (thesis §10.2.1). A message to a single peer is sent after the entries are durable. One timer
//! serves as the election timer and, on a leader, as the heartbeat timer.

use raftbare::{Action, ClusterConfig, LogEntries, LogEntry, LogIndex, LogPosition, Message, Node, Term};
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};

/// The raftbare system. It has no options.
#[derive(Clone, Copy, Debug)]
pub struct Raftbare;

impl System for Raftbare {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        if let Some(bug) = &config.bug {
            return Err(Unsupported(format!("raftbare has no bug `{bug}` to plant")));
        }
        match config.options.keys().next() {
            Some(option) => Err(Unsupported(format!("raftbare has no option `{option}`"))),
            None => Ok(Self),
        }
    }

    fn untested() -> Vec<&'static str> {
        vec!["several events per batch of actions", "`handle_snapshot_installed`", "`propose_config`"]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let mut config = ClusterConfig::new();
        config.voters.extend((0..start_state.voters).map(|node| to_raft_id(NodeId(node))));
        let to_log_entry = |entry: &Entry| match entry.command {
            Some(_) => LogEntry::Command,
            None => LogEntry::Term(Term::new(entry.term)),
        };
        let entries = LogEntries::from_iter(LogPosition::ZERO, start_state.log.iter().map(to_log_entry));
        let node = Node::restart(
            to_raft_id(start_state.node),
            Term::new(start_state.hard_state.term),
            start_state.hard_state.vote.map(to_raft_id),
            raftbare::Log::new(config, entries),
        );
        let commands = start_state.log.iter().map(|entry| entry.command).collect();
        let mut server = Server {
            node,
            heartbeat_interval: start_state.heartbeat,
            commands,
            last_applied: 0,
            first_changed_index: None,
        };
        server.process_actions(&[], 0, effects);
        server
    }
}

/// A raftbare node, plus the state that raftbare leaves to the application.
#[derive(Debug)]
pub struct Server {
    node: Node,
    heartbeat_interval: Nanos,
    /// The command of each entry, from index 1 on; `None` for an entry that raftbare created itself.
    commands: Vec<Option<Command>>,
    last_applied: Index,
    first_changed_index: Option<Index>,
}

/// A raftbare message, plus the commands of its entries.
#[derive(Clone, Debug, Default)]
pub struct Wire {
    message: Option<Message>,
    commands: Vec<Option<Command>>,
}

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(_) => {
                self.node.handle_election_timeout();
                self.process_actions(&[], 0, effects);
            }
            Event::Message { message: Wire { message: Some(message), commands }, .. } => {
                self.node.handle_message(message.clone());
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
    }

    fn describe(message: &Wire) -> MessageInfo {
        let Some(message) = &message.message else { return MessageInfo::default() };
        let base_info = MessageInfo { term: message.term().get(), ..MessageInfo::default() };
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
            raftbare::Role::Follower => Role::Follower,
            raftbare::Role::Candidate => Role::Candidate,
            raftbare::Role::Leader => Role::Leader,
        };
        Observation {
            role,
            term: self.node.current_term().get(),
            commit_index: self.node.commit_index().get(),
            last_applied: self.last_applied,
            last_index: self.node.log().last_position().index.get(),
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let term = self.node.log().entries().get_term(LogIndex::new(index));
        Entry { term: term.map_or(0, Term::get), command: self.commands[index as usize - 1] }
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}

impl Server {
    /// Executes raftbare's pending actions. `new_commands` contains the commands of the new entries, starting
    /// at index `first_new_index`.
    fn process_actions(
        &mut self,
        new_commands: &[Option<Command>],
        first_new_index: Index,
        effects: &mut Effects<'_, Self>,
    ) {
        self.update_commands(new_commands, first_new_index);
        let mut hard_state = None;
        while let Some(action) = self.node.actions_mut().next() {
            match action {
                Action::SetElectionTimeout => self.set_timer(effects),
                Action::SaveCurrentTerm | Action::SaveVotedFor => {
                    let vote = self.node.voted_for().map(to_sim_id);
                    hard_state = Some(HardState { term: self.node.current_term().get(), vote });
                }
                Action::AppendLogEntries(entries) => self.persist(hard_state.take(), Some(&entries), effects),
                Action::BroadcastMessage(message) => {
                    self.persist(hard_state.take(), None, effects);
                    let wire_message = self.to_wire_message(message);
                    let peers = self.node.peers().filter(|&peer| peer != self.node.id());
                    peers.for_each(|peer| effects.send(to_sim_id(peer), &wire_message));
                }
                Action::SendMessage(to, message) => {
                    self.persist(hard_state.take(), None, effects);
                    effects.send(to_sim_id(to), &self.to_wire_message(message));
                }
                Action::InstallSnapshot(to) => panic!("raftbare has no snapshot to send to {to:?}"),
            }
        }
        self.persist(hard_state, None, effects);
        self.apply_committed(effects);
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

    /// Updates the commands to match raftbare's log. raftbare changes its in-memory log before it emits
    /// the action that persists the change.
    fn update_commands(&mut self, new_commands: &[Option<Command>], first_new_index: Index) {
        let last_index = self.node.log().last_position().index.get();
        if (last_index as usize) < self.commands.len() {
            self.truncate_commands(last_index);
        }
        let Some(entries) = &self.node.actions().append_log_entries else { return };
        let first_index = entries.prev_position().index.get() + 1;
        let new_command_at =
            |index: Index| new_commands.get(index.checked_sub(first_new_index)? as usize).copied();
        let mut added_commands = Vec::new();
        for (position, entry) in entries.iter_with_positions() {
            let existing_command = self.commands.get(position.index.get() as usize - 1).copied();
            let command = new_command_at(position.index.get()).or(existing_command).flatten();
            added_commands.push(command.filter(|_| matches!(entry, LogEntry::Command)));
        }
        self.truncate_commands(first_index - 1);
        self.commands.extend(added_commands);
    }

    /// Removes the commands after `last_index`, and marks the log as changed from the next index on.
    fn truncate_commands(&mut self, last_index: Index) {
        self.commands.truncate(last_index as usize);
        self.first_changed_index =
            Some(self.first_changed_index.map_or(last_index + 1, |lowest| lowest.min(last_index + 1)));
    }

    /// Writes and syncs the hard state and the entries, if there are any to save.
    fn persist(
        &self,
        hard_state: Option<HardState>,
        entries: Option<&LogEntries>,
        effects: &mut Effects<'_, Self>,
    ) {
        let command_at = |index: LogIndex| self.commands[index.get() as usize - 1];
        let log_write = entries.map(|entries| {
            let to_sim_entry = |(position, _): (LogPosition, LogEntry)| Entry {
                term: position.term.get(),
                command: command_at(position.index),
            };
            let suffix: Vec<Entry> = entries.iter_with_positions().map(to_sim_entry).collect();
            (entries.prev_position().index.get() + 1, suffix)
        });
        if hard_state.is_some() || log_write.is_some() {
            effects.write(
                hard_state,
                log_write.as_ref().map(|(first_index, suffix)| (*first_index, suffix.as_slice())),
            );
            effects.sync();
        }
    }

    fn to_wire_message(&self, message: Message) -> Wire {
        let commands = match &message {
            Message::AppendEntriesCall { entries, .. } => {
                let positions = entries.iter_with_positions();
                positions.map(|(position, _)| self.commands[position.index.get() as usize - 1]).collect()
            }
            Message::RequestVoteCall { .. }
            | Message::RequestVoteReply { .. }
            | Message::AppendEntriesReply { .. } => Vec::new(),
        };
        Wire { message: Some(message), commands }
    }

    fn apply_committed(&mut self, effects: &mut Effects<'_, Self>) {
        while self.last_applied < self.node.commit_index().get() {
            self.last_applied += 1;
            let Entry { term, command } = self.entry(self.last_applied);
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

fn to_sim_id(node: raftbare::NodeId) -> NodeId {
    NodeId(node.get() as u8)
}

fn to_raft_id(node: NodeId) -> raftbare::NodeId {
    raftbare::NodeId::new(node.0.into())
}
