//! Tests of the scripts in `.ci`: the build fails if a CI step fails, or if a step is skipped
//! without being on the list of allowed skips. The Makefile must not leave out a test target.

use crate::REPO_ROOT;
use crate::workflows::{CI_WORKFLOW, load_workflow, workflow_steps};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Runs `script` as a CI step, and then the CI summary script. Returns whether both succeeded, and
/// the last line of their output.
fn run_step_and_summary(script: &str, strict_mode_value: &str) -> (bool, String) {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"rm -rf "$CARGO_TARGET_DIR" && .ci/step one sh -c "$0" && .ci/summary"#, script]);
    shell
        .env("CARGO_TARGET_DIR", concat!(env!("CARGO_TARGET_TMPDIR"), "/steps"))
        .env("STRICT", strict_mode_value);
    let output = shell.current_dir(REPO_ROOT).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).lines().last().unwrap().to_owned())
}

#[test]
fn strict_ci_fails_on_a_skipped_step_unless_the_skip_is_allowed() {
    for (script, strict_mode_value, should_pass, expected) in [
        ("true", "1", true, "passed; skipped: nothing"),
        ("false", "", false, "one (FAILED)"),
        ("echo skipped: slurm: absent", "", true, "passed; skipped: slurm"),
        ("echo skipped: slurm: absent", "1", false, "FAILED: slurm was skipped"),
        ("echo skipped: slurm-daemons: no root", "1", true, "passed; skipped: slurm-daemons"),
    ] {
        let (passed, last_line) = run_step_and_summary(script, strict_mode_value);
        assert!(passed == should_pass && last_line.contains(expected), "{script}: {last_line}");
    }
}

/// Cargo neither builds nor runs a target with `test = false` unless it is named.
#[test]
fn makefile_names_every_test_target_that_cargo_leaves_out() {
    let root = Path::new(REPO_ROOT);
    let makefile = fs::read_to_string(root.join("Makefile")).unwrap();
    let slow_targets = makefile.lines().find_map(|line| line.strip_prefix("SLOW_TARGETS := ")).unwrap();
    let mut named: Vec<&str> = slow_targets.split(' ').chain(["browser"]).collect();
    let mut left_out = Vec::new();
    for entry in fs::read_dir(root.join("crates")).unwrap() {
        let manifest = fs::read_to_string(entry.unwrap().path().join("Cargo.toml")).unwrap_or_default();
        for table in manifest.split("\n[") {
            if table.starts_with("[test]]") && table.contains("\ntest = false") {
                let name = table.lines().find_map(|line| line.strip_prefix("name = ")).unwrap();
                left_out.push(name.trim_matches('"').to_owned());
            }
        }
    }
    named.sort_unstable();
    left_out.sort_unstable();
    assert_eq!(left_out, named);
}

/// The steps that `make` would run for `target`, by name.
fn planned_steps(target: &str) -> Vec<(String, String)> {
    let mut make = Command::new("make");
    // The playground's step calls make, so even a dry run would start it.
    make.args(["--dry-run", "--assume-old=test-playground", target]);
    make.env_remove("BRIEF").env_remove("MAKEFLAGS").current_dir(REPO_ROOT);
    let output = make.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let steps = String::from_utf8(output.stdout).unwrap();
    let steps = steps.lines().filter_map(|line| line.strip_prefix(".ci/step "));
    let split_name = |step: &str| match step.strip_prefix('\'') {
        Some(rest) => rest.split_once('\'').map(|(name, command)| (name.to_owned(), command.to_owned())),
        None => step.split_once(' ').map(|(name, command)| (name.to_owned(), command.to_owned())),
    };
    steps.filter_map(split_name).collect()
}

#[test]
#[cfg(unix)]
fn each_push_runs_a_part_of_every_group_and_each_night_runs_everything() {
    if crate::tools::skips_without(&["make"]) {
        return;
    }
    let mut brief = planned_steps("test-ci");
    brief.extend(planned_steps("test-builds"));
    let whole = planned_steps("test-all");
    let is_left_out = |name: &&str| brief.iter().all(|(brief_name, _)| brief_name != name);
    let left_out: Vec<&str> = whole.iter().map(|(name, _)| name.as_str()).filter(is_left_out).collect();
    assert_eq!(left_out, ["test runners"], "the other steps of its group remain");
    let skips_long_tests = |(_, command): &(String, String)| command.contains("--skip=machine::production::");
    assert!(brief.iter().any(skips_long_tests) && !whole.iter().any(skips_long_tests));

    let workflow = load_workflow(CI_WORKFLOW);
    let steps = workflow_steps(&workflow);
    assert!(steps.iter().any(|step| step["run"].as_str() == Some(".ci/run ${{ matrix.target }}")));
    let targets = workflow["jobs"]["test"]["strategy"]["matrix"]["target"].as_str().unwrap();
    assert!(
        targets.contains(r#"'pull_request') && '["test-ci", "test-builds"]' || '["test-all"]'"#),
        "{targets}"
    );
    assert!(workflow["on"]["schedule"][0]["cron"].as_str().is_some());
}
