//! Shared test harness: a disk that can crash, a recorder that checks a node's effects, a test
//! server and a test cluster.
//!
//! The harness fails any test in which a node sends a term, vote or acknowledgement that is not
//! durable, runs the wrong timer for its role, applies an entry out of order, or finishes handling
//! an event without writing all its changes to disk.

pub(crate) mod cluster;
pub(crate) mod disk;
pub(crate) mod machine;
pub(crate) mod members;
pub(crate) mod notation;

use disk::{TestDisk, WriteRecord, last_log_index};
use machine::TestStateMachine;
use whitewater_raft::{
    Body, Config, Effects, Entry, Extension, Features, HardState, Index, Members, Message, Node, NodeId,
    Reason, Record, Refused, Role, Rules, Snapshot, Stored, Term, Timer, Verdict,
};

pub(crate) type Command = String;

/// An owned message with its sender and receiver. The log entries of an AppendEntries are stored in
/// `entries`, because `message` can only borrow them.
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
            Body::AppendEntries {
                prev_log_index,
                prev_log_term,
                entries: borrowed_entries,
                leader_commit,
            } => {
                entries.extend_from_slice(borrowed_entries);
                Body::AppendEntries { prev_log_index, prev_log_term, entries: &[], leader_commit }
            }
        };
        Self { from, to, message: Message { term: message.term, body }, entries }
    }

    pub(crate) fn message(&self) -> Message<'_, Command> {
        let mut message = self.message;
        if let Body::AppendEntries { prev_log_index, prev_log_term, leader_commit, .. } = message.body {
            message.body = append_entries_body(prev_log_index, prev_log_term, &self.entries, leader_commit);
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
    TransferFinished(NodeId, bool),
    Snapshot(u64),
    Restore(Snapshot),
}

/// Records a node's effects (disk writes, messages, timers), and asserts that the term, vote or
/// entries that a message relies on are durable before the message is sent.
#[derive(Clone, Debug)]
pub(crate) struct EffectRecorder {
    pub(crate) id: NodeId,
    pub(crate) disk: TestDisk,
    pub(crate) state_machine: TestStateMachine,
    pub(crate) effects: Vec<Effect>,
    pub(crate) running_timers: Vec<Timer>,
    /// The number of chunks in which a snapshot is sent.
    pub(crate) chunks_per_snapshot: u32,
    /// The chunks received so far of an incoming snapshot.
    received_chunks: Vec<(Snapshot, u32)>,
}

impl EffectRecorder {
    pub(crate) fn new(id: NodeId, durable_state: Stored<Command>) -> Self {
        let (disk, state_machine) = (TestDisk::new(durable_state), TestStateMachine::default());
        Self {
            id,
            disk,
            state_machine,
            effects: Vec::new(),
            running_timers: Vec::new(),
            chunks_per_snapshot: 1,
            received_chunks: Vec::new(),
        }
    }

    /// Asserts that the term, vote or log entries that `message` relies on are durable (§5.1, figure
    /// 2).
    fn assert_durable(&self, to: NodeId, message: &Message<'_, Command>) {
        let HardState { current_term, voted_for } = self.disk.durable_state.hard_state;
        assert_eq!(message.term, current_term, "{} sends a term that is not durable: {message:?}", self.id);
        let durable_index = last_log_index(&self.disk.durable_state);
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

impl Effects<Command> for EffectRecorder {
    fn write(&mut self, record: Record<'_, Command>) {
        let write_record = WriteRecord::new(record);
        self.disk.write(write_record.clone());
        self.effects.push(Effect::Write(write_record));
    }

    fn sync(&mut self) {
        self.disk.sync();
        self.effects.push(Effect::Sync);
    }

    fn sync_async(&mut self, last_index: Index) {
        self.disk.sync_async(last_index);
        self.effects.push(Effect::SyncAsync(last_index));
    }

    fn send(&mut self, to: NodeId, message: Message<'_, Command>) {
        self.assert_durable(to, &message);
        self.effects.push(Effect::Send(Envelope::new(self.id, to, message)));
    }

    fn set_timer(&mut self, timer: Timer, reason: Reason) {
        self.running_timers.retain(|running_timer| *running_timer != timer);
        self.running_timers.push(timer);
        self.effects.push(Effect::SetTimer(timer, reason));
    }

    fn cancel_timer(&mut self, timer: Timer) {
        self.running_timers.retain(|running_timer| *running_timer != timer);
        self.effects.push(Effect::CancelTimer(timer));
    }

    fn apply(&mut self, first_index: Index, entries: &[Entry<Command>]) {
        for (index, entry) in (first_index..).zip(entries) {
            self.state_machine.apply(index, entry);
            self.effects.push(Effect::Apply(index, entry.clone()));
        }
    }

    fn snapshot(&mut self) -> u64 {
        self.effects.push(Effect::Snapshot(self.state_machine.state));
        self.state_machine.state
    }

    fn pieces(&self, _: &Snapshot) -> u32 {
        self.chunks_per_snapshot
    }

    fn keep_piece(&mut self, snapshot: &Snapshot, chunk: u32) {
        if chunk == 0 {
            self.received_chunks.clear();
        }
        self.received_chunks.push((*snapshot, chunk));
    }

    fn restore(&mut self, snapshot: &Snapshot) {
        assert_eq!(self.disk.durable_state.snapshot, *snapshot, "{} restores what is not durable", self.id);
        let all_chunks: Vec<_> = (0..self.chunks_per_snapshot).map(|chunk| (*snapshot, chunk)).collect();
        assert!(
            self.received_chunks.is_empty() || self.received_chunks == all_chunks,
            "{} restores {:?}",
            self.id,
            self.received_chunks
        );
        self.received_chunks.clear();
        self.state_machine = TestStateMachine::from_snapshot(snapshot);
        self.effects.push(Effect::Restore(*snapshot));
    }

    fn reply(&mut self, index: Index, command: &Command) {
        self.effects.push(Effect::Reply(index, command.clone()));
    }

    fn read(&mut self, read_id: u64, outcome: Result<Index, Refused>) {
        self.effects.push(Effect::Read(read_id, outcome));
    }

    fn transferred(&mut self, to: NodeId, succeeded: bool) {
        self.effects.push(Effect::TransferFinished(to, succeeded));
    }

    fn members(&self, command: &Command) -> Option<Members> {
        members::parse_members(command)
    }

    fn command(&self, members: &Members) -> Option<Command> {
        Some(members::format_members(members))
    }

    fn snapshot_with(&mut self, members: &Members) -> u64 {
        let packed_snapshot = members::pack_snapshot(self.state_machine.state, members);
        self.effects.push(Effect::Snapshot(packed_snapshot));
        packed_snapshot
    }

    fn members_of(&self, snapshot: &Snapshot) -> Option<Members> {
        members::members_from_snapshot(snapshot)
    }
}

/// A Raft node under test, together with the recorded effects of the last event that it handled.
#[derive(Clone, Debug)]
pub(crate) struct TestServer {
    pub(crate) node: Node<Command>,
    pub(crate) sink: EffectRecorder,
}

impl TestServer {
    pub(crate) fn start(config: Config, rules: Rules<Command>, stored_state: Stored<Command>) -> Self {
        Self::start_with_features(Features::default(), config, rules, stored_state)
    }

    pub(crate) fn start_with_features(
        features: Features,
        config: Config,
        rules: Rules<Command>,
        stored_state: Stored<Command>,
    ) -> Self {
        let mut sink = EffectRecorder::new(config.id, stored_state.clone());
        let node = Node::start_with(features, 0, config, rules, stored_state, &mut sink);
        Self { node, sink }
    }

    /// Starts node n1 with a log of no-ops, one per element of `log_terms`. The node's current term is the
    /// term of the last entry.
    pub(crate) fn with_log(voter_count: u8, log_terms: &[Term]) -> Self {
        Self::with_log_and_term(voter_count, log_terms, log_terms.last().copied().unwrap_or(0))
    }

    /// Like `with_log`, but the node starts in `current_term` and has not voted.
    pub(crate) fn with_log_and_term(voter_count: u8, log_terms: &[Term], current_term: Term) -> Self {
        let hard_state = HardState { current_term, voted_for: None };
        let stored_state = Stored { hard_state, entries: no_ops(log_terms), ..Stored::default() };
        Self::start(config(1, voter_count), Rules::PAPER, stored_state)
    }

    /// Starts n1 and makes it a candidate in the next term.
    pub(crate) fn candidate(voter_count: u8, log_terms: &[Term]) -> Self {
        let mut server = Self::with_log(voter_count, log_terms);
        server.election_timeout();
        server
    }

    /// Starts node n1 and elects it in the next term with a bare majority. The no-op that n1 appends as
    /// the new leader is already durable.
    pub(crate) fn leader(voter_count: u8, log_terms: &[Term]) -> Self {
        let mut server = Self::candidate(voter_count, log_terms);
        let term = server.node.current_term();
        for voter in 2..=voter_count / 2 + 1 {
            server.receive(voter, vote_reply(term, true));
        }
        server.finish_sync();
        assert_eq!(server.node.role(), Role::Leader);
        server
    }

    pub(crate) fn election_timeout(&mut self) {
        self.step(|node, sink| node.election_timeout(sink));
    }

    pub(crate) fn heartbeat_timeout(&mut self) {
        self.step(|node, sink| node.heartbeat_timeout(sink));
    }

    pub(crate) fn compact(&mut self) {
        self.step(|node, sink| node.compact(sink));
    }

    pub(crate) fn receive(&mut self, from: u8, message: Message<'_, Command>) {
        self.step(|node, sink| node.receive(node_id(from), message, sink));
    }

    pub(crate) fn propose(&mut self, command: &str) -> Result<Index, Refused> {
        self.step(|node, sink| node.request(command.to_owned(), sink))
    }

    /// Completes the oldest asynchronous fsync. Returns false if no fsync was in progress.
    pub(crate) fn finish_sync(&mut self) -> bool {
        self.sink.effects.clear();
        let last_index = self.sink.disk.finish_sync();
        if let Some(last_index) = last_index {
            self.step(|node, sink| node.durable(last_index, sink));
        }
        last_index.is_some()
    }

    pub(crate) fn step<T>(&mut self, event: impl FnOnce(&mut Node<Command>, &mut EffectRecorder) -> T) -> T {
        self.sink.effects.clear();
        let result = event(&mut self.node, &mut self.sink);
        let expected_timer =
            if self.node.role() == Role::Leader { Timer::Heartbeat } else { Timer::Election };
        assert_eq!(
            self.sink.running_timers,
            [expected_timer],
            "{} is a {:?}",
            self.sink.id,
            self.node.role()
        );
        assert_eq!(self.node.hard_state(), self.sink.disk.durable_state.hard_state, "a step ends durable");
        assert_eq!(
            self.expected_disk_state(),
            self.sink.disk.state_after_sync(),
            "a step writes all that it changes"
        );
        result
    }

    /// The node's in-memory state that should be on its disk.
    fn expected_disk_state(&self) -> Stored<Command> {
        let log = self.node.log();
        let (hard_state, snapshot) = (self.node.hard_state(), *log.snapshot());
        Stored { hard_state, snapshot, entries: log.suffix(1).to_vec() }
    }

    /// The effects of the last event that the node handled, formatted by the `notation` module.
    pub(crate) fn effects(&self) -> Vec<String> {
        self.sink.effects.iter().map(ToString::to_string).collect()
    }

    /// The messages that the node sent while handling the last event, formatted like `effects`.
    pub(crate) fn sent_messages(&self) -> Vec<String> {
        self.effects().into_iter().filter(|effect| effect.starts_with("->")).collect()
    }

    pub(crate) fn log_terms(&self) -> Vec<Term> {
        self.node.log().suffix(1).iter().map(|entry| entry.term).collect()
    }
}

/// Converts a 1-based node number, as in the name n1, to a `NodeId`.
pub(crate) fn node_id(node_number: u8) -> NodeId {
    NodeId(node_number - 1)
}

pub(crate) fn config(node_number: u8, voter_count: u8) -> Config {
    let voters = (0..voter_count).map(NodeId).collect();
    Config { id: node_id(node_number), voters, entries_per_append: 64, snapshot_every: u64::MAX }
}

pub(crate) fn no_ops(log_terms: &[Term]) -> Vec<Entry<Command>> {
    log_terms.iter().map(|term| Entry { term: *term, command: None }).collect()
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

pub(crate) fn append_entries(
    term: Term,
    (prev_log_index, prev_log_term): (Index, Term),
    entries: &[Entry<Command>],
    leader_commit: Index,
) -> Message<'_, Command> {
    Message { term, body: append_entries_body(prev_log_index, prev_log_term, entries, leader_commit) }
}

/// Builds a snapshot. By convention, the decimal digits of `state` are the terms of the no-op
/// entries that the snapshot covers.
pub(crate) fn snapshot(last_index: Index, last_term: Term, state: u64) -> Snapshot {
    Snapshot { last_index, last_term, state }
}

pub(crate) fn install_snapshot(term: Term, snapshot: Snapshot) -> Message<'static, Command> {
    Message { term, body: Body::InstallSnapshot(snapshot) }
}

pub(crate) fn append_accepted(term: Term, match_index: Index) -> Message<'static, Command> {
    Message { term, body: Body::AppendEntriesReply(Verdict::Accepted { match_index }) }
}

pub(crate) fn append_rejected(
    term: Term,
    prev_log_index: Index,
    conflict_index: Index,
    conflict_term: Option<Term>,
) -> Message<'static, Command> {
    let verdict = Verdict::Rejected { prev_log_index, conflict_term, conflict_index };
    Message { term, body: Body::AppendEntriesReply(verdict) }
}

fn append_entries_body(
    prev_log_index: Index,
    prev_log_term: Term,
    entries: &[Entry<Command>],
    leader_commit: Index,
) -> Body<'_, Command> {
    Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit }
}
