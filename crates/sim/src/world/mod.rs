//! The simulator's main loop: pops the next event, passes it to a replica, and checks the result.
//!
//! Every step takes the same path: event, replica, effects, observation, checks, digest. This file
//! contains only that path. Faults, the timeline and the end of a run have their own modules.

pub(crate) mod action_logging;
pub(crate) mod admin_requests;
pub(crate) mod calls;
pub mod expectations;
pub(crate) mod failures;
pub(crate) mod faults;
pub(crate) mod linearizability;
pub(crate) mod liveness;
pub(crate) mod members;
pub mod panic;
pub(crate) mod requests;
pub mod scene;
pub(crate) mod start;
pub(crate) mod systems;
pub(crate) mod watch;

use crate::clients::Request;
use crate::contract_types::{Timer, TimerId};
use crate::environment::Environment;
use crate::environment::node_messages::Envelope;
use crate::net::payloads::Payloads;
use crate::node::disk::DiskCondition;
use crate::node::process::{Input, TimerStatus};
use crate::queue::event::ScheduledEvent;
use crate::record::trace::{Detail, RecordKind};
use crate::replica::effects::Effects;
use crate::replica::{Event, Message, Replica, System};
use crate::verdict::StepDigest;
use crate::world::faults::nemesis::Nemesis;
use crate::world::faults::timeline::Timeline;
use crate::world::liveness::exchanges::DeliveryTimes;
use crate::world::liveness::livelock::LivelockDetector;
use crate::world::liveness::passive_stages::PassiveStageState;
use crate::world::liveness::probes::Probes;
use crate::world::liveness::recovery::RecoveryState;
use crate::world::liveness::step_down::StepDownMonitor;
use crate::world::members::MembershipTracker;
use crate::world::requests::AdminRequestLog;
use crate::world::scene::RunObserver;
use crate::world::systems::Systems;
use crate::world::watch::ExpectationWatcher;
use whitewater_check::markers::Marker;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::Aspects;

/// A simulated cluster of one system, with its environment.
pub(crate) struct World<S: System> {
    pub systems: Systems<S>,
    pub plan: Plan,
    pub replicas: Vec<Option<S::Replica>>,
    pub environment: Environment,
    /// The payloads of the messages in flight.
    pub payloads: Payloads<Message<S>>,
    pub timeline: Timeline,
    pub nemesis: Nemesis,
    pub watch: ExpectationWatcher,
    pub step_down: StepDownMonitor,
    pub recovery: Option<RecoveryState>,
    pub passive_stages: PassiveStageState,
    pub deliveries: DeliveryTimes,
    pub probes: Probes,
    pub requests: AdminRequestLog,
    pub membership: MembershipTracker,
    pub livelock: LivelockDetector,
    /// Whether the fault phase is over, in a run without a recovery phase.
    pub faults_ended: bool,
    /// Whether the code of the system under test is running.
    pub in_system: bool,
    /// The node that handles the current step.
    pub current_node: NodeId,
    /// The digest after each step, if the settings ask for it.
    pub step_digests: Option<Vec<StepDigest>>,
    pub observer: Option<Box<dyn RunObserver>>,
    /// Whether the observer has stopped the run.
    pub stop_requested: bool,
}

impl<S: System> World<S> {
    /// Creates a cluster that has not started, reusing an earlier run's allocations if given.
    pub(crate) fn new(
        systems: Systems<S>,
        plan: Plan,
        allocations: Option<(Environment, Payloads<Message<S>>)>,
    ) -> Self {
        let (mut environment, payloads) =
            allocations.unwrap_or_else(|| (Environment::new(), Payloads::default()));
        environment.reset(&plan);
        // All nodes declare the same sizes, which `Systems::configure` has verified.
        let sizes = systems.for_node(NodeId(0)).quorum_sizes();
        environment.checks.use_quorum_sizes(&sizes);
        let mut replicas = Vec::new();
        replicas.resize_with(usize::from(plan.nodes), || None);
        Self {
            systems,
            replicas,
            timeline: Timeline::new(&plan, &environment.keys),
            nemesis: Nemesis::new(&plan, &environment.keys),
            watch: ExpectationWatcher::new(&plan),
            step_down: StepDownMonitor::default(),
            recovery: None,
            passive_stages: PassiveStageState::default(),
            deliveries: DeliveryTimes::default(),
            probes: Probes::default(),
            requests: AdminRequestLog::default(),
            membership: MembershipTracker::new(&plan, sizes),
            livelock: LivelockDetector::default(),
            faults_ended: false,
            in_system: false,
            current_node: NodeId(0),
            step_digests: None,
            observer: None,
            stop_requested: false,
            // Stripped last, because the fields above read the annotations.
            plan: plan.without_annotations(),
            environment,
            payloads,
        }
    }

    /// All nodes of the cluster.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<S> {
        (0..self.plan.nodes).map(NodeId)
    }

    /// Takes the next event from the queue and handles it. Returns false if there is none.
    #[inline(always)]
    pub(crate) fn advance(&mut self) -> bool {
        let Some((time, word)) = self.environment.queue.pop() else { return false };
        self.environment.now = time;
        self.environment.counters.events += 1;
        self.dispatch(ScheduledEvent::unpack(word));
        true
    }

    /// Handles an event that is due.
    #[inline(always)]
    pub(crate) fn dispatch(&mut self, event: ScheduledEvent) {
        match event {
            ScheduledEvent::Deliver(slot) => self.deliver(slot),
            ScheduledEvent::Timer(node, timer) => self.on_timer(node, timer),
            ScheduledEvent::Synced(node, incarnation) => self.on_sync_done(node, incarnation),
            ScheduledEvent::ClientTick(client) => self.on_client_tick(client),
            ScheduledEvent::Request(slot) => self.on_request(slot),
            ScheduledEvent::Action(index) => self.run_timeline_action(index),
            ScheduledEvent::FollowUp(index) => self.run_follow_up(index),
            ScheduledEvent::Chaos(chaos) => self.inject_chaos(chaos),
            ScheduledEvent::PhaseEnd => self.end_of_phase(),
            ScheduledEvent::Response(slot) => self.on_response(slot),
            ScheduledEvent::ClientTimeout(session) => self.environment.handle_client_timeout(session),
            ScheduledEvent::Connect(a, b) => self.reconnect(a, b),
        }
    }

    fn deliver(&mut self, slot: u32) {
        // A clog also holds messages that were already in flight when it began.
        if self.environment.interceptor.has_no_clogs() || !self.environment.hold_if_clogged(slot) {
            self.deliver_now(slot);
        }
    }

    /// Delivers a message, bypassing any clog on its link.
    #[inline(always)]
    pub(crate) fn deliver_now(&mut self, slot: u32) {
        let environment = &mut self.environment;
        let Envelope { from, to, is_duplicate, sequence, .. } = environment.messages[slot];
        // Checked again on arrival, because a cut or a crash may have happened in flight.
        if environment.is_severed(slot) || !environment.processes[to.slot()].up {
            return environment.drop_undeliverable(slot);
        }
        // A message that is ahead of its predecessors has been requeued or held behind them.
        if environment.connections.are_enabled() && !environment.arrives_in_order(slot) {
            return;
        }
        if environment.network.record_arrival(from, to, sequence) {
            environment.mark(Marker::Overtaken);
        }
        if is_duplicate {
            environment.mark(Marker::Duplicate);
        }
        self.receive(to, Input::Message(slot));
    }

    fn on_timer(&mut self, node: NodeId, timer: TimerId) {
        let now = self.environment.now;
        match self.environment.processes[node.slot()].timer(timer).on_queue_event(now) {
            TimerStatus::Expired => self.receive(node, Input::Timer(timer, now)),
            TimerStatus::Postponed(time) => {
                // Resetting a timer to a later time queues no event, so requeue it now.
                self.environment.queue.push(time, ScheduledEvent::Timer(node, timer).pack())
            }
            TimerStatus::Stale => {}
        }
    }

    pub(crate) fn on_sync_done(&mut self, node: NodeId, incarnation: u32) {
        let process = &mut self.environment.processes[node.slot()];
        // Ignore a sync that was started before the last crash.
        if !process.up
            || ScheduledEvent::Synced(node, process.incarnation) != ScheduledEvent::Synced(node, incarnation)
        {
            return;
        }
        // The completion is replayed when the stall ends.
        if process.disk.stalled {
            process.disk.stalled_syncs += 1;
            return;
        }
        let Some(synced) = process.disk.finish_sync() else { return };
        // The disk began to fail while the sync was running, so its records do not become durable.
        if process.disk.condition == DiskCondition::Failing {
            return self.deliver_disk_failure(node);
        }
        let detail = Detail { a: synced.records as u64, cause: synced.step, ..Detail::default() };
        self.environment.record(node, RecordKind::Synced, detail);
        self.environment.make_durable(node, synced.records);
        // An asynchronous sync completes as a new event. A blocking one resumes its step.
        match synced.token {
            Some(token) => self.receive(node, Input::Durable(token, synced.step)),
            None => self.unblock(node),
        }
    }

    fn on_client_tick(&mut self, client: u32) {
        let environment = &mut self.environment;
        if let Some(operation) = environment.clients.tick(client, environment.now) {
            environment.invoke(&operation);
            environment.send_request(operation.request);
            // Only open-loop clients. A closed-loop client is scheduled when its operation ends.
            if let Some(delay) = operation.next_delay {
                environment.schedule(delay, ScheduledEvent::ClientTick(client));
            }
            self.monitor_lag();
        }
    }

    fn on_response(&mut self, slot: u32) {
        let response = self.environment.responses[slot].take();
        self.environment.responses.release(slot);
        if let Some(response) = response {
            self.environment.deliver_response(response);
            self.after_response(response.command);
        }
    }

    fn on_request(&mut self, slot: u32) {
        let request = self.environment.requests[slot].take();
        self.environment.requests.release(slot);
        // A request to a crashed node is lost without notice. The client's timeout retries it.
        if let Some(request) = request.filter(|request| self.environment.processes[request.to.slot()].up) {
            self.log_request(request.to, request.command);
            if self.recovery.is_some() {
                self.record_load(request);
            }
            self.receive(request.to, Input::Request(request));
        }
    }

    /// Hands an event to a process, or puts it into the inbox if the process cannot handle it now.
    #[inline(always)]
    pub(crate) fn receive(&mut self, node: NodeId, input: Input) {
        let process = &mut self.environment.processes[node.slot()];
        if process.is_ready() {
            self.step(node, input);
            self.drain_inbox(node);
        } else if process.up {
            // A paused or blocked process keeps its events. A crashed one loses them.
            process.inbox.push(input);
        }
    }

    /// Handles the events in a node's inbox until it is empty or the process blocks.
    #[inline(always)]
    pub(crate) fn drain_inbox(&mut self, node: NodeId) {
        if !self.environment.processes[node.slot()].inbox.is_empty() {
            self.drain_inbox_slow(node);
        }
    }

    #[inline(never)]
    fn drain_inbox_slow(&mut self, node: NodeId) {
        // Checked before every event, because any step may block, halt or crash the process.
        while self.environment.processes[node.slot()].is_ready() {
            let Some(input) = self.environment.processes[node.slot()].inbox.pop() else { return };
            self.step(node, input);
        }
    }

    /// Executes a step's deferred effects after its blocking sync has finished.
    pub(crate) fn unblock(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        // A paused process executes no effects, so the step continues when it is resumed.
        if process.paused {
            process.sync_done_while_paused = true;
            return;
        }
        process.blocked = false;
        self.environment.changed_aspects |= Aspects::NUMBERS;
        self.current_node = node;
        loop {
            let process = &mut self.environment.processes[node.slot()];
            // A deferred effect was another blocking sync. The rest of the step waits for that one.
            if process.blocked {
                return;
            }
            let Some(effect) = process.deferred_effects.pop() else { break };
            if process.admit_effect() {
                // A panic in the disk here means that the system requested an invalid effect.
                self.in_system = true;
                if let Some(sent) = self.environment.execute_effect(node, effect) {
                    // The payload was stored when the send was deferred, but its duplicate is decided only now.
                    self.payloads.store_duplicate(sent);
                    if self.environment.contents.is_enabled() {
                        let message = self.payloads.get(sent.slot);
                        self.environment.contents.attach_entries(message.and_then(S::Replica::entries));
                    }
                }
                self.in_system = false;
            } else if let crate::node::process::DeferredEffect::Send(slot) = effect {
                // The message is never sent, so free the slot that was reserved for it.
                self.environment.messages.release(slot);
            }
        }
        self.finish_step(node);
        self.drain_inbox(node);
    }

    /// Runs one step: one replica handles one event.
    fn step(&mut self, node: NodeId, input: Input) {
        // The timer may have been reset or cancelled while this event waited in the inbox.
        if let Input::Timer(timer, due) = input
            && !self.environment.expire_timer(node, timer, due)
        {
            return;
        }
        self.current_node = node;
        let at = self.environment.begin_step(node, matches!(input, Input::DiskFailed));
        self.handle(at, input);
        self.finish_step(node);
    }

    /// Records the step's input and passes the event to the replica.
    #[inline(always)]
    fn handle(&mut self, at: At, input: Input) {
        let (environment, payloads) = (&mut self.environment, &mut self.payloads);
        let Some(replica) = self.replicas[at.node.slot()].as_mut() else { return };
        let mut borrowed_message = None;
        let event = match input {
            Input::Message(slot) => {
                let from = environment.record_received(at, slot);
                self.deliveries.record_if_enabled(from, at.node, &environment.messages[slot].info, at.time);
                if self.step_down.is_tracking(at.node) {
                    self.step_down.on_message(at, from, environment.messages[slot].info.term);
                }
                // Taken out of its slot, because the replica may send messages while it reads this one.
                borrowed_message = payloads.take(slot).map(|message| (slot, message));
                let Some((_, message)) = &borrowed_message else { return };
                if environment.contents.is_enabled() {
                    environment.contents.attach_entries(S::Replica::entries(message));
                }
                Event::Message { from, message: &**message }
            }
            Input::Timer(timer, _) => {
                environment.record_timer(at, timer);
                if self.step_down.is_tracking(at.node) {
                    self.step_down.on_timer(at);
                }
                match timer.custom_id() {
                    None if timer == TimerId::ELECTION => {
                        environment.checks.on_election_timeout(at.node);
                        Event::Timer(Timer::Election)
                    }
                    None => Event::Timer(Timer::Interval),
                    Some(id) => {
                        return self.call_replica(at.node, |replica, effects| replica.timer(id, effects));
                    }
                }
            }
            Input::Connected(peer) => return self.call_reconnected(at, peer),
            Input::Transfer(to) => return self.call_transfer(at, to),
            Input::Change(command) => return self.call_change_members(at, command),
            Input::Snapshot => return self.call_take_snapshot(at),
            Input::Request(Request { command, read_only, .. }) => {
                environment.record_request(at, command);
                let observation = &environment.observations[at.node.slot()];
                // The recovery phase probes nodes that left their last read unanswered.
                if read_only {
                    environment.clients.reads.record_received(at.node, command, observation);
                }
                if observation.role != Role::Leader {
                    return self.handle_at_follower(at.node, Event::Request { command, read_only });
                }
                Event::Request { command, read_only }
            }
            Input::Durable(token, cause) => {
                environment.record_durable(at, token, cause);
                Event::Durable(token)
            }
            Input::DiskFailed => {
                environment.record_disk_failure(at);
                Event::DiskFailed
            }
        };
        // While this is set, a panic is attributed to the node instead of the simulator.
        self.in_system = true;
        replica.handle(event, &mut Effects::new(environment, payloads, at.node));
        self.in_system = false;
        // Released only now, so that no message sent in this step could reuse the slot.
        if let Some((slot, message)) = borrowed_message {
            payloads.put_back(slot, message);
            environment.messages.release(slot);
        }
    }

    /// Delivers a client request to a non-leader, and records whether it responds or forwards it.
    #[inline(never)]
    fn handle_at_follower(&mut self, node: NodeId, request: Event<'_, Message<S>>) {
        let in_flight =
            |environment: &Environment| environment.messages.in_use() + environment.responses.in_use();
        let before = in_flight(&self.environment);
        self.call_replica(node, |replica, effects| replica.handle(request, effects));
        // A node that forwards or rejects requests is expected to respond to reads as well.
        if in_flight(&self.environment) > before {
            self.environment.clients.reads.mark_responsive(node);
        }
    }

    /// Ends a step after its effects. It may instead wait for a sync, or end in a crash.
    #[inline(always)]
    fn finish_step(&mut self, node: NodeId) {
        if self.environment.processes[node.slot()].runs_effects_immediately() {
            self.observe(node);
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
            self.environment.checks.on_suspend(self.environment.at(node), replica);
        }
        let process = &self.environment.processes[node.slot()];
        let crashes = match process.crash_after {
            // A planned crash happens after its last allowed effect, or at the end of a shorter step.
            Some(remaining) => remaining == 0 || !process.blocked,
            None => process.halting,
        };
        if crashes {
            self.crash(node);
            self.after_event();
        } else if process.disk_failed && !process.handles_disk_failure {
            // A failure while handling a failure is not reported again, which would loop forever.
            self.deliver_disk_failure(node);
        } else if !process.blocked {
            // Nothing is left to wait for, so the step ends normally.
            self.observe(node);
        } else if self.step_down.is_tracking(node) {
            // Time blocked on the disk does not count toward the leader's step-down timeout.
            self.step_down.on_block(node, self.environment.now);
        }
    }

    /// Observes the replica at the end of a step, for the checker and all other observers.
    #[inline(always)]
    fn observe(&mut self, node: NodeId) {
        let Some(replica) = self.replicas[node.slot()].as_mut() else { return };
        let observation = replica.look();
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        let at = At { time: environment.now, step: process.step, node };
        process.disk_failed = false;
        let starting = std::mem::take(&mut process.starting);
        // Armed only now, because the random timeout is keyed by the term and role after the step.
        if process.election_timer_requested {
            environment.arm_election_timer(node, &observation);
        }
        if environment.checks_enabled {
            match starting {
                true => environment.checks.started(at, replica),
                false => environment.checks.stepped(at, replica),
            }
        }
        // Resets the replica's change tracking, so it must come after the checker has read the changes.
        replica.seen();
        // Without membership changes, there is no need to scan committed entries for configurations.
        if self.membership.initial_members.is_some() {
            self.membership.record_reported(node, replica.membership());
            if self.membership.committed.advance(replica, &observation, &environment.processes) {
                self.requests.on_config_committed(self.membership.committed.members());
            }
        }
        let role_or_term_changed = environment.record_observation(node, &observation);
        // Most steps change neither role nor term, and skip this block after a single branch.
        if role_or_term_changed | self.step_down.is_tracking(node) {
            if role_or_term_changed && observation.role == Role::Leader {
                self.requests.on_leader_elected(node);
            }
            self.check_step_down(at, &observation);
        }
        if let Some(step_digests) = &mut self.step_digests {
            step_digests.push(StepDigest { step: at.step, digest: self.environment.digest.value() as u32 });
        }
        self.after_event();
    }
}
