//! Errors and warnings that point at byte ranges, and the rewording of serde's error messages.

use crate::syntax::diagnostic::Severity;
use std::ops::Range;

/// The maximum number of errors that are reported for one scenario file.
pub(crate) const MAX_PROBLEMS: usize = 50;

/// An error or warning about a byte range of the text.
#[derive(Debug)]
pub(crate) struct Problem {
    pub(crate) range: Range<usize>,
    /// What is wrong, and what was expected.
    pub(crate) message: String,
    /// A suggested correction.
    pub(crate) help: Option<String>,
    pub(crate) severity: Severity,
}

impl Problem {
    /// Creates an error for a byte range.
    pub(crate) fn new(range: Range<usize>, message: impl Into<String>) -> Self {
        Self { range, message: message.into(), help: None, severity: Severity::Error }
    }
}

/// The byte offset at which the JSON parser stopped.
pub(crate) fn error_offset(text: &str, error: &serde_json::Error) -> usize {
    let line_start =
        text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum::<usize>();
    line_start + error.column().saturating_sub(1)
}

/// Strips the position from a serde message and replaces Rust terms with JSON terms.
pub(crate) fn simplify_serde_message(message: &str) -> String {
    let position_start = message.rfind(" at line ").unwrap_or(message.len());
    let message = &message[..position_start];
    if let Some((_, expected_text)) =
        message.split_once(", expected").filter(|_| message.starts_with("invalid length"))
    {
        return match expected_text.contains("tuple") {
            true => EXPECTED_PAIR_MESSAGE.to_owned(),
            false => format!("invalid type: list, expected{expected_text}"),
        };
    }
    if is_integer_overflow_error(message) {
        return format!("expected a whole number up to {}", u64::MAX);
    }
    let rewrites = [
        ("unknown variant", "unknown name"),
        ("invalid type: sequence", "invalid type: list"),
        ("invalid type: map", "invalid type: object"),
        ("invalid value: map", "invalid value: object"),
        ("map with a single key", "object with a single field"),
        ("expected a sequence", "expected a list"),
        ("expected u64", "expected a whole number"),
        ("expected a tuple of size 2", EXPECTED_PAIR_MESSAGE),
    ];
    rewrites.iter().fold(message.to_owned(), |message, (serde_text, replacement)| {
        message.replacen(serde_text, replacement, 1)
    })
}

/// The error message for a `[min, max]` pair that does not have exactly two values.
pub(crate) const EXPECTED_PAIR_MESSAGE: &str = "expected two values: [min, max]";

/// Returns true if the message is about an integer overflow, which serde reports as a float.
fn is_integer_overflow_error(message: &str) -> bool {
    let number_and_rest =
        message.strip_prefix("invalid type: floating point `").and_then(|rest| rest.split_once('`'));
    let exceeds_u64 = |number: &str| number.parse().is_ok_and(|number: f64| number >= u64::MAX as f64);
    number_and_rest
        .is_some_and(|(number, expected_text)| exceeds_u64(number) && expected_text.ends_with("u64"))
}
