//! Whole runs: every scenario of the repository on every system, the digests that seeds stand for, and the
//! bugs that must be caught.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Keep, What};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SYSTEMS;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
}

pub(crate) fn load(name: &str) -> Scenario {
    let text = fs::read_to_string(root().join(name)).expect("the scenario can be read");
    Scenario::parse(name, &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]))
}

/// Every scenario of the repository, by its path.
fn all() -> Vec<String> {
    let mut names = Vec::new();
    for folder in
        fs::read_dir(root()).expect("there are scenarios").flatten().filter(|entry| entry.path().is_dir())
    {
        for file in fs::read_dir(folder.path()).expect("the folder can be read").flatten() {
            let name = |path: &Path| path.file_name().map(|name| name.to_string_lossy().into_owned());
            names.extend(
                name(&folder.path()).zip(name(&file.path())).map(|(folder, file)| format!("{folder}/{file}")),
            );
        }
    }
    names.sort();
    names
}

pub(crate) fn run(plan: Plan, settings: &Settings) -> Verdict {
    let listed = SYSTEMS.iter().find(|listed| listed.name == plan.system.name).expect("the system is listed");
    (listed.runner)().run(plan, settings).expect("the system has what the plan asks for")
}

fn on(system: &str, mut plan: Plan) -> Plan {
    if plan.system.name != system {
        plan.system = SystemConfig { bug: None, ..plan.system.moved_to(system) };
    }
    plan
}

#[test]
fn every_scenario_holds_on_every_system() {
    let names = all();
    assert!(names.len() >= 6, "{names:?}");
    for name in &names {
        let scenario = load(name);
        let own_seed = match scenario.seeds() {
            Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
            Seeds::Free(None) => 1,
        };
        for system in SYSTEMS {
            let plan = scenario.plan(own_seed);
            let its_own = plan.counts_messages() || plan.expects_snapshots() || plan.system.bug.is_some();
            if its_own && plan.system.name != system.name {
                continue;
            }
            // It makes voters of three new nodes in one change. The service API rejects that: they must be learners first.
            if (system.name, name.as_str()) == ("whitewater-service", "membership/old-majority-lost.json") {
                continue;
            }
            let plan = on(system.name, plan);
            if plan.system.name != scenario.plan(own_seed).system.name
                && (system.runner)().refusal(&plan).is_some()
            {
                continue;
            }
            let verdict = run(plan, &Settings::default());
            let bad = (verdict.found().next(), &verdict.expected);
            assert_eq!(verdict.outcome(), Outcome::Held, "{name} on {}: {bad:#?}", system.name);
            assert!(
                verdict.expected.iter().all(|one| one.held || one.over_seeds),
                "{name} on {}: {bad:#?}",
                system.name
            );
        }
    }
}

#[test]
fn both_systems_stay_upright_on_many_seeds_and_none_of_them_is_idle() {
    let scenario = load("campaign/default.json");
    for system in SYSTEMS {
        let mut markers = Markers::default();
        for seed in 1..=60 {
            let verdict = run(on(system.name, scenario.plan(seed)), &Settings::default());
            let bad = (verdict.found().next(), &verdict.expected);
            assert_eq!(verdict.outcome(), Outcome::Held, "seed {seed} on {}: {bad:#?}", system.name);
            markers.merge(&verdict.markers);
        }
        for marker in
            [Marker::LeaderElected, Marker::Commits, Marker::Crashes, Marker::Truncated, Marker::TwoLeaders]
        {
            assert!(markers.count(marker) > 0, "{} on {}", marker.name(), system.name);
        }
    }
}

/// Logs of a few entries, so that snapshots are taken and sent all the time.
#[test]
fn every_system_that_takes_snapshots_stays_upright_when_it_does_little_else() {
    let scenario = load("campaign/snapshots.json");
    for system in SYSTEMS {
        let mut markers = Markers::default();
        for seed in 1..=100 {
            let mut plan = on(system.name, scenario.plan(seed));
            plan.system.options = [("snapshot_every".to_owned(), 1 + seed % 10)].into();
            let verdict = run(plan, &Settings::default());
            let bad = (verdict.found().next(), &verdict.expected);
            assert_eq!(verdict.outcome(), Outcome::Held, "seed {seed} on {}: {bad:#?}", system.name);
            markers.merge(&verdict.markers);
        }
        for marker in [Marker::SnapshotTaken, Marker::SnapshotInstalled] {
            assert!(markers.count(marker) > 100, "{} on {}", marker.name(), system.name);
        }
    }
}

/// What seeds stand for. A change here voids every capsule and every seed that anybody has noted down, so it
/// needs a reason in its commit. Run in debug and release, these are the same.
const GOLDEN: [(&str, &str, u64, u64); 13] = [
    ("partition/split-brain.json", "whitewater", 42, 0xc6d2_2673_c689_2077),
    ("partition/split-brain.json", "noraft", 42, 0x2d88_2b62_1a3e_113d),
    ("campaign/default.json", "whitewater", 0, 0xa966_d7a2_1892_7569),
    ("campaign/default.json", "whitewater", u64::MAX, 0x98da_2c13_16aa_6ef3),
    ("campaign/default.json", "noraft", 7, 0x574b_b124_b2f4_d49c),
    ("campaign/snapshots.json", "whitewater", 3, 0x3b66_b152_a93a_b392),
    ("campaign/membership.json", "whitewater", 1, 0x3e7c_93fa_fedd_14b2),
    ("campaign/membership.json", "whitewater", 2, 0x3f41_0676_9804_f3c7),
    ("campaign/production.json", "whitewater", 1, 0x9804_4b09_eed6_6c63),
    ("campaign/production.json", "whitewater", 2, 0x6a44_a79e_7843_3503),
    ("campaign/leases.json", "whitewater", 1, 0x3cb8_1dc9_4daf_c8f5),
    ("campaign/leases.json", "whitewater", 2, 0x9078_ee03_d2cb_33b0),
    ("power/total-loss.json", "whitewater", 5, 0x77c4_78c8_7306_29b8),
];

#[test]
fn a_seed_means_the_same_for_ever() {
    let digest =
        |(file, system, seed, _)| run(on(system, load(file).plan(seed)), &Settings::default()).digest;
    let digests: Vec<String> = GOLDEN.iter().map(|&golden| format!("0x{:016x}", digest(golden))).collect();
    let golden: Vec<String> = GOLDEN.iter().map(|golden| format!("0x{:016x}", golden.3)).collect();
    assert_eq!(digests, golden);
}

#[test]
fn the_digest_does_not_depend_on_who_watches() {
    let plan = || load("campaign/default.json").plan(12);
    let watched = run(plan(), &Settings { keep: Keep::All, ladder: true, ..Settings::default() });
    let alone = run(plan(), &Settings { checks: false, keep: Keep::Nothing, ..Settings::default() });
    assert_eq!((watched.digest, watched.steps), (alone.digest, alone.steps));
    assert!(
        watched.ladder.len() as u32 <= watched.steps
            && watched.trace.len() > 10_000
            && alone.trace.is_empty()
    );
    assert_ne!(watched.digest, run(load("campaign/default.json").plan(13), &Settings::default()).digest);
}

#[test]
fn a_world_used_again_runs_as_a_new_one_does() {
    let scenario = load("campaign/default.json");
    let mut used = (SYSTEMS[0].runner)();
    for seed in [3, 9, 4, 3] {
        let again =
            used.run(scenario.plan(seed), &Settings::default()).expect("the system has what is asked for");
        assert_eq!(again.digest, run(scenario.plan(seed), &Settings::default()).digest, "seed {seed}");
    }
}

/// What users suffer from must show where users see it, within 200 seeds of the small campaign.
#[test]
fn dishonest_drivers_are_caught_by_what_they_do_to_clients() {
    let scenario = load("campaign/small.json");
    for (bug, property) in [
        ("forgets-log", Property::AcknowledgedMeansKept),
        ("forgets-vote", Property::OneVoteATerm),
        ("accepts-torn-record", Property::LogMatching),
        ("applies-retry-twice", Property::ExactlyOnce),
        ("reads-locally", Property::Linearizability),
        ("ignores-write-errors", Property::PersistBeforeSend),
    ] {
        let catches = |seed| {
            let mut plan = scenario.plan(seed);
            plan.system.bug = Some(bug.into());
            run(plan, &Settings::default()).found().any(|finding| finding.property == property)
        };
        assert!((1..=200).any(catches), "{bug} is not caught by {property}");
    }
}

#[test]
fn a_bug_that_ends_a_run_leaves_two_facts_that_contradict_each_other() {
    let mut plan = load("campaign/small.json").plan(2);
    plan.system.bug = Some("votes-twice".into());
    let verdict = run(plan, &Settings::default());
    let violation = verdict.violation.expect("a term has two leaders");
    assert!(violation.property != Property::Panicked && violation.facts.len() == 2, "{violation:?}");
    assert!(violation.facts[0].at.step < violation.facts[1].at.step, "{violation:?}");
}

#[test]
fn what_a_system_lacks_is_refused_by_name() {
    let plan = |system: &str, option: Option<&str>, bug: Option<&str>| {
        let mut plan = on(system, load("election/first-leader.json").plan(1));
        plan.system.options = option.map(|name| (name.to_owned(), 1)).into_iter().collect();
        plan.system.bug = bug.map(str::to_owned);
        let listed = SYSTEMS.iter().find(|listed| listed.name == system).expect("listed");
        (listed.runner)().run(plan, &Settings::default()).expect_err("it has no such thing").0
    };
    assert!(plan("noraft", None, Some("forgets-vote")).contains("no bug `forgets-vote`"));
    assert!(plan("noraft", Some("entries_per_append"), None).contains("no option `entries_per_append`"));
    assert!(plan("whitewater", None, Some("forgets-all")).contains("no bug `forgets-all`"));
    assert!(plan("whitewater", Some("speed"), None).contains("no option `speed`"));
}

/// A client that asks again for what the leader has yet to commit is answered when that is done, and nothing more is
/// written. What is done it may ask for again because it has not heard so.
#[test]
fn a_request_that_is_under_way_is_not_written_again() {
    let asks = |after, what| {
        let request = format!(r#"{{ "request": {{ "node": "leader", "client": 1, "what": {what} }} }}"#);
        format!(r#"{{ "when": "leader elected", "after": "{after}ms", "do": {request} }}"#)
    };
    let timeline =
        [asks(50, r#"{ "put": 0 }"#), asks(2, r#""again""#), asks(2, r#""again""#), asks(50, r#""again""#)];
    let text = format!(
        r#"{{ "version": 1, "name": "again", "about": "Who asks again.", "nodes": 3, "run_for": "2s",
            "network": {{ "latency": "5ms" }}, "disk": {{ "sync": "1ms" }}, "timeline": [{}] }}"#,
        timeline.join(", ")
    );
    let scenario = Scenario::parse("again", &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]));
    let verdict = run(scenario.plan(1), &Settings { keep: Keep::All, ..Settings::default() });
    let of_step = |step, what| verdict.trace.iter().any(|record| (record.step, record.what) == (step, what));
    let asked = verdict.trace.iter().filter(|record| record.what == What::Requested).take(timeline.len());
    let written: Vec<bool> = asked.map(|record| of_step(record.step, What::Wrote)).collect();
    assert_eq!(written, [true, false, false, true]);
}
