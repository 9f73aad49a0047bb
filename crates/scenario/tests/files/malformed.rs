//! Malformed and hostile files: parsing ends promptly, reports a position and never panics.

use crate::resolve_check::check_derandomized_text;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_scenario::scenario::{Diagnostic, Scenario};

/// A scenario with a scripted timeline. It uses the parts of the file format that
/// `campaign/default.json` does not, and produces one warning.
const SCRIPTED_SCENARIO: &str = r#"{
  "version": 1, "name": "story", "about": "A story.", "nodes": 5, "seed": 7, "seeds": "fixed", "run_for": "8s",
  "election_timeout": ["150ms", { "between": ["200ms", "300ms"] }], "heartbeat": { "one_of": ["50ms", "75ms"] },
  "network": { "latency": "80ms", "links": [{ "from": "n1", "to": ["n2", "n3"], "loss": 0.5 }] },
  "start": [{ "node": "n1", "term": 5, "log": [1, 1, 4, 5] }, { "node": ["n2", "n3"], "term": 4, "log": [1, 1, 4] }],
  "timeline": [
    { "at": "10ms", "do": { "timeout": { "node": "n1" } }, "note": "n1 stands for election." },
    { "at": "20ms", "do": { "hold": { "kind": "append_entries", "from": "n1", "to": "n2", "term": 6, "nth": 2 } }, "for": "1s" },
    { "when": "leader elected", "after": "100ms", "do": { "request": { "node": "leader", "count": 3 } } },
    { "when": "n1.commit >= 5", "do": "release" },
    { "at": "2s", "do": { "drop": { "kind": "request_vote_reply", "nth": { "between": [1, 3] } } } },
    { "at": "3s", "note": "Half of the story is told." },
    { "at": "3s", "do": { "clog": { "node": "leader", "one_way": "in" } }, "standing": true },
    { "at": "3s", "do": { "swizzle": { "node": "all" } }, "for": { "between": ["1s", "2s"] } },
    { "at": "3s", "do": { "flap": { "node": "n4", "every": "100ms" } }, "for": "1s" },
    { "at": "4s", "do": { "fail_disk": { "node": "n4" } }, "for": "1s" },
    { "at": "5s", "do": { "wipe": { "node": "n5" } } },
    { "at": "5s", "do": { "drift": { "node": "n5", "rate": { "between": [0.5, 2] } } } },
  ],
  "clients": [
    { "count": 2, "every": "40ms", "keys": 9, "reads": 0.5 },
    { "count": 1, "think": { "exponential": { "mean": "9ms" } }, "skew": { "one_of": [0, 1] }, "timeout": "1s" },
  ],
  "clock": { "drift": 0.1, "offset": { "between": ["0s", "9s"] } },
  "beyond_raft": true, "found": { "property": "log_matching", "step": 9, "digest": "0x1", "facts": ["a", "b"] },
  "measure": ["election_time", "throughput"],
  "expect": [{ "measured": { "what": "election_time", "percent": 99, "at_most": "1s" } }, { "violates": "election_safety" }, { "leader_within": "1s" }, { "committed_at_least": 3 }],
}
"#;

fn parse_errors(text: &str) -> Vec<Diagnostic> {
    Scenario::parse("wrong.json", text).expect_err("the file is wrong")
}

#[test]
fn truncated_file_reports_error_at_its_end() {
    let full_length = SCRIPTED_SCENARIO.trim_end().len();
    for (truncated_length, _) in SCRIPTED_SCENARIO
        .char_indices()
        .filter(|&(truncated_length, _)| 0 < truncated_length && truncated_length < full_length)
    {
        let text = SCRIPTED_SCENARIO[..truncated_length].trim_end();
        let diagnostics = parse_errors(&SCRIPTED_SCENARIO[..truncated_length]);
        let last_line_length = text.rsplit('\n').next().unwrap_or("").chars().count();
        let (diagnostic, line) = (&diagnostics[0], text.matches('\n').count() + 1);
        let is_truncated_number =
            diagnostic.message == "invalid number" && diagnostic.column == last_line_length;
        let is_eof = diagnostic.message.starts_with("EOF") && diagnostic.column == last_line_length + 1;
        assert!(
            diagnostics.len() == 1 && diagnostic.line == line && (is_eof || is_truncated_number),
            "{diagnostic}"
        );
    }
}

#[test]
fn non_scenario_input_is_rejected_with_position() {
    let deeply_nested = format!("{{\"a\": {}1{}}}", "[".repeat(40), "]".repeat(40));
    let unclosed_brackets = "[".repeat(500_000);
    let oversized_text = " ".repeat((1 << 20) + 1);
    let table = [
        ("", 1, 1, "empty"),
        ("\n\n", 1, 1, "empty"),
        ("/* a\n b */", 1, 1, "empty"),
        ("null", 1, 1, "expected a scenario object"),
        ("\"x\"", 1, 1, "expected a scenario object"),
        ("{}", 1, 1, "missing field `version`"),
        ("\u{feff}", 1, 1, "empty"),
        ("\0", 1, 1, "expected value"),
        ("version: 1", 1, 1, "YAML"),
        ("<xml>", 1, 1, "expected value"),
        ("  // nothing\n", 1, 1, "empty"),
        ("[]", 1, 1, "expected a scenario object"),
        ("7", 1, 1, "expected a scenario object"),
        ("{", 1, 2, "EOF"),
        ("{ \"version\": 1, /* open", 1, 16, "EOF"),
        ("{} {}", 1, 4, "trailing characters"),
        (deeply_nested.as_str(), 1, 38, "too deeply (max 32 levels)"),
        (unclosed_brackets.as_str(), 1, 500_001, "EOF"),
        (oversized_text.as_str(), 1, 1, "bytes (max 1048576)"),
    ];
    for (text, line, column, message_fragment) in table {
        let first_diagnostic = &parse_errors(text)[0];
        let text_prefix = &text[..text.len().min(40)];
        assert_eq!(
            (first_diagnostic.line, first_diagnostic.column),
            (line, column),
            "{text_prefix}\n{first_diagnostic}"
        );
        assert!(first_diagnostic.message.contains(message_fragment), "{text_prefix}\n{first_diagnostic}");
    }
}

#[test]
#[ignore = "slow"]
fn huge_invalid_file_reports_a_limited_number_of_errors() {
    let text_with_duplicate_keys = format!("{{{}}}", "\"a\":1,".repeat(150_000));
    let text_with_malformed_entries = format!("{{\"timeline\": [{}]}}", "{\"at\":1},".repeat(100_000));
    let late_actions_json = "{ \"at\": \"99s\", \"do\": \"heal\" },".repeat(25_000);
    let text_with_late_actions =
        SCRIPTED_SCENARIO.replace("{ \"at\": \"3s\"", &format!("{late_actions_json}{{ \"at\": \"3s\""));
    for text in [text_with_duplicate_keys, text_with_malformed_entries, text_with_late_actions] {
        let diagnostics = parse_errors(&text);
        assert!((1..=60).contains(&diagnostics.len()), "{}", diagnostics.len());
        assert!(diagnostics.iter().all(|diagnostic| diagnostic.to_string().len() < 2_000));
    }
}

const JSON_FRAGMENTS: [&str; 28] = [
    "{",
    "}",
    "[",
    "]",
    ",",
    ":",
    "\"",
    "\\",
    "0",
    "-1",
    "1e999",
    "63",
    "18446744073709551615",
    "\"1s\"",
    "\"86400s\"",
    "null",
    "true",
    "\"heal\"",
    "\"n1\"",
    "\"n63\"",
    "\"between\"",
    "\"one_of\"",
    "{\"between\": [1, 3]}",
    "{\"between\": [\"0s\", \"9s\"]}",
    "//",
    "/*",
    "é",
    "\n",
];

fn any_json_fragment() -> impl Strategy<Value = &'static str> {
    prop::sample::select(JSON_FRAGMENTS.to_vec())
}

/// Picks either the default campaign scenario or the scripted scenario. Together they cover the whole
/// file format.
fn any_scenario_text() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec![include_str!("../../../../scenarios/campaign/default.json"), SCRIPTED_SCENARIO])
}

/// A scenario text with a few random byte ranges overwritten.
fn any_text_with_mutated_bytes() -> impl Strategy<Value = String> {
    let edits_strategy =
        prop::collection::vec((any::<prop::sample::Index>(), 0..12_usize, any_json_fragment()), 1..4);
    (any_scenario_text(), edits_strategy).prop_map(move |(text, replacements)| {
        let mut text = text.to_owned();
        for (offset, length, fragment) in replacements {
            let offset = (0..=offset.index(text.len() + 1))
                .rev()
                .find(|&offset| text.is_char_boundary(offset))
                .unwrap_or(0);
            text.replace_range(offset..end_at_char_boundary(&text, offset, length), fragment);
        }
        text
    })
}

/// A scenario text with whole values replaced, so that more cases get past the syntax check.
fn any_text_with_replaced_values() -> impl Strategy<Value = String> {
    let edits_strategy = prop::collection::vec((any::<prop::sample::Index>(), any_json_fragment()), 1..3);
    (any_scenario_text(), edits_strategy).prop_map(move |(text, replacements)| {
        let value_spans: Vec<(usize, usize)> = text
            .match_indices(": ")
            .map(|(offset, _)| (offset + 2, value_length(&text[offset + 2..])))
            .collect();
        let mut replacements: Vec<((usize, usize), &str)> = replacements
            .into_iter()
            .map(|(offset, fragment)| (*offset.get(&value_spans), fragment))
            .collect();
        replacements.sort_by_key(|((offset, _), _)| std::cmp::Reverse(*offset));
        replacements.dedup_by_key(|((offset, _), _)| *offset);
        let mut text = text.to_owned();
        for ((offset, length), fragment) in replacements {
            text.replace_range(offset..end_at_char_boundary(&text, offset, length), fragment);
        }
        text
    })
}

/// The last character boundary that is at most `length` bytes after `offset`.
fn end_at_char_boundary(text: &str, offset: usize, length: usize) -> usize {
    let is_boundary = |&end: &usize| text.is_char_boundary(end);
    (offset..=(offset + length).min(text.len())).rev().find(is_boundary).unwrap_or(offset)
}

fn value_length(text: &str) -> usize {
    text.find([',', '}', ']', '\n']).unwrap_or(text.len())
}

fn check_positions_in_bounds(text: &str, diagnostics: &[Diagnostic]) -> Result<(), TestCaseError> {
    let lines: Vec<&str> = text.split('\n').collect();
    for diagnostic in diagnostics {
        prop_assert!((1..=lines.len()).contains(&diagnostic.line) && diagnostic.width >= 1, "{}", diagnostic);
        prop_assert!(
            (1..=lines[diagnostic.line - 1].chars().count() + 1).contains(&diagnostic.column),
            "{}",
            diagnostic
        );
    }
    Ok(())
}

fn check_parse_result(text: &str) -> Result<(), TestCaseError> {
    match Scenario::parse("mutated.json", text) {
        Ok(scenario) => {
            check_positions_in_bounds(text, scenario.warnings())?;
            for seed in 0..8 {
                let plan = scenario.plan(seed);
                prop_assert!((1..=63).contains(&plan.nodes));
                check_derandomized_text(&scenario, seed).map_err(TestCaseError::fail)?;
            }
        }
        Err(diagnostics) => {
            prop_assert!(!diagnostics.is_empty());
            check_positions_in_bounds(text, &diagnostics)?;
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn parser_never_panics_on_file_with_mutated_bytes(text in any_text_with_mutated_bytes()) {
        check_parse_result(&text)?;
    }

    #[test]
    fn parser_never_panics_on_file_with_replaced_values(text in any_text_with_replaced_values()) {
        check_parse_result(&text)?;
    }

    #[test]
    fn parser_never_panics_on_arbitrary_text(text in "\\PC{0,60}") {
        check_parse_result(&text)?;
    }
}
