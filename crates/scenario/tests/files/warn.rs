//! Tests of warnings about scenario files that are valid but probably mistaken. The parser warns only
//! when it is certain of the problem.

use whitewater_scenario::scenario::{Diagnostic, Scenario, Severity};

fn warnings_for_fields(json_fields: &str) -> Vec<Diagnostic> {
    let text = format!(
        "{{\"version\": 1, \"name\": \"a\", \"about\": \"b\", \"nodes\": 5, \"run_for\": \"8s\",\n{json_fields}}}"
    );
    let scenario =
        Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{json_fields}\n{}", errors[0]));
    scenario.warnings().to_vec()
}

/// Each case: the file's fields, the warning's column, and a fragment of its message.
const WARNING_CASES: &[(&str, usize, &str)] = &[
    (r#""network": { "latency": "80ms" }"#, 25, "median round trip (at least 160ms)"),
    (r#""network": { "latency": { "uniform": ["60ms", "100ms"] } }"#, 25, "160ms"),
    (r#""network": { "latency": { "exponential": { "mean": "1s" } } }"#, 25, "min election timeout (150ms)"),
    (r#""network": { "latency": { "between": ["76ms", "900ms"] } }"#, 25, "152ms"),
    (r#""network": { "latency": { "lognormal": { "median": "80ms", "p99": "90ms" } } }"#, 25, "160ms"),
    (r#""election_timeout": ["10ms", "40ms"], "heartbeat": "5ms""#, 21, "median round trip (at least 11ms)"),
    (r#""heartbeat": "150ms""#, 14, "heartbeat interval (150ms)"),
    (r#""election_timeout": ["20ms", "40ms"]"#, 21, "heartbeat interval (50ms)"),
    (
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "all" } } }]"#,
        13,
        "never keeps a majority up",
    ),
    (
        r#""timeline": [{ "at": "100ms", "do": { "crash": { "node": "majority" } } }]"#,
        13,
        "never keeps a majority up",
    ),
    (
        r#""timeline": [{ "at": "0s", "do": { "pause": { "node": ["n1", "n2", "n3"] } }, "for": "9s" }]"#,
        13,
        "never keeps a majority up",
    ),
    (
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": ["n1", "n2"] } } }, { "at": "1ms", "do": { "crash": { "node": "n3" } } }]"#,
        13,
        "never keeps a majority up",
    ),
    (
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "all" } } }, { "at": "7900ms", "do": { "restart": { "node": "all" } } }]"#,
        13,
        "never keeps a majority up",
    ),
    (r#""timeline": [{ "at": "1s", "do": "release" }]"#, 34, "the scenario has no `hold`"),
    (
        r#""timeline": [{ "at": "5s", "do": "heal" }, { "when": "leader elected", "after": "2s", "do": "ring" }, { "when": "leader elected", "after": "1s", "do": "heal" }]"#,
        103,
        "take at least 8s, and the run ends at 8s",
    ),
    (r#""expect": [{ "committed_at_least": 5 }]"#, 12, "no commands to commit"),
    (r#""expect": [{ "committed_at_least": 0 }]"#, 12, "always passes"),
    (r#""network": { "links": [{ "from": "n1" }] }"#, 24, "overrides nothing"),
    (r#""disk": { "sync": "151ms" }"#, 19, "median fsync (at least 151ms)"),
    (r#""disk": { "sync": { "uniform": ["1ms", "400ms"] } }"#, 19, "median fsync (at least 200.5ms)"),
    (
        r#""election_timeout": ["200ms", "200ms"], "network": { "latency": "5ms" }"#,
        21,
        "split votes can repeat forever",
    ),
    (
        r#""election_timeout": ["200ms", "200ms"], "network": { "latency": { "one_of": ["5ms", "6ms"] } }"#,
        21,
        "split votes can repeat forever",
    ),
    (
        r#""timeline": [{ "at": "1s", "do": { "bridge": { "node": ["n1", "n2"] } } }]"#,
        56,
        "only the first is used",
    ),
    (r#""timeline": [{ "at": "1s", "do": { "bridge": { "node": "all" } } }]"#, 56, "only the first is used"),
    (r#""timeline": [{ "at": "1s", "do": { "bridge": { "node": "minority" } } }]"#, 56, "only the first"),
    (
        r#""timeline": [{ "at": "1s", "do": { "damage": { "node": ["n1", "n2", "n3"] } } }]"#,
        56,
        "a majority of the disks",
    ),
    (r#""timeline": [{ "at": "1s", "do": { "damage": { "node": "all" } } }]"#, 56, "a majority of the disks"),
    (
        r#""chaos": [{ "every": "1s", "pick": [{ "do": { "damage": { "node": "majority" } } }] }]"#,
        67,
        "a majority of the disks",
    ),
    (
        r#""timeline": [{ "at": "1s", "do": { "transfer": { "node": "n1", "to": "n1" } } }]"#,
        70,
        "to itself has no effect",
    ),
    (r#""timeline": [{ "at": "1s", "do": { "restore": { "node": "n1" } } }]"#, 47, "nothing to restore"),
    (r#""beyond_raft": true"#, 16, "`beyond_raft` is not needed"),
    (
        r#""beyond_raft": true, "timeline": [{ "at": "1s", "do": { "damage": { "node": ["n1", "n2"] } } }]"#,
        16,
        "`beyond_raft` is not needed",
    ),
];

#[test]
fn fault_targeting_a_minority_warns_in_cluster_of_at_most_two_nodes() {
    let scenario_text = |node_count_json: &str| {
        format!(
            r#"{{"version": 1, "name": "a", "about": "b", "nodes": {node_count_json}, "run_for": "8s",
                "timeline": [{{"at": "1s", "do": {{"pause": {{"node": "minority"}}}}}}]}}"#
        )
    };
    let warnings_for_size = |node_count_json: &str| {
        Scenario::parse("a.json", &scenario_text(node_count_json)).unwrap().warnings().to_vec()
    };
    for small_size_json in ["1", "2", r#"{"one_of": [1, 2]}"#] {
        let diagnostics = warnings_for_size(small_size_json);
        assert!(
            diagnostics.len() == 1 && diagnostics[0].message.contains("selects no nodes"),
            "{small_size_json}: {diagnostics:?}"
        );
    }
    for larger_size_json in ["3", r#"{"between": [1, 3]}"#] {
        assert_eq!(warnings_for_size(larger_size_json), [], "{larger_size_json}");
    }
}

#[test]
fn suspicious_settings_produce_one_warning_with_position() {
    for &(json_fields, column, message_fragment) in WARNING_CASES {
        let diagnostics = warnings_for_fields(json_fields);
        assert_eq!(diagnostics.len(), 1, "{json_fields} {diagnostics:?}");
        let warning = &diagnostics[0];
        assert_eq!(
            (warning.severity, warning.line, warning.column),
            (Severity::Warning, 2, column),
            "{warning}"
        );
        assert!(warning.message.contains(message_fragment), "{warning}");
        assert!(warning.to_string().starts_with("warning: "), "{warning}");
    }
}

#[test]
fn plausible_settings_produce_no_warning() {
    let cases = [
        r#""network": { "latency": "75ms" }"#,
        r#""network": { "latency": { "between": ["1ms", "900ms"] } }"#,
        r#""network": { "latency": "80ms" }, "election_timeout": [{ "between": ["100ms", "200ms"] }, "300ms"]"#,
        r#""heartbeat": "149ms""#,
        r#""timeline": [{ "at": "1s", "do": { "crash": { "node": "all" } } }]"#,
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "all" } }, "for": "1s" }]"#,
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "minority" } } }]"#,
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": ["n1", "n2"] } } }]"#,
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "all" } } }, { "at": "7s", "do": { "restart": { "node": "n1" } } }]"#,
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "all" } } }, { "when": "count(up) == 0", "do": { "restart": { "node": "all" } } }]"#,
        r#""timeline": [{ "at": "0s", "do": { "pause": { "node": "all" } } }, { "when": "term > 1", "do": { "crash": { "node": "all" } }, "for": "1s" }]"#,
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "all" } } }], "chaos": [{ "every": "1s", "pick": [{ "do": { "restart": { "node": "all" } } }] }]"#,
        r#""timeline": [{ "at": "1s", "do": { "hold": {} } }, { "at": "2s", "do": "release" }]"#,
        r#""timeline": [{ "at": "1s", "do": { "request": { "node": "leader" } } }], "expect": [{ "committed_at_least": 1 }]"#,
        r#""clients": [{ "count": 1, "every": "1s" }], "expect": [{ "committed_at_least": 5 }]"#,
        r#""disk": { "sync": "150ms" }"#,
        r#""disk": { "sync": { "between": ["1ms", "400ms"] } }"#,
        r#""election_timeout": ["200ms", "200ms"]"#,
        r#""election_timeout": ["200ms", "201ms"], "network": { "latency": "5ms" }"#,
        r#""election_timeout": ["200ms", "200ms"], "network": { "latency": "5ms", "asymmetry": 0.1 }"#,
        r#""election_timeout": ["200ms", "200ms"], "network": { "latency": "5ms" }, "clock": { "drift": 0.1 }"#,
        r#""timeline": [{ "at": "1s", "do": { "bridge": { "node": "random" } } }]"#,
        r#""timeline": [{ "at": "1s", "do": { "damage": { "node": ["n1", "n2"] } } }]"#,
        r#""timeline": [{ "at": "1s", "do": { "damage": { "node": "minority" } } }]"#,
        r#""beyond_raft": true, "timeline": [{ "at": "1s", "do": { "damage": { "node": "all" } } }]"#,
        r#""beyond_raft": true, "timeline": [{ "at": "1s", "do": { "wipe": { "node": "n1" } } }]"#,
        r#""beyond_raft": false"#,
        r#""timeline": [{ "at": "5s", "do": "heal" }, { "when": "leader elected", "after": { "between": ["2s", "3s"] }, "do": "ring" }]"#,
        r#""timeline": [{ "at": "5s", "do": "heal" }, { "when": "leader elected", "after": "4s", "waits": false, "do": "ring" }]"#,
    ];
    for json_fields in cases {
        assert_eq!(warnings_for_fields(json_fields), [], "{json_fields}");
    }
}

#[test]
fn timeline_of_a_run_shorter_than_an_election_timeout_is_not_blamed() {
    let text = r#"{"version": 1, "name": "a", "about": "b", "nodes": 3, "run_for": "24ms",
        "timeline": [{"at": "0s", "do": {"crash": {"node": "n1"}}}]}"#;
    assert_eq!(Scenario::parse("a.json", text).expect("it is a scenario").warnings(), []);
}
