//! Errors and warnings that point at byte ranges.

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

/// The message of the JSON parser, without its position.
pub(crate) fn syntax_message(error: &serde_json::Error) -> String {
    error.to_string().replace(&format!(" at line {} column {}", error.line(), error.column()), "")
}
