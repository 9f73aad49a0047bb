//! `check --program`: checks that interleaved runs give the same results as separate ones.

use crate::commands::check::protocol::{ProgramCheck, protocol_settings};
use crate::error::CliError;
use crate::exit::Exit;
use std::cell::RefCell;
use std::rc::Rc;
use whitewater_scenario::plan::Plan;
use whitewater_sim::interleave::SessionFailure;
use whitewater_sim::verdict::Verdict;

impl ProgramCheck<'_> {
    /// Repeats runs at the same time, if the program declares `slots`.
    #[expect(clippy::disallowed_methods, reason = "it only compares digests")]
    pub(super) fn check_interleaving(&self, runs: &[(Plan, Verdict)]) -> Result<String, CliError> {
        let Some(interleaver) = (self.system.runner)().interleaver() else { return Ok(String::new()) };
        let (runs, mut session) = (&runs[..runs.len().min(interleaver.limit())], interleaver.open());
        let matching_count = Rc::new(RefCell::new(0));
        for (slot, (plan, Verdict { digest, .. })) in runs.iter().cloned().enumerate() {
            let (mut runner, matching_count) = ((self.system.runner)(), Rc::clone(&matching_count));
            let task = move || {
                let is_same =
                    runner.run(plan, &protocol_settings()).is_ok_and(|verdict| verdict.digest == digest);
                *matching_count.borrow_mut() += usize::from(is_same);
            };
            session.start(slot, Box::new(task));
        }
        let symptom = match runs.iter().try_for_each(|_| session.wait().map(drop)) {
            Ok(()) if *matching_count.borrow() == runs.len() => {
                return Ok("  ok   interleaved runs\n".to_owned());
            }
            Ok(()) => "give other results than separate ones",
            Err(SessionFailure::TimedOut) => "get no response in time, although separate ones do",
            Err(_) => "make the program exit or respond wrongly, although separate ones do not",
        };
        let message = format!(
            "interleaved runs {symptom}\n       likely bug: runs share a global variable, or the last response of a \
             batch is not flushed; keep all state per `slot`, or do not declare `slots`"
        );
        Err(CliError::new(Exit::Nondeterministic, message))
    }
}
