//! CI fails if a step fails, or if it skips a step that is not on the allow list.

use crate::ROOT;
use std::process::Command;

/// Runs `script` as a CI step, followed by the summary. Returns whether both succeeded, and the
/// last line of output.
fn run_step_and_summary(script: &str, strict: &str) -> (bool, String) {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"rm -rf "$CARGO_TARGET_DIR" && .ci/step one sh -c "$0" && .ci/summary"#, script]);
    shell.env("CARGO_TARGET_DIR", concat!(env!("CARGO_TARGET_TMPDIR"), "/steps")).env("STRICT", strict);
    let output = shell.current_dir(ROOT).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).lines().last().unwrap().to_owned())
}

#[test]
fn skipped_steps_are_reported_and_only_allowed_skips_pass_in_ci() {
    for (script, strict, should_pass, expected) in [
        ("true", "1", true, "passed; skipped: nothing"),
        ("false", "", false, "one (FAILED)"),
        ("echo skipped: slurm: absent", "", true, "passed; skipped: slurm"),
        ("echo skipped: slurm: absent", "1", false, "FAILED: slurm was skipped"),
        ("echo skipped: slurm-daemons: no root", "1", true, "passed; skipped: slurm-daemons"),
    ] {
        let (passed, line) = run_step_and_summary(script, strict);
        assert!(passed == should_pass && line.contains(expected), "{script}: {line}");
    }
}

#[test]
fn beside_script_fails_if_either_parallel_command_fails() {
    let passes = |target: &str, command: &str| {
        let mut beside = Command::new(".ci/beside");
        beside.args([target, command]).current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        beside.output().expect("bash and make are installed").status.success()
    };
    let results = [passes("help", "true"), passes("help", "false"), passes("no-such-target", "true")];
    assert_eq!(results, [true, false, false]);
}
