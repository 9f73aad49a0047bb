//! Adapter for the crate sailing-proto, a sans-I/O Raft.
//!
//! Storage consists of two traits. Writes are submitted and reported durable later, while the node
//! keeps running, so the adapter never blocks on the disk. It sends sailing's messages immediately:
//! sailing itself decides which messages must wait for a durable write.
//!
//! A sailing candidate requests votes before its own vote is durable, and counts its own vote only
//! afterwards. After a crash, the candidate may return to an earlier term and vote for another
//! node. sailing documents this behavior, so the system waives the three properties in `waives`.
//!
//! sailing's hard state also contains the commit index, which is persisted with the term and vote.
//!
//! With `check_quorum` or `pre_vote`, sailing adds state to the hard state that must survive a
//! crash, so the adapter leaves both options at their default, off. Without these options, a node
//! that can receive but not send keeps incrementing its term and stops following the leader.

use bytes::Bytes;
use sailing_proto::{Config, Data, Endpoint, EntriesRead, EntryKind, LogDone, LogStore, MaybeOwned, Message};
use sailing_proto::{HardState as LibraryHardState, Index as LibraryIndex, Instant, OpId, ProposeError};
use sailing_proto::{
    SnapshotChunkRead, SnapshotMeta, StableDone, StableStore, StateMachine, Term as LibraryTerm,
};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::fmt;
use std::ops::Range;
use std::time::Duration;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::{SystemConfig, Timing};
use whitewater_sim::contract_types::{HardState, NotLeader, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};

/// The sailing system. It has no options and takes no snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Sailing;

impl System for Sailing {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        match config.options.keys().chain(&config.bug).next() {
            Some(name) => Err(Unsupported(format!("sailing has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn check_timing(timing: Timing) -> Result<(), Unsupported> {
        let [timeout, heartbeat] = [timing.election_timeout_min, timing.heartbeat].map(Duration::from_nanos);
        Config::try_new(0_u64, vec![0], timeout, heartbeat).map(drop).map_err(|error| {
            Unsupported(format!(
                "sailing refuses these timeouts: {error}; change `heartbeat` or `election_timeout`"
            ))
        })
    }

    fn waives() -> &'static [Property] {
        &[Property::PersistBeforeSend, Property::TermsGoUp, Property::OneVoteATerm]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let HardState { term, vote } = start_state.hard_state;
        let vote = vote.map(|node| u64::from(node.0));
        let commit_index = effects.kept().try_into().map_or(0, u64::from_le_bytes);
        let hard_state = LibraryHardState::initial()
            .with_term(LibraryTerm::new(term))
            .with_vote(vote)
            .with_commit(LibraryIndex::new(commit_index));
        let mut log = Log {
            entries: start_state.log.iter().zip(1..).map(to_sailing_entry).collect(),
            ..Log::default()
        };
        let mut hard_state_store = HardStateStore { hard_state, ..HardStateStore::default() };
        let config = Config::try_new(
            start_state.node.0.into(),
            (0..start_state.voters).map(u64::from).collect(),
            Duration::from_nanos(start_state.election_timeout.0),
            Duration::from_nanos(start_state.heartbeat),
        )
        .expect("the timeouts have been checked")
        .with_snapshot_threshold(usize::MAX);
        let now = to_instant(effects.clock());
        let endpoint = if term == 0 && start_state.log.is_empty() {
            Endpoint::new(config, now, start_state.luck, NoopStateMachine)
        } else {
            // The clock keeps running while a node is down, so it serves as an increasing boot number.
            Endpoint::restart(
                config,
                now,
                start_state.luck,
                NoopStateMachine,
                effects.clock() + 1,
                &mut log,
                &mut hard_state_store,
            )
        };
        let (node_id, pending_syncs, clock_offset, last_applied, first_changed_index) =
            (start_state.node, VecDeque::new(), 0, 0, None);
        let mut server = Server {
            node_id,
            endpoint,
            log,
            hard_state_store,
            pending_syncs,
            clock_offset,
            last_applied,
            first_changed_index,
        };
        server.flush_effects(effects);
        server
    }
}

/// A sailing node and its storage.
pub struct Server {
    node_id: NodeId,
    endpoint: Endpoint<u64, NoopStateMachine>,
    log: Log,
    hard_state_store: HardStateStore,
    /// Writes that are not yet durable, one batch per outstanding fsync.
    pending_syncs: VecDeque<WriteBatch>,
    /// How far this node's clock was advanced to force election timeouts.
    clock_offset: Nanos,
    last_applied: Index,
    first_changed_index: Option<Index>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server")
            .field("me", &self.node_id)
            .field("term", &self.endpoint.term())
            .finish_non_exhaustive()
    }
}

/// Writes that become durable together.
#[derive(Debug)]
struct WriteBatch {
    append_op_ids: Vec<OpId>,
    hard_states: Vec<(OpId, LibraryHardState<u64>)>,
}

/// A state machine that discards its commands. The simulator keeps the actual replicated state.
#[derive(Debug)]
struct NoopStateMachine;

impl StateMachine for NoopStateMachine {
    type Command = u64;
    type Response = ();
    type Snapshot = ();
    type Error = Infallible;

    fn apply(&mut self, _: LibraryIndex, _: u64) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<(), Infallible> {
        Ok(())
    }

    fn restore(&mut self, (): ()) -> Result<(), Infallible> {
        Ok(())
    }
}

/// The in-memory log. Submitted entries are readable immediately.
#[derive(Debug, Default)]
struct Log {
    entries: Vec<sailing_proto::Entry>,
    /// The lowest index changed by submitted appends that are not yet written to the disk.
    first_unwritten_index: Option<u64>,
    /// The operation IDs of the submitted appends that are not yet written to the disk.
    unwritten_op_ids: Vec<OpId>,
    completions: VecDeque<LogDone>,
}

impl LogStore for Log {
    type Error = Infallible;

    fn first_index(&self) -> LibraryIndex {
        LibraryIndex::new(1)
    }

    fn last_index(&self) -> LibraryIndex {
        LibraryIndex::new(self.entries.len() as u64)
    }

    fn term(&self, index: LibraryIndex) -> Result<LibraryTerm, Infallible> {
        let entry = index.get().checked_sub(1).and_then(|offset| self.entries.get(offset as usize));
        Ok(entry.map_or(LibraryTerm::ZERO, sailing_proto::Entry::term))
    }

    fn entries(&self, range: Range<LibraryIndex>, _: u64) -> Result<EntriesRead<'_>, Infallible> {
        let end = (range.end.get().saturating_sub(1) as usize).min(self.entries.len());
        let start = (range.start.get().saturating_sub(1) as usize).min(end);
        Ok(EntriesRead::Ready(MaybeOwned::Borrowed(&self.entries[start..end])))
    }

    fn submit_append(&mut self, id: OpId, entries: &[sailing_proto::Entry]) {
        if let Some(first_index) = entries.first().map(|entry| entry.index().get()) {
            assert!(
                first_index <= self.entries.len() as u64 + 1,
                "sailing appends at {first_index} and leaves a gap"
            );
            self.entries.truncate(first_index as usize - 1);
            self.entries.extend_from_slice(entries);
            self.first_unwritten_index =
                Some(self.first_unwritten_index.map_or(first_index, |lowest| lowest.min(first_index)));
        }
        self.unwritten_op_ids.push(id);
    }

    fn compact(&mut self, _: LibraryIndex) {
        unreachable!("without snapshots nothing is compacted")
    }

    fn restore(&mut self, _: LibraryIndex, _: LibraryTerm) {
        unreachable!("the adapter takes no snapshots")
    }

    fn poll(&mut self) -> Option<Result<LogDone, Infallible>> {
        self.completions.pop_front().map(Ok)
    }

    fn has_pending(&self) -> bool {
        !self.completions.is_empty()
    }
}

/// sailing's storage for the term, vote and commit index.
#[derive(Debug)]
struct HardStateStore {
    /// The durable hard state.
    hard_state: LibraryHardState<u64>,
    unwritten_states: Vec<(OpId, LibraryHardState<u64>)>,
    completions: VecDeque<StableDone>,
}

impl Default for HardStateStore {
    fn default() -> Self {
        Self {
            hard_state: LibraryHardState::initial(),
            unwritten_states: Vec::new(),
            completions: VecDeque::new(),
        }
    }
}

impl StableStore for HardStateStore {
    type NodeId = u64;
    type Error = Infallible;

    fn hard_state(&self) -> LibraryHardState<u64> {
        self.hard_state
    }

    fn submit_write(&mut self, id: OpId, hard_state: LibraryHardState<u64>) {
        self.unwritten_states.push((id, hard_state));
    }

    fn submit_snapshot(&mut self, _: OpId, _: SnapshotMeta<u64>, _: Bytes) {
        unreachable!("the adapter takes no snapshots")
    }

    fn snapshot(&self) -> Option<(SnapshotMeta<u64>, Bytes)> {
        None
    }

    fn durable_snapshot(&self) -> Option<SnapshotMeta<u64>> {
        None
    }

    fn snapshot_chunk(
        &self,
        _: u64,
        _: u64,
    ) -> Option<Result<(SnapshotMeta<u64>, u64, SnapshotChunkRead), Infallible>> {
        None
    }

    fn accept_snapshot_chunk(
        &mut self,
        _: &SnapshotMeta<u64>,
        _: u64,
        _: u64,
        _: &Bytes,
    ) -> Result<u64, Infallible> {
        unreachable!("the adapter takes no snapshots")
    }

    fn take_staged_snapshot(&mut self, _: &SnapshotMeta<u64>) -> Option<Bytes> {
        None
    }

    fn discard_snapshot_staging(&mut self) {}

    fn poll(&mut self) -> Option<Result<StableDone, Infallible>> {
        self.completions.pop_front().map(Ok)
    }

    fn has_pending(&self) -> bool {
        !self.completions.is_empty()
    }
}

/// A sailing message. `None` is the default value for the simulator's unused message buffers.
#[derive(Clone, Debug, Default)]
pub struct Wire(Option<Message<u64>>);

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let now = self.now(effects);
        match event {
            Event::Timer(Timer::Interval) => {
                self.endpoint.handle_timeout(now, &mut self.log, &mut self.hard_state_store)
            }
            // A scenario forces an election timeout: advance the node's clock to the election deadline.
            Event::Timer(Timer::Election) if !self.endpoint.role().is_leader() => {
                let deadline = self.endpoint.poll_timeout().unwrap_or(now);
                self.clock_offset += deadline.duration_since(now).as_nanos() as Nanos;
                self.endpoint.handle_timeout(deadline.max(now), &mut self.log, &mut self.hard_state_store);
            }
            Event::Message { from, message: Wire(Some(message)) } => {
                let (from, message) = (from.0.into(), message.clone());
                self.endpoint.handle_message(now, &mut self.log, &mut self.hard_state_store, from, message);
            }
            Event::Request { command, .. } => {
                match self.endpoint.propose(now, &mut self.log, &self.hard_state_store, &command.word()) {
                    Ok(_) => {}
                    Err(ProposeError::NotLeader { leader }) => {
                        effects.refuse(command, NotLeader { hint: leader.map(|node| NodeId(node as u8)) });
                    }
                    Err(error) => panic!("sailing rejected a command: {error}"),
                }
            }
            Event::Durable(_) => {
                self.notify_writes_durable();
                self.endpoint.handle_storage(now, &mut self.log, &mut self.hard_state_store);
            }
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Message { message: Wire(None), .. } => {}
        }
        self.flush_effects(effects);
    }

    fn describe(Wire(message): &Wire) -> MessageInfo {
        let Some(message) = message else { return MessageInfo::default() };
        let base_info = MessageInfo { term: message.term().get(), ..MessageInfo::default() };
        if let Message::RequestVote(_) = message {
            return MessageInfo { kind: Kind::RequestVote, ..base_info };
        }
        if let Message::VoteResponse(reply) = message {
            return MessageInfo { kind: Kind::RequestVoteReply, granted: Some(!reply.reject()), ..base_info };
        }
        if let Message::AppendEntries(request) = message {
            return MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(request.leader_commit().get()),
                prev_log_index: request.prev_log_index().get(),
                entries: request.entries().len() as u32,
                ..base_info
            };
        }
        if let Message::AppendResponse(reply) = message {
            return MessageInfo {
                kind: Kind::AppendEntriesReply,
                granted: Some(!reply.reject()),
                acknowledged: (!reply.reject()).then(|| reply.match_index().get()),
                ..base_info
            };
        }
        base_info
    }
}

impl Server {
    fn now(&self, effects: &Effects<'_, Self>) -> Instant {
        to_instant(effects.clock() + self.clock_offset)
    }

    /// Writes sailing's submitted state, sends its messages, applies entries and resets the timer.
    fn flush_effects(&mut self, effects: &mut Effects<'_, Self>) {
        let now = self.now(effects);
        while self.log.has_pending() || self.hard_state_store.has_pending() {
            self.endpoint.handle_storage(now, &mut self.log, &mut self.hard_state_store);
        }
        self.endpoint.flush_appends(now, &self.log, &self.hard_state_store);
        self.persist(effects);
        while let Some(outgoing) = self.endpoint.poll_message() {
            let (to, message) = outgoing.into_parts();
            effects.send(NodeId(to as u8), &Wire(Some(message)));
        }
        while self.endpoint.poll_event().is_some() {}
        if let Some(reason) = self.endpoint.poison_reason() {
            panic!("sailing hit a fatal error: {}", reason.as_str());
        }
        self.apply_committed(effects);
        if let Some(deadline) = self.endpoint.poll_timeout() {
            effects.set_interval_timer((deadline.duration_since(now).as_nanos() as Nanos).max(1));
        }
    }

    /// Writes the submitted hard states and entries to the disk, and starts an asynchronous fsync.
    fn persist(&mut self, effects: &mut Effects<'_, Self>) {
        let append_op_ids = std::mem::take(&mut self.log.unwritten_op_ids);
        let hard_states = std::mem::take(&mut self.hard_state_store.unwritten_states);
        if append_op_ids.is_empty() && hard_states.is_empty() {
            return;
        }
        for (_, hard_state) in &hard_states {
            let (term, vote) = (hard_state.term().get(), hard_state.vote());
            effects.keep(&hard_state.commit().get().to_le_bytes());
            effects.write(Some(HardState { term, vote: vote.map(|node| NodeId(node as u8)) }), None);
        }
        if let Some(first_index) = self.log.first_unwritten_index.take() {
            let entries: Vec<Entry> =
                self.log.entries[first_index as usize - 1..].iter().map(to_sim_entry).collect();
            effects.write(None, Some((first_index, &entries)));
            self.first_changed_index =
                Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
        }
        self.pending_syncs.push_back(WriteBatch { append_op_ids, hard_states });
        effects.sync_async(0);
    }

    /// Notifies sailing that the writes covered by the oldest outstanding fsync are durable.
    fn notify_writes_durable(&mut self) {
        let Some(WriteBatch { append_op_ids, hard_states }) = self.pending_syncs.pop_front() else { return };
        for (id, hard_state) in hard_states {
            self.hard_state_store.hard_state = hard_state;
            self.hard_state_store.completions.push_back(StableDone::Wrote(id));
        }
        self.log.completions.extend(append_op_ids.into_iter().map(LogDone::Appended));
    }

    fn apply_committed(&mut self, effects: &mut Effects<'_, Self>) {
        while self.last_applied < self.endpoint.applied_index().get() {
            self.last_applied += 1;
            let Entry { term, command } = self.entry(self.last_applied);
            effects.apply(self.last_applied, command);
            let should_reply = self.endpoint.role().is_leader() && term == self.endpoint.term().get();
            if let Some(command) = command.filter(|_| should_reply) {
                effects.reply(command, self.last_applied);
            }
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let role = match self.endpoint.role() {
            sailing_proto::Role::Follower | sailing_proto::Role::PreCandidate => Role::Follower,
            sailing_proto::Role::Candidate => Role::Candidate,
            sailing_proto::Role::Leader => Role::Leader,
        };
        Observation {
            role,
            term: self.endpoint.term().get(),
            commit_index: self.endpoint.commit_index().get(),
            last_applied: self.last_applied,
            last_index: self.log.entries.len() as Index,
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        to_sim_entry(&self.log.entries[index as usize - 1])
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}

fn to_instant(clock: Nanos) -> Instant {
    Instant::from_origin(Duration::from_nanos(clock))
}

fn to_sim_entry(entry: &sailing_proto::Entry) -> Entry {
    let encoded_command =
        entry.kind().is_normal().then(|| u64::decode_exact(entry.data_bytes()).ok()).flatten();
    Entry { term: entry.term().get(), command: encoded_command.and_then(Command::from_word) }
}

fn to_sailing_entry((entry, index): (&Entry, u64)) -> sailing_proto::Entry {
    let mut data = Vec::new();
    if let Some(command) = entry.command {
        command.word().encode(&mut data);
    }
    let kind = if entry.command.is_some() { EntryKind::Normal } else { EntryKind::Empty };
    sailing_proto::Entry::new(LibraryTerm::new(entry.term), LibraryIndex::new(index), kind, data.into())
}
