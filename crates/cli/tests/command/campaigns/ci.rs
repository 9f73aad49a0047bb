//! Output for CI services: JUnit XML, GitHub annotations and the GitHub step summary.

use crate::common::{
    FAULT_FREE_JSON, SCENARIOS_DIR, cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with,
    whitewater,
};
use crate::replay::figure_8_failure;
use std::fs;
use std::path::Path;
use std::process::Output;
use whitewater_sim::run::Settings;

const BUG_ARGS: [&str; 2] = ["--bug", "commits-older-term"];

/// Runs the command as a GitHub Actions step, optionally with a step summary file.
fn run_in_github_actions(args: &[&str], summary_file: Option<&Path>) -> Output {
    let mut command = cli_command(args);
    command.env("GITHUB_ACTIONS", "true");
    if let Some(summary_file) = summary_file {
        command.env("GITHUB_STEP_SUMMARY", summary_file);
    }
    command.output().expect("the command starts")
}

fn figure_8_path() -> String {
    format!("{SCENARIOS_DIR}/paper/figure-8.json")
}

#[test]
#[ignore = "slow"]
fn junit_output_has_test_cases_for_failed_and_passed_runs() {
    let folder = temp_dir_with("junit", &[("calm.json", FAULT_FREE_JSON)]);
    let (file, figure_8) = (folder.join("calm.json"), figure_8_path());
    let output =
        cli_command(&[&["run", path_str(&file), &figure_8, "--format", "junit"], &BUG_ARGS[..]].concat())
            .output()
            .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let printed = stdout(&output);
    assert!(printed.starts_with("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites name=\"whitewater\" tests=\"3\" failures=\"1\""), "{printed}");
    assert!(printed.contains("name=\"expectation `first leader within 2.000s` of calm\""), "{printed}");
    assert!(printed.contains("<testcase classname=\"calm\" name=\"passing runs\" time=\"0\">"), "{printed}");
    assert!(
        printed.contains("<testcase classname=\"figure-8\" name=\"leader is missing a committed entry (leader_completeness)\" time=\"0\">"),
        "{printed}"
    );
    assert!(printed.ends_with("</testsuites>\n"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn github_format_prints_each_annotation_exactly_once() {
    let figure_8 = figure_8_path();
    let args = [&["run", &figure_8, "--format", "github"], &BUG_ARGS[..]].concat();
    let output = cli_command(&args).output().unwrap();
    let printed = stdout(&output);
    assert_eq!((output.status.code(), printed.lines().count()), (Some(1), 2), "{printed}");
    assert!(printed.contains("\n::notice title=whitewater::FAILED built-in Raft"), "{printed}");
    let expected_prefix = format!(
        "::error file={figure_8},title=figure-8%3A leader is missing a committed entry (leader_completeness)%2C \
         1 of 1 run::replay: whitewater run "
    );
    assert!(printed.starts_with(&expected_prefix) && printed.contains("%0An"), "{printed}");
    assert_eq!(stdout(&run_in_github_actions(&args, None)), printed, "and not twice");
}

#[test]
#[ignore = "slow"]
fn github_annotations_are_appended_to_text_but_not_to_json_output() {
    let figure_8 = figure_8_path();
    let args =
        |extra_args: &[&'static str]| [&["run", figure_8.as_str()], &BUG_ARGS[..], extra_args].concat();
    let plain_output = stdout(&cli_command(&args(&[])).output().unwrap());
    let printed = stdout(&run_in_github_actions(&args(&[]), None));
    let (text_part, annotation_part) = printed.split_at(plain_output.len());
    assert_eq!(text_part, plain_output);
    assert!(
        annotation_part.starts_with("::error file=") && annotation_part.lines().count() == 1,
        "{annotation_part}"
    );
    assert_eq!(stdout(&run_in_github_actions(&args(&["-q"]), None)).matches("::error").count(), 1);
    let json = stdout(&run_in_github_actions(&args(&["--format", "json"]), None));
    assert!(serde_json::from_str::<serde_json::Value>(&json).is_ok(), "{json}");
    let folder = temp_dir_with("github-file", &[("calm.json", FAULT_FREE_JSON)]);
    let output_file = folder.join("out.json");
    let printed = stdout(&run_in_github_actions(
        &[&args(&["--format", "json", "-o"])[..], &[path_str(&output_file)]].concat(),
        None,
    ));
    assert!(
        printed.starts_with("::error file=") && printed.lines().count() == 1,
        "standard output is free: {printed}"
    );
    let passing_file = folder.join("calm.json");
    assert_eq!(
        stdout(&run_in_github_actions(&["run", path_str(&passing_file)], None)),
        stdout(&whitewater(&["run", path_str(&passing_file)]))
    );
}

#[test]
#[ignore = "slow"]
fn annotation_paths_are_relative_to_the_github_workspace() {
    let scenario = fs::read_to_string(figure_8_path()).unwrap();
    let folder = temp_dir_with("github-workspace", &[("models/raft/story.json", &scenario)]);
    let file = folder.join("models/raft/story.json");
    for (workspace, scenario_arg, expected) in [
        (folder.clone(), "raft/story.json", "models/raft/story.json"),
        (folder.clone(), "../models/./raft/story.json", "models/raft/story.json"),
        (folder.clone(), path_str(&file), "models/raft/story.json"),
        (folder.join("elsewhere"), "raft/story.json", "raft/story.json"),
    ] {
        for extra_args in [&[][..], &["--format", "github"]] {
            let mut command = cli_command(&[&["run", scenario_arg][..], &BUG_ARGS, extra_args].concat());
            command.envs([("GITHUB_ACTIONS", "true"), ("GITHUB_WORKSPACE", path_str(&workspace))]);
            let printed = stdout(&command.current_dir(folder.join("models")).output().unwrap());
            assert!(printed.contains(&format!("::error file={expected},")), "{scenario_arg}: {printed}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn no_annotations_outside_github_actions() {
    let figure_8 = figure_8_path();
    let args = [&["run", &figure_8], &BUG_ARGS[..]].concat();
    let output = cli_command(&args).env("GITHUB_ACTIONS", "false").output().unwrap();
    assert!(!stdout(&output).contains("::error"));
    let output = cli_command(&args).env("GITHUB_STEP_SUMMARY", "").output().unwrap();
    assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(1), ""));
}

#[test]
#[ignore = "slow"]
fn github_step_summary_is_appended_to_existing_content() {
    let folder = temp_dir("step-summary");
    let (file, figure_8) = (folder.join("summary.md"), figure_8_path());
    fs::write(&file, "before\n").unwrap();
    for _ in 0..2 {
        assert_eq!(
            run_in_github_actions(&[&["run", &figure_8], &BUG_ARGS[..]].concat(), Some(&file)).status.code(),
            Some(1)
        );
    }
    let text = fs::read_to_string(&file).unwrap();
    assert!(
        text.starts_with("before\n## whitewater: FAILED ")
            && text.contains("\n| FAIL | figure-8 | seed 8 | 1 | 0 | 1 |"),
        "{text}"
    );
    assert_eq!(text.matches("### Failures\n").count(), 2);
    assert_eq!(text.matches("whitewater run ").count(), 2, "{text}");
}

#[test]
#[ignore = "slow"]
fn github_step_summary_stays_within_the_1_mib_limit() {
    // GitHub drops a step summary larger than 1 MiB, including what other commands wrote to it.
    let file = temp_dir("step-summary-long").join("summary.md");
    fs::write(&file, "x".repeat((1 << 20) - 1_500)).unwrap();
    for _ in 0..8 {
        run_in_github_actions(&["run", &figure_8_path()], Some(&file));
    }
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.len() <= 1 << 20 && text.contains("## whitewater: PASSED built-in Raft"), "{}", text.len());
}

#[test]
#[ignore = "slow"]
fn unwritable_github_summary_exits_with_74_after_printing_results() {
    let output =
        run_in_github_actions(&["run", &figure_8_path()], Some(Path::new("/no/such/folder/summary.md")));
    assert_eq!(output.status.code(), Some(74));
    assert_eq!(stdout(&output), stdout(&whitewater(&["run", "paper/figure-8"])));
    let errors = stderr(&output);
    assert!(errors.starts_with("error: cannot write /no/such/folder/summary.md: "), "{errors}");
    assert_eq!(errors.lines().count(), 1, "{errors}");
}

#[test]
#[ignore = "slow"]
fn github_annotation_of_a_failed_replay_contains_the_replay_command() {
    let capsule_file = figure_8_failure(Settings::default()).write("github-replay", |_| ());
    let printed = stdout(&run_in_github_actions(&["replay", path_str(&capsule_file)], None));
    let annotation = printed.lines().last().unwrap();
    assert!(
        annotation.starts_with("::error file=") && annotation.contains("::replay: whitewater replay "),
        "{printed}"
    );
}
