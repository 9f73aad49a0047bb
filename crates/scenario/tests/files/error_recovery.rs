//! Files with many errors: all are reported at once, in source order, without cascading errors.

use whitewater_scenario::scenario::Scenario;

/// Each expected error is marked on its line by `//?` and a fragment of its message.
const SCENARIO_WITH_MANY_ERRORS: &str = r#"{
  "version": 1,
  "name": "Many", //? a name must have 1 to 64 characters
  "about": 7, //? expected a string
  "nodes": 5,
  "colour": "blue", //? unknown field `colour`
  "run_for": "8s",
  "network": {
    "latency": "5 parsecs", //? expected a unit
    "loss": { "between": [0.2, 0.1] }, //? 0.2 is greater than 0.1
  },
  "start": [
    { "node": "n1", "term": 3, "log": [1, 2, 1] }, //? 1 comes after 2
    { "node": "n9", "term": "x", "log": [1, 1] }, //? there is no n9 //? expected a whole number
  ],
  "clients": [
    { "count": 0, "evry": "25ms" }, //? expected 1 to 1000, found 0 //? unknown field `evry`
  ],
  "timeline": [
    { "when": "leader electd", "do": "heal" }, //? expected `elected`
    { "at": "1s", "when": "leader elected", "do": "heal" }, //? not both
    { "do": "heal" }, //? missing trigger
    { "tint": 1, "do": "heal" }, //? missing trigger //? unknown field `tint`
    { "at": "1s", "do": { "crash": { "node": "n8" } } }, //? there is no n8
    { "at": "1s", "do": { "crash": { "node": "leeder", "after_effects": 9999 } } }, //? `leeder` //? 0 to 1000
    { "at": "1s", "do": { "partition": { "groups": [["n1", "n2"], ["n2", "x"]] } } }, //? n2 is in an earlier one //? unknown name `x`
    { "at": "9 s", "do": "sail", "for": "0s" }, //? after the end of the run //? unknown name `sail` //? at least 1ns
    { "when": "count(leader) > 1", "do": "heal" }, //? `leader`
    { "at": "99s", "do": "heal", "for": "1s" }, //? 99s is after the end of the run //? is instantaneous
  ],
  "chaos": [
    { "every": "1us", "pick": [{ "weight": 1000001, "do": "sail", "for": "1" }] }, //? between faults must be at least 1ms //? found 1000001 //? `sail` //? found the end
  ],
  "expect": [
    { "finally": "log equal" }, //? `log`
    { "finaly": "logs equl" }, //? unknown name `finaly` //? found `equl`
    { "leader_within": "9s" }, //? 9s is after the end of the run
  ],
}
"#;

/// The line and message of every error in `text`.
fn parse_errors(text: &str) -> Vec<(usize, String)> {
    let errors = Scenario::parse("many.json", text).expect_err("the file is wrong");
    errors.into_iter().map(|error| (error.line, error.message)).collect()
}

/// Returns the line number and expected message fragment of every `//?` comment in `text`.
fn expected_errors(text: &str) -> Vec<(usize, &str)> {
    let lines = (1..).zip(text.lines());
    lines
        .flat_map(|(line_number, line)| {
            line.split("//? ").skip(1).map(move |message_fragment| (line_number, message_fragment.trim()))
        })
        .collect()
}

/// Asserts that parsing reports exactly the errors annotated with `//?`, on their lines and in source
/// order.
fn assert_expected_errors(text: &str) {
    let (errors, expected) = (parse_errors(text), expected_errors(text));
    assert_eq!(errors.len(), expected.len(), "{errors:#?}");
    assert!(errors.is_sorted_by_key(|(line, _)| *line), "{errors:#?}");
    for (line, message_fragment) in expected {
        assert!(
            errors
                .iter()
                .any(|(line_number, message)| *line_number == line && message.contains(message_fragment)),
            "{line} {message_fragment}: {errors:#?}"
        );
    }
}

#[test]
fn errors_of_all_kinds_are_reported_in_one_pass() {
    assert_expected_errors(SCENARIO_WITH_MANY_ERRORS);
    assert!(expected_errors(SCENARIO_WITH_MANY_ERRORS).len() >= 12);
}

/// Returns the text of a minimal valid scenario, with the given JSON fields added or replaced.
fn scenario_text(fields: &[(&str, &str)]) -> String {
    let defaults =
        [("version", "1"), ("name", "\"x\""), ("about", "\"x\""), ("nodes", "5"), ("run_for", "\"8s\"")];
    let is_overridden = |name: &str| fields.iter().any(|(field, _)| *field == name);
    let kept_defaults = defaults.iter().filter(|(name, _)| !is_overridden(name));
    let lines: Vec<String> =
        kept_defaults.chain(fields).map(|(name, value)| format!("  \"{name}\": {value}")).collect();
    format!("{{\n{}\n}}\n", lines.join(",\n"))
}

#[test]
fn base_scenario_is_valid() {
    Scenario::parse("x.json", &scenario_text(&[])).unwrap();
}

#[test]
fn missing_field_does_not_hide_other_errors() {
    let table = [
        (r#""start": [{ "term": 3, "log": [0] }]"#, "missing field `node`", "terms start at 1"),
        (r#""start": [{ "node": "n9", "log": [1] }]"#, "missing field `term`", "there is no n9"),
        (r#""clients": [{ "every": "1us" }]"#, "missing field `count`", "at least 10us"),
        (r#""clients": [{ "count": 0 }]"#, "expected `every` or `think`", "found 0"),
        (r#""chaos": [{ "every": "1us" }]"#, "missing field `pick`", "between faults must be at least 1ms"),
        (r#""chaos": [{ "pick": [] }]"#, "expected `every` or `when`", "at least one kind"),
        (
            r#""chaos": [{ "every": "1s", "pick": [{ "weight": 1000001 }] }]"#,
            "missing field `do`",
            "found 1000001",
        ),
        (
            r#""timeline": [{ "at": "1s", "do": { "request": { "count": 0 } } }]"#,
            "missing field `node`",
            "expected 1 to 1000",
        ),
        (
            r#""timeline": [{ "at": "9s", "do": { "partition": {} } }]"#,
            "missing field `groups`",
            "after the end",
        ),
        (r#""disk": { "sync": { "lognormal": { "p99": "0s" } } }"#, "missing field `median`", "at least 1ns"),
        (r#""disk": { "sync": { "lognormal": { "median": "0s" } } }"#, "missing field `p99`", "at least 1ns"),
        (r#""disk": { "sync": { "exponential": {} } }, "nodes": 0"#, "missing field `mean`", "found 0"),
    ];
    for (field, missing_field_error, semantic_error) in table {
        let text = scenario_text(&[]).replace("\"nodes\": 5", &format!("\"nodes\": 5, {field}"));
        let text = if field.contains("\"nodes\"") { text.replace("\"nodes\": 5, ", "") } else { text };
        let errors = parse_errors(&text);
        let has_error =
            |message_fragment: &str| errors.iter().any(|(_, message)| message.contains(message_fragment));
        assert!(has_error(missing_field_error) && has_error(semantic_error), "{field}: {errors:?}");
        assert_eq!(errors.len(), 2, "{field}: {errors:?}");
    }
}

#[test]
fn file_without_required_fields_is_still_validated() {
    let errors = parse_errors("{ \"timeline\": [{ \"do\": { \"crash\": { \"nide\": \"n1\" } } }] }");
    let messages: Vec<&str> = errors.iter().map(|(_, message)| message.as_str()).collect();
    let missing_field_messages =
        ["version", "name", "nodes", "run_for"].map(|name| format!("missing field `{name}`"));
    assert_eq!(messages[..4], missing_field_messages);
    assert!(
        messages[4].contains("missing trigger") && messages[5].contains("unknown field `nide`"),
        "{messages:?}"
    );
    assert_eq!(messages.len(), 6);
}

#[test]
fn misspelled_key_does_not_hide_errors_in_its_value() {
    let errors = parse_errors(&scenario_text(&[(
        "timelin",
        "[\n{ \"do\": \"heal\" },\n{ \"at\": 7, \"do\": \"heal\" }\n]",
    )]));
    let messages: Vec<&str> = errors.iter().map(|(_, message)| message.as_str()).collect();
    assert!(messages[0].contains("unknown field `timelin`"), "{messages:?}");
    assert!(
        messages[1].contains("missing trigger") && messages[2].contains("a duration such as"),
        "{messages:?}"
    );
    assert_eq!(messages.len(), 3);
}

#[test]
fn misspelled_key_with_unicode_escape_still_has_its_value_validated() {
    let errors = parse_errors(&scenario_text(&[("see\\u0065d", "\"x\"")]));
    assert!(errors.len() == 2 && errors[0].1.contains("unknown field `seeed`"), "{errors:?}");
    assert!(errors[1].1.contains("expected a whole number"), "{errors:?}");
}

#[test]
fn misspelled_key_does_not_replace_existing_field() {
    let errors = parse_errors(&scenario_text(&[("seeed", "\"x\""), ("seed", "7"), ("seeds", "\"fixed\"")]));
    assert_eq!(errors.len(), 1, "{errors:?}");
}

#[test]
fn malformed_value_causes_no_cascading_errors() {
    let late_crash_timeline = ("timeline", r#"[{ "at": "20s", "do": { "crash": { "node": "n9" } } }]"#);
    let table = [
        vec![("run_for", "\"8\""), ("timeline", r#"[{ "at": "20s", "do": "heal" }]"#)],
        vec![("nodes", "\"5\""), ("timeline", r#"[{ "at": "2s", "do": { "crash": { "node": "n9" } } }]"#)],
        vec![
            ("nodes", "{ \"around\": [1, 2] }"),
            ("run_fro", "8"),
            ("run_for", "\"30s\""),
            late_crash_timeline,
        ],
        vec![("seed", "-7"), ("seeds", "\"fixed\"")],
        vec![("start", r#"[{ "node": "n1", "term": 1 }, { "node": "x", "term": 1 }]"#)],
        vec![("start", r#"[{ "node": "x", "term": 1 }, { "node": "n1", "term": 1 }]"#)],
        vec![("start", r#"[{ "node": "n1", "term": "3", "log": [7] }]"#)],
        vec![(
            "start",
            r#"[{ "node": "n1", "term": 3, "log": [1, "x", 3] }, { "node": "n2", "term": 3, "log": [2, 3] }]"#,
        )],
        vec![("timeline", r#"[{ "at": "1s", "do": { "partition": { "groups": ["x"] } } }]"#)],
        vec![("timeline", r#"[{ "at": "1s", "do": { "drop": { "from": ["n1", "x"], "to": "n1" } } }]"#)],
        vec![("timeline", r#"[{ "at": "1s", "do": "sail", "for": "1s" }]"#)],
        vec![("timeline", r#"[{ "at": 1, "do": "heal" }]"#)],
        vec![("timeline", r#"[{ "wehn": "leader elected", "after": "1s", "do": "heal" }]"#)],
        vec![("chaos", r#"[{ "every": "1s", "pick": [{ "do": "sail", "for": "1s" }] }]"#)],
        vec![("chaos", r#"[{ "every": "1s", "pick": ["heal"] }]"#)],
        vec![("disk", r#"{ "sync": { "lognormal": { "median": "x", "p99": "1us" } } }"#)],
        vec![("disk", r#"{ "sync": { "uniform": [{ "between": ["1ms", "9ms"] }, "x"] } }"#)],
        vec![("disk", r#"{ "sync": { "one_of": ["x"] } }"#)],
        vec![("election_timeout", r#"["x", "100ms"]"#)],
    ];
    for fields in table {
        let errors = parse_errors(&scenario_text(&fields));
        let expected_count = if fields.len() > 3 { 2 } else { 1 };
        assert_eq!(errors.len(), expected_count, "{fields:?}: {errors:?}");
    }
}

#[test]
fn range_with_one_malformed_bound_still_validates_the_other_bound() {
    let table = [
        (("election_timeout", r#"["x", "0s"]"#), "at least 1ms"),
        (("election_timeout", r#"["0s", "x"]"#), "at least 1ms"),
        (("nodes", r#"{ "between": ["x", 99] }"#), "found 99"),
    ];
    for (field, message_fragment) in table {
        let errors = parse_errors(&scenario_text(&[field]));
        assert!(
            errors.len() == 2 && errors.iter().any(|(_, message)| message.contains(message_fragment)),
            "{field:?} {errors:?}"
        );
    }
}

#[test]
fn many_identical_errors_do_not_hide_a_later_different_error() {
    let timeline_json = r#"{ "at": "1s", "do": { "crash": { "node": "leeder" } } }, "#.repeat(45);
    let text = scenario_text(&[("timeline", &format!("[{timeline_json}{{ \"do\": \"heal\" }}]"))]);
    let errors = parse_errors(&text);
    assert_eq!(errors.len(), 46);
    assert!(errors[45].1.contains("missing trigger"), "{:?}", errors[45]);
}

#[test]
fn timeline_entries_map_to_their_source_lines() {
    let timeline_json =
        "[\n    { \"at\": \"1s\", \"do\": \"heal\" },\n\n    { \"at\": \"2s\", \"do\": \"heal\" }\n  ]";
    let text = format!("/* a\n comment */{}", scenario_text(&[("timeline", timeline_json)]));
    let scenario = Scenario::parse("acts.json", &text).unwrap();
    let source_lines: Vec<Option<usize>> =
        (0..4).map(|entry_number| scenario.timeline_entry_line(entry_number)).collect();
    let line_of =
        |message_fragment: &str| 1 + text[..text.find(message_fragment).unwrap()].matches('\n').count();
    assert_eq!(source_lines, [None, Some(line_of("\"1s\"")), Some(line_of("\"2s\"")), None]);
}
