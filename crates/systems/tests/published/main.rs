//! The findings of `reports/found.md`: each scenario shows its finding, and the library shows it without Whitewater, too.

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
use whitewater_systems::{BROKEN, SYSTEMS};

fn load(path: &Path) -> Scenario {
    #[expect(clippy::disallowed_methods, reason = "the scenarios are files")]
    let text = fs::read_to_string(path).expect("the scenario can be read");
    Scenario::parse("found.json", &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]))
}

fn runner(system: &str) -> Box<dyn Runner> {
    let listed = SYSTEMS.iter().chain(BROKEN).find(|listed| listed.name == system);
    (listed.unwrap_or_else(|| panic!("{system} is not in this build")).runner)()
}

/// Each of these files expects the violation that it is about.
#[test]
fn every_scenario_shows_its_finding() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/found");
    let mut shown = 0;
    for file in fs::read_dir(folder).expect("there are findings").flatten() {
        let scenario = load(&file.path());
        let Seeds::Fixed(seed) = scenario.seeds() else { panic!("{} runs with any seed", scenario.name()) };
        let plan = scenario.plan(seed);
        assert_eq!(plan.expect.len(), 1, "{}", plan.name);
        let verdict =
            runner(&plan.system.name).run(plan, &Settings::default()).expect("the system can run it");
        assert_eq!(verdict.outcome(), Outcome::Held, "{}: {:?}", verdict.scenario, verdict.expected);
        shown += 1;
    }
    assert!(shown >= 12, "only {shown} scenarios were read");
}

/// Runs a seed of a campaign on a system without options.
fn run(runner: &mut dyn Runner, campaign: &str, system: &str, seed: u64) -> Verdict {
    let path = format!("{}/../../scenarios/campaign/{campaign}.json", env!("CARGO_MANIFEST_DIR"));
    let mut plan = load(Path::new(&path)).plan(seed);
    plan.system = SystemConfig { name: system.to_owned(), options: BTreeMap::new(), bug: None };
    runner.run(plan, &Settings::default()).expect("it is asked for nothing special")
}

/// Nothing was found in these libraries.
#[test]
fn the_others_hold() {
    let found_nothing = ["openraft", "sailing"];
    for listed in BROKEN.iter().filter(|listed| found_nothing.contains(&listed.name)) {
        let mut runner = (listed.runner)();
        for (campaign, seed) in (1..=30).flat_map(|seed| [("small", seed), ("default", seed)]) {
            let verdict = run(runner.as_mut(), campaign, listed.name, seed);
            let wrong = (verdict.failures().next(), verdict.unmet().next());
            assert_eq!(wrong, (None, None), "{} {campaign} seed {seed}", listed.name);
            if seed % 10 == 0 {
                let again = run((listed.runner)().as_mut(), campaign, listed.name, seed);
                assert_eq!(again.digest, verdict.digest, "{} {campaign} seed {seed}", listed.name);
            }
        }
    }
}
