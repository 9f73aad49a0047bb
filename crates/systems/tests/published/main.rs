//! The bugs in `reports/found.md`, each reproduced by a scenario and also with the library alone.

mod omnipaxos;
mod raft_consensus;
mod raft_io;
mod raftlog;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::{SYSTEMS, THIRD_PARTY};

fn load(path: &Path) -> Scenario {
    #[expect(clippy::disallowed_methods, reason = "the scenarios are files")]
    let text = fs::read_to_string(path).expect("the scenario can be read");
    Scenario::parse("found.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

fn runner(system: &str) -> Box<dyn Runner> {
    let entry = SYSTEMS.iter().chain(THIRD_PARTY).find(|entry| entry.name == system);
    (entry.unwrap_or_else(|| panic!("{system} is not in this build")).runner)()
}

/// Each scenario file expects the violation that it demonstrates.
#[test]
fn every_scenario_reproduces_its_reported_bug() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/found");
    let mut reproduced = 0;
    for file in fs::read_dir(folder).expect("there are findings").flatten() {
        let scenario = load(&file.path());
        let Seeds::Fixed(seed) = scenario.seeds() else { panic!("{} runs with any seed", scenario.name()) };
        let plan = scenario.plan(seed);
        assert_eq!(plan.expect.len(), 1, "{}", plan.name);
        let verdict =
            runner(&plan.system.name).run(plan, &Settings::default()).expect("the system can run it");
        assert_eq!(verdict.outcome(), Outcome::Held, "{}: {:?}", verdict.scenario, verdict.expected);
        reproduced += 1;
    }
    assert!(reproduced >= 12, "only {reproduced} scenarios were read");
}

/// Runs one seed of a campaign on a system with default options.
fn run_seed(runner: &mut dyn Runner, campaign: &str, system: &str, seed: u64) -> Verdict {
    let path = format!("{}/../../scenarios/campaign/{campaign}.json", env!("CARGO_MANIFEST_DIR"));
    let mut plan = load(Path::new(&path)).plan(seed);
    plan.system = SystemConfig { name: system.to_owned(), options: BTreeMap::new(), bug: None };
    runner.run(plan, &Settings::default()).expect("it is asked for nothing special")
}

/// No bugs were found in these libraries.
#[test]
fn openraft_and_sailing_pass_campaigns_deterministically() {
    let passing_systems = ["openraft", "sailing"];
    for entry in THIRD_PARTY.iter().filter(|entry| passing_systems.contains(&entry.name)) {
        let mut runner = (entry.runner)();
        for (campaign, seed) in (1..=30).flat_map(|seed| [("small", seed), ("default", seed)]) {
            let verdict = run_seed(runner.as_mut(), campaign, entry.name, seed);
            let problems = (verdict.failures().next(), verdict.unmet().next());
            assert_eq!(problems, (None, None), "{} {campaign} seed {seed}", entry.name);
            if seed % 10 == 0 {
                let rerun = run_seed((entry.runner)().as_mut(), campaign, entry.name, seed);
                assert_eq!(rerun.digest, verdict.digest, "{} {campaign} seed {seed}", entry.name);
            }
        }
    }
}
