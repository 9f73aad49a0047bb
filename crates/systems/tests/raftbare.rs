//! raftbare 0.2.2 has a known bug. A campaign must find it quickly and without guidance.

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

fn run(scenario: &Scenario, seed: u64) -> Verdict {
    let mut plan = scenario.plan(seed);
    plan.system.name = "raftbare".into();
    plan.system.options.clear();
    Simulation::<Raftbare>::new().run(plan, &Settings::default()).expect("it is asked for nothing special")
}

/// Whether the run violated a property that fails when voters compare only indexes (§5.4.1).
fn lost_committed_entry(verdict: &Verdict) -> bool {
    let property = verdict.violation.as_ref().map(|violation| violation.property);
    matches!(property, Some(Property::LeaderCompleteness | Property::StateMachineSafety))
}

#[test]
fn raftbare_bug_is_found_within_50_seeds_and_reproduces() {
    let campaign = load_scenario("campaign/night.json");
    let (seed, verdict) = (1..=50)
        .map(|seed| (seed, run(&campaign, seed)))
        .find(|(_, verdict)| lost_committed_entry(verdict))
        .expect("a committed entry is lost in one of fifty runs");
    let rerun = run(&campaign, seed);
    assert_eq!((rerun.digest, rerun.violation), (verdict.digest, verdict.violation), "seed {seed}");
}
