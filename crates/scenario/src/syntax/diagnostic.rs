//! Compiler-style diagnostics that point at a position in a file.

use std::fmt;
use std::ops::Range;
use unicode_width::UnicodeWidthStr;

/// The maximum length of a source line excerpt, in characters.
const MAX_LINE_LENGTH: usize = 120;

/// The maximum length of a message, in characters.
const MAX_MESSAGE_LENGTH: usize = 700;

/// How serious a diagnostic is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The file is invalid.
    Error,
    /// The file is valid, but probably does not do what was intended.
    Warning,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Error => "error",
            Self::Warning => "warning",
        })
    }
}

/// An error or warning with its source position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// Whether this is an error or a warning.
    pub severity: Severity,
    /// The name of the file, or `--set` for a setting from the command line.
    pub file: String,
    /// The line, counted from 1.
    pub line: usize,
    /// The column in the line, in characters, counted from 1.
    pub column: usize,
    /// The number of characters to underline, at least 1.
    pub width: usize,
    /// What is wrong, and what was expected.
    pub message: String,
    /// The source line, or an excerpt around the error if the line is long.
    pub source_line: String,
    /// The 0-based character offset of the error in `source_line`.
    pub indent: usize,
    /// A suggested correction or remedy.
    pub help: Option<String>,
}

/// A file's name and contents, for creating diagnostics.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Source<'a> {
    pub(crate) file_name: &'a str,
    /// The file's unmodified contents.
    pub(crate) text: &'a str,
}

impl Source<'_> {
    /// Creates a diagnostic for a byte range. Only the first line of the range is underlined.
    pub(crate) fn diagnostic(self, range: Range<usize>, message: &str, help: Option<String>) -> Diagnostic {
        let start = self.text.floor_char_boundary(range.start);
        let line_start = self.text[..start].rfind('\n').map_or(0, |newline_offset| newline_offset + 1);
        let line_end = self.text[start..].find(['\n', '\r']).map_or(self.text.len(), |length| start + length);
        let end = self.text.floor_char_boundary(range.end).clamp(start, line_end);
        let chars_before = self.text[line_start..start].chars().count();
        let width = self.text[start..end].chars().count().max(1);
        let skipped_chars = if chars_before + width > MAX_LINE_LENGTH {
            chars_before.saturating_sub(MAX_LINE_LENGTH / 3)
        } else {
            0
        };
        let excerpt = self.text[line_start..line_end].chars().skip(skipped_chars).take(MAX_LINE_LENGTH);
        Diagnostic {
            severity: Severity::Error,
            file: self.file_name.to_owned(),
            line: self.text[..start].matches('\n').count() + 1,
            column: chars_before + 1,
            width,
            message: sanitize_message(message),
            source_line: excerpt.map(to_printable).collect(),
            indent: chars_before - skipped_chars,
            help: help.as_deref().map(sanitize_message),
        }
    }
}

impl Diagnostic {
    /// Creates an error diagnostic for the byte range `range` of `text`, the contents of the file named
    /// `file_name`.
    #[must_use]
    pub fn at(file_name: &str, text: &str, range: Range<usize>, message: &str, help: Option<String>) -> Self {
        Source { file_name, text }.diagnostic(range, message, help)
    }

    /// Returns a diagnostic at the same position with a different message.
    pub(crate) fn with_message(&self, message: &str, help: Option<String>) -> Self {
        Self {
            message: sanitize_message(message),
            help: help.as_deref().map(sanitize_message),
            ..self.clone()
        }
    }
}

/// Truncates a message and replaces its control characters.
fn sanitize_message(message: &str) -> String {
    message.chars().take(MAX_MESSAGE_LENGTH).map(to_printable).collect()
}

/// Returns true for control characters, including those that change the text direction.
#[must_use]
pub fn is_terminal_control(c: char) -> bool {
    let is_bidi_control =
        matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    c.is_control() || is_bidi_control
}

/// Replaces control characters, so that a file's contents cannot control the terminal.
fn to_printable(c: char) -> char {
    match c {
        '\t' => ' ',
        c if is_terminal_control(c) => '\u{fffd}',
        c => c,
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line_number = self.line.to_string();
        let gutter = " ".repeat(line_number.len());
        let mut excerpt = self.source_line.chars().chain(std::iter::repeat(' '));
        let mut display_width = |char_count| excerpt.by_ref().take(char_count).collect::<String>().width();
        let indent = " ".repeat(display_width(self.indent));
        let carets =
            "^".repeat(display_width(self.width.min(MAX_LINE_LENGTH.saturating_sub(self.indent))).max(1));
        writeln!(f, "{}: {}", self.severity, self.message)?;
        let file_name: String = self.file.chars().map(to_printable).collect();
        writeln!(f, "{gutter}--> {file_name}:{}:{}", self.line, self.column)?;
        writeln!(f, "{gutter} |")?;
        writeln!(f, "{line_number} | {}", self.source_line)?;
        write!(f, "{gutter} | {indent}{carets}")?;
        match &self.help {
            None => Ok(()),
            Some(help) => write!(f, "\n{gutter} = help: {help}"),
        }
    }
}

impl std::error::Error for Diagnostic {}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE_TEXT: &str = "{\n  \"los\": 0.1,\n\t\"ä\": \"x\ny\"\n}";

    fn diagnostic_at(needle: &str) -> Diagnostic {
        let start = SOURCE_TEXT.find(needle).unwrap();
        Source { file_name: "a.json", text: SOURCE_TEXT }.diagnostic(
            start..start + needle.len(),
            "wrong",
            None,
        )
    }

    #[test]
    fn diagnostic_is_formatted_like_a_compiler_error() {
        let mut diagnostic = diagnostic_at("\"los\"");
        diagnostic.help = Some("did you mean `loss`?".to_owned());
        let expected = "\
error: wrong
 --> a.json:2:3
  |
2 |   \"los\": 0.1,
  |   ^^^^^
  = help: did you mean `loss`?";
        assert_eq!(diagnostic.to_string(), expected);
    }

    #[test]
    fn diagnostic_columns_count_characters_not_bytes() {
        let diagnostic = diagnostic_at("\"x");
        assert_eq!((diagnostic.line, diagnostic.column, diagnostic.width), (3, 7, 2));
        assert_eq!(diagnostic.source_line, " \"ä\": \"x");
    }

    #[test]
    fn multiline_range_underlines_only_its_first_line() {
        let diagnostic = diagnostic_at("\"x\ny\"");
        assert_eq!((diagnostic.line, diagnostic.width), (3, 2));
    }

    #[test]
    fn diagnostic_range_past_end_of_text_is_clamped() {
        let diagnostic = Source { file_name: "a", text: "" }.diagnostic(0..9, "empty", None);
        assert_eq!((diagnostic.line, diagnostic.column, diagnostic.width), (1, 1, 1));
        let diagnostic = Source { file_name: "a", text: "{\n" }.diagnostic(2..3, "cut", None);
        assert_eq!((diagnostic.line, diagnostic.column), (2, 1));
    }

    #[test]
    fn long_line_is_truncated_around_the_error() {
        let text = format!("{}WRONG{}", "a".repeat(10_000), "b".repeat(10_000));
        let diagnostic = Source { file_name: "a", text: &text }.diagnostic(10_000..10_005, "wrong", None);
        assert_eq!((diagnostic.column, diagnostic.width), (10_001, 5));
        assert!(diagnostic.source_line.chars().count() <= MAX_LINE_LENGTH);
        let excerpt: String = diagnostic.source_line.chars().skip(diagnostic.indent).take(5).collect();
        assert_eq!(excerpt, "WRONG");
    }

    #[test]
    fn diagnostic_output_has_no_terminal_escapes() {
        let diagnostic = Source { file_name: "a", text: "\u{1b}[31m" }.diagnostic(0..1, "\u{1b}", None);
        assert!(!diagnostic.to_string().contains('\u{1b}'));
    }

    #[test]
    fn carets_line_up_below_wide_characters() {
        let diagnostic = Source { file_name: "a.json", text: "日本 語" }.diagnostic(7..10, "wrong", None);
        assert!(diagnostic.to_string().ends_with("1 | 日本 語\n  |      ^^"), "{diagnostic}");
        assert_eq!((diagnostic.column, diagnostic.width), (4, 1));
    }
}
