//! Runs that exhaust memory fail with a message instead of aborting the process.

#![cfg(target_os = "linux")]

use crate::common::{stderr, stdout, temp_dir_with, with_ulimit};

/// Runs a command on a six-hour scenario with the given clients, with the address space limited to
/// `megabytes`. Returns the exit code and all output.
fn run_with_memory_limit(megabytes: u32, test: &str, clients: &str, line: &str) -> (Option<i32>, String) {
    let scenario = format!(
        r#"{{ "version": 1, "name": "load", "about": "A.", "nodes": 3, "run_for": "6h", "clients": [{clients}] }}"#
    );
    let folder = temp_dir_with(test, &[("load.json", &scenario)]);
    let mut command = with_ulimit(&format!("-v {}", megabytes * 1_024), &Vec::from_iter(line.split(' ')));
    // glibc would reserve address space for each thread.
    let output = command.env("MALLOC_ARENA_MAX", "1").current_dir(folder).output().expect("it starts");
    (output.status.code(), stderr(&output) + &stdout(&output))
}

#[test]
fn out_of_memory_run_fails_and_is_not_reported_as_nondeterministic() {
    let clients = r#"{ "count": 50, "think": "1ms" }"#;
    for (line, message) in [
        ("run load.json -j1 --twice", "out of memory after"),
        ("fuzz load.json -j1 --seed 1", "expected: run terminates"),
    ] {
        let (code, text) = run_with_memory_limit(200, "memory-run", clients, line);
        assert!(code == Some(3) && text.contains(message), "{line}: {code:?}: {text}");
    }
}

#[test]
fn a_run_that_is_too_long_to_record_is_refused() {
    for line in ["replay load.json --exec c", "why load.json", "report load.json -o page.html"] {
        let (code, text) =
            run_with_memory_limit(200, "memory-record", r#"{ "count": 5, "every": "9ms" }"#, line);
        assert!(code == Some(2) && text.contains("too long to record"), "{line}: {code:?}: {text}");
    }
}

#[test]
fn clients_that_flood_the_cluster_fail_the_run() {
    let (code, text) = run_with_memory_limit(
        1_400,
        "memory-flood",
        r#"{ "count": 900, "every": "20us" }"#,
        "run load.json -j1",
    );
    assert!(code == Some(3) && text.contains("client operations are pending"), "{code:?}: {text}");
}
