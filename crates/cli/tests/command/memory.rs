//! Tests that a run that exhausts memory fails with a message instead of aborting the process.

#![cfg(target_os = "linux")]

use crate::common::{command_with_ulimit, stderr, stdout, temp_dir_with};

/// Runs a CLI command line with the address space limited to `limit_megabytes`, in a folder that holds a
/// six-hour scenario without snapshots, with the given `clients_json`. Returns the exit code, and stderr
/// followed by stdout.
fn run_with_memory_limit(
    limit_megabytes: u32,
    test_name: &str,
    clients_json: &str,
    command_line: &str,
) -> (Option<i32>, String) {
    let scenario = format!(
        r#"{{ "version": 1, "name": "load", "about": "A.", "nodes": 3, "run_for": "6h",
            "system": {{ "whitewater": {{ "snapshot_every": 0 }} }}, "clients": [{clients_json}] }}"#
    );
    let folder = temp_dir_with(test_name, &[("load.json", &scenario)]);
    let mut command = command_with_ulimit(
        &format!("-v {}", limit_megabytes * 1_024),
        &Vec::from_iter(command_line.split(' ')),
    );
    // Use a single malloc arena. Otherwise glibc reserves address space for each thread, which counts
    // towards the limit.
    let output = command.env("MALLOC_ARENA_MAX", "1").current_dir(folder).output().expect("it starts");
    (output.status.code(), stderr(&output) + &stdout(&output))
}

#[test]
fn held_requests_count_towards_the_memory_of_a_run() {
    let hold = r#"timeline=[{"at":"1s","do":{"hold":{"kind":"client_request"}}}]"#;
    let clients_json = r#"{ "count": 10, "every": "50ms" }"#;
    let (exit_code, text) =
        run_with_memory_limit(256, "memory-held", clients_json, &format!("run load.json --set {hold}"));
    assert!(exit_code == Some(3) && text.contains("simulator limit reached"), "{exit_code:?}: {text}");
}

#[test]
#[ignore = "slow"]
fn out_of_memory_run_fails_and_is_not_reported_as_nondeterministic() {
    let clients_json = r#"{ "count": 50, "think": "1ms" }"#;
    for (command_line, message) in [
        ("run load.json -j1 --twice", "out of memory after"),
        ("fuzz load.json -j1 --seed 1", "expected: run terminates"),
    ] {
        let (exit_code, text) = run_with_memory_limit(200, "memory-run", clients_json, command_line);
        assert!(exit_code == Some(3) && text.contains(message), "{command_line}: {exit_code:?}: {text}");
    }
}

#[test]
#[ignore = "slow"]
fn run_whose_recording_would_exceed_the_memory_limit_is_rejected() {
    for command_line in ["replay load.json --exec c", "why load.json", "report load.json -o page.html"] {
        let (exit_code, text) =
            run_with_memory_limit(200, "memory-record", r#"{ "count": 5, "every": "9ms" }"#, command_line);
        assert!(
            exit_code == Some(2) && text.contains("too long to record"),
            "{command_line}: {exit_code:?}: {text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn clients_that_flood_the_cluster_fail_the_run() {
    let (exit_code, text) = run_with_memory_limit(
        1_400,
        "memory-flood",
        r#"{ "count": 900, "every": "20us" }"#,
        "run load.json -j1",
    );
    assert!(exit_code == Some(3) && text.contains("client operations are pending"), "{exit_code:?}: {text}");
}
