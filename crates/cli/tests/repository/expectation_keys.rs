//! Checks that no code decides anything by the text of an expectation's key.

use crate::sources::{matching_lines, rust_files};

/// The only module that may build or parse expectation keys. Such a key is the string in a run's
/// result that says which kind of scenario expectation was checked.
const EXPECTATION_KEY_MODULE: &str = "sim/src/verdict/key.rs";

/// How the keys begin.
const EXPECTATION_KEY_PREFIXES: [&str; 13] = [
    "settles once faults have ended",
    "settles as far as Raft promises it",
    "the judge comes to an end",
    "probe omitted",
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

/// Returns true if a line of source code depends on the text of an expectation key: the line
/// inspects a field named "what", or compares a string with a key.
fn inspects_expectation_key(line: &str) -> bool {
    if line.starts_with("//") {
        return false;
    }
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
    line.contains(".what") && inspects_what()
        || line.contains('"') && EXPECTATION_KEY_PREFIXES.iter().any(compares_with_key)
}

#[test]
fn only_one_module_parses_the_strings_that_identify_expectations() {
    let files = rust_files();
    assert!(
        files.iter().any(|(path, _)| path == EXPECTATION_KEY_MODULE),
        "{EXPECTATION_KEY_MODULE} has moved"
    );
    let mut offending_lines = Vec::new();
    for (path, text) in &files {
        // Skip tests, which may assert the exact text of a key, and the crates that the simulator depends
        // on, which never see expectation results.
        let is_production_code = path.split('/').nth(1) == Some("src") && !path.ends_with("/tests.rs");
        let is_simulator_dependency =
            ["raft/", "check/", "scenario/"].iter().any(|folder| path.starts_with(folder));
        if is_production_code && !is_simulator_dependency && path != EXPECTATION_KEY_MODULE {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            offending_lines.extend(matching_lines(path, code, inspects_expectation_key));
        }
    }
    assert!(offending_lines.is_empty(), "match on `ExpectationKind`:\n{}", offending_lines.join("\n"));
}

#[test]
fn source_lint_detects_string_comparisons_with_expectation_names() {
    for (line, should_match) in [
        ("one.what.starts_with(prefix)", true),
        ("match one.what.as_str() {", true),
        (r#"key.starts_with("leader within ")"#, true),
        (r#"what == "probe omitted""#, true),
        ("record.what == RecordKind::Crashed", false),
        (r#"format!("expected {}", one.what)"#, false),
    ] {
        assert_eq!(inspects_expectation_key(line), should_match, "{line}");
    }
}
