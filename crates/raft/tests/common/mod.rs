//! Shared test harness: a crashable disk, a checking effect sink, test nodes and a cluster.
//!
//! The harness fails any test in which a node sends a term, vote or acknowledgement that is not
//! durable, runs a timer that does not fit its role, applies an entry out of order, or ends a step
//! without writing all its changes to disk.
#![allow(dead_code, reason = "every test target includes this module and uses its own part of it")]

pub(crate) mod cluster;
pub(crate) mod disk;
pub(crate) mod machine;
pub(crate) mod members;
pub(crate) mod notation;

use disk::{Disk, WriteRecord, last_index};
use machine::TestStateMachine;
use whitewater_raft::{
    Body, Config, Effects, Entry, Extension, Features, HardState, Index, Members, Message, Node, NodeId,
    Reason, Record, Refused, Role, Rules, Snapshot, Stored, Term, Timer, Verdict,
};

pub(crate) type Command = String;

/// An addressed message that owns its entries. They are stored in `entries`, not in `message`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Envelope {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) message: Message<'static, Command>,
    pub(crate) entries: Vec<Entry<Command>>,
}

impl Envelope {
    pub(crate) fn new(from: NodeId, to: NodeId, message: Message<'_, Command>) -> Self {
        let mut entries = Vec::new();
        let body = match message.body {
            Body::RequestVote { last_log_index, last_log_term } => {
                Body::RequestVote { last_log_index, last_log_term }
            }
            Body::RequestVoteReply { granted } => Body::RequestVoteReply { granted },
            Body::AppendEntriesReply(verdict) => Body::AppendEntriesReply(verdict),
            Body::InstallSnapshot(snapshot) => Body::InstallSnapshot(snapshot),
            Body::Extension(extension) => Body::Extension(extension),
            Body::AppendEntries { prev_log_index, prev_log_term, entries: borrowed, leader_commit } => {
                entries.extend_from_slice(borrowed);
                Body::AppendEntries { prev_log_index, prev_log_term, entries: &[], leader_commit }
            }
        };
        Self { from, to, message: Message { term: message.term, body }, entries }
    }

    pub(crate) fn message(&self) -> Message<'_, Command> {
        let mut message = self.message;
        if let Body::AppendEntries { prev_log_index, prev_log_term, leader_commit, .. } = message.body {
            message.body = append_body(prev_log_index, prev_log_term, &self.entries, leader_commit);
        }
        message
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Effect {
    Write(WriteRecord),
    Sync,
    SyncAsync(Index),
    Send(Envelope),
    SetTimer(Timer, Reason),
    CancelTimer(Timer),
    Apply(Index, Entry<Command>),
    Reply(Index, Command),
    Read(u64, Result<Index, Refused>),
    Transferred(NodeId, bool),
    Snapshot(u64),
    Restore(Snapshot),
}

/// Records a node's effects, and checks them against its durable state.
#[derive(Clone, Debug)]
pub(crate) struct EffectSink {
    pub(crate) id: NodeId,
    pub(crate) disk: Disk,
    pub(crate) machine: TestStateMachine,
    pub(crate) effects: Vec<Effect>,
    pub(crate) timers: Vec<Timer>,
    /// The number of chunks in which a snapshot is sent.
    pub(crate) chunks: u32,
    /// The chunks received so far of an incoming snapshot.
    received_chunks: Vec<(Snapshot, u32)>,
}

impl EffectSink {
    pub(crate) fn new(id: NodeId, durable: Stored<Command>) -> Self {
        let (disk, machine) = (Disk::new(durable), TestStateMachine::default());
        Self {
            id,
            disk,
            machine,
            effects: Vec::new(),
            timers: Vec::new(),
            chunks: 1,
            received_chunks: Vec::new(),
        }
    }

    /// Asserts that the term, vote and log that a message claims are durable (§5.1, figure 2).
    fn assert_durable(&self, to: NodeId, message: &Message<'_, Command>) {
        let HardState { current_term, voted_for } = self.disk.durable.hard_state;
        assert_eq!(message.term, current_term, "{} sends a term that is not durable: {message:?}", self.id);
        let durable_index = last_index(&self.disk.durable);
        match message.body {
            Body::RequestVote { .. } | Body::Extension(Extension::TransferVote { .. }) => {
                assert_eq!(voted_for, Some(self.id), "{} campaigns, its own vote is not durable", self.id);
            }
            Body::RequestVoteReply { granted } => {
                assert!(!granted || voted_for == Some(to), "{} grants, its vote is not durable", self.id);
            }
            Body::AppendEntriesReply(Verdict::Accepted { match_index }) => {
                assert!(
                    match_index <= durable_index,
                    "{} acknowledges {match_index}, durable is {durable_index}",
                    self.id
                );
            }
            Body::AppendEntriesReply(Verdict::Rejected { .. })
            | Body::AppendEntries { .. }
            | Body::InstallSnapshot(_)
            | Body::Extension(_) => {}
        }
    }
}

impl Effects<Command> for EffectSink {
    fn write(&mut self, record: Record<'_, Command>) {
        let write = WriteRecord::new(record);
        self.disk.write(write.clone());
        self.effects.push(Effect::Write(write));
    }

    fn sync(&mut self) {
        self.disk.sync();
        self.effects.push(Effect::Sync);
    }

    fn sync_async(&mut self, up_to: Index) {
        self.disk.sync_async(up_to);
        self.effects.push(Effect::SyncAsync(up_to));
    }

    fn send(&mut self, to: NodeId, message: Message<'_, Command>) {
        self.assert_durable(to, &message);
        self.effects.push(Effect::Send(Envelope::new(self.id, to, message)));
    }

    fn set_timer(&mut self, timer: Timer, reason: Reason) {
        self.timers.retain(|running| *running != timer);
        self.timers.push(timer);
        self.effects.push(Effect::SetTimer(timer, reason));
    }

    fn cancel_timer(&mut self, timer: Timer) {
        self.timers.retain(|running| *running != timer);
        self.effects.push(Effect::CancelTimer(timer));
    }

    fn apply(&mut self, first: Index, entries: &[Entry<Command>]) {
        for (index, entry) in (first..).zip(entries) {
            self.machine.apply(index, entry);
            self.effects.push(Effect::Apply(index, entry.clone()));
        }
    }

    fn snapshot(&mut self) -> u64 {
        self.effects.push(Effect::Snapshot(self.machine.state));
        self.machine.state
    }

    fn pieces(&self, _: &Snapshot) -> u32 {
        self.chunks
    }

    fn keep_piece(&mut self, snapshot: &Snapshot, chunk: u32) {
        if chunk == 0 {
            self.received_chunks.clear();
        }
        self.received_chunks.push((*snapshot, chunk));
    }

    fn restore(&mut self, snapshot: &Snapshot) {
        assert_eq!(self.disk.durable.snapshot, *snapshot, "{} restores what is not durable", self.id);
        let all_chunks: Vec<_> = (0..self.chunks).map(|chunk| (*snapshot, chunk)).collect();
        assert!(
            self.received_chunks.is_empty() || self.received_chunks == all_chunks,
            "{} restores {:?}",
            self.id,
            self.received_chunks
        );
        self.received_chunks.clear();
        self.machine = TestStateMachine::from_snapshot(snapshot);
        self.effects.push(Effect::Restore(*snapshot));
    }

    fn reply(&mut self, index: Index, command: &Command) {
        self.effects.push(Effect::Reply(index, command.clone()));
    }

    fn read(&mut self, token: u64, outcome: Result<Index, Refused>) {
        self.effects.push(Effect::Read(token, outcome));
    }

    fn transferred(&mut self, to: NodeId, succeeded: bool) {
        self.effects.push(Effect::Transferred(to, succeeded));
    }

    fn members(&self, command: &Command) -> Option<Members> {
        members::parse_members(command)
    }

    fn command(&self, members: &Members) -> Option<Command> {
        Some(members::format_members(members))
    }

    fn snapshot_with(&mut self, members: &Members) -> u64 {
        let packed = members::pack_snapshot(self.machine.state, members);
        self.effects.push(Effect::Snapshot(packed));
        packed
    }

    fn members_of(&self, snapshot: &Snapshot) -> Option<Members> {
        members::from_snapshot(snapshot)
    }
}

/// A node under test, with the sink that holds the effects of its last step.
#[derive(Clone, Debug)]
pub(crate) struct Server {
    pub(crate) node: Node<Command>,
    pub(crate) sink: EffectSink,
}

impl Server {
    pub(crate) fn start(config: Config, rules: Rules<Command>, stored: Stored<Command>) -> Self {
        Self::start_with(Features::default(), config, rules, stored)
    }

    pub(crate) fn start_with(
        features: Features,
        config: Config,
        rules: Rules<Command>,
        stored: Stored<Command>,
    ) -> Self {
        let mut sink = EffectSink::new(config.id, stored.clone());
        let node = Node::start_with(features, 0, config, rules, stored, &mut sink);
        Self { node, sink }
    }

    /// Starts n1 with a log of no-ops of these terms. Its current term is that of its last entry.
    pub(crate) fn with_log(voters: u8, terms: &[Term]) -> Self {
        Self::at_term(voters, terms, terms.last().copied().unwrap_or(0))
    }

    /// Like `with_log`, but in the given term, without a vote.
    pub(crate) fn at_term(voters: u8, terms: &[Term], current_term: Term) -> Self {
        let hard_state = HardState { current_term, voted_for: None };
        let stored = Stored { hard_state, entries: no_ops(terms), ..Stored::default() };
        Self::start(config(1, voters), Rules::PAPER, stored)
    }

    /// Starts n1 and makes it a candidate in the next term.
    pub(crate) fn candidate(voters: u8, terms: &[Term]) -> Self {
        let mut server = Self::with_log(voters, terms);
        server.timeout();
        server
    }

    /// Starts n1 and elects it in the next term with the votes of n2, n3, ... Its no-op is durable.
    pub(crate) fn leader(voters: u8, terms: &[Term]) -> Self {
        let mut server = Self::candidate(voters, terms);
        let term = server.node.current_term();
        for voter in 2..=voters / 2 + 1 {
            server.receive(voter, vote_reply(term, true));
        }
        server.finish_sync();
        assert_eq!(server.node.role(), Role::Leader);
        server
    }

    pub(crate) fn timeout(&mut self) {
        self.step(|node, sink| node.election_timeout(sink));
    }

    pub(crate) fn heartbeat(&mut self) {
        self.step(|node, sink| node.heartbeat_timeout(sink));
    }

    pub(crate) fn compact(&mut self) {
        self.step(|node, sink| node.compact(sink));
    }

    pub(crate) fn receive(&mut self, from: u8, message: Message<'_, Command>) {
        self.step(|node, sink| node.receive(n(from), message, sink));
    }

    pub(crate) fn request(&mut self, command: &str) -> Result<Index, Refused> {
        self.step(|node, sink| node.request(command.to_owned(), sink))
    }

    /// Completes the oldest asynchronous sync. Returns whether there was one.
    pub(crate) fn finish_sync(&mut self) -> bool {
        self.sink.effects.clear();
        let up_to = self.sink.disk.finish_sync();
        if let Some(up_to) = up_to {
            self.step(|node, sink| node.durable(up_to, sink));
        }
        up_to.is_some()
    }

    pub(crate) fn step<T>(&mut self, event: impl FnOnce(&mut Node<Command>, &mut EffectSink) -> T) -> T {
        self.sink.effects.clear();
        let result = event(&mut self.node, &mut self.sink);
        let expected_timer =
            if self.node.role() == Role::Leader { Timer::Heartbeat } else { Timer::Election };
        assert_eq!(self.sink.timers, [expected_timer], "{} is a {:?}", self.sink.id, self.node.role());
        assert_eq!(self.node.hard_state(), self.sink.disk.durable.hard_state, "a step ends durable");
        assert_eq!(
            self.expected_stored(),
            self.sink.disk.state_after_sync(),
            "a step writes all that it changes"
        );
        result
    }

    /// The node's in-memory state that should be on its disk.
    fn expected_stored(&self) -> Stored<Command> {
        let log = self.node.log();
        let (hard_state, snapshot) = (self.node.hard_state(), *log.snapshot());
        Stored { hard_state, snapshot, entries: log.suffix(1).to_vec() }
    }

    /// The effects of the last step, in compact notation.
    pub(crate) fn effects(&self) -> Vec<String> {
        self.sink.effects.iter().map(ToString::to_string).collect()
    }

    /// The messages that the last step sent, in compact notation.
    pub(crate) fn sent(&self) -> Vec<String> {
        self.effects().into_iter().filter(|effect| effect.starts_with("->")).collect()
    }

    pub(crate) fn log_terms(&self) -> Vec<Term> {
        self.node.log().suffix(1).iter().map(|entry| entry.term).collect()
    }
}

/// The id of node n1, n2, ...
pub(crate) fn n(number: u8) -> NodeId {
    NodeId(number - 1)
}

pub(crate) fn config(id: u8, voters: u8) -> Config {
    let voters = (0..voters).map(NodeId).collect();
    Config { id: n(id), voters, entries_per_append: 64, snapshot_every: u64::MAX }
}

pub(crate) fn no_ops(terms: &[Term]) -> Vec<Entry<Command>> {
    terms.iter().map(|term| Entry { term: *term, command: None }).collect()
}

pub(crate) fn request_vote(
    term: Term,
    last_log_index: Index,
    last_log_term: Term,
) -> Message<'static, Command> {
    Message { term, body: Body::RequestVote { last_log_index, last_log_term } }
}

pub(crate) fn vote_reply(term: Term, granted: bool) -> Message<'static, Command> {
    Message { term, body: Body::RequestVoteReply { granted } }
}

pub(crate) fn append(
    term: Term,
    (prev_log_index, prev_log_term): (Index, Term),
    entries: &[Entry<Command>],
    leader_commit: Index,
) -> Message<'_, Command> {
    Message { term, body: append_body(prev_log_index, prev_log_term, entries, leader_commit) }
}

/// Builds a snapshot. By convention, the digits of `state` are the terms of the no-ops it covers.
pub(crate) fn snapshot(last_index: Index, last_term: Term, state: u64) -> Snapshot {
    Snapshot { last_index, last_term, state }
}

pub(crate) fn install_snapshot(term: Term, snapshot: Snapshot) -> Message<'static, Command> {
    Message { term, body: Body::InstallSnapshot(snapshot) }
}

pub(crate) fn accepted(term: Term, match_index: Index) -> Message<'static, Command> {
    Message { term, body: Body::AppendEntriesReply(Verdict::Accepted { match_index }) }
}

pub(crate) fn rejected(
    term: Term,
    prev_log_index: Index,
    conflict_index: Index,
    conflict_term: Option<Term>,
) -> Message<'static, Command> {
    let verdict = Verdict::Rejected { prev_log_index, conflict_term, conflict_index };
    Message { term, body: Body::AppendEntriesReply(verdict) }
}

fn append_body(
    prev_log_index: Index,
    prev_log_term: Term,
    entries: &[Entry<Command>],
    leader_commit: Index,
) -> Body<'_, Command> {
    Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit }
}
