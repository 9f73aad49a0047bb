//! Simulated clients. A client sends reads and writes to a node, follows redirects to the leader,
//! and retries on another node after a refusal or a timeout. Sessions distinguish a retry from a new request.
//!
//! An open-loop client sends requests at a fixed rate without waiting for responses. A closed-loop
//! client sends its next request some time after the last response. A session has at most one
//! pending request, so a client reuses an idle session or opens a new one for each request. A
//! request is abandoned after ten client timeouts. The outcome of an abandoned request is unknown,
//! so its session is never reused.

mod request_tracker;
mod retries;
mod scripted;
mod search;
mod session;
mod workload;

pub(crate) use request_tracker::BurstRequest;
pub(crate) use retries::TimeoutAction;

use request_tracker::RequestTracker;
use retries::TIMEOUTS_BEFORE_GIVING_UP;
use search::{NodeKnowledge, Search};
use session::Session;
use std::ops::Range;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::draws::{Key, KeyGenerator, KeyPurpose, uniform_between};
use whitewater_scenario::plan::{ClientPacing, ClientPlace, ClientPlan, ClientRetries};
use workload::LastSeenValue;

/// Positions in a client's random number stream. Each kind of random decision reads its own
/// position, so that the decisions are independent of each other.
const START_DELAY_DRAW_INDEX: u64 = 0;
const REQUEST_INTERVAL_DRAW_INDEX: u64 = 2;
const NETWORK_DRAW_INDEX: u64 = 3;
const RETRY_DRAW_INDEX: u64 = 4;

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
    /// The command succeeded. If `read_at_index` is set, the result was read directly from the state machine,
    /// without a log entry.
    Succeeded {
        /// The value that the state machine returned for the command.
        result: Value,
        /// The applied index at which the state was read.
        read_at_index: Option<u64>,
    },
    /// The node is not the leader. Holds the ID of the leader, if the node knows the leader.
    Redirect(Option<NodeId>),
}

/// An operation that was answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompletedOperation {
    pub client: u32,
    pub is_read: bool,
    /// The delay until the client's next request, if the client waits for each response (closed loop).
    pub next_request_delay: Option<Nanos>,
}

/// An operation that a client has just started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NewOperation {
    /// The first request sent for the operation.
    pub request: Request,
    pub operation: Operation,
    /// The delay until the client's next request. Set only for open-loop clients, which do not wait for
    /// the response.
    pub next_request_delay: Option<Nanos>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientKind {
    /// A client that generates the scenario's workload. Holds an index into `Plan::clients`.
    Workload(u32),
    /// A client of the liveness check, whose single write must succeed once the cluster has recovered.
    /// Holds the client's response timeout.
    LivenessWriter(Nanos),
    /// A client of the liveness check that sends a single request. It ignores leader hints and never
    /// retries.
    Probe,
    /// The client that sends the writes scripted by `Action::Request` in a scenario.
    ScriptedWriter,
    /// The client that `Action::Ask` addresses by the given ID. It sends only scripted requests and
    /// ignores leader hints.
    Scripted(u32),
}

#[derive(Clone, Debug)]
struct Client {
    kind: ClientKind,
    rng_key: Key,
    operation_count: u64,
    /// The node that the client believes to be the leader.
    presumed_leader: NodeId,
    /// With round robin, the node of its latest attempt.
    turn: NodeId,
    nodes: NodeKnowledge,
    /// The only node to which the client sends requests.
    attached_to: Option<NodeId>,
    /// The number of requests that are waiting for a response, and how many of them are writes.
    pending_count: u32,
    pending_write_count: u32,
    last_seen_value: LastSeenValue,
    idle_sessions: Vec<u32>,
}

/// All clients of a run.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    plans: Vec<ClientPlan>,
    clients: Vec<Client>,
    /// Indexed by session ID.
    sessions: Vec<Session>,
    node_count: u8,
    workload_retries: ClientRetries,
    /// A bitmask of the nodes whose process has exited, and so has closed its connections.
    pub exited_nodes: u64,
    /// Whether a read may be stale once a clock has broken the assumption of leases.
    pub accept_stale_reads: bool,
    /// Whether retries without backoff try every node in turn. Set if the run has membership changes, because removed
    /// nodes may give stale leader hints indefinitely.
    retries_round_robin: bool,
    /// Clients with an ID below this one have been stopped: they neither start nor retry requests.
    first_active_client: u32,
    pub request_tracker: RequestTracker,
    scripted_writer: Option<u32>,
    pending_operation_count: u32,
    /// How many requests from before the recovery check have been committed, however often each.
    pub committed_request_count: u64,
    pub recovery_started_at: Option<Nanos>,
}

impl Clients {
    /// Replaces all clients with new ones for the given plans.
    pub(crate) fn reset(
        &mut self,
        plans: &[ClientPlan],
        retries: ClientRetries,
        node_count: u8,
        keys: &mut KeyGenerator,
    ) {
        self.workload_retries = retries;
        self.exited_nodes = 0;
        self.committed_request_count = 0;
        self.recovery_started_at = None;
        self.plans.clear();
        self.plans.extend_from_slice(plans);
        self.clients.clear();
        self.sessions.clear();
        self.request_tracker.reset(node_count);
        (self.node_count, self.scripted_writer) = (node_count, None);
        (self.pending_operation_count, self.retries_round_robin) = (0, false);
        self.start_workload_clients(keys);
    }

    /// Adds the workload clients of every client plan and returns their IDs. Stops all existing
    /// clients, so that they send no more requests.
    pub(crate) fn start_workload_clients(&mut self, keys: &mut KeyGenerator) -> Range<u32> {
        self.first_active_client = self.count();
        for plan_index in 0..self.plans.len() {
            for _ in 0..self.plans[plan_index].count {
                self.add_client(ClientKind::Workload(plan_index as u32), keys);
            }
        }
        self.first_active_client..self.count()
    }

    /// Attaches the clients of each group to the node of its place, and detaches the others.
    pub(crate) fn attach(&mut self, places: &[ClientPlace]) {
        for client in &mut self.clients {
            if let ClientKind::Workload(group) = client.kind {
                client.attached_to = places.get(group as usize).and_then(|place| place.node);
                client.presumed_leader = client.attached_to.unwrap_or(client.presumed_leader);
            }
        }
    }

    /// The position in `Plan::clients` of the group that owns the session.
    pub(crate) fn group_of(&self, session_id: u32) -> Option<usize> {
        if let ClientKind::Workload(group) = self.session_owner(session_id).kind {
            Some(group as usize)
        } else {
            None
        }
    }

    /// The commands for which clients wait at `node`.
    pub(crate) fn commands_pending_at(&self, node: NodeId) -> Vec<Command> {
        let sessions =
            (0..).zip(&self.sessions).filter(|(_, session)| session.is_pending && session.target == node);
        sessions.map(|(id, session)| Command::new(id, session.last_serial)).collect()
    }

    /// Makes clients try nodes round-robin after a timeout, regardless of any leader hints.
    pub(crate) fn enable_round_robin_retries(&mut self) {
        self.retries_round_robin = true;
    }

    /// How many clients there are.
    pub(crate) fn count(&self) -> u32 {
        self.clients.len() as u32
    }

    /// The number of operations that are still waiting for a response.
    pub(crate) fn pending_operation_count(&self) -> u32 {
        self.pending_operation_count
    }

    /// Returns true if a client has ever issued `command`.
    pub(crate) fn has_issued(&self, command: Command) -> bool {
        let session = self.sessions.get(command.client() as usize);
        session.is_some_and(|session| command.serial() <= session.last_serial)
    }

    /// Counts the request of a committed entry, unless an earlier entry had it too.
    #[inline]
    pub(crate) fn record_commit(&mut self, command: Command) {
        if let Some(session) = self.sessions.get_mut(command.client() as usize)
            && (session.committed_serial + 1..=session.last_serial).contains(&command.serial())
        {
            session.committed_serial = command.serial();
            if self.recovery_started_at.is_none_or(|time| session.invoked_at < time) {
                self.committed_request_count += 1;
            }
        }
    }

    /// Returns true if the session belongs to a client of the scenario's `clients`.
    pub(crate) fn is_workload(&self, session_id: u32) -> bool {
        matches!(self.session_owner(session_id).kind, ClientKind::Workload(_))
    }

    /// The delay before a client's first request. The delay is random, so that clients do not start in
    /// lockstep.
    pub(crate) fn first_request_delay(&self, client: u32) -> Nanos {
        let ClientKind::Workload(plan_index) = self.clients[client as usize].kind else { return 0 };
        let (ClientPacing::Every(request_interval) | ClientPacing::Think(request_interval)) =
            &self.plans[plan_index as usize].pace;
        // Sampling at `1 << 31`, the middle of the `u32` range, gives the median time between requests,
        // which is the upper limit of the delay.
        uniform_between(
            self.clients[client as usize].rng_key.draw_pair(0, START_DELAY_DRAW_INDEX),
            0,
            request_interval.sample(1 << 31),
        )
    }

    /// Starts the client's next operation. Returns `None` if the client has been stopped.
    pub(crate) fn start_next_operation(&mut self, client_id: u32, now: Nanos) -> Option<NewOperation> {
        let client = &mut self.clients[client_id as usize];
        let ClientKind::Workload(plan_index) = client.kind else { return None };
        // A stopped client may still have a timer event in the queue.
        if client_id < self.first_active_client {
            return None;
        }
        client.operation_count += 1;
        let (rng_key, op_number, last_seen_value) =
            (client.rng_key, client.operation_count, client.last_seen_value);
        let session_id = self.acquire_idle_session(client_id);
        let command = self.next_command(session_id);
        let plan = &self.plans[plan_index as usize];
        let operation = workload::choose_operation(plan, rng_key, op_number, command, last_seen_value);
        let next_request_delay = match &plan.pace {
            // At least 1 ns, or the client would send requests forever without time advancing.
            ClientPacing::Every(interval) => {
                Some(interval.sample(draw_request_interval_bits(rng_key, op_number)).max(1))
            }
            ClientPacing::Think(_) => None,
        };
        let request = self.begin_operation(session_id, operation, op_number, now);
        Some(NewOperation { request, operation, next_request_delay })
    }

    /// Adds a client for the liveness check, which retries a single write until the write is answered.
    /// Works even after `stop_requests` has stopped the other clients.
    pub(crate) fn start_liveness_write(
        &mut self,
        timeout: Nanos,
        now: Nanos,
        keys: &mut KeyGenerator,
    ) -> NewOperation {
        let client = self.add_client(ClientKind::LivenessWriter(timeout), keys);
        self.start_write(client, now)
    }

    /// Adds a client for the liveness check, which sends one request to `node`.
    pub(crate) fn start_probe_request(
        &mut self,
        node: NodeId,
        is_read: bool,
        now: Nanos,
        keys: &mut KeyGenerator,
    ) -> NewOperation {
        let client = self.add_client(ClientKind::Probe, keys);
        self.clients[client as usize].presumed_leader = node;
        if !is_read {
            return self.start_write(client, now);
        }
        let (session_id, operation) = (self.acquire_idle_session(client), Operation::Get { key: 0 });
        NewOperation {
            request: self.begin_operation(session_id, operation, 1, now),
            operation,
            next_request_delay: None,
        }
    }

    /// Records that a node has sent a response. The network may still lose the response.
    pub(crate) fn record_response(&mut self, from: NodeId, command: Command, response: Response) {
        let session = self.sessions.get(command.client() as usize);
        let is_read = session.and_then(|session| session.operation).is_some_and(Operation::is_read);
        self.request_tracker.record_response(from, command, is_read, response);
        // A leader may respond directly to a request that another node has forwarded.
        if let Some(session) = session
            && session.target != from
        {
            self.request_tracker.record_response(session.target, command, is_read, response);
        }
    }

    /// Starts a write that a scenario scripts with `Action::Request`. The write reaches node `to`
    /// without network delay.
    pub(crate) fn start_scripted_write(
        &mut self,
        to: NodeId,
        now: Nanos,
        keys: &mut KeyGenerator,
    ) -> NewOperation {
        let client = match self.scripted_writer {
            Some(client) => client,
            None => self.add_client(ClientKind::ScriptedWriter, keys),
        };
        self.scripted_writer = Some(client);
        self.clients[client as usize].presumed_leader = to;
        self.start_write(client, now)
    }

    /// Returns true if no client waits for the answer to `command` any more.
    pub(crate) fn is_no_longer_pending(&self, command: Command) -> bool {
        !self.sessions[command.client() as usize].is_waiting_for(command)
    }

    /// Returns 64 random bits that decide the delay or loss of the request for `command`, or of the
    /// response if `is_response` is set.
    #[inline]
    pub(crate) fn draw_network_bits(&self, command: Command, is_response: bool) -> u64 {
        let session = &self.sessions[command.client() as usize];
        let rng_key = self.clients[session.client as usize].rng_key.subkey(session.op_number);
        // The draw depends on the attempt number, so that a retry is not lost just because the first
        // attempt was lost.
        rng_key.draw_pair(NETWORK_DRAW_INDEX, u64::from(session.attempt_count) << 1 | u64::from(is_response))
    }

    /// Delivers `result` to the client that issued `command`. Returns `None` if the client is no longer
    /// waiting for the command.
    pub(crate) fn complete_operation(
        &mut self,
        command: Command,
        responder: NodeId,
        result: Value,
        now: Nanos,
    ) -> Option<CompletedOperation> {
        let session = self.sessions.get(command.client() as usize)?;
        // A late or duplicate response: the operation was already answered or abandoned.
        if !session.is_waiting_for(command) {
            return None;
        }
        let (client_id, op_number, operation) = (session.client, session.op_number, session.operation?);
        let (backs_off, target) = (session.backs_off, session.target);
        let stays = responder != target && self.next_node_in_turn(command.client()).is_some();
        // Such a client has closed its connections to other nodes. A leader answers a forwarded read on the target's behalf.
        if stays && !operation.is_read() {
            return None;
        }
        self.end_operation(command.client());
        let client = &mut self.clients[client_id as usize];
        client.presumed_leader = if stays { target } else { responder };
        if backs_off {
            client.nodes.record_answer(responder, operation.is_read(), now);
        }
        client.idle_sessions.push(command.client());
        client.last_seen_value = Some((operation.key(), workload::stored_value_after(operation, result)));
        Some(CompletedOperation {
            client: client_id,
            is_read: operation.is_read(),
            next_request_delay: self.think_time(client_id, op_number),
        })
    }

    /// Stops all clients from starting or retrying requests. The liveness check's write is still
    /// retried.
    pub(crate) fn stop_requests(&mut self) {
        self.first_active_client = u32::MAX;
    }

    fn add_client(&mut self, kind: ClientKind, keys: &mut KeyGenerator) -> u32 {
        let client_id = self.clients.len() as u32;
        let rng_key = keys.key(KeyPurpose::Client, u64::from(client_id));
        let presumed_leader =
            NodeId(uniform_between(rng_key.draw_pair(0, 1), 0, u64::from(self.node_count) - 1) as u8);
        self.clients.push(Client {
            kind,
            rng_key,
            operation_count: 0,
            presumed_leader,
            turn: presumed_leader,
            nodes: NodeKnowledge::default(),
            attached_to: None,
            pending_count: 0,
            pending_write_count: 0,
            last_seen_value: None,
            idle_sessions: Vec::new(),
        });
        client_id
    }

    /// Starts a single write for the liveness check or for `Action::Request`.
    fn start_write(&mut self, client_id: u32, now: Nanos) -> NewOperation {
        let session_id = self.acquire_idle_session(client_id);
        let client = &mut self.clients[client_id as usize];
        client.operation_count += 1;
        let op_number = client.operation_count;
        let operation = Operation::Put { key: 0, value: self.next_command(session_id).word() };
        let request = self.begin_operation(session_id, operation, op_number, now);
        NewOperation { request, operation, next_request_delay: None }
    }

    /// Returns the ID of one of the client's sessions that has no pending request. Opens a new session
    /// if necessary.
    fn acquire_idle_session(&mut self, client: u32) -> u32 {
        if let Some(session_id) = self.clients[client as usize].idle_sessions.pop() {
            return session_id;
        }
        let (timeout, backs_off) = match self.clients[client as usize].kind {
            ClientKind::Workload(plan_index) => {
                let is_attached = self.clients[client as usize].attached_to.is_some();
                let backs_off = self.workload_retries != ClientRetries::OnTimeout || is_attached;
                (Some(self.plans[plan_index as usize].timeout), backs_off)
            }
            ClientKind::LivenessWriter(timeout) => (Some(timeout), false),
            ClientKind::ScriptedWriter | ClientKind::Scripted(_) | ClientKind::Probe => (None, false),
        };
        self.sessions.push(Session { client, timeout, backs_off, ..Session::default() });
        self.sessions.len() as u32 - 1
    }

    fn next_command(&self, session_id: u32) -> Command {
        Command::new(session_id, self.sessions[session_id as usize].last_serial + 1)
    }

    fn begin_operation(
        &mut self,
        session_id: u32,
        operation: Operation,
        op_number: u64,
        now: Nanos,
    ) -> Request {
        let turn = self.take_turn(session_id);
        let session = &mut self.sessions[session_id as usize];
        let client = &mut self.clients[session.client as usize];
        let to = turn.unwrap_or(client.presumed_leader);
        session.begin_operation(operation, op_number, now);
        if let (true, Some(timeout)) = (session.backs_off, session.timeout) {
            session.search = Search::new(to, now);
            session.give_up_at = Some(now.saturating_add(timeout.saturating_mul(TIMEOUTS_BEFORE_GIVING_UP)));
        }
        client.pending_count += 1;
        client.pending_write_count += u32::from(!operation.is_read());
        self.pending_operation_count += 1;
        self.send(session_id, to, now)
    }

    fn end_operation(&mut self, session_id: u32) {
        let session = &mut self.sessions[session_id as usize];
        let client = &mut self.clients[session.client as usize];
        session.is_pending = false;
        client.pending_count -= 1;
        client.pending_write_count -= u32::from(!session.operation.is_some_and(Operation::is_read));
        self.pending_operation_count -= 1;
    }

    /// Sends the session's operation to `to`, which becomes the client's presumed leader.
    #[inline]
    fn send(&mut self, session_id: u32, to: NodeId, now: Nanos) -> Request {
        let session = &mut self.sessions[session_id as usize];
        self.clients[session.client as usize].presumed_leader = to;
        (session.target, session.attempt_count) = (to, session.attempt_count + 1);
        session.is_relayed = false;
        session.deadline = session.timeout.map_or(Nanos::MAX, |timeout| now.saturating_add(timeout));
        let read_only = session.operation.is_some_and(Operation::is_read);
        Request { command: Command::new(session_id, session.last_serial), to, read_only }
    }

    /// A closed-loop client's delay after operation `op_number`; `None` for other clients.
    fn think_time(&self, client_id: u32, op_number: u64) -> Option<Nanos> {
        let client = &self.clients[client_id as usize];
        let ClientKind::Workload(plan_index) = client.kind else { return None };
        match &self.plans[plan_index as usize].pace {
            ClientPacing::Every(_) => None,
            ClientPacing::Think(think_time) => {
                Some(think_time.sample(draw_request_interval_bits(client.rng_key, op_number)).max(1))
            }
        }
    }

    fn session_owner(&self, session_id: u32) -> &Client {
        &self.clients[self.sessions[session_id as usize].client as usize]
    }
}

fn draw_request_interval_bits(rng_key: Key, op_number: u64) -> u32 {
    (rng_key.subkey(op_number).draw(REQUEST_INTERVAL_DRAW_INDEX) >> 32) as u32
}

#[cfg(test)]
mod tests;
