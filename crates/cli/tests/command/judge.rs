//! `judge`: linearizability checks of histories from simulated runs, real clusters and Jepsen.

use crate::common::{cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use serde_json::Value;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

const HEADER: &str = r#"{"format": "whitewater/history", "version": 1, "line": "header"}"#;

/// Runs `judge` with `history` on stdin.
fn judge_stdin(history: &str, extra: &[&str]) -> Output {
    let mut command = cli_command(&[&["judge", "-"], extra].concat());
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the command starts");
    let mut input = child.stdin.take().expect("it is piped");
    input.write_all(history.as_bytes()).expect("it is read");
    drop(input);
    child.wait_with_output().expect("it ends")
}

/// Runs a seed and writes its history to the file `name`. Returns the path.
fn export_history(folder: &Path, name: &str, seed: &str, extra: &[&str]) -> PathBuf {
    let file = folder.join(name);
    let run = ["run", "campaign/small", "--seed", seed, "--history", path_str(&file)];
    let output = whitewater(&[&run, extra].concat());
    assert!(file.exists(), "{}", stderr(&output));
    file
}

fn parse_json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).expect("it is one document")
}

#[test]
fn stale_read_is_detected_in_ndjson_and_edn_histories() {
    let folder = temp_dir("judge-stale");
    // In EDN the key's initial value is a separate write, which is part of the counterexample.
    for (name, operation_count) in [("stale.ndjson", 2), ("stale.edn", 3)] {
        let file = export_history(&folder, name, "1", &["--bug", "reads-locally"]);
        let output = whitewater(&["judge", path_str(&file)]);
        assert_eq!((output.status.code(), stderr(&output)), (Some(1), String::new()));
        let printed = stdout(&output);
        let line = format!(
            "(linearizability, §8)\n       these {operation_count} operations have no valid order:\n"
        );
        assert!(printed.contains(&line), "{printed}");
        let output = whitewater(&["judge", path_str(&file), "--format", "json"]);
        let document = parse_json(&output);
        assert_eq!((&document["result"], &document["exit"]), (&"violated".into(), &1.into()));
        let contradiction = document["contradiction"].as_array().expect("it is a list");
        assert_eq!(contradiction.len(), operation_count);
        for pair in contradiction.windows(2) {
            assert_eq!(pair[1]["after"], Value::from(vec![pair[0]["line"].clone()]));
        }
    }
}

#[test]
fn bug_free_histories_are_linearizable_in_ndjson_and_edn() {
    let folder = temp_dir("judge-honest");
    let mut observing_runs = 0;
    for seed in 1..=12 {
        let files =
            ["run.ndjson", "run.edn"].map(|name| export_history(&folder, name, &seed.to_string(), &[]));
        let lines = fs::read_to_string(&files[0]).expect("it is there");
        let observes_value =
            lines.lines().any(|line| line.contains(r#""result":""#) && !line.contains(r#":"put""#));
        observing_runs += usize::from(observes_value);
        for file in files {
            let output = whitewater(&["judge", path_str(&file)]);
            assert_eq!(output.status.code(), Some(0), "seed {seed}: {}{}", stdout(&output), stderr(&output));
            assert_eq!(stdout(&output).contains("note:"), !observes_value, "{}", stdout(&output));
        }
    }
    assert!(observing_runs >= 8, "{observing_runs}");
}

#[test]
fn truncated_or_duplicated_history_is_reported() {
    let complete = fs::read_to_string(export_history(&temp_dir("judge-cut"), "run.ndjson", "7", &[]))
        .expect("it is there");
    let lines: Vec<&str> = complete.lines().collect();
    for (changed, cause) in [
        (lines[..1].join("\n"), "truncated"),
        (lines[..lines.len() - 1].join("\n"), "truncated"),
        (complete[..complete.len() - 9].to_owned(), "truncated"),
        (complete.repeat(2), "a second history"),
    ] {
        let output = judge_stdin(&changed, &[]);
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains(cause), "{}", stderr(&output));
    }
    assert!(stdout(&judge_stdin(&complete.replace(lines[1], ""), &[])).contains("missing from the file"));
}

#[test]
fn initial_deleted_and_independent_flags_change_the_verdict() {
    let read = |value| format!("0 :invoke :read nil\n0 :ok :read {value}\n");
    let deleted = format!("{}0 :invoke :delete nil\n0 :ok :delete nil\n{}", read("5"), read("nil"));
    let writes = "0 :invoke :write [:x 1]\n0 :ok :write [:x 1]\n0 :invoke :write [:y 2]\n0 :ok :write [:y 2]";
    let pairs = format!("{writes}\n{}", read("[:x 1]"));
    let table: [(&str, &[&str], i32); 12] = [
        (&read("-1"), &[], 1),
        (&read("-1"), &["--initial", "-1"], 0),
        (&read("nil"), &["--initial", "0"], 1),
        (&read("\"\""), &["--initial", ""], 0),
        (&read("\"a b\""), &["--initial", "a b"], 0),
        (&read(":none"), &["--initial", ":none"], 0),
        (&deleted, &["--initial", "5"], 1),
        (&deleted, &["--initial", "5", "--deleted", "nil"], 0),
        (&pairs, &[], 2),
        (&pairs, &["--independent", "true"], 0),
        (&pairs, &["--independent", "false"], 1),
        (&pairs.replace(":y", ":x"), &[], 1),
    ];
    for (history, options, code) in table {
        assert_eq!(judge_stdin(history, options).status.code(), Some(code), "{history} {options:?}");
    }
}

#[test]
fn history_with_only_the_minimal_fields_is_checked() {
    let operation = |extra: &str| format!("{{\"line\": \"operation\", \"key\": \"x\", {extra}}}\n");
    let put = operation(r#""operation": "put", "value": 7, "invoked_ns": 10, "answered_ns": 20"#);
    let get = |result| {
        operation(&format!(
            "\"operation\": \"get\", \"invoked_ns\": 20, \"answered_ns\": 30, \"result\": {result}"
        ))
    };
    let overlap = judge_stdin(&format!("{HEADER}\n{put}{}{}", get(0), get(7)), &[]);
    assert_eq!(overlap.status.code(), Some(0), "{}{}", stdout(&overlap), stderr(&overlap));
    assert_eq!(stdout(&overlap), "  PASS standard input  3 operations on 1 key\n");
    let unwritten_read = judge_stdin(&format!("{HEADER}\n{put}\n{}", get(8)), &[]);
    let expected = "  FAIL standard input  2 operations on 1 key
       client history is not linearizable (linearizability, §8)
       no valid order produces this result:
     > line 4  get x, returned 8
       note: keys start as 0; if yours start as 8, set --initial
";
    assert_eq!((unwritten_read.status.code(), stdout(&unwritten_read).as_str()), (Some(1), expected));
}

#[test]
fn jepsen_histories_are_interpreted_as_in_knossos() {
    let cas = "[{:process 0, :type :invoke, :f :cas, :value [0 3]}
        #jepsen.history.Op{:process :nemesis, :type :info, :f :start, :value nil}
        {:process 0, :type :TYPE, :f :cas, :value [0 3]}
        {:process 1, :type :invoke, :f :read, :value nil} {:process 1, :type :ok, :f :read, :value 3}]";
    // No operation wrote 0, so the compare-and-set cannot have succeeded.
    let codes = ["ok", "fail", "info"].map(|kind| judge_stdin(&cas.replace("TYPE", kind), &[]).status.code());
    assert_eq!(codes, [Some(1); 3]);
    let write_zero =
        "{:process 9, :type :invoke, :f :write, :value 0} {:process 9, :type :ok, :f :write, :value 0}";
    let codes = ["ok", "fail", "info"].map(|kind| {
        judge_stdin(&cas.replace("TYPE", kind).replacen('[', &format!("[{write_zero}"), 1), &[]).status.code()
    });
    assert_eq!(codes, [Some(0), Some(1), Some(0)]);
    let keys = "{:process 0, :type :invoke, :f :write, :value [:x 1]} {:process 0, :type :ok, :f :write, :value [:x 1]}
        {:process 0, :type :invoke, :f :read, :value [:y nil]} {:process 0, :type :ok, :f :read, :value [:y nil]}";
    let output = judge_stdin(keys, &[]);
    assert_eq!(stdout(&output), "  PASS standard input  2 operations on 2 keys\n");
}

#[test]
fn parse_errors_give_location_cause_and_help() {
    let operation = r#"{"line": "operation", "operation": "get", "key": 1, "invoked_order": 5"#;
    let invocation = "{:process 0, :type :invoke, :f :read}";
    let table = [
        ("{\"a\": 1}".to_owned(), "1:1", "the file does not begin with a header"),
        (HEADER.replace('1', "2"), "1:1", "unsupported format version 2"),
        (format!("{HEADER}\n{operation}"), "2:1", "the closing `}` is missing"),
        (format!("{HEADER}\n{operation}, \"result\": 4}}"), "2:1", "the field `answered_order` is missing"),
        (format!("{HEADER}\n{operation}, \"answered_order\": 6}}"), "2:1", "the field `result` is missing"),
        (
            format!("{HEADER}\n{operation}, \"answered_order\": 4, \"result\": 4}}"),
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
    for (history, location, message) in table {
        let output = judge_stdin(&history, &[]);
        let errors = stderr(&output);
        assert_eq!((output.status.code(), stdout(&output)), (Some(2), String::new()), "{history}");
        assert!(errors.starts_with(&format!("error: {message}")), "{history}\n{errors}");
        assert!(errors.contains(&format!(" --> -:{location}\n  = help: ")), "{history}\n{errors}");
    }
}

#[test]
fn empty_history_exits_with_4_and_exhausted_budget_with_3() {
    let output = judge_stdin(HEADER, &[]);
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
    let before = fs::read_to_string(&file).expect("it is there");
    let output = whitewater(&["judge", path_str(&file), "-o", path_str(&file)]);
    assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
    assert_eq!(fs::read_to_string(&file).expect("it is there"), before);
}
