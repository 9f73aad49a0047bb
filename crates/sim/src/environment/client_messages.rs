//! Messages between clients and nodes: requests, answers, refusals, and timeouts of clients.
//!
//! Clients are outside of the cluster. No partition separates a client from a node, but its messages take time and may
//! be lost.

use crate::clients::{NewOperation, Request, Response, TimeoutAction};
use crate::contract_types::{Leases, contract_violation};
use crate::environment::{Environment, ResponseInFlight, command_detail};
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use whitewater_check::markers::Marker;
use whitewater_check::types::{At, Command, Index, Nanos, NodeId};
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::Plan;

impl Environment {
    /// Tells the checks which nodes are configured for ReadIndex or leases.
    pub(super) fn declare_read_modes(&mut self, plan: &Plan) {
        for node in (0..plan.nodes).map(NodeId) {
            let config = plan.system.for_node(node);
            let is_on = |option: &str| config.options.get(option).is_some_and(|value| *value != 0);
            if is_on("read_index") || is_on("lease_reads") {
                self.checks.serves_reads(node, is_on("lease_reads"));
            }
        }
    }

    pub(crate) fn reply(&mut self, node: NodeId, command: Command, index: Index) {
        self.digest.absorb(index, command.word());
        self.record(node, RecordKind::Replied, command_detail(Some(command), index));
        let applied = self.states.outcome(node, command, &self.checks);
        // The command took effect at an earlier index, so the entry at `index` is a deduplicated retry.
        if applied.is_some_and(|applied| applied.index < index) {
            self.mark(Marker::RetryFromSession);
        }
        if self.checks_enabled {
            // A retry is answered from the entry at which the command first took effect.
            self.checks.on_reply(self.at(node), command, applied.map_or(index, |applied| applied.index));
        }
        let result = applied.map_or(0, |applied| applied.result);
        self.send_response(node, command, Response::Done { result, read_at: None });
    }

    pub(crate) fn answer_read(&mut self, node: NodeId, command: Command) {
        let Some(operation) = self.checks.operation(command) else { return };
        if !operation.is_read() {
            contract_violation(format_args!(
                "`answer` is only for reads, but {command} ({operation}) is a write; commit and apply \
                 it, then use `reply`"
            ));
        }
        // Once clock drift exceeds the lease bound, a stale read is not the node's fault.
        if self.checks_enabled && self.leases != Leases::Outrun {
            self.checks.served_read(self.at(node), command, self.leases != Leases::Off);
        }
        let (result, read_at) = self.states.read(node, operation, &self.checks);
        if self.checks_enabled {
            self.checks.on_reply(self.at(node), command, read_at);
        }
        self.digest.absorb(read_at, command.word());
        self.record(node, RecordKind::Replied, command_detail(Some(command), read_at));
        self.send_response(node, command, Response::Done { result, read_at: Some(read_at) });
    }

    pub(crate) fn refuse(&mut self, node: NodeId, command: Command, hint: Option<NodeId>) {
        self.digest.absorb(u64::from(node.0), command.word());
        self.record(node, RecordKind::Refused, command_detail(Some(command), 0));
        self.send_response(node, command, Response::Redirect(hint));
    }

    /// Sends an answer to the client of `command`.
    fn send_response(&mut self, from: NodeId, command: Command, response: Response) {
        if !self.clients.has_issued(command) && self.checks_enabled {
            // No client issued this command; the checker reports it as a violation.
            let at = self.at(from);
            return self.checks.answered(at, command, 0, None);
        }
        self.clients.record_response(from, command, response);
        let Some(delay) = self.client_latency(command, true) else {
            return self.record(from, RecordKind::AnswerLost, command_detail(Some(command), 0));
        };
        let slot = self.responses.allocate();
        self.responses[slot] = Some(ResponseInFlight { command, from, response });
        self.schedule(delay, ScheduledEvent::Response(slot));
    }

    /// Records a client's new operation. Needed even with checks disabled, because the state machines
    /// look up each command's operation in the checker.
    pub(crate) fn invoke(&mut self, operation: &NewOperation) {
        let Request { command, to, .. } = operation.request;
        let at = At { time: self.now, step: self.steps, node: to };
        self.checks.invoked(at, command, operation.operation);
        self.gauges.on_request(self.now);
        self.digest.absorb(self.now << 8 | u64::from(to.0), command.word());
        self.record_client(RecordKind::Asked, to, command);
    }

    /// Sends a client's request.
    pub(crate) fn send_request(&mut self, request: Request) {
        let Request { command, to, .. } = request;
        if let Some(deadline) = self.clients.arm_timeout(command, self.now) {
            self.queue.push(deadline, ScheduledEvent::ClientTimeout(command.client()).pack());
        }
        let Some(delay) = self.client_latency(command, false) else {
            return self.record_client(RecordKind::RequestLost, to, command);
        };
        let slot = self.requests.allocate();
        self.requests[slot] = Some(request);
        self.schedule(delay, ScheduledEvent::Request(slot));
    }

    /// The network delay of a request or its response; `None` if it is lost.
    fn client_latency(&self, command: Command, is_response: bool) -> Option<Nanos> {
        let draw =
            self.clients.has_issued(command).then(|| self.clients.draw_network(command, is_response))?;
        self.network.client_latency(draw)
    }

    /// Handles an answer that has reached its client.
    pub(crate) fn deliver_response(
        &mut self,
        ResponseInFlight { command, from, response }: ResponseInFlight,
    ) {
        match response {
            Response::Redirect(hint) => {
                if let Some(request) = self.clients.handle_refusal(command, hint) {
                    self.mark(Marker::Redirected);
                    self.send_request(request);
                }
            }
            Response::Done { result, read_at } => {
                // Only the first response to a pending operation enters the history.
                let Some(completed) = self.clients.complete(command, from, result) else { return };
                if self.checks_enabled {
                    let at = At { time: self.now, step: self.steps, node: from };
                    self.checks.answered(at, command, result, read_at);
                }
                self.gauges.on_response(completed.invoked_at, self.clients.pending_count(), self.now);
                self.digest.absorb(self.now, mix(command.word(), result));
                self.record_client(RecordKind::Answered, from, command);
                if let Some(delay) = completed.next_delay {
                    self.schedule(delay, ScheduledEvent::ClientTick(completed.client));
                }
            }
        }
    }

    /// Handles a session's timeout event: reschedules it, retries the request, or abandons it.
    pub(crate) fn handle_client_timeout(&mut self, session: u32) {
        match self.clients.check_timeout(session, self.now) {
            TimeoutAction::Idle => {}
            TimeoutAction::WaitUntil(deadline) => {
                self.queue.push(deadline, ScheduledEvent::ClientTimeout(session).pack())
            }
            TimeoutAction::Retry(request) => {
                self.record_client(RecordKind::AskedAgain, request.to, request.command);
                self.send_request(request);
            }
            TimeoutAction::GiveUp(Some((client, delay))) => {
                self.schedule(delay, ScheduledEvent::ClientTick(client))
            }
            TimeoutAction::GiveUp(None) => {}
        }
    }

    /// Adds a record about a client to the trace. `node` is the node that the client talks to.
    pub(crate) fn record_client(&mut self, kind: RecordKind, node: NodeId, command: Command) {
        let at = At { time: self.now, step: self.steps, node };
        self.trace.record(at, kind, command_detail(Some(command), 0));
    }
}
