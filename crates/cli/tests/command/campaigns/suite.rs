//! `test`: budgets, adapting scenarios to a system, sharding, and the requirements for a pass.

use super::fake_system::{FakeRunner, Project, assert_formats_agree};
use crate::common::{CALM_JSON, cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with};
use crate::exit_codes::passing_verdict;
use serde_json::Value;
use std::path::Path;
use std::process::Output;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::Plan;
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};
use whitewater_systems::SYSTEMS;

fn run_cli(folder: &Path, line: &str) -> Output {
    cli_command(&line.split(' ').collect::<Vec<_>>()).current_dir(folder).output().expect("it starts")
}

fn run_json(folder: &Path, line: &str) -> Value {
    let output = run_cli(folder, &format!("{line} --format json"));
    let mut json: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    json["env"].take();
    json
}

#[test]
fn merged_shards_equal_an_unsharded_run() {
    for (bug, exit) in [("", 0), (" --bug forgets-vote", 1)] {
        let folder = temp_dir("suite-shards");
        let line = format!("test -k small -k reads --budget 100000 --no-shrink{bug}");
        for shard in 1..=2 {
            run_cli(&folder, &format!("{line} -j3 --shard {shard}/2 --report-dir shards/{shard}"));
        }
        let unsharded = run_json(&folder, &format!("{line} -j1"));
        assert_eq!(unsharded["exit"], exit);
        assert_eq!(run_json(&folder, "merge shards --report-dir merged"), unsharded);
        let markdown = std::fs::read_to_string(folder.join("merged/latest/summary.md")).unwrap();
        assert!(
            markdown.contains("tested: 2 scenarios") && markdown.contains("without --only"),
            "{markdown}"
        );
        run_cli(&folder, &format!("{line} --profile ci --shard 2/2 --report-dir shards/2"));
        assert_eq!(run_cli(&folder, "merge shards").status.code(), Some(2));
    }
}

#[test]
fn campaigns_are_fitted_to_an_adapter_and_reproduce_by_name() {
    let folder = temp_dir("suite-fitted");
    let json = run_json(&folder, "test --system noraft --budget 1 -k snapshots -k late -k mixed -k leases");
    assert_eq!((&json["result"]["runs"]["passed"], &json["exit"]), (&3.into(), &0.into()));
    let notes = json["result"]["notes"].to_string();
    assert!(notes.contains("snapshot_every=0..10") && notes.contains("Ability::Transfer"), "{notes}");
    let rerun = run_json(&folder, "run suite/snapshots --system noraft --seed 1");
    assert_eq!(rerun["scenarios"][0]["digest"].as_str().unwrap(), json["scenarios"][0]["digest"]);
}

#[test]
fn profiles_scale_the_seeds_and_unreached_goals_do_not_fail() {
    let project = "scenarios = ['own']\n[options]\nentries_per_append = [3, 5]\n\
                   [profile.default]\nbudget = 20000\n[profile.mine]\nseeds = 'new'\nskip = ['reads']";
    let scenario = CALM_JSON.replace(r#""leader_within": "2s""#, r#""sometimes": "term > 99""#);
    let folder =
        temp_dir_with("suite-profiles", &[("whitewater.toml", project), ("own/calm.json", &scenario)]);
    for (profile, runs) in [("default", "2 runs passed"), ("ci", "20 runs passed")] {
        let output = run_cli(&folder, &format!("test -k calm --profile {profile}"));
        for expected in [runs, "term > 99` in calm", "entries_per_append=3..5", "PASSED"] {
            assert!(stdout(&output).contains(expected), "{expected}: {output:?}");
        }
    }
    let line = "test -k calm -k reads --profile mine";
    let random = run_json(&folder, line);
    let seed = random["suite"]["first_seed"].as_str().unwrap();
    assert_ne!(seed, "1");
    assert_eq!(random["suite"]["not_tested"][0]["what"], "suite/reads");
    assert_eq!(run_json(&folder, &format!("{line} --first-seed {seed}")), random);
    std::fs::write(folder.join("own/calm.json"), CALM_JSON.replace("2s", "1ms")).unwrap();
    assert_eq!(run_cli(&folder, "test -k calm").status.code(), Some(3));
}

#[test]
fn invalid_or_empty_selection_does_not_pass() {
    let folder = temp_dir_with("suite-errors", &[("typo/whitewater.toml", "[profile.ci]\nskip = ['smal']")]);
    for (subfolder, line, exit, message) in [
        ("", "test --profile cj", 2, "available: ci, default, nightly"),
        ("", "test --profile nightly --shard 1/2", 2, "--first-seed"),
        ("", "test --budget 0", 2, "positive"),
        ("", "test --bug forgets-vot", 2, "forgets-vote"),
        ("", "test -k nothing", 4, "no whitewater.toml, so this tests the built-in Raft"),
        ("typo", "test", 2, "did you mean `small`?"),
    ] {
        let output = run_cli(&folder.join(subfolder), line);
        assert!(output.status.code() == Some(exit) && stderr(&output).contains(message), "{output:?}");
    }
}

fn verdict(plan: &Plan, commits: u64, settling: RecoveryOutcome, reads: u64) -> Verdict {
    let mut throughput = Histogram::default();
    throughput.add(reads);
    Verdict { commits, settling, measures: vec![(Measure::Throughput, throughput)], ..passing_verdict(plan) }
}

#[test]
fn suite_passes_only_with_commits_reads_and_a_liveness_check() {
    let check = |runner, exit, message: &str| {
        let project = Project { runner, ..Project::new("suite-evidence", &["unused"]) };
        let line = "test --system fake -k reads --budget 1";
        let (code, result) =
            assert_formats_agree(|format| project.run(&format!("{line} --report-dir @/r {format}")));
        assert!(code == exit && result["text"].to_string().contains(message), "{result}");
        assert!(result["notes"].to_string().contains("accepts any option"), "{result}");
        for shard in 1..=2 {
            project.run(&format!("{line} --shard {shard}/2 --report-dir @/shards/{shard}"));
        }
        assert_eq!(project.merge("").0, exit);
    };
    check(|| Box::new(FakeRunner(|plan| Ok(verdict(plan, 1, RecoveryOutcome::Settled, 9)))), 0, "PASSED");
    check(
        || Box::new(FakeRunner(|plan| Ok(verdict(plan, 0, RecoveryOutcome::Settled, 9)))),
        3,
        "no client operation",
    );
    check(
        || Box::new(FakeRunner(|plan| Ok(verdict(plan, 1, RecoveryOutcome::Impossible, 9)))),
        3,
        "no run passed",
    );
    check(
        || Box::new(FakeRunner(|plan| Ok(verdict(plan, 1, RecoveryOutcome::Settled, 0)))),
        3,
        "reads do not complete",
    );
}

#[test]
fn assert_suite_panics_with_the_failure_report() {
    let folder = temp_dir("suite-function");
    let args = ["-q", "-k", "small", "--budget", "50000", "--no-shrink", "--report-dir", path_str(&folder)];
    whitewater_cli::assert_suite(SYSTEMS[0], &args);
    // Run as a shard, because shards save no regression files, which would end up in this crate.
    let buggy_args = [&args[..], &["--bug", "forgets-vote", "--shard", "1/2"]].concat();
    let panic =
        std::panic::catch_unwind(|| whitewater_cli::assert_suite(SYSTEMS[0], &buggy_args)).unwrap_err();
    let message = panic.downcast_ref::<String>().unwrap();
    assert!(message.contains("persist_before_send") && message.contains("cargo run -- replay"), "{message}");
}

#[test]
fn overrides_apply_to_selected_scenarios_and_save_no_regression() {
    let folder = temp_dir("suite-selection");
    let line = "test -k small --budget 100000 --no-shrink";
    let seeds = |line: &str| run_json(&folder, line)["scenarios"][0]["seeds"].take();
    assert_eq!(seeds(&format!("{line} --set nodes=5")), seeds(line));
    assert_eq!(run_json(&folder, &format!("{line} --set network.latency=2s --fail-fast"))["exit"], 3);
    assert!(!folder.join("whitewater-regressions").exists());
    let typo = run_cli(&folder, &format!("{line} -k tpyo"));
    assert!(typo.status.code() == Some(2) && stderr(&typo).contains("tpyo matches no"), "{typo:?}");
}

#[test]
fn performance_bounds_apply_only_under_the_conditions_of_their_measurement() {
    for (project, extra, has_bounds) in [
        ("", "", true),
        ("[options]\ncheck_quorum = true", "", false),
        ("[assume]\nordered_links = true", "", false),
        ("", " --set network.latency=20ms", false),
    ] {
        let folder = temp_dir_with("suite-bounds", &[("whitewater.toml", project)]);
        let run = stdout(&run_cli(&folder, &format!("run suite/liveness -v{extra}")));
        assert_eq!(run.contains("expect failover time"), has_bounds, "{project}{extra}: {run}");
        if !has_bounds {
            let test = stdout(&run_cli(&folder, &format!("test -k liveness --budget 1{extra}")));
            assert!(test.contains("not tested: performance bounds") && test.contains("PASSED"), "{test}");
        }
    }
}
