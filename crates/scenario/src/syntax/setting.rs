//! Command-line overrides: `--set network.loss=0.1` sets the value at a path in the file.
//!
//! A path consists of field names and indexes, such as `chaos[0].every` or `chaos.0.every`. The
//! value is JSON. Anything else is treated as a string, so `run_for=5s` needs no quotes, but a
//! value that starts with a bracket or quote must be valid JSON. Overrides are inserted into the
//! file's text before deserialization, so they are validated as if they were written in the file.

use crate::syntax::diagnostic::Severity;
use crate::syntax::diagnostic::{Diagnostic, Source};
use crate::syntax::lexer::{Lexer, SyntaxError, Token, TokenKind};
use crate::syntax::path::PathStep;
use crate::syntax::problem::{error_offset, syntax_message};
use serde::de::IgnoredAny;
use std::ops::Range;

/// The file name that diagnostics show for an override.
const OVERRIDE_SOURCE_NAME: &str = "--set";

/// A `--set` override: a path in a scenario file and its new value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    argument: String,
    path: Vec<PathSegment>,
    value_range: Range<usize>,
    /// The value, unless it is text that needs quotes.
    json: Option<String>,
    /// The option that diagnostics name.
    pub(crate) flag: &'static str,
}

/// One field name or list index in the path of a `--set` override.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PathSegment {
    /// The byte range of the segment in the `--set` argument.
    pub(crate) range: Range<usize>,
    pub(crate) kind: SegmentKind,
}

/// Whether a path segment is a field name or an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SegmentKind {
    /// Selects the object field with this name.
    Field(String),
    /// Selects the list element at this 0-based index.
    Item(usize),
}

impl PathSegment {
    /// Converts to a path step, dropping the byte range.
    pub(crate) fn to_path_step(&self) -> PathStep<'_> {
        match &self.kind {
            SegmentKind::Field(name) => PathStep::Field(name),
            SegmentKind::Item(index) => PathStep::Item(*index),
        }
    }
}

impl Setting {
    /// Parses an argument such as `network.loss=0.1`.
    ///
    /// # Errors
    ///
    /// If the argument has no `=`, if the text before the `=` is not a valid path, or if the value starts
    /// with a bracket or quote but is not valid JSON.
    pub fn parse(argument: &str) -> Result<Self, Box<Diagnostic>> {
        let source = Source { file_name: OVERRIDE_SOURCE_NAME, text: argument };
        let to_diagnostic = |error: SyntaxError| {
            let range = error.at..error.at + error.width;
            Box::new(source.diagnostic(range, &error.message, error.help))
        };
        let (path_text, value_text) =
            argument.split_once('=').ok_or_else(|| to_diagnostic(missing_value_error(argument)))?;
        let segments = PathParser { lexer: Lexer::new(path_text), segments: Vec::new() }
            .parse()
            .map_err(to_diagnostic)?;
        let value_start = path_text.len() + 1;
        // Buckets without a name and a series of JSON reports also start with a brace.
        let is_pasted = matches!(path_text.rsplit('.').next(), Some("histogram" | "buckets"))
            && value_text.trim_start().starts_with('{')
            && !value_text.contains("buckets");
        let is_json = is_json_value(value_text)
            .or_else(|error| if is_pasted { Ok(false) } else { Err(error) })
            .map_err(|error| to_diagnostic(SyntaxError { at: value_start + error.at, ..error }))?;
        let json = if takes_text(path_text) && !value_text.trim_start().starts_with(['"', '{', '[']) {
            None
        } else if is_json {
            Some(value_text.to_owned())
        } else {
            number_as_json(value_text)
        };
        Ok(Self {
            argument: argument.to_owned(),
            path: segments,
            value_range: value_start..argument.len(),
            json,
            flag: OVERRIDE_SOURCE_NAME,
        })
    }

    /// Warns of a number such as `64,128`, which may be meant as a list. No list has an item such as `000`.
    pub(crate) fn ambiguity(&self) -> Option<Diagnostic> {
        let text = self.as_text();
        if !has_thousands(text) || text.contains(",0") {
            return None;
        }
        let number = self.as_json()?;
        let start = &self.argument[..self.value_range.start];
        let help = format!(
            "to compare these values, write `--vary {start}{text}`; for the number, write `--set {start}{number}`"
        );
        let diagnostic = self.source().diagnostic(
            self.value_range(),
            &format!("this is read as one number, {number}"),
            Some(help),
        );
        Some(Diagnostic { severity: Severity::Warning, ..diagnostic })
    }

    /// The text of the `--set` argument, as a source that diagnostics can point into.
    pub(crate) fn source(&self) -> Source<'_> {
        Source { file_name: self.flag, text: &self.argument }
    }

    /// The path of the value to override. The path has at least one segment.
    pub(crate) fn path(&self) -> &[PathSegment] {
        &self.path
    }

    /// The path as field names, or `None` if it has an index.
    pub(crate) fn field_names(&self) -> Option<Vec<&str>> {
        let names = self.path.iter().map(|segment| match &segment.kind {
            SegmentKind::Field(name) => Some(name.as_str()),
            SegmentKind::Item(_) => None,
        });
        names.collect()
    }

    /// The same override below these fields. Errors in them point at the first name that the user wrote.
    pub(crate) fn with_prefix(&self, fields: &[&str]) -> Self {
        let to_segment = |name: &&str| PathSegment {
            range: self.path[0].range.clone(),
            kind: SegmentKind::Field((*name).to_owned()),
        };
        Self {
            path: fields.iter().map(to_segment).chain(self.path.iter().cloned()).collect(),
            ..self.clone()
        }
    }

    /// The byte range of the new value in the `--set` argument.
    pub(crate) fn value_range(&self) -> Range<usize> {
        self.value_range.clone()
    }

    /// The text after the `=` in the `--set` argument, or `None` if that text is not valid JSON.
    pub(crate) fn as_json(&self) -> Option<&str> {
        self.json.as_deref()
    }

    /// The text after the `=` in the `--set` argument.
    pub(crate) fn as_text(&self) -> &str {
        &self.argument[self.value_range()]
    }

    /// Like [`Setting::parse`], for the argument of `flag`, which all errors in it then name.
    ///
    /// # Errors
    ///
    /// If the argument is not `PATH=VALUE`.
    pub fn parse_flag(flag: &'static str, argument: &str) -> Result<Self, Box<Diagnostic>> {
        let mut setting =
            Self::parse(argument).map_err(|error| Diagnostic { file: flag.to_owned(), ..*error })?;
        setting.flag = flag;
        Ok(setting)
    }
}

/// Converts `.01`, which a file accepts too, and `2,000`, which reports print.
fn number_as_json(text: &str) -> Option<String> {
    let json =
        if has_thousands(text) { text.replace(',', "") } else { format!("0.{}", text.strip_prefix('.')?) };
    json.parse::<serde_json::Number>().is_ok().then_some(json)
}

fn has_thousands(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit() || byte == b',')
        && text.split_once(',').is_some_and(|(first, rest)| {
            (1..=3).contains(&first.len()) && rest.split(',').all(|group| group.len() == 3)
        })
}

/// Returns true if the field at this path holds free text, so that a value such as `42` or `on` stays as it is.
#[must_use]
pub fn takes_text(path: &str) -> bool {
    // A system's options are numbers, whatever their names.
    !path.starts_with("system.")
        && matches!(path.rsplit('.').next(), Some("name" | "about" | "note" | "reason" | "cause" | "variant"))
}

fn missing_value_error(argument: &str) -> SyntaxError {
    syntax_error(argument.len(), "expected `path=value`, such as `nodes=3`")
}

fn syntax_error(offset: usize, message: &str) -> SyntaxError {
    SyntaxError { at: offset, width: 1, message: message.to_owned(), help: None }
}

/// Returns true if a value is JSON.
///
/// # Errors
///
/// The first syntax error, if the value starts like JSON but is invalid.
fn is_json_value(value: &str) -> Result<bool, SyntaxError> {
    let Err(error) = serde_json::from_str::<IgnoredAny>(value) else { return Ok(true) };
    if !value.trim_start().starts_with(['{', '[', '"']) {
        return Ok(false);
    }
    let message = syntax_message(&error);
    Err(syntax_error(if error.is_eof() { value.len() } else { error_offset(value, &error) }, &message))
}

struct PathParser<'a> {
    lexer: Lexer<'a>,
    segments: Vec<PathSegment>,
}

impl<'a> PathParser<'a> {
    fn parse(mut self) -> Result<Vec<PathSegment>, SyntaxError> {
        let first_token = self.lexer.next();
        self.parse_field(first_token)?;
        loop {
            let token = self.lexer.next();
            match token.text {
                "" => return Ok(self.segments),
                "." => self.parse_field_or_index()?,
                "[" => {
                    self.parse_index()?;
                    let closing_token = self.lexer.next();
                    if !closing_token.is_text("]") {
                        return Err(closing_token.error(format!("expected `]`, found {closing_token}")));
                    }
                }
                _ => return Err(token.error(format!("expected `.`, `[` or `=`, found {token}"))),
            }
        }
    }

    fn parse_field_or_index(&mut self) -> Result<(), SyntaxError> {
        if self.lexer.peek().kind == TokenKind::Number {
            return self.parse_index();
        }
        let token = self.lexer.next();
        self.parse_field(token)
    }

    /// Parses a field name: adjacent words, digits, `-` and `$`.
    fn parse_field(&mut self, first_token: Token<'a>) -> Result<(), SyntaxError> {
        if first_token.kind != TokenKind::Word && first_token.text != "$" {
            return Err(first_token.error(format!("expected the name of a field, found {first_token}")));
        }
        let mut name = first_token.text.to_owned();
        loop {
            let next_token = self.lexer.peek();
            let is_adjacent = next_token.offset == first_token.offset + name.len();
            let is_name_part =
                matches!(next_token.kind, TokenKind::Word | TokenKind::Number) || next_token.text == "-";
            if !is_adjacent || !is_name_part {
                break;
            }
            name.push_str(self.lexer.next().text);
        }
        self.segments.push(PathSegment {
            range: first_token.offset..first_token.offset + name.len(),
            kind: SegmentKind::Field(name),
        });
        Ok(())
    }

    /// Parses a list index. The lexer reads the `0.1` in a path such as `a.0.1` as one decimal number, so
    /// such a token is split into two indexes.
    fn parse_index(&mut self) -> Result<(), SyntaxError> {
        let token = self.lexer.next();
        if token.kind != TokenKind::Number {
            return Err(token.error(format!("expected an index, counted from 0, found {token}")));
        }
        let mut offset = token.offset;
        for digits in token.text.split('.') {
            let index = digits.parse().map_err(|_| token.error("the index is too large"))?;
            self.segments
                .push(PathSegment { range: offset..offset + digits.len(), kind: SegmentKind::Item(index) });
            offset += digits.len() + 1;
        }
        Ok(())
    }
}
