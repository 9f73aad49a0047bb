//! Tests of capsules (saved failing runs): the scenario text with every random value replaced by the
//! value drawn for one seed, and the validation of the failure recorded in that text.

use crate::resolve_check::check_derandomized_text;
use std::collections::BTreeMap;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Claim, Plan, SystemConfig};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_scenario::scenario::{Diagnostic, Scenario};

/// A scenario that randomizes every value that can be random.
const RANDOMIZED_SCENARIO: &str = r#"{
  "$schema": "../scenario.schema.json", // For editors.
  "version": 1, "name": "open", "about": "All is open.", "nodes": { "one_of": [3, 5] },
  "run_for": { "between": ["8s", "9s"] }, "system": { "x": { "an option": { "between": [1, 9] }, "bug": "b" } },
  "election_timeout": [{ "between": ["150ms", "200ms"] }, { "one_of": ["300ms", "400ms"] }],
  "heartbeat": { "between": ["10ms", "50ms"] },
  "network": {
    "latency": { "uniform": ["1ms", { "between": ["2ms", "9ms"] }] }, "loss": { "between": [0, 0.1] },
    "asymmetry": { "between": [0, 0.9] }, "links": [{ "to": "n1", "latency": { "between": ["1ms", "2ms"] } }],
  },
  "disk": { "sync": { "lognormal": { "median": { "between": ["1ms", "2ms"] }, "p99": { "one_of": ["9ms"] } } } },
  "clock": { "drift": { "between": [0, 0.5] }, "offset": { "between": ["0s", "3s"] } },
  "clients": [
    { "count": { "between": [1, 9] }, "think": { "exponential": { "mean": { "between": ["1ms", "9ms"] } } } },
    { "count": 1, "every": { "one_of": ["1ms", "9ms"] }, "keys": { "between": [1, 65536] },
      "reads": { "between": [0, 1] }, "skew": { "one_of": [0, 1] }, "timeout": { "between": ["1s", "2s"] } },
  ],
  "timeline": [
    { "at": { "between": ["1s", "2s"] }, "do": { "drift": { "node": "n1", "rate": { "between": [0.1, 10] } } },
      "for": { "between": ["1s", "2s"] } },
    { "when": "leader elected", "after": { "between": ["0s", "1s"] }, "do": { "request": { "node": "n1", "count": { "one_of": [1, 2] } } } },
    { "at": "3s", "do": { "drop": { "term": { "between": [1, 3] }, "nth": { "between": [1, 3] } } } },
  ],
  "chaos": [
    { "swarm": true, "every": { "exponential": { "mean": { "between": ["1s", "2s"] } } }, "pick": [
      { "do": { "crash": { "node": "n1" } }, "weight": 7 }, { "do": "ring", "for": { "between": ["1s", "2s"] } },
      { "weight": 2, "do": { "flap": { "node": "n1", "every": { "between": ["1ms", "1s"] } } }, "for": "2s" },
      { "do": { "crash": { "node": "n1", "after_effects": { "between": [0, 6] } } } } ] },
    { "every": "1s", "pick": [{ "do": "heal", "weight": 0 }, { "do": "ring" }] },
  ],
}"#;

fn parse_scenario(text: &str) -> Scenario {
    Scenario::parse("a.json", text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

#[test]
fn substituting_sampled_values_into_scenario_preserves_its_plan() {
    let randomized_scenario = parse_scenario(RANDOMIZED_SCENARIO);
    let random_value_count =
        RANDOMIZED_SCENARIO.matches("between").count() + RANDOMIZED_SCENARIO.matches("one_of").count();
    for seed in (0..300).chain([u64::MAX]) {
        assert_eq!(randomized_scenario.plan(seed).drawn.len(), random_value_count + 1, "and swarm mode");
        check_derandomized_text(&randomized_scenario, seed).unwrap_or_else(|error| panic!("{error}"));
    }
}

#[test]
fn scenario_saved_for_a_seed_keeps_field_order_and_compact_layout() {
    let text = r#"{
      "about": "b", /* Why. */ "version": 1, "name": "a", "nodes": { "one_of": [3] },
      "seeds": "free", "run_for": { "between": ["8s", "8s"] }, // How long.
      "chaos": [{ "every": "1s", "swarm": true, "pick": [
        { "do": "ring" }, { "weight": 3, "do": { "crash": { "node": "n1" } }, "for": { "one_of": ["1s"] } }, ] }],
      "network": { "loss": { "one_of": [0.25] }, },
    }"#;
    let scenario = parse_scenario(text);
    let disables_only_ring_partition =
        |seed: &u64| scenario.plan(*seed).chaos[0].pick.iter().map(|choice| choice.weight).eq([0, 3]);
    let seed = (0..).find(disables_only_ring_partition).unwrap();
    let expected = r#"{
  "about": "b",
  "version": 1,
  "name": "a",
  "nodes": 3,
  "seeds": "fixed",
  "seed": SEED,
  "run_for": "8s",
  "chaos": [
    {
      "every": "1s",
      "pick": [
        { "weight": 0, "do": "ring" },
        { "weight": 3, "do": { "crash": { "node": "n1" } }, "for": "1s" }
      ]
    }
  ],
  "network": { "loss": 0.25 }
}
"#;
    assert_eq!(
        scenario.resolved_text(&scenario.plan(seed), None),
        expected.replace("SEED", &seed.to_string())
    );
}

#[test]
fn scenario_saved_for_a_seed_keeps_overrides_and_schema_path() {
    let setting = Setting::parse("network.loss=0.5").unwrap();
    let overridden_scenario = Scenario::parse_with("a.json", RANDOMIZED_SCENARIO, &[setting]).unwrap();
    let text = overridden_scenario.resolved_text(&overridden_scenario.plan(4), None);
    assert!(text.contains("\"loss\": 0.5"), "{text}");
    assert!(text.starts_with("{\n  \"$schema\": \"../scenario.schema.json\",\n"), "{text}");
    check_derandomized_text(&overridden_scenario, 4).unwrap();
}

#[test]
fn scenario_saved_for_a_seed_uses_system_config_of_the_run() {
    let text_without_system = r#"{"version": 1, "name": "a", "about": "b", "nodes": 5, "run_for": "8s"}"#;
    for text in [RANDOMIZED_SCENARIO, text_without_system] {
        let scenario = parse_scenario(text);
        let system_configs = [
            (
                Some("x".to_owned()),
                BTreeMap::from([("batch".to_owned(), 8), ("odd name".to_owned(), u64::MAX)]),
            ),
            (
                Some("n2.x".to_owned()),
                BTreeMap::from([("a".to_owned(), 1), ("n2.a".to_owned(), 2), ("n3.a".to_owned(), 3)]),
            ),
            (Some("y".to_owned()), BTreeMap::new()),
            (None, BTreeMap::new()),
        ];
        for (bug, options) in system_configs {
            let system = SystemConfig { name: "noraft".to_owned(), options, bug };
            let text = scenario.resolved_text(&Plan { system: system.clone(), ..scenario.plan(9) }, None);
            let reparsed_scenario = Scenario::parse("a.json", &text).unwrap();
            assert_eq!(reparsed_scenario.plan(9).system, system, "{text}");
            check_derandomized_text(&reparsed_scenario, 9).unwrap();
        }
    }
}

fn sample_failure() -> RecordedFailure {
    RecordedFailure {
        property: Property::LogMatching,
        step: 812,
        time: Some(1_500_000_000),
        digest: 0x00c0_ffee,
        version: Some("0.1.0".to_owned()),
        system: Some("whitewater".to_owned()),
        shrunk_from: None,
        facts: vec!["n1 holds \"a\"".to_owned(), "n2 holds b".to_owned()],
        ladder: Some("AQAAAAL/".to_owned()),
    }
}

#[test]
fn recorded_failure_survives_saving_and_reparsing_the_scenario() {
    let minimal_failure = RecordedFailure {
        time: None,
        version: None,
        system: None,
        facts: Vec::new(),
        ladder: None,
        ..sample_failure()
    };
    let randomized_scenario = parse_scenario(RANDOMIZED_SCENARIO);
    for failure in [sample_failure(), minimal_failure] {
        let text = randomized_scenario.resolved_text(&randomized_scenario.plan(7), Some(&failure));
        let saved_failure = parse_scenario(&text);
        assert_eq!(saved_failure.recorded_failure(), Some(&failure), "{text}");
        check_derandomized_text(&saved_failure, 7).unwrap();
        assert_eq!(
            parse_scenario(&saved_failure.resolved_text(&saved_failure.plan(7), None)).recorded_failure(),
            None
        );
        assert_eq!(
            parse_scenario(&text.replacen("0x0000000000c0ffee", "0xC0FFEE", 1)).recorded_failure(),
            Some(&failure)
        );
    }
    assert_eq!(parse_scenario(RANDOMIZED_SCENARIO).recorded_failure(), None);
}

#[test]
fn saved_failure_converted_to_regression_test_expects_only_its_violation() {
    let text = r#"{"version": 1, "name": "a", "about": "b", "nodes": 5, "run_for": "8s",
        "expect": [{ "committed_at_least": 9 }, { "finally": "logs equal" }]}"#;
    let scenario_without_failure = parse_scenario(text);
    assert_eq!(scenario_without_failure.clone().expect_recorded_failure().plan(1).expect.len(), 2);
    let saved_failure = parse_scenario(
        &scenario_without_failure.resolved_text(&scenario_without_failure.plan(1), Some(&sample_failure())),
    );
    assert_eq!(saved_failure.plan(1).expect.len(), 2, "as the run had it that the record is of");
    let regression_scenario = saved_failure.expect_recorded_failure();
    let expectations = regression_scenario.plan(1).expect;
    assert!(matches!(expectations[..], [Claim::Violates(Property::LogMatching)]), "{expectations:?}");
    assert_eq!(regression_scenario.recorded_failure(), None);
}

/// Each case: the JSON value of the scenario's "found" field (its recorded failure), the expected
/// error's column, a fragment of the error message, and a fragment of the help text (or "").
const INVALID_RECORDED_FAILURES: &[(&str, usize, &str, &str)] = &[
    (r#"{ "step": 1, "digest": "0x1" }"#, 1, "missing field `property`", ""),
    (r#"{ "property": "log_matching", "digest": "0x1" }"#, 1, "missing field `step`", ""),
    (r#"{ "property": "log_matching", "step": 1 }"#, 1, "missing field `digest`", ""),
    (
        r#"{ "property": "log_matcing", "step": 1, "digest": "0x1" }"#,
        15,
        "unknown property",
        "`log_matching`",
    ),
    (r#"{ "property": "progress", "step": 0, "digest": "0x1" }"#, 35, "expected 1 to 4294967295", ""),
    (r#"{ "property": "progress", "step": "1", "digest": "0x1" }"#, 35, "expected a whole number", ""),
    (r#"{ "property": "progress", "step": 1, "digest": "1" }"#, 48, "expected a digest such as", ""),
    (r#"{ "property": "progress", "step": 1, "digest": "0x" }"#, 48, "expected a digest such as", ""),
    (r#"{ "property": "progress", "step": 1, "digest": "0x+1" }"#, 48, "expected a digest such as", ""),
    (r#"{ "property": "progress", "step": 1, "digest": "0x00000000000000001" }"#, 48, "a digest such as", ""),
    (r#"{ "property": "progress", "step": 1, "digest": 1 }"#, 48, "expected a digest such as", ""),
    (
        r#"{ "property": "progress", "step": 1, "digets": "0x1", "digest": "0x1" }"#,
        38,
        "unknown field",
        "`digest`",
    ),
    (r#"{ "property": "progress", "step": 1, "digest": "0x1", "time": 5 }"#, 63, "a duration such as", ""),
    (
        r#"{ "property": "progress", "step": 1, "digest": "0x1", "version": "1" }"#,
        66,
        "expected a version",
        "",
    ),
    (
        r#"{ "property": "progress", "step": 1, "digest": "0x1", "system": "" }"#,
        65,
        "the name of a system",
        "",
    ),
    (r#"{ "property": "progress", "step": 1, "digest": "0x1", "facts": "a" }"#, 64, "expected a list", ""),
    (
        r#"{ "property": "progress", "step": 1, "digest": "0x1", "ladder": "AAA" }"#,
        65,
        "invalid `ladder`",
        "",
    ),
    (
        r#"{ "property": "progress", "step": 1, "digest": "0x1", "ladder": "AAAA" }"#,
        65,
        "invalid `ladder`",
        "",
    ),
    (
        r#"["progress", 1, "1s", "0x1", null, null, [], null, null]"#,
        1,
        "expected an object, found a list",
        "",
    ),
    (r#""progress""#, 1, "an object with `property`", ""),
];

#[test]
fn invalid_recorded_failure_is_rejected_with_position() {
    for (failure_json, column, message_fragment, help_fragment) in INVALID_RECORDED_FAILURES {
        let text = format!(
            "{{\"version\": 1, \"name\": \"a\", \"about\": \"b\", \"nodes\": 5, \"run_for\": \"8s\", \"found\":\n{failure_json}}}"
        );
        let errors: Vec<Diagnostic> = Scenario::parse("a.json", &text).expect_err(failure_json);
        let error = &errors[0];
        assert_eq!((error.line, error.column, errors.len()), (2, *column, 1), "{error}");
        assert!(error.message.contains(message_fragment), "{error}");
        assert!(error.help.as_deref().unwrap_or("").contains(help_fragment), "{error}");
    }
}
