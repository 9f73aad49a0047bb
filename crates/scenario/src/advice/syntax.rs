//! Recognises the common ways in which a text is not JSON.

use crate::syntax::problem::Problem;
use std::ops::Range;

/// The backticks of the first line that opens or closes a block of code in Markdown.
#[must_use]
pub fn find_markdown_fence(text: &str) -> Option<Range<usize>> {
    let begins_line = |start: &usize| {
        let indent = text[..*start].rsplit('\n').next().unwrap_or_default();
        indent.trim_start_matches('\u{feff}').trim().is_empty()
    };
    text.match_indices("```").map(|(start, _)| start).find(begins_line).map(|start| start..start + 3)
}

/// A better error than the JSON parser's, which stopped at `offset`.
pub(crate) fn for_syntax(text: &str, offset: usize) -> Option<Problem> {
    let problem = |range, message: &str, help: String| {
        Some(Problem { help: Some(help), ..Problem::new(range, message) })
    };
    if let Some(fence) = find_markdown_fence(text) {
        return problem(
            fence,
            "this is a Markdown code fence",
            "remove its lines, and any text around the JSON".to_owned(),
        );
    }
    let first_line = text
        .lines()
        .map(|line| line.trim_start_matches('\u{feff}').trim())
        .find(|line| !line.is_empty() && !line.starts_with('#'))?;
    let starts_with_key = |separator| {
        first_line
            .split_once(separator)
            .is_some_and(|(key, _)| key.trim().chars().all(|c| c.is_alphanumeric() || c == '_'))
    };
    if first_line == "---" || starts_with_key(':') || starts_with_key('=') {
        let language = if starts_with_key('=') { "TOML" } else { "YAML" };
        let help = r#"write { "version": 1, "name": "small", "nodes": 3, "run_for": "5s" }"#;
        return problem(
            0..1,
            &format!("this looks like {language}, but a scenario is JSON"),
            help.to_owned(),
        );
    }
    let (before, after) = text.split_at_checked(offset)?;
    if let Some(quote) = after.chars().next().filter(|c| "“”„‘’".contains(*c)) {
        return problem(
            offset..offset + quote.len_utf8(),
            &format!("{quote} is a curly quote"),
            r#"use straight quotes: ""#.to_owned(),
        );
    }
    let is_in_word = |c: char| c.is_alphanumeric() || "_-.%/".contains(c);
    let (before, after) = (before.trim_end_matches(is_in_word), after.trim_start_matches(is_in_word));
    let range = before.len()..text.len() - after.len();
    let word = &text[range.clone()];
    let is_value =
        before.trim_end().ends_with([':', '[', ',']) && after.trim_start().starts_with([',', ']', '}']);
    let is_no_text =
        ["true", "false", "NaN", "Infinity", "-Infinity"].iter().any(|literal| literal.starts_with(word))
            || word == "null";
    if !is_value || is_no_text || !word.contains(|c: char| c.is_alphabetic() || c == '%') {
        return None;
    }
    if ["True", "False"].contains(&word) {
        return problem(range, "JSON has this word in lower case", format!("write {}", word.to_lowercase()));
    }
    problem(range, "this value needs quotes", format!(r#"write "{word}""#))
}
