//! Adapter for the crate openraft.
//!
//! openraft is asynchronous. It gets a runtime of one thread and virtual time (`runtime`), and storage and network that
//! note what it asks for (`io`). After each event the adapter runs all tasks until they wait, and then does what
//! openraft asked for, in its order. The interval timer runs out when the next sleep of openraft ends.
//!
//! In openraft a term can have several leaders, one after the other, and a pair of term and node takes the place that
//! the term has in Raft. So a term here is such a pair: the term in the upper bits, the node in the lower eight. The
//! flag that openraft stores with a vote, "a quorum has granted it", is kept beside the vote.
//!
//! openraft counts entries from 0, so its entry `i` has the index `i + 1` here. The first one is the membership.

mod io;
mod runtime;

use io::{Asked, Desk, LogEntry, Request, Response, Shared, Types, command};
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
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Timer};

pub use io::Wire;

/// How many requests of a peer are remembered, to recognise a duplicate.
const REMEMBERED: usize = 1000;

/// The system openraft. It has no options and takes no snapshots.
#[derive(Clone, Copy, Debug)]
pub struct Openraft;

impl System for Openraft {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        match choice.options.keys().chain(&choice.bug).next() {
            Some(name) => Err(Unsupported(format!("openraft has no option or bug `{name}`"))),
            None => Ok(Self),
        }
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let executor = Executor::new(boot.luck);
        let _entered = executor.enter(effects.clock());
        let members: BTreeSet<u64> = (0..boot.voters).map(u64::from).collect();
        let desk =
            Desk(Rc::new(RefCell::new(stored(&boot, &members, effects.kept() == [1], effects.clock()))));
        let config = Arc::new(config(&boot));
        let started = Rc::new(RefCell::new(None));
        let (task_desk, task_started) = (desk.clone(), Rc::clone(&started));
        let (me, new) = (boot.node.0.into(), desk.0.borrow().vote.is_none() && boot.log.is_empty());
        executor.spawn(async move {
            let (log, machine) = (task_desk.clone(), task_desk.clone());
            let raft = Raft::new(me, config, task_desk, log, machine).await.expect("the disk is readable");
            task_started.replace(Some(raft.clone()));
            if new {
                // A message from another node may come first. Then this node has the membership from there.
                let _ = raft.initialize(members).await;
            }
        });
        executor.run();
        let raft = started.take().expect("openraft starts without waiting for time");
        let heard = vec![BTreeSet::new(); boot.voters.into()];
        let mut server =
            Server { raft, executor, desk, heard, seen: Rc::default(), applied: 0, changed_from: None };
        server.carry_out(effects);
        server
    }
}

/// What openraft finds on its disk.
fn stored(boot: &StartState<'_>, members: &BTreeSet<u64>, granted: bool, now: Nanos) -> Shared {
    let HardState { term, vote } = boot.hard_state;
    let vote = vote.map(|_| Vote { leader_id: leader(term), committed: granted });
    let entry = |(index, entry): (usize, &Entry)| LogEntry {
        log_id: LogId::new(leader(entry.term), index as u64),
        payload: match entry.command {
            Some(command) => EntryPayload::Normal(command.word()),
            None if index == 0 => EntryPayload::Membership(Membership::new(vec![members.clone()], None)),
            None => EntryPayload::Blank,
        },
    };
    // No request has the number of one that this node sent before a crash.
    Shared {
        log: boot.log.iter().enumerate().map(entry).collect(),
        vote,
        last_call: now,
        ..Shared::default()
    }
}

fn config(boot: &StartState<'_>) -> Config {
    let milliseconds = |time: Nanos| (time / 1_000_000).max(1);
    let config = Config {
        heartbeat_interval: milliseconds(boot.heartbeat),
        election_timeout_min: milliseconds(boot.election_timeout.0),
        election_timeout_max: milliseconds(boot.election_timeout.1),
        snapshot_policy: openraft::SnapshotPolicy::Never,
        ..Config::default()
    };
    config.validate().expect("heartbeat must be shorter than election_timeout")
}

/// An openraft node with its runtime, its disk and its network.
pub struct Server {
    raft: Raft<Types>,
    executor: Rc<Executor>,
    desk: Desk,
    /// For each peer, the numbers of its last requests. Over TCP no request comes twice.
    heard: Vec<BTreeSet<u64>>,
    /// What openraft showed of its state after the last step.
    seen: Rc<Cell<Seen>>,
    applied: Index,
    changed_from: Option<Index>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    role: Role,
    term: Term,
    commit_index: Index,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("seen", &self.seen).finish_non_exhaustive()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _entered = self.executor.enter(0);
        self.executor.clear();
    }
}

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let _entered = Rc::clone(&self.executor).enter(effects.clock());
        let raft = self.raft.clone();
        match event {
            Event::Message { from, message: Wire::Request(number, request) } => {
                if self.is_new(from, *number) {
                    self.call(from, *number, Rc::clone(request));
                }
            }
            Event::Message { message: Wire::Response(number, response), .. } => {
                self.desk.answered(*number, response);
            }
            Event::Request { command, .. } => {
                let desk = self.desk.clone();
                self.executor.spawn(async move {
                    match raft.client_write(command.word()).await {
                        Ok(written) => desk.ask(Asked::Reply(command, written.log_id.index + 1)),
                        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => {
                            desk.ask(Asked::Refuse(command, to.leader_id));
                        }
                        Err(_) => {}
                    }
                });
            }
            // A scenario can make an election timer run out. A leader has none.
            Event::Timer(Timer::Election) if self.seen.get().role != Role::Leader => {
                self.executor.spawn(async move {
                    raft.trigger().elect().await.expect("openraft runs");
                })
            }
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Durable(_) | Event::Message { message: Wire::Nothing, .. } => {}
        }
        self.carry_out(effects);
    }

    fn describe(message: &Wire) -> MessageInfo {
        match message {
            Wire::Nothing => MessageInfo::default(),
            Wire::Request(_, request) => match &**request {
                Request::Vote(request) => MessageInfo {
                    kind: Kind::RequestVote,
                    term: term(&request.vote.leader_id),
                    ..MessageInfo::default()
                },
                Request::AppendEntries(request) => MessageInfo {
                    kind: Kind::AppendEntries,
                    term: term(&request.vote.leader_id),
                    commit_index: Some(index(request.leader_commit)),
                    prev_log_index: index(request.prev_log_id),
                    entries: request.entries.len() as u32,
                    ..MessageInfo::default()
                },
            },
            Wire::Response(_, response) => match &**response {
                Response::Vote(response) => MessageInfo {
                    kind: Kind::RequestVoteReply,
                    term: term(&response.vote.leader_id),
                    granted: Some(response.vote_granted),
                    ..MessageInfo::default()
                },
                Response::AppendEntries { vote, accepted, .. } => MessageInfo {
                    kind: Kind::AppendEntriesReply,
                    term: term(&vote.leader_id),
                    granted: Some(accepted.is_some()),
                    acknowledged: *accepted,
                    ..MessageInfo::default()
                },
            },
        }
    }
}

impl Server {
    /// Notes a request of a peer. Returns false if it came before.
    fn is_new(&mut self, from: NodeId, number: u64) -> bool {
        let heard = &mut self.heard[from.slot()];
        if heard.len() > REMEMBERED {
            heard.pop_first();
        }
        heard.insert(number)
    }

    /// Calls the function of openraft that a peer asks for, and sends back what it returns. If openraft has stopped, the
    /// peer gets no response.
    fn call(&self, from: NodeId, number: u64, request: Rc<Request>) {
        let (raft, desk) = (self.raft.clone(), self.desk.clone());
        self.executor.spawn(async move {
            let response = match &*request {
                Request::Vote(request) => raft.vote(request.clone()).await.ok().map(Response::Vote),
                Request::AppendEntries(request) => {
                    let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
                    let vote = request.vote;
                    raft.append_entries(request.clone()).await.ok().map(|response| match response {
                        AppendEntriesResponse::HigherVote(vote) => {
                            Response::AppendEntries { response, vote, accepted: None }
                        }
                        AppendEntriesResponse::Success => {
                            Response::AppendEntries { response, vote, accepted: Some(index(last)) }
                        }
                        AppendEntriesResponse::PartialSuccess(last) => {
                            Response::AppendEntries { response, vote, accepted: Some(index(last)) }
                        }
                        AppendEntriesResponse::Conflict => {
                            Response::AppendEntries { response, vote, accepted: None }
                        }
                    })
                }
            };
            if let Some(response) = response {
                desk.ask(Asked::Send(from, Wire::Response(number, Rc::new(response))));
            }
        });
    }

    /// Runs openraft until it waits, does what it asked for, and looks at its state.
    fn carry_out(&mut self, effects: &mut Effects<'_, Self>) {
        self.executor.run();
        let seen = Rc::clone(&self.seen);
        self.raft.external_request(move |state| seen.set(look(state)));
        self.executor.run();
        let asked = std::mem::take(&mut self.desk.0.borrow_mut().asked);
        for asked in asked {
            self.do_asked(asked, effects);
        }
        if let Some(deadline) = self.executor.next_deadline() {
            effects.set_interval_timer(deadline.saturating_sub(effects.clock()).max(1));
        }
    }

    fn do_asked(&mut self, asked: Asked, effects: &mut Effects<'_, Self>) {
        match asked {
            Asked::SaveVote(Vote { leader_id, committed }) => {
                let vote = Some(NodeId(leader_id.node_id as u8));
                effects.keep(&[committed.into()]);
                effects.write(Some(HardState { term: term(&leader_id), vote }), None);
                effects.sync();
            }
            Asked::SaveLog(first, entries) => {
                let entries: Vec<Entry> = entries.iter().map(ours).collect();
                effects.write(None, Some((first, &entries)));
                effects.sync();
                self.changed_from = Some(self.changed_from.map_or(first, |lowest| lowest.min(first)));
            }
            Asked::Send(to, message) => effects.send(to, &message),
            Asked::Apply(index, command) => {
                self.applied = index;
                effects.apply(index, command);
            }
            Asked::Reply(command, index) => effects.reply(command, index),
            Asked::Refuse(command, leader) => {
                effects.refuse(command, NotLeader { hint: leader.map(|node| NodeId(node as u8)) });
            }
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let Seen { role, term, commit_index } = self.seen.get();
        Observation {
            role,
            term,
            commit_index,
            last_applied: self.applied,
            last_index: self.desk.0.borrow().log.len() as Index,
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        ours(&self.desk.0.borrow().log[index as usize - 1])
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }
}

fn look(state: &RaftState<u64, openraft::EmptyNode, Instant>) -> Seen {
    let role = match state.server_state {
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner | ServerState::Follower | ServerState::Shutdown => Role::Follower,
    };
    Seen { role, term: term(&state.vote_ref().leader_id), commit_index: index(state.committed) }
}

fn ours(entry: &LogEntry) -> Entry {
    Entry { term: term(&entry.log_id.leader_id), command: command(entry) }
}

fn index(log_id: Option<LogId<u64>>) -> Index {
    log_id.map_or(0, |log_id| log_id.index + 1)
}

fn term(leader: &LeaderId<u64>) -> Term {
    leader.term << 8 | leader.node_id
}

fn leader(term: Term) -> LeaderId<u64> {
    LeaderId::new(term >> 8, term & 0xff)
}
