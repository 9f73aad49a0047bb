//! Tests of the `--program` flag, which runs a Raft implementation as an external process. The
//! tests check the diagnostics for a program that misbehaves.

#[cfg(unix)]
mod limits;

use crate::common::{FAULT_FREE_JSON, cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with};
use std::process::Output;

/// Returns the command line that starts the fake node program `program.sh`. `fault` selects how
/// the program misbehaves.
fn program_command(fault: &str) -> String {
    format!("sh '{}/tests/command/program.sh' {fault}", env!("CARGO_MANIFEST_DIR"))
}

/// Runs the CLI with `args` in a fresh folder. The system under test is the fake node program
/// `program.sh`, which misbehaves as `fault` selects.
fn run_with_program(test_name: &str, args: &[&str], fault: &str) -> Output {
    let folder = temp_dir_with(test_name, &[("calm.json", FAULT_FREE_JSON)]);
    cli_command(args)
        .args(["--program", &program_command(fault)])
        .current_dir(folder)
        .output()
        .expect("it starts")
}

/// Splits `output` into exit code, stdout and stderr.
fn split_output(output: &Output) -> (Option<i32>, String, String) {
    (output.status.code(), stdout(output), stderr(output))
}

#[test]
fn protocol_check_accepts_a_conforming_external_program() {
    let (exit_code, printed, _) = split_output(&run_with_program("program-check", &["check"], ""));
    assert!(exit_code == Some(0) && printed.contains("nobody 1.0 follows the protocol"), "{printed}");
    assert!(printed.contains("nothing was committed"), "{printed}");
}

#[test]
fn debugger_says_where_to_see_the_fields_of_a_node() {
    let args = ["replay", "calm.json", "--exec", "g 3; p n1"];
    let (_, printed, errors) = split_output(&run_with_program("program-fields", &args, ""));
    assert!(printed.contains("replay with `--pause-at "), "{printed}{errors}");
}

#[test]
fn output_before_the_first_response_is_skipped() {
    let (exit_code, printed, errors) =
        split_output(&run_with_program("program-chatters", &["check"], "chatters"));
    assert!(exit_code == Some(0) && printed.contains("nobody 1.0 follows the protocol"), "{printed}{errors}");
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
        let (exit_code, _, errors) =
            split_output(&run_with_program(&format!("program-{fault}"), &["check"], fault));
        assert!(exit_code == Some(2) && errors.contains(expected), "{fault}: {errors}");
    }
}

#[test]
fn nondeterministic_program_is_reported_with_likely_causes() {
    let (exit_code, _, errors) = split_output(&run_with_program("program-counts", &["check"], "counts"));
    assert!(exit_code == Some(6) && errors.contains("hash map iteration order"), "{errors}");
}

#[test]
fn program_exit_fails_the_run_and_remaining_seeds_continue() {
    let (exit_code, printed, _) = split_output(&run_with_program(
        "program-fuzz",
        &["fuzz", "calm.json", "--seeds", "5", "--no-shrink"],
        "dies",
    ));
    assert!(exit_code == Some(1) && printed.contains("(panicked), 5 runs"), "{printed}");
    assert!(printed.contains("the program exited (exit status: 3)"), "{printed}");
}

#[test]
fn unreproducible_program_exit_still_reports_its_message() {
    let (exit_code, printed, _) = split_output(&run_with_program(
        "program-ages",
        &["fuzz", "calm.json", "--seeds", "2", "-j1"],
        "ages",
    ));
    assert!(exit_code == Some(6) && printed.contains("(exit status: 3)\n        worn out"), "{printed}");
}

#[test]
fn reported_size_of_a_shrunk_run_matches_the_saved_run() {
    let args = ["fuzz", "calm.json", "--seeds", "1", "-j1", "--format", "json"];
    let parse_json = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect("it is JSON");
    let report = parse_json(&stdout(&run_with_program("program-wears", &args, "wears")));
    let test_dir = temp_dir("program-wears-moved").with_file_name("program-wears");
    let saved_failure_entry =
        test_dir.join("reports/failures").read_dir().expect("there are failures").next();
    let saved_failure_text =
        std::fs::read_to_string(saved_failure_entry.expect("there is one").expect("it is listed").path());
    let failing_step = parse_json(&saved_failure_text.expect("it is readable"))["found"]["step"]
        .as_u64()
        .expect("it has a step");
    assert_eq!(report["kinds"][0]["shrunk"]["to"]["steps"], failing_step);
}

#[test]
#[ignore = "slow"]
fn unresponsive_program_times_out() {
    let (exit_code, printed, _) =
        split_output(&run_with_program("program-hangs", &["run", "calm.json"], "hangs"));
    assert!(exit_code == Some(1) && printed.contains("the program did not respond within 5 s"), "{printed}");
}

#[test]
fn replay_never_executes_the_program_named_in_a_saved_failure() {
    run_with_program("program-capsule", &["fuzz", "calm.json", "--seeds", "1", "--no-shrink"], "dies");
    let test_dir = temp_dir("program-capsule-moved").with_file_name("program-capsule");
    let failure_files = test_dir.join("reports/failures").read_dir().expect("there are failures");
    let capsule_file =
        failure_files.map(|file| file.expect("it is listed").path()).next().expect("there is one");
    let run_replay = |extra_args: &[&str]| {
        cli_command(&["replay", path_str(&capsule_file)]).args(extra_args).output().expect("it starts")
    };
    let (exit_code, _, errors) = split_output(&run_replay(&[]));
    assert!(
        exit_code == Some(2) && errors.contains("recorded with an external program; pass `--program"),
        "{errors}"
    );
    let suggested_args = errors.split('`').nth(1).and_then(shlex::split);
    assert_eq!(suggested_args, Some(vec!["--program".to_owned(), program_command("dies")]), "{errors}");
    let (exit_code, printed, _) = split_output(&run_replay(&["--program", &program_command("dies")]));
    assert!(exit_code == Some(1) && printed.contains("Reproduced: panicked at step 5"), "{printed}");
}

#[test]
fn unstartable_program_or_incompatible_flags_exit_with_2() {
    let folder = temp_dir_with("program-usage", &[("calm.json", FAULT_FREE_JSON)]);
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
        let (exit_code, _, errors) = split_output(&output);
        assert!(exit_code == Some(2) && errors.contains(expected), "{args:?}: {errors}");
    }
}

#[test]
fn python_project_template_is_created_but_never_overwritten() {
    let folder = temp_dir("program-new");
    let run_new = || {
        cli_command(&["new", "mine", "--language", "python"])
            .current_dir(&folder)
            .output()
            .expect("it starts")
    };
    let (exit_code, printed, _) = split_output(&run_new());
    assert!(exit_code == Some(0) && printed.contains("whitewater test"), "{printed}");
    assert!(folder.join("mine/raft.py").is_file() && folder.join("mine/whitewater.py").is_file());
    let (exit_code, _, errors) = split_output(&run_new());
    assert!(exit_code == Some(2) && errors.contains("mine already exists; choose another name"), "{errors}");
}

#[test]
fn go_project_template_is_created_but_never_overwritten() {
    let folder = temp_dir("program-new-go");
    let run_new =
        |args: &[&str]| split_output(&cli_command(args).current_dir(&folder).output().expect("it starts"));
    assert_eq!(run_new(&["new", "mine", "--language", "go"]).0, Some(0));
    assert!(folder.join("mine/whitewater/simbuild/overlay/runtime.go.txt").is_file());
    for (language, expected) in [("go", "mine already exists"), ("python", "pass --language go")] {
        let (exit_code, _, errors) = run_new(&["new", "mine", "--language", language, "--kit", "6.5840"]);
        assert!(exit_code == Some(2) && errors.contains(expected), "{errors}");
    }
}

#[test]
fn java_project_template_has_every_source_file_and_no_kits() {
    let folder = temp_dir("program-new-java");
    let run_new =
        |args: &[&str]| split_output(&cli_command(args).current_dir(&folder).output().expect("it starts"));
    for (kit, expected) in [("store", "not Java"), ("6.5840", "written in Go")] {
        let (exit_code, _, errors) = run_new(&["new", "mine", "--language", "java", "--kit", kit]);
        assert!(exit_code == Some(2) && errors.contains(expected), "{errors}");
    }
    assert!(!folder.join("mine").exists());
    assert_eq!(run_new(&["new", "mine", "--language", "java"]).0, Some(0));
    for subfolder in ["", "whitewater"] {
        let sources = format!("{}/../clients/java/{subfolder}", env!("CARGO_MANIFEST_DIR"));
        for entry in std::fs::read_dir(sources).expect("the client exists") {
            let name = entry.expect("the folder is readable").file_name();
            let is_written = folder.join("mine").join(subfolder).join(&name).is_file();
            assert!(is_written || !name.to_string_lossy().ends_with(".java"), "{name:?} is not embedded");
        }
    }
}

/// Extracts the external program's debug output from a text trace, as (step number, line) pairs.
fn debug_output_lines(trace: &str) -> Vec<(u64, String)> {
    let parse_line = |line: &str| {
        let (columns, text) = line.split_once(" log: ")?;
        Some((columns.split_whitespace().nth(1)?.parse().ok()?, text.to_owned()))
    };
    trace.lines().filter_map(parse_line).collect()
}

/// The lines that `program.sh` logs up to and including step `last_step`.
fn expected_debug_output(last_step: u64) -> Vec<(u64, String)> {
    (1..=last_step).map(|step| (step, format!("event {step}."))).collect()
}

#[test]
fn program_stderr_appears_once_in_the_trace_at_its_step() {
    for args in [
        ["run", "calm.json", "--trace", "short"],
        ["run", "calm.json", "--trace", "full"],
        ["replay", "calm.json", "--exec", "where; p; s; s; why; s; s"],
    ] {
        let (exit_code, printed, errors) =
            split_output(&run_with_program("program-logs", &args, "catches logs"));
        assert_eq!(
            (exit_code, debug_output_lines(&printed)),
            (Some(1), expected_debug_output(5)),
            "{printed}{errors}"
        );
        assert!(!errors.contains("event"), "{errors}");
    }
}

#[test]
fn program_stderr_is_exported_without_changing_the_run_digest() {
    let export_events = |fault| -> Vec<serde_json::Value> {
        let lines = stdout(&run_with_program("program-events", &["export", "ndjson", "calm.json"], fault));
        lines.lines().map(|line| serde_json::from_str(line).expect("it is JSON")).collect()
    };
    let (events_with_logs, events_without_logs) = (export_events("catches logs"), export_events("catches"));
    let lines = events_with_logs
        .iter()
        .filter_map(|event| Some((event["step"].as_u64()?, event["log_lines"][0].as_str()?.to_owned())));
    assert_eq!(lines.collect::<Vec<_>>(), expected_debug_output(5));
    assert_eq!(events_with_logs.last(), events_without_logs.last());
}

#[test]
fn last_stderr_lines_of_a_crashed_program_are_shown_without_tracing() {
    for fault in ["catches logs", "dies logs"] {
        let (_, printed, errors) =
            split_output(&run_with_program("program-last-lines", &["run", "calm.json"], fault));
        assert_eq!(printed.matches("event 5.").count(), 1, "{printed}");
        assert!(errors.contains("`--trace short` shows each line"), "{errors}");
    }
}

#[test]
fn stderr_flood_does_not_block_and_its_last_lines_are_kept() {
    let lines = debug_output_lines(&stdout(&run_with_program(
        "program-floods",
        &["run", "calm.json", "--trace", "full"],
        "floods",
    )));
    assert_eq!((lines.len(), lines.last()), (200, Some(&(5, "unfinished".to_owned()))));
}

#[test]
fn replay_pauses_before_the_requested_step_so_a_debugger_can_attach() {
    let replay_pausing_at = |step| {
        split_output(&run_with_program(
            "program-pause",
            &["replay", "calm.json", "--pause-at", step],
            "catches logs",
        ))
    };
    let (exit_code, _, errors) = replay_pausing_at("4");
    let (before_pause, after_pause) = errors.split_once("gdb -p ").expect("it pauses");
    assert_eq!(
        (exit_code, before_pause.matches("event ").count(), after_pause.matches("event ").count()),
        (Some(1), 3, 2)
    );
    let (exit_code, _, errors) = replay_pausing_at("6");
    assert!(exit_code == Some(2) && errors.contains("the run ends at step 5"), "{errors}");
}
