//! Tests of the utility subcommands (`check`, `new`, `list`, `schema` and `completions`), of the
//! `--set` flag for overriding scenario values, and of machine-readable output.

use crate::common::{
    FAULT_FREE_JSON, SCENARIOS_DIR, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater,
};
use expect_test::expect_file;
use serde_json::Value;
use std::fs;

/// Returns a valid scenario whose network latency is high enough to cause a warning.
fn scenario_with_warning() -> String {
    FAULT_FREE_JSON.replace("\"nodes\": 3", r#""nodes": 3, "network": { "latency": "400ms" }"#)
}

fn parse_json(text: &[u8]) -> Value {
    serde_json::from_slice(text).expect("it is one document")
}

fn parse_ndjson(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).expect("every line is a document")).collect()
}

#[test]
fn scenario_validation_lists_valid_files_and_prints_warnings() {
    let fixed_seed_json = FAULT_FREE_JSON.replace("\"nodes\"", r#""seed": 8, "seeds": "fixed", "nodes""#);
    let folder =
        temp_dir_with("check", &[("a/calm.json", FAULT_FREE_JSON), ("story.json", &fixed_seed_json)]);
    let output = whitewater(&["check", path_str(&folder)]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let expected = "  ok   a/calm  any seed     Nothing happens.\n  ok   story   seed 8 only  Nothing happens.\n  2 files, 2 ok\n";
    assert_eq!(stdout(&output), expected);
    assert_eq!(stderr(&output), "");
    fs::write(folder.join("doubtful.json"), scenario_with_warning()).unwrap();
    let output = whitewater(&["check", "-q", path_str(&folder)]);
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(stdout(&output), "  3 files, 3 ok, 1 warning\n");
    assert!(stderr(&output).starts_with("warning: ") && stderr(&output).contains("doubtful.json:1:"));
}

#[test]
fn scenario_validation_prints_one_ndjson_line_per_file_and_a_summary() {
    let folder = temp_dir_with(
        "check-lines",
        &[("a.json", FAULT_FREE_JSON), ("b.json", "{"), ("c.json", &scenario_with_warning())],
    );
    let output = whitewater(&["check", path_str(&folder), "--format", "ndjson"]);
    assert_eq!((output.status.code(), stderr(&output)), (Some(2), String::new()));
    let lines = parse_ndjson(&stdout(&output));
    assert!(lines.iter().all(|line| line["format"] == "whitewater/check" && line["version"] == 1));
    let line_kinds: Vec<&Value> = lines.iter().map(|line| &line["line"]).collect();
    assert_eq!(line_kinds, ["file", "file", "file", "summary"]);
    assert_eq!(lines[0]["scenario"]["name"], "calm", "its own, and not that of its file");
    assert_eq!(lines[1]["scenario"], Value::Null);
    assert_eq!(lines[1]["remarks"][0]["severity"], "error");
    assert_eq!(lines[2]["remarks"][0]["severity"], "warning");
    assert_eq!(lines[3]["summary"], parse_json(br#"{ "files": 3, "ok": 2, "wrong": 1, "warnings": 1 }"#));
    assert_eq!(lines[3]["exit"], 2);
}

#[test]
fn scenario_warnings_are_printed_unless_the_quiet_flag_is_set() {
    let folder = temp_dir_with("warned", &[("a.json", &scenario_with_warning())]);
    let stderr_with =
        |extra_args: &[&str]| stderr(&whitewater(&[&["run", path_str(&folder)], extra_args].concat()));
    assert!(stderr_with(&[]).starts_with("warning: "), "{}", stderr_with(&[]));
    assert_eq!(stderr_with(&["-q"]), "");
}

#[test]
fn generated_starter_scenario_passes_without_edits() {
    let folder = temp_dir("new");
    let file = folder.join("mine.json");
    let output = whitewater(&["new", "my-first", "-o", path_str(&file)]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(fs::read_to_string(&file).unwrap().contains("\"name\": \"my-first\""));
    let run_output = whitewater(&["run", path_str(&file), "--seeds", "1..40", "--progress", "none"]);
    let banner = format!("Testing built-in Raft on {}, seeds 1..40\n", file.display());
    assert_eq!((run_output.status.code(), stderr(&run_output)), (Some(0), banner));
    assert!(
        stdout(&run_output).contains("PASSED built-in Raft: 40 runs passed, 0 failed"),
        "{}",
        stdout(&run_output)
    );
}

#[test]
fn creating_a_scenario_never_overwrites_an_existing_file() {
    let folder = temp_dir_with("new-over", &[("mine.json", "precious")]);
    let file = folder.join("mine.json");
    let output = whitewater(&["new", "mine", "-o", path_str(&file)]);
    assert_eq!(output.status.code(), Some(2));
    assert!(stderr(&output).contains("already exists; choose another name"), "{}", stderr(&output));
    assert_eq!(fs::read_to_string(&file).unwrap(), "precious");
    let unwritable_output = whitewater(&["new", "mine", "-o", "/no/such/folder/mine.json"]);
    assert_eq!(unwritable_output.status.code(), Some(74));
    let misnamed_file = folder.join("other.json");
    let bad_name_output = whitewater(&["new", "Bad Name", "-o", path_str(&misnamed_file)]);
    assert_eq!(bad_name_output.status.code(), Some(2));
    let errors = stderr(&bad_name_output);
    assert!(errors.contains("a to z, 0 to 9 and dashes") && !errors.contains("starter.json"), "{errors}");
    assert!(!misnamed_file.exists());
}

#[test]
fn generated_starter_scenario_can_be_written_to_stdout() {
    let output = whitewater(&["new", "mine", "-o", "-"]);
    assert_eq!(output.status.code(), Some(0));
    assert!(stdout(&output).starts_with('{') && stdout(&output).ends_with("}\n"), "{}", stdout(&output));
    assert!(stdout(&output).contains("\"name\": \"mine\""));
}

#[test]
fn scenario_can_be_created_as_a_renamed_copy_of_another() {
    let folder = temp_dir("new-from");
    let (source, file) = (format!("{SCENARIOS_DIR}/partition/split-brain.json"), folder.join("mine.json"));
    assert_eq!(whitewater(&["new", "mine", "--from", &source, "-o", path_str(&file)]).status.code(), Some(0));
    let original_json = fs::read_to_string(source).unwrap();
    let renamed_json = original_json.replacen("\"name\": \"split-brain\"", "\"name\": \"mine\"", 1);
    assert_ne!(renamed_json, original_json);
    let text = fs::read_to_string(&file).unwrap();
    let strip_schema_line =
        |text: &str| text.lines().filter(|line| !line.contains("$schema")).collect::<String>();
    assert_eq!(strip_schema_line(&text), strip_schema_line(&renamed_json));
    let schema_ref = text.split("\"$schema\": \"").nth(1).and_then(|rest| rest.split('"').next()).unwrap();
    let schema_path = folder.join(schema_ref).canonicalize().unwrap();
    assert_eq!(schema_path, fs::canonicalize(format!("{SCENARIOS_DIR}/scenario.schema.json")).unwrap());
    assert_eq!(whitewater(&["new", "x", "--from", "/no/such.json"]).status.code(), Some(2));
}

#[test]
fn list_subcommand_prints_the_same_items_in_json_ndjson_and_text() {
    for topic in ["scenarios", "systems", "properties", "faults", "bugs", "markers", "measures"] {
        let paths = if topic == "scenarios" { &[SCENARIOS_DIR][..] } else { &[] };
        let list_as = |format| whitewater(&[&["list", topic, "-v", "--format", format], paths].concat());
        let document = parse_json(&list_as("json").stdout);
        assert_eq!((&document["format"], &document["topic"]), (&"whitewater/list".into(), &topic.into()));
        let items = document["items"].as_array().unwrap();
        let lines = parse_ndjson(&stdout(&list_as("ndjson")));
        assert_eq!(items.len(), lines.len());
        let text_output = stdout(&list_as("human"));
        for (item, line) in items.iter().zip(&lines) {
            let name = item["name"].as_str().unwrap();
            assert_eq!(line["name"], name);
            assert!(!item["about"].as_str().unwrap().is_empty(), "{topic} {name}");
            let starts_with_item_name = |line: &str| {
                line.split(' ').next().and_then(|path| path.split('/').next_back()) == Some(name)
            };
            assert!(text_output.lines().any(starts_with_item_name), "{topic} {name}");
            assert_eq!(item["file"].is_string(), topic == "scenarios");
            assert_eq!(item["example"].is_string(), topic == "faults");
        }
    }
}

#[test]
fn schema_subcommand_prints_the_json_schema_of_scenario_files() {
    let schema = parse_json(&whitewater(&["schema"]).stdout);
    assert!(schema["properties"]["timeline"].is_object(), "{schema}");
    let file = temp_dir("schema").join("scenario.schema.json");
    assert_eq!(whitewater(&["schema", "-o", path_str(&file)]).status.code(), Some(0));
    assert_eq!(parse_json(&fs::read(&file).unwrap()), schema);
}

#[test]
fn shell_completions_include_commands_options_and_bug_names() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let output = whitewater(&["completions", shell]);
        assert_eq!(output.status.code(), Some(0));
        let script = stdout(&output);
        for expected in ["whitewater", "check", "seeds", "completions"] {
            assert!(script.contains(expected), "{expected} is missing for {shell}");
        }
    }
    let bash_script = stdout(&whitewater(&["completions", "bash"]));
    assert!(
        bash_script.contains("forgets-vote") && bash_script.contains("noraft"),
        "names are offered, not files"
    );
    let fish_script = stdout(&whitewater(&["completions", "fish"]));
    for (subcommand, expected_word) in [("export", "svg"), ("list", "bugs"), ("completions", "zsh")] {
        let prefix =
            format!("complete -c whitewater -n \"__fish_whitewater_using_subcommand {subcommand}; and not ");
        let completion =
            fish_script.lines().find(|line| line.starts_with(&prefix)).expect("it says what comes first");
        assert!(
            completion.contains(" -f -a ") && completion.contains(expected_word),
            "files are offered: {completion}"
        );
    }
    for subcommand in ["run", "fuzz", "why", "export", "report"] {
        let prefix =
            format!("complete -c whitewater -n \"__fish_whitewater_using_subcommand {subcommand}\" -l bug ");
        let bug_completions = fish_script.split(&prefix).nth(1).expect("it has the option");
        assert!(
            bug_completions.lines().next().unwrap().contains("accepts-torn-record"),
            "{subcommand} offers no bugs"
        );
    }
    assert_eq!(whitewater(&["completions", "abacus"]).status.code(), Some(2));
}

#[test]
fn set_flag_overrides_a_scenario_value() {
    let folder = temp_dir_with("set", &[("calm.json", FAULT_FREE_JSON)]);
    let file = folder.join("calm.json");
    let node_count_with = |extra_args: &[&str]| {
        let output = whitewater(&[&["run", path_str(&file), "--format", "json"], extra_args].concat());
        assert_eq!(output.status.code(), Some(0), "{extra_args:?}: {}", stderr(&output));
        parse_json(&output.stdout)["scenarios"][0]["nodes"][0].clone()
    };
    assert_eq!(node_count_with(&[]), 3);
    assert_eq!(node_count_with(&["--set", "nodes=5"]), 5);
    assert_eq!(node_count_with(&["--set", "nodes=5", "--set", "run_for=2s", "--set", "nodes=7"]), 7);
}

#[test]
fn printed_rerun_command_includes_the_scenario_overrides() {
    let folder = temp_dir_with("set-replay", &[("calm.json", FAULT_FREE_JSON)]);
    let args = ["--set", "expect[0].leader_within=1ms", "--set", "nodes=5"];
    let output = whitewater(&[&["run", path_str(&folder.join("calm.json"))], &args[..]].concat());
    assert_eq!(output.status.code(), Some(3));
    let text = stdout(&output);
    let rerun_command = text.lines().last().map(|_| text.lines().rev().nth(2).unwrap()).unwrap();
    assert!(rerun_command.contains("--set 'expect[0].leader_within=1ms' --set nodes=5 "), "{rerun_command}");
}

#[test]
fn invalid_scenario_override_is_reported_with_its_column() {
    let folder = temp_dir_with("set-wrong", &[("calm.json", FAULT_FREE_JSON)]);
    for (override_arg, location, expected) in [
        ("nodes", "--set:1:6", "path=value"),
        ("nodes=99", "--set:1:7", "expected 1 to 63"),
        ("network.los=0.1", "--set:1:9", "did you mean `loss`?"),
        ("network.loss=[", "--set:1:15", "EOF"),
        ("chaos[4].every=1s", "--set:1:", "use index 0 to create it"),
    ] {
        let output = whitewater(&["run", path_str(&folder), "--set", override_arg]);
        assert_eq!(output.status.code(), Some(2), "{override_arg}");
        let errors = stderr(&output);
        assert!(errors.contains(location) && errors.contains(expected), "{override_arg}:\n{errors}");
    }
    let two_errors_output = stderr(&whitewater(&["run", path_str(&folder), "--set", "a", "--set", "b"]));
    assert_eq!(two_errors_output.matches("error: ").count(), 2, "{two_errors_output}");
}

#[test]
fn ndjson_output_has_the_same_content_as_json() {
    let folder = temp_dir_with("lines", &[("a.json", FAULT_FREE_JSON), ("b.json", FAULT_FREE_JSON)]);
    let run_with = |format, threads| {
        let output =
            whitewater(&["run", path_str(&folder), "--seeds", "5", "--format", format, "-j", threads]);
        assert_eq!(output.status.code(), Some(0));
        stdout(&output)
    };
    let document = parse_json(run_with("json", "2").as_bytes());
    let lines = parse_ndjson(&run_with("ndjson", "2"));
    assert_eq!(lines.len(), 3);
    assert!(lines.iter().all(|line| line["format"] == "whitewater/run" && line["version"] == 1));
    for (line, scenario) in lines.iter().zip(document["scenarios"].as_array().unwrap()) {
        let mut line = line.as_object().unwrap().clone();
        assert_eq!(line.remove("line"), Some("scenario".into()));
        ["format", "version"].iter().for_each(|header_field| _ = line.remove(*header_field));
        assert_eq!(&Value::from(line), scenario);
    }
    let summary = &lines[2];
    assert_eq!(summary["line"], "summary");
    for field in ["summary", "total", "exit"] {
        assert_eq!(summary[field], document[field], "{field}");
    }
    let strip_env_field = |text: &str| text.split("\"env\"").next().map(str::to_owned);
    assert_eq!(strip_env_field(&run_with("ndjson", "1")), strip_env_field(&run_with("ndjson", "3")));
}

#[test]
fn scenario_reference_is_up_to_date_and_its_links_resolve() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../whitewater/docs/reference/scenario-reference.md");
    let markdown = stdout(&whitewater(&["schema", "--format", "markdown"]));
    expect_file![file].assert_eq(&markdown);
    let section_anchors: Vec<String> = markdown
        .lines()
        .filter_map(|line| {
            line.strip_prefix("## ").or_else(|| line.strip_prefix("- <a id=\"")?.split('"').next())
        })
        .map(|name| name.to_lowercase().replace(' ', "-"))
        .collect();
    let links: Vec<&str> =
        markdown.split("](#").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0)).collect();
    assert!(links.len() > 60, "{links:?}");
    for link in links {
        assert!(section_anchors.iter().any(|anchor| anchor == link), "there is no chapter {link}");
    }
    let schema = parse_json(&whitewater(&["schema"]).stdout);
    for field in schema["properties"].as_object().unwrap().keys() {
        assert!(markdown.contains(&format!("\n| `{field}`")), "{field} is missing");
    }
    for action in schema["$defs"]["Act"]["oneOf"].as_array().unwrap() {
        let name = action["required"][0].as_str().or(action["const"].as_str()).unwrap();
        assert!(
            markdown.contains(&format!("| {{\"{name}\": "))
                || markdown.contains(&format!("| `\"{name}\"` |"))
        );
    }
}
