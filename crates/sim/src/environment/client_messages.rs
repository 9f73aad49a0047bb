//! Messages between clients and nodes: requests, answers, refusals, and timeouts of clients.
//!
//! Client messages have latency and may be lost. Partitions affect only clients in regions; see `client_routes`.

use crate::clients::{NewOperation, Request, Response, TimeoutAction};
use crate::contract_types::{LeaseStatus, raise_contract_violation};
use crate::environment::watched_messages::{intercept_reply, intercept_request, sight};
use crate::environment::{Environment, ResponseInFlight, command_trace_detail};
use crate::node::process::current_leader;
use crate::options::StandardOption;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use crate::sightings::SeenMessage;
use whitewater_check::markers::Marker;
use whitewater_check::types::{At, Command, Index, Nanos, NodeId};
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::{ClientMessage, MessageStage, Plan};

impl Environment {
    /// Tells the checker which nodes are configured to serve ReadIndex reads or lease reads, and which reads to leave out.
    pub(crate) fn configure_read_checks(&mut self, plan: &Plan) {
        self.clients.accept_stale_reads = plan.allow_stale_reads;
        for node in (0..plan.nodes).map(NodeId) {
            let has_leases = StandardOption::LeaseReads.is_on(&plan.system, node);
            if has_leases || StandardOption::ReadIndex.is_on(&plan.system, node) {
                self.checks.enable_read_checks(node, has_leases);
            }
        }
    }

    pub(crate) fn reply(&mut self, node: NodeId, command: Command, index: Index) {
        self.digest.add_words(index, command.word());
        self.trace_node_event(node, RecordKind::Replied, command_trace_detail(Some(command), index));
        let original_execution = self.state_machines.applied_request(node, command, &self.checks);
        // The command took effect at an earlier index, so the entry at `index` is a deduplicated retry.
        if original_execution.is_some_and(|original_execution| original_execution.index < index) {
            self.count_coverage_marker(Marker::RetryFromSession);
        }
        if self.checks_enabled {
            // For a retry, report the log index at which the command first took effect.
            self.checks.on_reply(
                self.current_step_of(node),
                command,
                original_execution.map_or(index, |original_execution| original_execution.index),
            );
        }
        let result = original_execution.map_or(0, |original_execution| original_execution.result);
        self.send_response(node, command, Response::Succeeded { result, read_at_index: None });
    }

    pub(crate) fn answer_read(&mut self, node: NodeId, command: Command) {
        let Some(operation) = self.checks.operation(command) else { return };
        if !operation.is_read() {
            raise_contract_violation(format_args!(
                "`answer` is only for reads, but {command} ({operation}) is a write; commit and apply \
                 it, then use `reply`"
            ));
        }
        // Once clock drift exceeds the lease bound, a stale read is not the node's fault.
        if self.checks_enabled && self.lease_status != LeaseStatus::Outrun {
            self.checks.on_read_served(
                self.current_step_of(node),
                command,
                self.lease_status != LeaseStatus::Off,
            );
        }
        let (result, read_at_index) = self.state_machines.read(node, operation, &self.checks);
        if self.checks_enabled {
            self.checks.on_reply(self.current_step_of(node), command, read_at_index);
        }
        self.digest.add_words(read_at_index, command.word());
        self.trace_node_event(node, RecordKind::Replied, command_trace_detail(Some(command), read_at_index));
        self.send_response(node, command, Response::Succeeded { result, read_at_index: Some(read_at_index) });
    }

    pub(crate) fn reject_request(&mut self, node: NodeId, command: Command, leader_hint: Option<NodeId>) {
        self.digest.add_words(u64::from(node.0), command.word());
        self.trace_node_event(node, RecordKind::Refused, command_trace_detail(Some(command), 0));
        self.send_response(node, command, Response::Redirect(leader_hint));
    }

    /// Sends a node's response over the simulated network to the client that issued `command`.
    pub(crate) fn send_response(&mut self, from: NodeId, command: Command, response: Response) {
        if !self.clients.has_issued(command) && self.checks_enabled {
            // No client issued this command. The checker reports a response to such a command as a violation.
            let at = self.current_step_of(from);
            return self.checks.on_response(at, command, 0, None);
        }
        self.clients.record_response(from, command, response);
        let (mut sender, mut first_hop) = (from, Some(0));
        if let Response::Succeeded { read_at_index: Some(_), .. } = response
            && let Some(relay) = self.clients.relay_of(command).filter(|relay| *relay != from)
        {
            (sender, first_hop) = (relay, self.delay_to_relay(command, from, relay));
        }
        let latency = first_hop
            .zip(self.client_latency(command, sender, true))
            .map(|(first_hop, delay)| delay.saturating_add(first_hop));
        let in_flight = ResponseInFlight { command, from: sender, response };
        if self.interceptor.is_watching
            && matches!(response, Response::Succeeded { .. })
            && intercept_reply(self, from, in_flight, latency)
        {
            return;
        }
        let Some(latency) = latency else { return self.trace_lost_response(from, command) };
        let arrival = self.store_response(in_flight);
        self.schedule(latency, arrival);
    }

    /// The number of requests and responses that are in flight or held.
    pub(crate) fn client_message_count(&self) -> usize {
        self.requests.used_slot_count() + self.responses.used_slot_count()
    }

    pub(super) fn trace_lost_response(&mut self, from: NodeId, command: Command) {
        self.trace_node_event(from, RecordKind::AnswerLost, command_trace_detail(Some(command), 0));
    }

    /// Returns the event of its arrival.
    #[inline(always)]
    pub(super) fn store_response(&mut self, response: ResponseInFlight) -> ScheduledEvent {
        let slot = self.responses.allocate();
        self.responses[slot] = Some(response);
        ScheduledEvent::DeliverResponse(slot)
    }

    /// Returns the event of its arrival.
    #[inline(always)]
    pub(super) fn store_request(&mut self, request: Request) -> ScheduledEvent {
        let slot = self.requests.allocate();
        self.requests[slot] = Some(request);
        ScheduledEvent::DeliverRequest(slot)
    }

    /// Records a client's new operation. Needed even with checks disabled, because the state machines
    /// look up each command's operation in the checker.
    pub(crate) fn record_invocation(&mut self, operation: &NewOperation) {
        let Request { command, to, .. } = operation.request;
        let at = At { time: self.now, step: self.step_count, node: to };
        self.checks.on_invoke(at, command, operation.operation);
        if self.metrics.is_collecting() {
            let (session, is_read) = (command.client(), operation.request.read_only);
            self.metrics.on_request(session, is_read, self.clients.group_of(session), self.now);
        }
        self.digest.add_words(self.now << 8 | u64::from(to.0), command.word());
        self.trace_client_event(RecordKind::Asked, to, command);
    }

    /// Sends a client's request.
    pub(crate) fn send_request(&mut self, request: Request) {
        let Request { command, to, .. } = request;
        self.arm_client_timer(command);
        let latency = self.client_latency(command, to, false);
        if self.interceptor.is_watching && intercept_request(self, request, latency) {
            return;
        }
        let Some(delay) = latency else {
            return self.trace_client_event(RecordKind::RequestLost, to, command);
        };
        let arrival = self.store_request(request);
        self.schedule(delay, arrival);
    }

    #[inline(always)]
    fn arm_client_timer(&mut self, command: Command) {
        if let Some(deadline) = self.clients.arm_timeout(command) {
            // A client that has been stopped keeps its expired deadline, and can still get a late refusal.
            self.queue.push(deadline.max(self.now), ScheduledEvent::ClientTimeout(command.client()).pack());
        }
    }

    fn resend_request(&mut self, request: Request) {
        self.metrics.on_retry(request.command.client(), self.now);
        self.trace_client_event(RecordKind::AskedAgain, request.to, request.command);
        self.send_request(request);
    }

    fn deliver_refusal(&mut self, command: Command, from: NodeId, leader_hint: Option<NodeId>) {
        let session = command.client();
        if let Some(request) = self.clients.handle_refusal(command, from, leader_hint, self.now) {
            self.count_coverage_marker(Marker::Redirected);
            // The traces of saved failures have no record of following a hint.
            if self.clients.backs_off(session) {
                self.resend_request(request);
            } else {
                self.send_request(request);
            }
        } else if self.clients.is_no_longer_pending(command) {
            // The refusal of an earlier attempt has arrived after the answer.
        } else if self.clients.backs_off(session) {
            self.arm_client_timer(command);
        } else if self.metrics.is_collecting() && !self.clients.is_workload(session) {
            self.metrics.on_final_refusal(session, self.now);
        }
    }

    /// The network delay of a request or its response; `None` if it is lost.
    fn client_latency(&mut self, command: Command, node: NodeId, is_response: bool) -> Option<Nanos> {
        let random_bits =
            self.clients.has_issued(command).then(|| self.clients.draw_network_bits(command, is_response))?;
        if self.client_routes.is_empty() {
            self.direct_client_latency(random_bits)
        } else {
            self.delay_on_route(command, node, is_response, random_bits)
        }
    }

    #[inline(always)]
    pub(super) fn direct_client_latency(&self, random_bits: u64) -> Option<Nanos> {
        match self.network.client_latency(random_bits) {
            None if self.connections.sockets.are_in_use() => {
                self.network.retransmitted_client_latency(random_bits)
            }
            latency => latency,
        }
    }

    /// Handles an answer that has reached its client.
    pub(crate) fn deliver_response(
        &mut self,
        ResponseInFlight { command, from, response }: ResponseInFlight,
    ) {
        match response {
            Response::Redirect(leader_hint) => self.deliver_refusal(command, from, leader_hint),
            Response::Succeeded { result, read_at_index } => {
                // Only the first response to an operation is added to the history of client operations.
                let Some(completed) = self.clients.complete_operation(command, from, result, self.now) else {
                    return;
                };
                // To the checks, a read that may be stale stays unanswered.
                let may_be_stale = read_at_index.is_some()
                    && self.lease_status == LeaseStatus::Outrun
                    && self.clients.accept_stale_reads;
                if self.checks_enabled && !may_be_stale {
                    let at = At { time: self.now, step: self.step_count, node: from };
                    self.checks.on_response(at, command, result, read_at_index);
                }
                self.metrics.on_answer(command.client(), completed.is_read, self.now);
                self.digest.add_words(self.now, mix(command.word(), result));
                self.trace_client_event(RecordKind::Answered, from, command);
                if self.interceptor.is_watching {
                    sight(self, MessageStage::Delivered, SeenMessage::Client(ClientMessage::Reply, from));
                }
                if let Some(delay) = completed.next_request_delay {
                    self.schedule(delay, ScheduledEvent::NextClientRequest(completed.client));
                }
            }
        }
    }

    /// Handles a client session's timeout event by rescheduling the event, retrying the request, or
    /// abandoning the request.
    pub(crate) fn handle_client_timeout(&mut self, session_id: u32) {
        let test_write_target = self.clients.test_write_target(session_id);
        match self.clients.check_timeout(session_id, self.now) {
            TimeoutAction::Idle => {}
            TimeoutAction::WaitUntil(deadline) => {
                self.queue.push(deadline, ScheduledEvent::ClientTimeout(session_id).pack())
            }
            TimeoutAction::Retry(mut request) => {
                if let Some(target) = test_write_target {
                    request = self.clients.guide_test_write(
                        request,
                        target,
                        current_leader(&self.observations, &self.processes),
                    );
                }
                self.resend_request(request);
            }
            TimeoutAction::GiveUp(next_request) => {
                self.metrics.on_abandoned(session_id, self.now);
                if let Some((client, delay)) = next_request {
                    self.schedule(delay, ScheduledEvent::NextClientRequest(client));
                }
            }
        }
    }

    /// Adds a record about a client to the trace. `node` is the node that the client talks to.
    pub(crate) fn trace_client_event(&mut self, kind: RecordKind, node: NodeId, command: Command) {
        let at = At { time: self.now, step: self.step_count, node };
        self.trace.record(at, kind, command_trace_detail(Some(command), 0));
    }
}
