//! Finds out where a leader that sends no heartbeats is blocked, since a deadlock is a common cause.
//!
//! The leader may have restarted by the end of the run, and a program is asked for its stacks only once a run is over. So
//! the plan runs again, up to the violation.

use crate::recording::Recording;
use std::cell::RefCell;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_scenario::plan::Plan;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_sim::verdict::Verdict;

struct StackObserver {
    last_step: u32,
    stacks: Rc<RefCell<Vec<Vec<String>>>>,
}

impl RunObserver for StackObserver {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        if cluster.step() < self.last_step { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn wants_stacks(&self) -> bool {
        true
    }

    fn stalls(&mut self, stacks: Vec<Vec<String>>) {
        self.stacks.replace(stacks);
    }
}

/// The leader's stacks when its follower times out. `None` unless that is the run's first violation.
pub(super) fn stacks(
    runner: &mut dyn Runner,
    plan: &Plan,
    settings: &Settings,
    verdict: &Verdict,
    recording: &Recording,
) -> Option<Vec<String>> {
    let evidence = recording.evidence(verdict.violations().next()?.property);
    let [Evidence { at, says: Statement::FellSilent { .. } }, timeout] = evidence else { return None };
    let stacks = Rc::default();
    let observer = StackObserver { last_step: timeout.at.step, stacks: Rc::clone(&stacks) };
    // The failure is explained without the stacks if this run is refused.
    let _ = runner.watched(plan.clone(), settings, Box::new(observer));
    Some(stacks.take().into_iter().nth(at.node.slot()).unwrap_or_default())
}
