//! Runs a plan on a system and returns the verdict.

use crate::environment::flight::MOST_IN_FLIGHT;
use crate::environment::{Environment, MOST_ENTRIES};
use crate::explore::{Bounds, Exploration, Explorer, Grain};
use crate::interleave::Interleaver;
use crate::memory::{MemoryGuard, shortage};
use crate::net::payloads::Payloads;
use crate::record::admin_requests::Orders;
use crate::record::trace::Keep;
use crate::replica::{Message, System, Unsupported};
use crate::verdict::{Settling, Verdict};
use crate::world::World;
use crate::world::expectations::never_ended;
use crate::world::failures::{Failures, expects_violation};
use crate::world::liveness::storm::{message_storm, messages_fill_memory};
use crate::world::scene::Spectator;
use crate::world::systems::Systems;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::finding::{Finding, Findings};
use whitewater_check::internal::exercised::{Check, Exercised};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Expect, Plan};

/// A run is given up after `STORM` events, plus one for every 2^`STORM_BITS` nanoseconds of virtual time. These are
/// about sixteen million events a second. Three nodes with as many requests as they can handle, over links without
/// latency, have eight million.
const STORM: u64 = 10_000_000;
const STORM_BITS: u32 = 6;

/// How many client operations may wait for a response at once. Open-loop clients that send faster than the cluster
/// responds reach this.
const MAX_PENDING: u32 = 1 << 19;

/// Controls what a run records and when it stops early. Does not otherwise affect simulated behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Whether to check properties. Forced on if a timeline action waits for a marker, because the checkers
    /// count markers.
    pub checks: bool,
    /// How much of the trace is kept.
    pub keep: Keep,
    /// Whether a protocol invariant violation stops the run. By default only a safety violation does.
    pub stop_early: bool,
    /// Whether to continue past every violation, to show its consequences.
    pub goes_on: bool,
    /// Stops the run when this protocol invariant is violated.
    pub until: Option<Property>,
    /// Whether the digest after each step is kept.
    pub ladder: bool,
    /// Whether to record the run as scenario actions, in the verdict's `story`.
    pub story: bool,
    /// Whether to keep the client history.
    pub history: bool,
    /// Whether to run the independent linearizability checker on the history after the run. Can be slow.
    pub judge: bool,
    /// Aborts the run after this many events.
    pub max_events: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            checks: true,
            keep: Keep::Nothing,
            stop_early: false,
            goes_on: false,
            until: None,
            ladder: false,
            story: false,
            history: false,
            judge: false,
            max_events: 1_000_000_000,
        }
    }
}

/// Progress counters for a watchdog thread, which can cancel a run but not otherwise affect it.
#[derive(Debug, Default)]
pub struct Pulse {
    runs: AtomicU64,
    events: AtomicU64,
    left: AtomicBool,
}

impl Pulse {
    /// The number of events in the current run. If it stops increasing, a step has hung.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.events.load(Ordering::Relaxed)
    }

    /// The number of runs started. One seed may need several.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// Cancels the run after its current event, and every later run after its first event. Discard the
    /// verdicts of cancelled runs.
    pub fn leave(&self) {
        self.left.store(true, Ordering::Relaxed);
    }

    /// Returns true if `leave` was called.
    #[must_use]
    pub fn is_left(&self) -> bool {
        self.left.load(Ordering::Relaxed)
    }

    /// Sets how many events the run has had.
    fn beat(&self, events: u64) {
        self.events.store(events, Ordering::Relaxed);
    }
}

/// Runs plans on one system. [`Simulation`] implements it for every [`System`].
pub trait Runner {
    /// Runs `plan` to completion. May reuse allocations from the previous run.
    ///
    /// # Errors
    ///
    /// If the plan needs an option, bug or ability that the system does not support, or if the trace that `settings`
    /// asks for does not fit into memory.
    fn run(&mut self, plan: Plan, settings: &Settings) -> Result<Verdict, Unsupported>;

    /// Returns the reason why the system cannot run `plan`, if there is one. By default this starts the cluster and ends the
    /// run before the first event.
    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        self.run(plan.clone(), &Settings { max_events: 0, ..Settings::default() }).err()
    }

    /// Like [`Runner::run`], but reports to a spectator, which may stop the run. In that case the verdict's
    /// end-of-run results, such as expectations, are not valid. The default ignores the spectator.
    ///
    /// # Errors
    ///
    /// See [`Runner::run`].
    fn watched(
        &mut self,
        plan: Plan,
        settings: &Settings,
        spectator: Box<dyn Spectator>,
    ) -> Result<Verdict, Unsupported> {
        drop(spectator);
        self.run(plan, settings)
    }

    /// Creates an explorer for a small cluster with the nodes, system and initial disk contents of `plan`.
    /// The explorer chooses every event. Returns `None` if this runner does not support exploration.
    ///
    /// # Errors
    ///
    /// See [`Runner::run`].
    fn explorer(
        &self,
        plan: &Plan,
        bounds: Bounds,
        grain: Grain,
    ) -> Result<Option<Box<dyn Explorer + '_>>, Unsupported> {
        let _ = (plan, bounds, grain);
        Ok(None)
    }

    /// The protocol invariants that the system waives. See [`System::waives`].
    fn waives(&self) -> &'static [Property] {
        &[]
    }

    /// Why the system waives `property`. See [`System::waiver_reason`].
    fn waiver_reason(&self, property: Property) -> Option<&'static str> {
        let _ = property;
        None
    }

    /// Sets the user's waivers and known failures for later runs. An explorer applies only the waivers. The
    /// default ignores both, so every failure counts.
    fn exempt(&mut self, exemptions: &Exemptions) {
        let _ = exemptions;
    }

    /// The distinct causes of the failures in the last run, including known failures. Empty by default.
    fn causes(&self) -> Vec<Cause> {
        Vec::new()
    }

    /// The optional checks that got their input in the last run. `None` by default, which means unknown.
    #[doc(hidden)]
    fn exercised(&self) -> Option<Exercised> {
        None
    }

    /// Counts of the administrative requests in the last run. All zero by default.
    fn orders(&self) -> Orders {
        Orders::default()
    }

    /// Reports progress to `pulse` and stops a run when `pulse` cancels it. The default does neither, so the
    /// runner appears hung to a watchdog.
    fn show(&mut self, pulse: Arc<Pulse>) {
        drop(pulse);
    }

    /// See [`System::interleaver`].
    fn interleaver(&self) -> Option<&'static dyn Interleaver> {
        None
    }
}

/// The [`Runner`] for system `S`. Simulates one run at a time and reuses allocations between runs.
pub struct Simulation<S: System> {
    memory: Option<(Environment, Payloads<Message<S>>)>,
    pulse: Option<Arc<Pulse>>,
    exemptions: Exemptions,
    causes: Vec<Cause>,
    exercised: Exercised,
}

/// The former name of [`Simulation`].
#[deprecated(note = "use `Simulation`")]
pub type Course<S> = Simulation<S>;

impl<S: System> Simulation<S> {
    /// Creates a runner.
    #[must_use]
    pub fn new() -> Self {
        Self {
            memory: None,
            pulse: None,
            exemptions: Exemptions::default(),
            causes: Vec::new(),
            exercised: Exercised::default(),
        }
    }
}

impl<S: System> fmt::Debug for Simulation<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Simulation").finish_non_exhaustive()
    }
}

impl<S: System> Default for Simulation<S> {
    fn default() -> Self {
        Self::new()
    }
}

impl<S: System> Runner for Simulation<S> {
    fn run(&mut self, plan: Plan, settings: &Settings) -> Result<Verdict, Unsupported> {
        self.attend(plan, settings, None)
    }

    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        Systems::<S>::configure(plan).err()
    }

    fn watched(
        &mut self,
        plan: Plan,
        settings: &Settings,
        spectator: Box<dyn Spectator>,
    ) -> Result<Verdict, Unsupported> {
        self.attend(plan, settings, Some(spectator))
    }

    fn explorer(
        &self,
        plan: &Plan,
        bounds: Bounds,
        grain: Grain,
    ) -> Result<Option<Box<dyn Explorer + '_>>, Unsupported> {
        Ok(Some(Box::new(Exploration::<S>::new(plan, bounds, grain, self.exemptions.waived().collect())?)))
    }

    fn waives(&self) -> &'static [Property] {
        S::waives()
    }

    fn waiver_reason(&self, property: Property) -> Option<&'static str> {
        S::waiver_reason(property)
    }

    fn exempt(&mut self, exemptions: &Exemptions) {
        self.exemptions.clone_from(exemptions);
    }

    fn causes(&self) -> Vec<Cause> {
        self.causes.clone()
    }

    fn exercised(&self) -> Option<Exercised> {
        Some(self.exercised)
    }

    fn orders(&self) -> Orders {
        self.memory.as_ref().map_or_else(Orders::default, |(environment, _)| environment.tally.orders)
    }

    fn show(&mut self, pulse: Arc<Pulse>) {
        self.pulse = Some(pulse);
    }

    fn interleaver(&self) -> Option<&'static dyn Interleaver> {
        S::interleaver()
    }
}

impl<S: System> Simulation<S> {
    fn attend(
        &mut self,
        plan: Plan,
        settings: &Settings,
        spectator: Option<Box<dyn Spectator>>,
    ) -> Result<Verdict, Unsupported> {
        self.causes.clear();
        let strict = expects_violation(&plan).then(|| self.exemptions.strict());
        let exemptions = strict.as_ref().unwrap_or(&self.exemptions);
        let systems = Systems::<S>::configure(&plan)?;
        self.pulse.iter().for_each(|pulse| _ = pulse.runs.fetch_add(1, Ordering::Relaxed));
        let waits_for_marker = plan.waits_for_marker();
        let mut world = World::new(systems, plan, self.memory.take());
        world.environment.checked = settings.checks || waits_for_marker;
        world.environment.checks.waive(S::waives());
        world.environment.checks.exempt(exemptions);
        // A scenario that demonstrates a later consequence of an early reply must be allowed to reach it.
        if expects_violation(&world.plan)
            && !world.plan.expect.contains(&Expect::Violates(Property::AcknowledgedMeansKept))
        {
            world.environment.checks.ignore_replies();
        }
        world.environment.trace.reset(settings.keep);
        let wants_contents = spectator.as_ref().is_some_and(|spectator| spectator.wants_contents());
        world.environment.contents.reset(wants_contents && settings.keep == Keep::All);
        if let Some(spectator) = &spectator {
            world.environment.log = spectator.wants_log().then(Box::default);
            world.environment.breakpoint = spectator.breakpoint().unwrap_or(world.environment.breakpoint);
        }
        world.environment.story = settings.story.then(Box::default);
        (world.ladder, world.spectator) = (settings.ladder.then(Vec::new), spectator);
        let ended = catch_unwind(AssertUnwindSafe(|| world.run(settings, self.pulse.as_deref())));
        let panicked = match ended {
            // Without its trace, the run may fit. A failure would make the result depend on observing it.
            Ok(Err(shortage)) if settings.keep == Keep::All => {
                return Err(Unsupported(format!("the run is too long to record: {shortage}")));
            }
            Ok(ended) => {
                world.instant.endless = ended.err().or(world.instant.endless.take());
                None
            }
            Err(panic) => Some(world.panicked(panic)),
        };
        let (verdict, causes) = world.verdict(panicked, settings, exemptions);
        (self.causes, self.exercised) = (causes, world.environment.checks.exercised());
        if verdict.settling == Settling::Settled {
            self.exercised.insert(Check::Recovery);
        }
        world.show_end();
        self.memory = Some((world.environment, world.payloads));
        Ok(verdict)
    }
}

/// Returns true if these findings end a run. There is at least one finding.
#[cold]
fn ends_run(findings: &Findings, settings: &Settings) -> bool {
    let violated = |property| findings.early().iter().any(|early| early.finding.property == property);
    let ends = findings.outcome().is_some() || settings.stop_early;
    !settings.goes_on && (ends || settings.until.is_some_and(violated))
}

impl<S: System> World<S> {
    /// Returns an error with a description if memory runs out.
    fn run(&mut self, settings: &Settings, pulse: Option<&Pulse>) -> Result<(), String> {
        let mut memory = MemoryGuard::new(self.spectator.as_deref());
        self.start();
        while !self.is_over(settings) && self.advance() {
            if memory.is_exhausted(&self.environment) {
                return Err(shortage(&self.environment));
            }
            if let Some(pulse) = pulse {
                pulse.beat(self.environment.tally.events);
                if pulse.is_left() {
                    return Ok(());
                }
            }
        }
        if (self.settle.is_some() || self.is_told) && self.environment.checks.findings().outcome().is_none() {
            self.audit();
        }
        Ok(())
    }

    fn is_over(&mut self, settings: &Settings) -> bool {
        let findings = self.environment.checks.findings();
        !findings.is_empty() && ends_run(findings, settings)
            || self.left
            || self.is_too_much(settings)
            || self.environment.steps >= self.instant.next_look && self.is_endless()
            || self.settled()
    }

    /// Returns true if the run has reached a limit. A system that answers every message with two never ends, and would
    /// take all memory long before the virtual time is over.
    fn is_too_much(&self, settings: &Settings) -> bool {
        let Environment { tally, messages, entries, .. } = &self.environment;
        tally.events >= settings.max_events
            || tally.events >= self.storm()
            || messages.in_use() > MOST_IN_FLIGHT
            || *entries > MOST_ENTRIES
            || self.environment.clients.waiting() > MAX_PENDING
    }

    /// How many events are too many at the current virtual time.
    fn storm(&self) -> u64 {
        STORM + (self.environment.now >> STORM_BITS)
    }

    /// Which limit the run has reached, if any.
    fn exceeded(&self, settings: &Settings) -> Option<String> {
        let Environment { tally, messages, .. } = &self.environment;
        let too_much = self.is_too_much(settings).then(|| {
            let (limit, is_storm) = if tally.events >= settings.max_events {
                (format!("still running after {} events", settings.max_events), false)
            } else if tally.events >= self.storm() {
                let limit = format!("{} events within {} ms", tally.events, self.environment.now / 1_000_000);
                // Timers can cause this too. A high sequence number shows that a link is responsible.
                let share = tally.events / u64::from(self.plan.nodes).pow(2) / 2;
                (limit, messages.occupied().any(|message| u64::from(message.number) > share))
            } else if self.environment.clients.waiting() > MAX_PENDING {
                (format!("more than {MAX_PENDING} client operations are pending; reduce the load"), false)
            } else if messages.in_use() > MOST_IN_FLIGHT {
                (format!("more than {MOST_IN_FLIGHT} messages in flight"), true)
            } else {
                let limit = format!("more than {MOST_ENTRIES} entries in logs and messages");
                (limit, messages_fill_memory(&self.environment))
            };
            if is_storm { message_storm(&self.environment, &limit) } else { limit }
        });
        self.instant.endless.clone().or(too_much)
    }

    /// Compares the whole state of all nodes in the slow, obvious way.
    pub(crate) fn audit(&mut self) {
        if !self.environment.checked {
            return;
        }
        let live: Vec<_> = self
            .nodes()
            .filter_map(|node| self.replicas[node.slot()].as_ref().map(|replica| (node, replica)))
            .collect();
        let at = self.environment.at(self.acting);
        self.environment.checks.audit(at, &live);
    }

    fn verdict(
        &mut self,
        panicked: Option<Finding>,
        settings: &Settings,
        exemptions: &Exemptions,
    ) -> (Verdict, Vec<Cause>) {
        self.trace_no_sample();
        self.discount_probes();
        panicked.iter().for_each(|finding| self.environment.checks.report(finding.clone()));
        // An undecided answer follows a Log Order violation. If that is exempt, nothing else fails the run.
        let checks = &self.environment.checks;
        let is_open = checks.is_history_undecided() && checks.findings().of(Property::LogOrder).is_none();
        let judges = (settings.judge || is_open) && !exemptions.waives(Property::Linearizability);
        let judged = if judges { self.judge() } else { None };
        let exceeded = self.exceeded(settings);
        let Failures { violation, stalled, mut expected, causes } =
            self.failures(panicked, exceeded.is_none(), exemptions);
        // A run that has failed already does not count as undecided.
        // Neither does one whose known Log Order violation made the search necessary.
        let is_known = causes.iter().any(|cause| cause.property() == Property::LogOrder);
        let has_failed =
            is_known || exceeded.is_some() || expected.iter().any(|one| !one.held && !one.over_seeds);
        expected.extend(judged.filter(|judged| judged.held || !has_failed));
        expected.extend(exceeded.map(never_ended));
        let environment = &self.environment;
        let findings = environment.checks.findings();
        let unobserved = |property: &Property| {
            let checked = !matches!(property, Property::Progress | Property::Panicked);
            checked && !environment.checks.observed(*property)
        };
        let verdict = Verdict {
            scenario: self.plan.name.clone(),
            seed: self.plan.seed,
            system: self.systems.of(NodeId(0)).title().unwrap_or_else(|| self.plan.system.name.clone()),
            bug: self.plan.system.bug.clone(),
            nodes: self.plan.nodes,
            steps: environment.steps,
            events: environment.tally.events,
            time: environment.now,
            digest: environment.digest.value(),
            ladder: self.ladder.take().unwrap_or_default(),
            faults: environment.tally.faults,
            families: environment.tally.families,
            commits: environment.tally.commits,
            violation,
            early: findings.early().to_vec(),
            expected,
            not_observed: Property::ALL.into_iter().filter(unobserved).collect(),
            markers: *environment.checks.markers(),
            measures: self.measures(),
            settling: self.settling(),
            stalled,
            history: settings.history.then(|| environment.checks.history().clone()),
            drawn: std::mem::take(&mut self.plan.drawn),
            story: self.environment.story.take(),
            trace: self.environment.trace.records().to_vec(),
        };
        (verdict, causes)
    }
}
