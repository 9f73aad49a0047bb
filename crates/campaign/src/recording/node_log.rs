//! Records the lines that nodes log.

use std::cell::Cell;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_sim::trace::{Keep, NodeLog};
use whitewater_sim::verdict::Verdict;

/// An observer that calls a closure on each cluster state and stores the nodes' log lines at the
/// end.
pub(crate) struct LogReader<F> {
    pub(crate) on_state: F,
    /// Where to store the log. `None` if it is not needed.
    pub(crate) log: Option<Rc<Cell<NodeLog>>>,
}

impl<F: FnMut(&dyn ClusterState) -> ControlFlow<()>> RunObserver for LogReader<F> {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        (self.on_state)(cluster)
    }

    fn wants_log(&self) -> bool {
        self.log.is_some()
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        if let (Some(output), Some(log)) = (&self.log, cluster.log()) {
            output.set(log.clone());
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
    let reader =
        LogReader { on_state: |_: &dyn ClusterState| ControlFlow::Continue(()), log: Some(Rc::clone(&log)) };
    let verdict = runner.watched(plan, &Settings { keep: Keep::All, ..*settings }, Box::new(reader))?;
    Ok((verdict, log.take()))
}
