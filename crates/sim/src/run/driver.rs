//! The event loop. It drives the cluster through the fault phase, and then lets the recovery check act on it.

use crate::forgetting::Forgetting;
use crate::memory::MemoryGuard;
use crate::monitors::lag::Suspects;
use crate::record::trace::RecordKind;
use crate::recovery::{CheckVariant, Recovery};
use crate::replica::System;
use crate::run::limits::{event_limit, holds_too_much};
use crate::run::window::WindowKeeper;
use crate::run::{RunMonitor, Settings};
use crate::world::faults::lifetime;
use crate::world::{DriverEvent, World};
use whitewater_check::finding::{Finding, Findings};

/// The number of events after which a run forgets old history, checks its memory and reports its progress.
const EVENTS_PER_UPKEEP: u64 = 1 << 12;

/// A run had to end because it would have needed more memory than there is.
pub(super) struct OutOfMemory;

/// The state of a run above the cluster.
#[derive(Default)]
pub(super) struct Driver {
    has_fault_phase_ended: bool,
    check_variant: CheckVariant,
    saved_stall: Option<Finding>,
    /// `None` during the fault phase, and in a scenario without a recovery check.
    pub(super) recovery: Option<Recovery>,
    /// The last result of [`event_limit`], which never falls.
    event_limit: u64,
    /// `None` if the whole run is recorded, or nothing.
    window: Option<WindowKeeper>,
}

impl Driver {
    pub(super) fn new(
        window: Option<WindowKeeper>,
        check_variant: CheckVariant,
        saved_stall: Option<Finding>,
    ) -> Self {
        Self { window, check_variant, saved_stall, ..Self::default() }
    }

    pub(super) fn run<S: System>(
        &mut self,
        world: &mut World<S>,
        settings: &Settings,
        monitor: Option<&RunMonitor>,
        mut forgetting: Option<Forgetting>,
    ) -> Result<(), OutOfMemory> {
        let mut memory_guard = MemoryGuard::new(world.observer.as_deref());
        let mut next_upkeep = EVENTS_PER_UPKEEP;
        if let Some(window) = &mut self.window {
            window.update(world);
        }
        world.start();
        while !self.must_abort(world, settings)
            && !self.is_finished(world)
            && let Some(event) = world.next_event()
        {
            if let Some(event) = world.dispatch(event) {
                self.handle(world, event);
            }
            if world.timeline.has_waiting_delivery {
                world.poll_deliveries();
            }
            if cfg!(debug_assertions) && std::mem::take(&mut world.faults.has_changed) {
                lifetime::assert_flags_agree(world);
            }
            if let Some(window) = &mut self.window {
                window.update(world);
            }
            let environment = &mut world.environment;
            if environment.counters.event_count >= next_upkeep {
                next_upkeep = environment.counters.event_count + EVENTS_PER_UPKEEP;
                // The results of the recovery phase depend on which operations were invoked in it, and an explanation
                // describes those of its window.
                let may_forget =
                    self.recovery.is_none() && !self.window.as_ref().is_some_and(WindowKeeper::is_open);
                if let Some(forgetting) = forgetting.as_mut().filter(|_| may_forget) {
                    forgetting.forget_old_history(environment);
                }
                if !memory_guard.has_memory_to_grow(environment) {
                    return Err(OutOfMemory);
                }
                if let Some(monitor) = monitor {
                    monitor.set_simulated_time(environment.now, world.plan.run_for);
                }
            }
            if let Some(monitor) = monitor {
                monitor.set_event_count(environment.counters.event_count);
                if monitor.is_cancelled() {
                    return Ok(());
                }
            }
        }
        // The full-state checks are slow. Skip them if the run ended early or has violated safety.
        if self.has_fault_phase_ended && world.environment.checks.findings().safety_violation().is_none() {
            world.run_full_state_checks();
            for node in world.nodes() {
                world.check_unfinished_step(node);
                world.environment.check_final_disk(node);
            }
        }
        Ok(())
    }

    #[inline(never)]
    fn handle<S: System>(&mut self, world: &mut World<S>, event: DriverEvent) {
        match (event, &mut self.recovery) {
            (DriverEvent::Timer, None) => {
                self.has_fault_phase_ended = true;
                world.end_fault_phase();
                if world.plan.settles {
                    world.begin_recovery_phase();
                    let stalled_since = world.monitors.capacity.stalled_since;
                    let suspects = Suspects { stalled_since, ..world.monitors.lag.suspects };
                    let recovery = Recovery::new(self.check_variant, self.saved_stall.take());
                    self.recovery.insert(recovery).begin(world, suspects);
                }
            }
            (DriverEvent::Timer, Some(recovery)) => recovery.on_timer(world),
            (DriverEvent::Request(request), recovery) => {
                let recovery =
                    recovery.as_mut().expect("until the faults end, the cluster delivers requests");
                if recovery.admit_recovery_request(&world.view(), request) {
                    world.deliver_request(request);
                } else {
                    world.environment.trace_client_event(
                        RecordKind::RequestLost,
                        request.to,
                        request.command,
                    );
                }
            }
            (DriverEvent::CapacitySample, recovery) => {
                let sample = world.sample_capacity();
                if let Some(recovery) = recovery {
                    recovery.poll_capacity_check(world, sample);
                }
                world.monitors.capacity.schedule_sample(&mut world.environment);
            }
        }
    }

    #[inline(always)]
    fn must_abort<S: System>(&mut self, world: &mut World<S>, settings: &Settings) -> bool {
        let World { environment, monitors, .. } = world;
        let event_count = environment.counters.event_count;
        let findings = environment.checks.findings();
        !findings.is_empty() && should_stop_on_violations(findings, settings)
            || world.stop_requested
            || event_count >= self.event_limit && {
                self.event_limit = event_limit(environment, settings);
                event_count >= self.event_limit
            }
            || holds_too_much(environment)
            || environment.step_count >= monitors.livelock.next_check_step
                && monitors.livelock.check(environment)
            || environment.step_count >= monitors.storm.next_check_step && monitors.storm.check(environment)
    }

    #[inline(always)]
    fn is_finished<S: System>(&mut self, world: &mut World<S>) -> bool {
        if !self.has_fault_phase_ended {
            return false;
        }
        let Some(recovery) = &mut self.recovery else { return true };
        if !recovery.has_ended() && recovery.take_change(&mut world.environment) {
            recovery.advance_stage(world);
        }
        recovery.has_ended()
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
