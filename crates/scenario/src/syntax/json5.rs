//! Translates what JSON5 allows beyond JSON with comments: names without quotes, strings in single quotes, and numbers
//! such as `+1`, `.5` and `0xff`.
//!
//! A JSON5 reader would return values without their places. Here every replacement knows the bytes that it came from,
//! so a mistake is shown where it was typed.

use std::ops::Range;

/// The parts of the text that are not JSON, each with its JSON, in the order of the text.
pub(crate) fn replacements(text: &str) -> Vec<(Range<usize>, String)> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(next) = text[at..].chars().next() {
        let rest = &text[at..];
        let (length, json) = match next {
            '/' => (comment(rest), None),
            '"' | '\'' => string(rest, next),
            'a'..='z' | 'A'..='Z' | '_' | '$' => name(rest),
            '0'..='9' | '+' | '-' | '.' => number(rest),
            _ => (next.len_utf8(), None),
        };
        let end = at + length;
        found.extend(json.filter(|json| json != &text[at..end]).map(|json| (at..end, json)));
        at = end;
    }
    found
}

/// The length of the comment that begins here, or 1 if the slash does not begin a comment.
fn comment(text: &str) -> usize {
    match text.as_bytes().get(1) {
        Some(b'/') => text.find('\n').unwrap_or(text.len()),
        Some(b'*') => text[2..].find("*/").map_or(text.len(), |end| end + 4),
        Some(_) | None => 1,
    }
}

/// The length of a string, and the string as JSON. A string that does not end on its line is left as it is.
fn string(text: &str, quote: char) -> (usize, Option<String>) {
    let mut json = "\"".to_owned();
    let mut rest = text.char_indices().skip(1);
    while let Some((at, next)) = rest.next() {
        match next {
            _ if next == quote => return (at + 1, Some(json + "\"")),
            '\n' => return (at, None),
            '"' => json.push_str("\\\""),
            '\\' => match rest.next() {
                Some((_, '\n')) | None => {}
                Some((_, '\'')) => json.push('\''),
                Some((_, escaped)) => json.extend(['\\', escaped]),
            },
            _ => json.push(next),
        }
    }
    (text.len(), None)
}

/// The length of a word, and the word in quotes if it is the name of a field.
fn name(text: &str) -> (usize, Option<String>) {
    let ends = |c: char| !(c.is_alphanumeric() || c == '_' || c == '$');
    let length = text.find(ends).unwrap_or(text.len());
    let (word, mut after) = text.split_at(length);
    loop {
        after = after.trim_start();
        match after.starts_with('/') {
            true => after = &after[comment(after)..],
            false => break,
        }
    }
    (length, after.starts_with(':').then(|| format!("\"{word}\"")))
}

/// The length of a number, and the number as JSON.
fn number(text: &str) -> (usize, Option<String>) {
    let ends = |c: char| !(c.is_ascii_alphanumeric() || "+-.".contains(c));
    let length = text.find(ends).unwrap_or(text.len());
    let typed = text[..length].strip_prefix('+').unwrap_or(&text[..length]);
    let (sign, size) = typed.strip_prefix('-').map_or(("", typed), |size| ("-", size));
    let hexadecimal = size.strip_prefix("0x").or(size.strip_prefix("0X"));
    let json = match hexadecimal.and_then(|digits| u64::from_str_radix(digits, 16).ok()) {
        Some(number) => number.to_string(),
        None if size.starts_with('.') => format!("0{size}"),
        None if size.ends_with('.') => format!("{size}0"),
        None => size.to_owned(),
    };
    (length, Some(format!("{sign}{json}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn json(text: &str) -> String {
        let mut json = text.to_owned();
        replacements(text).into_iter().rev().for_each(|(range, text)| json.replace_range(range, &text));
        json
    }

    #[test]
    fn what_only_json5_allows_becomes_json() {
        let table = [
            ("{ nodes: 3, $schema /* : */ : 'a' }", r#"{ "nodes": 3, "$schema" /* : */ : "a" }"#),
            (r#"['it\'s "so"', 'https://x.org', "it's"]"#, r#"["it's \"so\"", "https://x.org", "it's"]"#),
            ("[+1, .5, -.5, 5., 0xFF, -1.5e+3]", "[1, 0.5, -0.5, 5.0, 255, -1.5e+3]"),
            ("'one \\\n line'", "\"one  line\""),
            ("{ a: true } // b: 'c'\n/* d: .5 */", "{ \"a\": true } // b: 'c'\n/* d: .5 */"),
        ];
        table.iter().for_each(|(text, expected)| assert_eq!(json(text), *expected));
    }

    #[test]
    fn json_stays_as_it_is() {
        let text = r#"{"a\"b": [1, -0.5, 1e9, "x: 'y' \\", true, null], "c": "é"}"#;
        assert_eq!(json(text), text);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_text_makes_it_panic(text in r#"[\[\]{}"',:\\/*+.0xa1é\n ]{0,40}"#) {
            json(&text);
        }
    }
}
