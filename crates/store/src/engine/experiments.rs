//! Repeats a failure with one thing changed, to see whether it needs that thing.
//!
//! An experiment that cannot run, or that the user interrupts, is no evidence.

use crate::engine::effort::Effort;
use crate::engine::expectation::State;
use crate::engine::explore::{Explorer, Stop};
use crate::engine::failure::Failure;
use crate::engine::host::{ErrorKind, Host};
use crate::engine::recovery::Recovery;
use crate::engine::script::Script;
use crate::engine::session::{Crash, Restart, Session};
use crate::engine::shrink::SEARCH;
use std::ops::Range;

/// The max number of crash points that are tried on each side of a failing one.
const MAX_DISTANCE: usize = 48;

/// A store with threads can pass or fail by chance, so a workload runs this often with a change, and without it.
const REPETITIONS: usize = 2;

pub(super) struct Experiments<'a> {
    pub(super) host: &'a mut dyn Host,
    pub(super) failure: &'a Failure,
}

impl Experiments<'_> {
    /// Returns whether the store recovers from a kill at this point of the failing session.
    pub(super) fn survives_kill(&mut self, point: usize) -> Option<bool> {
        let session = &self.failure.session;
        if session.is_filling(point) {
            return None;
        }
        let (image, expectation) = (session.image(&Crash::kill(point)), session.expectation(point));
        let recovery = Recovery::run(self.host, &image, &expectation, self.failure.follow_up).ok()?;
        // Each further hang would cost a timeout.
        (recovery.fatal_error() != Some(ErrorKind::Hang))
            .then(|| recovery.judge(&expectation, self.host.declarations()).is_ok())
    }

    /// The points around the failure's at which a kill fails. The event before the first breaks the folder, and the
    /// event at the last repairs it. Returns `None` if nothing nearby does.
    pub(super) fn failing_points(&mut self) -> Option<Range<usize>> {
        let Failure { session, crash, .. } = self.failure;
        let end = self.first_survived(crash.point + 1..=session.end())?;
        let before = self.first_survived((session.first_event..crash.point).rev())?;
        Some(before + 1..end)
    }

    fn first_survived(&mut self, points: impl Iterator<Item = usize>) -> Option<usize> {
        for point in points.take(MAX_DISTANCE) {
            if self.survives_kill(point)? {
                return Some(point);
            }
        }
        None
    }

    /// What the store loads from the failure's folder.
    pub(super) fn loaded(&mut self) -> Option<State> {
        let Failure { image, expectation, follow_up, .. } = self.failure;
        Recovery::run(self.host, image, expectation, *follow_up).ok()?.loaded.ok()
    }

    /// Returns true if the workload passes with text in place of its binary data.
    pub(super) fn needs_binary_data(&mut self) -> bool {
        let script = &self.failure.script;
        let text = Script { binary: false, ..script.clone() };
        script.binary
            && (0..REPETITIONS)
                .all(|_| self.fails(&text, None) == Some(false) && self.fails(script, None) == Some(true))
    }

    /// Returns true if the later steps pass when the store closes in place of the first crash.
    pub(super) fn needs_first_crash(&mut self, restart: &Restart) -> bool {
        let Some(clean) = self.restart_after_close(restart) else { return false };
        let script = &self.failure.script;
        (0..REPETITIONS).all(|_| {
            self.fails(script, Some(&clean)) == Some(false) && self.fails(script, Some(restart)) == Some(true)
        })
    }

    fn restart_after_close(&mut self, Restart { session, crash, .. }: &Restart) -> Option<Restart> {
        let steps = &self.failure.script.steps;
        let steps = &steps[..steps.len().min(session.steps_at(crash.point))];
        let session =
            Session::record(self.host, (self.failure.script.content(), steps), None, None, &[]).ok()?;
        let crash = session.kill_at_end();
        let image = session.image(&crash);
        let recovery =
            Recovery::run(self.host, &image, &session.expectation(crash.point), self.failure.follow_up);
        Some(Restart { loaded: recovery.ok()?.loaded.ok()?, session: session.into(), crash, image })
    }

    /// Returns whether the script, or only its steps after `restart`, can show the failure's symptom.
    fn fails(&mut self, script: &Script, restart: Option<&Restart>) -> Option<bool> {
        let signature = self.failure.violation.signature();
        let goal = |other: &Failure| other.violation.signature() == signature;
        let last_steps = if self.failure.needs_no_fault() { Some(0) } else { SEARCH.last_steps };
        let effort = Effort { strongest_model: self.failure.model(), last_steps, ..SEARCH };
        let mut explorer = Explorer::new(self.host, script.clone(), effort);
        explorer.goal = Some(&goal);
        let result = match restart {
            Some(restart) => explorer.run_after(restart.clone()),
            None => explorer.run(),
        };
        match result {
            _ if !explorer.failures.is_empty() => Some(true),
            Ok(()) => Some(false),
            Err(Stop::Done | Stop::Aborted(_)) => None,
        }
    }
}
