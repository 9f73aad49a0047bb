//! Adapter for the crate sailing-proto, a Raft without input and output.
//!
//! Storage is two traits. A write is handed in and reported as durable later, and the node goes on meanwhile. So the
//! adapter never waits for the disk. It sends whatever comes out of sailing at once: which message needs a durable write
//! is sailing's decision.
//!
//! A candidate of sailing asks for votes before its own vote is durable, and counts its own vote only afterwards. After a
//! crash it may be back in an earlier term and vote for another node. The documentation of sailing says so, and the
//! system waives the three properties that forbid it.
//!
//! The hard state of sailing also contains the commit index, which is kept beside term and vote.
//!
//! With `check_quorum` or `pre_vote` the hard state contains a promise as well, which must not be lost. So the adapter
//! leaves both off, as they are by default. Without them a node that hears the others and is not heard goes on to new
//! terms, and no longer follows the leader.

use bytes::Bytes;
use sailing_proto::{Config, Data, Endpoint, EntriesRead, EntryKind, LogDone, LogStore, MaybeOwned, Message};
use sailing_proto::{HardState as TheirHardState, Index as TheirIndex, Instant, OpId, ProposeError};
use sailing_proto::{
    SnapshotChunkRead, SnapshotMeta, StableDone, StableStore, StateMachine, Term as TheirTerm,
};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::fmt;
use std::ops::Range;
use std::time::Duration;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Timer};

/// The system sailing. It has no options and takes no snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Sailing;

impl System for Sailing {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        match choice.options.keys().chain(&choice.bug).next() {
            Some(name) => Err(Unsupported(format!("sailing has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn waives() -> &'static [Property] {
        &[Property::PersistBeforeSend, Property::TermsGoUp, Property::OneVoteATerm]
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let HardState { term, vote } = boot.hard_state;
        let vote = vote.map(|node| u64::from(node.0));
        let commit = effects.kept().try_into().map_or(0, u64::from_le_bytes);
        let hard_state = TheirHardState::initial()
            .with_term(TheirTerm::new(term))
            .with_vote(vote)
            .with_commit(TheirIndex::new(commit));
        let mut log = Log { entries: boot.log.iter().zip(1..).map(theirs).collect(), ..Log::default() };
        let mut stable = Stable { hard_state, ..Stable::default() };
        let config = Config::try_new(
            boot.node.0.into(),
            (0..boot.voters).map(u64::from).collect(),
            Duration::from_nanos(boot.election_timeout.0),
            Duration::from_nanos(boot.heartbeat),
        )
        .expect("heartbeat must be shorter than election_timeout")
        .with_snapshot_threshold(usize::MAX);
        let now = instant(effects.clock());
        let endpoint = if term == 0 && boot.log.is_empty() {
            Endpoint::new(config, now, boot.luck, Machine)
        } else {
            // The clock goes on while a node is down, so it numbers the starts.
            Endpoint::restart(config, now, boot.luck, Machine, effects.clock() + 1, &mut log, &mut stable)
        };
        let (me, syncing, skipped, applied, changed_from) = (boot.node, VecDeque::new(), 0, 0, None);
        let mut server = Server { me, endpoint, log, stable, syncing, skipped, applied, changed_from };
        server.carry_out(effects);
        server
    }
}

/// A node of sailing with its storage.
pub struct Server {
    me: NodeId,
    endpoint: Endpoint<u64, Machine>,
    log: Log,
    stable: Stable,
    /// What the disk is still busy with, a sync each.
    syncing: VecDeque<Writes>,
    /// How far the time of this node was set forward, to make election timeouts end early.
    skipped: Nanos,
    applied: Index,
    changed_from: Option<Index>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server")
            .field("me", &self.me)
            .field("term", &self.endpoint.term())
            .finish_non_exhaustive()
    }
}

/// Writes that become durable together.
#[derive(Debug)]
struct Writes {
    appended: Vec<OpId>,
    hard_states: Vec<(OpId, TheirHardState<u64>)>,
}

/// The state machine. The world has the real one, so this one only takes the commands.
#[derive(Debug)]
struct Machine;

impl StateMachine for Machine {
    type Command = u64;
    type Response = ();
    type Snapshot = ();
    type Error = Infallible;

    fn apply(&mut self, _: TheirIndex, _: u64) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<(), Infallible> {
        Ok(())
    }

    fn restore(&mut self, (): ()) -> Result<(), Infallible> {
        Ok(())
    }
}

/// The log. What is handed in can be read at once.
#[derive(Debug, Default)]
struct Log {
    entries: Vec<sailing_proto::Entry>,
    /// Handed in and not yet written: the first index that changes, and the numbers of the writes.
    changed: Option<u64>,
    written: Vec<OpId>,
    durable: VecDeque<LogDone>,
}

impl LogStore for Log {
    type Error = Infallible;

    fn first_index(&self) -> TheirIndex {
        TheirIndex::new(1)
    }

    fn last_index(&self) -> TheirIndex {
        TheirIndex::new(self.entries.len() as u64)
    }

    fn term(&self, index: TheirIndex) -> Result<TheirTerm, Infallible> {
        let entry = index.get().checked_sub(1).and_then(|at| self.entries.get(at as usize));
        Ok(entry.map_or(TheirTerm::ZERO, sailing_proto::Entry::term))
    }

    fn entries(&self, range: Range<TheirIndex>, _: u64) -> Result<EntriesRead<'_>, Infallible> {
        let end = (range.end.get().saturating_sub(1) as usize).min(self.entries.len());
        let start = (range.start.get().saturating_sub(1) as usize).min(end);
        Ok(EntriesRead::Ready(MaybeOwned::Borrowed(&self.entries[start..end])))
    }

    fn submit_append(&mut self, id: OpId, entries: &[sailing_proto::Entry]) {
        if let Some(first) = entries.first().map(|entry| entry.index().get()) {
            assert!(first <= self.entries.len() as u64 + 1, "sailing appends at {first} and leaves a gap");
            self.entries.truncate(first as usize - 1);
            self.entries.extend_from_slice(entries);
            self.changed = Some(self.changed.map_or(first, |lowest| lowest.min(first)));
        }
        self.written.push(id);
    }

    fn compact(&mut self, _: TheirIndex) {
        unreachable!("without snapshots nothing is compacted")
    }

    fn restore(&mut self, _: TheirIndex, _: TheirTerm) {
        unreachable!("the adapter takes no snapshots")
    }

    fn poll(&mut self) -> Option<Result<LogDone, Infallible>> {
        self.durable.pop_front().map(Ok)
    }

    fn has_pending(&self) -> bool {
        !self.durable.is_empty()
    }
}

/// The store for the hard state.
#[derive(Debug)]
struct Stable {
    /// The hard state on the disk.
    hard_state: TheirHardState<u64>,
    written: Vec<(OpId, TheirHardState<u64>)>,
    durable: VecDeque<StableDone>,
}

impl Default for Stable {
    fn default() -> Self {
        Self { hard_state: TheirHardState::initial(), written: Vec::new(), durable: VecDeque::new() }
    }
}

impl StableStore for Stable {
    type NodeId = u64;
    type Error = Infallible;

    fn hard_state(&self) -> TheirHardState<u64> {
        self.hard_state
    }

    fn submit_write(&mut self, id: OpId, hard_state: TheirHardState<u64>) {
        self.written.push((id, hard_state));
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
        self.durable.pop_front().map(Ok)
    }

    fn has_pending(&self) -> bool {
        !self.durable.is_empty()
    }
}

/// A message of sailing. `None` only stands in memory that no message uses yet.
#[derive(Clone, Debug, Default)]
pub struct Wire(Option<Message<u64>>);

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let now = self.now(effects);
        match event {
            Event::Timer(Timer::Interval) => {
                self.endpoint.handle_timeout(now, &mut self.log, &mut self.stable)
            }
            // A scenario makes the election timer run out. To sailing, time makes a leap.
            Event::Timer(Timer::Election) if !self.endpoint.role().is_leader() => {
                let deadline = self.endpoint.poll_timeout().unwrap_or(now);
                self.skipped += deadline.duration_since(now).as_nanos() as Nanos;
                self.endpoint.handle_timeout(deadline.max(now), &mut self.log, &mut self.stable);
            }
            Event::Message { from, message: Wire(Some(message)) } => {
                let (from, message) = (from.0.into(), message.clone());
                self.endpoint.handle_message(now, &mut self.log, &mut self.stable, from, message);
            }
            Event::Request { command, .. } => {
                match self.endpoint.propose(now, &mut self.log, &self.stable, &command.word()) {
                    Ok(_) => {}
                    Err(ProposeError::NotLeader { leader }) => {
                        effects.refuse(command, NotLeader { hint: leader.map(|node| NodeId(node as u8)) });
                    }
                    Err(error) => panic!("sailing rejected a command: {error}"),
                }
            }
            Event::Durable(_) => {
                self.report_durable();
                self.endpoint.handle_storage(now, &mut self.log, &mut self.stable);
            }
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Message { message: Wire(None), .. } => {}
        }
        self.carry_out(effects);
    }

    fn describe(Wire(message): &Wire) -> MessageInfo {
        let Some(message) = message else { return MessageInfo::default() };
        let brief = MessageInfo { term: message.term().get(), ..MessageInfo::default() };
        if let Message::RequestVote(_) = message {
            return MessageInfo { kind: Kind::RequestVote, ..brief };
        }
        if let Message::VoteResponse(reply) = message {
            return MessageInfo { kind: Kind::RequestVoteReply, granted: Some(!reply.reject()), ..brief };
        }
        if let Message::AppendEntries(call) = message {
            return MessageInfo {
                kind: Kind::AppendEntries,
                commit_index: Some(call.leader_commit().get()),
                prev_log_index: call.prev_log_index().get(),
                entries: call.entries().len() as u32,
                ..brief
            };
        }
        if let Message::AppendResponse(reply) = message {
            return MessageInfo {
                kind: Kind::AppendEntriesReply,
                granted: Some(!reply.reject()),
                acknowledged: (!reply.reject()).then(|| reply.match_index().get()),
                ..brief
            };
        }
        brief
    }
}

impl Server {
    fn now(&self, effects: &Effects<'_, Self>) -> Instant {
        instant(effects.clock() + self.skipped)
    }

    /// Writes and sends what sailing has handed out.
    fn carry_out(&mut self, effects: &mut Effects<'_, Self>) {
        let now = self.now(effects);
        while self.log.has_pending() || self.stable.has_pending() {
            self.endpoint.handle_storage(now, &mut self.log, &mut self.stable);
        }
        self.endpoint.flush_appends(now, &self.log, &self.stable);
        self.write(effects);
        while let Some(outgoing) = self.endpoint.poll_message() {
            let (to, message) = outgoing.into_parts();
            effects.send(NodeId(to as u8), &Wire(Some(message)));
        }
        while self.endpoint.poll_event().is_some() {}
        if let Some(reason) = self.endpoint.poison_reason() {
            panic!("sailing hit a fatal error: {}", reason.as_str());
        }
        self.apply(effects);
        if let Some(deadline) = self.endpoint.poll_timeout() {
            effects.set_interval_timer((deadline.duration_since(now).as_nanos() as Nanos).max(1));
        }
    }

    /// Hands to the disk what sailing has handed in.
    fn write(&mut self, effects: &mut Effects<'_, Self>) {
        let appended = std::mem::take(&mut self.log.written);
        let hard_states = std::mem::take(&mut self.stable.written);
        if appended.is_empty() && hard_states.is_empty() {
            return;
        }
        for (_, hard_state) in &hard_states {
            let (term, vote) = (hard_state.term().get(), hard_state.vote());
            effects.keep(&hard_state.commit().get().to_le_bytes());
            effects.write(Some(HardState { term, vote: vote.map(|node| NodeId(node as u8)) }), None);
        }
        if let Some(first) = self.log.changed.take() {
            let entries: Vec<Entry> = self.log.entries[first as usize - 1..].iter().map(ours).collect();
            effects.write(None, Some((first, &entries)));
            self.changed_from = Some(self.changed_from.map_or(first, |lowest| lowest.min(first)));
        }
        self.syncing.push_back(Writes { appended, hard_states });
        effects.sync_async(0);
    }

    /// Reports the writes of the oldest sync to sailing.
    fn report_durable(&mut self) {
        let Some(Writes { appended, hard_states }) = self.syncing.pop_front() else { return };
        for (id, hard_state) in hard_states {
            self.stable.hard_state = hard_state;
            self.stable.durable.push_back(StableDone::Wrote(id));
        }
        self.log.durable.extend(appended.into_iter().map(LogDone::Appended));
    }

    fn apply(&mut self, effects: &mut Effects<'_, Self>) {
        while self.applied < self.endpoint.applied_index().get() {
            self.applied += 1;
            let Entry { term, command } = self.entry(self.applied);
            effects.apply(self.applied, command);
            let mine = self.endpoint.role().is_leader() && term == self.endpoint.term().get();
            if let Some(command) = command.filter(|_| mine) {
                effects.reply(command, self.applied);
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
            last_applied: self.applied,
            last_index: self.log.entries.len() as Index,
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        ours(&self.log.entries[index as usize - 1])
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }
}

fn instant(clock: Nanos) -> Instant {
    Instant::from_origin(Duration::from_nanos(clock))
}

fn ours(entry: &sailing_proto::Entry) -> Entry {
    let word = entry.kind().is_normal().then(|| u64::decode_exact(entry.data_bytes()).ok()).flatten();
    Entry { term: entry.term().get(), command: word.and_then(Command::from_word) }
}

fn theirs((entry, index): (&Entry, u64)) -> sailing_proto::Entry {
    let mut data = Vec::new();
    if let Some(command) = entry.command {
        command.word().encode(&mut data);
    }
    let kind = if entry.command.is_some() { EntryKind::Normal } else { EntryKind::Empty };
    sailing_proto::Entry::new(TheirTerm::new(entry.term), TheirIndex::new(index), kind, data.into())
}
