//! Simulated clients. A client sends reads and writes to a node, follows redirects to the leader,
//! and retries on another node after a timeout. Sessions distinguish a retry from a new request.
//!
//! An open-loop client sends requests at its own rate, answered or not. A closed-loop client sends
//! the next request some time after the last response. A session has at most one pending request: a
//! client that needs another session reuses an idle one or opens a new one. A request is abandoned
//! after ten client timeouts. Its outcome is then unknown, so its session is never reused.

mod reads;
mod scripted;
mod session;
mod workload;

use reads::ReadTracker;
use session::Session;
use std::ops::Range;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::draws::{Key, Keys, Purpose, between};
use whitewater_scenario::plan::{ClientPlan, Pace};
use workload::LastSeen;

/// How many consecutive redirects a request follows before its client waits for the timeout.
const MAX_REDIRECTS: u8 = 3;

/// A request is abandoned after this many client timeouts.
const GIVE_UP_TIMEOUTS: u64 = 10;

/// Indexes that select a client's independent random draws, together with the operation number.
const FIRST_TICK_DRAW: u64 = 0;
const PAUSE_DRAW: u64 = 2;
const NETWORK_DRAW: u64 = 3;

/// A client request in flight to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub command: Command,
    pub to: NodeId,
    /// Whether the command only reads.
    pub read_only: bool,
}

/// A node's response to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    /// The command succeeded. With `read_at`, the result was read directly from the state machine.
    Done {
        /// The result.
        result: Value,
        /// The applied index at which the state was read.
        read_at: Option<u64>,
    },
    /// The node is not the leader. Carries a leader hint, if it has one.
    Redirect(Option<NodeId>),
}

/// What a client does when its timeout event fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeoutAction {
    /// Nothing: the request was answered, or the client is closed.
    Idle,
    /// The deadline has been extended to this time.
    WaitUntil(Nanos),
    /// Resend the request to another node.
    Retry(Request),
    /// Abandon the request. For a closed-loop client: its ID and the delay until its next request.
    GiveUp(Option<(u32, Nanos)>),
}

/// An operation that was answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompletedOperation {
    pub client: u32,
    /// When the client first sent the operation.
    pub invoked_at: Nanos,
    /// The time until the client's next request, if it is a closed-loop client.
    pub next_delay: Option<Nanos>,
}

/// An operation that a client has just started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NewOperation {
    /// The first request sent for the operation.
    pub request: Request,
    pub operation: Operation,
    /// The time until the client's next request, if that does not depend on the answer.
    pub next_delay: Option<Nanos>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientKind {
    /// A workload client, with its index in the plan's `clients`.
    Worker(u32),
    /// The liveness probe whose write must succeed once the cluster recovers, with its timeout.
    Probe(Nanos),
    /// The client of a read probe. It follows no hints and does not retry by itself.
    ReadProbe,
    /// The client of `Act::Request`. It sends only the writes that the scenario scripts.
    ScriptedWriter,
    /// The client with this ID in `Act::Ask`. It sends only scripted requests and ignores hints.
    Scripted(u32),
}

#[derive(Clone, Debug)]
struct Client {
    kind: ClientKind,
    key: Key,
    operation_count: u64,
    /// The node that the client believes to be the leader.
    target: NodeId,
    last_seen: LastSeen,
    idle_sessions: Vec<u32>,
}

/// All clients of a run.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    plans: Vec<ClientPlan>,
    clients: Vec<Client>,
    /// Indexed by session ID.
    sessions: Vec<Session>,
    nodes: u8,
    /// Whether the run has membership changes. Nodes may then give stale leader hints indefinitely.
    dynamic_membership: bool,
    /// Clients with a lower ID are closed.
    first_open: u32,
    pub reads: ReadTracker,
    scripted_writer: Option<u32>,
    answer_count: u64,
    pending_count: u32,
}

impl Clients {
    /// Replaces all clients with new ones for the given plans.
    pub(crate) fn reset(&mut self, plans: &[ClientPlan], nodes: u8, keys: &Keys) {
        self.plans.clear();
        self.plans.extend_from_slice(plans);
        self.clients.clear();
        self.sessions.clear();
        self.reads.reset(nodes);
        (self.nodes, self.scripted_writer) = (nodes, None);
        (self.answer_count, self.pending_count, self.dynamic_membership) = (0, 0, false);
        self.open(keys);
    }

    /// Adds a new set of workload clients and returns their IDs. All earlier clients are closed.
    pub(crate) fn open(&mut self, keys: &Keys) -> Range<u32> {
        self.first_open = self.count();
        for plan_index in 0..self.plans.len() {
            for _ in 0..self.plans[plan_index].count {
                self.add(ClientKind::Worker(plan_index as u32), keys);
            }
        }
        self.first_open..self.count()
    }

    /// Makes clients try nodes round-robin after a timeout, regardless of the hints they followed.
    pub(crate) fn enable_round_robin(&mut self) {
        self.dynamic_membership = true;
    }

    /// How many clients there are.
    pub(crate) fn count(&self) -> u32 {
        self.clients.len() as u32
    }

    /// How many answers all clients together have received.
    pub(crate) fn answer_count(&self) -> u64 {
        self.answer_count
    }

    /// How many operations wait for their answer.
    pub(crate) fn pending_count(&self) -> u32 {
        self.pending_count
    }

    /// Returns true if a client has ever issued `command`.
    pub(crate) fn has_issued(&self, command: Command) -> bool {
        let session = self.sessions.get(command.client() as usize);
        session.is_some_and(|session| command.serial() <= session.serial)
    }

    /// When a client sends its first request. Randomized, so that clients do not start in lockstep.
    pub(crate) fn first_tick(&self, client: u32) -> Nanos {
        let ClientKind::Worker(plan) = self.clients[client as usize].kind else { return 0 };
        let (Pace::Every(time) | Pace::Think(time)) = &self.plans[plan as usize].pace;
        // `1 << 31` is the middle of the draw's range, so the upper limit is the median pause.
        between(self.clients[client as usize].key.draw_pair(0, FIRST_TICK_DRAW), 0, time.sample(1 << 31))
    }

    /// Starts the client's next operation. Returns `None` once clients are closed.
    pub(crate) fn tick(&mut self, client_id: u32, now: Nanos) -> Option<NewOperation> {
        let client = &mut self.clients[client_id as usize];
        let ClientKind::Worker(plan) = client.kind else { return None };
        // A closed client may still have a tick in the event queue.
        if client_id < self.first_open {
            return None;
        }
        client.operation_count += 1;
        let (key, op_number, last_seen) = (client.key, client.operation_count, client.last_seen);
        let session = self.idle_session(client_id);
        let command = self.next_command(session);
        let plan = &self.plans[plan as usize];
        let operation = workload::choose_operation(plan, key, op_number, command, last_seen);
        let next_delay = match &plan.pace {
            // At least 1 ns, or the client would send requests forever without time advancing.
            Pace::Every(interval) => Some(interval.sample(draw_pause(key, op_number)).max(1)),
            Pace::Think(_) => None,
        };
        let request = self.begin(session, operation, op_number, now);
        Some(NewOperation { request, operation, next_delay })
    }

    /// Adds a client that sends one write, even when clients are closed, and repeats it until it is answered.
    pub(crate) fn start_write_probe(&mut self, timeout: Nanos, now: Nanos, keys: &Keys) -> NewOperation {
        let client = self.add(ClientKind::Probe(timeout), keys);
        self.start_write(client, now)
    }

    /// Adds a client that sends one read to `node`.
    pub(crate) fn start_read_probe(&mut self, node: NodeId, now: Nanos, keys: &Keys) -> NewOperation {
        let client = self.add(ClientKind::ReadProbe, keys);
        self.clients[client as usize].target = node;
        let (session, operation) = (self.idle_session(client), Operation::Get { key: 0 });
        NewOperation { request: self.begin(session, operation, 1, now), operation, next_delay: None }
    }

    /// Notes that a node sends a response, which may still be lost.
    pub(crate) fn record_response(&mut self, from: NodeId, command: Command, response: Response) {
        self.reads.record_response(from, command, response);
        // A leader may respond directly to a request that another node has forwarded.
        if let Some(session) = self.sessions.get(command.client() as usize)
            && session.target != from
        {
            self.reads.record_response(session.target, command, response);
        }
    }

    /// Starts a write by the client of `Act::Request`. It reaches `to` without network delay.
    pub(crate) fn scripted_write(&mut self, to: NodeId, now: Nanos, keys: &Keys) -> NewOperation {
        let client = match self.scripted_writer {
            Some(client) => client,
            None => self.add(ClientKind::ScriptedWriter, keys),
        };
        self.scripted_writer = Some(client);
        self.clients[client as usize].target = to;
        self.start_write(client, now)
    }

    /// Returns true if no client waits for the answer to `command` any more.
    pub(crate) fn is_answered(&self, command: Command) -> bool {
        !self.sessions[command.client() as usize].waits_for(command)
    }

    /// 64 random bits that decide the delay or loss of a request, or of its response if `is_response` is set.
    pub(crate) fn draw_network(&self, command: Command, is_response: bool) -> u64 {
        let session = &self.sessions[command.client() as usize];
        let key = self.clients[session.client as usize].key.subkey(session.op_number);
        // Keyed by the attempt, so that a retry is not lost just because the original was.
        key.draw_pair(NETWORK_DRAW, u64::from(session.attempts) << 1 | u64::from(is_response))
    }

    /// Sets the response deadline for `command`. Returns when `check_timeout` must be called, or `None`
    /// if that call is already scheduled or the client has no timeout.
    pub(crate) fn arm_timeout(&mut self, command: Command, now: Nanos) -> Option<Nanos> {
        let timeout = self.timeout_of(command.client());
        let session = &mut self.sessions[command.client() as usize];
        session.deadline = now.saturating_add(timeout?);
        // A session has at most one timeout event queued. It is rescheduled if it fires too early.
        let deadline = (!session.timeout_scheduled).then_some(session.deadline);
        session.timeout_scheduled = true;
        deadline
    }

    /// Checks whether the client of a session has waited too long for an answer.
    pub(crate) fn check_timeout(&mut self, session_id: u32, now: Nanos) -> TimeoutAction {
        let Some(timeout) = self.timeout_of(session_id) else { return TimeoutAction::Idle };
        let is_probe = matches!(self.owner(session_id).kind, ClientKind::Probe(_));
        let session = &mut self.sessions[session_id as usize];
        session.timeout_scheduled = false;
        if !session.is_pending || session.client < self.first_open && !is_probe {
            return TimeoutAction::Idle;
        }
        if session.deadline > now {
            session.timeout_scheduled = true;
            return TimeoutAction::WaitUntil(session.deadline);
        }
        // Probes never give up: the liveness check waits for their response.
        if !is_probe && now - session.invoked_at >= timeout.saturating_mul(GIVE_UP_TIMEOUTS) {
            return self.give_up(session_id);
        }
        session.redirects = 0;
        let last_target = session.target;
        session.round_robin_node = (session.round_robin_node + 1) % self.nodes;
        let next_node = NodeId(session.round_robin_node);
        let to = match self.owner(session_id).target {
            // A removed node may give the same stale hint forever, so every node must get a turn.
            _ if self.dynamic_membership => next_node,
            // Another session of this client has moved on to a different node, so try that one.
            target if target != last_target => target,
            target => NodeId((target.0 + 1) % self.nodes),
        };
        TimeoutAction::Retry(self.send(session_id, to))
    }

    /// Gives the client of `command` its result. Returns `None` if the client no longer waits for it.
    pub(crate) fn complete(
        &mut self,
        command: Command,
        responder: NodeId,
        result: Value,
    ) -> Option<CompletedOperation> {
        let session = self.sessions.get_mut(command.client() as usize)?;
        // A late or duplicate response: the operation was already answered or abandoned.
        if !session.waits_for(command) {
            return None;
        }
        let (owner, invoked_at, op_number, operation) =
            (session.client, session.invoked_at, session.op_number, session.operation?);
        session.is_pending = false;
        self.answer_count += 1;
        self.pending_count -= 1;
        let client = &mut self.clients[owner as usize];
        client.target = responder;
        client.idle_sessions.push(command.client());
        client.last_seen = Some((operation.key(), workload::value_after(operation, result)));
        Some(CompletedOperation { client: owner, invoked_at, next_delay: self.think_time(owner, op_number) })
    }

    /// Handles a rejection of `command`. Returns the request to send to the hinted node, if any.
    pub(crate) fn handle_refusal(&mut self, command: Command, hint: Option<NodeId>) -> Option<Request> {
        // The hint comes from the system under test and may name a node that does not exist.
        let to = hint.filter(|hint| hint.0 < self.nodes)?;
        let session = self.sessions.get_mut(command.client() as usize)?;
        let may_redirect = session.waits_for(command) && session.redirects < MAX_REDIRECTS;
        let ignores_hints = matches!(
            self.clients[session.client as usize].kind,
            ClientKind::Scripted(_) | ClientKind::ReadProbe
        );
        let is_closed = session.client < self.first_open;
        // Without the redirect limit, nodes with stale hints could bounce a request between them.
        if !may_redirect
            || ignores_hints
            || is_closed && !matches!(self.owner(command.client()).kind, ClientKind::Probe(_))
        {
            return None;
        }
        self.sessions[command.client() as usize].redirects += 1;
        Some(self.send(command.client(), to))
    }

    /// Closes all clients: except for probes, they neither start nor retry requests.
    pub(crate) fn close(&mut self) {
        self.first_open = u32::MAX;
    }

    fn add(&mut self, kind: ClientKind, keys: &Keys) -> u32 {
        let client_id = self.clients.len() as u32;
        let key = keys.key(Purpose::Client, u64::from(client_id));
        let target = NodeId(between(key.draw_pair(0, 1), 0, u64::from(self.nodes) - 1) as u8);
        self.clients.push(Client {
            kind,
            key,
            operation_count: 0,
            target,
            last_seen: None,
            idle_sessions: Vec::new(),
        });
        client_id
    }

    /// Starts one write for a client that does not come from the plan's `clients`.
    fn start_write(&mut self, client_id: u32, now: Nanos) -> NewOperation {
        let session = self.idle_session(client_id);
        let client = &mut self.clients[client_id as usize];
        client.operation_count += 1;
        let op_number = client.operation_count;
        let operation = Operation::Put { key: 0, value: self.next_command(session).word() };
        let request = self.begin(session, operation, op_number, now);
        NewOperation { request, operation, next_delay: None }
    }

    /// Returns a session of the client without an open request. Opens a new one if necessary.
    fn idle_session(&mut self, client: u32) -> u32 {
        if let Some(session) = self.clients[client as usize].idle_sessions.pop() {
            return session;
        }
        self.sessions.push(Session { client, ..Session::default() });
        self.sessions.len() as u32 - 1
    }

    fn next_command(&self, session: u32) -> Command {
        Command::new(session, self.sessions[session as usize].serial + 1)
    }

    fn begin(&mut self, session_id: u32, operation: Operation, op_number: u64, now: Nanos) -> Request {
        let to = self.owner(session_id).target;
        self.sessions[session_id as usize].begin(operation, op_number, now);
        self.pending_count += 1;
        self.send(session_id, to)
    }

    /// Sends the session's operation to `to`, which becomes the client's presumed leader.
    fn send(&mut self, session_id: u32, to: NodeId) -> Request {
        let session = &mut self.sessions[session_id as usize];
        self.clients[session.client as usize].target = to;
        (session.target, session.attempts) = (to, session.attempts + 1);
        let read_only = session.operation.is_some_and(Operation::is_read);
        Request { command: Command::new(session_id, session.serial), to, read_only }
    }

    fn give_up(&mut self, session_id: u32) -> TimeoutAction {
        let session = &mut self.sessions[session_id as usize];
        // The session is not reused, because the abandoned operation may still take effect.
        session.is_pending = false;
        let (client, op_number) = (session.client, session.op_number);
        self.pending_count -= 1;
        TimeoutAction::GiveUp(self.think_time(client, op_number).map(|delay| (client, delay)))
    }

    /// A closed-loop client's delay after operation `op_number`; `None` for other clients.
    fn think_time(&self, client_id: u32, op_number: u64) -> Option<Nanos> {
        let client = &self.clients[client_id as usize];
        let ClientKind::Worker(plan) = client.kind else { return None };
        match &self.plans[plan as usize].pace {
            Pace::Every(_) => None,
            Pace::Think(think) => Some(think.sample(draw_pause(client.key, op_number)).max(1)),
        }
    }

    /// The response timeout of the session's client; `None` if it waits indefinitely.
    fn timeout_of(&self, session: u32) -> Option<Nanos> {
        match self.owner(session).kind {
            ClientKind::Worker(plan) => Some(self.plans[plan as usize].timeout),
            ClientKind::Probe(timeout) => Some(timeout),
            ClientKind::ScriptedWriter | ClientKind::Scripted(_) | ClientKind::ReadProbe => None,
        }
    }

    fn owner(&self, session: u32) -> &Client {
        &self.clients[self.sessions[session as usize].client as usize]
    }
}

fn draw_pause(key: Key, op_number: u64) -> u32 {
    (key.subkey(op_number).draw(PAUSE_DRAW) >> 32) as u32
}

#[cfg(test)]
mod tests;
