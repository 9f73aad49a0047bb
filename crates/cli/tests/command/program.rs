//! `--program`: what a person sees whose Raft is a program of its own, and does something wrong.

#[cfg(unix)]
mod limits;

use crate::common::{CALM, folder, folder_with, process, stderr, stdout, text};
use std::process::Output;

/// The command that starts `program.sh`. Its argument says what it does wrong.
fn program(fault: &str) -> String {
    format!("sh '{}/tests/command/program.sh' {fault}", env!("CARGO_MANIFEST_DIR"))
}

/// The command in a folder of its own, with this program.
fn run_in(place: &str, args: &[&str], fault: &str) -> Output {
    let folder = folder_with(place, &[("calm.json", CALM)]);
    process(args).args(["--program", &program(fault)]).current_dir(folder).output().expect("it starts")
}

/// Code, standard output and standard error.
fn told(output: &Output) -> (Option<i32>, String, String) {
    (output.status.code(), stdout(output), stderr(output))
}

#[test]
fn a_program_that_keeps_to_the_protocol_is_told_so() {
    let (code, said, _) = told(&run_in("program-check", &["check"], ""));
    assert!(code == Some(0) && said.contains("nobody 1.0 follows the protocol"), "{said}");
    assert!(said.contains("nothing was committed"), "{said}");
}

#[test]
fn mistakes_are_told_with_their_place_and_a_remedy() {
    for (fault, expected) in [
        ("misspells", "at `effects[0]`: `set_electoin_timer` is unknown; did you mean `set_election_timer`?"),
        ("prints", "on the program's stdout, got `the timer has fired`; print logs to stderr"),
        ("catches", ": no timer"),
        ("repeats", "unexpected output from the program: `{}`, `{}`; print exactly one response per event"),
        ("dies", "the program exited (exit status: 3)\n        there is no timer\n          in this program"),
    ] {
        let (code, _, said) = told(&run_in(&format!("program-{fault}"), &["check"], fault));
        assert!(code == Some(2) && said.contains(expected), "{fault}: {said}");
    }
}

#[test]
fn two_runs_that_differ_are_told_with_the_usual_causes() {
    let (code, _, said) = told(&run_in("program-counts", &["check"], "counts"));
    assert!(code == Some(6) && said.contains("hash map iteration order"), "{said}");
}

#[test]
fn a_program_that_dies_is_a_finding_and_the_other_seeds_go_on() {
    let (code, said, _) =
        told(&run_in("program-fuzz", &["fuzz", "calm.json", "--seeds", "5", "--no-shrink"], "dies"));
    assert!(code == Some(1) && said.contains("(panicked), 5 runs"), "{said}");
    assert!(said.contains("the program exited (exit status: 3)"), "{said}");
}

#[test]
fn an_exit_that_does_not_recur_keeps_its_message() {
    let (code, said, _) =
        told(&run_in("program-ages", &["fuzz", "calm.json", "--seeds", "2", "-j1"], "ages"));
    assert!(code == Some(6) && said.contains("(exit status: 3)\n        worn out"), "{said}");
}

#[test]
fn the_shrunk_size_is_that_of_the_capsule() {
    let args = ["fuzz", "calm.json", "--seeds", "1", "-j1", "--format", "json"];
    let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect("it is JSON");
    let report = json(&stdout(&run_in("program-wears", &args, "wears")));
    let place = folder("program-wears-moved").with_file_name("program-wears");
    let capsule = place.join("reports/failures").read_dir().expect("there are failures").next();
    let capsule = std::fs::read_to_string(capsule.expect("there is one").expect("it is listed").path());
    let step = json(&capsule.expect("it is readable"))["found"]["step"].as_u64().expect("it has a step");
    assert_eq!(report["kinds"][0]["shrunk"]["to"]["steps"], step);
}

#[test]
fn a_program_that_does_not_answer_is_ended() {
    let (code, said, _) = told(&run_in("program-hangs", &["run", "calm.json"], "hangs"));
    assert!(code == Some(1) && said.contains("the program did not respond within 5 s"), "{said}");
}

#[test]
fn a_capsule_names_its_program_and_only_the_command_line_starts_one() {
    run_in("program-capsule", &["fuzz", "calm.json", "--seeds", "1", "--no-shrink"], "dies");
    let place = folder("program-capsule-moved").with_file_name("program-capsule");
    let failures = place.join("reports/failures").read_dir().expect("there are failures");
    let capsule = failures.map(|file| file.expect("it is listed").path()).next().expect("there is one");
    let replay = |more: &[&str]| process(&["replay", text(&capsule)]).args(more).output().expect("it starts");
    let (code, _, said) = told(&replay(&[]));
    assert!(code == Some(2) && said.contains("recorded with an external program; pass `--program"), "{said}");
    let suggested = said.split('`').nth(1).and_then(shlex::split);
    assert_eq!(suggested, Some(vec!["--program".to_owned(), program("dies")]), "{said}");
    let (code, said, _) = told(&replay(&["--program", &program("dies")]));
    assert!(code == Some(1) && said.contains("Reproduced: panicked at step 5"), "{said}");
}

#[test]
fn what_cannot_start_or_does_not_fit_is_wrong_usage() {
    let folder = folder_with("program-usage", &[("calm.json", CALM)]);
    let mine = program("");
    for (args, expected) in [
        (vec!["--program", "./no-such-raft"], "cannot start `./no-such-raft`"),
        (vec!["--program", "'x"], "has an unclosed quote"),
        (vec!["--program", &mine, "--system", "noraft"], "cannot be used together"),
        (vec!["--program", &mine, "--bug", "forgets-vote"], "nobody has no bug `forgets-vote`"),
        (
            vec!["--program", &mine, "--set", "system={\"program\":{\"speed\":1}}"],
            "program.sh' ` has no option `speed`; valid options: patience; to declare it",
        ),
    ] {
        let output =
            process(&["run", "calm.json"]).args(&args).current_dir(&folder).output().expect("it starts");
        let (code, _, said) = told(&output);
        assert!(code == Some(2) && said.contains(expected), "{args:?}: {said}");
    }
}

#[test]
fn a_skeleton_is_written_once() {
    let folder = folder("program-new");
    let new = || {
        process(&["new", "mine", "--language", "python"]).current_dir(&folder).output().expect("it starts")
    };
    let (code, said, _) = told(&new());
    assert!(code == Some(0) && said.contains("whitewater test"), "{said}");
    assert!(folder.join("mine/raft.py").is_file() && folder.join("mine/whitewater.py").is_file());
    let (code, _, said) = told(&new());
    assert!(code == Some(2) && said.contains("mine already exists; choose another name"), "{said}");
}

#[test]
fn a_go_project_overwrites_nothing() {
    let folder = folder("program-new-go");
    let new = |args: &[&str]| told(&process(args).current_dir(&folder).output().expect("it starts"));
    assert_eq!(new(&["new", "mine", "--language", "go"]).0, Some(0));
    assert!(folder.join("mine/whitewater/simbuild/overlay/runtime.go.txt").is_file());
    for (language, expected) in [("go", "mine already exists"), ("python", "pass --language go")] {
        let (code, _, said) = new(&["new", "mine", "--language", language, "--kit", "6.5840"]);
        assert!(code == Some(2) && said.contains(expected), "{said}");
    }
}

/// The log lines in a text trace, each with its step.
fn logged(trace: &str) -> Vec<(u64, String)> {
    let parse = |line: &str| {
        let (columns, text) = line.split_once(" log: ")?;
        Some((columns.split_whitespace().nth(1)?.parse().ok()?, text.to_owned()))
    };
    trace.lines().filter_map(parse).collect()
}

/// What `program.sh` logs up to this step.
fn events(last: u64) -> Vec<(u64, String)> {
    (1..=last).map(|step| (step, format!("event {step}."))).collect()
}

#[test]
fn standard_error_appears_once_at_its_step() {
    for args in [
        ["run", "calm.json", "--trace", "short"],
        ["run", "calm.json", "--trace", "full"],
        ["replay", "calm.json", "--exec", "where; p; s; s; why; s; s"],
    ] {
        let (code, out, errors) = told(&run_in("program-logs", &args, "catches logs"));
        assert_eq!((code, logged(&out)), (Some(1), events(5)), "{out}{errors}");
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
    assert_eq!(lines.collect::<Vec<_>>(), events(5));
    assert_eq!(noisy.last(), silent.last());
}

#[test]
fn the_last_lines_before_a_crash_are_shown_without_a_trace() {
    for fault in ["catches logs", "dies logs"] {
        let (_, out, errors) = told(&run_in("program-last-lines", &["run", "calm.json"], fault));
        assert_eq!(out.matches("event 5.").count(), 1, "{out}");
        assert!(errors.contains("`--trace short` shows each line"), "{errors}");
    }
}

#[test]
fn a_flood_of_output_does_not_block_and_keeps_its_end() {
    let lines =
        logged(&stdout(&run_in("program-floods", &["run", "calm.json", "--trace", "full"], "floods")));
    assert_eq!((lines.len(), lines.last()), (200, Some(&(5, "unfinished".to_owned()))));
}

#[test]
fn a_paused_run_executes_once_and_stops_before_the_step() {
    let pause =
        |step| told(&run_in("program-pause", &["replay", "calm.json", "--pause-at", step], "catches logs"));
    let (code, _, errors) = pause("4");
    let (before, after) = errors.split_once("gdb -p ").expect("it pauses");
    assert_eq!((code, before.matches("event ").count(), after.matches("event ").count()), (Some(1), 3, 2));
    let (code, _, errors) = pause("6");
    assert!(code == Some(2) && errors.contains("the run ends at step 5"), "{errors}");
}
