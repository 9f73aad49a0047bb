//! Regression tests: what `test` saves, and when `test --regressions` passes.

use crate::campaigns::fake_system::{FakeRunner, Project, assert_formats_agree, fake_scenario, verdict_for};
use crate::campaigns::fuzz::file_names;
use crate::campaigns::saved_failures::{capsule_json, outcome_letter};
use crate::common::{cli_command, stderr, stdout};
use std::fs;
use whitewater_sim::run::Runner;

const REGRESSIONS_DIR: &str = "whitewater-regressions";

/// A project for the fake system with these regression files.
fn fake_project(test: &str, files: &[(&str, &str)]) -> Project {
    let project = Project::new(test, &[""; 0]);
    project.write("whitewater.toml", "system = \"fake\"\n");
    files.iter().for_each(|(name, text)| project.write(&format!("{REGRESSIONS_DIR}/{name}"), text));
    project
}

fn run_regressions(project: &Project, reports: &str, extra: &str) -> (u8, String) {
    project.run(&format!("test --regressions --project @/whitewater.toml --report-dir @/{reports} {extra}"))
}

/// Runs the real binary in the project's folder. Returns the exit code and all output.
fn run_binary(project: &Project, line: &str) -> (i32, String) {
    let output =
        cli_command(&Vec::from_iter(line.split(' '))).current_dir(&project.root).output().expect("it starts");
    (output.status.code().expect("it exits"), stderr(&output) + &stdout(&output))
}

/// The names and contents of the regression files.
fn saved_regressions(project: &Project) -> Vec<(String, String)> {
    let with_text = |name: String| (name.clone(), project.read(&format!("{REGRESSIONS_DIR}/{name}")));
    file_names(&project.root.join(REGRESSIONS_DIR)).into_iter().map(with_text).collect()
}

/// A project for the built-in Raft with one short scenario, `mine`.
fn built_in_project(test: &str) -> Project {
    let project = fake_project(test, &[]);
    project.write("whitewater.toml", "scenarios = [\"mine.json\"]\n");
    project.write("mine.json", &fake_scenario("mine").replace("fake", "whitewater"));
    project
}

const FIND_BUG: &str = "test -k mine --budget 1000 --bug forgets-vote";

#[test]
fn a_saved_regression_fails_exactly_while_the_bug_exists() {
    let project = built_in_project("regressions-cycle");
    let (code, report) = run_binary(&project, FIND_BUG);
    assert_eq!(code, 1, "{report}");
    let files = saved_regressions(&project);
    assert!(matches!(&files[..], [_, (original, _)] if original.ends_with(".original.json")), "{files:?}");
    assert_eq!(run_binary(&project, &format!("{FIND_BUG} --first-seed 50 --no-shrink")).0, 1);
    project.write("whitewater.toml", "");
    fs::remove_file(project.root.join("mine.json")).unwrap();
    let (code, text) = run_binary(&project, "test --regressions --bug forgets-vote");
    assert_eq!(code, 1, "{text}");
    let replay = text.lines().find_map(|line| line.split_once("whitewater replay ")).unwrap().1;
    assert_eq!(run_binary(&project, &format!("replay {replay}")).0, 1);
    let (code, fixed) = run_binary(&project, "test --regressions -v");
    assert!(code == 0 && fixed.contains("with its original seed"), "{fixed}");
    let file = format!("{REGRESSIONS_DIR}/{}", files[0].0);
    assert_eq!(run_binary(&project, &format!("replay {file}")).0, 1);
    let (code, run) = run_binary(&project, &format!("run {file}"));
    assert!(code == 0 && run.contains("test --regressions"), "{run}");

    let entries = report.lines().filter(|line| line.contains(" = \"") || line.contains("[[known_failure]]"));
    let waiver = "[[waiver]]\nproperty = \"persist_before_send\"\nreason = \"by design\"".to_owned();
    for exemption in [Vec::from_iter(entries).join("\n"), waiver] {
        project.write("whitewater.toml", &exemption);
        let (code, text) = run_binary(&project, "test --regressions --bug forgets-vote");
        assert!(code == 0 && text.contains("0 regressions passed, 0 failed, 1 skipped"), "{text}");
        assert!(text.contains("reason: ") && !text.contains("did not occur"), "{text}");
    }
    assert_eq!(saved_regressions(&project), files);
}

#[test]
fn merge_saves_the_same_regressions_as_an_unsharded_run() {
    let (unsharded, sharded) = (built_in_project("regressions-whole"), built_in_project("regressions-parts"));
    run_binary(&unsharded, &format!("{FIND_BUG} --no-shrink"));
    for shard in 1..=2 {
        run_binary(
            &sharded,
            &format!("{FIND_BUG} --no-shrink --shard {shard}/2 --report-dir shards/{shard}"),
        );
    }
    assert!(!sharded.root.join(REGRESSIONS_DIR).exists());
    for _ in 0..2 {
        assert_eq!(run_binary(&sharded, "merge shards").0, 1);
        assert_eq!(saved_regressions(&sharded), saved_regressions(&unsharded));
    }
}

#[test]
fn regression_is_detected_with_original_seed_or_nearby_schedule() {
    let original = fake_scenario("removed").replace("\"1s\"", "\"1s\", \"seed\": 4");
    let files = [("a.json", &*capsule_json("log_matching")), ("a.original.json", &original)];
    let same_seed: fn() -> Box<dyn Runner> =
        || Box::new(FakeRunner(|plan| verdict_for(plan, outcome_letter(plan.seed == 4))));
    for (runner, evidence) in [
        (same_seed, "with its original seed 4"),
        (
            || Box::new(FakeRunner(|plan| verdict_for(plan, outcome_letter(plan.seed == 6)))),
            "in a nearby schedule",
        ),
        (
            || Box::new(FakeRunner(|plan| verdict_for(plan, outcome_letter(plan.seed > 99)))),
            "in a nearby schedule",
        ),
    ] {
        let project = Project { runner, ..fake_project("regressions-moved", &files) };
        let (code, text) = run_regressions(&project, "reports", "");
        assert!(code == 1 && text.contains(evidence), "{text}");
        assert_eq!(project.run("replay @/reports/reproduced/regression-a.json").0, 1);
    }
}

#[test]
fn a_nearby_schedule_need_not_meet_the_deadline_of_a_capsule() {
    let runner: fn() -> Box<dyn Runner> =
        || Box::new(FakeRunner(|plan| verdict_for(plan, if plan.seed == 99 { 'p' } else { 'l' })));
    let files = [("a.json", &*capsule_json("log_matching")), ("b.json", &*capsule_json("progress"))];
    assert_eq!(
        run_regressions(&Project { runner, ..fake_project("regressions-stall", &files) }, "reports", "").0,
        0
    );
}

#[test]
fn regression_results_are_counted_in_every_output_format() {
    assert_eq!(
        assert_formats_agree(|format| run_regressions(
            &fake_project("regressions-none", &[]),
            "reports",
            format
        ))
        .0,
        4
    );
    let first_seed = |name| capsule_json("log_matching").replace("a-p", name).replace("99", "1");
    for (text, exit, counter) in [
        (capsule_json("progress"), 0, "passed"),
        (first_seed("a-v"), 1, "failed"),
        (fake_scenario("a-u"), 3, "failed"),
        (first_seed("a-s"), 3, "cannot_run"),
        ("<<<<<<< ours".to_owned(), 3, "cannot_run"),
    ] {
        let project = fake_project("regressions-formats", &[("a.json", &text)]);
        let (code, json) = run_regressions(&project, "reports", "--format json");
        let result = serde_json::from_str::<serde_json::Value>(&json).unwrap()["result"].take();
        let junit = project.read("reports/latest/junit.xml");
        assert!(junit.contains("regression a.json") && junit.contains("<failure") == (exit != 0), "{junit}");
        assert!(project.read("reports/latest/summary.md").contains(result["text"].as_str().unwrap()));
        assert!(code == exit && result["regressions"][counter] == 1, "{code}: {result}");
    }
}

#[test]
fn shards_split_the_regressions_and_merge_needs_all_of_them() {
    let project = fake_project(
        "regressions-shards",
        &[("a.json", &fake_scenario("a-p")), ("b.json", &fake_scenario("b-v"))],
    );
    let shard =
        |number: u8| run_regressions(&project, &format!("shards/{number}"), &format!("--shard {number}/3")).0;
    assert_eq!((shard(1), shard(3), project.merge("").0), (0, 0, 3));
    assert_eq!((shard(2), project.merge("").0), (1, 1));
    assert_eq!(project.run("replay @/merged/reproduced/regression-b.json").0, 1);
    run_regressions(&project, "whole", "");
    assert_eq!(project.read("merged/latest/summary.json"), project.read("whole/latest/summary.json"));
    project.write(&format!("{REGRESSIONS_DIR}/b.json"), &fake_scenario("b-p"));
    assert_eq!((shard(2), project.merge("").0), (0, 2));
}

#[test]
fn branches_that_shrink_one_failure_differently_do_not_share_a_file_name() {
    let [ours, theirs] = [("ours", ""), ("theirs", " --no-shrink")].map(|(branch, extra)| {
        let project = built_in_project(&format!("regressions-{branch}"));
        assert_eq!(run_binary(&project, &format!("{FIND_BUG}{extra}")).0, 1);
        project
    });
    let (our_files, their_files) = (saved_regressions(&ours), saved_regressions(&theirs));
    assert_ne!(our_files[0].1, their_files[0].1);
    assert_ne!(our_files[0].0, their_files[0].0);
    // `merge` does not run the saved regressions, so it can detect a duplicate only by file name.
    fs::rename(theirs.root.join("reports"), ours.root.join("theirs")).unwrap();
    assert_eq!(run_binary(&ours, "merge theirs").0, 1);
    assert_eq!(saved_regressions(&ours), our_files);
}

#[cfg(unix)]
#[test]
fn a_known_failure_that_ends_its_runs_makes_a_saved_failure_inconclusive() {
    let project = fake_project("regressions-inconclusive", &[]);
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/command/program.sh");
    let text = capsule_json("log_matching").replace("fake", "program").replace("47ms", "1s");
    project.write("whitewater.toml", &format!("program = 'sh \"{script}\" catches'"));
    project.write("a.json", &fake_scenario("a-p").replace("fake", "program"));
    project.write(&format!("{REGRESSIONS_DIR}/a.json"), &text);
    project.write("reports/failures/a.json", &text);
    let (code, failed) = run_binary(&project, "run a.json");
    assert_eq!(code, 1, "{failed}");
    let entry = failed.lines().filter(|line| line.contains(" = \"") || line.contains("[[known_failure]]"));
    let file = project.read("whitewater.toml") + "\n" + &Vec::from_iter(entry).join("\n");
    project.write("whitewater.toml", &file);
    for (line, result) in [
        ("test --regressions -v", "0 regressions passed, 0 failed, 1 inconclusive"),
        ("fuzz a.json --seed 1", "SKIP saved failure"),
    ] {
        let (code, text) = run_binary(&project, line);
        assert!(code == 0 && text.contains(result) && !text.contains("no longer reproduces"), "{text}");
        assert!(text.contains("a.json: inconclusive: a known failure ended"), "{text}");
    }
}
