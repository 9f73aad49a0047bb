//! Converts JSON5 syntax to JSON with comments: unquoted keys, single-quoted strings, and numbers
//! such as `+1`, `.5` and `0xff`. Also converts text between backticks, which may span lines and has no escapes.
//!
//! A JSON5 parser would discard source positions. Here each replacement keeps its original byte
//! range, so errors point at what the user typed.

use std::ops::Range;

/// Finds the JSON5 syntax that is not valid JSON. Returns each such byte range with its JSON
/// replacement, in source order.
pub(crate) fn json5_replacements(text: &str) -> Vec<(Range<usize>, String)> {
    let mut edits = Vec::new();
    let mut offset = 0;
    while let Some(ch) = text[offset..].chars().next() {
        let rest = &text[offset..];
        let (length, replacement) = match ch {
            '/' => (comment_length(rest), None),
            '"' | '\'' => scan_string(rest, ch),
            '`' => scan_pasted_text(rest),
            'a'..='z' | 'A'..='Z' | '_' | '$' => scan_identifier(rest),
            '0'..='9' | '+' | '-' | '.' => scan_number(rest),
            _ => (ch.len_utf8(), None),
        };
        let end = offset + length;
        edits.extend(
            replacement
                .filter(|replacement| replacement != &text[offset..end])
                .map(|replacement| (offset..end, replacement)),
        );
        offset = end;
    }
    edits
}

/// The byte length of the comment at the start of `text`, or 1 if the leading `/` starts no comment.
fn comment_length(text: &str) -> usize {
    match text.as_bytes().get(1) {
        Some(b'/') => text.find('\n').unwrap_or(text.len()),
        Some(b'*') => text[2..].find("*/").map_or(text.len(), |end| end + 4),
        Some(_) | None => 1,
    }
}

/// Returns a string literal's length and its JSON form. An unterminated string is left unchanged.
fn scan_string(text: &str, quote: char) -> (usize, Option<String>) {
    let mut json = "\"".to_owned();
    let mut remaining_chars = text.char_indices().skip(1).peekable();
    while let Some((offset, ch)) = remaining_chars.next() {
        match ch {
            _ if ch == quote => return (offset + 1, Some(json + "\"")),
            '\n' => return (offset, None),
            '"' => json.push_str("\\\""),
            '\\' => match remaining_chars.next() {
                // A backslash before any line terminator continues the string on the next line.
                Some((_, '\n' | '\u{2028}' | '\u{2029}')) | None => {}
                Some((_, '\r')) => _ = remaining_chars.next_if(|(_, next)| *next == '\n'),
                Some((_, '\'')) => json.push('\''),
                Some((_, escaped_char)) => json.extend(['\\', escaped_char]),
            },
            _ => json.push(ch),
        }
    }
    (text.len(), None)
}

/// Returns the length of a text between backticks, and its JSON form. A lone backtick is left unchanged.
fn scan_pasted_text(text: &str) -> (usize, Option<String>) {
    match text[1..].split_once('`') {
        Some((pasted, _)) => (pasted.len() + 2, Some(serde_json::Value::from(pasted).to_string())),
        None => (1, None),
    }
}

/// Returns the length of the identifier at the start of `text`. If the identifier is an object key,
/// also returns the identifier in double quotes.
fn scan_identifier(text: &str) -> (usize, Option<String>) {
    let is_delimiter = |c: char| !(c.is_alphanumeric() || c == '_' || c == '$');
    let length = text.find(is_delimiter).unwrap_or(text.len());
    let (word, mut text_after) = text.split_at(length);
    loop {
        text_after = text_after.trim_start();
        match text_after.starts_with('/') {
            true => text_after = &text_after[comment_length(text_after)..],
            false => break,
        }
    }
    (length, text_after.starts_with(':').then(|| format!("\"{word}\"")))
}

/// Returns a number literal's length and its JSON form.
fn scan_number(text: &str) -> (usize, Option<String>) {
    let is_delimiter = |c: char| !(c.is_ascii_alphanumeric() || "+-.".contains(c));
    let length = text.find(is_delimiter).unwrap_or(text.len());
    let literal = text[..length].strip_prefix('+').unwrap_or(&text[..length]);
    let (sign, magnitude) = literal.strip_prefix('-').map_or(("", literal), |magnitude| ("-", magnitude));
    let hex_digits = magnitude.strip_prefix("0x").or(magnitude.strip_prefix("0X"));
    let json = match hex_digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()) {
        Some(number) => number.to_string(),
        None if magnitude.starts_with('.') => format!("0{magnitude}"),
        None if magnitude.ends_with('.') => format!("{magnitude}0"),
        None => magnitude.to_owned(),
    };
    (length, Some(format!("{sign}{json}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn to_json(text: &str) -> String {
        let mut json = text.to_owned();
        json5_replacements(text).into_iter().rev().for_each(|(range, text)| json.replace_range(range, &text));
        json
    }

    #[test]
    fn json5_syntax_is_converted_to_json() {
        let cases = [
            ("{ nodes: 3, $schema /* : */ : 'a' }", r#"{ "nodes": 3, "$schema" /* : */ : "a" }"#),
            (r#"['it\'s "so"', 'https://x.org', "it's"]"#, r#"["it's \"so\"", "https://x.org", "it's"]"#),
            ("[+1, .5, -.5, 5., 0xFF, -1.5e+3]", "[1, 0.5, -0.5, 5.0, 255, -1.5e+3]"),
            ("'one \\\n line'", "\"one  line\""),
            ("'a\\\r\nb\\\rc\\\u{2028}d\\\u{2029}e'", "\"abcde\""),
            ("{ a: true } // b: 'c'\n/* d: .5 */", "{ \"a\": true } // b: 'c'\n/* d: .5 */"),
        ];
        cases.iter().for_each(|(text, expected)| assert_eq!(to_json(text), *expected));
    }

    #[test]
    fn json5_conversion_leaves_plain_json_unchanged() {
        let text = r#"{"a\"b": [1, -0.5, 1e9, "x: 'y' \\", true, null], "c": "é"}"#;
        assert_eq!(to_json(text), text);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn json5_conversion_never_panics_on_arbitrary_text(text in r#"[\[\]{}"',:\\/*+.0xa1é\n ]{0,40}"#) {
            to_json(&text);
        }
    }
}
