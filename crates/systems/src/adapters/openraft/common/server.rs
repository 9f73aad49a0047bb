//! A node: passes the simulator's events to openraft, and openraft's I/O requests to the simulator.

use super::convert::{to_ids, to_sim_entry, to_sim_index};
use super::executor::{self, Executor};
use super::io::{IoRequest, IoState, NodeIo, SimulatedIo};
use super::network::Inbox;
use super::openraft::ServerState;
use super::options::Openraft;
use super::snapshot::StoredSnapshot;
use super::wire::Wire;
use super::{Choices, Habits, Raft, VersionState};
use super::{calls, clients, config, describe, disk, members, status, transport};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_scenario::draws;
use whitewater_sim::contract_types::{NotLeader, Timer, Transferred};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState};

/// The size of a chunk in a scenario with `capacity`. openraft's 3 MiB would exceed its own timeout on a slow link.
const CHUNK_BYTES: u64 = 64 * 1024;

/// The part of a node's state that only openraft's core knows.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NodeStatus {
    pub(super) role: Role,
    pub(super) term: Term,
    pub(super) commit_index: Index,
    pub(super) members: Membership,
}

pub(super) fn to_role(state: ServerState) -> Role {
    match state {
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner | ServerState::Follower | ServerState::Shutdown => Role::Follower,
    }
}

/// An openraft node with its async executor, and its simulated disk and network.
pub struct Server {
    raft: Raft,
    executor: Rc<Executor>,
    io: SimulatedIo,
    /// One for each peer.
    inboxes: Vec<Inbox>,
    /// openraft's role, term, commit index and configuration after the last step.
    status: NodeStatus,
    /// Confirmed reads, by the index that must be applied first.
    waiting_reads: BTreeMap<Index, Vec<Command>>,
    /// The tasks that wait for a sync in the background, oldest first.
    waiting_for_sync: VecDeque<oneshot::Sender<()>>,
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
        let _executor_guard = self.executor.enter(effects.clock());
        match event {
            Event::Message { from, message: Wire::Request { id, follows, request } } => {
                self.inboxes[from.slot()].receive(*id, *follows, request, |id, request| {
                    let raft = self.raft.clone();
                    let io = self.io.clone();
                    self.executor.spawn(async move {
                        if let Some(response) = transport::serve(&raft, &io, from, &request).await {
                            io.enqueue(IoRequest::Send(from, Wire::Response(id, Rc::new(response))));
                        }
                    });
                });
            }
            Event::Message { message: Wire::Response(id, response), .. } => {
                self.io.deliver_response(*id, response);
            }
            Event::Request { command, read_only: true } if self.io.options.has_read_index => {
                self.spawn(|raft, io| clients::read(raft, io, command));
            }
            Event::Request { command, .. } => self.spawn(|raft, io| clients::write(raft, io, command)),
            // A scenario can force an election timeout. Leaders have no election timer.
            Event::Timer(Timer::Election) if self.status.role != Role::Leader => self.spawn(calls::elect),
            Event::Durable(_) => _ = self.waiting_for_sync.pop_front().expect("a sync has begun").send(()),
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Message { message: Wire::Nothing, .. } => {}
        }
        self.run_until_idle(effects);
    }

    fn describe(message: &Wire) -> MessageInfo {
        describe::describe(message)
    }

    fn called(message: &Wire) -> Option<&'static str> {
        describe::name(message)
    }

    fn log_position(message: &Wire) -> Option<(Index, Term)> {
        describe::log_position(message)
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        let _executor_guard = self.executor.enter(effects.clock());
        self.spawn(|raft, io| async move {
            io.enqueue(IoRequest::TransferEnded(to, calls::transfer(&raft, to.0.into()).await));
        });
        self.run_until_idle(effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let _executor_guard = self.executor.enter(effects.clock());
        self.spawn(|raft, io| members::change(raft, io, self.status.members, target));
        self.executor.run();
        let is_refusal =
            |request: &IoRequest| matches!(request, IoRequest::ChangeFailed(members) if *members == target);
        if self.io.state.borrow().pending_requests.iter().any(is_refusal) {
            effects.change_refused();
        }
        self.run_until_idle(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        let _executor_guard = self.executor.enter(effects.clock());
        self.spawn(|raft, _| async move { raft.trigger().snapshot().await.expect("openraft runs") });
        self.run_until_idle(effects);
    }
}

impl Server {
    pub(super) fn start(
        options: &Openraft,
        start_state: &StartState<'_>,
        effects: &mut Effects<'_, Self>,
    ) -> Self {
        // Each process draws other election timeouts.
        let executor = Executor::new(draws::mix(start_state.luck, effects.clock()));
        let _executor_guard = executor.enter(effects.clock());
        let has_dynamic_members = options.initial_voter_count > 0;
        let voter_count = if has_dynamic_members { options.initial_voter_count } else { start_state.voters };
        let members = Membership::with_first_voters(voter_count.into());
        let state = IoState {
            chunk_count: match options.snapshot_pieces {
                0 => effects.sizes().map_or(1, |sizes| sizes.state.div_ceil(CHUNK_BYTES).max(1)),
                count => count,
            },
            // openraft applies the saved commits before it starts.
            applies_at_once: true,
            ..disk::recover(start_state, members, effects)
        };
        // Any other node waits until a leader adds it.
        let is_founder =
            start_state.node.0 < voter_count && !(has_dynamic_members && effects.has_replacement_disk());
        let is_first_start = is_founder && state.vote.is_none() && state.entry_count() == 0;
        // A scenario with `capacity` judges the library's speed, which a slow application would hide.
        let choices = Choices { seed: effects.sizes().is_none().then_some(start_state.luck) };
        let mut habits = Habits::draw(choices, Duration::from_nanos(start_state.heartbeat));
        // Without it, openraft may serve a read from a state machine that a restart has set back.
        habits.saves_commit |= options.has_read_index;
        let io = SimulatedIo(Rc::new(NodeIo {
            node_id: start_state.node.0.into(),
            options: options.clone(),
            habits,
            version: VersionState::new(choices, start_state, effects.sizes()),
            state: RefCell::new(state),
        }));
        let config = config::complete(options.shared_config(start_state, &habits), &io, choices);
        let config = Arc::new(config.validate().expect("the timeouts and the options have been checked"));
        let (sender, mut started) = oneshot::channel();
        let task_io = io.clone();
        executor.spawn(async move {
            let raft = Raft::new(task_io.node_id, config, task_io.clone(), task_io.clone(), task_io).await;
            _ = sender.send(raft.unwrap_or_else(|error| panic!("openraft refuses to start: {error}")));
        });
        executor.run();
        let mut server = Server {
            raft: started.try_recv().expect("openraft starts without waiting for time"),
            executor,
            io,
            inboxes: vec![Inbox::default(); start_state.voters.into()],
            status: NodeStatus::default(),
            waiting_reads: BTreeMap::new(),
            waiting_for_sync: VecDeque::new(),
            first_changed_index: None,
        };
        if is_first_start {
            server.spawn(|raft, _| async move {
                raft.initialize(to_ids(members.voters)).await.expect("the disk is empty");
            });
        }
        if habits.triggers_heartbeats {
            server.spawn(|raft, _| trigger_heartbeats(raft));
        }
        server.run_until_idle(effects);
        server
    }

    fn spawn<F: Future<Output = ()> + 'static>(&self, task: impl FnOnce(Raft, SimulatedIo) -> F) {
        self.executor.spawn(task(self.raft.clone(), self.io.clone()));
    }

    /// Runs openraft until it is idle, refreshes its status, and executes its I/O requests.
    fn run_until_idle(&mut self, effects: &mut Effects<'_, Self>) {
        loop {
            self.executor.run();
            self.status = status::read(&self.raft, &self.io, &self.executor);
            let requests = std::mem::take(&mut self.io.state.borrow_mut().pending_requests);
            for request in requests {
                self.execute_request(request, effects);
            }
            if self.executor.is_idle() {
                break;
            }
        }
        let mut state = self.io.state.borrow_mut();
        state.applies_at_once = false;
        let last_applied = to_sim_index(state.applied.log_id);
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
        // A log store must serialize its writes, and the disk may reorder those that no sync separates.
        if matches!(request, IoRequest::SaveVote(_) | IoRequest::SaveCommit(_))
            && !self.waiting_for_sync.is_empty()
        {
            effects.sync();
        }
        match request {
            IoRequest::SaveVote(vote) => disk::save_vote(vote, effects),
            IoRequest::SaveCommit(log_id) => disk::save_log_id(disk::COMMIT_KEY, log_id, effects),
            IoRequest::SavePurge(log_id) => disk::save_log_id(disk::PURGE_KEY, log_id, effects),
            IoRequest::WriteLog(first_index, entries) => {
                effects.write(None, Some((first_index, &entries)));
                self.mark_log_changed(first_index);
            }
            IoRequest::Sync => effects.sync(),
            IoRequest::SyncInBackground(sender) => {
                // Syncs complete in order, so the token is not needed.
                effects.sync_async(0);
                self.waiting_for_sync.push_back(sender);
            }
            IoRequest::Send(to, message) => self.send(to, &message, effects),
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
                if self.io.habits.triggers_purges {
                    self.spawn(|raft, _| async move {
                        raft.trigger().purge_log(snapshot.last_index - 1).await.expect("openraft runs");
                    });
                }
            }
            IoRequest::Restore(snapshot) => {
                effects.restore(snapshot);
                self.mark_log_changed(snapshot.last_index + 1);
            }
            IoRequest::MembersChanged(members) => effects.members_changed(members),
            // A change that fails after its first step may still be committed, so that is no refusal.
            IoRequest::ChangeFailed(_) => {}
            IoRequest::TransferEnded(to, Transferred::Done) => effects.transfer_completed(to),
            IoRequest::TransferEnded(to, outcome) => effects.transferred(to, outcome),
            IoRequest::Reply(command, index) => effects.reply(command, index),
            IoRequest::RejectNotLeader(command, leader) => {
                effects.refuse(command, NotLeader { hint: leader.map(|node| NodeId(node as u8)) });
            }
        }
    }

    fn send(&self, to: NodeId, message: &Wire, effects: &mut Effects<'_, Self>) {
        if let Wire::Request { id, .. } = message
            && self.io.habits.sees_refused_connections
            && effects.is_connection_refused(to)
        {
            return self.io.abort_call(*id);
        }
        if let Some(sizes) = effects.sizes()
            && Self::describe(message).kind == Kind::InstallSnapshot
        {
            effects.set_payload_size(sizes.state.div_ceil(self.io.state.borrow().chunk_count));
        }
        effects.send(to, message);
    }

    fn mark_log_changed(&mut self, first_index: Index) {
        self.first_changed_index =
            Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
    }
}

/// openraft ignores the trigger on a node that does not lead.
async fn trigger_heartbeats(raft: Raft) {
    loop {
        executor::sleep(Duration::from_millis(raft.config().heartbeat_interval)).await;
        raft.trigger().heartbeat().await.expect("openraft runs");
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let NodeStatus { role, term, commit_index, .. } = self.status;
        let io = self.io.state.borrow();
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
        let io = self.io.state.borrow();
        to_sim_entry(&io.log[io.position(index - 1)])
    }

    fn snapshot(&self) -> (Index, Term) {
        let snapshot = self.io.state.borrow().snapshot.to_sim();
        (snapshot.last_index, snapshot.last_term)
    }

    fn membership(&self) -> Option<Membership> {
        (self.io.options.initial_voter_count > 0).then_some(self.status.members)
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}
