//! A real cluster, in which steps are tried and states are judged.

use crate::environment::flight::Envelope;
use crate::explore::ledger::{Ledger, Reached};
use crate::explore::state::{Flying, Node, Shared, State};
use crate::explore::{About, Bounds, Choice, Happens, LAST_EFFECT, fingerprint, model, observe};
use crate::queue::event::Scheduled;
use crate::record::trace::{Keep, What};
use crate::replica::{Replica, System, Unsupported};
use crate::world::World;
use crate::world::panic::Blame;
use crate::world::systems::Systems;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;

/// After how many effects a process crashes that is to crash after the last one.
pub(super) const ALL_EFFECTS: u32 = 1_000;

/// The limit on the events that one choice may cause at the same instant.
const MAX_INSTANT_EVENTS: usize = 10_000;

/// What a step does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    /// The node after it.
    pub node: Node,
    /// The shared history after it.
    pub shared: Shared,
    /// The messages that it sends.
    pub sent: Vec<Flying>,
    /// What it makes known.
    pub facts: Vec<u64>,
    /// The number of its trace records.
    pub records: usize,
}

/// A cluster after some events.
pub(super) struct Trial<S: System> {
    /// `None` only while it is made anew.
    world: Option<World<S>>,
    way: Vec<Choice>,
    /// The messages in flight, each with its slot.
    flying: Vec<(u32, Flying)>,
    /// Whether messages stay in flight when they arrive.
    pub keeps: bool,
    nodes: Vec<Node>,
    ledger: Ledger,
    reads_clock: bool,
    /// Whether the system has fingerprints. Without them, a node is identified by the events that it has
    /// handled since it started.
    pub has_prints: bool,
    panicked: Option<Finding>,
    /// Why the exploration cannot continue. No step runs while this is set.
    pub refusal: Option<Unsupported>,
    /// The schedule on which an external program died, hung or broke the protocol.
    pub program_failure: Option<(Vec<Choice>, Finding)>,
    /// The properties that the user waives.
    waived: Vec<Property>,
}

impl<S: System> Trial<S> {
    /// A cluster whose nodes have just started.
    pub(super) fn new(plan: Plan, keeps: bool, waived: Vec<Property>) -> Result<Self, Unsupported> {
        let mut trial = Self {
            nodes: vec![Node::default(); usize::from(plan.nodes)],
            world: Some(World::new(Systems::<S>::configure(&plan)?, plan, None)),
            way: Vec::new(),
            flying: Vec::new(),
            keeps,
            waived,
            ledger: Ledger::default(),
            reads_clock: false,
            has_prints: false,
            panicked: None,
            refusal: None,
            program_failure: None,
        };
        trial.begin();
        let records = trial.world().environment.trace.records();
        if records.iter().any(|record| matches!(record.what, What::Sent(_))) {
            model::delay_first_messages(&mut trial.world_mut().plan);
            (trial.refusal, trial.program_failure) = (None, None);
            trial.begin();
        }
        // A node that is identified by its events would never see an end of duplicates.
        trial.keeps &= trial.has_prints;
        Ok(trial)
    }

    fn world(&self) -> &World<S> {
        self.world.as_ref().expect("it is there between two methods")
    }

    fn world_mut(&mut self) -> &mut World<S> {
        self.world.as_mut().expect("it is there between two methods")
    }

    /// Starts the cluster again. As for any run, the system is configured anew: that is how an external
    /// program learns that a run begins.
    pub(super) fn begin(&mut self) {
        let systems = match Systems::<S>::configure(self.plan()) {
            Ok(systems) => systems,
            Err(Unsupported(why)) => return self.refuse(why),
        };
        let old = self.world.take().expect("it is there between two methods");
        let mut world = World::new(systems, old.plan, Some((old.environment, old.payloads)));
        world.environment.checked = true;
        world.environment.checks.waive(S::waives());
        world.environment.checks.waive(&self.waived);
        self.world = Some(world);
        (self.panicked, self.ledger) = Default::default();
        self.way.clear();
        self.flying.clear();
        self.attempt(World::start);
        let world = self.world.as_ref().expect("it was just made");
        self.reads_clock = observe::take_clock_read(world);
        self.has_prints = world.replicas.iter().flatten().all(|one| one.fingerprint().is_some());
        self.ledger.record(&world.environment, (!self.has_prints).then_some(0));
        for id in world.nodes().filter(|_| self.panicked.is_none()) {
            self.nodes[id.slot()] = observe::node(world, id, 0, &mut Vec::new());
        }
        self.collect_sent(0);
    }

    /// The current state, without facts and symmetry.
    pub(super) fn state(&self, left: Bounds) -> State {
        let flying = self.flying.iter().map(|(_, flying)| *flying).collect();
        State { nodes: self.nodes.clone(), shared: self.shared(), flying, facts: Vec::new(), left, alike: 0 }
    }

    /// Refuses the system unless the cluster is in this state, or has violated a property on the way.
    pub(super) fn expect_state(&mut self, state: &State) {
        let flying = self.flying.iter().map(|(_, flying)| flying);
        let is_same =
            self.nodes == state.nodes && self.shared() == state.shared && state.flying.iter().eq(flying);
        if !is_same && self.violated().is_none() {
            self.diverged();
        }
    }

    /// Refuses the system, because the same events have had different results.
    pub(super) fn diverged(&mut self) {
        let cause = match self.has_prints {
            true => "its fingerprints omit some state, or it is not deterministic",
            false => "it is not deterministic, or it keeps state outside of its nodes",
        };
        let name = &self.plan().system.name;
        self.refuse(format!(
            "after the same events, a node of {name} is not always in the same state: {cause}"
        ));
    }

    pub(super) fn refuse(&mut self, why: String) {
        self.refusal.get_or_insert(Unsupported(why));
    }

    /// Fails if the exploration cannot continue.
    pub(super) fn check(&self) -> Result<(), Unsupported> {
        self.refusal.clone().map_or(Ok(()), Err)
    }

    /// Lets these events happen from the start, and no others.
    pub(super) fn repeat(&mut self, way: &[Choice]) {
        if self.refusal.is_none() && !way.starts_with(&self.way) {
            self.begin();
        }
        for choice in way.iter().skip(self.way.len()) {
            self.step(*choice);
        }
    }

    /// Lets one more event happen. `None` after a panic or a refusal.
    pub(super) fn step(&mut self, choice: Choice) -> Option<Step> {
        if self.refusal.is_some() || self.panicked.is_some() {
            return None;
        }
        let Some((id, input)) = self.input(choice.happens) else {
            self.diverged();
            return None;
        };
        self.way.push(choice);
        self.perform(id, choice);
        let world = self.world.as_ref().expect("it is there between two methods");
        let clock = &world.environment.processes[id.slot()].clock;
        let time = observe::take_clock_read(world).then(|| clock.shows(0));
        self.reads_clock |= time.is_some();
        let records = world.environment.trace.records();
        let command = records
            .iter()
            .find(|record| record.what == What::Asked)
            .and_then(|asked| asked.event().request());
        let cause = fingerprint(&(self.nodes[id.slot()].print, input, command, time));
        let (mut facts, records) = (Vec::new(), records.len());
        self.nodes[id.slot()] = observe::node(world, id, cause, &mut facts);
        self.ledger.record(&world.environment, (!self.has_prints).then_some(cause));
        let sent = self.collect_sent(cause);
        Some(Step { node: self.nodes[id.slot()], shared: self.shared(), sent, facts, records })
    }

    /// The node that handles an event, and a fingerprint of the event. `None` if there is no such message.
    fn input(&self, happens: Happens) -> Option<(NodeId, u64)> {
        match happens.about() {
            About::Node(node) => Some((node, fingerprint(&happens))),
            About::Message(number) => self.flying.get(number).map(|(_, flying)| (flying.to, flying.print)),
        }
    }

    /// Makes a choice in the world.
    fn perform(&mut self, node: NodeId, Choice { happens, crash_after }: Choice) {
        let slot = match (happens, happens.about()) {
            (Happens::Arrives(_), About::Message(number)) if !self.keeps => {
                Some(self.flying.remove(number).0)
            }
            (_, About::Message(number)) => {
                let slot = self.flying[number].0;
                Some(self.world_mut().copy_message(slot))
            }
            (_, About::Node(_)) => None,
        };
        self.attempt(|world| {
            if let Some(time) = model::time_before(happens) {
                world.nodes().for_each(|node| world.set_clock_ahead(node, time));
            }
            world.environment.processes[node.slot()].crash_after = effects_before_crash(crash_after);
            match (happens, slot) {
                (_, Some(slot)) => world.arrive(slot),
                (Happens::Timeout(_), _) => world.time_out(node),
                (Happens::Heartbeat(_), _) => world.beat(node),
                (Happens::Request(_), _) => world.ask_for(node, model::CLIENT, model::WRITE),
                (Happens::Crash(_), _) => world.crash(node),
                (Happens::Restart(_), _) => world.restart(node.bit()),
                (Happens::Arrives(_) | Happens::CopyArrives(_), None) => {}
            }
        });
        self.world_mut().environment.processes[node.slot()].crash_after = None;
    }

    /// The fingerprint of the message that an event is about.
    pub(super) fn message(&self, happens: Happens) -> Option<u64> {
        let About::Message(number) = happens.about() else { return None };
        self.flying.get(number).map(|(_, flying)| flying.print)
    }

    /// The arrival of the first message with this fingerprint. If it is the only one and is needed again, a
    /// copy arrives.
    pub(super) fn arrival(&self, print: u64, again: bool) -> Happens {
        let mut those = (0..=u8::MAX).zip(&self.flying).filter(|(_, (_, other))| other.print == print);
        let number = those.next().map_or(0, |(number, _)| number);
        if again && those.next().is_none() { Happens::CopyArrives(number) } else { Happens::Arrives(number) }
    }

    /// The messages in flight.
    pub(super) fn envelopes(&self) -> Vec<Envelope> {
        self.flying.iter().map(|(slot, _)| self.world().environment.messages[*slot]).collect()
    }

    /// Runs code of the system, and then everything that takes no time: syncs, and answers to clients. A
    /// panic of the system is a violation.
    fn attempt(&mut self, run: impl FnOnce(&mut World<S>)) {
        let world = self.world_mut();
        world.environment.trace.reset(Keep::All);
        let ended = catch_unwind(AssertUnwindSafe(|| {
            run(world);
            for _ in 0..MAX_INSTANT_EVENTS {
                let Some(word) = world.environment.queue.pop_due(0) else { return true };
                world.happen(Scheduled::of_word(word));
            }
            false
        }));
        match ended {
            Ok(true) => {}
            Ok(false) => self.refuse(format!(
                "one event caused {MAX_INSTANT_EVENTS} more at the same instant; look for a timer that is \
                 always set to 0, or a sync that always starts another"
            )),
            Err(panic) => {
                let is_program = panic.is::<Blame>();
                let finding = world.panicked(panic);
                if is_program {
                    self.refuse(finding.facts.iter().map(|fact| fact.text.as_str()).collect());
                    self.program_failure = Some((self.way.clone(), finding.clone()));
                }
                self.panicked = Some(finding);
            }
        }
    }

    /// Takes over the messages that were sent in the last step, which `cause` identifies.
    fn collect_sent(&mut self, cause: u64) -> Vec<Flying> {
        let world = self.world.as_mut().expect("it is there between two methods");
        let environment = &mut world.environment;
        let mut slots: Vec<u32> = environment.interceptor.drain().collect();
        if self.way.is_empty() {
            slots.extend(environment.under_way(model::ALL));
            slots.sort_by_key(|slot| {
                let Envelope { from, to, number, .. } = environment.messages[*slot];
                (from, to, number)
            });
        }
        environment.queue.reset();
        let mut sent = Vec::with_capacity(slots.len());
        for (nth, slot) in slots.into_iter().enumerate() {
            let flying = observe::message(world, slot, fingerprint(&(cause, nth)));
            let merges = self.keeps && self.has_prints;
            if merges && self.flying.iter().any(|(_, other)| other.print == flying.print) {
                world.environment.messages.release(slot);
            } else {
                self.flying.push((slot, flying));
            }
            sent.push(flying);
        }
        sent
    }

    fn shared(&self) -> Shared {
        // These four compare nodes with each other. The nodes and facts of the resulting state show their
        // violation, and the same step may be harmless in another state.
        let shows_in_state = [
            Property::ElectionSafety,
            Property::LogMatching,
            Property::LeaderCompleteness,
            Property::AcknowledgedMeansKept,
        ];
        let broken = self.violated().is_some_and(|finding| !shows_in_state.contains(&finding.property));
        Shared {
            print: fingerprint(&(self.ledger.print, broken, self.reads_clock)),
            reads_clock: self.reads_clock,
        }
    }

    /// Makes the checks that end every run, as if the schedule ended here.
    pub(super) fn audit(&mut self) {
        if self.refusal.is_none() && self.violated().is_none() {
            self.attempt(World::audit);
        }
        if self.violated().is_none() && self.has_unapplied_acknowledgement() {
            let name = &self.plan().system.name;
            self.refuse(format!(
                "a node of {name} acknowledged a write that no node had applied, and only a read can show \
                 whether it is lost; reply to a write after applying it, or use `fuzz`"
            ));
        }
    }

    /// `log_order` reports this, unless it is waived.
    fn has_unapplied_acknowledgement(&self) -> bool {
        let mut writes = self.world().environment.checks.history().operations();
        writes.any(|write| write.answer.is_some() && write.effect.is_none())
    }

    /// The first violation of a safety property so far, or else of `log_order`. Schedules have no reads, so
    /// a write that is acknowledged and never applied violates nothing else.
    pub(super) fn violated(&self) -> Option<&Finding> {
        let findings = self.world().environment.checks.findings();
        self.panicked.as_ref().or_else(|| findings.outcome()).or_else(|| findings.of(Property::LogOrder))
    }

    /// How far this schedule has got.
    pub(super) fn reached(&self) -> Reached {
        self.ledger.reached
    }

    /// The scenario in which the cluster runs, without the events.
    pub(super) fn plan(&self) -> &Plan {
        &self.world().plan
    }
}

/// When a process crashes, as the world counts.
pub(super) fn effects_before_crash(crash_after: u8) -> Option<u32> {
    match crash_after {
        0 => None,
        LAST_EFFECT => Some(ALL_EFFECTS),
        effects => Some(u32::from(effects)),
    }
}
