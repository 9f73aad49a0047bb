//! A state machine has the same workflow as a cluster: regressions, known failures, shards and reports.

use super::{Project, assert_contains, queue};
use serde_json::Value;

/// The words of the last command that the output suggests, without `whitewater`.
fn last_command(text: &str) -> Vec<&str> {
    let line = text.lines().rfind(|line| line.starts_with("  whitewater ")).unwrap();
    line.split_whitespace().skip(1).collect()
}

#[test]
fn failure_is_saved_replayed_and_retested_until_it_is_fixed() {
    let project = Project::new("regression", "merges");
    let text = project.run(&["test"], 1);
    assert_contains(&project.run(&last_command(&text), 1), "      returns Ok(None)");
    let [regression] = &project.regressions()[..] else { panic!("{text}") };
    assert_contains(&project.run(&["why", regression], 1), "Likely cause: restore keeps state");

    let text = project.run(&["test"], 1);
    assert_contains(&text, "0 regressions passed, 1 failed");
    assert_eq!(project.regressions().len(), 1);
    project.run(&last_command(&project.run(&["test", "--regressions"], 1)), 1);

    project.set_machine("", "");
    assert_contains(
        &project.run(&["test", "--regressions"], 0),
        "PASSED state machine queue: 1 regression passed",
    );
    assert_contains(&project.run(&["replay", regression], 5), "no failure");
    project.set_machine("rejects", "");
    assert_contains(&project.run(&["test", "--regressions"], 3), "its commands are now rejected");
    project.set_machine("merges", "");
    project.run(&["test", "--regressions"], 1);
}

#[test]
fn regression_that_cannot_run_does_not_pass() {
    let project = Project::new("broken-regression", "omits-field");
    project.run(&["test"], 1);
    let file = &project.regressions()[0];
    let text = project.read(file);
    project.set_machine("", "");
    for (damaged_text, reason) in [
        (text[..text.len() / 2].to_owned(), "EOF while parsing"),
        (text.replace("\"version\": 1", "\"version\": 2"), "update Whitewater"),
        (text.replace("\"node\":2", "\"node\":9"), "steps must be ordered by node"),
        (text.replace("\"do\":\"snapshot\"", "\"do\":\"snapsot\""), "unknown variant `snapsot`"),
    ] {
        project.write(file, &damaged_text);
        assert_contains(&project.run(&["test", "--regressions"], 3), reason);
        assert_contains(&project.run(&["why", file], 2), reason);
    }
    project.write(file, &format!("\u{feff}{}", text.replace('\n', "\r\n")));
    project.run(&["test", "--regressions"], 0);
    project.write("whitewater.toml", "");
    assert_contains(&project.run(&["test", "--regressions"], 3), "no `machine` is set");
}

#[test]
fn capsule_of_format_1_still_reproduces() {
    let project = Project::new("format-1", "omits-field");
    project.write("saved.json", include_str!("format-1.json"));
    assert_contains(&project.run(&["why", "saved.json"], 1), "next_id = 0");
}

#[test]
fn known_failure_passes_but_hides_no_other_field() {
    let project = Project::new("known", "omits-field");
    project.run(&["test", "--record-known-failures"], 0);
    let project_file = project.read("whitewater.toml");
    assert_contains(&project_file, "cause = \"machine: state differs after restore: [0].next_id\"");
    assert_contains(&project.run(&["test"], 0), "with known failures; KNOWN: state_machine_safety");
    assert!(project.regressions().is_empty());
    project.write("whitewater.toml", &project_file.replace("omits-field", "omits-field+omits-sessions"));
    assert_contains(&project.run(&["test"], 1), "sessions[");
    std::fs::remove_file(project.path().join(&project.regressions()[0])).unwrap();

    let runs_line = project_file.lines().find(|line| line.starts_with("runs = ")).unwrap();
    project.write("whitewater.toml", &project_file.replace(&format!("\n{runs_line}\n"), "\nruns = 1\n"));
    let text = project.run(&["test"], 1);
    assert_contains(&text, "known failure is more frequent than recorded");
    assert_contains(&project.run(&last_command(&text), 1), "next_id");
    project.run(&["test", "--no-known-failures"], 1);
}

#[test]
#[ignore = "slow"]
fn report_is_the_same_for_any_threads_and_shards() {
    for (variants, exit) in [("merges", 1), ("", 0), ("idle", 3)] {
        let project = Project::new(&format!("shards-{variants}"), variants);
        for shard in ["1", "2", "3"] {
            // One shard cannot know that the others lack evidence too.
            project.run(
                &["test", "--profile=whole", "--shard", &format!("{shard}/3"), "--report-dir", shard],
                exit % 3,
            );
        }
        assert_contains(
            &project.run(&["merge", "1", "3"], if exit == 1 { 1 } else { 3 }),
            "1 of 3 shards missing",
        );
        project.run(&["merge", "1", "2", "3"], exit);
        let merged = project.read("reports/latest/summary.json");
        for threads in ["1", "4"] {
            _ = std::fs::remove_dir_all(project.path().join("whitewater-regressions"));
            project.run(&["test", "--profile=whole", "-j", threads], exit);
            assert_eq!(project.read("reports/latest/summary.json"), merged, "{variants}");
        }
    }
}

#[test]
fn fail_fast_stops_at_the_same_seed_for_any_threads() {
    let project = Project::new("fail-fast", "shallow-copy");
    let run = |threads| {
        _ = std::fs::remove_dir_all(project.path().join("whitewater-regressions"));
        project.run(&["test", "--fail-fast", "--progress", "none", "-j", threads], 1)
    };
    let text = run("1");
    assert_contains(&text, " passed, 1 failed, ");
    assert_eq!(run("4"), text);
}

#[test]
fn every_format_shows_the_failure() {
    let project = Project::new("formats", "omits-field");
    let ndjson = project.run(&["test", "--profile=whole", "-q", "--format", "ndjson"], 1);
    let lines = ndjson.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    assert_eq!(lines.filter(|line| line["line"] == "machine" && line["failures"][0]["runs"] != 0).count(), 1);
    let junit = project.read("reports/latest/junit.xml");
    let document = roxmltree::Document::parse(&junit).unwrap();
    let failure = document.descendants().find(|node| node.has_tag_name("failure")).unwrap();
    assert_contains(failure.text().unwrap(), "Likely cause: a snapshot and a restore");
    assert_contains(&junit, "machine/replicas: passing runs");
    assert_contains(
        &project.read("reports/latest/summary.md"),
        "whitewater replay reports/failures/machine-",
    );
    assert_contains(
        &project.run(&["test", "--profile=whole", "--format", "github"], 1),
        "::error title=whitewater%3A state machine",
    );
    project.run(&["report", "reports"], 0);
    // A cluster's campaign shares the report folder.
    project.run(&["fuzz", "campaign/small", "--seeds", "1"], 0);
}

#[test]
fn seed_can_be_explained_and_shrunk() {
    let project = Project::new("seed", "omits-field");
    project.run(&["test", "--no-shrink"], 1);
    let failure = &project.summary()["machine"]["failures"][0];
    let seed = failure["seed"].as_str().unwrap();
    assert_eq!(failure["cause"], Value::Null);
    assert_contains(&project.run(&["why", "machine/replicas", "--seed", seed], 1), "Likely cause");
    let capsule = format!("reports/failures/{}", failure["capsule"].as_str().unwrap());
    project.run(&["shrink", &capsule, "-o", "small.json"], 0);
    assert!(project.read("small.json").len() < project.read(&capsule).len());
    assert_contains(&project.run(&["export", "svg", "small.json"], 2), "not a state machine's");
    assert_contains(&project.run(&["replay", "small.json", "-i"], 2), "only on clusters");
    assert_contains(&project.run(&["why", "machine/upgrade"], 2), "no old build");
    assert_contains(&project.run(&["why", "small.json", "--no-project"], 2), "pass --machine");
}

#[test]
fn cluster_and_state_machine_run_in_one_test() {
    let project = Project::new("both", "");
    project.set_machine("", "system = \"whitewater\"");
    let text =
        project.run(&["test", "--budget", "9_000_000", "--only", "suite/small", "--only", "replicas"], 0);
    assert_contains(&text, "PASSED built-in Raft, state machine queue");
    project.set_machine("node-id", "system = \"whitewater\"");
    assert_contains(
        &project.run(&["test", "--budget", "2_000_000", "--only", "suite/small", "-v"], 0),
        "not tested: the state machine",
    );
    project.run(&["test", "--budget", "2_000_000", "--only", "suite/small", "--only", "replicas"], 1);
}

#[test]
fn option_names_the_machine_in_suggested_commands() {
    let project = Project::new("option", "");
    let text = project.run(
        &[
            "test",
            "--no-project",
            "--machine",
            &queue::program("merges"),
            "--only",
            "replicas",
            "--budget",
            "50000",
        ],
        1,
    );
    let command = text.lines().rfind(|line| line.starts_with("  whitewater ")).unwrap();
    let words = shlex::split(command).unwrap();
    project.run(&Vec::from_iter(words.iter().skip(1).map(String::as_str)), 1);
}

#[test]
#[ignore = "the next test starts it, and expects it to fail"]
fn queue_under_cargo_test() {
    whitewater_cli::assert_machine::<queue::Queue<false>>(&["--only", "replicas", "--budget", "20000", "-v"]);
}

#[test]
fn cargo_test_fails_saves_a_regression_and_replays() {
    const TEST_NAME: &str = "machine::workflow::queue_under_cargo_test";
    let project = Project::new("cargo-test", "");
    project.write("whitewater.toml", "");
    let run_test = |variants: &str, args: &[&str]| {
        let mut command = std::process::Command::new(std::env::current_exe().unwrap());
        command.args([TEST_NAME, "--exact", "--ignored"]).args(args).env(queue::VARIANTS_ENV_VAR, variants);
        let output = command.current_dir(project.path()).env_remove("GITHUB_STEP_SUMMARY").output().unwrap();
        (output.status.success(), String::from_utf8(output.stdout).unwrap())
    };
    let (has_passed, text) = run_test("omits-field", &[]);
    assert!(!has_passed);
    assert_contains(&text, &format!("  cargo test {TEST_NAME} -- replay reports/"));
    assert_contains(&run_test("omits-field", &["replay", &project.regressions()[0]]).1, "n1  starts");
    let (has_passed, text) = run_test("", &["--show-output"]);
    assert!(has_passed, "{text}");
    // A test would ignore the project key.
    assert!(text.contains("--old-machine") && !text.contains("old_machine"), "{text}");
}

#[test]
fn failure_has_one_name_and_is_the_default_input() {
    let (project, name) =
        (Project::new("one-name", "merges"), "replica states differ (state_machine_safety)");
    assert_contains(&project.run(&["test"], 1), &format!("FAIL {name}"));
    assert_contains(&project.read("reports/latest/junit.xml"), name);
    assert_contains(&project.run(&["why"], 1), &format!("FAIL {name}"));
    assert_contains(&project.run(&["report"], 0), "wrote reports.html");
    assert_contains(&project.run(&["test", "--regressions"], 1), &format!("FAIL {name}, regression "));
    assert_contains(&project.run(&["replay"], 1), &format!("FAIL {name}"));
}

#[test]
fn default_input_needs_the_machine_that_the_campaign_was_given() {
    let (project, machine) = (Project::new("default-input", ""), queue::program("merges"));
    project.run(&["test", "--machine", &machine], 1);
    assert_contains(&project.run(&["why"], 2), "the latest campaign ran with --machine");
    project.run(&["why", "--machine", &machine], 1);
}
