//! Limits what a long run records to a part of it, so that the memory for explaining it does not grow with its length.

use crate::record::trace::TraceRetention;
use crate::replica::System;
use crate::run::begin_recording;
use crate::world::World;
use crate::world::scene::RunObserver;
use whitewater_check::types::Nanos;

/// The part of a run that its trace and its observer cover. A run with an observer ends with the window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceWindow {
    /// The window opens at this step or at `first_time`, whichever comes first.
    pub first_step: u32,
    /// See `first_step`.
    pub first_time: Nanos,
    /// The time of what the window is to show.
    pub focus: Nanos,
    /// The window closes this many steps after the run has passed `focus`.
    pub steps_after_focus: u32,
    /// The window closes after this time at the latest.
    pub last_time: Nanos,
    /// Whether the run may forget old history outside the window. A run with an observer then unwinds with
    /// `ForgottenHistory` if it needs that history, because only the caller can make a new observer.
    pub forgets: bool,
}

enum Stage {
    Before(Option<Box<dyn RunObserver>>),
    Open { last_step: Option<u32> },
    After,
}

/// Opens and closes the window of one run.
pub(super) struct WindowKeeper {
    window: TraceWindow,
    stage: Stage,
}

impl WindowKeeper {
    pub(super) fn new(window: TraceWindow, observer: Option<Box<dyn RunObserver>>) -> Self {
        Self { window, stage: Stage::Before(observer) }
    }

    pub(super) fn is_open(&self) -> bool {
        matches!(self.stage, Stage::Open { .. })
    }

    /// Call it before the run starts, and after each event.
    #[inline(never)]
    pub(super) fn update<S: System>(&mut self, world: &mut World<S>) {
        let (step, now) = (world.environment.step_count, world.environment.now);
        match &mut self.stage {
            Stage::Before(observer) => {
                let is_due = step >= self.window.first_step || now >= self.window.first_time;
                // The livelock monitor borrows the trace for a few steps, and then clears it.
                if is_due && !world.environment.trace.keeps_records() {
                    world.environment.trace.keep_records_from_now();
                    begin_recording(world, TraceRetention::All, observer.take());
                    // Before the first step, there is no state to show.
                    if step > 0 {
                        world.notify_observer();
                    }
                    self.stage = Stage::Open { last_step: None };
                }
            }
            Stage::Open { last_step }
                if last_step.is_some_and(|last| step >= last) || now > self.window.last_time =>
            {
                world.environment.trace.keep_no_more_records();
                world.stop_requested |= world.observer.is_some();
                self.stage = Stage::After;
            }
            Stage::Open { last_step: last_step @ None } if now > self.window.focus => {
                *last_step = Some(step.saturating_add(self.window.steps_after_focus));
            }
            Stage::Open { .. } | Stage::After => {}
        }
    }
}
