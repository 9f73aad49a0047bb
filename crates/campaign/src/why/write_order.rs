//! Finds out whether a failure is due to a disk that reorders unsynced writes.

use crate::why::run_and_explain_plan;
use whitewater_scenario::plan::{CrashMode, Plan};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Outcome;

/// Returns true if the plan fails because of reordered writes, and passes on disks that keep their order.
pub fn passes_with_ordered_writes(runner: &mut dyn Runner, mut plan: Plan, settings: &Settings) -> bool {
    if plan.disk.crash_leaves != CrashMode::Any {
        return false;
    }
    let Ok((verdict, explanation)) = run_and_explain_plan(runner, plan.clone(), settings) else {
        return false;
    };
    // Another disk changes the whole run from its first crash on, so most failures would vanish by chance. A crash
    // that can have reordered writes must be among the causes.
    let has_reordering_crash = verdict.trace.iter().any(|record| {
        matches!(record.event(), TraceEvent::Crashed { survived: 1.., lost: 1.. })
            && explanation.lines.iter().any(|line| (line.at.node, line.at.time) == (record.node, record.time))
    });
    plan.disk.crash_leaves = CrashMode::Some;
    has_reordering_crash
        && runner
            .run(plan.without_expectations(), settings)
            .is_ok_and(|replay| replay.outcome() == Outcome::Held)
}
