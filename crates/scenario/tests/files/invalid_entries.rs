//! Tests that invalid elements of a scenario's lists (timeline, random faults, initial node states and
//! expectations) are rejected with the right position and message.

use whitewater_scenario::scenario::Scenario;

/// A test case: the JSON contents of the list, the expected error's column, a fragment of the error
/// message, and a fragment of the help text ("" for none).
type ErrorCase = (&'static str, usize, &'static str, &'static str);

const TIMELINE_CASES: &[ErrorCase] = &[
    (
        r#"{ "at": "1s", "do": { "timeout": { "node": "leader" } } }"#,
        45,
        "a leader has no election timer",
        "",
    ),
    (r#"{ "at": "1s", "do": { "timeout": { "node": "crashed" } } }"#, 45, "cannot target `crashed`", ""),
    (r#"{ "at": "1s", "do": { "timeout": { "node": "n6" } } }"#, 45, "there is no n6", ""),
    (r#"{ "at": "1s", "do": { "timeout": {} } }"#, 35, "missing field `node`", "write "),
    (
        r#"{ "at": "1s", "do": "timeout" }"#,
        22,
        r#""timeout" requires arguments: write {"timeout": ...}"#,
        "write ",
    ),
    (r#"{ "at": "1s", "do": { "tiemout": { "node": "n1" } } }"#, 24, "unknown name `tiemout`", "`timeout`"),
    (r#"{ "at": "1s", "do": { "timeout": { "node": "n1" } }, "for": "1s" }"#, 62, "is instantaneous", ""),
    (r#"{ "at": "1s", "do": "release", "for": "1s" }"#, 40, "is instantaneous", ""),
    (r#"{ "at": "1s", "do": { "release": {} } }"#, 35, "takes no arguments", "write "),
    (
        r#"{ "at": "1s", "do": { "drop": { "kind": "appendEntries" } } }"#,
        42,
        "unknown name `appendEntries`",
        "`append_entries`",
    ),
    (
        r#"{ "at": "1s", "do": { "drop": { "kind": "append_entries_replay" } } }"#,
        42,
        "unknown name",
        "`append_entries_reply`",
    ),
    (r#"{ "at": "1s", "do": { "drop": { "kind": "preVote" } } }"#, 42, "unknown name `preVote`", "`PreVote`"),
    (r#"{ "at": "1s", "do": { "drop": { "kind": 7 } } }"#, 42, "a message type such as", ""),
    (r#"{ "at": "1s", "do": { "drop": { "knid": "request_vote" } } }"#, 34, "unknown field `knid`", "`kind`"),
    (r#"{ "at": "1s", "do": { "drop": { "from": "n9" } } }"#, 42, "there is no n9", ""),
    (r#"{ "at": "1s", "do": { "drop": { "from": "leeder" } } }"#, 42, "unknown name `leeder`", "`leader`"),
    (
        r#"{ "at": "1s", "do": { "drop": { "from": "leader", "to": "leader" } } }"#,
        58,
        "the leader sends no messages to itself",
        "",
    ),
    (r#"{ "at": "1s", "do": { "drop": { "nth": 1, "from_nth": 2 } } }"#, 56, "all later ones), not both", ""),
    (r#"{ "at": "1s", "do": { "drop": { "from_nth": 0 } } }"#, 46, "expected 1 to 1000000, found 0", ""),
    (
        r#"{ "at": "1s", "do": { "partition": { "groups": "halfs" } } }"#,
        49,
        "unknown name `halfs`, expected `halves`",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "partition": { "groups": 2 } } }"#,
        49,
        "a list of groups, or \"halves\"",
        "write ",
    ),
    (r#"{ "at": "1s", "do": { "hold": { "to": ["n1", "n1"] } } }"#, 40, "n1 is listed twice", ""),
    (r#"{ "at": "1s", "do": { "hold": { "from": "n2", "to": "n2" } } }"#, 54, "no messages to itself", ""),
    (r#"{ "at": "1s", "do": { "hold": { "term": 0 } } }"#, 42, "expected 1 to 1000000, found 0", ""),
    (r#"{ "at": "1s", "do": { "hold": { "nth": 0 } } }"#, 41, "expected 1 to 1000000, found 0", ""),
    (r#"{ "at": "1s", "do": { "hold": { "nth": "2" } } }"#, 41, "expected a whole number", ""),
    (r#"{ "at": "1s", "do": { "hold": ["append_entries"] } }"#, 32, "a message filter", "write "),
    (r#"{ "at": "1s", "do": "hold" }"#, 22, "requires arguments", "write "),
    (r#"{ "at": "1s", "do": { "request": { "node": "crashed" } } }"#, 45, "cannot target `crashed`", ""),
    (
        r#"{ "at": "1s", "do": { "request": { "node": "n1", "count": 0 } } }"#,
        60,
        "expected 1 to 1000, found 0",
        "",
    ),
    (r#"{ "at": "1s", "do": { "request": { "node": "n1", "count": 1001 } } }"#, 60, "found 1001", ""),
    (
        r#"{ "at": "1s", "do": { "request": { "node": "n1", "client": 1 } } }"#,
        61,
        "`client` requires `what`",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "request": { "node": "n1", "what": "again" } } }"#,
        59,
        "`what` requires `client`",
        "",
    ),
    (r#"{ "at": "1s", "do": { "delay": { "nth": 1 } } }"#, 33, "missing field `takes`", "write "),
    (r#"{ "at": "1s", "do": { "request": { "count": 1 } } }"#, 35, "missing field `node`", "write "),
    (r#"{ "at": "1s", "do": { "request": { "node": "n1" } }, "for": "1s" }"#, 62, "is instantaneous", ""),
    (r#"{ "at": "1s" }"#, 2, "expected `do`, `note` or both", ""),
    (r#"{ "at": "1s", "note": "a", "for": "1s" }"#, 2, "`for` requires an action; add `do`", ""),
    (r#"{ "at": "1s", "note": " " }"#, 24, "`note` must not be empty", ""),
    (r#"{ "at": "1s", "note": 5 }"#, 24, "expected a string", ""),
    (r#"{ "note": "a" }"#, 2, "expected `at`, `when` or `after`", ""),
    (r#"{ "at": "8001ms", "note": "a" }"#, 10, "8.001s is after the end of the run (`run_for` is 8s)", ""),
    (r#"{ "when": "leader elected", "after": "9s", "note": "a" }"#, 39, "after the end of the run", ""),
    (r#"{ "at": "1s", "waits": false, "note": "a" }"#, 25, "`waits` requires `when`", ""),
    (r#"{ "when": "n1.role == leder", "note": "a" }"#, 24, "found `leder`", "`leader`"),
    (r#"{ "at": "1s", "do": { "crash": { "node": "n1" }, "heal": {} } }"#, 22, "a single field", "in a list"),
    (r#"{ "at": "1s", "do": {} }"#, 22, "a single field", ""),
    (r#"{ "at": "1s", "do": [] }"#, 22, "at least one action", "write "),
    (r#"{ "at": "1s", "do": 5 }"#, 22, "expected a string, or an object", ""),
    (r#"{ "at": "1s", "do": null }"#, 22, "`null` is not allowed; omit the field instead", ""),
    (r#"{ "at": "1s", "do": { "heal": null } }"#, 32, "`null` is not allowed", ""),
    (r#"{ "at": "1s", "do": { "crash": "n1" } }"#, 33, "an object with `node`", "write "),
    (r#"{ "at": "1s", "do": { "clgo": { "node": "n1" } } }"#, 24, "unknown name `clgo`", "`clog`"),
    (
        r#"{ "at": "1s", "do": { "clog": { "node": "n1", "one_way": "both" } } }"#,
        59,
        "unknown name `both`",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "swizzle": { "node": "all" } } }"#,
        2,
        "`swizzle` requires a duration; add `for`",
        "",
    ),
    (r#"{ "at": "1s", "do": { "swizzle": { "node": "n6" } }, "for": "1s" }"#, 45, "there is no n6", ""),
    (
        r#"{ "at": "1s", "do": { "swizzle": { "node": "n1" } }, "for": 1 }"#,
        62,
        "a duration such as",
        "add a unit",
    ),
    (
        r#"{ "at": "1s", "do": { "swizzle": { "node": "n1" } }, "standing": true }"#,
        67,
        "`swizzle` must end; replace `standing` with `for`",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "flap": { "node": "n1" } }, "for": "1s" }"#,
        32,
        "missing field `every`",
        "write ",
    ),
    (
        r#"{ "at": "1s", "do": { "flap": { "node": "n1", "every": "1s" } } }"#,
        2,
        "`flap` requires a duration; add `for`",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "flap": { "node": "n1", "every": "999us" } }, "for": "1s" }"#,
        57,
        "expected at least 1ms, found 999us",
        "",
    ),
    (r#"{ "at": "1s", "do": { "stall_dsik": { "node": "n1" } } }"#, 24, "unknown name", "`stall_disk`"),
    (r#"{ "at": "1s", "do": { "fail_disk": ["n1"] } }"#, 37, "an object", ""),
    (r#"{ "at": "1s", "do": { "fill_disk": { "node": "leeder" } } }"#, 47, "unknown name", "`leader`"),
    (r#"{ "at": "1s", "do": { "damage": { "node": "n1" } }, "for": "1s" }"#, 61, "is instantaneous", ""),
    (
        r#"{ "at": "1s", "do": { "damage": { "node": "n1" } }, "standing": true }"#,
        66,
        "`damage` is instantaneous; remove `standing`",
        "",
    ),
    (r#"{ "at": "1s", "do": { "restart": { "node": "n1", "options": {} } } }"#, 62, "`options` is empty", ""),
    (
        r#"{ "at": "1s", "do": { "restart": { "node": "n1", "options": { "members": 3 } } } }"#,
        75,
        "`members` cannot change",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "restart": { "node": "n1", "options": { "n2.a": 3 } } } }"#,
        72,
        "select the nodes with `node`",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "restart": { "node": "n1", "options": { "a": "b" } } } }"#,
        69,
        "a whole number",
        "",
    ),
    (r#"{ "at": "1s", "do": { "backup": { "node": "n1" } }, "for": "1s" }"#, 61, "instantaneous", ""),
    (r#"{ "at": "1s", "do": { "drift": { "node": "n1" } } }"#, 33, "missing field `rate`", "write "),
    (r#"{ "at": "1s", "do": { "drift": { "node": "n1", "rate": 0 } } }"#, 57, "a rate from 0.1 to 10", ""),
    (
        r#"{ "at": "1s", "do": { "drift": { "node": "n1", "rate": 10.01 } } }"#,
        57,
        "a rate from 0.1 to 10",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "drift": { "node": "n1", "rate": "fast" } } }"#,
        57,
        "a rate from 0.1 to 10",
        "",
    ),
    (
        r#"{ "at": "1s", "do": { "drift": { "node": "n1", "rate": { "between": [1.2, 0.5] } } } }"#,
        57,
        "empty range: 1.2 is greater than 0.5",
        "",
    ),
    (r#"{ "at": "1s", "do": { "transfer": { "to": "n6" } } }"#, 44, "there is no n6", ""),
    (r#"{ "at": "1s", "do": { "transfer": { "node": "n6" } } }"#, 46, "there is no n6", ""),
    (r#"{ "at": "1s", "do": { "transfer": { "node": "crashed" } } }"#, 46, "needs a running node", ""),
    (r#"{ "at": "1s", "do": { "transfer": { "too": "n2" } } }"#, 38, "unknown field `too`", "`to`"),
    (r#"{ "at": "1s", "do": { "transfer": "n2" } }"#, 36, "an object such as", "write "),
    (r#"{ "at": "1s", "do": { "transfer": {} }, "for": "1s" }"#, 49, "is instantaneous", ""),
    (r#"{ "at": "1s", "note": "a", "standing": true }"#, 2, "`standing` requires an action; add `do`", ""),
    (r#"{ "at": "1s", "do": "ring", "standing": "yes" }"#, 42, "expected a boolean", ""),
    (r#"{ "at": "1s", "do": "ring", "standnig": true }"#, 30, "unknown field `standnig`", "`standing`"),
];

const EXPECTATION_CASES: &[ErrorCase] = &[
    (r#"{ "measured": { "what": "catch_up_time", "at_most": "1s" } }"#, 26, "needs sizes", ""),
    (r#"{ "measured": { "what": "troughput", "at_most": 9 } }"#, 26, "unknown measure", "`throughput`"),
    (r#"{ "measured": { "at_most": "1s" } }"#, 16, "missing field `what`", "write "),
    (r#"{ "measured": { "what": "throughput" } }"#, 16, "expected `at_most` or `at_least`", ""),
    (
        r#"{ "measured": { "what": "throughput", "at_most": 9, "at_least": 3 } }"#,
        66,
        "`at_most` or `at_least`, not both",
        "",
    ),
    (
        r#"{ "measured": { "what": "throughput", "at_least": "1s" } }"#,
        52,
        "`throughput` is a rate per second: expected a whole number",
        "",
    ),
    (r#"{ "measured": { "what": "election_time", "at_most": 9 } }"#, 54, "`election_time` is a duration", ""),
    (r#"{ "measured": { "what": "election_time", "at_most": "9" } }"#, 54, "expected a unit", ""),
    (r#"{ "measured": { "what": "election_time", "at_most": -9 } }"#, 54, "or a number", ""),
    (
        r#"{ "measured": { "what": "throughput", "percent": 101, "at_most": 9 } }"#,
        51,
        "expected 0 to 100, found 101",
        "",
    ),
    (r#"{ "measured": { "what": "throughput", "percnt": 9, "at_most": 9 } }"#, 40, "unknown", "`percent`"),
    (r#"{ "measured": { "what": "throughput", "at_mots": 9 } }"#, 40, "unknown field", "`at_most`"),
    (r#"{ "measured": ["throughput", 50, 9, null] }"#, 16, "expected an object, found a list", ""),
    (r#"{ "measured": "throughput" }"#, 16, "an object with `what`", "write "),
];

const INITIAL_STATE_CASES: &[ErrorCase] = &[
    (
        r#"{ "node": "n1", "term": 3, "log": [1, 3, 2] }"#,
        43,
        "terms in a log must not decrease: 2 comes after 3",
        "",
    ),
    (r#"{ "node": "n1", "term": 3, "log": [1, 4] }"#, 40, "the node's current term is 3", ""),
    (r#"{ "node": "n1", "term": 3, "log": [0, 1] }"#, 37, "terms start at 1", ""),
    (r#"{ "node": "n1", "term": 0 }"#, 26, "expected 1 to 1000000, found 0", ""),
    (r#"{ "node": "n1", "term": 1000001 }"#, 26, "found 1000001", ""),
    (r#"{ "node": "n1" }"#, 2, "missing field `term`", "write "),
    (r#"{ "term": 1 }"#, 2, "missing field `node`", "write "),
    (r#"{ "node": "n6", "term": 1 }"#, 12, "there is no n6", ""),
    (r#"{ "node": "leader", "term": 1 }"#, 12, "the name of a node", ""),
    (r#"{ "node": [], "term": 1 }"#, 12, "at least one node", ""),
    (r#"{ "node": "n1", "term": 1, "log": 1 }"#, 36, "expected a list", ""),
    (r#"{ "node": "n1", "term": 1, "log": ["1"] }"#, 37, "expected a whole number", ""),
    (r#"{ "node": "n1", "term": 1, "lgo": [] }"#, 29, "unknown field `lgo`", "`log`"),
    (
        r#"{ "node": "n1", "term": 1 }, { "node": ["n2", "n1"], "term": 1 }"#,
        41,
        "n1 is listed twice in `start`",
        "",
    ),
    (
        r#"{ "node": "n1", "term": 3, "log": [1, 1, 3] }, { "node": "n2", "term": 3, "log": [1, 2, 3] }"#,
        90,
        "both contain entry 3 (term 3) but differ at index 2",
        "",
    ),
    (r#"{ "node": "n1", "term": 3, "log": [1, 3] }"#, 36, "only 1 of 5 nodes have reached that term", ""),
    (r#"["n1", 1, [1]]"#, 2, "expected an object, found a list", ""),
];

const RANDOM_FAULT_CASES: &[ErrorCase] = &[
    (r#"{ "pick": [{ "do": "ring" }] }"#, 2, "expected `every` or `when`", ""),
    (r#"{ "every": "1s", "when": "leader elected", "pick": [{ "do": "ring" }] }"#, 27, "not both", ""),
    (r#"{ "every": "1s", "after": "1s", "pick": [{ "do": "ring" }] }"#, 28, "`after` requires `when`", ""),
    (r#"{ "when": "leader elcted", "pick": [{ "do": "ring" }] }"#, 20, "expected `elected`", "`elected`"),
    (r#"{ "when": "n6.term > 1", "pick": [{ "do": "ring" }] }"#, 12, "there is no n6", ""),
    (
        r#"{ "when": "leader elected", "aftr": "1s", "pick": [{ "do": "ring" }] }"#,
        30,
        "unknown field",
        "`after`",
    ),
    (r#"{ "when": "leader elected", "after": 5, "pick": [{ "do": "ring" }] }"#, 39, "a duration", "5ms"),
    (r#"{ "when": "leader elected", "pick": [] }"#, 38, "at least one kind of fault", ""),
];

fn assert_rejected(list_field: &str, (list_json, column, message_fragment, help_fragment): &ErrorCase) {
    let text = format!(
        "{{\"version\": 1, \"name\": \"a\", \"about\": \"b\", \"nodes\": 5, \"run_for\": \"8s\",
         \"measure\": [\"throughput\", \"election_time\"], \"{list_field}\": [\n {list_json}\n]}}"
    );
    let errors = Scenario::parse("wrong.json", &text).err().unwrap_or_else(|| panic!("{list_json} is taken"));
    let error = &errors[0];
    assert_eq!((error.line, error.column), (3, *column), "{error}");
    assert!(error.message.contains(message_fragment), "expected {message_fragment}\n{error}");
    let actual_help = error.help.as_deref().unwrap_or("");
    assert!(
        if help_fragment.is_empty() { actual_help.is_empty() } else { actual_help.contains(help_fragment) },
        "expected {help_fragment}\n{error}"
    );
    assert_eq!(errors.len(), 1, "{}", errors[1]);
}

#[test]
fn invalid_timeline_entry_is_rejected_with_position() {
    TIMELINE_CASES.iter().for_each(|case| assert_rejected("timeline", case));
}

#[test]
fn invalid_random_fault_schedule_is_rejected_with_position() {
    RANDOM_FAULT_CASES.iter().for_each(|case| assert_rejected("chaos", case));
}

#[test]
fn invalid_initial_state_is_rejected_with_position() {
    INITIAL_STATE_CASES.iter().for_each(|case| assert_rejected("start", case));
}

#[test]
fn invalid_expectation_is_rejected_with_position() {
    EXPECTATION_CASES.iter().for_each(|case| assert_rejected("expect", case));
}

#[test]
fn initial_log_over_10000_entries_is_rejected() {
    let log_terms_json = vec!["1"; 10_001].join(",");
    let text = format!(
        "{{\"version\": 1, \"name\": \"a\", \"about\": \"b\", \"nodes\": 5, \"run_for\": \"8s\",
          \"start\": [{{\"node\": [\"n1\", \"n2\", \"n3\"], \"term\": 1, \"log\": [{log_terms_json}]}}]}}"
    );
    let errors = Scenario::parse("wrong.json", &text).unwrap_err();
    assert!(errors[0].message.contains("at most 10000 entries"), "{}", errors[0].message);
    assert!(Scenario::parse("right.json", &text.replacen("1,", "", 1)).is_err(), "the version is gone");
    assert!(Scenario::parse("right.json", &text.replacen("[1,", "[", 1)).is_ok(), "one less is enough");
}
