//! The encodings inside frozen types are known only to the code that decodes them.

use crate::sources::{matching_lines, rust_files};

/// The code that reveals how a plan stores annotations and ordered links.
const PLAN_ENCODINGS: [&str; 7] = [
    ".bare()",
    "::bare",
    ".unannotated()",
    "::unannotated",
    "Order::Annotated",
    "AdminRequest::Annotated",
    "RULED_OUT",
];

/// The module that reads and writes the keys of expectations.
const KEY_DECODER: &str = "sim/src/verdict/kind.rs";

/// The keys that public constants hold.
const PUBLIC_KEYS: [&str; 4] = [
    "settles once faults have ended",
    "settles as far as Raft promises it",
    "the judge comes to an end",
    "probe omitted",
];

/// How the other keys begin.
const KEY_PREFIXES: [&str; 9] = [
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

/// The methods that look for a text in a string or a map.
const SEARCHES: [&str; 8] = [
    "starts_with",
    "strip_prefix",
    "ends_with",
    "strip_suffix",
    "split_once",
    "contains",
    "contains_key",
    "get",
];

/// The name of the constant, if this line defines one that holds a public key.
fn key_constant(line: &str) -> Option<&str> {
    let (name, value) = line.strip_prefix("pub const ")?.split_once(": &str = ")?;
    PUBLIC_KEYS.contains(&value.trim_matches(['"', ';'])).then_some(name)
}

/// Returns true if a line of code searches the field `what`, or uses a key by its constant or by its text.
fn interprets_key(line: &str, constants: &[&str]) -> bool {
    if ["//", "pub use ", "pub const "].iter().any(|start| line.starts_with(start)) {
        return false;
    }
    let mut words = line.split(|c: char| !c.is_alphanumeric() && c != '_');
    let compares_with = |key: &&str| {
        SEARCHES.iter().any(|search| line.contains(&format!(".{search}(\"{key}")))
            || ["==", "!="].iter().any(|operator| line.contains(&format!("{operator} \"{key}")))
    };
    words.any(|word| constants.contains(&word))
        || SEARCHES.iter().any(|search| line.contains(&format!(".what.{search}(")))
        || [".what.as_str() {", ".what == \"", ".what != \""].iter().any(|access| line.contains(access))
        || PUBLIC_KEYS.iter().chain(&KEY_PREFIXES).any(compares_with)
}

#[test]
fn plan_encodings_occur_only_in_the_scenario_crate() {
    let is_encoding = |line: &str| PLAN_ENCODINGS.iter().any(|encoding| line.contains(encoding));
    let (mut inside, mut outside) = (Vec::new(), Vec::new());
    for (path, text) in rust_files() {
        let found = if path.starts_with("scenario/") { &mut inside } else { &mut outside };
        found.extend(matching_lines(&path, &text, is_encoding));
    }
    assert!(!inside.is_empty(), "the encodings have other names now");
    assert!(outside.is_empty(), "use `timeline_entries` or `keeps_order`:\n{}", outside.join("\n"));
}

#[test]
fn only_the_decoder_interprets_the_key_of_an_expectation() {
    let files = rust_files();
    assert!(files.iter().any(|(path, _)| path == KEY_DECODER), "{KEY_DECODER} has moved");
    let constants = Vec::from_iter(files.iter().flat_map(|(_, text)| text.lines().filter_map(key_constant)));
    assert_eq!(constants.len(), PUBLIC_KEYS.len(), "{constants:?}");
    let mut found = Vec::new();
    for (path, text) in &files {
        // Tests may pin the stored text. The crates below the simulator have no verdicts.
        let is_product = path.split('/').nth(1) == Some("src") && !path.ends_with("/tests.rs");
        let is_below = ["raft/", "check/", "scenario/"].iter().any(|folder| path.starts_with(folder));
        if is_product && !is_below && path != KEY_DECODER {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            found.extend(matching_lines(path, code, |line| interprets_key(line, &constants)));
        }
    }
    assert!(found.is_empty(), "match on `ExpectationKind`:\n{}", found.join("\n"));
}

#[test]
fn comparisons_with_a_key_are_recognised() {
    for (line, interprets) in [
        ("summary.missed_by.get(SETTLES)", true),
        ("one.what.starts_with(prefix)", true),
        ("match one.what.as_str() {", true),
        (r#"key.starts_with("leader within ")"#, true),
        (r#"what == "probe omitted""#, true),
        ("pub use crate::verdict::SETTLES;", false),
        ("record.what == RecordKind::Crashed", false),
        (r#"format!("expected {}", one.what)"#, false),
    ] {
        assert_eq!(interprets_key(line, &["SETTLES"]), interprets, "{line}");
    }
}
