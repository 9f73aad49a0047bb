//! Makes a failure small: fewer steps, smaller entries, the weakest model and the smallest loss.
//!
//! Removing a step renumbers the file operations, so each attempt searches the last steps for a crash with the
//! same symptom and error.

use crate::disk::Model;
use crate::disk::crash_point::CrashPoint;
use crate::engine::effort::Effort;
use crate::engine::explore::{CrashState, Explorer, Stop};
use crate::engine::failure::Failure;
use crate::engine::host::{Aborted, ErrorKind, Host};
use crate::engine::recovery::Recovery;
use crate::engine::script::{Scenario, Script, Step};
use crate::engine::session::Crash;
use crate::engine::simplify::simplifications;

/// The budget for one failure, in recoveries. It is not a time, so that the result is the same everywhere.
const MAX_WORK: u64 = 2_500;
const MAX_WORK_FOR_LONG_SCRIPT: u64 = 6_000;

/// The max number of lost changes that are tried one by one.
const MAX_RESTORED_CHANGES: usize = 64;

/// The number of new processes in which a failure must pass to count as not reproducible.
const CONFIRMATION_ATTEMPTS: usize = 3;

pub(super) const SEARCH: Effort = Effort {
    losses: 6,
    restarts: 16,
    faults: 10,
    flips: 120,
    last_steps: Some(2),
    is_script_cut: false,
    ..Effort::THOROUGH
};

/// Returns true if a new process of the store also fails on the failure's folder.
///
/// # Errors
///
/// If the store cannot run.
pub fn is_reproducible(host: &mut dyn Host, failure: &Failure) -> Result<bool, Aborted> {
    // The first has no crashed folder, and a hang would cost another timeout.
    if failure.violation.symptom.needs_no_folder() || failure.error_kind() == Some(ErrorKind::Hang) {
        return Ok(true);
    }
    for _ in 0..CONFIRMATION_ATTEMPTS {
        host.restart();
        let recovery = Recovery::run(host, &failure.image, &failure.expectation, failure.follow_up)?;
        if recovery.judge(&failure.expectation, host.declarations()).is_err() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Shrinks a failure to one that `is_acceptable` accepts.
///
/// # Errors
///
/// If the store cannot run, or the search is interrupted.
pub fn shrink(
    host: &mut dyn Host,
    failure: &Failure,
    is_acceptable: &dyn Fn(&Failure) -> bool,
) -> Result<Failure, Aborted> {
    let signature = failure.violation.signature();
    let goal = |other: &Failure| {
        other.violation.signature() == signature
            && other.is_warning() == failure.is_warning()
            && is_acceptable(other)
    };
    let mut explorer = Explorer::new(host, failure.script.clone(), SEARCH);
    explorer.goal = Some(&goal);
    let max_work = if failure.script.is_long() { MAX_WORK_FOR_LONG_SCRIPT } else { MAX_WORK };
    let mut shrinker = Shrinker { explorer, max_work, best: failure.clone() };
    // Every attempt that still hangs would cost a timeout. Files pile up only with all of the snapshots.
    if failure.error_kind() != Some(ErrorKind::Hang) && failure.script.scenario != Scenario::Cleanup {
        shrinker.run()?;
    }
    Ok(shrinker.best)
}

/// The steps before or after the first of two crashes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    First,
    Later,
}

fn steps_of(script: &mut Script, phase: Phase) -> &mut Vec<Step> {
    if phase == Phase::First { &mut script.steps } else { &mut script.later_steps }
}

struct Shrinker<'a> {
    explorer: Explorer<'a>,
    best: Failure,
    max_work: u64,
}

impl Shrinker<'_> {
    fn run(&mut self) -> Result<(), Aborted> {
        self.remove_binary_data()?;
        self.remove_restart()?;
        // The later steps come first, because they are cheap to try from the same crashed folder.
        for phase in [Phase::Later, Phase::First] {
            self.remove_steps(phase)?;
            self.simplify_steps(phase)?;
            self.remove_steps(phase)?;
        }
        self.remove_restart()?;
        self.remove_binary_data()?;
        // The short script may have crash states of a weaker model than the sample of the long one had.
        self.explorer.effort = Effort { last_steps: None, losses: Effort::THOROUGH.losses, ..SEARCH };
        if self.best.flip.is_none() && !self.best.script.is_long() {
            self.attempt(self.best.script.clone(), Phase::Later)?;
        }
        self.reduce_loss()
    }

    fn has_budget(&self) -> bool {
        self.explorer.work < self.max_work
    }

    /// Keeps a script if it still fails. It differs from the best one only in `phase`.
    fn attempt(&mut self, script: Script, phase: Phase) -> Result<bool, Aborted> {
        self.explorer.begin(script, self.best.model());
        // A failure that needs no fault must not turn into one that does, so no crash is tried.
        if self.best.needs_no_fault() {
            self.explorer.effort.last_steps = Some(0);
        }
        let result = match self.best.session.restart.clone().filter(|_| phase == Phase::Later) {
            Some(restart) => self.explorer.run_after(restart),
            None => self.explorer.run(),
        };
        self.keep_result(result)
    }

    fn keep_result(&mut self, result: Result<(), Stop>) -> Result<bool, Aborted> {
        if let Err(Stop::Aborted(reason)) = result {
            return Err(Aborted(reason));
        }
        let failure = self.explorer.failures.pop_first();
        Ok(failure.map(|(_, failure)| self.best = failure).is_some())
    }

    fn remove_binary_data(&mut self) -> Result<(), Aborted> {
        if self.best.script.binary {
            self.attempt(Script { binary: false, ..self.best.script.clone() }, Phase::First)?;
        }
        Ok(())
    }

    fn remove_restart(&mut self) -> Result<(), Aborted> {
        let Script { scenario, steps, restarts, later_steps, .. } = self.best.script.clone();
        if restarts {
            let scenario = if scenario == Scenario::SecondCrash { Scenario::Crash } else { scenario };
            let steps = [steps, later_steps].concat();
            self.attempt(
                Script { scenario, steps, restarts: false, later_steps: Vec::new(), ..self.best.script },
                Phase::First,
            )?;
        }
        Ok(())
    }

    fn remove_steps(&mut self, phase: Phase) -> Result<(), Aborted> {
        let mut chunk_len = steps_of(&mut self.best.script, phase).len().div_ceil(2);
        while chunk_len > 0 {
            let mut start = 0;
            while start < steps_of(&mut self.best.script, phase).len() && self.has_budget() {
                let mut script = self.best.script.clone();
                let steps = steps_of(&mut script, phase);
                steps.drain(start..steps.len().min(start + chunk_len));
                if !self.attempt(script, phase)? {
                    start += chunk_len;
                }
            }
            chunk_len /= 2;
        }
        Ok(())
    }

    fn simplify_steps(&mut self, phase: Phase) -> Result<(), Aborted> {
        let mut position = 0;
        'steps: while let Some(step) = steps_of(&mut self.best.script, phase).get(position).cloned() {
            for simpler_step in simplifications(&step).into_iter().filter(|simpler| *simpler != step) {
                let mut script = self.best.script.clone();
                steps_of(&mut script, phase)[position] = simpler_step;
                if self.has_budget() && self.attempt(script, phase)? {
                    continue 'steps;
                }
            }
            position += 1;
        }
        Ok(())
    }

    /// Lets lost changes survive, one at a time, so that only those that matter are marked.
    fn reduce_loss(&mut self) -> Result<(), Aborted> {
        // A smaller loss that is not a suffix would need a stronger model than `order`.
        if self.best.crash.model <= Model::InOrder || self.best.loses_only_loaded_data {
            return Ok(());
        }
        self.explorer.begin(self.best.script.clone(), self.best.model());
        let lost_positions =
            Vec::from_iter(self.best.crash.loss.keys().copied().rev().take(MAX_RESTORED_CHANGES));
        for position in lost_positions {
            let (session, Crash { point, model, mut loss }) =
                (self.best.session.clone(), self.best.crash.clone());
            loss.remove(&position);
            let (image, loss) = CrashPoint::new(&session.timeline, point, model).image(&loss);
            let expectation = session.expectation(point);
            let state = CrashState { crash: Crash { point, model, loss }, image, flip: None, expectation };
            let result = self.explorer.check(&session, state);
            self.keep_result(result.map(|_| ()))?;
        }
        Ok(())
    }
}
