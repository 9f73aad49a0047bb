//! Tests that `campaign/all-options` really combines every option of the node with every other, and with every fault.

use crate::runs::{load_scenario, run_plan};
use std::collections::BTreeSet;
use whitewater_scenario::KNOWN_OPTIONS;
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::Plan;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Outcome;

const MAX_SEEDS: u64 = 2_000;

/// The later options describe a product's driver. These of them change the node.
const NODE_HABITS: [&str; 4] = ["pipeline", "group_commit", "sync_before_send", "campaign_when_behind"];

/// Returns true if the service API has no such setting.
pub(crate) fn lacks_in_service(option: &str) -> bool {
    ["single_changes", "allow_disruption", "recover_wiped", "flow_control"].contains(&option)
        || NODE_HABITS.contains(&option)
}

/// An option at its lowest value or at another one, or a fault that has had an effect.
type Feature = (&'static str, bool);

/// A plan may leave out an option that is off.
fn value_of(plan: &Plan, option: &str) -> u64 {
    plan.system.options.get(option).copied().unwrap_or(0)
}

fn assert_all_pairs_meet(system: &str, options: &[&'static str]) {
    let scenario = load_scenario("campaign/all-options.json");
    let lowest_value = |name: &str| (1..=50).map(|seed| value_of(&scenario.plan(seed), name)).min();
    let lowest_values = Vec::from_iter(options.iter().map(|name| (*name, lowest_value(name))));
    let settings = options.iter().chain(&["overtaking"]).flat_map(|name| [(*name, false), (*name, true)]);
    let features = Vec::from_iter(settings.chain(Family::ALL.map(|family| (family.name(), true))));
    let mut missing: BTreeSet<(Feature, Feature)> =
        features.iter().flat_map(|a| features.iter().filter(|b| a.0 < b.0).map(|b| (*a, *b))).collect();
    for seed in 1..=MAX_SEEDS {
        let mut plan = scenario.plan(seed);
        system.clone_into(&mut plan.system.name);
        plan.system.options.retain(|name, _| options.contains(&name.as_str()));
        let is_raised = |&(name, lowest): &(&'static str, _)| (name, Some(value_of(&plan, name)) > lowest);
        let mut present = BTreeSet::from_iter(lowest_values.iter().map(is_raised));
        present.insert(("overtaking", plan.capacity.as_ref().is_some_and(|capacity| capacity.overtaking)));
        let verdict = run_plan(plan, &Settings::default());
        assert_eq!(verdict.outcome(), Outcome::Held, "seed {seed}: {:?}", verdict.failures().next());
        present.extend(
            Family::ALL.iter().zip(verdict.families).map(|(family, count)| (family.name(), count > 0)),
        );
        missing.retain(|(a, b)| !(present.contains(a) && present.contains(b)));
        if missing.is_empty() {
            return;
        }
    }
    panic!("these never meet in {system}: {missing:?}");
}

fn standard_options() -> impl Iterator<Item = &'static str> {
    KNOWN_OPTIONS.into_iter().take_while(|name| *name != NODE_HABITS[0])
}

#[test]
fn all_options_and_faults_meet_in_the_node() {
    assert_all_pairs_meet("whitewater", &Vec::from_iter(standard_options().chain(NODE_HABITS)));
}

#[test]
fn all_options_and_faults_meet_in_the_service() {
    let options = standard_options().filter(|name| !lacks_in_service(name));
    assert_all_pairs_meet("whitewater-service", &Vec::from_iter(options));
}

/// In the first run a node disrupts the cluster, as `allow_disruption` permits, while its removal waits behind a burst. In
/// the second a wiped voter keeps running while its demotion does.
#[test]
fn change_that_commits_slowly_is_no_failure() {
    for (system, seed) in [("whitewater", 44_020), ("whitewater-service", 2_872)] {
        let mut plan = load_scenario("campaign/all-options.json").plan(seed);
        system.clone_into(&mut plan.system.name);
        plan.system.options.retain(|name, _| system == "whitewater" || !lacks_in_service(name));
        let verdict = run_plan(plan, &Settings::default());
        assert_eq!(verdict.outcome(), Outcome::Held, "{system}: {:?}", verdict.failures().next());
    }
}
