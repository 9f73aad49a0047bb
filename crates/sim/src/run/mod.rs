//! Runs a plan (a scenario resolved for one seed) on a system and returns the run's result.

mod driver;
mod limits;
mod outcome;
mod repeats;
pub(crate) mod window;

use crate::environment::Environment;
use crate::explore::{Bounds, Exploration, Explorer, Granularity};
use crate::forgetting::Forgetting;
use crate::interleave::Interleaver;
use crate::memory::out_of_memory_message;
use crate::net::payloads::Payloads;
use crate::record::periods::Periods;
use crate::record::trace::TraceRetention;
use crate::recovery::CheckVariant;
use crate::recovery::diagnosis::RecoveryReport;
use crate::replica::{Ability, DrawnOption, Limitation, Message, System, Unsupported};
use crate::run::driver::{Driver, OutOfMemory};
use crate::run::outcome::{Ending, build_verdict};
use crate::run::repeats::OpenQuestions;
use crate::run::window::{TraceWindow, WindowKeeper};
use crate::verdict::{EarlyEnd, RunDetails};
use crate::verdict::{RecoveryOutcome, Verdict};
use crate::world::World;
use crate::world::failures::expects_violation;
use crate::world::scene::RunObserver;
use crate::world::systems::NodeSystems;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use whitewater_check::departures::Departures;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::exercised::OptionalCheck;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_check::window::ForgottenHistory;
use whitewater_scenario::ladder::LIMITED_STEPS;
use whitewater_scenario::plan::{Claim, Plan};

/// No run has more events than this, because steps, messages and queued events are numbered with 32 bits.
const MAX_EVENTS: u64 = 4_000_000_000;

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
    /// [`Verdict::action_log`].
    pub action_log: bool,
    /// Whether to keep the faults, elections and commits in [`Verdict::details`].
    pub outline: bool,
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
            action_log: false,
            outline: false,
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
    #[inline]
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
    #[inline]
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

    /// Returns true if the system accepts `plan`, and then declares this ability. Not part of the stable API.
    #[doc(hidden)]
    fn declares(&self, _plan: &Plan, _ability: Ability) -> bool {
        false
    }

    /// See [`System::drawn_options`].
    fn drawn_options(&self) -> &'static [DrawnOption] {
        &[]
    }

    /// See [`System::untested`].
    fn untested(&self) -> Vec<&'static str> {
        Vec::new()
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

    /// Limits the trace and the observer of the next run to a window. By default, the whole run is recorded anyway.
    #[doc(hidden)]
    fn record_only(&mut self, _window: TraceWindow) {}

    /// Makes later runs keep the digests of only their first [`LIMITED_STEPS`] steps.
    #[doc(hidden)]
    fn limit_ladders(&mut self) {}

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
    max_ladder_len: usize,
    next_window: Option<TraceWindow>,
    open_questions: OpenQuestions,
}

impl<S: System> Simulation<S> {
    /// Creates a runner.
    #[must_use]
    pub fn new() -> Self {
        Self {
            reusable_buffers: None,
            monitor: None,
            exemptions: Exemptions::default(),
            max_ladder_len: usize::MAX,
            next_window: None,
            open_questions: OpenQuestions::default(),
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
        self.run_with_repeats(plan, settings, None)
    }

    fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
        NodeSystems::<S>::configure(plan).err()
    }

    fn declares(&self, plan: &Plan, ability: Ability) -> bool {
        NodeSystems::<S>::configure(plan).is_ok_and(|systems| systems.nodes_with(ability) != 0)
    }

    fn watched(
        &mut self,
        plan: Plan,
        settings: &Settings,
        observer: Box<dyn RunObserver>,
    ) -> Result<Verdict, Unsupported> {
        self.run_with_repeats(plan, settings, Some(observer))
    }

    fn explorer(
        &self,
        plan: &Plan,
        bounds: Bounds,
        granularity: Granularity,
    ) -> Result<Option<Box<dyn Explorer + '_>>, Unsupported> {
        if plan.has_two_releases() {
            return Err(Unsupported(
                "a search covers one release; remove `old_nodes` and `upgrade`".to_owned(),
            ));
        }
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

    fn drawn_options(&self) -> &'static [DrawnOption] {
        S::drawn_options()
    }

    fn untested(&self) -> Vec<&'static str> {
        S::untested()
    }

    fn waiver_reason(&self, property: Property) -> Option<&'static str> {
        S::waiver_reason(property)
    }

    fn exempt(&mut self, exemptions: &Exemptions) {
        self.exemptions.clone_from(exemptions);
    }

    fn record_only(&mut self, window: TraceWindow) {
        self.next_window = Some(window);
    }

    fn limit_ladders(&mut self) {
        self.max_ladder_len = LIMITED_STEPS;
    }

    fn show(&mut self, monitor: Arc<RunMonitor>) {
        self.monitor = Some(monitor);
    }

    fn interleaver(&self) -> Option<&'static dyn Interleaver> {
        S::interleaver()
    }
}

impl<S: System> Simulation<S> {
    fn run_once(
        &mut self,
        plan: Plan,
        settings: &Settings,
        observer: Option<Box<dyn RunObserver>>,
        window: Option<TraceWindow>,
        variant: CheckVariant,
    ) -> Result<Verdict, Unsupported> {
        if observer.is_some() {
            let forgetting = window.and_then(|_| forgetting_for(&plan, settings, window));
            return self.simulate(plan, settings, observer, window, forgetting, variant);
        }
        if let Some(forgetting) = forgetting_for(&plan, settings, window) {
            let attempt = AssertUnwindSafe(|| {
                self.simulate(plan.clone(), settings, None, window, Some(forgetting), variant)
            });
            match catch_unwind(attempt) {
                Ok(result) => return result,
                // A check needs something that was forgotten. The run is deterministic, so it can start over.
                Err(payload) if payload.is::<ForgottenHistory>() => {}
                Err(payload) => resume_unwind(payload),
            }
        }
        self.simulate(plan, settings, None, window, None, variant)
    }

    fn simulate(
        &mut self,
        mut plan: Plan,
        settings: &Settings,
        observer: Option<Box<dyn RunObserver>>,
        window: Option<TraceWindow>,
        forgetting: Option<Forgetting>,
        variant: CheckVariant,
    ) -> Result<Verdict, Unsupported> {
        // If the scenario expects a violation, report the violation even if it is a known failure.
        let without_known_failures =
            expects_violation(&plan).then(|| self.exemptions.without_known_failures());
        let exemptions = without_known_failures.as_ref().unwrap_or(&self.exemptions);
        let systems = NodeSystems::<S>::configure(&plan)?;
        let overridden_options = systems.overridden_options(&plan.system);
        correct_drawn_options(&mut plan, &overridden_options);
        self.monitor.iter().for_each(|monitor| _ = monitor.runs_started.fetch_add(1, Ordering::Relaxed));
        // A scripted action may wait for a situation that only the checkers detect, so they must then run.
        let needs_coverage_counts = plan.waits_for_coverage_marker();
        let mut world = World::new(systems, plan, self.reusable_buffers.take());
        set_up_checks(&mut world, settings.checks || needs_coverage_counts, exemptions);
        let window = self.prepare_recording(&mut world, settings, observer, window);
        let mut driver = Driver::new(window, variant, exemptions.saved_stall().cloned());
        // A panic in the system under test is a result of the run, not a reason to abort the campaign.
        let monitor = self.monitor.as_deref();
        let result_or_panic =
            catch_unwind(AssertUnwindSafe(|| driver.run(&mut world, settings, monitor, forgetting)));
        if let Some(monitor) = monitor {
            monitor.set_simulated_time(0, 0);
        }
        let ending = match result_or_panic {
            // The run ran out of memory while keeping a full trace, and might fit without one. Return an
            // error rather than a failed verdict, so that tracing never changes a run's verdict.
            Ok(Err(OutOfMemory)) if settings.keep == TraceRetention::All => {
                let reason =
                    EarlyEnd::OutOfMemory.result(&out_of_memory_message(&world.environment)).measured;
                return Err(Unsupported(format!("the run is too long to record: {reason}")));
            }
            Ok(Err(OutOfMemory)) => Ending::OutOfMemory,
            Ok(Ok(())) => Ending::Stopped,
            Err(payload) if payload.is::<ForgottenHistory>() => resume_unwind(payload),
            Err(panic_payload) => Ending::Panicked(world.panic_to_violation(panic_payload)),
        };
        self.open_questions = OpenQuestions {
            expectations: world.unsettled_expectations(),
            control: driver.recovery.as_ref().and_then(|recovery| recovery.needed_control()),
        };
        let excuse = driver.recovery.as_ref().and_then(|recovery| recovery.excuse.clone());
        let recovery =
            driver.recovery.map_or(RecoveryReport::NOT_REACHED, |recovery| recovery.report(&world.view()));
        let mut verdict = build_verdict(&mut world, &ending, &recovery, settings, exemptions);
        let mut exercised_checks = world.environment.checks.exercised_checks();
        if verdict.settling == RecoveryOutcome::Settled {
            exercised_checks.insert(OptionalCheck::Recovery);
        }
        world.notify_observer_of_end(verdict.stalled.is_some());
        verdict.trace = world.environment.trace.finish();
        verdict.details = RunDetails {
            causes: verdict.details.causes,
            exercised_checks: Some(exercised_checks),
            departures: Departures::from(world.environment.checks.findings()),
            uncaught_errors: world.environment.counters.uncaught_errors.take(),
            admin_counts: world.environment.counters.admin_request_counts,
            outline: world.environment.trace.take_outline(),
            periods: if settings.outline {
                world.environment.periods()
            } else {
                Periods {
                    actions: std::mem::take(&mut world.environment.action_reports),
                    ..Periods::default()
                }
            },
            overridden_options,
            first_miss: world.expectation_watcher.first_miss(),
            excuse,
            releases: world.systems.releases.take(),
            useless_leader: recovery.stall.and_then(|stall| stall.useless_leader),
        };
        self.reusable_buffers = Some((world.environment, world.payloads));
        Ok(verdict)
    }

    fn prepare_recording(
        &self,
        world: &mut World<S>,
        settings: &Settings,
        observer: Option<Box<dyn RunObserver>>,
        window: Option<TraceWindow>,
    ) -> Option<WindowKeeper> {
        world.environment.trace.reset(if window.is_some() { TraceRetention::Nothing } else { settings.keep });
        if settings.outline || window.is_some() {
            world.environment.trace.keep_outline();
        }
        if world.environment.trace.is_enabled() || observer.is_some() {
            world.environment.metrics.keep_periods();
        }
        world.environment.action_log = settings.action_log.then(Box::default);
        world.step_digests = settings.ladder.then(|| (Vec::new(), self.max_ladder_len));
        let Some(window) = window else {
            begin_recording(world, settings.keep, observer);
            return None;
        };
        world.environment.trace_contents.reset(false);
        Some(WindowKeeper::new(window, observer))
    }
}

fn set_up_checks<S: System>(world: &mut World<S>, is_enabled: bool, exemptions: &Exemptions) {
    world.environment.checks_enabled = is_enabled;
    world.environment.checks.waive(S::waives());
    world.environment.checks.apply_exemptions(exemptions);
    // A reply to a write that is not yet durable is itself a violation and would end the run. Ignore
    // such replies if the scenario expects another violation, which may be a later consequence.
    if expects_violation(&world.plan)
        && !world.plan.expect.contains(&Claim::Violates(Property::AcknowledgedMeansKept))
    {
        world.environment.checks.ignore_replies();
    }
}

/// Attaches the observer, and keeps what it asks for from now on.
fn begin_recording<S: System>(
    world: &mut World<S>,
    keep: TraceRetention,
    observer: Option<Box<dyn RunObserver>>,
) {
    let wants_message_contents = observer.as_ref().is_some_and(|observer| observer.wants_contents());
    // Recorded message contents are indexed by trace position, so they need the trace.
    world.environment.trace_contents.reset(wants_message_contents && keep == TraceRetention::All);
    if let Some(observer) = &observer {
        world.environment.node_log = observer.wants_log().then(Box::default);
        world.environment.breakpoint = observer.breakpoint().unwrap_or(world.environment.breakpoint);
    }
    world.observer = observer;
}

/// `None` if the run has no use for forgetting, or its caller wants what it would forget.
fn forgetting_for(plan: &Plan, settings: &Settings, window: Option<TraceWindow>) -> Option<Forgetting> {
    let records_everything = settings.history || settings.keep == TraceRetention::All;
    let keeps_history =
        settings.judge || settings.action_log || window.map_or(records_everything, |window| !window.forgets);
    Forgetting::for_run(plan).filter(|_| settings.checks && !keeps_history)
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
