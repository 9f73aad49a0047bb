//! Tests of saved regressions: the failing runs that `whitewater test` saves as files and
//! `whitewater test --regressions` reruns.

use crate::campaigns::fake_system::{
    FakeRunner, TempProject, assert_formats_agree, fake_scenario, verdict_for_letter,
};
use crate::campaigns::fuzz::file_names;
use crate::campaigns::saved_failures::{pass_or_fail_letter, saved_failure_json};
use crate::common::{cli_command, stderr, stdout};
use std::fs;
use whitewater_sim::run::Runner;

const REGRESSIONS_DIR: &str = "whitewater-regressions";

/// Creates a project for the fake system, with `files` (name and contents) as saved regressions.
fn fake_project(test_name: &str, files: &[(&str, &str)]) -> TempProject {
    let project = TempProject::new(test_name, &[""; 0]);
    project.write_file("whitewater.toml", "system = \"fake\"\n");
    files.iter().for_each(|(name, text)| project.write_file(&format!("{REGRESSIONS_DIR}/{name}"), text));
    project
}

fn run_regressions(project: &TempProject, report_dir: &str, extra_args: &str) -> (u8, String) {
    project.run(&format!(
        "test --regressions --project @/whitewater.toml --report-dir @/{report_dir} {extra_args}"
    ))
}

/// Runs the real binary in the project's folder. Returns the exit code and all output.
fn run_binary(project: &TempProject, command_line: &str) -> (i32, String) {
    let output = cli_command(&Vec::from_iter(command_line.split(' ')))
        .current_dir(&project.root)
        .output()
        .expect("it starts");
    (output.status.code().expect("it exits"), stderr(&output) + &stdout(&output))
}

/// The names and contents of the regression files.
fn saved_regressions(project: &TempProject) -> Vec<(String, String)> {
    let name_and_contents =
        |name: String| (name.clone(), project.read_file(&format!("{REGRESSIONS_DIR}/{name}")));
    file_names(&project.root.join(REGRESSIONS_DIR)).into_iter().map(name_and_contents).collect()
}

/// Creates a project that tests the built-in Raft with one short scenario, named "mine".
fn built_in_project(test_name: &str) -> TempProject {
    let project = fake_project(test_name, &[]);
    project.write_file("whitewater.toml", "scenarios = [\"mine.json\"]\n");
    project.write_file("mine.json", &fake_scenario("mine").replace("fake", "whitewater"));
    project
}

const FIND_BUG_COMMAND: &str = "test -k mine --budget 1000 --bug forgets-vote";

#[test]
#[ignore = "slow"]
fn a_saved_regression_fails_exactly_while_the_bug_exists() {
    let project = built_in_project("regressions-cycle");
    let (exit_code, first_output) = run_binary(&project, &format!("{FIND_BUG_COMMAND} -v"));
    assert_eq!(exit_code, 1, "{first_output}");
    let files = saved_regressions(&project);
    assert!(
        matches!(&files[..], [_, (original_file, _)] if original_file.ends_with(".original.json")),
        "{files:?}"
    );
    assert_eq!(run_binary(&project, &format!("{FIND_BUG_COMMAND} --first-seed 50 --no-shrink")).0, 1);
    project.write_file("whitewater.toml", "");
    fs::remove_file(project.root.join("mine.json")).unwrap();
    let (exit_code, text) = run_binary(&project, "test --regressions --bug forgets-vote");
    assert_eq!(exit_code, 1, "{text}");
    let replay_args = text.lines().find_map(|line| line.split_once("whitewater replay ")).unwrap().1;
    assert_eq!(run_binary(&project, &format!("replay {replay_args}")).0, 1);
    let (exit_code, fixed_output) = run_binary(&project, "test --regressions -v");
    assert!(exit_code == 0 && fixed_output.contains("with its original seed"), "{fixed_output}");
    let file = format!("{REGRESSIONS_DIR}/{}", files[0].0);
    assert_eq!(run_binary(&project, &format!("replay {file}")).0, 1);
    let (exit_code, run_output) = run_binary(&project, &format!("run {file}"));
    assert!(exit_code == 0 && run_output.contains("test --regressions"), "{run_output}");

    let known_failure_lines =
        first_output.lines().filter(|line| line.contains(" = \"") || line.contains("[[known_failure]]"));
    let waiver = "[[waiver]]\nproperty = \"persist_before_send\"\nreason = \"by design\"".to_owned();
    for exemption_toml in [Vec::from_iter(known_failure_lines).join("\n"), waiver] {
        project.write_file("whitewater.toml", &exemption_toml);
        let (exit_code, text) = run_binary(&project, "test --regressions --bug forgets-vote -v");
        assert!(exit_code == 0 && text.contains("0 regressions passed, 0 failed, 1 skipped"), "{text}");
        assert!(text.contains("reason: ") && !text.contains("did not occur"), "{text}");
    }
    assert_eq!(saved_regressions(&project), files);
}

#[test]
#[ignore = "slow"]
fn merge_saves_the_same_regressions_as_an_unsharded_run() {
    let (unsharded_project, sharded_project) =
        (built_in_project("regressions-whole"), built_in_project("regressions-parts"));
    run_binary(&unsharded_project, &format!("{FIND_BUG_COMMAND} --no-shrink"));
    for shard in 1..=2 {
        run_binary(
            &sharded_project,
            &format!("{FIND_BUG_COMMAND} --no-shrink --shard {shard}/2 --report-dir shards/{shard}"),
        );
    }
    assert!(!sharded_project.root.join(REGRESSIONS_DIR).exists());
    for _ in 0..2 {
        assert_eq!(run_binary(&sharded_project, "merge shards").0, 1);
        assert_eq!(saved_regressions(&sharded_project), saved_regressions(&unsharded_project));
    }
}

#[test]
#[ignore = "slow"]
fn regression_is_detected_with_its_original_seed_or_a_similar_schedule() {
    let original_scenario = fake_scenario("removed").replace("\"1s\"", "\"1s\", \"seed\": 4");
    let files = [("a.json", &*saved_failure_json("log_matching")), ("a.original.json", &original_scenario)];
    let fails_on_original_seed: fn() -> Box<dyn Runner> =
        || Box::new(FakeRunner(|plan| verdict_for_letter(plan, pass_or_fail_letter(plan.seed == 4))));
    for (runner, expected_text) in [
        (fails_on_original_seed, "with its original seed 4"),
        (
            || Box::new(FakeRunner(|plan| verdict_for_letter(plan, pass_or_fail_letter(plan.seed == 6)))),
            "in a nearby schedule",
        ),
        (
            || Box::new(FakeRunner(|plan| verdict_for_letter(plan, pass_or_fail_letter(plan.seed > 99)))),
            "in a nearby schedule",
        ),
    ] {
        let project = TempProject { new_runner: runner, ..fake_project("regressions-moved", &files) };
        let (exit_code, text) = run_regressions(&project, "reports", "");
        assert!(exit_code == 1 && text.contains(expected_text), "{text}");
        assert_eq!(project.run("replay @/reports/reproduced/regression-a.json").0, 1);
    }
}

#[test]
#[ignore = "slow"]
fn liveness_failure_with_altered_timing_is_not_a_regression() {
    let runner: fn() -> Box<dyn Runner> =
        || Box::new(FakeRunner(|plan| verdict_for_letter(plan, if plan.seed == 99 { 'p' } else { 'l' })));
    let files =
        [("a.json", &*saved_failure_json("log_matching")), ("b.json", &*saved_failure_json("progress"))];
    assert_eq!(
        run_regressions(
            &TempProject { new_runner: runner, ..fake_project("regressions-stall", &files) },
            "reports",
            ""
        )
        .0,
        0
    );
}

#[test]
#[ignore = "slow"]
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
    let capsule_on_seed_1 = |name| saved_failure_json("log_matching").replace("a-p", name).replace("99", "1");
    for (text, expected_code, count_field) in [
        (saved_failure_json("progress"), 0, "passed"),
        (capsule_on_seed_1("a-v"), 1, "failed"),
        (fake_scenario("a-u"), 3, "failed"),
        (capsule_on_seed_1("a-s"), 3, "cannot_run"),
        ("<<<<<<< ours".to_owned(), 3, "cannot_run"),
    ] {
        let project = fake_project("regressions-formats", &[("a.json", &text)]);
        let (exit_code, json) = run_regressions(&project, "reports", "--format json");
        let result = serde_json::from_str::<serde_json::Value>(&json).unwrap()["result"].take();
        let junit = project.read_file("reports/latest/junit.xml");
        assert!(
            junit.contains("regression a.json") && junit.contains("<failure") == (expected_code != 0),
            "{junit}"
        );
        assert!(project.read_file("reports/latest/summary.md").contains(result["text"].as_str().unwrap()));
        assert!(
            exit_code == expected_code && result["regressions"][count_field] == 1,
            "{exit_code}: {result}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn merging_sharded_regression_runs_requires_every_shard() {
    let project = fake_project(
        "regressions-shards",
        &[("a.json", &fake_scenario("a-p")), ("b.json", &fake_scenario("b-v"))],
    );
    let run_shard = |shard_number: u8| {
        run_regressions(&project, &format!("shards/{shard_number}"), &format!("--shard {shard_number}/3")).0
    };
    assert_eq!((run_shard(1), run_shard(3), project.merge("").0), (0, 0, 3));
    assert_eq!((run_shard(2), project.merge("").0), (1, 1));
    assert_eq!(project.run("replay @/merged/reproduced/regression-b.json").0, 1);
    run_regressions(&project, "whole", "");
    assert_eq!(
        project.read_file("merged/latest/summary.json"),
        project.read_file("whole/latest/summary.json")
    );
    project.write_file(&format!("{REGRESSIONS_DIR}/b.json"), &fake_scenario("b-p"));
    assert_eq!((run_shard(2), project.merge("").0), (0, 2));
}

#[test]
#[ignore = "slow"]
fn differently_shrunk_copies_of_a_failure_get_different_file_names() {
    let [our_project, their_project] =
        [("ours", ""), ("theirs", " --no-shrink")].map(|(branch, extra_args)| {
            let project = built_in_project(&format!("regressions-{branch}"));
            assert_eq!(run_binary(&project, &format!("{FIND_BUG_COMMAND}{extra_args}")).0, 1);
            project
        });
    let (our_files, their_files) = (saved_regressions(&our_project), saved_regressions(&their_project));
    assert_ne!(our_files[0].1, their_files[0].1);
    assert_ne!(our_files[0].0, their_files[0].0);
    // The merge subcommand does not run the saved regressions, so it can detect a duplicate regression
    // only by its file name.
    fs::rename(their_project.root.join("reports"), our_project.root.join("theirs")).unwrap();
    assert_eq!(run_binary(&our_project, "merge theirs").0, 1);
    assert_eq!(saved_regressions(&our_project), our_files);
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn saved_failure_is_inconclusive_if_a_known_failure_ends_the_run_first() {
    let project = fake_project("regressions-inconclusive", &[]);
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/command/program.sh");
    let text = saved_failure_json("log_matching").replace("fake", "program").replace("47ms", "1s");
    project.write_file("whitewater.toml", &format!("program = 'sh \"{script}\" catches'"));
    project.write_file("a.json", &fake_scenario("a-p").replace("fake", "program"));
    project.write_file(&format!("{REGRESSIONS_DIR}/a.json"), &text);
    project.write_file("reports/failures/a.json", &text);
    let (exit_code, failure_output) = run_binary(&project, "run a.json -v");
    assert_eq!(exit_code, 1, "{failure_output}");
    let known_failure_lines =
        failure_output.lines().filter(|line| line.contains(" = \"") || line.contains("[[known_failure]]"));
    let config_text =
        project.read_file("whitewater.toml") + "\n" + &Vec::from_iter(known_failure_lines).join("\n");
    project.write_file("whitewater.toml", &config_text);
    for (command_line, expected_text) in [
        ("test --regressions -v", "0 regressions passed, 0 failed, 1 skipped"),
        ("fuzz a.json --seed 1", "SKIP saved failure"),
    ] {
        let (exit_code, text) = run_binary(&project, command_line);
        assert!(
            exit_code == 0 && text.contains(expected_text) && !text.contains("no longer reproduces"),
            "{text}"
        );
        assert!(text.contains("a.json: a known failure ended"), "{text}");
    }
}
