//! Runs a plan (a scenario resolved for one seed) on a system and returns the run's result.

use crate::environment::node_messages::MAX_MESSAGES_IN_FLIGHT;
use crate::environment::{Environment, MAX_STORED_LOG_ENTRIES};
use crate::explore::{Bounds, Exploration, Explorer, Granularity};
use crate::forgetting::Forgetting;
use crate::interleave::Interleaver;
use crate::memory::{MemoryGuard, out_of_memory_message};
use crate::net::payloads::Payloads;
use crate::record::admin_requests::AdminCounts;
use crate::record::periods::Periods;
use crate::record::trace::{Record, TraceRetention};
use crate::replica::{Limitation, Message, Replica, System, Unsupported};
use crate::verdict::kind::SIMULATOR_LIMIT;
use crate::verdict::{RecoveryOutcome, Verdict};
use crate::world::World;
use crate::world::expectations::unmet_termination_expectation;
use crate::world::failures::{ReportableFailures, expects_violation};
use crate::world::liveness::message_storm::{are_most_entries_in_messages, describe_message_storm};
use crate::world::scene::RunObserver;
use crate::world::systems::NodeSystems;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::finding::{Finding, Findings};
use whitewater_check::internal::exercised::{ExercisedChecks, OptionalCheck};
use whitewater_check::internal::window::ForgottenHistory;
use whitewater_check::property::Property;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::internal::Measurements;
use whitewater_scenario::plan::{Expect, Plan};

#[doc(hidden)]
pub use crate::compat::run::*;

/// A run is aborted after `BASE_EVENT_BUDGET` events, plus one event per 2^`LOG2_NANOS_PER_EXTRA_EVENT`
/// nanoseconds of virtual time, or about 16 million per second. For comparison, three nodes at full
/// load over zero-latency links produce 8 million events per second.
const BASE_EVENT_BUDGET: u64 = 10_000_000;
const LOG2_NANOS_PER_EXTRA_EVENT: u32 = 6;

/// No run has more events than this, because steps, messages and queued events are numbered with 32 bits.
const MAX_EVENTS: u64 = 4_000_000_000;

/// The number of events after which a run forgets old history, checks its memory and reports its progress.
const EVENTS_PER_UPKEEP: u64 = 1 << 12;

/// The maximum number of client operations that may await a response at once. Open-loop clients
/// reach the limit if they send faster than the cluster responds.
const MAX_PENDING_CLIENT_OPERATIONS: u32 = 1 << 19;

/// Controls what a run records and when it stops early. Does not otherwise affect simulated behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Whether to run the property checkers. Forced on if a scripted action waits for a named situation,
    /// such as a lost write, because the checkers detect those situations.
    pub checks: bool,
    /// Whether the run keeps its event trace.
    pub keep: TraceRetention,
    /// Whether a protocol invariant violation stops the run. By default only a safety violation does.
    pub stop_early: bool,
    /// Whether to continue the run after any violation, to show the violation's consequences.
    pub goes_on: bool,
    /// Stops the run when this protocol invariant is violated.
    pub until: Option<Property>,
    /// Whether to keep the run's digest (a hash of its events so far) after every step.
    pub ladder: bool,
    /// Whether to record an action log, which describes the run as scenario actions, in
    /// [`Verdict::story`].
    pub story: bool,
    /// Whether to keep the history of client operations and their results.
    pub history: bool,
    /// Whether to run the independent linearizability checker on the history after the run. Can be slow.
    pub judge: bool,
    /// Aborts the run after this many events, or after four billion at the latest.
    pub max_events: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            checks: true,
            keep: TraceRetention::Nothing,
            stop_early: false,
            goes_on: false,
            until: None,
            ladder: false,
            story: false,
            history: false,
            judge: false,
            max_events: MAX_EVENTS,
        }
    }
}

/// Progress counters that a watchdog thread reads to detect a hung run. The watchdog can also cancel
/// the run through the monitor, but cannot otherwise affect it.
#[derive(Debug, Default)]
pub struct RunMonitor {
    runs_started: AtomicU64,
    event_count: AtomicU64,
    cancelled: AtomicBool,
    time: AtomicU64,
    run_for: AtomicU64,
}

impl RunMonitor {
    /// The number of events handled in the current run. If the count stops increasing, a step has hung.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.event_count.load(Ordering::Relaxed)
    }

    /// The number of runs started. A single seed may be run several times.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.runs_started.load(Ordering::Relaxed)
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

    /// The virtual time that the current run has reached, and its `run_for`. Both are 0 between runs and at the start of
    /// one.
    #[doc(hidden)]
    #[must_use]
    pub fn simulated_time(&self) -> (Nanos, Nanos) {
        (self.time.load(Ordering::Relaxed), self.run_for.load(Ordering::Relaxed))
    }

    fn set_simulated_time(&self, time: Nanos, run_for: Nanos) {
        self.time.store(time.min(run_for), Ordering::Relaxed);
        self.run_for.store(run_for, Ordering::Relaxed);
    }

    /// Stores the number of events handled so far, for the watchdog thread to read.
    fn set_event_count(&self, event_count: u64) {
        self.event_count.store(event_count, Ordering::Relaxed);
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

    /// Like [`Runner::run`], but shows each step to an observer, which may stop the run. If the
    /// observer does, the end-of-run results in the verdict, such as expectations, are invalid. The
    /// default implementation ignores the observer.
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

    /// See [`System::limitations`].
    fn limitations(&self) -> &'static [Limitation] {
        &[]
    }

    /// Why the system waives `property`. See [`System::waiver_reason`].
    fn waiver_reason(&self, property: Property) -> Option<&'static str> {
        let _ = property;
        None
    }

    /// Sets the user's waived properties and known failures for later runs. State-space exploration
    /// applies only the waivers. The default implementation ignores both, so every failure is reported.
    fn exempt(&mut self, exemptions: &Exemptions) {
        let _ = exemptions;
    }

    /// The distinct causes of the failures in the last run, including known failures. Empty by default.
    fn causes(&self) -> Vec<Cause> {
        Vec::new()
    }

    /// Which optional checks could run in the last run, because the system supplied the data that they
    /// need. `None`, the default, means unknown.
    #[doc(hidden)]
    fn exercised(&self) -> Option<ExercisedChecks> {
        None
    }

    /// Makes later runs keep an outline: the trace records of faults, elections and commits.
    #[doc(hidden)]
    fn keep_outlines(&mut self) {}

    /// Takes the outline of the last run. Empty by default.
    #[doc(hidden)]
    fn take_outline(&mut self) -> Vec<Record> {
        Vec::new()
    }

    /// Takes the outages and faults of the last run, if it kept a trace or an outline. Empty by default.
    #[doc(hidden)]
    fn take_periods(&mut self) -> Periods {
        Periods::default()
    }

    /// The options to which the system gave another value in the last run, each with that value. Empty by default.
    #[doc(hidden)]
    fn overridden_options(&self) -> Vec<(String, u64)> {
        Vec::new()
    }

    /// Counts of the administrative requests in the last run. All zero by default.
    fn orders(&self) -> AdminCounts {
        AdminCounts::default()
    }

    /// Attaches a watchdog's `monitor`: the runner reports progress to the monitor and stops a run that
    /// is cancelled. The default implementation does neither, so the runner appears hung to a watchdog.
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
    reusable_buffers: Option<(Environment, Payloads<Message<S>>)>,
    monitor: Option<Arc<RunMonitor>>,
    exemptions: Exemptions,
    failure_causes: Vec<Cause>,
    exercised_checks: ExercisedChecks,
    keeps_outlines: bool,
    overridden_options: Vec<(String, u64)>,
}

/// The former name of [`Simulation`].
#[deprecated(note = "use `Simulation`")]
pub type Course<S> = Simulation<S>;

impl<S: System> Simulation<S> {
    /// Creates a runner.
    #[must_use]
    pub fn new() -> Self {
        Self {
            reusable_buffers: None,
            monitor: None,
            exemptions: Exemptions::default(),
            failure_causes: Vec::new(),
            exercised_checks: ExercisedChecks::default(),
            keeps_outlines: false,
            overridden_options: Vec::new(),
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
        let keeps_history =
            settings.history || settings.judge || settings.story || settings.keep == TraceRetention::All;
        if let Some(forgetting) = Forgetting::for_run(&plan).filter(|_| settings.checks && !keeps_history) {
            let attempt = AssertUnwindSafe(|| self.simulate(plan.clone(), settings, None, Some(forgetting)));
            match catch_unwind(attempt) {
                Ok(result) => return result,
                // A check needs something that was forgotten. The run is deterministic, so it can start over.
                Err(payload) if payload.is::<ForgottenHistory>() => {}
                Err(payload) => resume_unwind(payload),
            }
        }
        self.simulate(plan, settings, None, None)
    }

    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        NodeSystems::<S>::configure(plan).err()
    }

    fn watched(
        &mut self,
        plan: Plan,
        settings: &Settings,
        observer: Box<dyn RunObserver>,
    ) -> Result<Verdict, Unsupported> {
        self.simulate(plan, settings, Some(observer), None)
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
            self.exemptions.waived_properties().collect(),
        )?)))
    }

    fn waives(&self) -> &'static [Property] {
        S::waives()
    }

    fn limitations(&self) -> &'static [Limitation] {
        S::limitations()
    }

    fn waiver_reason(&self, property: Property) -> Option<&'static str> {
        S::waiver_reason(property)
    }

    fn exempt(&mut self, exemptions: &Exemptions) {
        self.exemptions.clone_from(exemptions);
    }

    fn causes(&self) -> Vec<Cause> {
        self.failure_causes.clone()
    }

    fn exercised(&self) -> Option<ExercisedChecks> {
        Some(self.exercised_checks)
    }

    fn keep_outlines(&mut self) {
        self.keeps_outlines = true;
    }

    fn take_outline(&mut self) -> Vec<Record> {
        self.reusable_buffers
            .as_mut()
            .map_or_else(Vec::new, |(environment, _)| environment.trace.take_outline())
    }

    fn take_periods(&mut self) -> Periods {
        let Some((environment, _)) = &mut self.reusable_buffers else { return Periods::default() };
        let periods = environment.periods();
        environment.trace.fault_log = None;
        periods
    }

    fn overridden_options(&self) -> Vec<(String, u64)> {
        self.overridden_options.clone()
    }

    fn orders(&self) -> AdminCounts {
        self.reusable_buffers
            .as_ref()
            .map_or_else(AdminCounts::default, |(environment, _)| environment.counters.admin_request_counts)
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
        mut plan: Plan,
        settings: &Settings,
        observer: Option<Box<dyn RunObserver>>,
        forgetting: Option<Forgetting>,
    ) -> Result<Verdict, Unsupported> {
        self.failure_causes.clear();
        // If the scenario expects a violation, report the violation even if it is a known failure.
        let without_known_failures =
            expects_violation(&plan).then(|| self.exemptions.without_known_failures());
        let exemptions = without_known_failures.as_ref().unwrap_or(&self.exemptions);
        let systems = NodeSystems::<S>::configure(&plan)?;
        self.overridden_options = systems.overridden_options(&plan.system);
        correct_drawn_options(&mut plan, &self.overridden_options);
        self.monitor.iter().for_each(|monitor| _ = monitor.runs_started.fetch_add(1, Ordering::Relaxed));
        let needs_coverage_counts = plan.waits_for_coverage_marker();
        let mut world = World::new(systems, plan, self.reusable_buffers.take());
        // A scripted action may wait for a situation that only the checkers detect, so they must then run.
        world.environment.checks_enabled = settings.checks || needs_coverage_counts;
        world.environment.checks.waive(S::waives());
        world.environment.checks.apply_exemptions(exemptions);
        // A reply to a write that is not yet durable is itself a violation and would end the run. Ignore
        // such replies if the scenario expects another violation, which may be a later consequence.
        if expects_violation(&world.plan)
            && !world.plan.expect.contains(&Expect::Violates(Property::AcknowledgedMeansKept))
        {
            world.environment.checks.ignore_replies();
        }
        world.environment.trace.reset(settings.keep);
        if self.keeps_outlines {
            world.environment.trace.keep_outline();
        }
        if world.environment.trace.is_enabled() || observer.is_some() {
            world.environment.metrics.keep_periods();
        }
        let wants_message_contents = observer.as_ref().is_some_and(|observer| observer.wants_contents());
        // Recorded message contents are indexed by trace position, so they need the full trace.
        world
            .environment
            .trace_contents
            .reset(wants_message_contents && settings.keep == TraceRetention::All);
        if let Some(observer) = &observer {
            world.environment.node_log = observer.wants_log().then(Box::default);
            world.environment.breakpoint = observer.breakpoint().unwrap_or(world.environment.breakpoint);
        }
        world.environment.action_log = settings.story.then(Box::default);
        (world.step_digests, world.observer) = (settings.ladder.then(Vec::new), observer);
        // A panic in the system under test is a result of the run, not a reason to abort the campaign.
        let monitor = self.monitor.as_deref();
        let result_or_panic = catch_unwind(AssertUnwindSafe(|| world.run(settings, monitor, forgetting)));
        if let Some(monitor) = monitor {
            monitor.set_simulated_time(0, 0);
        }
        let panic_finding = match result_or_panic {
            // The run ran out of memory while keeping a full trace, and might fit without one. Return an
            // error rather than a failed verdict, so that tracing never changes a run's verdict.
            Ok(Err(reason)) if settings.keep == TraceRetention::All => {
                return Err(Unsupported(format!("the run is too long to record: {reason}")));
            }
            Ok(run_result) => {
                world.livelock_detector.diagnosis =
                    run_result.err().or(world.livelock_detector.diagnosis.take());
                None
            }
            Err(payload) if payload.is::<ForgottenHistory>() => resume_unwind(payload),
            Err(panic_payload) => Some(world.panic_to_violation(panic_payload)),
        };
        let (verdict, causes) = world.build_verdict(panic_finding, settings, exemptions);
        (self.failure_causes, self.exercised_checks) = (causes, world.environment.checks.exercised_checks());
        if verdict.settling == RecoveryOutcome::Settled {
            self.exercised_checks.insert(OptionalCheck::Recovery);
        }
        if verdict.stalled.is_some()
            && let Some(observer) = &mut world.observer
        {
            let stacks =
                world.replicas.iter().map(|replica| replica.as_ref().map_or_else(Vec::new, Replica::stacks));
            observer.stalls(stacks.collect());
        }
        world.notify_observer_of_end();
        let verdict = Verdict { trace: world.environment.trace.finish(), ..verdict };
        self.reusable_buffers = Some((world.environment, world.payloads));
        Ok(verdict)
    }
}

/// Replaces the drawn value of each overridden option with the value in force, which is the one to report.
fn correct_drawn_options(plan: &mut Plan, overridden_options: &[(String, u64)]) {
    for (name, value) in overridden_options {
        let path = format!("system.{}.{name}", plan.system.name);
        if let Some((_, drawn_value)) = plan.drawn.iter_mut().find(|(drawn_path, _)| *drawn_path == path) {
            *drawn_value = value.to_string();
        }
    }
}

/// Returns true if the violations in `findings` should stop the run. `findings` must not be empty.
#[cold]
fn should_stop_on_violations(findings: &Findings, settings: &Settings) -> bool {
    let is_violated = |property| {
        findings.invariant_violations().iter().any(|violation| violation.finding.property == property)
    };
    let has_stopping_violation = findings.safety_violation().is_some() || settings.stop_early;
    !settings.goes_on && (has_stopping_violation || settings.until.is_some_and(is_violated))
}

impl<S: System> World<S> {
    /// Runs the event loop until the run ends. Returns an error with a description if memory runs out.
    fn run(
        &mut self,
        settings: &Settings,
        monitor: Option<&RunMonitor>,
        mut forgetting: Option<Forgetting>,
    ) -> Result<(), String> {
        let mut memory_guard = MemoryGuard::new(self.observer.as_deref());
        let (mut event_limit, mut next_upkeep) = (0, EVENTS_PER_UPKEEP);
        self.start();
        while !self.should_end_run(settings, &mut event_limit) && self.handle_next_event() {
            if self.environment.counters.event_count >= next_upkeep {
                next_upkeep = self.environment.counters.event_count + EVENTS_PER_UPKEEP;
                // The results of the recovery phase depend on which operations were invoked in it.
                if let Some(forgetting) = forgetting.as_mut().filter(|_| self.recovery.is_none()) {
                    forgetting.forget_old_history(&mut self.environment);
                }
                if !memory_guard.has_memory_to_grow(&self.environment) {
                    return Err(out_of_memory_message(&self.environment));
                }
                if let Some(monitor) = monitor {
                    monitor.set_simulated_time(self.environment.now, self.plan.run_for);
                }
            }
            if let Some(monitor) = monitor {
                monitor.set_event_count(self.environment.counters.event_count);
                if monitor.is_cancelled() {
                    return Ok(());
                }
            }
        }
        // The full-state checks are slow. Skip them if the run ended early or has violated safety.
        if (self.recovery.is_some() || self.has_fault_phase_ended)
            && self.environment.checks.findings().safety_violation().is_none()
        {
            self.run_full_state_checks();
        }
        Ok(())
    }

    /// `event_limit` caches [`Self::event_limit`], which never falls.
    fn should_end_run(&mut self, settings: &Settings, event_limit: &mut u64) -> bool {
        let event_count = self.environment.counters.event_count;
        let findings = self.environment.checks.findings();
        !findings.is_empty() && should_stop_on_violations(findings, settings)
            || self.stop_requested
            || event_count >= *event_limit && {
                *event_limit = self.event_limit(settings);
                event_count >= *event_limit
            }
            || self.holds_too_much()
            || self.environment.step_count >= self.livelock_detector.next_check_step && self.detect_livelock()
            || self.environment.step_count >= self.storm_detector.next_check_step
                && self.storm_detector.check(&self.environment)
            || self.is_finished()
    }

    /// Returns true if the run holds too many messages, entries or requests. Without limits, a system that answers
    /// each message with two more would exhaust memory long before the run's virtual time is over.
    fn holds_too_much(&self) -> bool {
        let environment = &self.environment;
        environment.messages.used_slot_count() > MAX_MESSAGES_IN_FLIGHT
            // The first count is an upper bound of the second, and cheaper.
            || environment.stored_entry_count > MAX_STORED_LOG_ENTRIES
                && environment.uncompacted_entry_count() > MAX_STORED_LOG_ENTRIES
            || environment.clients.pending_operation_count() > MAX_PENDING_CLIENT_OPERATIONS
    }

    /// The number of events that the run may have handled by now. The limit grows with virtual time.
    fn event_limit(&self, settings: &Settings) -> u64 {
        let budget = BASE_EVENT_BUDGET + (self.environment.now >> LOG2_NANOS_PER_EXTRA_EVENT);
        budget.min(settings.max_events).min(MAX_EVENTS)
    }

    /// Describes the first limit that the run has exceeded, if any, as a storm or as a limit of the simulator.
    fn describe_resource_limit(&self, settings: &Settings) -> Option<String> {
        let Environment { counters, messages, clients, now, .. } = &self.environment;
        let (event_count, millis) = (counters.event_count, now / 1_000_000);
        let storm = |description: String| describe_message_storm(&self.environment, &description);
        Some(if event_count >= settings.max_events.min(MAX_EVENTS) {
            format!(
                "{SIMULATOR_LIMIT}: {event_count} events, after {millis} ms of virtual time; shorten `run_for` or \
                 reduce the load"
            )
        } else if event_count >= self.event_limit(settings) {
            let description = format!("{event_count} events within {millis} ms");
            // Either timers or messages can exhaust the event budget. A high message sequence number
            // on some link shows that messages did.
            let storm_messages_per_link = event_count / u64::from(self.plan.nodes).pow(2) / 2;
            let is_storm =
                messages.used_values().any(|message| u64::from(message.sequence) > storm_messages_per_link);
            if is_storm { storm(description) } else { description }
        } else if !self.holds_too_much() {
            return None;
        } else if clients.pending_operation_count() > MAX_PENDING_CLIENT_OPERATIONS {
            format!(
                "{SIMULATOR_LIMIT}: more than {MAX_PENDING_CLIENT_OPERATIONS} client operations are pending; \
                 reduce the load"
            )
        } else if messages.used_slot_count() > MAX_MESSAGES_IN_FLIGHT {
            storm(format!("more than {MAX_MESSAGES_IN_FLIGHT} messages in flight"))
        } else {
            let description = format!("more than {MAX_STORED_LOG_ENTRIES} entries in logs and messages");
            if are_most_entries_in_messages(&self.environment) {
                storm(description)
            } else {
                format!(
                    "{SIMULATOR_LIMIT}: {description}; let the nodes take snapshots, or shorten `run_for`"
                )
            }
        })
    }

    /// Describes why the run was ended early, if it was.
    fn describe_exceeded_limit(&self, settings: &Settings) -> Option<String> {
        self.livelock_detector
            .diagnosis
            .clone()
            .or_else(|| self.describe_resource_limit(settings))
            .or_else(|| self.storm_detector.diagnosis(&self.environment))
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

    fn build_verdict(
        &mut self,
        panic_finding: Option<Finding>,
        settings: &Settings,
        exemptions: &Exemptions,
    ) -> (Verdict, Vec<Cause>) {
        self.stop_livelock_tracing();
        self.restore_admin_counts();
        panic_finding.iter().for_each(|finding| self.environment.checks.report(finding.clone()));
        // After a Log Order violation, the checks made during the run cannot decide whether the history is
        // linearizable. If the user has waived that violation or listed it as known, only the exhaustive
        // search can still fail the run.
        let checks = &self.environment.checks;
        let is_history_undecided =
            checks.is_history_undecided() && checks.findings().violation_of(Property::LogOrder).is_none();
        let needs_linearizability_search =
            (settings.judge || is_history_undecided) && !exemptions.waives(Property::Linearizability);
        let linearizability_result =
            if needs_linearizability_search { self.check_linearizability() } else { None };
        let exceeded_limit = self.describe_exceeded_limit(settings);
        self.environment.stop_measuring();
        let measures = self.environment.metrics.results(&self.plan);
        let ReportableFailures { violation, liveness_violation: stalled, mut expectations, causes } = self
            .collect_failures(
                panic_finding,
                exceeded_limit.is_none(),
                &Measurements::of_run(&measures),
                exemptions,
            );
        // Report an inconclusive linearizability search only if the run has not failed otherwise, and
        // the search was not caused by a Log Order violation that is a known failure.
        let has_log_order_violation = causes.iter().any(|cause| cause.property() == Property::LogOrder);
        let has_failed = has_log_order_violation
            || exceeded_limit.is_some()
            || expectations.iter().any(|expectation| !expectation.held && !expectation.over_seeds);
        expectations.extend(linearizability_result.filter(|result| result.held || !has_failed));
        expectations.extend(exceeded_limit.map(unmet_termination_expectation));
        let environment = &self.environment;
        let findings = environment.checks.findings();
        let is_property_unchecked = |property: &Property| {
            let needs_observation = !matches!(property, Property::Progress | Property::Panicked);
            needs_observation && !environment.checks.was_checked(*property)
        };
        let verdict = Verdict {
            scenario: self.plan.name.clone(),
            seed: self.plan.seed,
            system: self.systems.for_node(NodeId(0)).title().unwrap_or_else(|| self.plan.system.name.clone()),
            bug: self.plan.system.bug.clone(),
            nodes: self.plan.nodes,
            steps: environment.step_count,
            events: environment.counters.event_count,
            time: environment.now,
            digest: environment.digest.value(),
            ladder: self.step_digests.take().unwrap_or_default(),
            faults: environment.counters.fault_count,
            families: environment.counters.faults_by_kind,
            commits: environment.counters.commits,
            violation,
            early: findings.invariant_violations().to_vec(),
            expected: expectations,
            not_observed: Property::ALL.into_iter().filter(is_property_unchecked).collect(),
            markers: *environment.checks.markers(),
            measures,
            settling: self.recovery_outcome(),
            stalled,
            history: settings.history.then(|| environment.checks.history().clone()),
            drawn: std::mem::take(&mut self.plan.drawn),
            story: self.environment.action_log.take(),
            trace: Vec::new(),
        };
        (verdict, causes)
    }
}
