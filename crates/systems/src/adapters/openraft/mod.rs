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
//! membership.

mod io;
mod runtime;

use io::{IoRequest, IoState, LogEntry, Request, Response, SimulatedIo, Types, entry_command};
use openraft::error::{ClientWriteError, RaftError};
use openraft::raft::AppendEntriesResponse;
use openraft::{Config, EntryPayload, LeaderId, LogId, Membership, Raft, RaftState, ServerState, Vote};
use runtime::{Executor, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

pub use io::Wire;

/// Number of recent request IDs kept per peer to detect duplicates.
const MAX_RECENT_REQUEST_IDS: usize = 1000;

/// The openraft system. It has no options and takes no snapshots.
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

    fn abilities(&self) -> &[Ability] {
        &[Ability::FlowControl]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let executor = Executor::new(start_state.luck);
        let _executor_guard = executor.enter(effects.clock());
        let members: BTreeSet<u64> = (0..start_state.voters).map(u64::from).collect();
        let io = SimulatedIo(Rc::new(RefCell::new(recover_state(
            &start_state,
            &members,
            effects.kept() == [1],
            effects.clock(),
        ))));
        let config = Arc::new(raft_config(&start_state));
        let raft_cell = Rc::new(RefCell::new(None));
        let (task_io, task_raft_cell) = (io.clone(), Rc::clone(&raft_cell));
        let (node_id, is_first_start) =
            (start_state.node.0.into(), io.0.borrow().vote.is_none() && start_state.log.is_empty());
        executor.spawn(async move {
            let (log, state_machine) = (task_io.clone(), task_io.clone());
            let raft =
                Raft::new(node_id, config, task_io, log, state_machine).await.expect("the disk is readable");
            task_raft_cell.replace(Some(raft.clone()));
            if is_first_start {
                // Initialization fails if a peer's message arrived first. The node then learns the
                // membership from that peer.
                let _ = raft.initialize(members).await;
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
            status: Rc::default(),
            last_applied: 0,
            first_changed_index: None,
        };
        server.run_until_idle(effects);
        server
    }
}

/// Rebuilds openraft's vote and log from the simulated disk.
fn recover_state(
    start_state: &StartState<'_>,
    members: &BTreeSet<u64>,
    is_vote_committed: bool,
    now: Nanos,
) -> IoState {
    let HardState { term, vote } = start_state.hard_state;
    let vote = vote.map(|_| Vote { leader_id: to_leader_id(term), committed: is_vote_committed });
    let to_log_entry = |(index, entry): (usize, &Entry)| LogEntry {
        log_id: LogId::new(to_leader_id(entry.term), index as u64),
        payload: match entry.command {
            Some(command) => EntryPayload::Normal(command.word()),
            None if index == 0 => EntryPayload::Membership(Membership::new(vec![members.clone()], None)),
            None => EntryPayload::Blank,
        },
    };
    // Request IDs start at the current time, so that IDs from before a crash are not reused.
    IoState {
        log: start_state.log.iter().enumerate().map(to_log_entry).collect(),
        vote,
        last_request_id: now,
        ..IoState::default()
    }
}

fn raft_config(start_state: &StartState<'_>) -> Config {
    let to_millis = |time: Nanos| (time / 1_000_000).max(1);
    let config = Config {
        heartbeat_interval: to_millis(start_state.heartbeat),
        election_timeout_min: to_millis(start_state.election_timeout.0),
        election_timeout_max: to_millis(start_state.election_timeout.1),
        snapshot_policy: openraft::SnapshotPolicy::Never,
        ..Config::default()
    };
    config.validate().expect("heartbeat must be shorter than election_timeout")
}

/// An openraft node with its async executor, and its simulated disk and network.
pub struct Server {
    raft: Raft<Types>,
    executor: Rc<Executor>,
    io: SimulatedIo,
    /// Recent request IDs per peer, used to drop duplicates, which TCP would never deliver.
    recent_request_ids: Vec<BTreeSet<u64>>,
    /// openraft's role, term and commit index after the last step.
    status: Rc<Cell<NodeStatus>>,
    last_applied: Index,
    first_changed_index: Option<Index>,
}

#[derive(Clone, Copy, Debug, Default)]
struct NodeStatus {
    role: Role,
    term: Term,
    commit_index: Index,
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
            Event::Timer(Timer::Election) if self.status.get().role != Role::Leader => {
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
        match message {
            Wire::Nothing => MessageInfo::default(),
            Wire::Request(_, request) => match &**request {
                Request::Vote(request) => MessageInfo {
                    kind: Kind::RequestVote,
                    term: to_sim_term(&request.vote.leader_id),
                    ..MessageInfo::default()
                },
                Request::AppendEntries(request) => MessageInfo {
                    kind: Kind::AppendEntries,
                    term: to_sim_term(&request.vote.leader_id),
                    commit_index: Some(to_sim_index(request.leader_commit)),
                    prev_log_index: to_sim_index(request.prev_log_id),
                    entries: request.entries.len() as u32,
                    ..MessageInfo::default()
                },
            },
            Wire::Response(_, response) => match &**response {
                Response::Vote(response) => MessageInfo {
                    kind: Kind::RequestVoteReply,
                    term: to_sim_term(&response.vote.leader_id),
                    granted: Some(response.vote_granted),
                    ..MessageInfo::default()
                },
                Response::AppendEntries { vote, accepted: last_accepted_index, .. } => MessageInfo {
                    kind: Kind::AppendEntriesReply,
                    term: to_sim_term(&vote.leader_id),
                    granted: Some(last_accepted_index.is_some()),
                    acknowledged: *last_accepted_index,
                    ..MessageInfo::default()
                },
            },
        }
    }
}

impl Server {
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
            let response = match &*request {
                Request::Vote(request) => raft.vote(request.clone()).await.ok().map(Response::Vote),
                Request::AppendEntries(request) => {
                    let last_log_id =
                        request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
                    let vote = request.vote;
                    raft.append_entries(request.clone()).await.ok().map(|response| match response {
                        AppendEntriesResponse::HigherVote(vote) => {
                            Response::AppendEntries { response, vote, accepted: None }
                        }
                        AppendEntriesResponse::Success => Response::AppendEntries {
                            response,
                            vote,
                            accepted: Some(to_sim_index(last_log_id)),
                        },
                        AppendEntriesResponse::PartialSuccess(last_log_id) => Response::AppendEntries {
                            response,
                            vote,
                            accepted: Some(to_sim_index(last_log_id)),
                        },
                        AppendEntriesResponse::Conflict => {
                            Response::AppendEntries { response, vote, accepted: None }
                        }
                    })
                }
            };
            if let Some(response) = response {
                io.enqueue(IoRequest::Send(from, Wire::Response(request_id, Rc::new(response))));
            }
        });
    }

    /// Runs openraft until it is idle, refreshes its status, and executes its I/O requests.
    fn run_until_idle(&mut self, effects: &mut Effects<'_, Self>) {
        self.executor.run();
        let status = Rc::clone(&self.status);
        self.raft.external_request(move |state| status.set(node_status(state)));
        self.executor.run();
        let requests = std::mem::take(&mut self.io.0.borrow_mut().pending_requests);
        for request in requests {
            self.execute_request(request, effects);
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
            IoRequest::SaveLog(first_index, entries) => {
                let entries: Vec<Entry> = entries.iter().map(to_sim_entry).collect();
                effects.write(None, Some((first_index, &entries)));
                effects.sync();
                self.first_changed_index =
                    Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
            }
            IoRequest::Send(to, message) => effects.send(to, &message),
            IoRequest::Apply(index, command) => {
                self.last_applied = index;
                effects.apply(index, command);
            }
            IoRequest::Reply(command, index) => effects.reply(command, index),
            IoRequest::RejectNotLeader(command, leader) => {
                effects.refuse(command, NotLeader { hint: leader.map(|node| NodeId(node as u8)) });
            }
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let NodeStatus { role, term, commit_index } = self.status.get();
        Observation {
            role,
            term,
            commit_index,
            last_applied: self.last_applied,
            last_index: self.io.0.borrow().log.len() as Index,
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        to_sim_entry(&self.io.0.borrow().log[index as usize - 1])
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }
}

fn node_status(state: &RaftState<u64, openraft::EmptyNode, Instant>) -> NodeStatus {
    let role = match state.server_state {
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner | ServerState::Follower | ServerState::Shutdown => Role::Follower,
    };
    NodeStatus {
        role,
        term: to_sim_term(&state.vote_ref().leader_id),
        commit_index: to_sim_index(state.committed),
    }
}

fn to_sim_entry(entry: &LogEntry) -> Entry {
    Entry { term: to_sim_term(&entry.log_id.leader_id), command: entry_command(entry) }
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
