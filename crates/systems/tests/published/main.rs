//! Reproduces the bugs in third-party consensus libraries that `reports/found.md` describes. Each bug is
//! reproduced by a simulator scenario, and also by calling the library directly.

mod omnipaxos;
mod openraft;
mod openraft_0_10;
mod openraft_adapter;
mod raft_consensus;
mod raft_io;
mod raft_rs;
mod raftlog;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use whitewater_check::property::Property;
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::{SYSTEMS, THIRD_PARTY};

fn load_scenario(path: &Path) -> Scenario {
    #[expect(clippy::disallowed_methods, reason = "the scenarios are files")]
    let text = fs::read_to_string(path).expect("the scenario can be read");
    Scenario::parse("found.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

fn runner_for(system: &str) -> Box<dyn Runner> {
    let system_entry = SYSTEMS.iter().chain(THIRD_PARTY).find(|system_entry| system_entry.name == system);
    (system_entry.unwrap_or_else(|| panic!("{system} is not in this build")).runner)()
}

/// Each scenario in `tests/found` declares the violation that it demonstrates as an expectation, so the
/// scenario passes only if the bug reproduces.
#[test]
fn each_reported_third_party_bug_is_reproduced_by_its_scenario() {
    let scenario_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/found");
    let mut reproduced_count = 0;
    for file in fs::read_dir(scenario_dir).expect("there are findings").flatten() {
        let scenario = load_scenario(&file.path());
        let Seeds::Fixed(seed) = scenario.seeds() else { panic!("{} runs with any seed", scenario.name()) };
        let plan = scenario.plan(seed);
        assert_eq!(plan.expect.len(), 1, "{}", plan.name);
        let verdict =
            runner_for(&plan.system.name).run(plan, &Settings::default()).expect("the system can run it");
        assert_eq!(verdict.outcome(), Outcome::Held, "{}: {:?}", verdict.scenario, verdict.expected);
        reproduced_count += 1;
    }
    assert!(reproduced_count >= 12, "only {reproduced_count} scenarios were read");
}

/// Runs one seed of a scenario in `scenarios/campaign` on the named system, with default options.
fn run_seed(runner: &mut dyn Runner, campaign: &str, system: &str, seed: u64) -> Verdict {
    let path = format!("{}/../../scenarios/campaign/{campaign}.json", env!("CARGO_MANIFEST_DIR"));
    let mut plan = load_scenario(Path::new(&path)).plan(seed);
    plan.system = SystemConfig { name: system.to_owned(), options: BTreeMap::new(), bug: None };
    runner.run(plan, &Settings::default()).expect("it is asked for nothing special")
}

/// Without options, these campaigns have found no bugs in openraft or sailing, so both libraries must pass every seed.
#[test]
fn openraft_and_sailing_pass_campaigns_deterministically() {
    let passing_systems = ["openraft", "sailing"];
    for system_entry in THIRD_PARTY.iter().filter(|system_entry| passing_systems.contains(&system_entry.name))
    {
        let mut runner = (system_entry.runner)();
        for (campaign, seed) in (1..=30).flat_map(|seed| [("small", seed), ("default", seed)]) {
            let verdict = run_seed(runner.as_mut(), campaign, system_entry.name, seed);
            let failure_and_unmet = (verdict.failures().next(), verdict.unmet().next());
            assert_eq!(failure_and_unmet, (None, None), "{} {campaign} seed {seed}", system_entry.name);
            if seed % 10 == 0 {
                let rerun = run_seed((system_entry.runner)().as_mut(), campaign, system_entry.name, seed);
                assert_eq!(rerun.digest, verdict.digest, "{} {campaign} seed {seed}", system_entry.name);
            }
        }
    }
}

/// A server can answer only on its own connections. An adapter that answers elsewhere hides a lost forwarded request.
#[test]
fn each_adapter_answers_only_the_requests_that_its_process_has_received() {
    let scenario =
        load_scenario(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign/small.json"));
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    for system in SYSTEMS.iter().chain(THIRD_PARTY).filter(|system| !system.name.starts_with("whitewater")) {
        let mut runner = (system.runner)();
        let mut reply_count = 0;
        for seed in 1..=12 {
            let mut plan = scenario.plan(seed);
            plan.system = SystemConfig { name: system.name.to_owned(), options: BTreeMap::new(), bug: None };
            if system.name == "omnipaxos" {
                plan.network = plan.network.in_order();
            }
            for option in ["read_index", "follower_reads", "forward"] {
                plan.system.options.insert(option.to_owned(), 1);
                if runner.refusal(&plan).is_some() {
                    plan.system.options.remove(option);
                }
            }
            let mut received = BTreeSet::new();
            for record in runner.run(plan, &settings).unwrap().trace {
                let request = (record.node, record.a, record.b);
                if record.what == RecordKind::Started {
                    received.retain(|&(node, _, _)| node != record.node);
                } else if record.what == RecordKind::Requested {
                    received.insert(request);
                } else if record.what == RecordKind::Replied {
                    assert!(received.contains(&request), "{}, seed {seed}: {record:?}", system.name);
                    reply_count += 1;
                }
            }
        }
        assert!(reply_count > 20, "{}: {reply_count} replies", system.name);
    }
}

/// A library that refuses its configuration has not failed a run.
#[test]
fn no_adapter_panics_on_unusual_timeouts() {
    let timings = [
        ("200ms", ["150ms", "300ms"]),
        ("150ms", ["150ms", "300ms"]),
        ("50ms", ["150ms", "150ms"]),
        ("1ms", ["1500us", "1900us"]),
    ];
    for (system, (heartbeat, timeout)) in
        THIRD_PARTY.iter().flat_map(|system| timings.map(|timing| (system.name, timing)))
    {
        let text = format!(
            r#"{{ "version": 1, "name": "timeouts", "nodes": 3, "run_for": "1ms", "system": {{ "{system}": {{}} }},
                "heartbeat": "{heartbeat}", "election_timeout": {timeout:?} }}"#
        );
        let plan =
            Scenario::parse("timeouts.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1);
        match runner_for(system).run(plan, &Settings { max_events: 20, ..Settings::default() }) {
            Ok(verdict) => {
                assert!(verdict.failures().all(|failure| failure.property != Property::Panicked), "{text}")
            }
            Err(refusal) => {
                assert!(refusal.0.contains("`heartbeat` or `election_timeout`"), "{text}: {refusal}")
            }
        }
    }
}
