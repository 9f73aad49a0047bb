//! Decides whether a campaign repeats the tests of an earlier one.

use crate::outcome::test_report::TestReport;
use crate::subject::Subject;
use std::collections::BTreeSet;
use whitewater_components::ComponentResults;

/// Returns true if `new` is about every scenario, system and shard that `old` is about. The code, the seeds and the
/// budget may differ, as they do between a failure and the test of its fix.
#[must_use]
pub fn supersedes(new: &TestReport, old: &TestReport) -> bool {
    let has_scenario = |old: &Subject| new.record.subjects.iter().any(|new| is_same_scenario(new, old));
    let has_component = |old: &ComponentResults| new.components().iter().any(|new| tests_component(new, old));
    let (new_count, old_count) = (new.record.shards.of, old.record.shards.of);
    old.record.subjects.iter().all(has_scenario)
        && old.components().iter().all(has_component)
        && (new_count == 1 || new_count == old_count && shards(new).is_superset(&shards(old)))
}

fn shards(report: &TestReport) -> BTreeSet<u64> {
    let done = &report.record.shards.done;
    // A campaign that has just started, or was interrupted, has not finished its shard.
    if done.is_empty() { [report.assigned_shard.number()].into() } else { done.clone() }
}

fn is_same_scenario(a: &Subject, b: &Subject) -> bool {
    a.id() == b.id()
        && a.asked.overrides == b.asked.overrides
        && a.asked.settings == b.asked.settings
        && a.asked.external_program() == b.asked.external_program()
}

fn tests_component(new: &ComponentResults, old: &ComponentResults) -> bool {
    let has_scenario = |name| new.scenarios.iter().any(|results| results.scenario.name() == name);
    new.kind() == old.kind()
        && new.flags == old.flags
        && old.scenarios.iter().all(|results| has_scenario(results.scenario.name()))
}
