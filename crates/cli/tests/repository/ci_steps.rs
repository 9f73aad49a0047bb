//! Tests of the scripts in `.ci`: the build fails if a CI step fails, or if a step is skipped
//! without being on the list of allowed skips.

use crate::REPO_ROOT;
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

#[test]
fn parallel_ci_script_fails_if_either_command_fails() {
    let both_succeed = |make_target: &str, command: &str| {
        let mut parallel_runner = Command::new(".ci/beside");
        parallel_runner
            .args([make_target, command])
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        parallel_runner.output().expect("bash and make are installed").status.success()
    };
    let results =
        [both_succeed("help", "true"), both_succeed("help", "false"), both_succeed("no-such-target", "true")];
    assert_eq!(results, [true, false, false]);
}
