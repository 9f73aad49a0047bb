//! Tests of the replay debugger through the CLI: deterministic output, piped input and invalid
//! debugger commands.

use crate::common::{SCENARIOS_DIR, cli_command, path_str, stderr, stdout, temp_dir, whitewater};
use crate::replay::figure_8_failure;
use std::io::Write;
use std::path::Path;
use std::process::Stdio;
use whitewater_campaign::debug::command::COMMANDS;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;

const FAILURE_HEADING: &str = "FAIL leader is missing a committed entry (leader_completeness, §5.4)";

fn run_replay(capsule_file: &Path, args: &[&str]) -> (Option<i32>, String, String) {
    let output = whitewater(&[&["replay", path_str(capsule_file)], args].concat());
    (output.status.code(), stdout(&output), stderr(&output))
}

/// Pipes `lines` to the interactive debugger. The last line need not end with a newline.
fn replay_with_stdin(capsule_file: &Path, lines: &[u8]) -> (Option<i32>, String) {
    let mut child = cli_command(&["replay", path_str(capsule_file), "-i"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the command starts");
    child.stdin.take().expect("it has an input").write_all(lines).expect("it reads");
    let output = child.wait_with_output().expect("it ends");
    (output.status.code(), stdout(&output))
}

#[test]
fn debugger_script_prints_the_same_output_every_time() {
    let capsule_file = figure_8_failure(Settings::default()).write("debug-twice", |_| ());
    let script = "g violation; rc; p n3; why";
    let (exit_code, printed, warnings) = run_replay(&capsule_file, &["--exec", script]);
    assert_eq!((exit_code, warnings.as_str()), (Some(1), ""), "{printed}");
    assert_eq!(run_replay(&capsule_file, &["--exec", script]).1, printed);
    let echoed_commands: Vec<&str> = printed.lines().filter_map(|line| line.strip_prefix("> ")).collect();
    assert_eq!(echoed_commands, ["g violation", "rc", "p n3", "why"]);
    assert!(printed.starts_with("Reproduced: leader_completeness at step 34 (recorded by "), "{printed}");
    let (_, text_after_rewind) = printed.split_once("> rc\n").expect("one goes back");
    assert!(
        text_after_rewind
            .contains("  FAIL entry from an older term committed (committed_by_the_rule, §5.4.2)\n")
            && text_after_rewind.contains("  n3      follower in term 4\n"),
        "{printed}"
    );
    let (_, explanation) = printed.split_once("> why\n").expect("a story is asked for");
    assert!(explanation.starts_with(FAILURE_HEADING) && explanation.contains("  breaks §5.4.2"), "{printed}");
    assert!(!printed.contains('\u{1b}'), "no colour in a pipe");
}

#[cfg(target_os = "linux")]
#[test]
fn interactive_debugger_shows_a_hint_on_a_terminal() {
    if crate::tools::skips_without(&["script"]) {
        return;
    }
    let capsule_file = figure_8_failure(Settings::default()).write("debug-hint", |_| ());
    let printed = crate::terminal::run_in_terminal("dumb", &["replay", path_str(&capsule_file), "-i"]);
    assert!(printed.contains("\n  Type `why` for an explanation, "), "{printed}");
}

#[test]
fn piped_debugger_input_gives_the_same_output_as_a_script() {
    let capsule_file = figure_8_failure(Settings::default()).write("debug-pipe", |_| ());
    let exec_output = run_replay(&capsule_file, &["--exec", "g 10; s; s; net"]).1;
    let (exit_code, printed) = replay_with_stdin(&capsule_file, b"g 10\ns\n\nnet");
    assert_eq!((exit_code, printed.replace("> \n", "> s\n")), (Some(1), exec_output));
    assert_eq!(replay_with_stdin(&capsule_file, b"").0, Some(1), "ctrl-D leaves");
    let (exit_code, printed) = replay_with_stdin(&capsule_file, b"q\nnonsense\n");
    assert!(exit_code == Some(1) && !printed.contains("nonsense"), "{printed}");
}

#[test]
fn invalid_debugger_command_is_fatal_as_an_argument_but_not_at_the_prompt() {
    let capsule_file = figure_8_failure(Settings::default()).write("debug-wrong", |_| ());
    for (option, value, reason) in [
        ("--exec", "g end; stpe", "unknown command `stpe`"),
        ("--exec", "p n99", "expected a node from n1 to n5, found `n99`"),
        ("--break", "count(leders) > 1", "did you mean `leaders`?"),
        ("--break", "n9.term > 1", "found `n9`"),
    ] {
        let (exit_code, printed, errors) = run_replay(&capsule_file, &[option, value]);
        assert_eq!((exit_code, printed.as_str()), (Some(2), ""), "{value}: {errors}");
        assert!(errors.contains(reason) && errors.contains(option), "{errors}");
    }
    let garbage_input =
        [&b"x".repeat(70_000)[..], b"\nbreak ((((((\np n99\n\xff\xfe\x1b[2J\ng violation\n"].concat();
    let (exit_code, printed) = replay_with_stdin(&capsule_file, &garbage_input);
    assert_eq!(exit_code, Some(1));
    assert!(
        printed.contains("found `n99`") && printed.contains(&format!("  {FAILURE_HEADING}\n")),
        "{printed}"
    );
    assert!(!printed.contains('\u{1b}'), "what is typed does not steer a terminal");
    assert_eq!(run_replay(&capsule_file, &["-i", "--format", "json"]).0, Some(2));
}

#[test]
fn saved_failure_that_does_not_reproduce_can_still_be_debugged() {
    let capsule_file =
        figure_8_failure(Settings::default()).write("debug-parted", |failure| failure.digest ^= 1);
    let (exit_code, printed, _) = run_replay(&capsule_file, &["--exec", "g 19"]);
    assert_eq!(exit_code, Some(5));
    assert!(
        printed.contains("Not reproduced: this run differs from the recorded one\n")
            && printed.contains("> g 19\n"),
        "{printed}"
    );
}

#[test]
fn replay_stopped_at_a_step_or_breakpoint_prints_all_node_states() {
    let capsule_file = figure_8_failure(Settings::default()).write("debug-to", |_| ());
    let (exit_code, printed, _) = run_replay(&capsule_file, &["--to", "19"]);
    assert_eq!(exit_code, Some(1));
    assert!(
        printed.contains("step  n1  n2  n3  n4  n5   event\n") && !printed.contains(" action 5"),
        "{printed}"
    );
    assert!(printed.contains("\n  n1  leader     term 4 ") && printed.contains("\n  n5  down "), "{printed}");
    let (_, printed, _) = run_replay(&capsule_file, &["--break", "n5.term > 3"]);
    assert!(
        printed.contains("breakpoint 1: n5.term > 3\n") && printed.contains("\n  n5  candidate  term 4 "),
        "{printed}"
    );
}

#[test]
fn debugger_saves_a_modified_run_only_to_a_new_file() {
    let capsule_file = figure_8_failure(Settings::default()).write("debug-save", |_| ());
    let (saved_file, existing_file) =
        (temp_dir("debug-saved").join("tried.json"), temp_dir("debug-saved").join("other.txt"));
    std::fs::write(&existing_file, "precious").unwrap();
    let script = format!(
        "g 19; timeout n2; save {}; save {}; save {}",
        path_str(&saved_file),
        path_str(&capsule_file),
        path_str(&existing_file)
    );
    let original_bytes = std::fs::read(&capsule_file).unwrap();
    let (exit_code, printed, _) = run_replay(&capsule_file, &["--exec", &script]);
    assert_eq!(exit_code, Some(1), "{printed}");
    assert!(
        printed.contains("run modified") && printed.contains("cannot overwrite the capsule"),
        "{printed}"
    );
    assert_eq!(std::fs::read(&capsule_file).unwrap(), original_bytes);
    assert!(printed.contains("other.txt already exists; choose another file name"), "{printed}");
    assert_eq!(std::fs::read_to_string(&existing_file).unwrap(), "precious");
    let saved_json = std::fs::read_to_string(&saved_file).unwrap();
    let scenario =
        Scenario::parse("tried.json", &saved_json).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let exit_code = if scenario.recorded_failure().is_some() { 1 } else { 0 };
    assert!(whitewater(&["check", path_str(&saved_file)]).status.success());
    if exit_code == 1 {
        let (exit_code, printed, _) = run_replay(&saved_file, &[]);
        assert!(exit_code == Some(1) && printed.contains("Reproduced: "), "{printed}");
    }
    assert!(printed.contains("; new result: "), "{printed}");
}

#[test]
fn debugger_marks_log_entries_that_are_covered_by_a_snapshot() {
    let report_dir = temp_dir("debug-snapshot");
    let scenario_path = format!("{SCENARIOS_DIR}/campaign/snapshots.json");
    let bug_args = ["--seeds", "35..35", "--bug", "install-drops-tail", "--no-shrink", "--report-dir"];
    let args = [&["fuzz", &scenario_path], &bug_args[..], &[path_str(&report_dir)]].concat();
    assert_eq!(whitewater(&args).status.code(), Some(1));
    let mut failures = report_dir.join("failures").read_dir().expect("there are failures");
    let capsule_file = failures.next().expect("there is one").expect("it can be read").path();
    let (_, printed, _) = run_replay(&capsule_file, &["--exec", "g end; p; p n2; log n2; disk n2"]);
    for (echoed_command, expected) in [
        ("> p n2\n", ", snapshot at index "),
        ("> log n2\n", "committed, in a snapshot\n"),
        ("> disk n2\n", "committed, in a snapshot\n"),
    ] {
        let (_, response) = printed.split_once(echoed_command).expect("it was asked");
        let response = response.split("\n> ").next().expect("there is an answer");
        assert!(response.contains(expected), "{echoed_command}{printed}");
    }
}

#[test]
fn debugging_a_scenario_exits_with_the_result_of_the_run() {
    let args = ["replay", "election/first-leader", "--seed", "7", "--set", "nodes=7", "--exec", "g end; p"];
    let passing_output = whitewater(&args);
    assert_eq!(passing_output.status.code(), Some(0), "{passing_output:?}");
    for expected in ["seed 7", "end of the run: no violation", "  n7  "] {
        assert!(stdout(&passing_output).contains(expected), "{passing_output:?}");
    }
    let failing_output = whitewater(&[&args[..], &["--bug", "forgets-vote"]].concat());
    assert!(
        failing_output.status.code() == Some(1) && stdout(&failing_output).contains("persist_before_send"),
        "{failing_output:?}"
    );
}

#[test]
fn debugger_shows_the_durable_state_of_a_crashed_node() {
    let printed = stdout(&whitewater(&["replay", "figure-8", "--exec", "g 25; p; p n1"]));
    assert!(
        printed.contains("  n1  down       term 4   commit -    applied -    last 3     on disk\n"),
        "{printed}"
    );
    assert!(
        printed.contains("down, with term 4 on disk\n  log     last index 3 (term 4) on disk\n"),
        "{printed}"
    );
}

#[test]
fn help_fits_one_screen_and_leads_to_every_description() {
    let script = COMMANDS
        .iter()
        .fold("help".to_owned(), |script, command| format!("{script}; help {}", command.names[0]));
    let printed = stdout(&whitewater(&["replay", "paper/figure-8", "--exec", &script]));
    let responses: Vec<&str> = printed.split("> help").skip(1).collect();
    assert_eq!(responses.len(), COMMANDS.len() + 1, "{printed}");
    for response in &responses {
        // The next prompt needs the last row.
        assert!(response.lines().count() < 24 && response.lines().all(|line| line.len() < 80), "{response}");
    }
    for (command, details) in COMMANDS.iter().zip(&responses[1..]) {
        let is_named = responses[0].split([' ', '|', '\n']).any(|word| word == command.names[0]);
        assert!(is_named && responses[0].contains(command.takes), "{command:?}: {}", responses[0]);
        assert!(details.contains(&command.usage()) && details.contains(command.about), "{details}");
    }
}
