//! A real simulated cluster, in which the explorer executes steps and checks states.

use crate::environment::node_messages::Envelope;
use crate::explore::shared_history::{ScheduleProgress, SharedHistory};
use crate::explore::state::{InFlight, NodeSummary, SharedState, State};
use crate::explore::{Bounds, Choice, EventSubject, ExploreEvent, LAST_EFFECT, fingerprint, model, observe};
use crate::queue::event::ScheduledEvent;
use crate::record::trace::{Keep, RecordKind};
use crate::replica::{Replica, System, Unsupported};
use crate::world::World;
use crate::world::panic::Blame;
use crate::world::systems::Systems;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;

/// The effect count that stands for a crash after a step's last effect.
pub(super) const ALL_EFFECTS: u32 = 1_000;

/// The limit on the events that one choice may cause at the same instant.
const MAX_INSTANT_EVENTS: usize = 10_000;

/// The result of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    /// The node's state after the step.
    pub node: NodeSummary,
    /// The shared history after the step.
    pub shared: SharedState,
    pub sent: Vec<InFlight>,
    /// The history facts that the step establishes.
    pub facts: Vec<u64>,
    /// How many trace records the step produced.
    pub record_count: usize,
}

/// A cluster that has executed the schedule in `path`.
pub(super) struct ReplayCluster<S: System> {
    /// `None` only during a restart.
    world: Option<World<S>>,
    path: Vec<Choice>,
    /// The messages in flight, each with its slot.
    in_flight: Vec<(u32, InFlight)>,
    /// Whether messages stay in flight when they arrive.
    pub redelivers: bool,
    nodes: Vec<NodeSummary>,
    history: SharedHistory,
    reads_clock: bool,
    /// Whether the system has fingerprints. Without them, a node is identified by the events that it has
    /// handled since it started.
    pub has_fingerprints: bool,
    panicked: Option<Finding>,
    /// Why the exploration cannot continue. No step runs while this is set.
    pub error: Option<Unsupported>,
    /// The schedule on which an external program died, hung or broke the protocol.
    pub program_failure: Option<(Vec<Choice>, Finding)>,
    /// The properties that the user waives.
    waived: Vec<Property>,
}

impl<S: System> ReplayCluster<S> {
    /// A cluster whose nodes have just started.
    pub(super) fn new(plan: Plan, redelivers: bool, waived: Vec<Property>) -> Result<Self, Unsupported> {
        let mut cluster = Self {
            nodes: vec![NodeSummary::default(); usize::from(plan.nodes)],
            world: Some(World::new(Systems::<S>::configure(&plan)?, plan, None)),
            path: Vec::new(),
            in_flight: Vec::new(),
            redelivers,
            waived,
            history: SharedHistory::default(),
            reads_clock: false,
            has_fingerprints: false,
            panicked: None,
            error: None,
            program_failure: None,
        };
        cluster.restart();
        let records = cluster.world().environment.trace.records();
        // A message sent at startup was not held, so start again with links that keep it in flight.
        if records.iter().any(|record| matches!(record.what, RecordKind::Sent(_))) {
            model::delay_first_messages(&mut cluster.world_mut().plan);
            (cluster.error, cluster.program_failure) = (None, None);
            cluster.restart();
        }
        // Without fingerprints every redelivery yields a new node state, so the search would never end.
        cluster.redelivers &= cluster.has_fingerprints;
        Ok(cluster)
    }

    fn world(&self) -> &World<S> {
        self.world.as_ref().expect("it is there between two methods")
    }

    fn world_mut(&mut self) -> &mut World<S> {
        self.world.as_mut().expect("it is there between two methods")
    }

    /// Starts the cluster again. As for any run, the system is configured anew: that is how an external
    /// program learns that a run begins.
    pub(super) fn restart(&mut self) {
        let systems = match Systems::<S>::configure(self.plan()) {
            Ok(systems) => systems,
            Err(Unsupported(reason)) => return self.set_error(reason),
        };
        let old = self.world.take().expect("it is there between two methods");
        let mut world = World::new(systems, old.plan, Some((old.environment, old.payloads)));
        world.environment.checks_enabled = true;
        world.environment.checks.waive(S::waives());
        world.environment.checks.waive(&self.waived);
        self.world = Some(world);
        (self.panicked, self.history) = Default::default();
        self.path.clear();
        self.in_flight.clear();
        self.run_to_quiescence(World::start);
        let world = self.world.as_ref().expect("it was just made");
        self.reads_clock = observe::take_clock_read(world);
        self.has_fingerprints =
            world.replicas.iter().flatten().all(|replica| replica.fingerprint().is_some());
        self.history.record(&world.environment, (!self.has_fingerprints).then_some(0));
        for id in world.nodes().filter(|_| self.panicked.is_none()) {
            self.nodes[id.slot()] = observe::observe_node(world, id, 0, &mut Vec::new());
        }
        self.collect_sent(0);
    }

    /// The current state, without facts and symmetry.
    pub(super) fn state(&self, remaining: Bounds) -> State {
        let in_flight = self.in_flight.iter().map(|(_, in_flight)| *in_flight).collect();
        State {
            nodes: self.nodes.clone(),
            shared: self.shared_state(),
            in_flight,
            facts: Vec::new(),
            remaining,
            symmetric_nodes: 0,
        }
    }

    /// Reports a divergence unless the cluster is in `state` or has already violated a property.
    pub(super) fn expect_state(&mut self, state: &State) {
        let in_flight = self.in_flight.iter().map(|(_, in_flight)| in_flight);
        let is_same = self.nodes == state.nodes
            && self.shared_state() == state.shared
            && state.in_flight.iter().eq(in_flight);
        if !is_same && self.violation().is_none() {
            self.report_divergence();
        }
    }

    /// Rejects the system because the same events produced different results.
    pub(super) fn report_divergence(&mut self) {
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

    /// Fails if the exploration cannot continue.
    pub(super) fn check_error(&self) -> Result<(), Unsupported> {
        self.error.clone().map_or(Ok(()), Err)
    }

    /// Brings the cluster to the end of `path`, restarting it unless its own path is a prefix.
    pub(super) fn replay(&mut self, path: &[Choice]) {
        if self.error.is_none() && !path.starts_with(&self.path) {
            self.restart();
        }
        for choice in path.iter().skip(self.path.len()) {
            self.step(*choice);
        }
    }

    /// Executes one more event. Returns `None` after a panic or an error.
    pub(super) fn step(&mut self, choice: Choice) -> Option<Step> {
        if self.error.is_some() || self.panicked.is_some() {
            return None;
        }
        let Some((id, input)) = self.input(choice.happens) else {
            self.report_divergence();
            return None;
        };
        self.path.push(choice);
        self.perform(id, choice);
        let world = self.world.as_ref().expect("it is there between two methods");
        let clock = &world.environment.processes[id.slot()].clock;
        let time = observe::take_clock_read(world).then(|| clock.read(0));
        self.reads_clock |= time.is_some();
        let records = world.environment.trace.records();
        let command = records
            .iter()
            .find(|record| record.what == RecordKind::Asked)
            .and_then(|record| record.event().request());
        let step_hash = fingerprint(&(self.nodes[id.slot()].fingerprint, input, command, time));
        let (mut facts, records) = (Vec::new(), records.len());
        self.nodes[id.slot()] = observe::observe_node(world, id, step_hash, &mut facts);
        self.history.record(&world.environment, (!self.has_fingerprints).then_some(step_hash));
        let sent = self.collect_sent(step_hash);
        Some(Step {
            node: self.nodes[id.slot()],
            shared: self.shared_state(),
            sent,
            facts,
            record_count: records,
        })
    }

    /// The node that handles an event, and a fingerprint of the event. `None` if there is no such message.
    fn input(&self, event: ExploreEvent) -> Option<(NodeId, u64)> {
        match event.subject() {
            EventSubject::Node(node) => Some((node, fingerprint(&event))),
            EventSubject::Message(index) => {
                self.in_flight.get(index).map(|(_, message)| (message.to, message.fingerprint))
            }
        }
    }

    /// Executes a choice in the simulator.
    fn perform(&mut self, node: NodeId, Choice { happens: event, crash_after }: Choice) {
        let slot = match (event, event.subject()) {
            (ExploreEvent::Arrives(_), EventSubject::Message(index)) if !self.redelivers => {
                Some(self.in_flight.remove(index).0)
            }
            (_, EventSubject::Message(index)) => {
                // Deliver a copy, so that the original stays in flight.
                let slot = self.in_flight[index].0;
                Some(self.world_mut().copy_message(slot))
            }
            (_, EventSubject::Node(_)) => None,
        };
        self.run_to_quiescence(|world| {
            if let Some(time) = model::clock_advance_before(event) {
                world.nodes().for_each(|node| world.set_clock_ahead(node, time));
            }
            world.environment.processes[node.slot()].crash_after = effects_before_crash(crash_after);
            match (event, slot) {
                (_, Some(slot)) => world.deliver_now(slot),
                (ExploreEvent::Timeout(_), _) => world.force_election_timeout(node),
                (ExploreEvent::Heartbeat(_), _) => world.force_heartbeat(node),
                (ExploreEvent::Request(_), _) => {
                    world.send_scripted_request(node, model::CLIENT, model::WRITE)
                }
                (ExploreEvent::Crash(_), _) => world.crash(node),
                (ExploreEvent::Restart(_), _) => world.restart(node.bit()),
                (ExploreEvent::Arrives(_) | ExploreEvent::CopyArrives(_), None) => {}
            }
        });
        // An unused crash point must not carry over into the node's next step.
        self.world_mut().environment.processes[node.slot()].crash_after = None;
    }

    /// The fingerprint of the message that an event delivers.
    pub(super) fn message_fingerprint(&self, event: ExploreEvent) -> Option<u64> {
        let EventSubject::Message(index) = event.subject() else { return None };
        self.in_flight.get(index).map(|(_, message)| message.fingerprint)
    }

    /// The event that delivers the first message with this fingerprint. If it is the only one and is
    /// needed later, the event delivers a duplicate.
    pub(super) fn delivery_event(&self, hash: u64, needed_later: bool) -> ExploreEvent {
        let mut matching =
            (0..=u8::MAX).zip(&self.in_flight).filter(|(_, (_, other))| other.fingerprint == hash);
        let index = matching.next().map_or(0, |(index, _)| index);
        if needed_later && matching.next().is_none() {
            ExploreEvent::CopyArrives(index)
        } else {
            ExploreEvent::Arrives(index)
        }
    }

    /// The messages in flight.
    pub(super) fn envelopes(&self) -> Vec<Envelope> {
        self.in_flight.iter().map(|(slot, _)| self.world().environment.messages[*slot]).collect()
    }

    /// Runs `run`, then all zero-latency events: syncs and client responses. A panic in the system
    /// under test counts as a violation.
    fn run_to_quiescence(&mut self, run: impl FnOnce(&mut World<S>)) {
        let world = self.world_mut();
        world.environment.trace.reset(Keep::All);
        let result = catch_unwind(AssertUnwindSafe(|| {
            run(world);
            for _ in 0..MAX_INSTANT_EVENTS {
                let Some(word) = world.environment.queue.pop_due(0) else { return true };
                world.dispatch(ScheduledEvent::unpack(word));
            }
            false
        }));
        match result {
            Ok(true) => {}
            Ok(false) => self.set_error(format!(
                "one event caused {MAX_INSTANT_EVENTS} more at the same instant; look for a timer that is \
                 always set to 0, or a sync that always starts another"
            )),
            Err(panic) => {
                let is_program = panic.is::<Blame>();
                let finding = world.panic_finding(panic);
                // Each failure of an external program costs a new process or a timeout, so stop at the first.
                if is_program {
                    self.set_error(finding.facts.iter().map(|fact| fact.text.as_str()).collect());
                    self.program_failure = Some((self.path.clone(), finding.clone()));
                }
                self.panicked = Some(finding);
            }
        }
    }

    /// Takes ownership of the messages sent in the last step, which `step_hash` identifies.
    fn collect_sent(&mut self, step_hash: u64) -> Vec<InFlight> {
        let world = self.world.as_mut().expect("it is there between two methods");
        let environment = &mut world.environment;
        let mut slots: Vec<u32> = environment.interceptor.drain().collect();
        // Messages sent at startup precede the hold interception, so they are in the event queue.
        if self.path.is_empty() {
            slots.extend(environment.matching_in_flight(model::ALL_MESSAGES));
            slots.sort_by_key(|slot| {
                let Envelope { from, to, sequence, .. } = environment.messages[*slot];
                (from, to, sequence)
            });
        }
        // Discard queued timers and deliveries: from here on, events occur only when they are chosen.
        environment.queue.reset();
        let mut sent = Vec::with_capacity(slots.len());
        for (position, slot) in slots.into_iter().enumerate() {
            let message = observe::observe_message(world, slot, fingerprint(&(step_hash, position)));
            let deduplicates = self.redelivers && self.has_fingerprints;
            if deduplicates
                && self.in_flight.iter().any(|(_, other)| other.fingerprint == message.fingerprint)
            {
                world.environment.messages.release(slot);
            } else {
                self.in_flight.push((slot, message));
            }
            sent.push(message);
        }
        sent
    }

    fn shared_state(&self) -> SharedState {
        // These four compare nodes with each other. The nodes and facts of the resulting state show their
        // violation, and the same step may be harmless in another state.
        let shows_in_state = [
            Property::ElectionSafety,
            Property::LogMatching,
            Property::LeaderCompleteness,
            Property::AcknowledgedMeansKept,
        ];
        let has_violation =
            self.violation().is_some_and(|finding| !shows_in_state.contains(&finding.property));
        SharedState {
            fingerprint: fingerprint(&(self.history.fingerprint, has_violation, self.reads_clock)),
            reads_clock: self.reads_clock,
        }
    }

    /// Runs the end-of-run checks, as if the schedule ended here.
    pub(super) fn run_final_checks(&mut self) {
        if self.error.is_none() && self.violation().is_none() {
            self.run_to_quiescence(World::audit);
        }
        if self.violation().is_none() && self.has_unapplied_acknowledgement() {
            let name = &self.plan().system.name;
            self.set_error(format!(
                "a node of {name} acknowledged a write that no node had applied, and only a read can show \
                 whether it is lost; reply to a write after applying it, or use `fuzz`"
            ));
        }
    }

    /// Returns true if a write was acknowledged but never applied. `log_order` reports this unless it
    /// is waived.
    fn has_unapplied_acknowledgement(&self) -> bool {
        let mut writes = self.world().environment.checks.history().operations();
        writes.any(|write| write.answer.is_some() && write.effect.is_none())
    }

    /// The first violation of a safety property so far, or else of `log_order`. Schedules have no reads, so
    /// a write that is acknowledged and never applied violates nothing else.
    pub(super) fn violation(&self) -> Option<&Finding> {
        let findings = self.world().environment.checks.findings();
        self.panicked.as_ref().or_else(|| findings.outcome()).or_else(|| findings.of(Property::LogOrder))
    }

    pub(super) fn progress(&self) -> ScheduleProgress {
        self.history.progress
    }

    /// The scenario in which the cluster runs, without the events.
    pub(super) fn plan(&self) -> &Plan {
        &self.world().plan
    }
}

/// Converts `Choice::crash_after` to the simulator's effect count; `None` means no crash.
pub(super) fn effects_before_crash(crash_after: u8) -> Option<u32> {
    match crash_after {
        0 => None,
        LAST_EFFECT => Some(ALL_EFFECTS),
        effects => Some(u32::from(effects)),
    }
}
