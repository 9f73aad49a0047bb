//! Tests of the files that `--events` and `--history` export. The tests parse the files as plain
//! NDJSON, as an external tool would.

use crate::common::{
    CHAOS_JSON, FAULT_FREE_JSON, SCENARIOS_DIR, path_str, stderr, temp_dir, temp_dir_with, whitewater,
};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Parses an NDJSON file.
fn read_ndjson(file: &Path) -> Vec<Value> {
    let text = fs::read_to_string(file).expect("it was written");
    text.lines().map(|line| serde_json::from_str(line).expect("every line is a document")).collect()
}

/// Runs a scenario with `export_flag` (`--events` or `--history`), and returns each line of the
/// exported file as JSON.
fn run_and_export(test_name: &str, export_flag: &str, scenario: &str, extra_args: &[&str]) -> Vec<Value> {
    let (folder, scenario_dir) =
        (temp_dir(test_name), temp_dir_with(&format!("{test_name}-in"), &[("a.json", scenario)]));
    let file = folder.join("lines.ndjson");
    let args =
        ["run", path_str(&scenario_dir.join("a.json")), export_flag, path_str(&file)].map(str::to_owned);
    let args: Vec<&str> = args.iter().map(String::as_str).chain(extra_args.iter().copied()).collect();
    let output = whitewater(&args);
    let outcome = match output.status.code() {
        Some(0) => "held",
        Some(1) => "violated",
        other => panic!("{other:?}: {}", String::from_utf8_lossy(&output.stdout)),
    };
    assert_eq!(fs::read_dir(folder).map(Iterator::count).ok(), Some(1), "nothing else is left behind");
    let lines = read_ndjson(&file);
    let verdict = lines.last().expect("there are some");
    assert_eq!((&verdict["line"], &verdict["outcome"]), (&"verdict".into(), &outcome.into()));
    lines
}

#[test]
fn events_are_in_time_order_and_causes_precede_effects() {
    let lines = run_and_export("events", "--events", CHAOS_JSON, &["--seed", "3"]);
    let [header, events @ .., verdict] = &lines[..] else { panic!("{lines:?}") };
    assert_eq!((&header["format"], &header["version"]), (&"whitewater/events".into(), &1.into()));
    assert_eq!(
        (&header["scenario"], &header["seed"], &header["system"]),
        (&"stormy".into(), &"3".into(), &"whitewater".into())
    );
    let (mut previous_time, mut seen_steps, mut events_with_cause_count) = (0, BTreeSet::new(), 0);
    for event in events {
        assert_eq!(event["line"], "event");
        let now = event["time_ns"].as_u64().expect("it has a time");
        assert!(now >= previous_time, "{event} after {previous_time}");
        previous_time = now;
        if let Some(cause_step) = event["cause"].as_u64() {
            assert!(seen_steps.contains(&cause_step), "nothing is known of the cause of {event}");
            events_with_cause_count += 1;
        }
        seen_steps.insert(event["step"].as_u64().expect("it has a step"));
        let has_raw_payload_field = ["a", "b"].iter().any(|name| event.get(name).is_some());
        assert!(!has_raw_payload_field && event["what"].is_string(), "{event}");
    }
    assert_eq!(seen_steps, (1..=verdict["steps"].as_u64().unwrap()).collect(), "no step is missing");
    assert!(
        events_with_cause_count > events.len() / 10,
        "only {events_with_cause_count} of {} have a cause",
        events.len()
    );
    assert!(events.len() > 4_096, "the whole trace and not its end");
}

#[test]
fn events_file_ends_with_a_verdict_that_names_the_violation() {
    let figure_8 = fs::read_to_string(format!("{SCENARIOS_DIR}/paper/figure-8.json")).unwrap();
    let bug_args = ["--bug", "commits-older-term", "--trace", "none"];
    let verdict = run_and_export("events-violated", "--events", &figure_8, &bug_args).pop().unwrap();
    assert_eq!(verdict["violation"], "leader_completeness", "{verdict}");
    assert_eq!(verdict["early"][0], "committed_by_the_rule");
}

#[test]
fn exporting_events_does_not_change_the_printed_output() {
    let folder = temp_dir_with("events-beside", &[("calm.json", FAULT_FREE_JSON)]);
    let (file, events_file) = (folder.join("calm.json"), folder.join("events.ndjson"));
    let run_with = |extra_args: &[&str]| whitewater(&[&["run", path_str(&file)], extra_args].concat()).stdout;
    assert_eq!(run_with(&["--events", path_str(&events_file)]), run_with(&[]));
    assert_eq!(
        run_with(&["--events", path_str(&events_file), "--trace", "short"]),
        run_with(&["--trace", "short"])
    );
}

#[test]
fn exporting_events_of_more_than_one_run_is_rejected() {
    let folder = temp_dir_with("events-of-many", &[("a.json", FAULT_FREE_JSON), ("b.json", FAULT_FREE_JSON)]);
    let (single_scenario, file) = (folder.join("a.json"), folder.join("x.ndjson"));
    for (args, run_count) in
        [(vec![path_str(&folder)], 2), (vec![path_str(&single_scenario), "--seeds", "1..7"], 7)]
    {
        let output = whitewater(&[&["run"], &args[..], &["--events", path_str(&file)]].concat());
        assert_eq!(output.status.code(), Some(2));
        let expected = format!(
            "error: --events needs a single run, not {run_count}; pass one scenario and one --seed\n"
        );
        assert_eq!(stderr(&output), expected);
        assert!(!file.exists());
    }
}

#[test]
fn unwritable_events_file_exits_with_74_and_a_one_line_error() {
    let folder = temp_dir_with("events-nowhere", &[("a.json", FAULT_FREE_JSON)]);
    let file = folder.join("a.json");
    let run_with = |events_path: &str, extra_args: &[&str]| {
        let output = whitewater(&[&["run", path_str(&file), "--events", events_path], extra_args].concat());
        (output.status.code(), stderr(&output))
    };
    let (exit_code, errors) = run_with("/no/such/folder/x", &[]);
    assert_eq!(exit_code, Some(74));
    assert!(
        errors.starts_with("error: cannot write /no/such/folder/x: ") && errors.lines().count() == 1,
        "{errors}"
    );
    assert_eq!(run_with("/dev/full", &[]).0, Some(74));
    assert_eq!(run_with(path_str(&file), &[]).0, Some(2), "the scenario stays");
    assert_eq!(fs::read_to_string(&file).unwrap(), FAULT_FREE_JSON);
    let (exit_code, errors) = run_with("-", &[]);
    assert_eq!(
        (exit_code, errors.as_str()),
        (Some(2), "error: --events and the results cannot both be written to -\n")
    );
    let results_file = folder.join("results.json");
    assert_eq!(run_with("-", &["-o", path_str(&results_file)]).0, Some(0));
}

/// Parses a number that is encoded as a string because it may exceed 2^53.
fn parse_u64(value: &Value) -> u64 {
    value.as_str().and_then(|text| text.parse().ok()).expect("it is a number in a string")
}

/// Applies the operation in `line` to a key that holds `stored_value`. Returns the key's new value and
/// the operation's result. Implements the key-value semantics in the history file's header,
/// independently of the simulator.
fn apply_to_model(stored_value: u64, line: &Value) -> (u64, u64) {
    match line["operation"].as_str().expect("it has a name") {
        "get" => (stored_value, stored_value),
        "put" => (parse_u64(&line["value"]), 0),
        "append" => {
            let appended_value =
                stored_value.wrapping_mul(11_400_714_819_323_198_485).wrapping_add(parse_u64(&line["value"]));
            (appended_value, appended_value)
        }
        "compare_and_set" if stored_value == parse_u64(&line["expected"]) => {
            (parse_u64(&line["value"]), stored_value)
        }
        "compare_and_set" => (stored_value, stored_value),
        other => panic!("the header knows no operation {other}"),
    }
}

/// Applies `operations` to the key-value model in order, and returns the first operation whose
/// recorded result differs from the model's result.
fn first_mismatch<'a>(operations: &[&'a Value]) -> Option<&'a Value> {
    let mut store: BTreeMap<u64, u64> = BTreeMap::new();
    for line in operations {
        let value = store.entry(line["key"].as_u64().expect("it has a key")).or_default();
        let (new_value, result) = apply_to_model(*value, line);
        *value = new_value;
        if !line["result"].is_null() && parse_u64(&line["result"]) != result {
            return Some(line);
        }
    }
    None
}

/// Returns the operations in a history, sorted by `field`. Operations that lack it are omitted.
fn operations_sorted_by<'a>(lines: &'a [Value], field: &str) -> Vec<&'a Value> {
    let mut operations: Vec<&Value> =
        lines.iter().filter(|line| line["line"] == "operation" && line[field].is_u64()).collect();
    operations.sort_by_key(|line| line[field].as_u64());
    operations
}

#[test]
fn single_client_history_matches_the_model_in_response_order() {
    let slow_client_json =
        FAULT_FREE_JSON.replace("\"every\": \"100ms\"", "\"every\": \"700ms\"").replace("3s", "30s");
    let mut lines = run_and_export("history-alone", "--history", &slow_client_json, &["--seed", "2"]);
    assert_eq!((&lines[0]["format"], &lines[0]["seed"]), (&"whitewater/history".into(), &"2".into()));
    assert_eq!(lines[0]["operations"].as_object().map(serde_json::Map::len), Some(4));
    let answered_ops = operations_sorted_by(&lines, "answered_order");
    assert!(answered_ops.len() > 30, "only {} answers", answered_ops.len());
    for pair in answered_ops.windows(2) {
        assert!(pair[0]["answered_order"].as_u64() < pair[1]["invoked_order"].as_u64(), "{pair:?} overlap");
    }
    assert_eq!(first_mismatch(&answered_ops), None);
    let corrupted_op =
        lines.iter_mut().filter(|line| line["operation"] == "append").nth(2).expect("there are some");
    corrupted_op["result"] = "7".into();
    let corrupted_op = corrupted_op.clone();
    assert_eq!(first_mismatch(&operations_sorted_by(&lines, "answered_order")), Some(&corrupted_op));
}

#[test]
fn concurrent_history_is_linearizable_in_log_order() {
    let lines = run_and_export("history-many", "--history", CHAOS_JSON, &["--seed", "3"]);
    let applied_ops = operations_sorted_by(&lines, "index");
    assert!(applied_ops.len() > 300, "only {} were applied", applied_ops.len());
    assert_eq!(first_mismatch(&applied_ops), None);
    let unknown_result_count =
        lines.iter().filter(|line| line["line"] == "operation" && line["result"].is_null()).count();
    assert!(unknown_result_count > 0, "somebody never learnt what became of a request");
    let answered_ops = operations_sorted_by(&lines, "answered_order");
    let mut responses = answered_ops.iter().peekable();
    let mut max_completed_index = 0;
    for invocation in operations_sorted_by(&lines, "invoked_order") {
        while let Some(response) = responses
            .next_if(|response| response["answered_order"].as_u64() < invocation["invoked_order"].as_u64())
        {
            max_completed_index = response["index"]
                .as_u64()
                .max(Some(max_completed_index))
                .expect("it was answered from the log");
        }
        assert!(
            invocation["index"].as_u64().is_none_or(|index| index > max_completed_index),
            "{invocation} after [{max_completed_index}]"
        );
    }
}

#[test]
fn full_linearizability_search_runs_only_when_requested() {
    let folder = temp_dir_with("judged", &[("calm.json", FAULT_FREE_JSON)]);
    let run_with = |extra_args: &[&str]| {
        let output = whitewater(&[&["run", path_str(&folder.join("calm.json")), "-v"], extra_args].concat());
        (output.status.code(), String::from_utf8(output.stdout).expect("it is text"))
    };
    let expected = "expect linearizability search finishes: the history is linearizable";
    let (exit_code, text) = run_with(&["--judge"]);
    assert!(exit_code == Some(0) && text.contains(expected), "{text}");
    assert!(!run_with(&[]).1.contains(expected));
}
