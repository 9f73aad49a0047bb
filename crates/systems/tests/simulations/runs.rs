//! End-to-end tests: every scenario must pass on every built-in system, run digests must match their
//! recorded values, and planted bugs must be caught.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Claim, Plan, SystemConfig};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SYSTEMS;

fn scenarios_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
}

pub(crate) fn load_scenario(name: &str) -> Scenario {
    let text = fs::read_to_string(scenarios_dir().join(name)).expect("the scenario can be read");
    Scenario::parse(name, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// The relative paths of all scenarios in the repository.
fn scenario_paths() -> Vec<String> {
    let mut relative_paths = Vec::new();
    for folder in fs::read_dir(scenarios_dir())
        .expect("there are scenarios")
        .flatten()
        .filter(|dir_entry| dir_entry.path().is_dir())
    {
        for file in fs::read_dir(folder.path()).expect("the folder can be read").flatten() {
            let file_name_of =
                |path: &Path| path.file_name().map(|file_name| file_name.to_string_lossy().into_owned());
            relative_paths.extend(
                file_name_of(&folder.path())
                    .zip(file_name_of(&file.path()))
                    .map(|(folder, file)| format!("{folder}/{file}")),
            );
        }
    }
    relative_paths.sort();
    relative_paths
}

pub(crate) fn run_plan(plan: Plan, settings: &Settings) -> Verdict {
    let system_entry = SYSTEMS
        .iter()
        .find(|system_entry| system_entry.name == plan.system.name)
        .expect("the system is listed");
    (system_entry.runner)().run(plan, settings).expect("the system has what the plan asks for")
}

fn plan_for_system(system: &str, mut plan: Plan) -> Plan {
    if plan.system.name != system {
        plan.system = SystemConfig { bug: None, ..plan.system.for_system(system) };
    }
    plan
}

/// The files ask for few commits, so that a Raft without group commit passes too.
#[test]
fn built_in_raft_keeps_up_with_its_clients_on_slow_disks() {
    for path in ["disk/torn-writes.json", "power/storm.json"] {
        let scenario = load_scenario(path);
        for seed in 1..=50 {
            let plan = Plan { expect: vec![Claim::CommittedAtLeast(500)], ..scenario.plan(seed) };
            let verdict = run_plan(plan, &Settings::default());
            assert_eq!(verdict.outcome(), Outcome::Held, "{path}, seed {seed}: {:?}", verdict.expected);
        }
    }
}

#[test]
fn every_scenario_passes_on_every_system() {
    let relative_paths = scenario_paths();
    assert!(relative_paths.len() >= 6, "{relative_paths:?}");
    for scenario_path in &relative_paths {
        let scenario = load_scenario(scenario_path);
        let scenario_seed = match scenario.seeds() {
            Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
            Seeds::Free(None) => 1,
        };
        for system in SYSTEMS {
            // The service has CheckQuorum, so its old leader is gone before a new one wins if the votes split.
            let has_split_votes =
                (system.name, scenario_path.as_str()) == ("whitewater-service", "partition/split-brain.json");
            let plan = scenario.plan(scenario_seed + u64::from(has_split_votes));
            let is_system_specific =
                plan.selects_nth_message() || plan.expects_snapshots() || plan.system.bug.is_some();
            if is_system_specific && plan.system.name != system.name {
                continue;
            }
            // The `old-majority-lost` scenario adds three new voters in one membership change. The
            // service API rejects such a change, because new nodes must join as learners first.
            if (system.name, scenario_path.as_str())
                == ("whitewater-service", "membership/old-majority-lost.json")
            {
                continue;
            }
            let plan = plan_for_system(system.name, plan);
            if plan.system.name != scenario.plan(scenario_seed).system.name
                && (system.runner)().refusal(&plan).is_some()
            {
                continue;
            }
            let verdict = run_plan(plan, &Settings::default());
            let failure_details = (verdict.violations().next(), &verdict.expected);
            assert_eq!(
                verdict.outcome(),
                Outcome::Held,
                "{scenario_path} on {}: {failure_details:#?}",
                system.name
            );
            assert!(
                verdict.expected.iter().all(|expectation| expectation.held || expectation.over_seeds),
                "{scenario_path} on {}: {failure_details:#?}",
                system.name
            );
        }
    }
}

#[test]
fn every_system_passes_60_seeds_that_cover_elections_commits_and_crashes() {
    let scenario = load_scenario("campaign/default.json");
    for system in SYSTEMS {
        let mut coverage_counts = Markers::default();
        for seed in 1..=60 {
            let verdict = run_plan(plan_for_system(system.name, scenario.plan(seed)), &Settings::default());
            let failure_details = (verdict.violations().next(), &verdict.expected);
            assert_eq!(
                verdict.outcome(),
                Outcome::Held,
                "seed {seed} on {}: {failure_details:#?}",
                system.name
            );
            coverage_counts.merge(&verdict.markers);
        }
        for coverage_marker in
            [Marker::LeaderElected, Marker::Commits, Marker::Crashes, Marker::Truncated, Marker::TwoLeaders]
        {
            assert!(
                coverage_counts.count(coverage_marker) > 0,
                "{} on {}",
                coverage_marker.name(),
                system.name
            );
        }
    }
}

/// Logs are compacted after a few entries, so snapshots are taken and sent constantly.
#[test]
fn every_system_passes_with_frequent_snapshots() {
    let scenario = load_scenario("campaign/snapshots.json");
    for system in SYSTEMS {
        let mut coverage_counts = Markers::default();
        for seed in 1..=100 {
            let mut plan = plan_for_system(system.name, scenario.plan(seed));
            plan.system.options = [("snapshot_every".to_owned(), 1 + seed % 10)].into();
            let verdict = run_plan(plan, &Settings::default());
            let failure_details = (verdict.violations().next(), &verdict.expected);
            assert_eq!(
                verdict.outcome(),
                Outcome::Held,
                "seed {seed} on {}: {failure_details:#?}",
                system.name
            );
            coverage_counts.merge(&verdict.markers);
        }
        for coverage_marker in [Marker::SnapshotTaken, Marker::SnapshotInstalled] {
            assert!(
                coverage_counts.count(coverage_marker) > 100,
                "{} on {}",
                coverage_marker.name(),
                system.name
            );
        }
    }
}

/// The expected run digest (a hash of the whole run) for each scenario, system and seed, in both debug
/// and release builds. If a digest changes, saved seeds and capsules (saved failing runs) no longer
/// reproduce, so a Git commit that edits this table must give a reason.
const GOLDEN_DIGESTS: [(&str, &str, u64, u64); 13] = [
    ("partition/split-brain.json", "whitewater", 42, 0x9fa6_2510_b893_abb5),
    ("partition/split-brain.json", "noraft", 42, 0x0075_0418_913a_4d14),
    ("campaign/default.json", "whitewater", 0, 0xa287_3c52_7713_5200),
    ("campaign/default.json", "whitewater", u64::MAX, 0x6c30_3b55_528d_775c),
    ("campaign/default.json", "noraft", 7, 0xb3cd_0891_a3fd_28e7),
    ("campaign/snapshots.json", "whitewater", 3, 0x7884_e158_5a3d_47d3),
    ("campaign/membership.json", "whitewater", 1, 0x3e7c_93fa_fedd_14b2),
    ("campaign/membership.json", "whitewater", 2, 0x3f41_0676_9804_f3c7),
    ("campaign/production.json", "whitewater", 1, 0x9804_4b09_eed6_6c63),
    ("campaign/production.json", "whitewater", 2, 0xda53_04bc_ad96_11f5),
    ("campaign/leases.json", "whitewater", 1, 0x041a_ef50_b81e_8f3c),
    ("campaign/leases.json", "whitewater", 2, 0x8d79_0cb5_cbd5_8fb3),
    ("power/total-loss.json", "whitewater", 5, 0x5bee_cebc_9a1a_f830),
];

#[test]
fn digests_match_golden_values() {
    let compute_digest = |(file, system, seed, _)| {
        run_plan(plan_for_system(system, load_scenario(file).plan(seed)), &Settings::default()).digest
    };
    let actual_digests: Vec<String> =
        GOLDEN_DIGESTS.iter().map(|&golden_case| format!("0x{:016x}", compute_digest(golden_case))).collect();
    let expected_digests: Vec<String> =
        GOLDEN_DIGESTS.iter().map(|golden_case| format!("0x{:016x}", golden_case.3)).collect();
    assert_eq!(actual_digests, expected_digests);
}

#[test]
fn digest_is_independent_of_checks_and_tracing() {
    let make_plan = || load_scenario("campaign/default.json").plan(14);
    let traced_run =
        run_plan(make_plan(), &Settings { keep: TraceRetention::All, ladder: true, ..Settings::default() });
    let run_without_checks = run_plan(
        make_plan(),
        &Settings { checks: false, keep: TraceRetention::Nothing, ..Settings::default() },
    );
    assert_eq!((traced_run.digest, traced_run.steps), (run_without_checks.digest, run_without_checks.steps));
    assert!(
        traced_run.ladder.len() as u32 <= traced_run.steps
            && traced_run.trace.len() > 10_000
            && run_without_checks.trace.is_empty()
    );
    assert_ne!(
        traced_run.digest,
        run_plan(load_scenario("campaign/default.json").plan(13), &Settings::default()).digest
    );
}

#[test]
fn reused_runner_gives_same_digest_as_fresh_runner() {
    let scenario = load_scenario("campaign/default.json");
    let mut reused_runner = (SYSTEMS[0].runner)();
    for seed in [3, 9, 4, 3] {
        let verdict = reused_runner
            .run(scenario.plan(seed), &Settings::default())
            .expect("the system has what is asked for");
        assert_eq!(verdict.digest, run_plan(scenario.plan(seed), &Settings::default()).digest, "seed {seed}");
    }
}

/// Each planted bug must violate the property listed with it within the first 200 seeds of
/// `campaign/small.json`.
#[test]
fn planted_storage_and_client_bugs_are_caught_within_200_seeds() {
    let scenario = load_scenario("campaign/small.json");
    for (bug, property) in [
        ("forgets-log", Property::AcknowledgedMeansKept),
        ("forgets-vote", Property::OneVoteATerm),
        ("accepts-torn-record", Property::LogMatching),
        ("applies-retry-twice", Property::ExactlyOnce),
        ("reads-locally", Property::Linearizability),
        ("ignores-write-errors", Property::PersistBeforeSend),
    ] {
        let is_caught_by_seed = |seed| {
            let mut plan = scenario.plan(seed);
            plan.system.bug = Some(bug.into());
            run_plan(plan, &Settings::default()).violations().any(|violation| violation.property == property)
        };
        assert!((1..=200).any(is_caught_by_seed), "{bug} is not caught by {property}");
    }
}

#[test]
fn violation_lists_its_two_conflicting_events_in_chronological_order() {
    let mut plan = load_scenario("campaign/small.json").plan(2);
    plan.system.bug = Some("votes-twice".into());
    let verdict = run_plan(plan, &Settings::default());
    let violation = verdict.violation.expect("a term has two leaders");
    assert!(violation.property != Property::Panicked && violation.facts.len() == 2, "{violation:?}");
    assert!(violation.facts[0].at.step < violation.facts[1].at.step, "{violation:?}");
}

#[test]
fn error_names_the_unsupported_option_or_planted_bug() {
    let rejection_for = |system: &str, option: Option<&str>, bug: Option<&str>| {
        let mut plan = plan_for_system(system, load_scenario("election/first-leader.json").plan(1));
        plan.system.options = option.map(|name| (name.to_owned(), 1)).into_iter().collect();
        plan.system.bug = bug.map(str::to_owned);
        let system_entry = SYSTEMS.iter().find(|system_entry| system_entry.name == system).expect("listed");
        (system_entry.runner)().run(plan, &Settings::default()).expect_err("it has no such thing").0
    };
    assert!(rejection_for("noraft", None, Some("forgets-vote")).contains("no bug `forgets-vote`"));
    assert!(
        rejection_for("noraft", Some("entries_per_append"), None).contains("no option `entries_per_append`")
    );
    assert!(rejection_for("whitewater", None, Some("forgets-all")).contains("no bug `forgets-all`"));
    assert!(rejection_for("whitewater", Some("speed"), None).contains("no option `speed`"));
}

/// If a client retries a request that is not yet committed, the leader appends nothing and replies on
/// commit. A retry after the commit is appended again, because the client may have missed the reply.
#[test]
fn retry_of_uncommitted_request_is_not_appended_again() {
    let request_after = |delay_ms, operation| {
        let request_json =
            format!(r#"{{ "request": {{ "node": "leader", "client": 1, "what": {operation} }} }}"#);
        format!(r#"{{ "when": "leader elected", "after": "{delay_ms}ms", "do": {request_json} }}"#)
    };
    let timeline = [
        request_after(50, r#"{ "put": 0 }"#),
        request_after(2, r#""again""#),
        request_after(2, r#""again""#),
        request_after(50, r#""again""#),
    ];
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "again", "about": "Who asks again.", "nodes": 3, "run_for": "2s",
            "network": {{ "latency": "5ms" }}, "disk": {{ "sync": "1ms" }}, "timeline": [{}] }}"#,
        timeline.join(", ")
    );
    let scenario = Scenario::parse("again", &scenario_json).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let verdict = run_plan(scenario.plan(1), &Settings { keep: TraceRetention::All, ..Settings::default() });
    let step_has_record =
        |step, kind| verdict.trace.iter().any(|record| (record.step, record.what) == (step, kind));
    let request_records =
        verdict.trace.iter().filter(|record| record.what == RecordKind::Requested).take(timeline.len());
    let was_appended: Vec<bool> =
        request_records.map(|record| step_has_record(record.step, RecordKind::Wrote)).collect();
    assert_eq!(was_appended, [true, false, false, true]);
}
