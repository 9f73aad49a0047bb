//! Tests of everyday CLI use: files, folders, pipes, colours and signals.

use crate::common::{
    FAULT_FREE_JSON, SCENARIOS_DIR, cli_command, path_str, stderr, stdout, temp_dir_with, whitewater,
};
use assert_cmd::Command;
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

#[test]
fn all_built_in_scenarios_pass() {
    let output = whitewater(&["run", SCENARIOS_DIR]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{text}{}", stderr(&output));
    let passed_count = text.lines().filter(|line| line.starts_with("PASS ")).count();
    assert_eq!(passed_count, whitewater_built_in::ALL.len(), "{text}");
    assert!(text.contains(&format!(": {passed_count} runs passed, 0 failed")), "{text}");
    assert!(text.contains("PASS election/first-leader "), "{text}");
}

#[test]
fn run_digest_does_not_depend_on_trace_level_or_thread_count() {
    let digest = |extra_args: &[&str]| {
        let file = format!("{SCENARIOS_DIR}/partition/split-brain.json");
        let output = whitewater(&[&["run", &file, "--seed", "7", "--format", "json"], extra_args].concat());
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        let value: Value = serde_json::from_slice(&output.stdout).unwrap();
        value["scenarios"][0]["digest"].as_str().map(str::to_owned).unwrap()
    };
    let baseline_digest = digest(&[]);
    assert!(baseline_digest.starts_with("0x") && baseline_digest.len() == 18, "{baseline_digest}");
    for extra_args in
        [&["--trace", "full"][..], &["--trace", "none"], &["--twice"], &["-j", "1", "--stop", "early"]]
    {
        assert_eq!(digest(extra_args), baseline_digest, "{extra_args:?}");
    }
}

#[test]
fn planted_bug_is_found_and_the_printed_command_reproduces_it() {
    let scenario = format!("{SCENARIOS_DIR}/campaign/default.json");
    let output = whitewater(&["run", &scenario, "--seeds", "1..20", "--bug", "truncates-matching"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    let text = stdout(&output);
    let explanation = |text: &str| {
        let lines = text[text.rfind("  Seed ").unwrap()..].lines();
        let step_lines =
            lines.take_while(|line| !line.starts_with("  Also") && !line.starts_with("  whitewater "));
        step_lines.map(str::to_owned).collect::<Vec<_>>()
    };
    let replay_command = text.lines().rev().find_map(|line| line.strip_prefix("  whitewater ")).unwrap();
    let replay_output = whitewater(&replay_command.split_whitespace().collect::<Vec<_>>());
    assert_eq!(replay_output.status.code(), Some(1));
    assert_eq!(explanation(&stdout(&replay_output)), explanation(&text));
    assert!(explanation(&text).len() > 2, "{text}");
}

#[test]
fn usage_errors_exit_with_2() {
    for args in [
        &["run"][..],
        &["run", SCENARIOS_DIR, "--seed", "x"],
        &["run", SCENARIOS_DIR, "--seeds", "5..1"],
        &["run", SCENARIOS_DIR, "--seeds", "1..2", "--seed", "1"],
        &["run", SCENARIOS_DIR, "--system", "unheard-of"],
        &["run", "/no/such/file.json"],
        &["run", SCENARIOS_DIR, "-j", "0"],
        &["list", "everything"],
        &["list", "faults", "foo"],
        &[],
    ] {
        let output = whitewater(args);
        assert_eq!(output.status.code(), Some(2), "{args:?}");
        assert!(output.stdout.is_empty() && !output.stderr.is_empty(), "{args:?}");
    }
}

#[test]
fn misspelt_bug_name_is_rejected_with_a_suggestion() {
    let scenario = format!("{SCENARIOS_DIR}/campaign/default.json");
    let stderr_for = |extra_args: &[&str]| {
        let output = whitewater(&[&["run", &scenario], extra_args].concat());
        assert_eq!(output.status.code(), Some(2));
        stderr(&output)
    };
    let typo_error = stderr_for(&["--bug", "forget-vote"]);
    assert!(typo_error.contains("did you mean `forgets-vote`? see `whitewater list bugs`"), "{typo_error}");
    let node_typo_error = stderr_for(&["--bug", "n2.forget-vote"]);
    assert!(node_typo_error.contains("did you mean `forgets-vote`? "), "{node_typo_error}");
    let unknown_node_error = stderr_for(&["--bug", "n63.forgets-vote", "--seed", "1"]);
    assert!(
        unknown_node_error.contains("refers to a node outside this 3-node cluster")
            && !unknown_node_error.contains("did you mean"),
        "{unknown_node_error}"
    );
    let no_match_error = stderr_for(&["--bug", "x"]);
    assert!(no_match_error.ends_with("has no bug `x`; see `whitewater list bugs`\n"), "{no_match_error}");
    let other_system_error = stderr_for(&["--bug", "forgets-vote", "--system", "noraft"]);
    assert!(
        other_system_error.contains("noraft has no bug")
            && other_system_error.contains("see `whitewater list bugs`"),
        "{other_system_error}"
    );
    for threads in ["0", "1025", "4000000000", "many"] {
        let errors = stderr_for(&["-j", threads]);
        assert!(errors.contains("a number of threads from 1 to 1024"), "{errors}");
    }
}

#[test]
fn trace_flag_with_multiple_seeds_warns_that_it_needs_one_seed() {
    let folder = temp_dir_with("many-traces", &[("calm.json", FAULT_FREE_JSON)]);
    let stderr_for =
        |seeds| stderr(&whitewater(&["run", path_str(&folder), "--trace", "full", "--seeds", seeds]));
    assert!(stderr_for("2").contains("note: --trace needs a single seed"), "{}", stderr_for("2"));
    assert_eq!(stderr_for("1"), "");
}

#[test]
fn every_invalid_file_is_reported_and_nothing_runs() {
    let files = [
        ("a.json", FAULT_FREE_JSON),
        ("b.json", "{\n  \"version\": 1,\n  \"nodez\": 3\n}"),
        ("c/d.json", "{ \"version\": 1,"),
        ("empty.json", ""),
        ("x.schema.json", "not looked at"),
    ];
    let folder = temp_dir_with("wrong", &files);
    fs::write(folder.join("latin.json"), b"{\n \"name\": \"\xe4\" }").unwrap();
    let output = whitewater(&["run", path_str(&folder)]);
    assert_eq!(output.status.code(), Some(2));
    assert!(output.stdout.is_empty());
    let messages = stderr(&output);
    for location in ["b.json:3:", "c/d.json:1:", "empty.json:1:", "latin.json:2:11", "nodez"] {
        assert!(messages.contains(location), "{location} is missing in:\n{messages}");
    }
    assert!(!messages.contains("schema.json"), "{messages}");
}

#[test]
fn scenarios_in_a_folder_are_named_and_sorted_by_path() {
    let folder = temp_dir_with(
        "order",
        &[("b/z.json", FAULT_FREE_JSON), ("a.json", FAULT_FREE_JSON), ("b/a.json", FAULT_FREE_JSON)],
    );
    let output = stdout(&whitewater(&["run", path_str(&folder), path_str(&folder.join("a.json"))]));
    let names: Vec<&str> = output.lines().filter_map(|line| line.split_whitespace().nth(1)).collect();
    assert_eq!(names, ["a", "b/a", "b/z", "calm", "built-in"]);
}

#[cfg(unix)]
#[test]
fn symlink_cycles_are_traversed_once() {
    let folder = temp_dir_with("circle", &[("a/calm.json", FAULT_FREE_JSON)]);
    std::os::unix::fs::symlink(&folder, folder.join("a/up")).unwrap();
    std::os::unix::fs::symlink("self", folder.join("self")).unwrap();
    let output = whitewater(&["run", path_str(&folder)]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(stdout(&output).contains("PASSED built-in Raft: 1 run passed, 0 failed"));
}

#[test]
fn colour_follows_the_flag_and_environment_variables() {
    let folder = temp_dir_with("colour", &[("calm.json", FAULT_FREE_JSON)]);
    let has_colour = |args: &[&str], env_var: Option<(&str, &str)>| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
        command.args(["run", path_str(&folder)]).args(args).envs(env_var);
        command.output().unwrap().stdout.contains(&0x1b)
    };
    assert!(!has_colour(&[], None));
    assert!(has_colour(&["--color", "always"], None));
    assert!(has_colour(&[], Some(("CLICOLOR_FORCE", "1"))));
    assert!(!has_colour(&["--color", "never"], Some(("CLICOLOR_FORCE", "1"))));
    assert!(!has_colour(&[], Some(("CLICOLOR_FORCE", "0"))), "0 forces nothing");
    let usage_error = |force_colour| {
        cli_command(&["run", "--no-such-option"]).env("CLICOLOR_FORCE", force_colour).output().unwrap().stderr
    };
    assert!(usage_error("1").contains(&0x1b) && !usage_error("0").contains(&0x1b), "nor in messages");
    assert!(!has_colour(&[], Some(("NO_COLOR", "1"))));
}

#[test]
fn quiet_and_verbose_flags_control_the_amount_of_output() {
    let folder = temp_dir_with("talk", &[("calm.json", FAULT_FREE_JSON)]);
    assert_eq!(
        stdout(&whitewater(&["run", "-q", path_str(&folder)])),
        "PASSED built-in Raft: 1 run passed, 0 failed\n"
    );
    let verbose_output = stdout(&whitewater(&["run", "-v", path_str(&folder)]));
    assert!(
        verbose_output.contains("expect first leader within 2.000s: 176.3ms")
            && verbose_output.contains("digest 0x"),
        "{verbose_output}"
    );
}

#[test]
fn higher_trace_levels_print_more_lines() {
    let folder = temp_dir_with("trace", &[("calm.json", FAULT_FREE_JSON)]);
    let line_count = |trace_level: &str| {
        stdout(&whitewater(&["run", path_str(&folder), "--trace", trace_level])).lines().count()
    };
    let (untraced_lines, short_lines, full_lines) =
        (line_count("none"), line_count("short"), line_count("full"));
    assert_eq!(untraced_lines, 2);
    assert!(short_lines > 20 && full_lines > 2 * short_lines, "{short_lines} {full_lines}");
}

#[test]
fn seeds_0_and_u64_max_are_accepted() {
    let folder = temp_dir_with("seeds", &[("calm.json", FAULT_FREE_JSON)]);
    for (option, seeds) in [
        ("--seed", "0"),
        ("--seed", "0xffffffffffffffff"),
        ("--seeds", "18446744073709551614..18446744073709551615"),
        ("--seeds", "0..1"),
    ] {
        let output = whitewater(&["run", path_str(&folder), option, seeds]);
        assert_eq!(output.status.code(), Some(0), "{seeds}: {}", stderr(&output));
    }
}

#[cfg(target_os = "linux")]
#[test]
fn full_disk_exits_with_74() {
    let open_dev_full = || Stdio::from(fs::File::options().write(true).open("/dev/full").unwrap());
    let folder = temp_dir_with("full", &[("calm.json", FAULT_FREE_JSON)]);
    let run_args = ["run", path_str(&folder)];
    for args in
        [&run_args[..], &["list", "markers"], &["--help"], &[&run_args[..], &["--format", "json"]].concat()]
    {
        let status = cli_command(args).stdout(open_dev_full()).stderr(Stdio::null()).status().unwrap();
        assert_eq!(status.code(), Some(74), "{args:?}");
    }
    let unwritable_output = whitewater(&["run", path_str(&folder), "-o", "/no/such/folder/out"]);
    assert_eq!(unwritable_output.status.code(), Some(74));
}

#[test]
fn closed_stdout_pipe_is_not_an_error() {
    let folder = temp_dir_with("closed", &[("a.json", FAULT_FREE_JSON), ("b.json", FAULT_FREE_JSON)]);
    let mut child = cli_command(&["run", path_str(&folder), "--trace", "full"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let mut messages = String::new();
    child.stderr.take().unwrap().read_to_string(&mut messages).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(0));
    assert_eq!(messages, "");
}

#[cfg(unix)]
#[test]
fn sigint_exits_with_130_and_prints_partial_results() {
    let folder = temp_dir_with("interrupted", &[("calm.json", FAULT_FREE_JSON)]);
    let mut child = cli_command(&["run", path_str(&folder), "--seeds", "0..0xffffffffffffffff"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut first_line = String::new();
    BufReader::new(child.stderr.take().unwrap()).read_line(&mut first_line).unwrap();
    crate::common::send_signal(&child, "SIGINT");
    assert!(first_line.ends_with(", seeds 0..18446744073709551615\n"), "{first_line}");
    let mut results = String::new();
    child.stdout.take().unwrap().read_to_string(&mut results).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(130));
    assert!(
        results.contains(" runs finished\nINTERRUPTED ") && results.contains(" unfinished; "),
        "{results}"
    );
}

#[test]
fn list_subcommand_prints_the_items_of_each_topic() {
    for (topic, expected) in [
        ("systems", "noraft"),
        ("bugs", "commits-older-term"),
        ("properties", "state_machine_safety"),
        ("markers", "truncated"),
    ] {
        let output = whitewater(&["list", topic]);
        assert_eq!(output.status.code(), Some(0));
        assert!(stdout(&output).lines().any(|line| line.starts_with(expected)), "{topic}");
    }
    let bugs = stdout(&whitewater(&["list", "bugs"]));
    assert!(bugs.contains("No public report found.") && !bugs.contains("Seen in ."), "{bugs}");
    let scenarios = stdout(&whitewater(&["list", "scenarios", SCENARIOS_DIR]));
    assert!(scenarios.lines().any(|line| line == "campaign/default"), "{scenarios}");
    assert_eq!(whitewater(&["list", "scenarios", "/no/such"]).status.code(), Some(2));
}
