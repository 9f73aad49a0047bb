//! The cluster: handles one event by passing it to a replica, and checks the result. `run` has the loop.
//!
//! Every step takes the same path: the replica handles an event, its effects run, and its new state
//! is observed, checked and hashed into the run's digest. This file contains only that path.
//! Faults, the scenario's timeline and the end of a run have their own modules.

/// Like [`World::view`], but leaves the monitors free to be changed.
macro_rules! view {
    ($world:ident) => {
        crate::view::ClusterView {
            plan: &$world.plan,
            environment: &$world.environment,
            replicas: &$world.replicas,
            declarations: &$world.systems,
            membership: &$world.membership,
            admin_requests: &$world.admin_requests,
            faults: &$world.faults,
            disk_wipes: &$world.nemesis.disk_wipes,
            delivery_times: &$world.delivery_times,
            observed_design: &$world.observed_design,
            recovery: &$world.recovery,
            current_node: $world.current_node,
        }
    };
}

pub(crate) mod action_logging;
pub(crate) mod admin_requests;
mod controls;
mod expectations;
pub(crate) mod failures;
pub(crate) mod faults;
pub(crate) mod linearizability;
mod monitoring;
mod named_nodes;
pub mod panic;
pub(crate) mod replica_calls;
pub mod scene;
pub(crate) mod start;
pub(crate) mod systems;
pub(crate) mod watch;

use crate::action_reports::ActionReports;
use crate::active_faults::ActiveFaults;
use crate::clients::{Request, Response};
use crate::contract_types::{Timer, TimerId};
use crate::environment::Environment;
use crate::environment::node_messages::Envelope;
use crate::environment::sockets;
use crate::monitors::Monitors;
use crate::net::payloads::Payloads;
use crate::node::disk::DiskCondition;
use crate::node::process::{InboxEvent, Shutdown, TimerStatus};
use crate::queue::EventQueue;
use crate::queue::event::{ScheduledEvent, SocketId};
use crate::record::request_outcomes::AdminRequestLog;
use crate::record::trace::{RecordDetail, RecordKind};
use crate::replica::effects::Effects;
use crate::replica::{Event, Message, Replica, System, lacks_persistence};
use crate::verdict::StepDigest;
use crate::view::delivery_times::DeliveryTimes;
use crate::view::design::ObservedDesign;
use crate::view::members::MembershipTracker;
use crate::view::{ClusterView, RecoveryPhase};
use crate::world::faults::message_triggers;
use crate::world::faults::nemesis::Nemesis;
use crate::world::faults::timeline::Timeline;
use crate::world::scene::RunObserver;
use crate::world::systems::NodeSystems;
use crate::world::watch::ExpectationWatcher;
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::markers::Marker;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::StateDependencies;

/// The whole simulation state: the cluster's replicas, their simulated environment, and the fault
/// injectors and monitors.
pub(crate) struct World<S: System> {
    pub systems: NodeSystems<S>,
    pub plan: Plan,
    pub replicas: Vec<Option<S::Replica>>,
    pub environment: Environment,
    /// The payloads of the messages in flight.
    pub payloads: Payloads<Message<S>>,
    pub timeline: Timeline,
    pub faults: ActiveFaults,
    /// The state of the random fault injector.
    pub nemesis: Nemesis,
    pub expectation_watcher: ExpectationWatcher,
    pub monitors: Monitors,
    /// `None` until the faults have ended.
    pub recovery: Option<RecoveryPhase>,
    pub delivery_times: DeliveryTimes,
    pub observed_design: ObservedDesign,
    pub admin_requests: AdminRequestLog,
    pub membership: MembershipTracker,
    /// Whether code of the system under test is executing, so that a panic is attributed to the node.
    pub is_in_system_code: bool,
    /// The node that handles the current step.
    pub current_node: NodeId,
    /// The run's digest (a hash of its events so far) after each step, and how many to keep. `None` unless the
    /// settings request per-step digests.
    pub step_digests: Option<(Vec<StepDigest>, usize)>,
    pub observer: Option<Box<dyn RunObserver>>,
    /// Whether the observer has stopped the run.
    pub stop_requested: bool,
}

/// An event that concerns the recovery check, and that the cluster therefore leaves to its caller.
pub(crate) enum DriverEvent {
    /// The fault phase is over, or a timer of the recovery check has fired.
    Timer,
    /// A request has reached a live node, and the recovery check may drop it.
    Request(Request),
    CapacitySample,
}

impl<S: System> World<S> {
    /// Creates a cluster that has not started, reusing an earlier run's allocations if given.
    pub(crate) fn new(
        systems: NodeSystems<S>,
        mut plan: Plan,
        reusable_buffers: Option<(Environment, Payloads<Message<S>>)>,
    ) -> Self {
        plan.reset_idle_settings();
        let (mut environment, payloads) = reusable_buffers.unwrap_or_else(|| {
            let mut environment = Environment::new();
            if S::interleaver().is_some() {
                environment.queue = EventQueue::with_wide_buckets();
            }
            (environment, Payloads::default())
        });
        environment.reset(&plan);
        environment.action_reports = ActionReports::new(&plan);
        // All nodes declare the same sizes, which `NodeSystems::configure` has verified.
        let quorum_sizes = systems.for_node(NodeId(0)).quorum_sizes();
        environment.checks.use_quorum_sizes(&quorum_sizes);
        environment.metrics.use_quorum_sizes(quorum_sizes);
        environment.lost_state.detecting_nodes = systems.detecting_nodes();
        if lacks_persistence::<S>() {
            environment.count_memory_as_disk();
        }
        let timeline = Timeline::new(&plan, &mut environment.keys);
        timeline.message_triggers.subscribe(&mut environment.interceptor);
        let mut replicas = Vec::new();
        replicas.resize_with(usize::from(plan.nodes), || None);
        Self {
            systems,
            replicas,
            timeline,
            faults: ActiveFaults::new(!plan.compose_faults),
            nemesis: Nemesis::new(&plan, &mut environment.keys),
            expectation_watcher: ExpectationWatcher::new(&plan),
            monitors: Monitors::new(&plan),
            recovery: None,
            delivery_times: DeliveryTimes::default(),
            observed_design: ObservedDesign::default(),
            admin_requests: AdminRequestLog::default(),
            membership: MembershipTracker::new(&plan, quorum_sizes),
            is_in_system_code: false,
            current_node: NodeId(0),
            step_digests: None,
            observer: None,
            stop_requested: false,
            plan,
            environment,
            payloads,
        }
    }

    /// All nodes of the cluster.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<S> {
        (0..self.plan.nodes).map(NodeId)
    }

    #[inline(always)]
    pub(crate) fn view(&self) -> ClusterView<'_> {
        view!(self)
    }

    /// Takes the next event from the queue, and advances the time to it.
    #[inline(always)]
    pub(crate) fn next_event(&mut self) -> Option<ScheduledEvent> {
        let (time, packed_event) = self.environment.queue.pop()?;
        debug_assert!(time >= self.environment.now, "time goes back from {} to {time}", self.environment.now);
        self.environment.now = time;
        self.environment.counters.event_count += 1;
        Some(ScheduledEvent::unpack(packed_event))
    }

    /// Handles an event that is due.
    #[inline(always)]
    pub(crate) fn dispatch(&mut self, event: ScheduledEvent) -> Option<DriverEvent> {
        match event {
            ScheduledEvent::DeliverMessage(message_slot) => self.deliver_unless_clogged(message_slot),
            ScheduledEvent::Timer(node, timer) => self.on_timer(node, timer),
            ScheduledEvent::SyncCompleted(node, incarnation) => self.on_sync_done(node, incarnation),
            ScheduledEvent::NextClientRequest(client) => self.on_client_tick(client),
            ScheduledEvent::DeliverRequest(request_slot) => return self.on_request(request_slot),
            ScheduledEvent::TimelineAction(action_index) => self.run_timeline_action(action_index),
            ScheduledEvent::ActionFollowUp(follow_up_index) => self.run_follow_up(follow_up_index),
            ScheduledEvent::InjectRandomFault(rule_index) => self.inject_random_fault(rule_index),
            ScheduledEvent::PhaseEnd => return Some(DriverEvent::Timer),
            ScheduledEvent::DeliverResponse(response_slot) => self.on_response(response_slot),
            ScheduledEvent::ClientTimeout(session) => self.environment.handle_client_timeout(session),
            ScheduledEvent::Reconnect(a, b) => self.reconnect(a, b),
            ScheduledEvent::SocketTimer(socket) => self.on_socket_timer(socket),
            ScheduledEvent::Served(resource) => {
                if let Some(node) = self.environment.finish_job(resource) {
                    self.resume_after_sync(node);
                }
            }
            ScheduledEvent::ReadSightings => message_triggers::read_sightings(self),
            ScheduledEvent::SampleCapacity => return Some(DriverEvent::CapacitySample),
        }
        None
    }

    fn deliver_unless_clogged(&mut self, message_slot: u32) {
        // A clog (a fault that holds back a link's messages) also holds messages already in flight.
        if self.environment.interceptor.has_no_link_stalls()
            || !self.environment.hold_if_link_clogged(message_slot)
        {
            self.deliver_ignoring_clog(message_slot);
        }
    }

    /// Delivers a message, even if a clog is holding back the other messages on its link.
    #[inline(always)]
    pub(crate) fn deliver_ignoring_clog(&mut self, message_slot: u32) {
        let environment = &mut self.environment;
        let envelope @ Envelope { to, .. } = environment.messages[message_slot];
        // Check the link again on arrival, because a partition or crash may have happened since the send.
        if environment.is_undeliverable(message_slot) || !environment.processes[to.slot()].is_up {
            return environment.drop_undeliverable(message_slot);
        }
        // On a TCP-like connection, a message must not overtake earlier ones. `accept_or_postpone` requeues or
        // holds such a message.
        if environment.connections.are_enabled() && !environment.accept_or_postpone(message_slot) {
            return;
        }
        self.deliver_in_turn(message_slot, envelope);
    }

    #[cold]
    fn on_socket_timer(&mut self, socket: SocketId) {
        if sockets::on_timer(&mut self.environment, socket) {
            // If a message makes the receiver crash, the rest are gone.
            while let Some(slot) = self.environment.connections.sockets.pop(socket) {
                self.deliver_in_turn(slot, self.environment.messages[slot]);
            }
        }
    }

    #[inline(always)]
    fn deliver_in_turn(&mut self, message_slot: u32, envelope: Envelope) {
        let Envelope { from, to, is_duplicate, sequence, .. } = envelope;
        let environment = &mut self.environment;
        if environment.lost_state.outdated_nodes & to.bit() != 0
            && environment.drop_unless_from_witness(message_slot)
        {
            return;
        }
        if environment.network.record_arrival(from, to, sequence) {
            environment.count_coverage_marker(Marker::Overtaken);
        }
        if is_duplicate {
            environment.count_coverage_marker(Marker::Duplicate);
            environment.checks.on_duplicate(from, to, envelope.info.kind);
        }
        self.receive(to, InboxEvent::Message(message_slot));
    }

    fn on_timer(&mut self, node: NodeId, timer: TimerId) {
        let now = self.environment.now;
        match self.environment.processes[node.slot()].timer_state_mut(timer).on_event_popped(now) {
            TimerStatus::Expired => self.receive(node, InboxEvent::Timer(timer, now)),
            TimerStatus::Postponed(time) => {
                // Resetting a timer to a later deadline does not queue a new event, so queue one now.
                self.environment.queue.push(time, ScheduledEvent::Timer(node, timer).pack())
            }
            TimerStatus::Stale => {}
        }
    }

    pub(crate) fn on_sync_done(&mut self, node: NodeId, incarnation: u32) {
        let process = &mut self.environment.processes[node.slot()];
        // Ignore a sync that was started before the last crash.
        if !process.is_up
            || ScheduledEvent::SyncCompleted(node, process.incarnation)
                != ScheduledEvent::SyncCompleted(node, incarnation)
        {
            return;
        }
        // The disk is stalled. Count the sync, so that it completes when the stall ends.
        if process.disk.is_stalled {
            process.disk.stalled_sync_count += 1;
            return;
        }
        let Some(completed_sync) = process.disk.finish_sync() else { return };
        process.last_wait_ended_at = self.environment.now;
        // The disk began to fail while the sync was running, so its records do not become durable.
        if process.disk.condition == DiskCondition::Failing {
            return self.deliver_disk_failure(node);
        }
        let detail = RecordDetail {
            a: completed_sync.record_count as u64,
            cause_step: completed_sync.requested_in_step,
            ..RecordDetail::default()
        };
        self.environment.trace_node_event(node, RecordKind::Synced, detail);
        self.environment.make_durable(node, completed_sync.record_count);
        // An asynchronous sync completes with a `Durable` event. A blocking sync resumes the blocked step.
        match completed_sync.sync_token {
            Some(token) => {
                self.receive(node, InboxEvent::SyncCompleted(token, completed_sync.requested_in_step))
            }
            None => self.resume_after_sync(node),
        }
    }

    fn on_client_tick(&mut self, client: u32) {
        let environment = &mut self.environment;
        if let Some(operation) = environment.clients.start_next_operation(client, environment.now) {
            environment.record_invocation(&operation);
            environment.send_request(operation.request);
            // Schedule an open-loop client's next request now. A closed-loop client's next request is
            // scheduled when its current operation ends.
            if let Some(delay) = operation.next_request_delay {
                environment.schedule(delay, ScheduledEvent::NextClientRequest(client));
            }
            if self.monitors.lag.is_due(self.environment.now) {
                self.sample_follower_lag();
            }
        }
    }

    fn on_response(&mut self, response_slot: u32) {
        let response = self.environment.responses[response_slot].take();
        self.environment.responses.release(response_slot);
        if let Some(response) = response {
            self.environment.deliver_response(response);
            self.after_response(response.command);
        }
    }

    fn on_request(&mut self, request_slot: u32) -> Option<DriverEvent> {
        let request = self.environment.requests[request_slot].take().expect("a request is delivered once");
        self.environment.requests.release(request_slot);
        let process = &self.environment.processes[request.to.slot()];
        if process.shutdown != Shutdown::None {
            self.environment.send_response(request.to, request.command, Response::Redirect(None));
        } else if !process.is_up {
            // A request to a crashed node is silently lost. The client retries after its timeout.
        } else if self.recovery.is_some() {
            return Some(DriverEvent::Request(request));
        } else {
            self.deliver_request(request);
        }
        None
    }

    pub(crate) fn deliver_request(&mut self, request: Request) {
        self.log_client_request(request.to, request.command);
        self.receive(request.to, InboxEvent::Request(request));
    }

    /// Passes an event to a node, or queues the event in the node's inbox if the node is paused or
    /// blocked.
    #[inline(always)]
    pub(crate) fn receive(&mut self, node: NodeId, input: InboxEvent) {
        let process = &mut self.environment.processes[node.slot()];
        if process.is_ready() {
            self.run_step(node, input);
            self.drain_inbox(node);
        } else if process.is_up {
            // Queue the event for a paused or blocked process. An event for a crashed process is lost.
            process.inbox.push(input);
        }
    }

    /// Handles the events in a node's inbox until it is empty or the process blocks.
    #[inline(always)]
    pub(crate) fn drain_inbox(&mut self, node: NodeId) {
        if !self.environment.processes[node.slot()].inbox.is_empty() {
            self.drain_nonempty_inbox(node);
        }
    }

    #[inline(never)]
    fn drain_nonempty_inbox(&mut self, node: NodeId) {
        // Check readiness before every event, because any step may block, halt or crash the process.
        while self.environment.processes[node.slot()].is_ready() {
            let Some(input) = self.environment.processes[node.slot()].inbox.pop() else { return };
            if let InboxEvent::Timer(TimerId::ELECTION, due) = input {
                faults::forced_timeouts::handle_queued(self, node, due);
            } else {
                self.run_step(node, input);
            }
        }
    }

    /// Executes a step's deferred effects after its blocking sync has finished.
    pub(crate) fn resume_after_sync(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        // A paused process executes no effects, so the step continues when it is resumed.
        if process.is_paused {
            process.sync_done_while_paused = true;
            return;
        }
        process.is_blocked_on_sync = false;
        process.last_wait_ended_at = self.environment.now;
        self.environment.changed_condition_inputs |= StateDependencies::TERMS_AND_LOGS;
        self.current_node = node;
        loop {
            let process = &mut self.environment.processes[node.slot()];
            // The previous effect was another blocking sync, so the rest of the step waits for that sync.
            if process.is_blocked_on_sync {
                return;
            }
            let Some(effect) = process.deferred_effects.pop() else { break };
            if process.try_begin_effect() {
                // Attribute a panic here to the node, because it means that the node requested an invalid effect.
                self.is_in_system_code = true;
                if let Some(sent_message_slots) = self.environment.execute_effect(node, effect) {
                    // The payload was stored when the send was deferred. The network decides only now whether
                    // to duplicate the message, so store the duplicate's payload too.
                    self.payloads.store_duplicate(sent_message_slots);
                    if self.environment.trace_contents.is_enabled() {
                        let message = self.payloads.get(sent_message_slots.slot);
                        self.environment.trace_contents.attach_entries(message.and_then(S::Replica::entries));
                    }
                }
                self.is_in_system_code = false;
            } else if let crate::node::process::DeferredEffect::Send(message_slot) = effect {
                // The message will never be sent, so free its slot in the message pool.
                self.environment.messages.release(message_slot);
            }
        }
        self.finish_step(node);
        self.drain_inbox(node);
    }

    /// Runs one step: one replica handles one event.
    fn run_step(&mut self, node: NodeId, input: InboxEvent) {
        debug_assert!(
            self.environment.processes[node.slot()].is_ready(),
            "{node} is down, paused or in a step"
        );
        // The timer may have been reset or cancelled while this event waited in the inbox.
        if let InboxEvent::Timer(timer, deadline) = input
            && !self.environment.expire_timer(node, timer, deadline)
        {
            return;
        }
        self.current_node = node;
        let at = self.environment.begin_step(node, matches!(input, InboxEvent::DiskFailed));
        self.pass_input_to_replica(at, input);
        self.finish_step(node);
    }

    /// Records the step's input and passes the event to the replica.
    #[inline(always)]
    fn pass_input_to_replica(&mut self, at: At, input: InboxEvent) {
        let (environment, payloads) = (&mut self.environment, &mut self.payloads);
        let replica = self.replicas[at.node.slot()].as_mut().expect("only a running node takes a step");
        let mut borrowed_message = None;
        let event = match input {
            InboxEvent::Message(message_slot) => {
                let from = environment.record_message_received(at, message_slot);
                self.monitors.storm.message_step_count += 1;
                let info = &environment.messages[message_slot].info;
                self.delivery_times.record_if_enabled(from, at.node, info, at.time);
                if self.monitors.step_down.is_tracking(at.node) {
                    self.monitors.step_down.on_message(at, from, info.term);
                }
                // Take the message out of the pool, because the replica may send others while reading it.
                let message = payloads.take(message_slot).expect("a message in flight has a payload");
                let (_, message) = &*borrowed_message.insert((message_slot, message));
                if environment.trace_contents.is_enabled() {
                    environment.trace_contents.attach_entries(S::Replica::entries(message));
                }
                if self.observer.is_some() {
                    let position = S::Replica::log_position(message);
                    environment.trace_contents.attach_fields(at.step, info, position);
                }
                Event::Message { from, message: &**message }
            }
            InboxEvent::Timer(timer, _) => {
                environment.record_timer_fired(at, timer);
                if self.monitors.step_down.is_tracking(at.node) {
                    self.monitors.step_down.on_timer(at);
                }
                match timer.custom_id() {
                    None if timer == TimerId::ELECTION => {
                        environment.checks.on_election_timeout(at.node);
                        Event::Timer(Timer::Election)
                    }
                    None => Event::Timer(Timer::Interval),
                    Some(timer_id) => {
                        return self
                            .call_replica(at.node, |replica, effects| replica.timer(timer_id, effects));
                    }
                }
            }
            InboxEvent::Connected(peer) => return self.notify_reconnected(at, peer),
            InboxEvent::TransferLeadership(to) => return self.deliver_transfer_request(at, to),
            InboxEvent::ChangeMembership(command) => return self.deliver_membership_request(at, command),
            InboxEvent::TakeSnapshot => return self.deliver_snapshot_request(at),
            InboxEvent::Request(Request { command, read_only, .. }) => {
                environment.record_client_request(at, command);
                let observation = &environment.observations[at.node.slot()];
                // Track the request, so that the recovery phase can probe a node that never responds.
                environment.clients.request_tracker.record_request(at.node, command, read_only, observation);
                if observation.role != Role::Leader {
                    return self.handle_request_at_non_leader(at.node, Event::Request { command, read_only });
                }
                Event::Request { command, read_only }
            }
            InboxEvent::SyncCompleted(token, sync_step) => {
                environment.record_sync_completed(at, token, sync_step);
                Event::Durable(token)
            }
            InboxEvent::DiskFailed => {
                environment.record_disk_failure(at);
                Event::DiskFailed
            }
        };
        // While `is_in_system_code` is set, a panic is attributed to the node instead of the simulator.
        self.is_in_system_code = true;
        replica.handle(event, &mut Effects::new(environment, payloads, at.node));
        self.is_in_system_code = false;
        // Free the message's slot only after the step, so that no message sent in the step reuses it.
        if let Some((message_slot, message)) = borrowed_message {
            payloads.return_to_slot(message_slot, message);
            environment.messages.release(message_slot);
        }
    }

    /// Delivers a client request to a non-leader, and records whether the node responds to the request
    /// or forwards it.
    #[inline(never)]
    fn handle_request_at_non_leader(&mut self, node: NodeId, request: Event<'_, Message<S>>) {
        let count_in_flight = |environment: &Environment| {
            environment.messages.used_slot_count() + environment.responses.used_slot_count()
        };
        self.environment.checks.on_wake_up(node);
        let in_flight_before = count_in_flight(&self.environment);
        self.call_replica(node, |replica, effects| replica.handle(request, effects));
        // If the node forwards or rejects any request, the liveness check expects it to handle reads too.
        if count_in_flight(&self.environment) > in_flight_before {
            self.environment.clients.request_tracker.expect_read_responses(node);
        }
    }

    /// Finishes a step once the replica's handler has returned. The step may instead block on a sync or
    /// end in a crash.
    #[inline(always)]
    fn finish_step(&mut self, node: NodeId) {
        if lacks_persistence::<S>()
            && let Some(replica) = &self.replicas[node.slot()]
        {
            self.environment.copy_memory_to_disk(node, replica);
        }
        if self.environment.processes[node.slot()].runs_effects_immediately() {
            self.observe_replica(node);
        } else {
            self.finish_interrupted_step(node);
        }
    }

    #[inline(never)]
    fn finish_interrupted_step(&mut self, node: NodeId) {
        // Effects may reach other nodes before the step ends, so the checker must learn now which
        // configurations the node has adopted.
        if let Some(replica) = self.replicas[node.slot()].as_ref().filter(|_| self.environment.checks_enabled)
        {
            self.environment.checks.on_suspend(self.environment.current_step_of(node), replica);
        }
        let process = &self.environment.processes[node.slot()];
        let should_crash = match process.effects_until_crash {
            // A planned crash happens once the allowed number of effects has run, or at the end of the step
            // if the step has fewer effects.
            Some(effects_left) => effects_left == 0 || !process.is_blocked_on_sync,
            None => process.is_halting,
        };
        if should_crash {
            if process.is_halting {
                self.record_halt(node);
            }
            self.crash(node);
            self.after_event();
        } else if process.disk_failed_in_step && !process.is_handling_disk_failure {
            // Deliver the disk failure, unless the node was already handling one, which could loop forever.
            self.deliver_disk_failure(node);
        } else if !process.is_blocked_on_sync {
            // The process is not waiting for a sync, so the step ends normally.
            self.observe_replica(node);
        } else if self.monitors.step_down.is_tracking(node) {
            // Time blocked on the disk does not count toward the leader's step-down timeout.
            self.monitors.step_down.on_disk_wait_start(node, self.environment.now);
        }
    }

    /// Reads the replica's state at the end of a step, and passes that state to the checker and
    /// monitors.
    #[inline(always)]
    fn observe_replica(&mut self, node: NodeId) {
        let replica = self.replicas[node.slot()].as_mut().expect("only a running node takes a step");
        let observation = replica.look();
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        let at = At { time: environment.now, step: process.current_step, node };
        process.disk_failed_in_step = false;
        let is_first_step = std::mem::take(&mut process.is_starting);
        // Start the election timer only after the step, because the random timeout depends on the node's
        // final term and role.
        if process.election_timer_requested {
            environment.arm_election_timer(node, &observation);
        }
        if environment.checks_enabled {
            match is_first_step {
                true => environment.checks.on_start(at, replica),
                false => environment.checks.on_step(at, replica),
            }
        }
        // `seen` clears the replica's record of log changes, so call it after the checker has read them.
        replica.seen();
        // Without membership changes, there is no need to scan committed entries for configurations.
        if self.membership.initial_members.is_some() {
            let has_new_config = self.membership.record_reported_config(node, replica.membership());
            if self.membership.committed_configs.scan_committed_entries(
                replica,
                &observation,
                &environment.processes,
            ) {
                let members = self.membership.committed_configs.members();
                self.admin_requests.on_config_committed(members, at.time);
                environment.metrics.on_config_committed(members, at.time);
                environment.lost_state.on_config_committed(members);
                self.note_committed_configs(at);
                self.continue_disk_replacements();
            }
            if has_new_config && self.view().uses_uncommitted_config(node) {
                self.observed_design.on_uncommitted_config(node, observation.role);
            }
        }
        let role_or_term_changed = self.environment.record_node_state(node, &observation);
        // Most steps skip this block. The non-short-circuiting `|` makes that a single branch.
        if role_or_term_changed | self.monitors.step_down.is_tracking(node) {
            if role_or_term_changed && observation.role == Role::Leader {
                self.admin_requests.on_leader_elected(
                    node,
                    self.environment.now,
                    self.plan.timing.election_timeout_max,
                );
                if let Some(replica) = &self.replicas[node.slot()] {
                    self.observed_design.on_election(node, replica, &observation);
                }
            }
            self.check_step_down(at, &observation);
        }
        if self.environment.lost_state.lost_nodes() != 0 {
            self.check_lost_nodes(at);
        }
        if let Some((step_digests, max_len)) = &mut self.step_digests
            && step_digests.len() < *max_len
        {
            step_digests.push(StepDigest { step: at.step, digest: self.environment.digest.value() as u32 });
        }
        self.after_event();
    }

    /// Keeps the configurations that the step `at` has committed, if the run is going to be shown.
    #[cold]
    fn note_committed_configs(&mut self, at: At) {
        let Some(fault_log) = &mut self.environment.trace.fault_log else { return };
        for (index, members) in
            self.membership.committed_configs.changes_after(fault_log.configurations.len())
        {
            fault_log.configurations.push((at, members));
            if let Some(log) = &mut self.environment.node_log {
                log.configurations.insert(index, members);
            }
        }
    }

    /// Runs the slow, exhaustive checks over the full state of all running nodes.
    pub(crate) fn run_full_state_checks(&mut self) {
        if !self.environment.checks_enabled {
            return;
        }
        let live_replicas: Vec<_> = self
            .nodes()
            .filter_map(|node| self.replicas[node.slot()].as_ref().map(|replica| (node, replica)))
            .collect();
        let at = self.environment.current_step_of(self.current_node);
        self.environment.checks.audit(at, &live_replicas);
    }

    /// Checks what the node has done in a step that will never end, if it is in one.
    pub(crate) fn check_unfinished_step(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        if let Some(replica) = &self.replicas[node.slot()]
            && environment.checks_enabled
            && !environment.processes[node.slot()].runs_effects_immediately()
        {
            environment.checks.on_unfinished_step(environment.current_step_of(node), replica);
        }
    }
}
