//! The debugger through the CLI: deterministic output, piped input and invalid commands.

use crate::common::{SCENARIOS, cli_command, path_str, stderr, stdout, temp_dir, whitewater};
use crate::replay::figure_8_capsule;
use std::io::Write;
use std::path::Path;
use std::process::Stdio;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;

const HEADING: &str = "FAIL leader is missing a committed entry (leader_completeness, §5.4)";

fn replay(capsule: &Path, args: &[&str]) -> (Option<i32>, String, String) {
    let output = whitewater(&[&["replay", path_str(capsule)], args].concat());
    (output.status.code(), stdout(&output), stderr(&output))
}

/// Pipes `lines` to the interactive debugger. The last line need not end with a newline.
fn replay_with_stdin(capsule: &Path, lines: &[u8]) -> (Option<i32>, String) {
    let mut child = cli_command(&["replay", path_str(capsule), "-i"])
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
fn exec_script_is_deterministic_and_echoes_its_commands() {
    let capsule = figure_8_capsule(Settings::default()).write("debug-twice", |_| ());
    let script = "g violation; rc; p n3; why";
    let (code, printed, warnings) = replay(&capsule, &["--exec", script]);
    assert_eq!((code, warnings.as_str()), (Some(1), ""), "{printed}");
    assert_eq!(replay(&capsule, &["--exec", script]).1, printed);
    let echoed: Vec<&str> = printed.lines().filter_map(|line| line.strip_prefix("> ")).collect();
    assert_eq!(echoed, ["g violation", "rc", "p n3", "why"]);
    assert!(printed.starts_with("Reproduced: leader_completeness at step 34 (recorded by "), "{printed}");
    let (_, after_rewind) = printed.split_once("> rc\n").expect("one goes back");
    assert!(
        after_rewind.contains("  FAIL entry from an older term committed (committed_by_the_rule, §5.4.2)\n")
            && after_rewind.contains("  n3      follower in term 4\n"),
        "{printed}"
    );
    let (_, explanation) = printed.split_once("> why\n").expect("a story is asked for");
    assert!(explanation.starts_with(HEADING) && explanation.contains("  breaks §5.4.2"), "{printed}");
    assert!(!printed.contains('\u{1b}'), "no colour in a pipe");
}

#[cfg(target_os = "linux")]
#[test]
fn interactive_debugger_shows_a_hint_on_a_terminal() {
    let capsule = figure_8_capsule(Settings::default()).write("debug-hint", |_| ());
    let printed = crate::terminal::run_in_terminal("dumb", &["replay", path_str(&capsule), "-i"]);
    assert!(printed.contains("\n  Type `why` for an explanation, "), "{printed}");
}

#[test]
fn piped_input_matches_exec_and_empty_line_repeats_the_command() {
    let capsule = figure_8_capsule(Settings::default()).write("debug-pipe", |_| ());
    let script = replay(&capsule, &["--exec", "g 10; s; s; net"]).1;
    let (code, printed) = replay_with_stdin(&capsule, b"g 10\ns\n\nnet");
    assert_eq!((code, printed.replace("> \n", "> s\n")), (Some(1), script));
    assert_eq!(replay_with_stdin(&capsule, b"").0, Some(1), "ctrl-D leaves");
    let (code, printed) = replay_with_stdin(&capsule, b"q\nnonsense\n");
    assert!(code == Some(1) && !printed.contains("nonsense"), "{printed}");
}

#[test]
fn invalid_command_exits_with_2_in_a_flag_but_not_at_the_prompt() {
    let capsule = figure_8_capsule(Settings::default()).write("debug-wrong", |_| ());
    for (option, value, reason) in [
        ("--exec", "g end; stpe", "unknown command `stpe`"),
        ("--exec", "p n99", "expected a node from n1 to n5, found `n99`"),
        ("--break", "count(leders) > 1", "did you mean `leaders`?"),
        ("--break", "n9.term > 1", "found `n9`"),
    ] {
        let (code, printed, errors) = replay(&capsule, &[option, value]);
        assert_eq!((code, printed.as_str()), (Some(2), ""), "{value}: {errors}");
        assert!(errors.contains(reason) && errors.contains(option), "{errors}");
    }
    let garbage =
        [&b"x".repeat(70_000)[..], b"\nbreak ((((((\np n99\n\xff\xfe\x1b[2J\ng violation\n"].concat();
    let (code, printed) = replay_with_stdin(&capsule, &garbage);
    assert_eq!(code, Some(1));
    assert!(printed.contains("found `n99`") && printed.contains(&format!("  {HEADING}\n")), "{printed}");
    assert!(!printed.contains('\u{1b}'), "what is typed does not steer a terminal");
    assert_eq!(replay(&capsule, &["-i", "--format", "json"]).0, Some(2));
}

#[test]
fn unreproduced_capsule_can_be_debugged_and_exits_with_5() {
    let capsule = figure_8_capsule(Settings::default()).write("debug-parted", |failure| failure.digest ^= 1);
    let (code, printed, _) = replay(&capsule, &["--exec", "g 19"]);
    assert_eq!(code, Some(5));
    assert!(
        printed.contains("Not reproduced: this run differs from the recorded one\n")
            && printed.contains("> g 19\n"),
        "{printed}"
    );
}

#[test]
fn to_and_break_flags_print_the_trace_and_all_node_states() {
    let capsule = figure_8_capsule(Settings::default()).write("debug-to", |_| ());
    let (code, printed, _) = replay(&capsule, &["--to", "19"]);
    assert_eq!(code, Some(1));
    assert!(
        printed.contains("step  n1  n2  n3  n4  n5   event\n") && !printed.contains(" action 5"),
        "{printed}"
    );
    assert!(printed.contains("\n  n1  leader     term 4 ") && printed.contains("\n  n5  down "), "{printed}");
    let (_, printed, _) = replay(&capsule, &["--break", "n5.term > 3"]);
    assert!(
        printed.contains("breakpoint 1: n5.term > 3\n") && printed.contains("\n  n5  candidate  term 4 "),
        "{printed}"
    );
}

#[test]
fn save_writes_the_modified_run_and_never_overwrites_files() {
    let capsule = figure_8_capsule(Settings::default()).write("debug-save", |_| ());
    let (saved, existing) =
        (temp_dir("debug-saved").join("tried.json"), temp_dir("debug-saved").join("other.txt"));
    std::fs::write(&existing, "precious").unwrap();
    let script = format!(
        "g 19; timeout n2; save {}; save {}; save {}",
        path_str(&saved),
        path_str(&capsule),
        path_str(&existing)
    );
    let before = std::fs::read(&capsule).unwrap();
    let (code, printed, _) = replay(&capsule, &["--exec", &script]);
    assert_eq!(code, Some(1), "{printed}");
    assert!(
        printed.contains("run modified") && printed.contains("cannot overwrite the capsule"),
        "{printed}"
    );
    assert_eq!(std::fs::read(&capsule).unwrap(), before);
    assert!(printed.contains("other.txt already exists; choose another file name"), "{printed}");
    assert_eq!(std::fs::read_to_string(&existing).unwrap(), "precious");
    let written = std::fs::read_to_string(&saved).unwrap();
    let scenario = Scenario::parse("tried.json", &written).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let code = if scenario.recorded_failure().is_some() { 1 } else { 0 };
    assert!(whitewater(&["check", path_str(&saved)]).status.success());
    if code == 1 {
        let (code, printed, _) = replay(&saved, &[]);
        assert!(code == Some(1) && printed.contains("Reproduced: "), "{printed}");
    }
    assert!(printed.contains("; new result: "), "{printed}");
}

#[test]
fn log_and_disk_commands_mark_entries_covered_by_a_snapshot() {
    let reports = temp_dir("debug-snapshot");
    let campaign = format!("{SCENARIOS}/campaign/snapshots.json");
    let bug = ["--seeds", "35..35", "--bug", "install-drops-tail", "--no-shrink", "--report-dir"];
    let args = [&["fuzz", &campaign], &bug[..], &[path_str(&reports)]].concat();
    assert_eq!(whitewater(&args).status.code(), Some(1));
    let mut failures = reports.join("failures").read_dir().expect("there are failures");
    let capsule = failures.next().expect("there is one").expect("it can be read").path();
    let (_, printed, _) = replay(&capsule, &["--exec", "g end; p; p n2; log n2; disk n2"]);
    for (prompt, expected) in [
        ("> p n2\n", ", snapshot at index "),
        ("> log n2\n", "committed, in a snapshot\n"),
        ("> disk n2\n", "committed, in a snapshot\n"),
    ] {
        let (_, response) = printed.split_once(prompt).expect("it was asked");
        let response = response.split("\n> ").next().expect("there is an answer");
        assert!(response.contains(expected), "{prompt}{printed}");
    }
}

#[test]
fn the_debugger_opens_any_scenario_and_exits_with_its_result() {
    let args = ["replay", "election/first-leader", "--seed", "7", "--set", "nodes=7", "--exec", "g end; p"];
    let passing = whitewater(&args);
    assert_eq!(passing.status.code(), Some(0), "{passing:?}");
    for expected in ["seed 7", "end of the run: no violation", "  n7  "] {
        assert!(stdout(&passing).contains(expected), "{passing:?}");
    }
    let failing = whitewater(&[&args[..], &["--bug", "forgets-vote"]].concat());
    assert!(
        failing.status.code() == Some(1) && stdout(&failing).contains("persist_before_send"),
        "{failing:?}"
    );
}

#[test]
fn crashed_node_shows_its_durable_state() {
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
