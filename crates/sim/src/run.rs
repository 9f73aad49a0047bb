//! Runs a plan on a system and returns the verdict.

use crate::environment::node_messages::MAX_IN_FLIGHT;
use crate::environment::{Environment, MAX_ENTRIES};
use crate::explore::{Bounds, Exploration, Explorer, Granularity};
use crate::interleave::Interleaver;
use crate::memory::{MemoryGuard, out_of_memory_message};
use crate::net::payloads::Payloads;
use crate::record::admin_requests::AdminCounts;
use crate::record::trace::Keep;
use crate::replica::{Message, System, Unsupported};
use crate::verdict::{RecoveryOutcome, Verdict};
use crate::world::World;
use crate::world::expectations::unmet_termination;
use crate::world::failures::{Failures, expects_violation};
use crate::world::liveness::storm::{describe_message_storm, messages_fill_memory};
use crate::world::scene::RunObserver;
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

#[doc(hidden)]
pub use crate::compat::run::*;

/// A run is aborted after `BASE_EVENT_BUDGET` events, plus one per 2^`EVENT_BUDGET_SHIFT` nanoseconds of virtual time,
/// or about 16 million per second. Three nodes at full load over zero-latency links produce 8
/// million per second.
const BASE_EVENT_BUDGET: u64 = 10_000_000;
const EVENT_BUDGET_SHIFT: u32 = 6;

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
pub struct RunMonitor {
    runs: AtomicU64,
    events: AtomicU64,
    cancelled: AtomicBool,
}

impl RunMonitor {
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
    pub fn cancel(&self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }

    /// Returns true if `cancel` was called.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.cancelled.load(Ordering::Relaxed)
    }

    /// Publishes the run's event count.
    fn set_events(&self, events: u64) {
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

    /// Returns the reason why the system cannot run `plan`, if any. By default this starts the cluster
    /// and ends the run before the first event.
    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        self.run(plan.clone(), &Settings { max_events: 0, ..Settings::default() }).err()
    }

    /// Like [`Runner::run`], but reports to an observer, which may stop the run. In that case the
    /// verdict's end-of-run results, such as expectations, are invalid. The default ignores the observer.
    ///
    /// # Errors
    ///
    /// See [`Runner::run`].
    fn watched(
        &mut self,
        plan: Plan,
        settings: &Settings,
        observer: Box<dyn RunObserver>,
    ) -> Result<Verdict, Unsupported> {
        drop(observer);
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
        granularity: Granularity,
    ) -> Result<Option<Box<dyn Explorer + '_>>, Unsupported> {
        let _ = (plan, bounds, granularity);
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
    fn orders(&self) -> AdminCounts {
        AdminCounts::default()
    }

    /// Reports progress to `monitor` and stops a run when `monitor` cancels it. The default does neither, so the
    /// runner appears hung to a watchdog.
    fn show(&mut self, monitor: Arc<RunMonitor>) {
        drop(monitor);
    }

    /// See [`System::interleaver`].
    fn interleaver(&self) -> Option<&'static dyn Interleaver> {
        None
    }
}

/// The [`Runner`] for system `S`. Simulates one run at a time and reuses allocations between runs.
pub struct Simulation<S: System> {
    allocations: Option<(Environment, Payloads<Message<S>>)>,
    monitor: Option<Arc<RunMonitor>>,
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
            allocations: None,
            monitor: None,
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
        self.simulate(plan, settings, None)
    }

    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        Systems::<S>::configure(plan).err()
    }

    fn watched(
        &mut self,
        plan: Plan,
        settings: &Settings,
        observer: Box<dyn RunObserver>,
    ) -> Result<Verdict, Unsupported> {
        self.simulate(plan, settings, Some(observer))
    }

    fn explorer(
        &self,
        plan: &Plan,
        bounds: Bounds,
        granularity: Granularity,
    ) -> Result<Option<Box<dyn Explorer + '_>>, Unsupported> {
        Ok(Some(Box::new(Exploration::<S>::new(
            plan,
            bounds,
            granularity,
            self.exemptions.waived().collect(),
        )?)))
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

    fn orders(&self) -> AdminCounts {
        self.allocations
            .as_ref()
            .map_or_else(AdminCounts::default, |(environment, _)| environment.counters.admin_counts)
    }

    fn show(&mut self, monitor: Arc<RunMonitor>) {
        self.monitor = Some(monitor);
    }

    fn interleaver(&self) -> Option<&'static dyn Interleaver> {
        S::interleaver()
    }
}

impl<S: System> Simulation<S> {
    fn simulate(
        &mut self,
        plan: Plan,
        settings: &Settings,
        observer: Option<Box<dyn RunObserver>>,
    ) -> Result<Verdict, Unsupported> {
        self.causes.clear();
        // A scenario that expects a violation must see it, even if it is listed as a known failure.
        let strict = expects_violation(&plan).then(|| self.exemptions.strict());
        let exemptions = strict.as_ref().unwrap_or(&self.exemptions);
        let systems = Systems::<S>::configure(&plan)?;
        self.monitor.iter().for_each(|monitor| _ = monitor.runs.fetch_add(1, Ordering::Relaxed));
        let waits_for_marker = plan.waits_for_marker();
        let mut world = World::new(systems, plan, self.allocations.take());
        // Markers are counted by the checkers, so a timeline that waits for one needs them.
        world.environment.checks_enabled = settings.checks || waits_for_marker;
        world.environment.checks.waive(S::waives());
        world.environment.checks.exempt(exemptions);
        // A scenario that demonstrates a later consequence of an early reply must be allowed to reach it.
        if expects_violation(&world.plan)
            && !world.plan.expect.contains(&Expect::Violates(Property::AcknowledgedMeansKept))
        {
            world.environment.checks.ignore_replies();
        }
        world.environment.trace.reset(settings.keep);
        let wants_contents = observer.as_ref().is_some_and(|observer| observer.wants_contents());
        // Contents refer to positions in the trace, so they are useless without one.
        world.environment.contents.reset(wants_contents && settings.keep == Keep::All);
        if let Some(observer) = &observer {
            world.environment.log = observer.wants_log().then(Box::default);
            world.environment.breakpoint = observer.breakpoint().unwrap_or(world.environment.breakpoint);
        }
        world.environment.action_log = settings.story.then(Box::default);
        (world.step_digests, world.observer) = (settings.ladder.then(Vec::new), observer);
        // A panic in the system under test is a result of the run, not a reason to abort the campaign.
        let result = catch_unwind(AssertUnwindSafe(|| world.run(settings, self.monitor.as_deref())));
        let panicked = match result {
            // Without its trace, the run may fit. A failure would make the result depend on observing it.
            Ok(Err(reason)) if settings.keep == Keep::All => {
                return Err(Unsupported(format!("the run is too long to record: {reason}")));
            }
            Ok(result) => {
                world.livelock.diagnosis = result.err().or(world.livelock.diagnosis.take());
                None
            }
            Err(panic) => Some(world.panic_finding(panic)),
        };
        let (verdict, causes) = world.verdict(panicked, settings, exemptions);
        (self.causes, self.exercised) = (causes, world.environment.checks.exercised());
        if verdict.settling == RecoveryOutcome::Settled {
            self.exercised.insert(Check::Recovery);
        }
        world.notify_observer_of_end();
        self.allocations = Some((world.environment, world.payloads));
        Ok(verdict)
    }
}

/// Returns true if these violations end the run. `findings` must not be empty.
#[cold]
fn ends_run(findings: &Findings, settings: &Settings) -> bool {
    let violated = |property| findings.early().iter().any(|invariant| invariant.finding.property == property);
    let should_stop = findings.outcome().is_some() || settings.stop_early;
    !settings.goes_on && (should_stop || settings.until.is_some_and(violated))
}

impl<S: System> World<S> {
    /// Returns an error with a description if memory runs out.
    fn run(&mut self, settings: &Settings, monitor: Option<&RunMonitor>) -> Result<(), String> {
        let mut memory_guard = MemoryGuard::new(self.observer.as_deref());
        self.start();
        while !self.is_over(settings) && self.advance() {
            if memory_guard.is_exhausted(&self.environment) {
                return Err(out_of_memory_message(&self.environment));
            }
            if let Some(monitor) = monitor {
                monitor.set_events(self.environment.counters.events);
                if monitor.is_cancelled() {
                    return Ok(());
                }
            }
        }
        // The audit is slow, so skip it if the run ended early or has already violated safety.
        if (self.recovery.is_some() || self.faults_ended)
            && self.environment.checks.findings().outcome().is_none()
        {
            self.audit();
        }
        Ok(())
    }

    fn is_over(&mut self, settings: &Settings) -> bool {
        let findings = self.environment.checks.findings();
        !findings.is_empty() && ends_run(findings, settings)
            || self.stop_requested
            || self.exceeds_limits(settings)
            || self.environment.steps >= self.livelock.next_check && self.detect_livelock()
            || self.is_finished()
    }

    /// Returns true if the run has exceeded a resource limit. A system that answers every message with
    /// two would otherwise exhaust memory long before the virtual time is over.
    fn exceeds_limits(&self, settings: &Settings) -> bool {
        let Environment { counters, messages, stored_entries: entries, .. } = &self.environment;
        counters.events >= settings.max_events
            || counters.events >= self.event_budget()
            || messages.in_use() > MAX_IN_FLIGHT
            || *entries > MAX_ENTRIES
            || self.environment.clients.pending_count() > MAX_PENDING
    }

    /// The maximum number of events at the current virtual time.
    fn event_budget(&self) -> u64 {
        BASE_EVENT_BUDGET + (self.environment.now >> EVENT_BUDGET_SHIFT)
    }

    /// Describes the limit that the run has exceeded, if any.
    fn exceeded_limit(&self, settings: &Settings) -> Option<String> {
        let Environment { counters, messages, .. } = &self.environment;
        let limit_message = self.exceeds_limits(settings).then(|| {
            // The first limit that applies is reported. A message storm also lists the busiest links.
            let (limit, is_storm) = if counters.events >= settings.max_events {
                (format!("still running after {} events", settings.max_events), false)
            } else if counters.events >= self.event_budget() {
                let limit =
                    format!("{} events within {} ms", counters.events, self.environment.now / 1_000_000);
                // Timers can cause this too. A high sequence number shows that a link is responsible.
                let link_threshold = counters.events / u64::from(self.plan.nodes).pow(2) / 2;
                (limit, messages.occupied().any(|message| u64::from(message.sequence) > link_threshold))
            } else if self.environment.clients.pending_count() > MAX_PENDING {
                (format!("more than {MAX_PENDING} client operations are pending; reduce the load"), false)
            } else if messages.in_use() > MAX_IN_FLIGHT {
                (format!("more than {MAX_IN_FLIGHT} messages in flight"), true)
            } else {
                let limit = format!("more than {MAX_ENTRIES} entries in logs and messages");
                (limit, messages_fill_memory(&self.environment))
            };
            if is_storm { describe_message_storm(&self.environment, &limit) } else { limit }
        });
        self.livelock.diagnosis.clone().or(limit_message)
    }

    /// Runs the slow, exhaustive checks over the full state of all running nodes.
    pub(crate) fn audit(&mut self) {
        if !self.environment.checks_enabled {
            return;
        }
        let live: Vec<_> = self
            .nodes()
            .filter_map(|node| self.replicas[node.slot()].as_ref().map(|replica| (node, replica)))
            .collect();
        let at = self.environment.at(self.current_node);
        self.environment.checks.audit(at, &live);
    }

    fn verdict(
        &mut self,
        panicked: Option<Finding>,
        settings: &Settings,
        exemptions: &Exemptions,
    ) -> (Verdict, Vec<Cause>) {
        self.stop_livelock_sampling();
        self.restore_admin_counts();
        panicked.iter().for_each(|finding| self.environment.checks.report(finding.clone()));
        // An undecided history follows a Log Order violation. If that violation is exempt, only the
        // search can still fail the run.
        let checks = &self.environment.checks;
        let is_undecided =
            checks.is_history_undecided() && checks.findings().of(Property::LogOrder).is_none();
        let run_search = (settings.judge || is_undecided) && !exemptions.waives(Property::Linearizability);
        let search_result = if run_search { self.check_linearizability() } else { None };
        let exceeded = self.exceeded_limit(settings);
        let Failures { violation, stalled, mut expectations, causes } =
            self.failures(panicked, exceeded.is_none(), exemptions);
        // A run that has failed already does not count as undecided.
        // Neither does one whose known Log Order violation made the search necessary.
        let is_known = causes.iter().any(|cause| cause.property() == Property::LogOrder);
        let has_failed = is_known
            || exceeded.is_some()
            || expectations.iter().any(|expectation| !expectation.held && !expectation.over_seeds);
        expectations.extend(search_result.filter(|search_result| search_result.held || !has_failed));
        expectations.extend(exceeded.map(unmet_termination));
        let environment = &self.environment;
        let findings = environment.checks.findings();
        let unobserved = |property: &Property| {
            let is_checkable = !matches!(property, Property::Progress | Property::Panicked);
            is_checkable && !environment.checks.observed(*property)
        };
        let verdict = Verdict {
            scenario: self.plan.name.clone(),
            seed: self.plan.seed,
            system: self.systems.for_node(NodeId(0)).title().unwrap_or_else(|| self.plan.system.name.clone()),
            bug: self.plan.system.bug.clone(),
            nodes: self.plan.nodes,
            steps: environment.steps,
            events: environment.counters.events,
            time: environment.now,
            digest: environment.digest.value(),
            ladder: self.step_digests.take().unwrap_or_default(),
            faults: environment.counters.faults,
            families: environment.counters.faults_by_kind,
            commits: environment.counters.commits,
            violation,
            early: findings.early().to_vec(),
            expected: expectations,
            not_observed: Property::ALL.into_iter().filter(unobserved).collect(),
            markers: *environment.checks.markers(),
            measures: self.measures(),
            settling: self.recovery_outcome(),
            stalled,
            history: settings.history.then(|| environment.checks.history().clone()),
            drawn: std::mem::take(&mut self.plan.drawn),
            story: self.environment.action_log.take(),
            trace: self.environment.trace.records().to_vec(),
        };
        (verdict, causes)
    }
}
