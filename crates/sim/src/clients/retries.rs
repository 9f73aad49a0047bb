//! What a client does when a request is refused or gets no response.

use crate::clients::search::{Attempt, Circumstances};
use crate::clients::{ClientKind, Clients, RETRY_DRAW_INDEX, Request};
use whitewater_check::operation::Operation;
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::ClientRetries;

/// How many consecutive redirects a request follows before a client that does not back off waits for the timeout.
const MAX_REDIRECTS: u8 = 3;

/// The client of the recovery check is told which node leads after a timeout for each node, or after this many.
const MAX_MISSES_OF_LEADER: u8 = 9;

/// A request is abandoned after this many client timeouts.
pub(super) const TIMEOUTS_BEFORE_GIVING_UP: u64 = 10;

/// What a client does when its timeout event fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeoutAction {
    /// Do nothing: the request was answered, or the client has been stopped.
    Idle,
    /// The response deadline was extended to the given time, so the client keeps waiting.
    WaitUntil(Nanos),
    /// Resend the request to another node.
    Retry(Request),
    /// Abandon the request. For a closed-loop client (one request at a time), holds the client's ID and
    /// the delay until its next request.
    GiveUp(Option<(u32, Nanos)>),
}

impl Clients {
    /// Returns when `check_timeout` must be called for `command`, or `None` if that call is already
    /// scheduled or the client has no timeout.
    #[inline]
    pub(crate) fn arm_timeout(&mut self, command: Command) -> Option<Nanos> {
        let session = &mut self.sessions[command.client() as usize];
        session.timeout.and_then(|_| session.arm_timer())
    }

    /// Checks whether the client of a session has waited too long for an answer.
    pub(crate) fn check_timeout(&mut self, session_id: u32, now: Nanos) -> TimeoutAction {
        let session = &mut self.sessions[session_id as usize];
        let Some(timeout) = session.timeout else { return TimeoutAction::Idle };
        // A backoff has queued an earlier event than this one, and the session has moved on since.
        if session.timer.take_if(|timer| *timer <= now).is_none() {
            return TimeoutAction::Idle;
        }
        let is_liveness_writer =
            matches!(self.clients[session.client as usize].kind, ClientKind::LivenessWriter(_));
        if !session.is_pending || session.client < self.first_active_client && !is_liveness_writer {
            return TimeoutAction::Idle;
        }
        if session.give_up_at.take_if(|give_up_at| *give_up_at <= now).is_some()
            && self.has_successor(session_id)
        {
            return self.abandon_request(session_id);
        }
        let session = &mut self.sessions[session_id as usize];
        if session.deadline > now {
            return TimeoutAction::WaitUntil(session.arm_timer().expect("no event is queued"));
        }
        let invoked_at = session.invoked_at;
        if self.backs_off(session_id) {
            let (circumstances, next_node) = (
                self.circumstances(session_id, now),
                self.take_turn(session_id).or(self.next_node_in_turn(session_id)),
            );
            let session = &mut self.sessions[session_id as usize];
            let nodes = &mut self.clients[session.client as usize].nodes;
            let attempt = match next_node {
                None => session.search.on_timer(session.target, nodes, &circumstances),
                Some(to) => session.search.attempt_in_turn(to, &circumstances),
            };
            TimeoutAction::Retry(self.send_attempt(session_id, attempt, now))
        } else if !is_liveness_writer && now - invoked_at >= timeout.saturating_mul(TIMEOUTS_BEFORE_GIVING_UP)
        {
            // The liveness check waits for its write to succeed, so the client that sends it never gives up.
            self.abandon_request(session_id)
        } else {
            TimeoutAction::Retry(self.retry_on_next_node(session_id, now))
        }
    }

    /// Sends a retry of the recovery check to `leader` if it keeps missing that node. Hints can lead it in a circle,
    /// as between a deposed leader and its follower, and that must not count against the cluster.
    pub(crate) fn guide_test_write(
        &mut self,
        retry: Request,
        timed_out_at: NodeId,
        leader: Option<NodeId>,
    ) -> Request {
        let session = &mut self.sessions[retry.command.client() as usize];
        let Some(leader) = leader.filter(|leader| *leader != timed_out_at) else {
            session.missed_leader_count = 0;
            return retry;
        };
        session.missed_leader_count = session.missed_leader_count.saturating_add(1);
        if session.missed_leader_count <= self.node_count.min(MAX_MISSES_OF_LEADER) {
            return retry;
        }
        session.target = leader;
        self.clients[session.client as usize].presumed_leader = leader;
        Request { to: leader, ..retry }
    }

    /// The node at which the session waits, if it belongs to the recovery check's writer.
    pub(crate) fn test_write_target(&self, session_id: u32) -> Option<NodeId> {
        matches!(self.session_owner(session_id).kind, ClientKind::LivenessWriter(_))
            .then(|| self.sessions[session_id as usize].target)
    }

    /// Handles a not-leader response to `command`. Returns the request to resend at once, if any. The
    /// deadline may have changed in either case.
    pub(crate) fn handle_refusal(
        &mut self,
        command: Command,
        from: NodeId,
        leader_hint: Option<NodeId>,
        now: Nanos,
    ) -> Option<Request> {
        // The hint comes from the system under test and may name a node that does not exist.
        let (hint, session_id) = (leader_hint.filter(|hint| hint.0 < self.node_count), command.client());
        let session =
            self.sessions.get(session_id as usize).filter(|session| session.is_waiting_for(command))?;
        let follows_hints = match self.session_owner(session_id).kind {
            ClientKind::LivenessWriter(_) => true,
            ClientKind::Workload(_) | ClientKind::ScriptedWriter => {
                session.client >= self.first_active_client
            }
            ClientKind::Scripted(_) | ClientKind::Probe => false,
        };
        if follows_hints && self.backs_off(session_id) {
            let hint = hint.filter(|_| self.next_node_in_turn(session_id).is_none());
            return self.continue_search(session_id, from, hint, now);
        }
        // Without the redirect limit, nodes with stale hints could bounce a request between them.
        let to = hint.filter(|_| follows_hints && session.redirect_count < MAX_REDIRECTS)?;
        self.sessions[session_id as usize].redirect_count += 1;
        Some(self.send(session_id, to, now))
    }

    /// Returns true if the session's client looks for the leader with a `Search`.
    pub(crate) fn backs_off(&self, session_id: u32) -> bool {
        self.sessions[session_id as usize].backs_off
    }

    /// The node that the session tries next, if its client is attached to a node or goes to each in turn.
    #[inline]
    pub(super) fn next_node_in_turn(&self, session_id: u32) -> Option<NodeId> {
        let session = &self.sessions[session_id as usize];
        let rotates = session.backs_off && self.workload_retries.takes_nodes_in_turn();
        let next_node = || NodeId((session.target.0 + 1) % self.node_count);
        self.session_owner(session_id).attached_to.or_else(|| rotates.then(next_node))
    }

    /// The node for the session's next attempt, if its client uses round robin. All its requests share one turn.
    #[inline]
    pub(super) fn take_turn(&mut self, session_id: u32) -> Option<NodeId> {
        if self.workload_retries != ClientRetries::RoundRobin || !self.backs_off(session_id) {
            return None;
        }
        let client = &mut self.clients[self.sessions[session_id as usize].client as usize];
        let after = |step| NodeId((client.turn.0 + step) % self.node_count);
        let next = (1..=self.node_count).map(after).find(|node| self.exited_nodes & node.bit() == 0);
        client.turn = client.attached_to.or(next).unwrap_or(after(1));
        Some(client.turn)
    }

    /// The number of the latest attempt at `command`, if it is pending and its client does not choose its nodes.
    pub(crate) fn cancellable_attempt(&self, command: Command) -> Option<u32> {
        let session =
            self.sessions.get(command.client() as usize).filter(|session| session.is_waiting_for(command))?;
        self.next_node_in_turn(command.client()).map(|_| session.attempt_count)
    }

    /// Notes that `node` passes the answer to `command` back, if the client waits there.
    pub(crate) fn set_relay(&mut self, command: Command, node: NodeId) {
        if let Some(session) = self.sessions.get_mut(command.client() as usize) {
            session.is_relayed |= session.is_waiting_for(command) && session.target == node;
        }
    }

    pub(crate) fn relay_of(&self, command: Command) -> Option<NodeId> {
        let session = self.sessions.get(command.client() as usize)?;
        (session.is_relayed && session.is_waiting_for(command)).then_some(session.target)
    }

    fn continue_search(
        &mut self,
        session_id: u32,
        from: NodeId,
        hint: Option<NodeId>,
        now: Nanos,
    ) -> Option<Request> {
        let circumstances = self.circumstances(session_id, now);
        let session = &mut self.sessions[session_id as usize];
        let nodes = &mut self.clients[session.client as usize].nodes;
        // A node that was never tried refuses a request that the target has forwarded to it.
        if from != session.target && session.search.has_tried(from) {
            session.search.on_late_refusal(from, nodes);
            return None;
        }
        let Some(attempt) = session.search.on_refusal(from, hint, nodes, &circumstances) else {
            session.deadline = session.deadline.min(now.saturating_add(circumstances.backoff()));
            return None;
        };
        Some(self.send_attempt(session_id, attempt, now))
    }

    fn circumstances(&self, session_id: u32, now: Nanos) -> Circumstances {
        let (session, client) = (&self.sessions[session_id as usize], self.session_owner(session_id));
        let operation_key = client.rng_key.subkey(session.op_number);
        Circumstances {
            now,
            all_nodes: (1 << self.node_count) - 1,
            is_read: session.operation.is_some_and(Operation::is_read),
            timeout: session.timeout.expect("a workload has a timeout"),
            pending_count: client.pending_count,
            presumed_leader: client.presumed_leader,
            random_bits: operation_key.draw_pair(RETRY_DRAW_INDEX, session.attempt_count.into()),
        }
    }

    fn send_attempt(&mut self, session_id: u32, Attempt { to, patience }: Attempt, now: Nanos) -> Request {
        let presumed_leader = self.session_owner(session_id).presumed_leader;
        let request = self.send(session_id, to, now);
        let session = &mut self.sessions[session_id as usize];
        session.deadline = now.saturating_add(patience);
        // New requests would wait a whole timeout for a silent node, so they stay with one that responds.
        let client = &mut self.clients[session.client as usize];
        if client.nodes.is_silent(to) && !client.nodes.is_silent(presumed_leader) {
            client.presumed_leader = presumed_leader;
        }
        request
    }

    /// Returns true if the client has another pending request that can take this one's place. A client that gave
    /// up its last one would not notice when the outage ends.
    fn has_successor(&self, session_id: u32) -> bool {
        let client = self.session_owner(session_id);
        let is_read = self.sessions[session_id as usize].operation.is_some_and(Operation::is_read);
        (if is_read { client.pending_count } else { client.pending_write_count }) > 1
    }

    fn retry_on_next_node(&mut self, session_id: u32, now: Nanos) -> Request {
        let session = &mut self.sessions[session_id as usize];
        session.redirect_count = 0;
        let last_target = session.target;
        session.round_robin_node = (session.round_robin_node + 1) % self.node_count;
        let next_node = NodeId(session.round_robin_node);
        let to = match self.session_owner(session_id).presumed_leader {
            // A node that was removed from the cluster may return the same stale leader hint forever, so try
            // every node in turn.
            _ if self.retries_round_robin => next_node,
            // Another session of this client has switched to a different node, so retry on that node.
            target if target != last_target => target,
            target => NodeId((target.0 + 1) % self.node_count),
        };
        self.send(session_id, to, now)
    }

    fn abandon_request(&mut self, session_id: u32) -> TimeoutAction {
        // The session is not reused, because the abandoned operation may still take effect.
        self.end_operation(session_id);
        let session = &self.sessions[session_id as usize];
        TimeoutAction::GiveUp(
            self.think_time(session.client, session.op_number).map(|delay| (session.client, delay)),
        )
    }
}
