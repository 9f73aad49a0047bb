//! Conveniences of the command line: seed lists, `--fail-fast`, defaults, suggestions and help.

use crate::common::{CALM_JSON, cli_command, stderr, stdout, temp_dir, temp_dir_with};
use serde_json::Value;
use std::fs;
use std::path::Path;

/// Runs a command line in a folder and checks its exit code. Returns standard output and standard error.
#[track_caller]
fn run(folder: &Path, line: &str, exit: i32) -> (String, String) {
    let output =
        cli_command(&[]).args(line.split_whitespace()).current_dir(folder).output().expect("it starts");
    let (out, messages) = (stdout(&output), stderr(&output));
    assert_eq!(output.status.code(), Some(exit), "{line}\n{out}{messages}");
    (out, messages)
}

/// Runs a command line and returns its JSON result, without the machine-specific `env` field.
#[track_caller]
fn run_json(folder: &Path, line: &str, exit: i32) -> Value {
    let (out, _) = run(folder, &format!("{line} --format json"), exit);
    let mut document: Value = serde_json::from_str(&out).expect("it is JSON");
    document["env"].take();
    document
}

#[test]
fn a_seed_list_runs_exactly_its_seeds() {
    let folder = temp_dir_with("seed-list", &[("late.json", &CALM_JSON.replace("\"2s\"", "\"1ns\""))]);
    for (seeds, expected) in [("--seeds 9,1,4-5,5..6", &["1", "4", "5", "6", "9"][..]), ("--seed 7", &["7"])]
    {
        let (out, _) = run(&folder, &format!("fuzz late.json {seeds} -j1 --no-shrink --format ndjson"), 3);
        let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let failed: Vec<Value> =
            lines.filter(|line| line["line"] == "failed").map(|line| line["seed"].clone()).collect();
        assert_eq!(failed, expected);
    }
    run(&folder, "fuzz late.json --seed 1 --seeds 2", 2);
    let (_, messages) = run(&folder, "fuzz late.json --seeds 1,9 --for 90m --no-shrink", 3);
    assert!(messages.contains("seeds 1,9 for up to 1h30m\n"), "{messages}");
    let (out, _) = run(&folder, r#"run late.json --seeds 9,1-2 --set expect=[{"sometimes":"truncated"}]"#, 3);
    assert!(out.contains("run late.json --seeds 1..2,9 "), "{out}");
}

#[test]
fn shards_of_a_seed_list_merge_into_the_whole_campaign() {
    for limit in ["", "--for 1h30m"] {
        let folder = temp_dir_with("seed-list-shards", &[("calm.json", CALM_JSON)]);
        let fuzz = |seeds: &str| run_json(&folder, &format!("fuzz calm.json {limit} --seeds {seeds}"), 0);
        let unsharded = fuzz("1,4-6,9");
        assert_eq!(unsharded["scenarios"][0]["seeds"]["list"], "1,4..6,9");
        fuzz("1,4-6,9 --shard 1/2 --report-dir a");
        fuzz("1,4-6,9 --shard 2/2 --report-dir b");
        assert_eq!(run_json(&folder, "merge b a", 0), unsharded);
        fuzz("1,5-7,9 --shard 2/2 --report-dir other");
        assert!(run(&folder, "merge a other", 2).1.contains("the seeds differ"));
    }
}

#[test]
fn fail_fast_stops_at_the_same_run_for_any_thread_count_and_resumes() {
    // Only some seeds elect a leader this early.
    let tight = CALM_JSON.replace("calm", "tight").replace("\"2s\"", "\"230ms\"");
    let fresh_folder = || temp_dir_with("fail-fast", &[("calm.json", CALM_JSON), ("tight.json", &tight)]);
    let fuzz = "fuzz calm.json tight.json --no-shrink --seeds 1,3-30";
    for limit in ["", "--for 8h"] {
        let result =
            |threads| run_json(&fresh_folder(), &format!("{fuzz} {limit} --fail-fast -j{threads}"), 3);
        let single_threaded = result(1);
        let [calm, tight] = [0, 1].map(|index| &single_threaded["scenarios"][index]["runs"]);
        let passed = tight["held"].as_u64().unwrap();
        assert!(
            (1..20).contains(&passed) && tight["unmet"] == 1 && calm["held"] == passed + 1,
            "{single_threaded}"
        );
        assert_eq!(result(8), single_threaded);
    }
    let full_run = run_json(&fresh_folder(), fuzz, 3);
    let folder = fresh_folder();
    let (out, _) = run(&folder, &format!("{fuzz} --resume --fail-fast"), 3);
    assert!(out.contains("--fail-fast"), "{out}");
    let (resumed, messages) = run(&folder, &format!("{fuzz} --resume --fail-fast"), 3);
    assert!(messages.contains("resuming after") && resumed == out, "{resumed}{messages}");
    assert_eq!(run_json(&folder, &format!("{fuzz} --resume"), 3), full_run);
    let (_, messages) = run(&folder, &format!("{} --resume --fail-fast", fuzz.replace("1,3", "1,4")), 3);
    assert!(messages.contains("the seeds differ"), "{messages}");
}

#[test]
fn fail_fast_does_not_change_a_passing_campaign() {
    let folder = temp_dir_with("fail-fast-passes", &[("calm.json", CALM_JSON)]);
    let fuzz = |extra: &str| run_json(&folder, &format!("fuzz calm.json --seeds 6 -j3 {extra}"), 0);
    assert_eq!(fuzz("--fail-fast"), fuzz(""));
}

#[test]
fn boolean_options_accept_true_false_on_and_off() {
    let folder = temp_dir_with("switches", &[("calm.json", CALM_JSON)]);
    let digest = |value: &str| {
        let line = format!("run calm.json --set system.whitewater.pre_vote={value}");
        run_json(&folder, &line, 0)["scenarios"][0]["digest"].clone()
    };
    assert_ne!(digest("0"), digest("1"));
    for (value, number) in [("true", "1"), ("on", "1"), ("false", "0"), ("off", "0")] {
        assert_eq!(digest(value), digest(number), "{value}");
        let (out, _) = run(&folder, &format!("fuzz calm.json --seed 1 --journal {value} --color {value}"), 0);
        assert_eq!(out.contains('\u{1b}'), number == "1");
    }
    assert_eq!(run_json(&folder, "run calm.json --set name=on", 0)["scenarios"][0]["name"], "on");
}

#[test]
fn scenario_folder_is_found_by_name() {
    let folder = temp_dir_with("folder-names", &[("scenarios/disk/calm.json", CALM_JSON)]);
    for name in ["teaching", "membership/"] {
        assert_eq!(
            run(&folder, &format!("check {name}"), 0),
            run(&folder, &format!("check built-in/{name}"), 0)
        );
    }
    assert_eq!(run_json(&folder, "run disk", 0)["scenarios"][0]["file"], "scenarios/disk/calm.json");
    assert!(run(&folder, "list scenarios membership", 0).1.contains("for the folder, write `membership/`"));
    assert!(run(&folder, "run teachng", 2).1.contains("did you mean `teaching`?"));
    assert!(run(&folder, "new a --from teaching", 2).1.contains("expected one scenario, found a folder"));
}

#[test]
fn list_names_its_topics_and_keeps_class_identifiers_in_json() {
    let folder = temp_dir("list-topics");
    let (topics, _) = run(&folder, "list", 0);
    assert_eq!(topics.lines().count(), 7);
    topics.lines().for_each(|line| _ = run(&folder, line.split("  ").next().unwrap(), 0));
    let (text, _) = run(&folder, "list properties", 0);
    assert!(
        ["  safety property  ", "  liveness  ", "  protocol invariant  "]
            .iter()
            .all(|class| text.contains(class))
    );
    assert_eq!(run_json(&folder, "list properties", 0)["items"][0]["remark"], "outcome");
}

#[test]
fn report_chooses_a_file_name_and_replaces_only_its_own_pages() {
    let folder = temp_dir_with("report-name", &[("calm.json", CALM_JSON)]);
    let report = |input: &str| run(&folder, &format!("report {input}"), 0).0;
    assert_eq!([report("calm.json"), report("calm.json")], ["wrote calm.html\n"; 2]);
    let page = folder.join("calm.html");
    let edited = fs::read_to_string(&page).unwrap().replace("<title>", "<title>Mine: ");
    for user_content in [edited.as_str(), "precious"] {
        fs::write(&page, user_content).unwrap();
        assert_eq!(report("calm.json"), "wrote calm-2.html\n");
        assert_eq!(fs::read_to_string(&page).unwrap(), user_content);
    }
    assert_eq!(report("calm.json --seed 7"), "wrote calm-seed-7.html\n");
    run(&folder, "fuzz calm.json --seed 1", 0);
    assert_eq!(report("reports/"), "wrote reports.html\n");
}

#[test]
fn misspelt_bug_name_gets_a_one_line_suggestion() {
    let folder = temp_dir("bug-typo");
    for command in
        ["run small", "run teaching", "fuzz campaign", "why small", "report small", "explore", "zoo"]
    {
        let (out, messages) = run(&folder, &format!("{command} --bug forget-vote"), 2);
        assert!(
            messages.ends_with("did you mean `forgets-vote`? see `whitewater list bugs`\n"),
            "{messages}"
        );
        assert_eq!((out.as_str(), messages.lines().count()), ("", 1), "{messages}");
    }
}

/// The name of every subcommand, plus an empty string for the top-level command.
fn subcommands() -> Vec<String> {
    let text = help("", "--help", "80");
    let section = text.lines().skip_while(|line| *line != "Commands:").take_while(|line| !line.is_empty());
    let names = section.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let names: Vec<&str> = names.filter(|name| !["", "help"].contains(name)).chain([""]).collect();
    assert!(names.len() >= 18, "{names:?}");
    names.into_iter().map(str::to_owned).collect()
}

fn help(command: &str, flag: &str, columns: &str) -> String {
    stdout(
        &cli_command(&[])
            .args(command.split_whitespace())
            .arg(flag)
            .env("COLUMNS", columns)
            .output()
            .expect("it starts"),
    )
}

#[test]
fn help_is_wrapped_between_words() {
    for command in subcommands() {
        for flag in ["-h", "--help"] {
            let wide = help(&command, flag, "110");
            for (columns, width) in [("36", 36), ("", 80)] {
                let text = help(&command, flag, columns);
                assert!(text.split_whitespace().eq(wide.split_whitespace()), "{text}");
                let is_example = |line: &str| line.starts_with("  whitewater ") || line.starts_with("  {");
                assert_eq!(text.lines().find(|line| line.chars().count() > width && !is_example(line)), None);
            }
        }
    }
}

/// Rewrites an example to use fewer seeds or a smaller search, so that it runs quickly.
fn shorten_example(example: &str) -> String {
    let mut line = example.replace("--seeds 200", "--seeds 2");
    if line.starts_with("fuzz") {
        line += if line.contains("--seed") { " --no-shrink" } else { " --no-shrink --seed 1" };
    } else if line.starts_with("explore") && !line.contains("--crashes") {
        line += " --crashes 0 --requests 0";
    }
    line
}

#[test]
fn every_example_in_the_help_runs() {
    let mut count = 0;
    for command in subcommands() {
        let (folder, text) = (temp_dir("help-examples"), help(&command, "--help", "80"));
        for example in text.lines().filter_map(|line| line.strip_prefix("  whitewater ")) {
            let fails = example.contains("--bug") || example.starts_with("replay");
            // Tests may be built with more systems than a default install has.
            assert!(!example.replace("--system noraft", "").contains("--system"), "{example}");
            run(&folder, &shorten_example(example), fails.into());
            count += 1;
        }
    }
    assert!(count >= 25, "{count}");
}
