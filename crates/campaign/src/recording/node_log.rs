//! Collects the diagnostic log output of the nodes (not their Raft logs) during a run.

use std::cell::Cell;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_sim::trace::{NodeLog, TraceRetention};
use whitewater_sim::verdict::Verdict;

/// A run observer that calls a closure on each cluster state, and saves the nodes' diagnostic log
/// output when the run ends.
pub(crate) struct NodeLogCollector<F> {
    pub(crate) on_cluster_state: F,
    /// Receives the nodes' diagnostic log output when the run ends. `None` if the caller does not need
    /// the output.
    pub(crate) log_output: Option<Rc<Cell<NodeLog>>>,
}

impl<F: FnMut(&dyn ClusterState) -> ControlFlow<()>> RunObserver for NodeLogCollector<F> {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        (self.on_cluster_state)(cluster)
    }

    fn wants_log(&self) -> bool {
        self.log_output.is_some()
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        if let (Some(output_cell), Some(log)) = (&self.log_output, cluster.log()) {
            output_cell.set(log.clone());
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
    let log_output = Rc::default();
    let log_collector = NodeLogCollector {
        on_cluster_state: |_: &dyn ClusterState| ControlFlow::Continue(()),
        log_output: Some(Rc::clone(&log_output)),
    };
    let verdict = runner.watched(
        plan,
        &Settings { keep: TraceRetention::All, ..*settings },
        Box::new(log_collector),
    )?;
    Ok((verdict, log_output.take()))
}
