//! Records the lines that nodes log.

use std::cell::Cell;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::{Scene, Spectator};
use whitewater_sim::trace::{Keep, NodeLog};
use whitewater_sim::verdict::Verdict;

/// A spectator that calls `sees` for each scene and stores the run's log at the end.
pub(crate) struct LogReader<F> {
    pub(crate) sees: F,
    /// Where to store the log. `None` if it is not needed.
    pub(crate) log: Option<Rc<Cell<NodeLog>>>,
}

impl<F: FnMut(&dyn Scene) -> ControlFlow<()>> Spectator for LogReader<F> {
    fn sees(&mut self, scene: &dyn Scene) -> ControlFlow<()> {
        (self.sees)(scene)
    }

    fn wants_log(&self) -> bool {
        self.log.is_some()
    }

    fn ends(&mut self, scene: &dyn Scene) {
        if let (Some(stored), Some(log)) = (&self.log, scene.log()) {
            stored.set(log.clone());
        }
    }
}

/// Runs a plan. Returns the verdict, with the whole trace, and the lines that the nodes logged.
///
/// # Errors
///
/// If the system cannot run the plan.
pub fn run_with_log(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, NodeLog), Unsupported> {
    let log = Rc::default();
    let reader = LogReader { sees: |_: &dyn Scene| ControlFlow::Continue(()), log: Some(Rc::clone(&log)) };
    let verdict = runner.watched(plan, &Settings { keep: Keep::All, ..*settings }, Box::new(reader))?;
    Ok((verdict, log.take()))
}
