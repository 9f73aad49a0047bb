//! Tests that the built-in node does not rely on atomic disk records.

use crate::runs::load_scenario;
use std::collections::BTreeSet;
use whitewater_scenario::plan::{CrashMode, Plan};
use whitewater_sim::decoded::{TraceEvent, WriteStep};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SYSTEMS;

/// Turns on partial writes in a plan, with this crash mode.
pub(crate) fn with_partial_writes(mut plan: Plan, crash_mode: CrashMode) -> Plan {
    plan.disk.crash_leaves = crash_mode;
    plan.disk.partial_writes = true;
    plan
}

/// The last durable step of each partial write in a traced run.
pub(crate) fn last_steps(verdict: &Verdict) -> impl Iterator<Item = WriteStep> {
    verdict.trace.iter().filter_map(|record| {
        if let TraceEvent::PartialWrite { part } = record.event() { Some(part.last_step) } else { None }
    })
}

#[test]
fn built_in_node_survives_partial_writes_in_every_crash_mode() {
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    let (mut runner, mut reached_steps) = ((SYSTEMS[0].runner)(), BTreeSet::new());
    let crash_modes = [CrashMode::Some, CrashMode::Nothing, CrashMode::Any];
    for (name, seed_count) in [("disorder", 240), ("small", 30), ("snapshots", 15), ("combined", 15)] {
        let campaign = load_scenario(&format!("campaign/{name}.json"));
        for (seed, crash_mode) in (1..=seed_count).zip(crash_modes.into_iter().cycle()) {
            let plan = with_partial_writes(campaign.plan(seed), crash_mode);
            let verdict = runner.run(plan, &settings).expect("the plan is supported");
            let failure = verdict.failures().next();
            assert_eq!((verdict.outcome(), failure), (Outcome::Held, None), "{name}, seed {seed}");
            reached_steps.extend(last_steps(&verdict));
        }
    }
    let common_steps = [WriteStep::Term, WriteStep::HardState, WriteStep::Truncation, WriteStep::Entry];
    assert!(reached_steps.is_superset(&common_steps.into()), "{reached_steps:?}");
}
