//! Checks that identifiers that have been renamed do not reappear in the code. The old names may
//! appear only as the backward-compatible aliases in each crate's `compat.rs`.

use crate::sources::{matching_lines, rust_files};

const OLD_NAMES: &str = include_str!("old_names.txt");
const COMPAT_ONLY_NAMES: &str = include_str!("frozen_names.txt");

/// The keywords after which a word declares an item or a variable.
const DECLARATION_KEYWORDS: [&str; 11] =
    ["as", "const", "enum", "fn", "let", "mod", "mut", "static", "struct", "trait", "type"];

fn parse_name_list(list: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split_whitespace().collect())
}

/// The length of the string or character literal at the start of `text`, if there is one.
fn literal_len(text: &str) -> Option<usize> {
    if let Some(raw_string_rest) =
        text.strip_prefix('r').filter(|rest| rest.trim_start_matches('#').starts_with('"'))
    {
        let hash_count = raw_string_rest.find('"')?;
        let terminator = format!("\"{}", &raw_string_rest[..hash_count]);
        return Some(
            2 + hash_count + raw_string_rest[hash_count + 1..].find(&terminator)? + terminator.len(),
        );
    }
    if let Some(quote_char_literal) =
        ["'\"'", r#"'\"'"#].iter().find(|quote_char_literal| text.starts_with(*quote_char_literal))
    {
        return Some(quote_char_literal.len());
    }
    let mut is_escaped = false;
    let closing_quote = text.strip_prefix('"')?.find(|c| {
        let is_end = c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    })?;
    Some(closing_quote + 2)
}

/// Returns `source` without string literals, and with each comment reduced to its backtick-quoted
/// code. Line numbers are preserved.
fn strip_literals_and_prose(mut source: &str) -> String {
    let mut code = String::new();
    while let Some(next_char) = source.chars().next() {
        let len = if source.starts_with("//") {
            let comment = source.lines().next().unwrap();
            code.extend(comment.split('`').skip(1).step_by(2).flat_map(|code_span| [code_span, " "]));
            comment.len()
        } else if let Some(len) = literal_len(source) {
            code.extend(source[..len].matches('\n'));
            len
        } else {
            code.push(next_char);
            next_char.len_utf8()
        };
        source = &source[len..];
    }
    code
}

/// Returns the lines of `source` that use a name in `OLD_NAMES`, or that declare a new item or
/// variable with a name in `COMPAT_ONLY_NAMES`.
fn uses_of_old_names(path: &str, source: &str) -> Vec<String> {
    let mut forbidden_phrases: Vec<Vec<&str>> = parse_name_list(OLD_NAMES).collect();
    forbidden_phrases.extend(
        parse_name_list(COMPAT_ONLY_NAMES)
            .filter(|list_row| source.contains(list_row[0]))
            .flat_map(|list_row| DECLARATION_KEYWORDS.map(|keyword| vec![keyword, list_row[0]])),
    );
    // For speed, keep only the forbidden phrases that occur somewhere in this file.
    forbidden_phrases.retain(|phrase| source.contains(&phrase.join(" ")));
    if forbidden_phrases.is_empty() {
        return Vec::new();
    }
    matching_lines(path, &strip_literals_and_prose(source), |line| {
        let words: Vec<&str> = line.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
        forbidden_phrases.iter().any(|phrase| words.windows(phrase.len()).any(|window| window == phrase))
    })
}

#[test]
fn old_names_occur_only_in_compat_modules_and_compatibility_tests() {
    let mut files = rust_files();
    files.retain(|(path, _)| !path.ends_with("/src/compat.rs") && !path.contains("/released_names/"));
    let offending_lines =
        Vec::from_iter(files.iter().flat_map(|(path, source)| uses_of_old_names(path, source)));
    assert!(
        offending_lines.is_empty(),
        "use the names that compat.rs maps these to:\n{}",
        offending_lines.join("\n")
    );
}

#[test]
fn old_names_are_recognised_in_code_but_not_in_prose_or_strings() {
    for (source, should_match) in [
        ("use whitewater_sim::run::Pulse;", true),
        ("/// Returns a [`Pulse`].", true),
        ("let quote = '\"'; Pulse::default()", true),
        ("pub mod twice;", true),
        ("let luck = state.luck;", true),
        ("enum Act {}", true),
        ("let seed = state.luck;", false),
        ("// What a run does twice.", false),
        (r##"rename("How", "a \" Page", r#"{"a": "Page"}"#)"##, false),
    ] {
        assert_eq!(!uses_of_old_names("a.rs", source).is_empty(), should_match, "{source}");
    }
}

#[test]
fn no_crate_root_exports_an_item_under_another_name() {
    let crate_roots = rust_files().into_iter().filter(|(path, _)| path.ends_with("/src/lib.rs"));
    let mut offending_lines = Vec::new();
    for (path, source) in crate_roots {
        let code = strip_literals_and_prose(&source);
        let exports = code.split("pub use ").skip(1).filter_map(|rest| rest.split(';').next());
        offending_lines.extend(
            exports.filter(|export| export.contains(" as ")).map(|export| format!("{path}: {export}")),
        );
    }
    // The top-level `whitewater` crate may re-export the other crates under shorter names.
    offending_lines.retain(|export| !export.starts_with("whitewater/src/lib.rs: whitewater_"));
    assert!(
        offending_lines.is_empty(),
        "name the file after the module, or move the alias to compat.rs: {offending_lines:?}"
    );
}
