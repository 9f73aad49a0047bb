//! A fully simulated cluster, on which the explorer executes uncached steps and checks states for
//! violations.

use crate::environment::node_messages::Envelope;
use crate::explore::shared_history::{ScheduleProgress, SharedHistory};
use crate::explore::state::{ExplorerState, InFlightMessage, NodeSummary, SharedState};
use crate::explore::{
    AFTER_LAST_EFFECT, Bounds, Choice, EventTarget, ExploreEvent, fingerprint, model, observe,
};
use crate::queue::event::ScheduledEvent;
use crate::record::trace::{RecordKind, TraceRetention};
use crate::replica::{Replica, System, Unsupported};
use crate::world::World;
use crate::world::panic::ExternalSystemFailure;
use crate::world::systems::NodeSystems;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;

/// An effect count (sends, writes and so on) so large that the node crashes only at the end of its
/// step.
pub(super) const CRASH_AFTER_ALL_EFFECTS: u32 = 1_000;

/// The maximum number of events that one explorer choice may trigger without virtual time
/// advancing.
const MAX_ZERO_DELAY_EVENTS: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StepResult {
    /// The node's state after the step.
    pub node: NodeSummary,
    /// The shared history after the step.
    pub shared_state: SharedState,
    pub sent_messages: Vec<InFlightMessage>,
    /// Hashes of the elections that the step won and of the entries that the node stores or has
    /// committed.
    pub history_hashes: Vec<u64>,
    /// How many trace records the step produced.
    pub trace_record_count: usize,
}

/// A simulated cluster that has executed the choices in `schedule`.
pub(super) struct ReplayCluster<S: System> {
    /// The simulator. `None` only while `restart` replaces it.
    world: Option<World<S>>,
    schedule: Vec<Choice>,
    /// The messages in flight, each with its slot in the simulator's message slab.
    in_flight: Vec<(u32, InFlightMessage)>,
    /// Whether a delivered message stays in flight, so that it can be delivered again.
    pub allows_redelivery: bool,
    nodes: Vec<NodeSummary>,
    history: SharedHistory,
    reads_clock: bool,
    /// Whether the system under test implements `Replica::fingerprint`. If not, a node's state is
    /// identified by the events that the node has handled since it started.
    pub has_fingerprints: bool,
    panic_finding: Option<Finding>,
    /// Why the exploration cannot continue. No step runs while this is set.
    pub error: Option<Unsupported>,
    /// The schedule on which an external system under test exited, hung or violated the simulator's
    /// protocol, and the resulting failure.
    pub program_failure: Option<(Vec<Choice>, Finding)>,
    /// The properties that the user has excluded from checking.
    waived_properties: Vec<Property>,
}

impl<S: System> ReplayCluster<S> {
    /// Creates a cluster and starts all of its nodes.
    pub(super) fn new(
        plan: Plan,
        allows_redelivery: bool,
        waived_properties: Vec<Property>,
    ) -> Result<Self, Unsupported> {
        let mut cluster = Self {
            nodes: vec![NodeSummary::default(); usize::from(plan.nodes)],
            world: Some(World::new(NodeSystems::<S>::configure(&plan)?, plan, None)),
            schedule: Vec::new(),
            in_flight: Vec::new(),
            allows_redelivery,
            waived_properties,
            history: SharedHistory::default(),
            reads_clock: false,
            has_fingerprints: false,
            panic_finding: None,
            error: None,
            program_failure: None,
        };
        cluster.restart();
        let records = cluster.world().environment.trace.records();
        // The fault that holds back all messages starts after the nodes do, so it misses messages sent at
        // startup. Restart with slow links, which keep those messages in flight.
        if records.iter().any(|record| matches!(record.what, RecordKind::Sent(_))) {
            model::delay_startup_messages(&mut cluster.world_mut().plan);
            (cluster.error, cluster.program_failure) = (None, None);
            cluster.restart();
        }
        // Without fingerprints every redelivery yields a new node state, so the search would never end.
        cluster.allows_redelivery &= cluster.has_fingerprints;
        Ok(cluster)
    }

    fn world(&self) -> &World<S> {
        self.world.as_ref().expect("it is there between two methods")
    }

    fn world_mut(&mut self) -> &mut World<S> {
        self.world.as_mut().expect("it is there between two methods")
    }

    /// Resets the cluster to its initial state. The system is configured again, as for any run, because
    /// configuration tells an external program that a new run begins.
    pub(super) fn restart(&mut self) {
        let systems = match NodeSystems::<S>::configure(self.plan()) {
            Ok(systems) => systems,
            Err(Unsupported(reason)) => return self.set_error(reason),
        };
        let old_world = self.world.take().expect("it is there between two methods");
        let mut world =
            World::new(systems, old_world.plan, Some((old_world.environment, old_world.payloads)));
        world.environment.checks_enabled = true;
        world.environment.checks.waive(S::waives());
        world.environment.checks.waive(&self.waived_properties);
        self.world = Some(world);
        (self.panic_finding, self.history) = Default::default();
        self.schedule.clear();
        self.in_flight.clear();
        self.run_to_quiescence(World::start);
        let world = self.world.as_ref().expect("it was just made");
        self.reads_clock = observe::take_clock_read_flag(world);
        self.has_fingerprints =
            world.replicas.iter().flatten().all(|replica| replica.fingerprint().is_some());
        self.history.record_step(&world.environment, (!self.has_fingerprints).then_some(0));
        for id in world.nodes().filter(|_| self.panic_finding.is_none()) {
            self.nodes[id.slot()] = observe::summarize_node(world, id, 0, &mut Vec::new());
        }
        self.collect_sent_messages(0);
    }

    /// Returns the cluster's current abstract state, with `history_hashes` and `interchangeable_nodes` left
    /// empty.
    pub(super) fn state(&self, remaining_budget: Bounds) -> ExplorerState {
        let in_flight = self.in_flight.iter().map(|(_, in_flight)| *in_flight).collect();
        ExplorerState {
            nodes: self.nodes.clone(),
            shared_state: self.shared_state(),
            in_flight,
            history_hashes: Vec::new(),
            remaining_budget,
            interchangeable_nodes: 0,
        }
    }

    /// Reports nondeterminism if the cluster is not in `state`, unless a property has already been
    /// violated.
    pub(super) fn verify_replayed_state(&mut self, state: &ExplorerState) {
        let in_flight = self.in_flight.iter().map(|(_, in_flight)| in_flight);
        let state_matches = self.nodes == state.nodes
            && self.shared_state() == state.shared_state
            && state.in_flight.iter().eq(in_flight);
        if !state_matches && self.violation().is_none() {
            self.report_nondeterminism();
        }
    }

    /// Stops the exploration with an error, because the same events produced different results.
    pub(super) fn report_nondeterminism(&mut self) {
        let cause = match self.has_fingerprints {
            true => "its fingerprints omit some state, or it is not deterministic",
            false => "it is not deterministic, or it keeps state outside of its nodes",
        };
        let name = &self.plan().system.name;
        self.set_error(format!(
            "after the same events, a node of {name} is not always in the same state: {cause}"
        ));
    }

    pub(super) fn set_error(&mut self, reason: String) {
        self.error.get_or_insert(Unsupported(reason));
    }

    /// Returns the error that stopped the exploration, if there is one.
    pub(super) fn ensure_no_error(&self) -> Result<(), Unsupported> {
        self.error.clone().map_or(Ok(()), Err)
    }

    /// Brings the cluster to the state after `schedule`. Continues from the current state if the events
    /// executed so far are a prefix of `schedule`, and restarts the cluster otherwise.
    pub(super) fn replay(&mut self, schedule: &[Choice]) {
        if self.error.is_none() && !schedule.starts_with(&self.schedule) {
            self.restart();
        }
        for choice in schedule.iter().skip(self.schedule.len()) {
            self.step(*choice);
        }
    }

    /// Executes one more event. Returns `None` after a panic or an error.
    pub(super) fn step(&mut self, choice: Choice) -> Option<StepResult> {
        if self.error.is_some() || self.panic_finding.is_some() {
            return None;
        }
        let Some((id, event_hash)) = self.event_target_and_hash(choice.happens) else {
            self.report_nondeterminism();
            return None;
        };
        self.schedule.push(choice);
        self.execute_choice(id, choice);
        let world = self.world.as_ref().expect("it is there between two methods");
        let clock = &world.environment.processes[id.slot()].clock;
        let observed_time = observe::take_clock_read_flag(world).then(|| clock.read(0));
        self.reads_clock |= observed_time.is_some();
        let records = world.environment.trace.records();
        let command = records
            .iter()
            .find(|record| record.what == RecordKind::Asked)
            .and_then(|record| record.event().request());
        let step_hash = fingerprint(&(self.nodes[id.slot()].fingerprint, event_hash, command, observed_time));
        let (mut history_hashes, trace_record_count) = (Vec::new(), records.len());
        self.nodes[id.slot()] = observe::summarize_node(world, id, step_hash, &mut history_hashes);
        self.history.record_step(&world.environment, (!self.has_fingerprints).then_some(step_hash));
        let sent_messages = self.collect_sent_messages(step_hash);
        Some(StepResult {
            node: self.nodes[id.slot()],
            shared_state: self.shared_state(),
            sent_messages,
            history_hashes,
            trace_record_count,
        })
    }

    /// Returns the node that handles `event`, and a fingerprint of the event. Returns `None` if the
    /// event delivers a message that is not in flight.
    fn event_target_and_hash(&self, event: ExploreEvent) -> Option<(NodeId, u64)> {
        match event.target() {
            EventTarget::Node(node) => Some((node, fingerprint(&event))),
            EventTarget::Message(message_index) => {
                self.in_flight.get(message_index).map(|(_, message)| (message.to, message.fingerprint))
            }
        }
    }

    /// Executes a choice in the simulator.
    fn execute_choice(&mut self, node: NodeId, Choice { happens: event, crash_after }: Choice) {
        let message_slot = match (event, event.target()) {
            (ExploreEvent::Arrives(_), EventTarget::Message(message_index)) if !self.allows_redelivery => {
                Some(self.in_flight.remove(message_index).0)
            }
            (_, EventTarget::Message(message_index)) => {
                // Deliver a copy, so that the original stays in flight.
                let slot = self.in_flight[message_index].0;
                Some(self.world_mut().copy_message(slot))
            }
            (_, EventTarget::Node(_)) => None,
        };
        self.run_to_quiescence(|world| {
            if let Some(clock_advance) = model::clock_advance_before(event) {
                world.nodes().for_each(|node| world.jump_clock_forward(node, clock_advance));
            }
            world.environment.processes[node.slot()].effects_until_crash = effects_before_crash(crash_after);
            match (event, message_slot) {
                (_, Some(slot)) => world.deliver_ignoring_clog(slot),
                (ExploreEvent::Timeout(_), _) => world.force_election_timeout(node),
                (ExploreEvent::Heartbeat(_), _) => _ = world.force_heartbeat(node),
                (ExploreEvent::Request(_), _) => {
                    world.send_scripted_request(node, model::SCRIPTED_CLIENT_ID, model::SCRIPTED_WRITE);
                }
                (ExploreEvent::Crash(_), _) => world.crash(node),
                (ExploreEvent::Restart(_), _) => world.restart(node.bit()),
                (ExploreEvent::Arrives(_) | ExploreEvent::CopyArrives(_), None) => {}
            }
        });
        // Cancel a planned crash that the step did not reach, so that it cannot hit the node's next step.
        self.world_mut().environment.processes[node.slot()].effects_until_crash = None;
    }

    /// The fingerprint of the message that an event delivers.
    pub(super) fn message_fingerprint(&self, event: ExploreEvent) -> Option<u64> {
        let EventTarget::Message(message_index) = event.target() else { return None };
        self.in_flight.get(message_index).map(|(_, message)| message.fingerprint)
    }

    /// Returns the event that delivers the first in-flight message with the given fingerprint. If no
    /// other message matches and `is_delivered_again_later` is set, the event delivers a duplicate and leaves the
    /// original in flight.
    pub(super) fn delivery_event(
        &self,
        message_fingerprint: u64,
        is_delivered_again_later: bool,
    ) -> ExploreEvent {
        let mut matching_messages = (0..=u8::MAX)
            .zip(&self.in_flight)
            .filter(|(_, (_, other_message))| other_message.fingerprint == message_fingerprint);
        let message_index = matching_messages.next().map_or(0, |(message_index, _)| message_index);
        if is_delivered_again_later && matching_messages.next().is_none() {
            ExploreEvent::CopyArrives(message_index)
        } else {
            ExploreEvent::Arrives(message_index)
        }
    }

    /// Returns the envelopes of the messages in flight, in send order.
    pub(super) fn envelopes(&self) -> Vec<Envelope> {
        self.in_flight.iter().map(|(slot, _)| self.world().environment.messages[*slot]).collect()
    }

    /// Calls `operation`, then dispatches all zero-latency events (fsync completions and client
    /// responses). A panic in the system under test counts as a violation.
    fn run_to_quiescence(&mut self, operation: impl FnOnce(&mut World<S>)) {
        let world = self.world_mut();
        world.environment.trace.reset(TraceRetention::All);
        let result = catch_unwind(AssertUnwindSafe(|| {
            operation(world);
            for _ in 0..MAX_ZERO_DELAY_EVENTS {
                let Some(packed_event) = world.environment.queue.pop_due(0) else { return true };
                world.dispatch(ScheduledEvent::unpack(packed_event));
            }
            false
        }));
        match result {
            Ok(true) => {}
            Ok(false) => self.set_error(format!(
                "one event caused {MAX_ZERO_DELAY_EVENTS} more at the same instant; look for a timer that is \
                 always set to 0, or a sync that always starts another"
            )),
            Err(panic) => {
                let is_external_program_failure = panic.is::<ExternalSystemFailure>();
                let finding = world.panic_to_violation(panic);
                // Each failure of an external program costs a process restart or a timeout, so stop exploring at
                // the first failure.
                if is_external_program_failure {
                    self.set_error(
                        finding.facts.iter().map(|finding_detail| finding_detail.text.as_str()).collect(),
                    );
                    self.program_failure = Some((self.schedule.clone(), finding.clone()));
                }
                self.panic_finding = Some(finding);
            }
        }
    }

    /// Moves the messages sent in the last step from the simulator to `in_flight`, and returns them.
    /// `step_hash` identifies that step.
    fn collect_sent_messages(&mut self, step_hash: u64) -> Vec<InFlightMessage> {
        let world = self.world.as_mut().expect("it is there between two methods");
        let environment = &mut world.environment;
        let mut slots: Vec<u32> = environment.interceptor.drain_held_slots().collect();
        // Messages sent at startup are in the event queue, because the interception that holds messages
        // starts after the nodes do.
        if self.schedule.is_empty() {
            slots.extend(environment.matching_message_slots(model::ALL_MESSAGES));
            slots.sort_by_key(|slot| {
                let Envelope { from, to, sequence, .. } = environment.messages[*slot];
                (from, to, sequence)
            });
        }
        // Discard queued timers and deliveries, because only events that the explorer chooses may occur.
        environment.queue.reset();
        let mut sent_messages = Vec::with_capacity(slots.len());
        for (position, slot) in slots.into_iter().enumerate() {
            let message = observe::summarize_message(world, slot, fingerprint(&(step_hash, position)));
            let drops_duplicates = self.allows_redelivery && self.has_fingerprints;
            if drops_duplicates
                && self
                    .in_flight
                    .iter()
                    .any(|(_, other_message)| other_message.fingerprint == message.fingerprint)
            {
                world.environment.messages.release(slot);
            } else {
                self.in_flight.push((slot, message));
            }
            sent_messages.push(message);
        }
        sent_messages
    }

    fn shared_state(&self) -> SharedState {
        // These properties compare nodes with each other, so the same step can violate them in one cluster
        // state and not in another. Such a violation is evident from the `ExplorerState` itself, and must not be
        // cached as part of the step's result.
        let cross_node_properties = [
            Property::ElectionSafety,
            Property::LogMatching,
            Property::LeaderCompleteness,
            Property::AcknowledgedMeansKept,
        ];
        let has_violation =
            self.violation().is_some_and(|finding| !cross_node_properties.contains(&finding.property));
        SharedState {
            fingerprint: fingerprint(&(self.history.fingerprint, has_violation, self.reads_clock)),
            reads_clock: self.reads_clock,
        }
    }

    /// Runs the end-of-run checks, as if the schedule ended here.
    pub(super) fn run_final_checks(&mut self) {
        if self.error.is_none() && self.violation().is_none() {
            self.run_to_quiescence(World::run_full_state_checks);
        }
        if self.violation().is_none() && self.has_acked_unapplied_write() {
            let name = &self.plan().system.name;
            self.set_error(format!(
                "a node of {name} acknowledged a write that no node had applied, and only a read can show \
                 whether it is lost; reply to a write after applying it, or use `fuzz`"
            ));
        }
    }

    /// Returns true if a write was acknowledged but never applied. The `log_order` property reports
    /// such a write, unless the user has disabled that property.
    fn has_acked_unapplied_write(&self) -> bool {
        let mut writes = self.world().environment.checks.history().operations();
        writes.any(|write| write.answer.is_some() && write.effect.is_none())
    }

    /// Returns the first panic or safety violation so far, or else the first `log_order` violation.
    /// Explored schedules contain no reads, so only `log_order` can detect a write that is acknowledged
    /// but never applied.
    pub(super) fn violation(&self) -> Option<&Finding> {
        let findings = self.world().environment.checks.findings();
        self.panic_finding
            .as_ref()
            .or_else(|| findings.safety_violation())
            .or_else(|| findings.violation_of(Property::LogOrder))
    }

    pub(super) fn progress(&self) -> ScheduleProgress {
        self.history.progress
    }

    /// The plan that configures the cluster. The plan does not include the explored events.
    pub(super) fn plan(&self) -> &Plan {
        &self.world().plan
    }
}

/// Converts `Choice::crash_after` to the simulator's effect count; `None` means no crash.
pub(super) fn effects_before_crash(crash_after: u8) -> Option<u32> {
    match crash_after {
        0 => None,
        AFTER_LAST_EFFECT => Some(CRASH_AFTER_ALL_EFFECTS),
        effect_count => Some(u32::from(effect_count)),
    }
}
