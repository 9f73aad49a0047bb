//! Tests of the CLI's convenience features: seed lists, `--fail-fast`, defaults, suggestions for
//! misspelt names, and help.

use crate::common::{FAULT_FREE_JSON, cli_command, stderr, stdout, temp_dir, temp_dir_with};
use serde_json::Value;
use std::fs;
use std::path::Path;

/// Runs a command line in a folder and checks its exit code. Returns standard output and standard error.
#[track_caller]
fn assert_exit(folder: &Path, command_line: &str, expected_code: i32) -> (String, String) {
    let output = cli_command(&[])
        .args(command_line.split_whitespace())
        .current_dir(folder)
        .output()
        .expect("it starts");
    let (printed, messages) = (stdout(&output), stderr(&output));
    assert_eq!(output.status.code(), Some(expected_code), "{command_line}\n{printed}{messages}");
    (printed, messages)
}

/// Runs a command line and returns its JSON result, without the machine-specific `env` field.
#[track_caller]
fn run_json(folder: &Path, command_line: &str, expected_code: i32) -> Value {
    let (printed, _) = assert_exit(folder, &format!("{command_line} --format json"), expected_code);
    let mut document: Value = serde_json::from_str(&printed).expect("it is JSON");
    document["env"].take();
    document
}

#[test]
fn a_seed_list_runs_exactly_its_seeds() {
    let folder = temp_dir_with("seed-list", &[("late.json", &FAULT_FREE_JSON.replace("\"2s\"", "\"1ns\""))]);
    for (seeds, expected) in [("--seeds 9,1,4-5,5..6", &["1", "4", "5", "6", "9"][..]), ("--seed 7", &["7"])]
    {
        let (printed, _) =
            assert_exit(&folder, &format!("fuzz late.json {seeds} -j1 --no-shrink --format ndjson"), 3);
        let lines = printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let failed_seeds: Vec<Value> =
            lines.filter(|line| line["line"] == "failed").map(|line| line["seed"].clone()).collect();
        assert_eq!(failed_seeds, expected);
    }
    assert_exit(&folder, "fuzz late.json --seed 1 --seeds 2", 2);
    let (_, messages) = assert_exit(&folder, "fuzz late.json --seeds 1,9 --for 90m --no-shrink", 3);
    assert!(messages.contains("seeds 1,9 for up to 1h30m\n"), "{messages}");
    let (printed, _) =
        assert_exit(&folder, r#"run late.json --seeds 9,1-2 --set expect=[{"sometimes":"truncated"}]"#, 3);
    assert!(printed.contains("run late.json --seeds 1..2,9 "), "{printed}");
}

#[test]
fn shards_of_a_seed_list_merge_into_the_whole_campaign() {
    for time_limit_flag in ["", "--for 1h30m"] {
        let folder = temp_dir_with("seed-list-shards", &[("calm.json", FAULT_FREE_JSON)]);
        let fuzz_seeds =
            |seeds: &str| run_json(&folder, &format!("fuzz calm.json {time_limit_flag} --seeds {seeds}"), 0);
        let unsharded_json = fuzz_seeds("1,4-6,9");
        assert_eq!(unsharded_json["scenarios"][0]["seeds"]["list"], "1,4..6,9");
        fuzz_seeds("1,4-6,9 --shard 1/2 --report-dir a");
        fuzz_seeds("1,4-6,9 --shard 2/2 --report-dir b");
        assert_eq!(run_json(&folder, "merge b a", 0), unsharded_json);
        fuzz_seeds("1,5-7,9 --shard 2/2 --report-dir other");
        assert!(assert_exit(&folder, "merge a other", 2).1.contains("the seeds differ"));
    }
}

#[test]
fn fail_fast_stops_at_the_same_run_for_any_thread_count() {
    // Expect a leader within 230 ms, a deadline that only some seeds meet.
    let tight_deadline_json = FAULT_FREE_JSON.replace("calm", "tight").replace("\"2s\"", "\"230ms\"");
    let fresh_folder = || {
        temp_dir_with("fail-fast", &[("calm.json", FAULT_FREE_JSON), ("tight.json", &tight_deadline_json)])
    };
    let fuzz_command = "fuzz calm.json tight.json --no-shrink --seeds 1,3-30";
    for time_limit_flag in ["", "--for 8h"] {
        let result_with_threads = |threads| {
            run_json(&fresh_folder(), &format!("{fuzz_command} {time_limit_flag} --fail-fast -j{threads}"), 3)
        };
        let single_thread_json = result_with_threads(1);
        let [fault_free_runs, tight_deadline_runs] =
            [0, 1].map(|index| &single_thread_json["scenarios"][index]["runs"]);
        let passed_count = tight_deadline_runs["held"].as_u64().unwrap();
        assert!(
            (1..20).contains(&passed_count)
                && tight_deadline_runs["unmet"] == 1
                && fault_free_runs["held"] == passed_count + 1,
            "{single_thread_json}"
        );
        assert_eq!(result_with_threads(8), single_thread_json);
    }
    let uninterrupted_result = run_json(&fresh_folder(), fuzz_command, 3);
    let folder = fresh_folder();
    let (printed, _) = assert_exit(&folder, &format!("{fuzz_command} --resume --fail-fast"), 3);
    assert!(printed.contains("stopped at the first failure"), "{printed}");
    let (resumed_output, messages) = assert_exit(&folder, &format!("{fuzz_command} --resume --fail-fast"), 3);
    assert!(messages.contains("resuming after") && resumed_output == printed, "{resumed_output}{messages}");
    assert_eq!(run_json(&folder, &format!("{fuzz_command} --resume"), 3), uninterrupted_result);
    let (_, messages) =
        assert_exit(&folder, &format!("{} --resume --fail-fast", fuzz_command.replace("1,3", "1,4")), 3);
    assert!(messages.contains("the seeds differ"), "{messages}");
}

#[test]
fn default_profile_stops_at_its_first_failure_and_others_go_on() {
    let test = |options: &str| {
        let line =
            format!("test --bug votes-twice -k small -k corners --budget 600000 --no-shrink {options}");
        run_json(&temp_dir_with("default-stops", &[]), &line, 1)
    };
    let count = |result: &Value, field: &str| {
        let scenarios = result["scenarios"].as_array().unwrap();
        scenarios.iter().map(|scenario| scenario["runs"][field].as_u64().unwrap()).sum::<u64>()
    };
    let stopped = test("-j1");
    assert_eq!((count(&stopped, "violated"), test("-j4")), (1, stopped));
    for options in ["--profile ci", "--shard 1/2"] {
        assert!(count(&test(options), "violated") > 1, "{options}");
    }
}

#[test]
fn fail_fast_does_not_change_a_passing_campaign() {
    let folder = temp_dir_with("fail-fast-passes", &[("calm.json", FAULT_FREE_JSON)]);
    let fuzz_with =
        |extra_args: &str| run_json(&folder, &format!("fuzz calm.json --seeds 6 -j3 {extra_args}"), 0);
    assert_eq!(fuzz_with("--fail-fast"), fuzz_with(""));
}

#[test]
fn boolean_options_accept_true_false_on_and_off() {
    let folder = temp_dir_with("switches", &[("calm.json", FAULT_FREE_JSON)]);
    let digest_with_pre_vote = |value: &str| {
        let line = format!("run calm.json --set system.whitewater.pre_vote={value}");
        run_json(&folder, &line, 0)["scenarios"][0]["digest"].clone()
    };
    assert_ne!(digest_with_pre_vote("0"), digest_with_pre_vote("1"));
    for (value, numeric_value) in [("true", "1"), ("on", "1"), ("false", "0"), ("off", "0")] {
        assert_eq!(digest_with_pre_vote(value), digest_with_pre_vote(numeric_value), "{value}");
        let (printed, _) =
            assert_exit(&folder, &format!("fuzz calm.json --seed 1 --journal {value} --color {value}"), 0);
        assert_eq!(printed.contains('\u{1b}'), numeric_value == "1");
    }
    assert_eq!(run_json(&folder, "run calm.json --set name=on", 0)["scenarios"][0]["name"], "on");
}

#[test]
fn scenario_folder_is_found_by_name() {
    let folder = temp_dir_with("folder-names", &[("scenarios/disk/calm.json", FAULT_FREE_JSON)]);
    for name in ["teaching", "membership/"] {
        assert_eq!(
            assert_exit(&folder, &format!("check {name}"), 0),
            assert_exit(&folder, &format!("check built-in/{name}"), 0)
        );
    }
    assert_eq!(run_json(&folder, "run disk", 0)["scenarios"][0]["file"], "scenarios/disk/calm.json");
    assert!(
        assert_exit(&folder, "list scenarios membership", 0)
            .1
            .contains("for the folder, write `membership/`")
    );
    assert!(assert_exit(&folder, "run teachng", 2).1.contains("did you mean `teaching`?"));
    assert!(
        assert_exit(&folder, "new a --from teaching", 2).1.contains("expected one scenario, found a folder")
    );
}

#[test]
fn list_subcommand_without_arguments_prints_the_available_topics() {
    let folder = temp_dir("list-topics");
    let (topics, _) = assert_exit(&folder, "list", 0);
    assert_eq!(topics.lines().count(), 7);
    topics.lines().for_each(|line| _ = assert_exit(&folder, line.split("  ").next().unwrap(), 0));
    let (text, _) = assert_exit(&folder, "list properties", 0);
    assert!(
        ["  safety property  ", "  liveness  ", "  protocol invariant  "]
            .iter()
            .all(|property_class| text.contains(property_class))
    );
    assert_eq!(run_json(&folder, "list properties", 0)["items"][0]["remark"], "outcome");
}

#[test]
fn default_html_report_name_never_overwrites_a_user_edited_file() {
    let folder = temp_dir_with("report-name", &[("calm.json", FAULT_FREE_JSON)]);
    let write_report = |input: &str| assert_exit(&folder, &format!("report {input}"), 0).0;
    assert_eq!([write_report("calm.json"), write_report("calm.json")], ["wrote calm.html\n"; 2]);
    let page = folder.join("calm.html");
    let edited_html = fs::read_to_string(&page).unwrap().replace("<title>", "<title>Mine: ");
    for user_content in [edited_html.as_str(), "precious"] {
        fs::write(&page, user_content).unwrap();
        assert_eq!(write_report("calm.json"), "wrote calm-2.html\n");
        assert_eq!(fs::read_to_string(&page).unwrap(), user_content);
    }
    assert_eq!(write_report("calm.json --seed 7"), "wrote calm-seed-7.html\n");
    assert_exit(&folder, "fuzz calm.json --seed 1", 0);
    assert_eq!(write_report("reports/"), "wrote reports.html\n");
}

#[test]
fn misspelt_bug_name_gets_a_one_line_suggestion() {
    let folder = temp_dir("bug-typo");
    for subcommand in
        ["run small", "run teaching", "fuzz campaign", "why small", "report small", "explore", "zoo"]
    {
        let (printed, messages) = assert_exit(&folder, &format!("{subcommand} --bug forget-vote"), 2);
        assert!(
            messages.ends_with("did you mean `forgets-vote`? see `whitewater list bugs`\n"),
            "{messages}"
        );
        assert_eq!((printed.as_str(), messages.lines().count()), ("", 1), "{messages}");
    }
}

/// The name of every subcommand, plus an empty string for the top-level command.
fn subcommands() -> Vec<String> {
    let text = help_text("", "--help", "80");
    let sections = Vec::from_iter(text.split("\n\n"));
    let everyday = sections[2].lines().filter_map(|line| line.split_whitespace().next());
    let names: Vec<&str> =
        everyday.chain(sections[3].trim_start_matches("Also: ").split(", ")).chain([""]).collect();
    assert!(names.len() >= 20, "{names:?}");
    names.into_iter().map(str::to_owned).collect()
}

fn help_text(subcommand: &str, flag: &str, columns: &str) -> String {
    stdout(
        &cli_command(&[])
            .args(subcommand.split_whitespace())
            .arg(flag)
            .env("COLUMNS", columns)
            .output()
            .expect("it starts"),
    )
}

#[test]
fn help_is_wrapped_between_words() {
    for subcommand in subcommands() {
        for flag in ["-h", "--help"] {
            let wide_help = help_text(&subcommand, flag, "110");
            for (columns, width) in [("36", 36), ("", 80)] {
                let text = help_text(&subcommand, flag, columns);
                assert!(text.split_whitespace().eq(wide_help.split_whitespace()), "{text}");
                let is_example = |line: &str| line.starts_with("  whitewater ") || line.starts_with("  {");
                assert_eq!(text.lines().find(|line| line.chars().count() > width && !is_example(line)), None);
            }
        }
    }
}

#[test]
fn short_help_fits_40_lines_and_long_help_has_the_rest() {
    for subcommand in subcommands() {
        let (short_help, long_help) =
            (help_text(&subcommand, "-h", "80"), help_text(&subcommand, "--help", "80"));
        assert!(short_help.lines().count() <= 40, "{short_help}");
        assert!(short_help.contains("--help") && long_help.len() >= short_help.len(), "{long_help}");
    }
    assert!(help_text("test", "--help", "80").contains("--record-known-failures"));
}

#[test]
fn main_help_fits_one_screen_and_starts_with_the_simulator() {
    assert!(help_text("", "--help", "80").lines().count() < 24);
    assert_eq!(subcommands()[..3], ["run", "fuzz", "replay"]);
}

#[test]
fn option_is_listed_only_where_it_has_an_effect_but_is_accepted_everywhere() {
    for (option, expected) in [
        ("--step-timeout", "run fuzz replay why report check test explore shrink export"),
        ("--store", "fuzz replay why check test shrink"),
    ] {
        let mut names = subcommands();
        names.retain(|name| help_text(name, "--help", "80").contains(&format!("{option} <")));
        assert_eq!(names.join(" "), expected);
    }
    let folder = temp_dir("hidden-options");
    assert_exit(&folder, "--store x -v schema --step-timeout 1s --color never --no-project", 0);
    assert_exit(&folder, "explore --no-known-failures --timeouts 0", 0);
    assert!(assert_exit(&folder, "--color always run first-leader", 0).0.contains('\u{1b}'));
}

/// The commands that write the files which a subcommand's examples read.
fn example_setup(subcommand: &str) -> &'static [&'static str] {
    match subcommand {
        "why" | "replay" | "shrink" | "report" => {
            &["fuzz leader-in-minority --seed 18 --bug votes-twice --no-shrink"]
        }
        "merge" => &[
            "fuzz small --seeds 2 --shard 1/2 --report-dir shards/1",
            "fuzz small --seeds 2 --shard 2/2 --report-dir shards/2",
        ],
        "judge" => &["run campaign/small --seed 7 --history run.ndjson"],
        "refresh" => &["new my-raft --language python"],
        "check" => &["new my-first"],
        _ => &[],
    }
}

/// Rewrites an example to use fewer seeds or a smaller search, so that it runs quickly.
fn shorten_example(example: &str) -> String {
    let mut line = example.replace("--seeds 200", "--seeds 2");
    if line.starts_with("fuzz") {
        line += if line.contains("--seed") { " --no-shrink" } else { " --no-shrink --seed 1" };
    } else if line.starts_with("explore") && !line.contains("--crashes") {
        line += " --crashes 0 --requests 0";
    } else if line == "test" {
        line += " -k small --budget 100_000";
    } else if line.starts_with("zoo") {
        line += " --campaigns 1 --first-only --no-shrink --stories 1";
    } else if line.starts_with("shrink") {
        line += " --budget 1000";
    }
    line
}

#[test]
#[ignore = "slow"]
fn every_example_in_the_help_runs() {
    let mut example_count = 0;
    for subcommand in subcommands() {
        let (folder, text) = (temp_dir("help-examples"), help_text(&subcommand, "--help", "80"));
        if subcommand == "test" {
            fs::write(folder.join("whitewater.toml"), "system = 'whitewater'").unwrap();
        }
        for command in example_setup(&subcommand) {
            assert_exit(&folder, command, command.contains("--bug").into());
        }
        assert!(text.contains(&format!("Examples:\n  whitewater {subcommand}")), "{text}");
        for example in text.lines().filter_map(|line| line.strip_prefix("  whitewater ")) {
            let should_fail = example.contains("--bug") && subcommand != "zoo"
                || example.starts_with("replay")
                || example == "why";
            // A help example may pass to `--system` only a system that a default install includes. Check the
            // text: the test binary may include more systems, so the example could still run here.
            assert!(!example.replace("--system noraft", "").contains("--system"), "{example}");
            assert_exit(&folder, &shorten_example(example), should_fail.into());
            example_count += 1;
        }
    }
    assert!(example_count >= 25, "{example_count}");
}

#[test]
fn another_system_names_the_options_that_it_leaves_out() {
    let text = r#"{ "version": 1, "name": "options", "nodes": 3, "seed": 1, "run_for": "1s",
        "system": { "whitewater": { "snapshot_every": 5, "entries_per_append": 2, "members": 3, "pre_vote": false } } }"#;
    let folder = temp_dir_with("dropped-options", &[("options.json", text)]);
    let warnings = |options: &[&str]| {
        let output =
            cli_command(&["run", "options.json"]).args(options).current_dir(&folder).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        stderr(&output)
    };
    let all = warnings(&["--system", "noraft"]);
    assert!(all.contains("runs without `entries_per_append`, `snapshot_every`\n"), "{all}");
    let fewer = warnings(&["--system", "noraft", "--set", "snapshot_every=5"]);
    assert!(fewer.contains("runs without `entries_per_append`\n"), "{fewer}");
    assert_eq!(warnings(&["--system", "whitewater"]), "");
}
