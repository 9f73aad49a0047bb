//! Tests that each invalid scenario file is rejected with the right position and message.

use whitewater_scenario::scenario::{Diagnostic, Scenario};

/// A valid scenario file. Each test case makes it invalid by replacing one substring.
pub(crate) const VALID_SCENARIO: &str = r#"{
  "version": 1,
  "name": "right",
  "about": "All is well.",
  "nodes": 5,
  "seed": 7,
  "run_for": "8s",
  "system": { "whitewater": { "entries_per_append": 8 } },
  "election_timeout": ["150ms", "300ms"],
  "network": { "latency": { "uniform": ["1ms", "12ms"] }, "loss": 0.01 },
  "disk": { "sync": "1ms" },
  "clients": [{ "count": 3, "every": "25ms" }],
  "timeline": [
    { "at": "1s", "do": { "isolate": { "node": "leader" } }, "for": "2s" },
    { "when": "leader elected", "after": "500ms", "do": "heal" },
  ],
  "chaos": [{ "every": "1s", "pick": [{ "weight": 2, "do": { "crash": { "node": "n3" } } }] }],
  "expect": [{ "finally": "logs equal" }],
}
"#;

/// The substring of `VALID_SCENARIO` to replace, its replacement, the error's line and column, a fragment of
/// its message, and a fragment of its help (or "").
type ErrorCase = (&'static str, &'static str, usize, usize, &'static str, &'static str);

const TYPE_ERROR_CASES: &[ErrorCase] = &[
    ("\"seed\"", "\"sede\"", 6, 3, "unknown field `sede`", "`seed`"),
    ("\"loss\"", "\"los\"", 10, 59, "unknown field `los`", "`loss`"),
    ("\"loss\"", "\"bandwidth\"", 10, 59, "unknown field `bandwidth`", ""),
    ("\"count\": 3, ", "", 12, 15, "missing field `count`", "clients"),
    ("\"count\"", "\"cuont\"", 12, 17, "unknown field `cuont`", "`count`"),
    ("  \"name\": \"right\",\n", "", 1, 1, "missing field `name`", "my-scenario"),
    ("\"right\"", "7", 3, 11, "expected a string", "my-scenario"),
    ("\"nodes\": 5", "\"nodes\": \"5\"", 5, 12, "expected a whole number", ""),
    ("\"nodes\": 5", "\"nodes\": 5.5", 5, 12, "expected a whole number", ""),
    ("\"nodes\": 5", "\"nodes\": null", 5, 12, "expected a whole number", ""),
    ("\"seed\": 7", "\"seed\": null", 6, 11, "`null` is not allowed; omit the field instead", ""),
    ("\"seed\": 7", "\"seed\": -7", 6, 11, "expected a whole number", ""),
    ("\"seed\": 7", "\"seed\": 1e99", 6, 11, "expected a whole number", ""),
    ("\"seed\": 7", "\"seed\": 1e999", 6, 11, "number out of range", ""),
    ("\"seed\": 7", "\"seed\": 18446744073709551616", 6, 11, "up to 18446744073709551615", ""),
    ("\"seed\": 7", "\"nodes\": 7", 6, 3, "duplicate field `nodes`", ""),
    ("\"count\": 3", "\"count\": 3, \"count\": 4", 12, 29, "duplicate field `count`", ""),
    ("\"version\": 1", "\"version\": \"1\"", 2, 14, "expected a whole number", "version"),
    ("\"version\": 1", "\"version\": 1.5", 2, 14, "expected a whole number", "version"),
    (
        "\"version\": 1",
        "\"version\": 1, \"$shcema\": \"scenario.schema.json\"",
        2,
        17,
        "unknown field `$shcema`",
        "`$schema`",
    ),
    ("\"seed\": 7", "\"seed\": 7, \"seeds\": \"fix\"", 6, 23, "unknown name `fix`", ""),
    ("\"seed\": 7", "\"seed\": true", 6, 11, "expected a whole number", ""),
    ("\"nodes\": 5", "\"nodes\": -5", 5, 12, "expected a whole number", ""),
    ("\"nodes\": 5", "\"nodes\": [5]", 5, 12, "expected a whole number", ""),
    ("\"8s\"", "8", 7, 14, "expected a duration such as", "8s"),
    ("\"8s\"", "\"8\"", 7, 14, "expected a unit", ""),
    ("\"8s\"", "\"8sec\"", 7, 14, "expected a unit", ""),
    ("\"8s\"", "\"-8s\"", 7, 14, "expected a duration", ""),
    ("\"8s\"", "\"999999999m\"", 7, 14, "at most 168h", ""),
    ("\"8s\"", "{ \"betwen\": [\"1s\", \"2s\"] }", 7, 16, "unknown name `betwen`", "`between`"),
    ("\"8s\"", "{ \"between\": [\"1s\"] }", 7, 27, "expected two values", ""),
    ("\"8s\"", "{ \"between\": [\"1s\", \"2s\", \"3s\"] }", 7, 27, "expected two values", ""),
    ("\"8s\"", "{ \"between\": [\"1s\", \"2s\"], \"x\": 1 }", 7, 14, "an object with a single field", ""),
    ("\"8s\"", "{ \"between\": [\"1s\", 2] }", 7, 34, "expected a duration such as", "2s"),
    ("\"entries_per_append\": 8", "\"entries_per_append\": \"x\"", 8, 53, "expected a whole number", ""),
    ("{ \"whitewater\": { \"entries_per_append\": 8 } }", "{}", 8, 13, "the name of one system", ""),
    ("{ \"entries_per_append\": 8 }", "{}, \"noraft\": {}", 8, 13, "unexpected second system `noraft`", ""),
    ("{ \"entries_per_append\": 8 }", "{ \"n64\": { \"x\": 8 } }", 8, 31, "unknown node `n64`", ""),
    ("{ \"entries_per_append\": 8 }", "{ \"n2\": 8 }", 8, 37, "an object with the system's options", ""),
    ("8 }", "8, \"n2\": { \"x\": \"y\" } }", 8, 69, "expected a whole number", ""),
    ("[\"150ms\", \"300ms\"]", "\"150ms\"", 9, 23, "a min and a max", "150ms-300ms"),
    ("0.01", "1.5", 10, 67, "a probability from 0 to 1", ""),
    ("0.01", "7", 10, 67, "a probability from 0 to 1", "7%"),
    ("0.01", "1e999", 10, 67, "number out of range", ""),
    ("0.01", "-0.1", 10, 67, "a probability from 0 to 1", ""),
    ("0.01", "{ \"between\": [0.1, 7] }", 10, 86, "a probability from 0 to 1", "7%"),
    ("[{ \"count\": 3, \"every\": \"25ms\" }]", "{ \"count\": 3 }", 12, 14, "expected a list", "clients"),
    ("0.01", "\"101%\"", 10, 67, "a probability from 0 to 1", ""),
    ("{ \"uniform\": [\"1ms\", \"12ms\"] }", "[\"1ms\", \"12ms\"]", 10, 27, "or a distribution", ""),
    ("\"uniform\"", "\"unifrom\"", 10, 29, "unknown name `unifrom`", "`uniform`"),
    ("{ \"sync\": \"1ms\" }", "true", 11, 11, "expected an object that describes the disks", ""),
    ("{ \"isolate\": { \"node\": \"leader\" } }", "\"haul\"", 14, 25, "unknown name `haul`", "list faults"),
    ("\"isolate\": { \"node\"", "\"isolat\": { \"node\"", 14, 27, "unknown name `isolat`", "`isolate`"),
    ("\"leader\"", "\"leeder\"", 14, 48, "unknown name `leeder`", "`leader`"),
    ("\"leader\"", "\"n64\"", 14, 48, "from \"n1\" to \"n63\"", ""),
    ("\"leader\"", "[\"n1\", \"n1\"]", 14, 48, "n1 is listed twice", ""),
    ("\"leader\"", "[]", 14, 48, "at least one node", ""),
    ("\"leader\" }", "\"leader\", \"one_way\": \"inn\" }", 14, 69, "unknown name `inn`", "`in`"),
    (
        "{ \"finally\": \"logs equal\" }",
        "{ \"violates\": \"election_safty\" }",
        18,
        28,
        "unknown property",
        "`election_safety`",
    ),
    ("\"finally\"", "\"finaly\"", 18, 16, "unknown name `finaly`", "`finally`"),
    ("\"finally\": \"logs equal\"", "\"finally\": 5", 18, 27, "expected a predicate", ""),
    ("\"seed\": 7", "\"seed\": 7, \"clok\": {}", 6, 14, "unknown field `clok`", "`clock`"),
    ("\"seed\": 7", "\"seed\": 7, \"clock\": 0.1", 6, 23, "an object that describes the clocks", ""),
    (
        "\"seed\": 7",
        "\"seed\": 7, \"clock\": { \"drift\": \"101%\" }",
        6,
        34,
        "a probability from 0 to 1",
        "",
    ),
    ("\"seed\": 7", "\"seed\": 7, \"clock\": { \"drfit\": 0.1 }", 6, 25, "unknown field `drfit`", "`drift`"),
    ("\"seed\": 7", "\"seed\": 7, \"clock\": { \"offset\": 5 }", 6, 35, "a duration such as", "5ms"),
    ("\"seed\": 7", "\"seed\": 7, \"beyond_raft\": \"yes\"", 6, 29, "expected a boolean", ""),
    ("\"seed\": 7", "\"seed\": 7, \"measure\": \"throughput\"", 6, 25, "expected a list", ""),
    (
        "\"seed\": 7",
        "\"seed\": 7, \"measure\": [\"eletcion_time\"]",
        6,
        26,
        "unknown measure `eletcion_time`",
        "`election_time`",
    ),
    ("\"25ms\"", "25", 12, 38, "or a distribution", "25ms"),
    ("\"25ms\"", "\"25ms\", \"raeds\": 0.5", 12, 46, "unknown field `raeds`", "`reads`"),
    ("\"25ms\"", "\"25ms\", \"reads\": 1.5", 12, 55, "a probability from 0 to 1", ""),
    ("\"25ms\"", "\"25ms\", \"keys\": \"4\"", 12, 54, "expected a whole number", ""),
    ("\"2s\"", "\"2s\", \"standing\": 1", 14, 87, "expected a boolean", ""),
];

const SEMANTIC_ERROR_CASES: &[ErrorCase] = &[
    ("\"version\": 1", "\"version\": 2", 2, 14, "version 2", ""),
    ("\"version\": 1", "\"version\": 0", 2, 14, "version 0", ""),
    ("\"version\": 1", "\"version\": 18446744073709551615", 2, 14, "551615, expected 1", ""),
    ("\"nodes\": 5", "\"nodes\": 1000000", 5, 12, "expected 1 to 63, found 1000000", ""),
    (
        "\"version\": 1",
        "\"$schema\": \"http://json-schema.org/x\", \"version\": 1",
        2,
        14,
        "expected the path",
        "",
    ),
    ("\"version\": 1", "\"$schema\": \"x.json\", \"version\": 1", 2, 14, "scenario.schema.json", ""),
    ("\"right\"", "\"Not/../Right\"", 3, 11, "from a-z", ""),
    ("\"right\"", "\"\"", 3, 11, "1 to 64 characters", ""),
    ("\"All is well.\"", "\" \"", 4, 12, "`about` is empty", ""),
    ("\"nodes\": 5", "\"nodes\": 0", 5, 12, "expected 1 to 63, found 0", ""),
    ("\"nodes\": 5", "\"nodes\": 64", 5, 12, "expected 1 to 63, found 64", ""),
    ("\"nodes\": 5", "\"nodes\": { \"one_of\": [3, 99] }", 5, 12, "found 99", ""),
    ("\"nodes\": 5", "\"nodes\": { \"one_of\": [] }", 5, 12, "at least one value", ""),
    ("\"nodes\": 5", "\"nodes\": { \"between\": [5, 3] }", 5, 12, "5 is greater than 3", ""),
    ("\"nodes\": 5", "\"nodes\": 2", 17, 81, "there is no n3: the cluster has 2 nodes", ""),
    ("\"seed\": 7", "\"seeds\": \"fixed\"", 6, 12, "requires a `seed`", ""),
    ("\"8s\"", "\"0s\"", 7, 14, "expected at least 1ms", ""),
    (
        "\"8s\"",
        "{ \"between\": [\"500ms\", \"8s\"] }",
        14,
        13,
        "1s is after the end of the run (`run_for` is 500ms)",
        "",
    ),
    ("{ \"entries_per_append\": 8 }", "{ \"x\": { \"between\": [2, 1] } }", 8, 36, "2 is greater than 1", ""),
    (
        r#"{ "entries_per_append": 8 }"#,
        r#"{ "n5": { "x": { "between": [2, 1] } } }"#,
        8,
        44,
        "2 is greater than 1",
        "",
    ),
    ("{ \"entries_per_append\": 8 }", "{ \"n6\": { \"x\": 8 } }", 8, 37, "there is no n6", ""),
    ("{ \"entries_per_append\": 8 }", "{ \"n6\": { \"bug\": \"x\" } }", 8, 37, "there is no n6", ""),
    ("[\"150ms\", \"300ms\"]", "[\"300ms\", \"150ms\"]", 9, 23, "exceeds the upper bound", ""),
    ("[\"150ms\", \"300ms\"]", "[\"0s\", \"300ms\"]", 9, 24, "at least 1ms", ""),
    ("[\"150ms\", \"300ms\"]", "[\"150ms\", \"300ms\"], \"heartbeat\": \"0s\"", 9, 56, "at least 1ms", ""),
    ("[\"1ms\", \"12ms\"]", "[\"12ms\", \"1ms\"]", 10, 40, "12ms, which exceeds the upper bound 1ms", ""),
    (
        r#"["1ms", "12ms"]"#,
        r#"[{ "between": ["1ms", "20ms"] }, "12ms"]"#,
        10,
        40,
        "exceeds the upper bound",
        "",
    ),
    (
        "\"uniform\": [\"1ms\", \"12ms\"]",
        "\"lognormal\": { \"median\": \"5ms\", \"p99\": \"4ms\" }",
        10,
        68,
        "exceeds",
        "",
    ),
    (
        "\"uniform\": [\"1ms\", \"12ms\"]",
        "\"lognormal\": { \"median\": \"0s\", \"p99\": \"4ms\" }",
        10,
        54,
        "at least 1ns",
        "",
    ),
    ("0.01", "{ \"between\": [0.2, 0.1] }", 10, 67, "0.2 is greater than 0.1", ""),
    ("0.01", r#"0.01, "links": [{ "from": "n6" }]"#, 10, 93, "there is no n6: the cluster has 5 nodes", ""),
    ("{ \"sync\": \"1ms\" }", "[\"1ms\"]", 11, 11, "expected an object, found a list", ""),
    ("\"count\": 3", "\"count\": 0", 12, 26, "expected 1 to 1000, found 0", ""),
    ("\"25ms\"", "\"1us\"", 12, 38, "at least 10us", ""),
    ("\"at\": \"1s\", ", "", 14, 5, "expected `at`, `when` or `after`", ""),
    ("\"at\": \"1s\"", "\"at\": \"9s\"", 14, 13, "9s is after the end of the run", ""),
    ("\"at\": \"1s\"", "\"at\": \"1s\", \"when\": \"truncated\"", 14, 27, "not both", ""),
    (
        "\"at\": \"1s\"",
        "\"at\": \"1s\", \"after\": \"1s\"",
        14,
        28,
        "use `at` (since the start) or `after`",
        "",
    ),
    ("\"2s\"", "\"0s\"", 14, 69, "at least 1ns", ""),
    ("\"leader\"", "\"n9\"", 14, 48, "there is no n9: the cluster has 5 nodes", ""),
    (
        "{ \"isolate\": { \"node\": \"leader\" } }",
        "{ \"isolate\": [\"leader\", null] }",
        14,
        38,
        "found a list",
        "",
    ),
    (
        "{ \"isolate\": { \"node\": \"leader\" } }",
        "{ \"partition\": { \"groups\": [] } }",
        14,
        52,
        "at least one group",
        "",
    ),
    (
        "{ \"isolate\": { \"node\": \"leader\" } }",
        "{ \"partition\": { \"groups\": [[\"n1\", \"n2\"], [\"n2\"]] } }",
        14,
        67,
        "n2 is in an earlier one",
        "",
    ),
    (
        "{ \"isolate\": { \"node\": \"leader\" } }",
        "{ \"crash\": { \"node\": \"all\", \"after_effects\": 9999 } }",
        14,
        70,
        "0 to 1000",
        "",
    ),
    ("leader elected", "leader electd", 15, 23, "expected `elected`", "`elected`"),
    ("leader elected", "n9.commit > 3", 15, 15, "there is no n9", ""),
    ("leader elected", "count(leaders) > x", 15, 33, "`n1.commit`, found `x`", ""),
    ("leader elected", "trunk\\u0061ted", 15, 15, "expected a predicate", "`truncated`"),
    ("\"heal\"", "\"heal\", \"for\": \"1s\"", 15, 72, "is instantaneous", ""),
    ("\"every\": \"1s\"", "\"every\": \"1us\"", 17, 24, "between faults must be at least 1ms", ""),
    ("\"weight\": 2", "\"weight\": 1000001", 17, 51, "expected 0 to 1000000, found 1000001", ""),
    (
        "[{ \"weight\": 2, \"do\": { \"crash\": { \"node\": \"n3\" } } }]",
        "[]",
        17,
        38,
        "at least one kind of fault",
        "",
    ),
    (
        "{ \"finally\": \"logs equal\" }",
        "{ \"leader_within\": \"9s\" }",
        18,
        33,
        "after the end of the run",
        "",
    ),
    ("logs equal", "logs equal and trunkated", 18, 43, "the name of a marker", "`truncated`"),
    ("logs equal", "é and logs equal", 18, 28, "found `é`", ""),
    ("\"disk\"", "\"clock\": { \"drift\": 0.91 }, \"disk\"", 11, 23, "expected at most 0.9, found 0.91", ""),
    ("\"disk\"", "\"clock\": { \"drift\": { \"between\": [0, 1] } }, \"disk\"", 11, 23, "found 1", ""),
    ("\"disk\"", "\"clock\": [0.1, \"1s\"], \"disk\"", 11, 12, "expected an object, found a list", ""),
    ("\"disk\"", "\"clock\": { \"offset\": { \"one_of\": [] } }, \"disk\"", 11, 24, "at least one value", ""),
    ("\"loss\": 0.01", "\"loss\": 0.01, \"asymmetry\": 0.95", 10, 86, "expected at most 0.9, found 0.95", ""),
    ("\"every\": \"25ms\"", "\"think\": \"1us\"", 12, 38, "at least 10us", ""),
    (
        "\"every\": \"25ms\"",
        "\"think\": { \"exponential\": { \"mean\": \"1us\" } }",
        12,
        38,
        "between requests must be at least 10us",
        "",
    ),
    ("\"25ms\"", "\"25ms\", \"think\": \"25ms\"", 12, 55, "not both", ""),
    (", \"every\": \"25ms\"", "", 12, 15, "expected `every` or `think`", ""),
    ("\"25ms\"", "\"25ms\", \"keys\": 0", 12, 54, "expected 1 to 65536, found 0", ""),
    ("\"25ms\"", "\"25ms\", \"keys\": 65537", 12, 54, "found 65537", ""),
    ("\"25ms\"", "\"25ms\", \"skew\": { \"between\": [1, 0] }", 12, 54, "1 is greater than 0", ""),
    ("\"25ms\"", "\"25ms\", \"timeout\": \"0s\"", 12, 57, "at least 1ms", ""),
    ("\"2s\"", "\"2s\", \"standing\": true", 14, 69, "a `standing` fault never ends", ""),
    (
        "{ \"crash\": { \"node\": \"n3\" } }",
        "{ \"flap\": { \"node\": \"n3\", \"every\": \"1s\" } }",
        17,
        39,
        "`flap` requires a duration; add `for`",
        "",
    ),
    ("\"version\": 1", "\"settle_within\": \"0s\", \"version\": 1", 2, 20, "at least 1ms", ""),
    (
        "\"version\": 1",
        "\"measure\": [\"throughput\", \"failover_time\", \"throughput\"], \"version\": 1",
        2,
        46,
        "`throughput` is listed twice",
        "",
    ),
    (
        "{ \"finally\": \"logs equal\" }",
        "{ \"measured\": { \"what\": \"catch_up_time\", \"at_most\": \"1s\" } }",
        18,
        38,
        "needs sizes",
        "",
    ),
];

const SYNTAX_ERROR_CASES: &[ErrorCase] = &[
    ("5,", "5", 6, 3, "expected `,` or `}`", ""),
    ("5,", ",", 5, 12, "expected value", ""),
    ("\"nodes\": 5", "\"nodes\" 5", 5, 11, "expected `:`", ""),
    ("\"nodes\": 5", "\"nodes\": NaN", 5, 12, "expected value", ""),
    ("\"nodes\": 5", "\"nodes\": Infinity", 5, 12, "expected value", ""),
    ("\"nodes\": 5,", "\"nodes\": 5,,", 5, 14, "key must be a string", ""),
    ("\"nodes\": 5", "\"nodes\": tru", 5, 15, "expected ident", ""),
    ("\"nodes\": 5", "\"nodes\": 5 / 2", 5, 14, "expected a comment", ""),
    ("\"nodes\": 5", "\"nodes\": 05", 5, 13, "invalid number", ""),
    ("\"All is well.\"", "\"All is\nwell.\"", 4, 18, "control character", ""),
    ("\"All is well.\"", "\"All is \\well.\"", 4, 21, "invalid escape", ""),
    ("5,", "5, /* a comment\n of two lines */ 6,", 6, 18, "key must be a string", ""),
];

pub(crate) fn parse_errors(text: &str) -> Vec<Diagnostic> {
    Scenario::parse("wrong.json", text).expect_err("the file is wrong")
}

fn assert_error_cases(cases: &[ErrorCase]) {
    let failures: Vec<String> = cases.iter().filter_map(describe_mismatch).collect();
    assert!(failures.is_empty(), "{} of {} cases:\n{}", failures.len(), cases.len(), failures.join("\n"));
}

/// Parses the case's invalid file. Returns `None` if that gives exactly one error with the expected
/// position and text, and otherwise a description of the mismatch.
fn describe_mismatch(
    (original_text, replacement, line, column, message_fragment, help_fragment): &ErrorCase,
) -> Option<String> {
    assert!(VALID_SCENARIO.contains(original_text), "{original_text} is not in the right file");
    let Err(errors) = Scenario::parse("wrong.json", &VALID_SCENARIO.replacen(original_text, replacement, 1))
    else {
        return Some(format!("{replacement} is accepted"));
    };
    let first_error = &errors[0];
    let actual_help = first_error.help.as_deref().unwrap_or("");
    let help_matches =
        if help_fragment.is_empty() { actual_help.is_empty() } else { actual_help.contains(help_fragment) };
    let position_matches = (first_error.line, first_error.column) == (*line, *column);
    let passed = position_matches
        && help_matches
        && first_error.message.contains(message_fragment)
        && errors.len() == 1;
    let render_errors = || errors.iter().map(|error| format!("{error}\n")).collect::<String>();
    (!passed)
        .then(|| format!("expected {line}:{column} {message_fragment} {help_fragment}\n{}", render_errors()))
}

#[test]
fn type_errors_are_reported_with_position() {
    assert_error_cases(TYPE_ERROR_CASES);
}

#[test]
fn semantic_errors_are_reported_with_position() {
    assert_error_cases(SEMANTIC_ERROR_CASES);
}

#[test]
fn syntax_errors_are_reported_with_position() {
    assert_error_cases(SYNTAX_ERROR_CASES);
}

#[test]
fn comments_do_not_shift_error_positions() {
    let text = VALID_SCENARIO.replacen("\"nodes\": 5,", "/* five,\n or more */ \"nodes\": 64, # many", 1);
    let errors = parse_errors(&text);
    assert_eq!((errors[0].line, errors[0].column), (6, 22));
    assert_eq!(errors[0].source_line, " or more */ \"nodes\": 64, # many");
}

#[test]
fn positions_are_exact_after_multiline_and_unicode_comments() {
    let cases = [
        ("/* one\n\n three */ \"nodes\": 64,", 7, 20),
        ("/* ä\u{1f980} */ \"nodes\": 64,", 5, 21),
        ("/* a */ /* b\n */ // c\n\"nodes\": /* d */ 64,", 7, 18),
        ("\t\"nodes\": 64,", 5, 13),
        ("\"nodes\": 64 /* \" // */, // \"", 5, 12),
        ("\"disk\": { \"sync\": [\"//\", \"/*\",], }, // twice\n\"nodes\": 64,", 6, 10),
    ];
    for (replacement, line, column) in cases {
        let text = VALID_SCENARIO.replacen("\"nodes\": 5,", replacement, 1);
        let errors = parse_errors(&text);
        let error = errors.iter().find(|error| error.message.contains("found 64"));
        let error = error.unwrap_or_else(|| panic!("{replacement}\n{}", errors[0]));
        assert_eq!((error.line, error.column, error.width), (line, column, 2), "{error}");
    }
}

#[test]
fn error_positions_are_exact_with_crlf_line_endings() {
    let errors = parse_errors(&VALID_SCENARIO.replace("\"loss\"", "\"los\"").replace('\n', "\r\n"));
    assert_eq!((errors[0].line, errors[0].column, errors.len()), (10, 59, 1));
    assert!(errors[0].source_line.ends_with("},"), "{:?}", errors[0].source_line);
}

#[test]
fn cascading_errors_are_suppressed() {
    let cases = [("\"at\": \"1s\"", "\"at\": 1", 13), ("\"isolate\"", "\"isolat\"", 27)];
    for (original_text, replacement, column) in cases {
        let errors = parse_errors(&VALID_SCENARIO.replacen(original_text, replacement, 1));
        assert_eq!((errors.len(), errors[0].line, errors[0].column), (1, 14, column), "{errors:?}");
    }
}

#[test]
fn all_errors_are_reported_in_source_order() {
    let text = VALID_SCENARIO
        .replace("\"right\"", "7")
        .replace("\"loss\"", "\"los\"")
        .replace("\"25ms\"", "25")
        .replace("\"leader\"", "\"leeder\"")
        .replace("\"weight\": 2", "\"weight\": 2000000")
        .replace("logs equal", "logs eqal");
    let lines: Vec<usize> = parse_errors(&text).iter().map(|error| error.line).collect();
    assert_eq!(lines, [3, 10, 12, 14, 17, 18], "form and meaning together");
}

/// For each pair of a type error and a semantic error in unrelated fields, a file with both must give
/// the same two messages as the files with only one.
#[test]
fn type_error_never_hides_an_independent_semantic_error() {
    let only_error_of = |(original_text, replacement, ..): &ErrorCase| {
        parse_errors(&VALID_SCENARIO.replacen(original_text, replacement, 1)).remove(0)
    };
    let semantic_errors = Vec::from_iter(SEMANTIC_ERROR_CASES.iter().map(|case| (case, only_error_of(case))));
    let mut checked_pairs = 0;
    for type_error_case in TYPE_ERROR_CASES {
        let type_error = only_error_of(type_error_case);
        for (semantic_error_case, semantic_error) in semantic_errors
            .iter()
            .filter(|(semantic_error_case, _)| !cases_conflict(type_error_case, semantic_error_case))
        {
            let text = scenario_with_both_errors(type_error_case, semantic_error_case);
            let errors = parse_errors(&text);
            let mut messages: Vec<&str> = errors.iter().map(|error| error.message.as_str()).collect();
            let mut expected = vec![type_error.message.as_str(), semantic_error.message.as_str()];
            messages.sort_unstable();
            expected.sort_unstable();
            assert_eq!(messages, expected, "{type_error_case:?} {semantic_error_case:?}");
            assert!(
                errors.is_sorted_by_key(|error| (error.line, error.column)),
                "{type_error_case:?} {semantic_error_case:?}"
            );
            checked_pairs += 1;
        }
    }
    assert!(checked_pairs > 2_000, "{checked_pairs}");
}

/// The valid scenario with the replacements of both cases applied.
fn scenario_with_both_errors(first_case: &ErrorCase, second_case: &ErrorCase) -> String {
    let mut replacements = [first_case, second_case].map(|(original_text, replacement, ..)| {
        (VALID_SCENARIO.find(original_text).expect("it is there"), *original_text, *replacement)
    });
    replacements.sort_unstable_by_key(|(offset, ..)| std::cmp::Reverse(*offset));
    let mut text = VALID_SCENARIO.to_owned();
    for (offset, original_text, replacement) in replacements {
        text.replace_range(offset..offset + original_text.len(), replacement);
    }
    text
}

/// Returns true if the two cases cannot be combined: they edit the same text or field, or the semantic
/// error depends on the value that the type error makes unreadable.
fn cases_conflict(type_error_case: &ErrorCase, semantic_error_case: &ErrorCase) -> bool {
    let replaced_range = |(original_text, ..): &ErrorCase| {
        VALID_SCENARIO
            .find(original_text)
            .map(|offset| offset..offset + original_text.len())
            .expect("it is there")
    };
    let (type_range, semantic_range) = (replaced_range(type_error_case), replaced_range(semantic_error_case));
    let needs_malformed_value = match type_error_case.0 {
        "\"nodes\": 5" => semantic_error_case.4.contains("there is no n"),
        "\"8s\"" => semantic_error_case.4.contains("after the end of the run"),
        "\"loss\"" if type_error_case.1 == "\"bandwidth\"" => semantic_error_case.0 == "0.01",
        "\"seed\": 7" if type_error_case.1.contains("\"measure\"") => {
            semantic_error_case.4.contains("`measure`")
        }
        "\"seed\": 7" | "\"seed\"" => semantic_error_case.4.contains("requires a `seed`"),
        _ => false,
    };
    let sets_same_field = ["\"clock\"", "\"measure\""]
        .iter()
        .any(|name| type_error_case.1.contains(name) && semantic_error_case.1.contains(name));
    needs_malformed_value
        || sets_same_field
        || (type_range.start < semantic_range.end && semantic_range.start < type_range.end)
}

#[test]
fn unknown_field_is_rendered_like_a_compiler_error() {
    let errors = parse_errors(&VALID_SCENARIO.replace("\"loss\"", "\"los\""));
    let expected = "\
error: unknown field `los`
  --> wrong.json:10:59
   |
10 |   \"network\": { \"latency\": { \"uniform\": [\"1ms\", \"12ms\"] }, \"los\": 0.01 },
   |                                                           ^^^^^
   = help: did you mean `loss`?";
    assert_eq!(errors[0].to_string(), expected);
}
