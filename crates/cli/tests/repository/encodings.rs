//! Some public types cannot gain fields without breaking compatibility, so they encode extra data
//! in their existing fields. These tests check that only the designated modules decode that data.

use crate::sources::{matching_lines, rust_files};

/// Source fragments that appear only in code that depends on how a run's plan encodes extra data
/// (timeline metadata and in-order network links). Only the scenario crate may contain them.
const PLAN_ENCODING_SNIPPETS: [&str; 8] = [
    ".bare()",
    "::bare",
    "",
    "::unannotated",
    "Order::Annotated",
    "AdminRequest::Annotated",
    "RULED_OUT",
    "ORDERED_LINK",
];

/// The only module that may build or parse expectation keys. Such a key is the string in a run's
/// result that says which kind of scenario expectation was checked.
const EXPECTATION_KEY_MODULE: &str = "sim/src/verdict/kind.rs";

/// The expectation keys (strings that identify a kind of expectation) that are exported as public
/// constants.
const PUBLIC_EXPECTATION_KEYS: [&str; 4] = [
    "settles once faults have ended",
    "settles as far as Raft promises it",
    "the judge comes to an end",
    "probe omitted",
];

/// The prefixes of the expectation keys that are not exported as public constants.
const EXPECTATION_KEY_PREFIXES: [&str; 9] = [
    "every act of the timeline",
    "comes to an end",
    "violates",
    "leader within",
    "committed at least",
    "finally",
    "sometimes",
    "never",
    "before_recovery",
];

/// The string and map methods that the source check treats as a comparison with an expectation key.
const STRING_SEARCH_METHODS: [&str; 8] = [
    "starts_with",
    "strip_prefix",
    "ends_with",
    "strip_suffix",
    "split_once",
    "contains",
    "contains_key",
    "get",
];

/// If `line` defines a public constant whose value is one of `PUBLIC_EXPECTATION_KEYS`, returns the constant's
/// name.
fn expectation_key_constant(line: &str) -> Option<&str> {
    let (name, value) = line.strip_prefix("pub const ")?.split_once(": &str = ")?;
    PUBLIC_EXPECTATION_KEYS.contains(&value.trim_matches(['"', ';'])).then_some(name)
}

/// Returns true if a line of source code depends on the text of an expectation key: the line
/// inspects a field named "what", mentions one of `key_constant_names`, or compares a string with a key.
fn inspects_expectation_key(line: &str, key_constant_names: &[&str]) -> bool {
    if ["//", "pub use ", "pub const "].iter().any(|prefix| line.starts_with(prefix)) {
        return false;
    }
    let mut words = line.split(|c: char| !c.is_alphanumeric() && c != '_');
    let compares_with_key = |key: &&str| {
        line.contains(key)
            && (STRING_SEARCH_METHODS.iter().any(|method| line.contains(&format!(".{method}(\"{key}")))
                || ["==", "!="].iter().any(|operator| line.contains(&format!("{operator} \"{key}"))))
    };
    let inspects_what = || {
        STRING_SEARCH_METHODS.iter().any(|method| line.contains(&format!(".what.{method}(")))
            || [".what.as_str() {", ".what == \"", ".what != \""].iter().any(|snippet| line.contains(snippet))
    };
    // The cheap conditions rule out most lines.
    words.any(|word| key_constant_names.contains(&word))
        || line.contains(".what") && inspects_what()
        || line.contains('"')
            && PUBLIC_EXPECTATION_KEYS.iter().chain(&EXPECTATION_KEY_PREFIXES).any(compares_with_key)
}

#[test]
fn only_the_scenario_crate_depends_on_how_a_run_plan_is_encoded() {
    let depends_on_encoding =
        |line: &str| PLAN_ENCODING_SNIPPETS.iter().any(|snippet| line.contains(snippet));
    let (mut scenario_crate_lines, mut other_crate_lines) = (Vec::new(), Vec::new());
    for (path, text) in rust_files() {
        let matches =
            if path.starts_with("scenario/") { &mut scenario_crate_lines } else { &mut other_crate_lines };
        matches.extend(matching_lines(&path, &text, depends_on_encoding));
    }
    assert!(!scenario_crate_lines.is_empty(), "the encodings have other names now");
    assert!(
        other_crate_lines.is_empty(),
        "use `timeline_entries` or `keeps_order`:\n{}",
        other_crate_lines.join("\n")
    );
}

#[test]
fn only_one_module_parses_the_strings_that_identify_expectations() {
    let files = rust_files();
    assert!(
        files.iter().any(|(path, _)| path == EXPECTATION_KEY_MODULE),
        "{EXPECTATION_KEY_MODULE} has moved"
    );
    let key_constant_names =
        Vec::from_iter(files.iter().flat_map(|(_, text)| text.lines().filter_map(expectation_key_constant)));
    assert_eq!(key_constant_names.len(), PUBLIC_EXPECTATION_KEYS.len(), "{key_constant_names:?}");
    let mut offending_lines = Vec::new();
    for (path, text) in &files {
        // Skip tests, which may assert the exact text of a key, and the crates that the simulator depends
        // on, which never see expectation results.
        let is_production_code = path.split('/').nth(1) == Some("src") && !path.ends_with("/tests.rs");
        let is_simulator_dependency =
            ["raft/", "check/", "scenario/"].iter().any(|folder| path.starts_with(folder));
        if is_production_code && !is_simulator_dependency && path != EXPECTATION_KEY_MODULE {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            offending_lines.extend(matching_lines(path, code, |line| {
                inspects_expectation_key(line, &key_constant_names)
            }));
        }
    }
    assert!(offending_lines.is_empty(), "match on `ExpectationKind`:\n{}", offending_lines.join("\n"));
}

#[test]
fn source_lint_detects_string_comparisons_with_expectation_names() {
    for (line, should_match) in [
        ("summary.missed_by.get(SETTLES)", true),
        ("one.what.starts_with(prefix)", true),
        ("match one.what.as_str() {", true),
        (r#"key.starts_with("leader within ")"#, true),
        (r#"what == "probe omitted""#, true),
        ("pub use crate::verdict::SETTLES;", false),
        ("record.what == RecordKind::Crashed", false),
        (r#"format!("expected {}", one.what)"#, false),
    ] {
        assert_eq!(inspects_expectation_key(line, &["SETTLES"]), should_match, "{line}");
    }
}
