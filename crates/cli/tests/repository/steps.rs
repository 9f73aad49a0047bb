//! CI cannot pass with a failed step, or with a skip that is not on its list.

use crate::ROOT;
use std::process::Command;

/// Runs a script as a step, and then the summary. Returns whether both succeeded, and the last line.
fn summary(script: &str, strict: &str) -> (bool, String) {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"rm -rf "$CARGO_TARGET_DIR" && .ci/step one sh -c "$0" && .ci/summary"#, script]);
    shell.env("CARGO_TARGET_DIR", concat!(env!("CARGO_TARGET_TMPDIR"), "/steps")).env("STRICT", strict);
    let output = shell.current_dir(ROOT).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).lines().last().unwrap().to_owned())
}

#[test]
fn skips_are_named_and_only_listed_ones_pass_in_ci() {
    for (script, strict, passes, last) in [
        ("true", "1", true, "passed; skipped: nothing"),
        ("false", "", false, "one (FAILED)"),
        ("echo skipped: slurm: absent", "", true, "passed; skipped: slurm"),
        ("echo skipped: slurm: absent", "1", false, "FAILED: slurm was skipped"),
        ("echo skipped: slurm-daemons: no root", "1", true, "passed; skipped: slurm-daemons"),
    ] {
        let (passed, line) = summary(script, strict);
        assert!(passed == passes && line.contains(last), "{script}: {line}");
    }
}

#[test]
fn a_failure_on_either_side_of_beside_fails() {
    let passes = |target: &str, command: &str| {
        let mut beside = Command::new(".ci/beside");
        beside.args([target, command]).current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        beside.output().expect("bash and make are installed").status.success()
    };
    let results = [passes("help", "true"), passes("help", "false"), passes("no-such-target", "true")];
    assert_eq!(results, [true, false, false]);
}
