//! End-to-end runs: every scenario on every system, golden digests, and bugs that must be caught.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SYSTEMS;

fn scenarios_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
}

pub(crate) fn load(name: &str) -> Scenario {
    let text = fs::read_to_string(scenarios_dir().join(name)).expect("the scenario can be read");
    Scenario::parse(name, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// The relative paths of all scenarios in the repository.
fn scenario_paths() -> Vec<String> {
    let mut names = Vec::new();
    for folder in fs::read_dir(scenarios_dir())
        .expect("there are scenarios")
        .flatten()
        .filter(|entry| entry.path().is_dir())
    {
        for file in fs::read_dir(folder.path()).expect("the folder can be read").flatten() {
            let file_name =
                |path: &Path| path.file_name().map(|file_name| file_name.to_string_lossy().into_owned());
            names.extend(
                file_name(&folder.path())
                    .zip(file_name(&file.path()))
                    .map(|(folder, file)| format!("{folder}/{file}")),
            );
        }
    }
    names.sort();
    names
}

pub(crate) fn run(plan: Plan, settings: &Settings) -> Verdict {
    let entry = SYSTEMS.iter().find(|entry| entry.name == plan.system.name).expect("the system is listed");
    (entry.runner)().run(plan, settings).expect("the system has what the plan asks for")
}

fn on_system(system: &str, mut plan: Plan) -> Plan {
    if plan.system.name != system {
        plan.system = SystemConfig { bug: None, ..plan.system.for_system(system) };
    }
    plan
}

#[test]
fn every_scenario_passes_on_every_system() {
    let names = scenario_paths();
    assert!(names.len() >= 6, "{names:?}");
    for name in &names {
        let scenario = load(name);
        let scenario_seed = match scenario.seeds() {
            Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
            Seeds::Free(None) => 1,
        };
        for system in SYSTEMS {
            let plan = scenario.plan(scenario_seed);
            let is_system_specific =
                plan.selects_nth_message() || plan.expects_snapshots() || plan.system.bug.is_some();
            if is_system_specific && plan.system.name != system.name {
                continue;
            }
            // This scenario adds three new voters in one change. The service API rejects that,
            // because they must be learners first.
            if (system.name, name.as_str()) == ("whitewater-service", "membership/old-majority-lost.json") {
                continue;
            }
            let plan = on_system(system.name, plan);
            if plan.system.name != scenario.plan(scenario_seed).system.name
                && (system.runner)().refusal(&plan).is_some()
            {
                continue;
            }
            let verdict = run(plan, &Settings::default());
            let details = (verdict.violations().next(), &verdict.expected);
            assert_eq!(verdict.outcome(), Outcome::Held, "{name} on {}: {details:#?}", system.name);
            assert!(
                verdict.expected.iter().all(|expectation| expectation.held || expectation.over_seeds),
                "{name} on {}: {details:#?}",
                system.name
            );
        }
    }
}

#[test]
fn every_system_passes_default_campaign_with_activity() {
    let scenario = load("campaign/default.json");
    for system in SYSTEMS {
        let mut markers = Markers::default();
        for seed in 1..=60 {
            let verdict = run(on_system(system.name, scenario.plan(seed)), &Settings::default());
            let details = (verdict.violations().next(), &verdict.expected);
            assert_eq!(verdict.outcome(), Outcome::Held, "seed {seed} on {}: {details:#?}", system.name);
            markers.merge(&verdict.markers);
        }
        for marker in
            [Marker::LeaderElected, Marker::Commits, Marker::Crashes, Marker::Truncated, Marker::TwoLeaders]
        {
            assert!(markers.count(marker) > 0, "{} on {}", marker.name(), system.name);
        }
    }
}

/// Logs are compacted after a few entries, so snapshots are taken and sent constantly.
#[test]
fn every_system_passes_with_frequent_snapshots() {
    let scenario = load("campaign/snapshots.json");
    for system in SYSTEMS {
        let mut markers = Markers::default();
        for seed in 1..=100 {
            let mut plan = on_system(system.name, scenario.plan(seed));
            plan.system.options = [("snapshot_every".to_owned(), 1 + seed % 10)].into();
            let verdict = run(plan, &Settings::default());
            let details = (verdict.violations().next(), &verdict.expected);
            assert_eq!(verdict.outcome(), Outcome::Held, "seed {seed} on {}: {details:#?}", system.name);
            markers.merge(&verdict.markers);
        }
        for marker in [Marker::SnapshotTaken, Marker::SnapshotInstalled] {
            assert!(markers.count(marker) > 100, "{} on {}", marker.name(), system.name);
        }
    }
}

/// The expected digest for each scenario, system and seed, in both debug and release builds. A change
/// here invalidates every saved capsule and seed, so its commit must give a reason.
const GOLDEN_DIGESTS: [(&str, &str, u64, u64); 13] = [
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
fn digests_match_golden_values() {
    let digest =
        |(file, system, seed, _)| run(on_system(system, load(file).plan(seed)), &Settings::default()).digest;
    let digests: Vec<String> =
        GOLDEN_DIGESTS.iter().map(|&golden| format!("0x{:016x}", digest(golden))).collect();
    let golden: Vec<String> = GOLDEN_DIGESTS.iter().map(|golden| format!("0x{:016x}", golden.3)).collect();
    assert_eq!(digests, golden);
}

#[test]
fn digest_is_independent_of_checks_and_tracing() {
    let plan = || load("campaign/default.json").plan(12);
    let traced = run(plan(), &Settings { keep: Keep::All, ladder: true, ..Settings::default() });
    let unchecked = run(plan(), &Settings { checks: false, keep: Keep::Nothing, ..Settings::default() });
    assert_eq!((traced.digest, traced.steps), (unchecked.digest, unchecked.steps));
    assert!(
        traced.ladder.len() as u32 <= traced.steps
            && traced.trace.len() > 10_000
            && unchecked.trace.is_empty()
    );
    assert_ne!(traced.digest, run(load("campaign/default.json").plan(13), &Settings::default()).digest);
}

#[test]
fn reused_runner_gives_same_digest_as_fresh_runner() {
    let scenario = load("campaign/default.json");
    let mut reused_runner = (SYSTEMS[0].runner)();
    for seed in [3, 9, 4, 3] {
        let verdict = reused_runner
            .run(scenario.plan(seed), &Settings::default())
            .expect("the system has what is asked for");
        assert_eq!(verdict.digest, run(scenario.plan(seed), &Settings::default()).digest, "seed {seed}");
    }
}

/// Each bug must cause its violation within 200 seeds of the `small` campaign.
#[test]
fn driver_bugs_violate_expected_property_within_200_seeds() {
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
            run(plan, &Settings::default()).violations().any(|finding| finding.property == property)
        };
        assert!((1..=200).any(catches), "{bug} is not caught by {property}");
    }
}

#[test]
fn violation_reports_two_conflicting_facts_in_step_order() {
    let mut plan = load("campaign/small.json").plan(2);
    plan.system.bug = Some("votes-twice".into());
    let verdict = run(plan, &Settings::default());
    let violation = verdict.violation.expect("a term has two leaders");
    assert!(violation.property != Property::Panicked && violation.facts.len() == 2, "{violation:?}");
    assert!(violation.facts[0].at.step < violation.facts[1].at.step, "{violation:?}");
}

#[test]
fn unsupported_option_or_bug_is_rejected_by_name() {
    let error_for = |system: &str, option: Option<&str>, bug: Option<&str>| {
        let mut plan = on_system(system, load("election/first-leader.json").plan(1));
        plan.system.options = option.map(|name| (name.to_owned(), 1)).into_iter().collect();
        plan.system.bug = bug.map(str::to_owned);
        let entry = SYSTEMS.iter().find(|entry| entry.name == system).expect("listed");
        (entry.runner)().run(plan, &Settings::default()).expect_err("it has no such thing").0
    };
    assert!(error_for("noraft", None, Some("forgets-vote")).contains("no bug `forgets-vote`"));
    assert!(error_for("noraft", Some("entries_per_append"), None).contains("no option `entries_per_append`"));
    assert!(error_for("whitewater", None, Some("forgets-all")).contains("no bug `forgets-all`"));
    assert!(error_for("whitewater", Some("speed"), None).contains("no option `speed`"));
}

/// A retry of an uncommitted request writes nothing and gets its reply on commit. A retry after the
/// commit is appended again, because the client may have missed the reply.
#[test]
fn retry_of_uncommitted_request_is_not_appended_again() {
    let request_after = |delay_ms, operation| {
        let request = format!(r#"{{ "request": {{ "node": "leader", "client": 1, "what": {operation} }} }}"#);
        format!(r#"{{ "when": "leader elected", "after": "{delay_ms}ms", "do": {request} }}"#)
    };
    let timeline = [
        request_after(50, r#"{ "put": 0 }"#),
        request_after(2, r#""again""#),
        request_after(2, r#""again""#),
        request_after(50, r#""again""#),
    ];
    let text = format!(
        r#"{{ "version": 1, "name": "again", "about": "Who asks again.", "nodes": 3, "run_for": "2s",
            "network": {{ "latency": "5ms" }}, "disk": {{ "sync": "1ms" }}, "timeline": [{}] }}"#,
        timeline.join(", ")
    );
    let scenario = Scenario::parse("again", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let verdict = run(scenario.plan(1), &Settings { keep: Keep::All, ..Settings::default() });
    let step_has_record =
        |step, kind| verdict.trace.iter().any(|record| (record.step, record.what) == (step, kind));
    let requests =
        verdict.trace.iter().filter(|record| record.what == RecordKind::Requested).take(timeline.len());
    let written: Vec<bool> = requests.map(|record| step_has_record(record.step, RecordKind::Wrote)).collect();
    assert_eq!(written, [true, false, false, true]);
}
