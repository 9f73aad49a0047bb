//! `--program`: diagnostics for a Raft implementation that runs as an external program and
//! misbehaves.

#[cfg(unix)]
mod limits;

use crate::common::{CALM_JSON, cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with};
use std::process::Output;

/// The command line that starts `program.sh`. `fault` selects how it misbehaves.
fn program_command(fault: &str) -> String {
    format!("sh '{}/tests/command/program.sh' {fault}", env!("CARGO_MANIFEST_DIR"))
}

/// Runs the command in a fresh folder, against `program.sh` with the given fault.
fn run_in(test: &str, args: &[&str], fault: &str) -> Output {
    let folder = temp_dir_with(test, &[("calm.json", CALM_JSON)]);
    cli_command(args)
        .args(["--program", &program_command(fault)])
        .current_dir(folder)
        .output()
        .expect("it starts")
}

/// Splits `output` into exit code, stdout and stderr.
fn unpack(output: &Output) -> (Option<i32>, String, String) {
    (output.status.code(), stdout(output), stderr(output))
}

#[test]
fn check_accepts_a_program_that_follows_the_protocol() {
    let (code, printed, _) = unpack(&run_in("program-check", &["check"], ""));
    assert!(code == Some(0) && printed.contains("nobody 1.0 follows the protocol"), "{printed}");
    assert!(printed.contains("nothing was committed"), "{printed}");
}

#[test]
fn protocol_errors_are_reported_with_location_and_help() {
    for (fault, expected) in [
        ("misspells", "at `effects[0]`: `set_electoin_timer` is unknown; did you mean `set_election_timer`?"),
        ("prints", "on the program's stdout, got `the timer has fired`; print logs to stderr"),
        ("catches", ": no timer"),
        ("repeats", "unexpected output from the program: `{}`, `{}`; print exactly one response per event"),
        ("dies", "the program exited (exit status: 3)\n        there is no timer\n          in this program"),
    ] {
        let (code, _, errors) = unpack(&run_in(&format!("program-{fault}"), &["check"], fault));
        assert!(code == Some(2) && errors.contains(expected), "{fault}: {errors}");
    }
}

#[test]
fn nondeterministic_program_is_reported_with_likely_causes() {
    let (code, _, errors) = unpack(&run_in("program-counts", &["check"], "counts"));
    assert!(code == Some(6) && errors.contains("hash map iteration order"), "{errors}");
}

#[test]
fn program_exit_fails_the_run_and_remaining_seeds_continue() {
    let (code, printed, _) =
        unpack(&run_in("program-fuzz", &["fuzz", "calm.json", "--seeds", "5", "--no-shrink"], "dies"));
    assert!(code == Some(1) && printed.contains("(panicked), 5 runs"), "{printed}");
    assert!(printed.contains("the program exited (exit status: 3)"), "{printed}");
}

#[test]
fn unreproducible_program_exit_still_reports_its_message() {
    let (code, printed, _) =
        unpack(&run_in("program-ages", &["fuzz", "calm.json", "--seeds", "2", "-j1"], "ages"));
    assert!(code == Some(6) && printed.contains("(exit status: 3)\n        worn out"), "{printed}");
}

#[test]
fn reported_shrunk_size_matches_the_saved_capsule() {
    let args = ["fuzz", "calm.json", "--seeds", "1", "-j1", "--format", "json"];
    let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect("it is JSON");
    let report = json(&stdout(&run_in("program-wears", &args, "wears")));
    let test_dir = temp_dir("program-wears-moved").with_file_name("program-wears");
    let capsule = test_dir.join("reports/failures").read_dir().expect("there are failures").next();
    let capsule = std::fs::read_to_string(capsule.expect("there is one").expect("it is listed").path());
    let step = json(&capsule.expect("it is readable"))["found"]["step"].as_u64().expect("it has a step");
    assert_eq!(report["kinds"][0]["shrunk"]["to"]["steps"], step);
}

#[test]
fn unresponsive_program_times_out() {
    let (code, printed, _) = unpack(&run_in("program-hangs", &["run", "calm.json"], "hangs"));
    assert!(code == Some(1) && printed.contains("the program did not respond within 5 s"), "{printed}");
}

#[test]
fn replay_suggests_but_never_starts_the_program_in_a_capsule() {
    run_in("program-capsule", &["fuzz", "calm.json", "--seeds", "1", "--no-shrink"], "dies");
    let test_dir = temp_dir("program-capsule-moved").with_file_name("program-capsule");
    let failures = test_dir.join("reports/failures").read_dir().expect("there are failures");
    let capsule = failures.map(|file| file.expect("it is listed").path()).next().expect("there is one");
    let replay = |extra: &[&str]| {
        cli_command(&["replay", path_str(&capsule)]).args(extra).output().expect("it starts")
    };
    let (code, _, errors) = unpack(&replay(&[]));
    assert!(
        code == Some(2) && errors.contains("recorded with an external program; pass `--program"),
        "{errors}"
    );
    let suggested = errors.split('`').nth(1).and_then(shlex::split);
    assert_eq!(suggested, Some(vec!["--program".to_owned(), program_command("dies")]), "{errors}");
    let (code, printed, _) = unpack(&replay(&["--program", &program_command("dies")]));
    assert!(code == Some(1) && printed.contains("Reproduced: panicked at step 5"), "{printed}");
}

#[test]
fn unstartable_program_or_incompatible_flags_exit_with_2() {
    let folder = temp_dir_with("program-usage", &[("calm.json", CALM_JSON)]);
    let valid_program = program_command("");
    for (args, expected) in [
        (vec!["--program", "./no-such-raft"], "cannot start `./no-such-raft`"),
        (vec!["--program", "'x"], "has an unclosed quote"),
        (vec!["--program", &valid_program, "--system", "noraft"], "cannot be used together"),
        (vec!["--program", &valid_program, "--bug", "forgets-vote"], "nobody has no bug `forgets-vote`"),
        (
            vec!["--program", &valid_program, "--set", "system={\"program\":{\"speed\":1}}"],
            "program.sh' ` has no option `speed`; valid options: patience; to declare it",
        ),
    ] {
        let output =
            cli_command(&["run", "calm.json"]).args(&args).current_dir(&folder).output().expect("it starts");
        let (code, _, errors) = unpack(&output);
        assert!(code == Some(2) && errors.contains(expected), "{args:?}: {errors}");
    }
}

#[test]
fn new_writes_a_python_skeleton_and_refuses_to_overwrite_it() {
    let folder = temp_dir("program-new");
    let run_new = || {
        cli_command(&["new", "mine", "--language", "python"])
            .current_dir(&folder)
            .output()
            .expect("it starts")
    };
    let (code, printed, _) = unpack(&run_new());
    assert!(code == Some(0) && printed.contains("whitewater test"), "{printed}");
    assert!(folder.join("mine/raft.py").is_file() && folder.join("mine/whitewater.py").is_file());
    let (code, _, errors) = unpack(&run_new());
    assert!(code == Some(2) && errors.contains("mine already exists; choose another name"), "{errors}");
}

#[test]
fn a_go_project_overwrites_nothing() {
    let folder = temp_dir("program-new-go");
    let run_new =
        |args: &[&str]| unpack(&cli_command(args).current_dir(&folder).output().expect("it starts"));
    assert_eq!(run_new(&["new", "mine", "--language", "go"]).0, Some(0));
    assert!(folder.join("mine/whitewater/simbuild/overlay/runtime.go.txt").is_file());
    for (language, expected) in [("go", "mine already exists"), ("python", "pass --language go")] {
        let (code, _, errors) = run_new(&["new", "mine", "--language", language, "--kit", "6.5840"]);
        assert!(code == Some(2) && errors.contains(expected), "{errors}");
    }
}

/// The log lines in a text trace, each with its step.
fn log_lines(trace: &str) -> Vec<(u64, String)> {
    let parse = |line: &str| {
        let (columns, text) = line.split_once(" log: ")?;
        Some((columns.split_whitespace().nth(1)?.parse().ok()?, text.to_owned()))
    };
    trace.lines().filter_map(parse).collect()
}

/// The lines that `program.sh` logs up to and including step `last_step`.
fn expected_log(last_step: u64) -> Vec<(u64, String)> {
    (1..=last_step).map(|step| (step, format!("event {step}."))).collect()
}

#[test]
fn program_stderr_appears_once_in_the_trace_at_its_step() {
    for args in [
        ["run", "calm.json", "--trace", "short"],
        ["run", "calm.json", "--trace", "full"],
        ["replay", "calm.json", "--exec", "where; p; s; s; why; s; s"],
    ] {
        let (code, out, errors) = unpack(&run_in("program-logs", &args, "catches logs"));
        assert_eq!((code, log_lines(&out)), (Some(1), expected_log(5)), "{out}{errors}");
        assert!(!errors.contains("event"), "{errors}");
    }
}

#[test]
fn events_carry_log_lines_and_logging_keeps_the_digest() {
    let export = |fault| -> Vec<serde_json::Value> {
        let lines = stdout(&run_in("program-events", &["export", "ndjson", "calm.json"], fault));
        lines.lines().map(|line| serde_json::from_str(line).expect("it is JSON")).collect()
    };
    let (noisy, silent) = (export("catches logs"), export("catches"));
    let lines = noisy
        .iter()
        .filter_map(|event| Some((event["step"].as_u64()?, event["log_lines"][0].as_str()?.to_owned())));
    assert_eq!(lines.collect::<Vec<_>>(), expected_log(5));
    assert_eq!(noisy.last(), silent.last());
}

#[test]
fn the_last_lines_before_a_crash_are_shown_without_a_trace() {
    for fault in ["catches logs", "dies logs"] {
        let (_, out, errors) = unpack(&run_in("program-last-lines", &["run", "calm.json"], fault));
        assert_eq!(out.matches("event 5.").count(), 1, "{out}");
        assert!(errors.contains("`--trace short` shows each line"), "{errors}");
    }
}

#[test]
fn stderr_flood_does_not_block_and_its_last_lines_are_kept() {
    let lines =
        log_lines(&stdout(&run_in("program-floods", &["run", "calm.json", "--trace", "full"], "floods")));
    assert_eq!((lines.len(), lines.last()), (200, Some(&(5, "unfinished".to_owned()))));
}

#[test]
fn a_paused_run_executes_once_and_stops_before_the_step() {
    let pause =
        |step| unpack(&run_in("program-pause", &["replay", "calm.json", "--pause-at", step], "catches logs"));
    let (code, _, errors) = pause("4");
    let (before, after) = errors.split_once("gdb -p ").expect("it pauses");
    assert_eq!((code, before.matches("event ").count(), after.matches("event ").count()), (Some(1), 3, 2));
    let (code, _, errors) = pause("6");
    assert!(code == Some(2) && errors.contains("the run ends at step 5"), "{errors}");
}
