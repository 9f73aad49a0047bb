//! raftbare 0.2.2 has a known bug that loses committed entries. A general-purpose campaign (one scenario
//! with random faults, run on many seeds) must find the bug within a few seeds.

use std::fs;
use std::path::Path;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::raftbare::Raftbare;

fn load_scenario(name: &str) -> Scenario {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios").join(name);
    #[expect(clippy::disallowed_methods, reason = "the scenarios are files")]
    let text = fs::read_to_string(path).expect("the scenario can be read");
    Scenario::parse(name, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

fn run_raftbare(scenario: &Scenario, seed: u64) -> Verdict {
    let mut plan = scenario.plan(seed);
    plan.system.name = "raftbare".into();
    plan.system.options.clear();
    Simulation::<Raftbare>::new().run(plan, &Settings::default()).expect("it is asked for nothing special")
}

/// Whether the run violated Leader Completeness or State Machine Safety. These properties fail when
/// voters compare logs by last index only, ignoring the last term (§5.4.1).
fn has_lost_committed_entry(verdict: &Verdict) -> bool {
    let property = verdict.violation.as_ref().map(|violation| violation.property);
    matches!(property, Some(Property::LeaderCompleteness | Property::StateMachineSafety))
}

#[test]
fn raftbare_reproducibly_loses_a_committed_entry_within_50_seeds() {
    let campaign = load_scenario("campaign/night.json");
    let (seed, verdict) = (1..=50)
        .map(|seed| (seed, run_raftbare(&campaign, seed)))
        .find(|(_, verdict)| has_lost_committed_entry(verdict))
        .expect("a committed entry is lost in one of fifty runs");
    let rerun = run_raftbare(&campaign, seed);
    assert_eq!((rerun.digest, rerun.violation), (verdict.digest, verdict.violation), "seed {seed}");
}
