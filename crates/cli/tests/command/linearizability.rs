//! Tests of `whitewater judge`, which checks client histories for linearizability. The histories
//! come from simulated runs, real clusters or Jepsen.

use crate::common::{cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use serde_json::Value;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

const HISTORY_HEADER: &str = r#"{"format": "whitewater/history", "version": 1, "line": "header"}"#;

/// Runs the linearizability checker (`whitewater judge`) with `history` on stdin.
fn check_history(history: &str, extra_args: &[&str]) -> Output {
    let mut command = cli_command(&[&["judge", "-"], extra_args].concat());
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the command starts");
    let mut input = child.stdin.take().expect("it is piped");
    input.write_all(history.as_bytes()).expect("it is read");
    drop(input);
    child.wait_with_output().expect("it ends")
}

/// Runs the scenario `campaign/small` with `seed`, and writes the client history to the file `file_name`
/// in `folder`. Returns the file's path.
fn export_history(folder: &Path, file_name: &str, seed: &str, extra_args: &[&str]) -> PathBuf {
    let file = folder.join(file_name);
    let run_args = ["run", "campaign/small", "--seed", seed, "--history", path_str(&file)];
    let output = whitewater(&[&run_args, extra_args].concat());
    assert!(file.exists(), "{}", stderr(&output));
    file
}

fn parse_json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).expect("it is one document")
}

#[test]
fn stale_read_is_detected_in_ndjson_and_edn_histories() {
    let folder = temp_dir("judge-stale");
    // In Jepsen's EDN format, the key's initial value is an extra write operation, so the
    // counterexample has one more operation than in NDJSON.
    for (file_name, operation_count) in [("stale.ndjson", 2), ("stale.edn", 3)] {
        let file = export_history(&folder, file_name, "1", &["--bug", "reads-locally"]);
        let output = whitewater(&["judge", path_str(&file)]);
        assert_eq!((output.status.code(), stderr(&output)), (Some(1), String::new()));
        let printed = stdout(&output);
        let expected_line = format!(
            "(linearizability, §8)\n       these {operation_count} operations have no valid order:\n"
        );
        assert!(printed.contains(&expected_line), "{printed}");
        let output = whitewater(&["judge", path_str(&file), "--format", "json"]);
        let document = parse_json(&output);
        assert_eq!((&document["result"], &document["exit"]), (&"violated".into(), &1.into()));
        let counterexample = document["contradiction"].as_array().expect("it is a list");
        assert_eq!(counterexample.len(), operation_count);
        for pair in counterexample.windows(2) {
            assert_eq!(pair[1]["after"], Value::from(vec![pair[0]["line"].clone()]));
        }
    }
}

#[test]
fn bug_free_histories_are_linearizable_in_ndjson_and_edn() {
    let folder = temp_dir("judge-honest");
    let mut runs_that_read_a_value = 0;
    for seed in 1..=12 {
        let files = ["run.ndjson", "run.edn"]
            .map(|file_name| export_history(&folder, file_name, &seed.to_string(), &[]));
        let lines = fs::read_to_string(&files[0]).expect("it is there");
        let reads_a_value =
            lines.lines().any(|line| line.contains(r#""result":""#) && !line.contains(r#":"put""#));
        runs_that_read_a_value += usize::from(reads_a_value);
        for file in files {
            let output = whitewater(&["judge", path_str(&file)]);
            assert_eq!(output.status.code(), Some(0), "seed {seed}: {}{}", stdout(&output), stderr(&output));
            assert_eq!(stdout(&output).contains("note:"), !reads_a_value, "{}", stdout(&output));
        }
    }
    assert!(runs_that_read_a_value >= 8, "{runs_that_read_a_value}");
}

#[test]
fn truncated_or_duplicated_history_is_reported() {
    let full_history = fs::read_to_string(export_history(&temp_dir("judge-cut"), "run.ndjson", "7", &[]))
        .expect("it is there");
    let lines: Vec<&str> = full_history.lines().collect();
    for (damaged_history, expected_error) in [
        (lines[..1].join("\n"), "truncated"),
        (lines[..lines.len() - 1].join("\n"), "truncated"),
        (full_history[..full_history.len() - 9].to_owned(), "truncated"),
        (full_history.repeat(2), "a second history"),
    ] {
        let output = check_history(&damaged_history, &[]);
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains(expected_error), "{}", stderr(&output));
    }
    assert!(
        stdout(&check_history(&full_history.replace(lines[1], ""), &[])).contains("missing from the file")
    );
}

#[test]
fn register_model_options_change_the_linearizability_result() {
    let read_returning = |value| format!("0 :invoke :read nil\n0 :ok :read {value}\n");
    let delete_history =
        format!("{}0 :invoke :delete nil\n0 :ok :delete nil\n{}", read_returning("5"), read_returning("nil"));
    let writes = "0 :invoke :write [:x 1]\n0 :ok :write [:x 1]\n0 :invoke :write [:y 2]\n0 :ok :write [:y 2]";
    let two_key_history = format!("{writes}\n{}", read_returning("[:x 1]"));
    let cases: [(&str, &[&str], i32); 12] = [
        (&read_returning("-1"), &[], 2),
        (&read_returning("-1"), &["--initial", "-1"], 0),
        (&read_returning("nil"), &["--initial", "0"], 1),
        (&read_returning("\"\""), &["--initial", ""], 0),
        (&read_returning("\"a b\""), &["--initial", "a b"], 0),
        (&read_returning(":none"), &["--initial", ":none"], 0),
        (&delete_history, &["--initial", "5"], 1),
        (&delete_history, &["--initial", "5", "--deleted", "nil"], 0),
        (&two_key_history, &[], 2),
        (&two_key_history, &["--independent", "true"], 0),
        (&two_key_history, &["--independent", "false"], 1),
        (&two_key_history.replace(":y", ":x"), &[], 1),
    ];
    for (history, options, expected_code) in cases {
        assert_eq!(
            check_history(history, options).status.code(),
            Some(expected_code),
            "{history} {options:?}"
        );
    }
}

/// Each operation is `FUNCTION KEY VALUE`, and completes before the next unless it ends in `?`.
fn sequential_history(operations: &str) -> String {
    let events = operations.split("; ").enumerate().map(|(process, operation)| {
        let [function, key, value] = Vec::from_iter(operation.trim_end_matches('?').splitn(3, ' '))[..]
        else {
            panic!("{operation}")
        };
        let event = |kind| {
            format!("{{:process {process} :type :{kind} :f :{function} :key :{key} :value {value}}}\n")
        };
        event("invoke") + &event(if operation.ends_with('?') { "info" } else { "ok" })
    });
    events.collect()
}

#[test]
fn guessed_initial_value_alone_is_no_failure() {
    for (operations, flags) in [
        ("read x 0; write x 1; read x 1; read y 0", "--initial 0"),
        ("cas x [0 1]; read x 1", "--initial 0"),
        ("cas x [7 1]?; read x 1; read y 7", "--initial 7"),
        ("read x 0; delete x nil; read x nil", "--initial 0 --deleted nil"),
        (r#"append x "b"; read x "ab""#, r#"--initial '"a"'"#),
        ("append x 2; append x 3; read x [1 2 3]", "--initial '[1]'"),
    ] {
        let history = sequential_history(operations);
        let output = check_history(&history, &[]);
        assert_eq!((output.status.code(), stdout(&output)), (Some(2), String::new()), "{operations}");
        assert!(stderr(&output).contains(&format!("pass {flags}, or --initial nil")), "{}", stderr(&output));
        let flags = shlex::split(flags).unwrap();
        let output = check_history(&history, &Vec::from_iter(flags.iter().map(String::as_str)));
        assert_eq!(output.status.code(), Some(0), "{operations}");
        assert_eq!(check_history(&history, &["--initial", "nil"]).status.code(), Some(1), "{operations}");
    }
    let output = check_history(&sequential_history("read x 1; read y 2"), &[]);
    assert!(stderr(&output).contains("each key starts with a value of its own"), "{}", stderr(&output));
}

#[test]
fn violation_with_every_initial_value_fails_at_the_faulty_operation() {
    for (operations, line) in [
        ("write x 1; read x 0", 3),
        ("read x 0; write x 1; write x 2; read x 1", 7),
        ("read x 0; read y 0; write y 1; read y 0", 7),
        ("read x nil; read y 5", 3),
        (r#"append x "a"; read x "aa""#, 3),
    ] {
        let output = check_history(&sequential_history(operations), &[]);
        assert_eq!(output.status.code(), Some(1), "{operations}");
        assert!(stdout(&output).contains(&format!("> line {line} ")), "{}", stdout(&output));
    }
}

#[test]
fn value_of_an_earlier_failed_write_is_not_taken_for_the_initial_value() {
    for (operations, exit) in
        [("write x 3?; read x 3", 1), ("read x 3; write x 3?", 2), ("write y 3?; read x 3", 2)]
    {
        let output = check_history(&sequential_history(operations).replace(":info", ":fail"), &[]);
        assert_eq!(output.status.code(), Some(exit), "{operations}");
        assert_eq!(stdout(&output).contains("the write on line 1 had that value"), exit == 1);
    }
}

#[test]
fn history_with_only_the_minimal_fields_is_checked() {
    let operation_line =
        |extra_fields: &str| format!("{{\"line\": \"operation\", \"key\": \"x\", {extra_fields}}}\n");
    let put_line = operation_line(r#""operation": "put", "value": 7, "invoked_ns": 10, "answered_ns": 20"#);
    let get_line = |result| {
        operation_line(&format!(
            "\"operation\": \"get\", \"invoked_ns\": 20, \"answered_ns\": 30, \"result\": {result}"
        ))
    };
    let concurrent_output =
        check_history(&format!("{HISTORY_HEADER}\n{put_line}{}{}", get_line(0), get_line(7)), &[]);
    assert_eq!(
        concurrent_output.status.code(),
        Some(0),
        "{}{}",
        stdout(&concurrent_output),
        stderr(&concurrent_output)
    );
    assert_eq!(stdout(&concurrent_output), "  PASS standard input  3 operations on 1 key\n");
    let bad_read_output =
        check_history(&format!("{HISTORY_HEADER}\n{put_line}\n{}", get_line(8)), &["--initial", "0"]);
    let expected = "  FAIL standard input  2 operations on 1 key
       client history is not linearizable (linearizability, §8)
       no valid order produces this result:
     > line 4  get x, returned 8
";
    assert_eq!((bad_read_output.status.code(), stdout(&bad_read_output).as_str()), (Some(1), expected));
}

#[test]
fn jepsen_histories_are_interpreted_as_in_knossos() {
    let cas_history = "[{:process 0, :type :invoke, :f :cas, :value [0 3]}
        #jepsen.history.Op{:process :nemesis, :type :info, :f :start, :value nil}
        {:process 0, :type :TYPE, :f :cas, :value [0 3]}
        {:process 1, :type :invoke, :f :read, :value nil} {:process 1, :type :ok, :f :read, :value 3}]";
    // No operation wrote 0, so the compare-and-set cannot have succeeded.
    let exit_codes = ["ok", "fail", "info"].map(|completion_type| {
        check_history(&cas_history.replace("TYPE", completion_type), &["--initial", "nil"]).status.code()
    });
    assert_eq!(exit_codes, [Some(1); 3]);
    let write_zero_history =
        "{:process 9, :type :invoke, :f :write, :value 0} {:process 9, :type :ok, :f :write, :value 0}";
    let exit_codes = ["ok", "fail", "info"].map(|completion_type| {
        check_history(
            &cas_history.replace("TYPE", completion_type).replacen('[', &format!("[{write_zero_history}"), 1),
            &[],
        )
        .status
        .code()
    });
    assert_eq!(exit_codes, [Some(0), Some(1), Some(0)]);
    let two_key_history = "{:process 0, :type :invoke, :f :write, :value [:x 1]} {:process 0, :type :ok, :f :write, :value [:x 1]}
        {:process 0, :type :invoke, :f :read, :value [:y nil]} {:process 0, :type :ok, :f :read, :value [:y nil]}";
    let output = check_history(two_key_history, &[]);
    assert_eq!(stdout(&output), "  PASS standard input  2 operations on 2 keys\n");
}

#[test]
fn history_parse_errors_give_location_cause_and_help() {
    let truncated_json_line = r#"{"line": "operation", "operation": "get", "key": 1, "invoked_order": 5"#;
    let invocation = "{:process 0, :type :invoke, :f :read}";
    let cases = [
        ("{\"a\": 1}".to_owned(), "1:1", "the file does not begin with a header"),
        (HISTORY_HEADER.replace('1', "2"), "1:1", "unsupported format version 2"),
        (format!("{HISTORY_HEADER}\n{truncated_json_line}"), "2:1", "the closing `}` is missing"),
        (
            format!("{HISTORY_HEADER}\n{truncated_json_line}, \"result\": 4}}"),
            "2:1",
            "the field `answered_order` is missing",
        ),
        (
            format!("{HISTORY_HEADER}\n{truncated_json_line}, \"answered_order\": 6}}"),
            "2:1",
            "the field `result` is missing",
        ),
        (
            format!("{HISTORY_HEADER}\n{truncated_json_line}, \"answered_order\": 4, \"result\": 4}}"),
            "2:1",
            "`answered_order` is 4, and `invoked_order` is 5",
        ),
        ("\n{:process 0 :type :ok :f :read}".to_owned(), "2:1", "process 0 has no pending invocation"),
        (
            format!("{invocation}\n {invocation}"),
            "2:2",
            "process 0 invokes again before its operation on line 1 completes",
        ),
        (
            format!("{invocation}{{:process 0, :type :info}}\n{invocation}"),
            "2:1",
            "process 0 continues after `:info`",
        ),
        (invocation.replace("read", "txn"), "1:1", "`:f :txn` is not a register operation"),
        ("[{:process 0".to_owned(), "1:2", "the closing `}` is missing"),
    ];
    for (history, location, message) in cases {
        let output = check_history(&history, &[]);
        let errors = stderr(&output);
        assert_eq!((output.status.code(), stdout(&output)), (Some(2), String::new()), "{history}");
        assert!(errors.starts_with(&format!("error: {message}")), "{history}\n{errors}");
        assert!(errors.contains(&format!(" --> -:{location}\n  = help: ")), "{history}\n{errors}");
    }
}

#[test]
fn empty_history_or_inconclusive_linearizability_check_does_not_pass() {
    let output = check_history(HISTORY_HEADER, &[]);
    assert_eq!(output.status.code(), Some(4));
    assert!(stdout(&output).starts_with("  SKIP standard input"), "{}", stdout(&output));
    assert!(stderr(&output).contains("nothing to check"), "{}", stderr(&output));
    let folder = temp_dir_with("judge-much", &[]);
    let file = export_history(&folder, "run.ndjson", "7", &[]);
    let output = whitewater(&["judge", path_str(&file), "--budget", "1"]);
    assert_eq!(output.status.code(), Some(3));
    assert!(
        stdout(&output).contains("undecided: search limit of 1 step reached for k0, k1"),
        "{}",
        stdout(&output)
    );
    let original_history = fs::read_to_string(&file).expect("it is there");
    let output = whitewater(&["judge", path_str(&file), "-o", path_str(&file)]);
    assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
    assert_eq!(fs::read_to_string(&file).expect("it is there"), original_history);
}
