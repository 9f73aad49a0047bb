//! Adapter for the crate openraft.
//!
//! openraft is asynchronous. It runs on a single-threaded runtime with virtual time (`runtime`),
//! with storage and a network that queue its requests (`io`). After each event the adapter runs all
//! tasks until they block, then executes the queued requests in order. The interval timer fires at
//! openraft's next sleep deadline.
//!
//! In openraft a term can have several successive leaders, and a (term, node) pair plays the role
//! of Raft's term. The simulator's term encodes this pair: the term in the high bits and the node in
//! the low eight. openraft's flag for a vote granted by a quorum is persisted alongside the vote.
//!
//! openraft numbers entries from 0, so its entry `i` has index `i + 1` here. The first entry is the
//! initial membership, which the simulator knows, and so appears as a no-op.

mod io;
mod members;
mod options;
mod rpc;
mod runtime;
mod state_machine;
mod status;

use io::{IoRequest, IoState, LogEntry, Request, SimulatedIo, StoredSnapshot, Types};
use members::{to_ids, to_raft_members, to_sim_members};
use openraft::async_runtime::AsyncOneshotSendExt;
use openraft::error::{CheckIsLeaderError, ClientWriteError, RaftError};
use openraft::{EntryPayload, LeaderId, LogId, Raft, Vote};
use runtime::Executor;
use state_machine::to_words;
use status::{NodeStatus, node_status, stored_status};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_scenario::plan::{SystemConfig, Timing};
use whitewater_sim::contract_types::{HardState, NotLeader, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

pub use io::Wire;
pub(crate) use options::ConfiguredOpenraft;

/// Number of recent request IDs kept per peer to detect duplicates.
const MAX_RECENT_REQUEST_IDS: usize = 1000;

const COMMIT_KEY: &str = "committed";
/// The simulated log cannot start beyond its snapshot. So a purge beyond it is stored as a value.
const PURGE_KEY: &str = "purged";

/// The size of a chunk in a scenario with `capacity`. openraft's 3 MiB would exceed its own timeout on a slow link.
const CHUNK_BYTES: u64 = 64 * 1024;

/// The openraft system without options. The one in `THIRD_PARTY` also has snapshots, membership changes and ReadIndex.
#[derive(Clone, Copy, Debug)]
pub struct Openraft;

impl System for Openraft {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        match config.options.keys().chain(&config.bug).next() {
            Some(name) => Err(Unsupported(format!("openraft has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn check_timing(timing: Timing) -> Result<(), Unsupported> {
        ConfiguredOpenraft::check_timing(timing)
    }

    fn abilities(&self) -> &[Ability] {
        &[Ability::FlowControl]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        Server::start(ConfiguredOpenraft::default(), &start_state, effects)
    }
}

/// Rebuilds openraft's vote, snapshot and log from the simulated disk.
fn recover_state(
    start_state: &StartState<'_>,
    initial_members: Membership,
    effects: &mut Effects<'_, Server>,
) -> IoState {
    let HardState { term, vote } = start_state.hard_state;
    let vote = vote.map(|_| Vote { leader_id: to_leader_id(term), committed: effects.kept() == [1] });
    let to_payload = |members| EntryPayload::Membership(to_raft_members(members));
    let to_log_entry = |(index, entry): (Index, &Entry)| LogEntry {
        log_id: to_log_id(index, entry.term),
        payload: match entry.command {
            Some(command) => {
                Membership::from_command(command).map_or(EntryPayload::Normal(command.word()), to_payload)
            }
            None if index == 1 => to_payload(initial_members),
            None => EntryPayload::Blank,
        },
    };
    let mut snapshot = StoredSnapshot::default();
    if start_state.snapshot.last_index > 0 {
        effects.restore(start_state.snapshot);
        snapshot = StoredSnapshot::load(start_state.snapshot, effects);
    }
    // openraft would claim the missing entries, and stop when it has to apply them. The checks cannot follow such a log.
    assert!(
        load_log_id(PURGE_KEY, effects) <= snapshot.applied.log_id,
        "openraft purged its log before it stored the snapshot, and a crash has left it with neither"
    );
    IoState {
        saved_commit: load_log_id(COMMIT_KEY, effects),
        log: (start_state.snapshot.last_index + 1..).zip(start_state.log).map(to_log_entry).collect(),
        last_purged: snapshot.applied.log_id,
        applied: snapshot.applied.clone(),
        snapshot,
        vote,
        // Request IDs start at the current time, so that IDs from before a crash are not reused.
        last_request_id: effects.clock(),
        ..IoState::default()
    }
}

fn load_log_id(key: &str, effects: &Effects<'_, Server>) -> Option<LogId<u64>> {
    let [index, term] = to_words(effects.stored_values().find(|(name, _)| *name == key)?.1);
    Some(to_log_id(index, term))
}

fn save_log_id(key: &str, log_id: LogId<u64>, effects: &mut Effects<'_, Server>) {
    let words = [log_id.index + 1, to_sim_term(&log_id.leader_id)];
    effects.set_value(key, Some(words.map(u64::to_le_bytes).as_flattened()));
    effects.write(None, None);
    effects.sync();
}

/// An openraft node with its async executor, and its simulated disk and network.
pub struct Server {
    raft: Raft<Types>,
    executor: Rc<Executor>,
    io: SimulatedIo,
    /// Recent request IDs per peer, used to drop duplicates, which TCP would never deliver.
    recent_request_ids: Vec<BTreeSet<u64>>,
    /// openraft's role, term, commit index and configuration after the last step.
    status: NodeStatus,
    node_id: u64,
    /// Confirmed reads, by the index that must be applied first.
    waiting_reads: BTreeMap<Index, Vec<Command>>,
    options: ConfiguredOpenraft,
    first_changed_index: Option<Index>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("seen", &self.status).finish_non_exhaustive()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _executor_guard = self.executor.enter(0);
        self.executor.drop_tasks();
    }
}

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let _executor_guard = Rc::clone(&self.executor).enter(effects.clock());
        let raft = self.raft.clone();
        match event {
            Event::Message { from, message: Wire::Request(request_id, request) } => {
                if self.record_request_id(from, *request_id) {
                    self.serve_request(from, *request_id, Rc::clone(request));
                }
            }
            Event::Message { message: Wire::Response(request_id, response), .. } => {
                self.io.deliver_response(*request_id, response);
            }
            Event::Request { command, read_only: true } if self.options.has_read_index => {
                let io = self.io.clone();
                self.executor.spawn(async move {
                    // `ensure_linearizable` would wait on a Tokio watch channel, which wakes its receivers in a random order.
                    io.enqueue(match raft.get_read_log_id().await {
                        Ok((log_id, _)) => IoRequest::AnswerAt(to_sim_index(log_id), command),
                        Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(redirect))) => {
                            IoRequest::RejectNotLeader(command, redirect.leader_id)
                        }
                        Err(_) => IoRequest::RejectNotLeader(command, None),
                    });
                });
            }
            Event::Request { command, .. } => {
                let io = self.io.clone();
                self.executor.spawn(async move {
                    match raft.client_write(command.word()).await {
                        Ok(write_response) => {
                            io.enqueue(IoRequest::Reply(command, write_response.log_id.index + 1))
                        }
                        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(redirect))) => {
                            io.enqueue(IoRequest::RejectNotLeader(command, redirect.leader_id));
                        }
                        Err(_) => {}
                    }
                });
            }
            // A scenario can force an election timeout. Leaders have no election timer.
            Event::Timer(Timer::Election) if self.status.role != Role::Leader => {
                self.executor.spawn(async move {
                    raft.trigger().elect().await.expect("openraft runs");
                })
            }
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Durable(_) | Event::Message { message: Wire::Nothing, .. } => {}
        }
        self.run_until_idle(effects);
    }

    fn describe(message: &Wire) -> MessageInfo {
        rpc::describe(message)
    }

    fn called(message: &Wire) -> Option<&'static str> {
        matches!(message, Wire::Response(..)).then_some("ChunkReply")
    }

    fn log_position(message: &Wire) -> Option<(Index, Term)> {
        let Wire::Request(_, request) = message else { return None };
        let log_id = match &**request {
            Request::Vote(request) => request.last_log_id,
            Request::AppendEntries(request) => request.prev_log_id,
            Request::InstallSnapshot(_) => return None,
        };
        Some((to_sim_index(log_id), to_sim_term(&log_id.unwrap_or_default().leader_id)))
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let _executor_guard = Rc::clone(&self.executor).enter(effects.clock());
        self.executor.spawn(members::change(self.raft.clone(), self.io.clone(), self.status.members, target));
        self.executor.run();
        let is_refusal =
            |request: &IoRequest| matches!(request, IoRequest::ChangeFailed(members) if *members == target);
        if self.io.0.borrow().pending_requests.iter().any(is_refusal) {
            effects.change_refused();
        }
        self.run_until_idle(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        let _executor_guard = Rc::clone(&self.executor).enter(effects.clock());
        let raft = self.raft.clone();
        self.executor.spawn(async move { raft.trigger().snapshot().await.expect("openraft runs") });
        self.run_until_idle(effects);
    }
}

impl Server {
    fn start(
        options: ConfiguredOpenraft,
        start_state: &StartState<'_>,
        effects: &mut Effects<'_, Self>,
    ) -> Self {
        let executor = Executor::new(start_state.luck);
        let _executor_guard = executor.enter(effects.clock());
        let has_dynamic_members = options.initial_voter_count > 0;
        let voter_count = if has_dynamic_members { options.initial_voter_count } else { start_state.voters };
        let members = Membership::with_first_voters(voter_count.into());
        let mut state = recover_state(start_state, members, effects);
        state.chunk_count = match options.snapshot_pieces {
            0 => effects.sizes().map_or(1, |sizes| sizes.state.div_ceil(CHUNK_BYTES).max(1)),
            count => count,
        };
        // Any other node waits until a leader adds it.
        let is_founder =
            start_state.node.0 < voter_count && !(has_dynamic_members && effects.has_replacement_disk());
        let is_first_start = is_founder && state.vote.is_none() && state.entry_count() == 0;
        let io = SimulatedIo(Rc::new(RefCell::new(state)));
        let config = Arc::new(options.raft_config(start_state));
        let raft_cell = Rc::new(RefCell::new(None));
        let task_io = io.clone();
        let task_raft_cell = Rc::clone(&raft_cell);
        let node_id = start_state.node.0.into();
        executor.spawn(async move {
            let log = task_io.clone();
            let state_machine = task_io.clone();
            let raft =
                Raft::new(node_id, config, task_io, log, state_machine).await.expect("the disk is readable");
            task_raft_cell.replace(Some(raft.clone()));
            if is_first_start {
                // Initialization fails if a peer's message arrived first. The node then learns the
                // membership from that peer.
                let _ = raft.initialize(to_ids(members.voters)).await;
            }
        });
        executor.run();
        let raft = raft_cell.take().expect("openraft starts without waiting for time");
        let recent_request_ids = vec![BTreeSet::new(); start_state.voters.into()];
        let mut server = Server {
            raft,
            executor,
            io,
            recent_request_ids,
            status: NodeStatus::default(),
            waiting_reads: BTreeMap::new(),
            node_id,
            options,
            first_changed_index: None,
        };
        server.run_until_idle(effects);
        server
    }

    /// Records a peer's request ID. Returns false for a duplicate.
    fn record_request_id(&mut self, from: NodeId, request_id: u64) -> bool {
        let recent_ids = &mut self.recent_request_ids[from.slot()];
        if recent_ids.len() > MAX_RECENT_REQUEST_IDS {
            recent_ids.pop_first();
        }
        recent_ids.insert(request_id)
    }

    /// Passes a peer's RPC to openraft and sends the response. If openraft has stopped, no response
    /// is sent.
    fn serve_request(&self, from: NodeId, request_id: u64, request: Rc<Request>) {
        let (raft, io) = (self.raft.clone(), self.io.clone());
        self.executor.spawn(async move {
            if let Some(response) = rpc::serve(&raft, &request).await {
                io.enqueue(IoRequest::Send(from, Wire::Response(request_id, Rc::new(response))));
            }
        });
    }

    /// Runs openraft until it is idle, refreshes its status, and executes its I/O requests.
    fn run_until_idle(&mut self, effects: &mut Effects<'_, Self>) {
        loop {
            self.executor.run();
            let answer = Rc::new(Cell::new(None));
            let core_answer = Rc::clone(&answer);
            self.raft.external_request(move |state| core_answer.set(Some(node_status(state))));
            self.executor.run();
            self.status = answer.get().unwrap_or_else(|| stored_status(&self.io.0.borrow(), self.node_id));
            let requests = std::mem::take(&mut self.io.0.borrow_mut().pending_requests);
            // Only a capture has a result, for which a task waits.
            let wakes_task = requests.iter().any(|request| matches!(request, IoRequest::Capture(..)));
            for request in requests {
                self.execute_request(request, effects);
            }
            if !wakes_task {
                break;
            }
        }
        let last_applied = to_sim_index(self.io.0.borrow().applied.log_id);
        while let Some(reads) = self.waiting_reads.first_entry().filter(|reads| *reads.key() <= last_applied)
        {
            for command in reads.remove() {
                effects.answer(command);
            }
        }
        if let Some(deadline) = self.executor.next_deadline() {
            effects.set_interval_timer(deadline.saturating_sub(effects.clock()).max(1));
        }
    }

    fn execute_request(&mut self, request: IoRequest, effects: &mut Effects<'_, Self>) {
        match request {
            IoRequest::SaveVote(Vote { leader_id, committed: is_vote_committed }) => {
                let vote = Some(NodeId(leader_id.node_id as u8));
                effects.keep(&[is_vote_committed.into()]);
                effects.write(Some(HardState { term: to_sim_term(&leader_id), vote }), None);
                effects.sync();
            }
            // A leader resumes its term after a restart, so openraft needs this to serve reads from a volatile state machine.
            IoRequest::SaveCommit(log_id) if self.options.has_read_index => {
                save_log_id(COMMIT_KEY, log_id, effects);
            }
            IoRequest::SaveCommit(_) => {}
            IoRequest::SavePurge(log_id) => save_log_id(PURGE_KEY, log_id, effects),
            IoRequest::SaveLog(first_index, entries) => {
                let entries: Vec<Entry> = entries.iter().map(to_sim_entry).collect();
                effects.write(None, Some((first_index, &entries)));
                effects.sync();
                self.mark_log_changed(first_index);
            }
            IoRequest::Send(to, message) => {
                if let Some(sizes) = effects.sizes()
                    && Self::describe(&message).kind == Kind::InstallSnapshot
                {
                    effects.set_payload_size(sizes.state.div_ceil(self.io.0.borrow().chunk_count));
                }
                effects.send(to, &message);
            }
            IoRequest::Apply(index, command) => effects.apply(index, command),
            IoRequest::AnswerAt(index, command) => self.waiting_reads.entry(index).or_default().push(command),
            IoRequest::Capture(applied, sender) => {
                let (state, duration) = effects.capture_in_background();
                let snapshot = StoredSnapshot { applied, state };
                snapshot.attach_members(effects);
                sender.send((snapshot, duration)).expect("the builder waits");
            }
            IoRequest::StoreChunk { last_index, number, count } => {
                effects.store_chunk(last_index, number, count)
            }
            IoRequest::SaveSnapshot(snapshot) => {
                effects.write_snapshot(None, snapshot, None);
                effects.sync();
            }
            IoRequest::Restore(snapshot) => {
                effects.restore(snapshot);
                self.mark_log_changed(snapshot.last_index + 1);
            }
            IoRequest::MembersChanged(members) => effects.members_changed(members),
            // A change that fails after its first step may still be committed, so that is no refusal.
            IoRequest::ChangeFailed(_) => {}
            IoRequest::Reply(command, index) => effects.reply(command, index),
            IoRequest::RejectNotLeader(command, leader) => {
                effects.refuse(command, NotLeader { hint: leader.map(|node| NodeId(node as u8)) });
            }
        }
    }

    fn mark_log_changed(&mut self, first_index: Index) {
        self.first_changed_index =
            Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let NodeStatus { role, term, commit_index, .. } = self.status;
        let io = self.io.0.borrow();
        Observation {
            role,
            term,
            commit_index,
            last_applied: to_sim_index(io.applied.log_id),
            last_index: io.entry_count(),
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        let io = self.io.0.borrow();
        to_sim_entry(&io.log[io.position(index - 1)])
    }

    fn snapshot(&self) -> (Index, Term) {
        let snapshot = self.io.0.borrow().snapshot.to_sim();
        (snapshot.last_index, snapshot.last_term)
    }

    fn membership(&self) -> Option<Membership> {
        (self.options.initial_voter_count > 0).then_some(self.status.members)
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}

fn to_sim_entry(entry: &LogEntry) -> Entry {
    let command = match &entry.payload {
        EntryPayload::Normal(word) => Command::from_word(*word),
        EntryPayload::Membership(members) if entry.log_id.index > 0 => to_sim_members(members).to_command(),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    };
    Entry { term: to_sim_term(&entry.log_id.leader_id), command }
}

fn to_log_id(index: Index, term: Term) -> LogId<u64> {
    LogId::new(to_leader_id(term), index - 1)
}

fn to_sim_index(log_id: Option<LogId<u64>>) -> Index {
    log_id.map_or(0, |log_id| log_id.index + 1)
}

fn to_sim_term(leader: &LeaderId<u64>) -> Term {
    leader.term << 8 | leader.node_id
}

fn to_leader_id(term: Term) -> LeaderId<u64> {
    LeaderId::new(term >> 8, term & 0xff)
}
