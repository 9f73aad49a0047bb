//! One run: runs a plan on a system and returns the verdict.

use crate::environment::flight::MOST_IN_FLIGHT;
use crate::environment::{Environment, MOST_ENTRIES};
use crate::explore::{Bounds, Exploration, Explorer, Grain};
use crate::net::payloads::Payloads;
use crate::plan::Plan;
use crate::record::admin_requests::Orders;
use crate::record::trace::Keep;
use crate::replica::{Message, System, Unsupported};
use crate::verdict::Verdict;
use crate::world::World;
use crate::world::expectations::never_ended;
use crate::world::scene::Spectator;
use crate::world::systems::Systems;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use whitewater_check::finding::{Finding, Findings};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

/// A run is given up after `STORM` events, plus one for every 2^`STORM_BITS` nanoseconds of virtual time. These are
/// about sixteen million events a second. Three nodes with as many requests as they can handle, over links without
/// latency, have eight million.
const STORM: u64 = 10_000_000;
const STORM_BITS: u32 = 6;

/// How a run is observed, and when it ends early. Nothing else in the run depends on these settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Whether the properties are checked. They are always checked if an act of the timeline waits for a marker,
    /// because the checks count the markers, and without them the run would differ.
    pub checks: bool,
    /// How much of the trace is kept.
    pub keep: Keep,
    /// Whether an early finding ends the run. Otherwise only a violated outcome property does.
    pub stop_early: bool,
    /// Whether the run continues after every finding, to show what happens after a violation.
    pub goes_on: bool,
    /// An early property that ends the run when it is violated, if any.
    pub until: Option<Property>,
    /// Whether the digest after each step is kept.
    pub ladder: bool,
    /// Whether everything that happens is recorded as acts, in the verdict's `story`.
    pub story: bool,
    /// Whether the history of the clients is kept.
    pub history: bool,
    /// Whether the independent judge checks that history when the run is over. This may take long.
    pub judge: bool,
    /// The run is given up after this many events.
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

/// The progress of the current run, for another thread to read. That thread may also end the run, but cannot change it
/// in any other way.
#[derive(Debug, Default)]
pub struct Pulse {
    runs: AtomicU64,
    events: AtomicU64,
    left: AtomicBool,
}

impl Pulse {
    /// How many events the run has had. If this number stands still, a step does not return.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.events.load(Ordering::Relaxed)
    }

    /// How many runs have begun. A seed may take several.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// Ends the run after its current event, and every later run after its first event. The verdicts of these runs mean
    /// nothing.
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

/// Runs plans on one system. It may reuse the memory of its last run.
pub trait Runner {
    /// Runs `plan` to its end.
    ///
    /// # Errors
    ///
    /// If the plan asks for something that the system does not have.
    fn run(&mut self, plan: Plan, settings: &Settings) -> Result<Verdict, Unsupported>;

    /// Returns the reason why the system cannot run `plan`, if there is one. By default this starts the cluster and ends the
    /// run before the first event.
    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        self.run(plan.clone(), &Settings { max_events: 0, ..Settings::default() }).err()
    }

    /// Runs `plan` as `run` does, and shows it to a spectator, who may end the run. If the spectator ends it,
    /// everything that is only judged at the end, such as expectations, means nothing in the verdict. By default the
    /// plan runs without the spectator.
    ///
    /// # Errors
    ///
    /// If the plan asks for something that the system does not have.
    fn watched(
        &mut self,
        plan: Plan,
        settings: &Settings,
        spectator: Box<dyn Spectator>,
    ) -> Result<Verdict, Unsupported> {
        drop(spectator);
        self.run(plan, settings)
    }

    /// Begins to explore the schedules of a small cluster: the nodes, the system and the disks of `plan`, in surroundings
    /// where nothing happens by itself. `None` if this runner cannot do that.
    ///
    /// # Errors
    ///
    /// If the plan asks for something that the system does not have.
    fn explorer(
        &self,
        plan: &Plan,
        bounds: Bounds,
        grain: Grain,
    ) -> Result<Option<Box<dyn Explorer + '_>>, Unsupported> {
        let _ = (plan, bounds, grain);
        Ok(None)
    }

    /// The properties that the system does not promise: see [`System::waives`].
    fn waives(&self) -> &'static [Property] {
        &[]
    }

    /// What administrators asked for in the last run. By default nothing is counted.
    fn orders(&self) -> Orders {
        Orders::default()
    }

    /// Keeps `pulse` up to date from now on, and ends a run when `pulse` asks for it. The default does neither, so such
    /// a runner seems to stand still.
    fn show(&mut self, pulse: Arc<Pulse>) {
        drop(pulse);
    }
}

/// The runner of one system. It has one world at a time and reuses its memory.
pub struct Simulation<S: System> {
    memory: Option<(Environment, Payloads<Message<S>>)>,
    pulse: Option<Arc<Pulse>>,
}

/// The former name of [`Simulation`].
#[deprecated(note = "use `Simulation`")]
pub type Course<S> = Simulation<S>;

impl<S: System> Simulation<S> {
    /// A runner that has not run yet.
    #[must_use]
    pub fn new() -> Self {
        Self { memory: None, pulse: None }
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
        Ok(Some(Box::new(Exploration::<S>::new(plan, bounds, grain)?)))
    }

    fn waives(&self) -> &'static [Property] {
        S::waives()
    }

    fn orders(&self) -> Orders {
        self.memory.as_ref().map_or_else(Orders::default, |(environment, _)| environment.tally.orders)
    }

    fn show(&mut self, pulse: Arc<Pulse>) {
        self.pulse = Some(pulse);
    }
}

impl<S: System> Simulation<S> {
    fn attend(
        &mut self,
        plan: Plan,
        settings: &Settings,
        spectator: Option<Box<dyn Spectator>>,
    ) -> Result<Verdict, Unsupported> {
        let systems = Systems::<S>::configure(&plan)?;
        self.pulse.iter().for_each(|pulse| _ = pulse.runs.fetch_add(1, Ordering::Relaxed));
        let waits_for_marker = plan.waits_for_marker();
        let mut world = World::new(systems, plan, self.memory.take());
        world.environment.checked = settings.checks || waits_for_marker;
        world.environment.checks.waive(S::waives());
        world.environment.trace.reset(settings.keep);
        let wants_contents = spectator.as_ref().is_some_and(|spectator| spectator.wants_contents());
        world.environment.contents.reset(wants_contents && settings.keep == Keep::All);
        world.environment.story = settings.story.then(Box::default);
        (world.ladder, world.spectator) = (settings.ladder.then(Vec::new), spectator);
        let ended = catch_unwind(AssertUnwindSafe(|| world.run(settings, self.pulse.as_deref())));
        let panicked = match ended {
            Ok(()) => None,
            Err(panic) => Some(world.panicked(panic)),
        };
        let verdict = world.verdict(panicked, settings);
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
    fn run(&mut self, settings: &Settings, pulse: Option<&Pulse>) {
        self.start();
        while !self.is_over(settings) && self.advance() {
            if let Some(pulse) = pulse {
                pulse.beat(self.environment.tally.events);
                if pulse.is_left() {
                    return;
                }
            }
        }
        if (self.settle.is_some() || self.is_told) && self.environment.checks.findings().outcome().is_none() {
            self.audit();
        }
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
    }

    /// How many events are too many at the current virtual time.
    fn storm(&self) -> u64 {
        STORM + (self.environment.now >> STORM_BITS)
    }

    /// Which limit the run has reached, if any.
    fn exceeded(&self, settings: &Settings) -> Option<String> {
        let Environment { tally, messages, .. } = &self.environment;
        let too_much = self.is_too_much(settings).then(|| match tally.events >= settings.max_events {
            true => format!("not within {} events", settings.max_events),
            false if tally.events >= self.storm() => {
                format!("{} events within {} ms", tally.events, self.environment.now / 1_000_000)
            }
            false if messages.in_use() > MOST_IN_FLIGHT => {
                format!("more than {MOST_IN_FLIGHT} messages are on their way")
            }
            false => format!("more than {MOST_ENTRIES} entries are held by logs and messages"),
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

    fn verdict(&mut self, panicked: Option<Finding>, settings: &Settings) -> Verdict {
        self.trace_no_sample();
        panicked.iter().for_each(|finding| self.environment.checks.report(finding.clone()));
        // An undecided answer follows a violation of Log Order. If that is waived, nothing else would fail the run.
        let is_open =
            self.environment.checks.is_history_undecided() && S::waives().contains(&Property::LogOrder);
        let judged = if settings.judge || is_open { self.judge() } else { None };
        let exceeded = self.exceeded(settings);
        let mut expected = self.measure(exceeded.is_none());
        // A run that has failed already does not count as undecided.
        let has_failed = exceeded.is_some() || expected.iter().any(|one| !one.held && !one.over_seeds);
        expected.extend(judged.filter(|judged| judged.held || !has_failed));
        expected.extend(exceeded.map(never_ended));
        let environment = &self.environment;
        let findings = environment.checks.findings();
        let unobserved = |property: &Property| {
            let checked = !matches!(property, Property::Progress | Property::Panicked);
            checked && !environment.checks.observed(*property)
        };
        Verdict {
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
            violation: panicked.or_else(|| findings.outcome().cloned()),
            early: findings.early().to_vec(),
            expected,
            not_observed: Property::ALL.into_iter().filter(unobserved).collect(),
            markers: *environment.checks.markers(),
            measures: self.measures(),
            settling: self.settling(),
            stalled: self.stalled(),
            history: settings.history.then(|| environment.checks.history().clone()),
            drawn: std::mem::take(&mut self.plan.drawn),
            story: self.environment.story.take(),
            trace: self.environment.trace.records().to_vec(),
        }
    }
}
