//! Command-line overrides: `--set network.loss=0.1` sets the value at a path in the file.
//!
//! A path consists of field names and indexes, such as `chaos[0].every` or `chaos.0.every`. The
//! value is JSON. Anything else is treated as a string, so `run_for=5s` needs no quotes, but a
//! value that starts with a bracket or quote must be valid JSON. Overrides are spliced into the
//! text before it is deserialized, so they are validated as if they were written in the file.

use crate::syntax::diagnostic::{Diagnostic, Source};
use crate::syntax::lexer::{Lexer, SyntaxError, Token, TokenKind};
use crate::syntax::path::PathStep;
use crate::syntax::problem::{error_offset, simplify_message};
use serde::de::IgnoredAny;
use std::ops::Range;

/// The file name that diagnostics show for an override.
const SOURCE_NAME: &str = "--set";

/// A `--set` override: a path in a scenario file and its new value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    argument: String,
    path: Vec<Segment>,
    value: Range<usize>,
    is_json: bool,
}

/// One step of a setting's path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    /// The byte range of the segment in the argument.
    pub(crate) range: Range<usize>,
    pub(crate) kind: SegmentKind,
}

/// Whether a path segment is a field name or an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SegmentKind {
    /// Into a field of an object.
    Field(String),
    /// Into an element of a list, counted from 0.
    Item(usize),
}

impl Segment {
    /// Converts to a path step, dropping the byte range.
    pub(crate) fn step(&self) -> PathStep<'_> {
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
    /// If there is no `=`, if the part before it is not a path, or if the value begins like JSON and is not JSON.
    pub fn parse(argument: &str) -> Result<Self, Box<Diagnostic>> {
        let source = Source { file: SOURCE_NAME, text: argument };
        let to_diagnostic = |error: SyntaxError| {
            let range = error.at..error.at + error.width;
            Box::new(source.diagnostic(range, &error.message, error.help))
        };
        let (path, value) =
            argument.split_once('=').ok_or_else(|| to_diagnostic(missing_value_error(argument)))?;
        let segments =
            PathParser { lexer: Lexer::new(path), segments: Vec::new() }.parse().map_err(to_diagnostic)?;
        let start = path.len() + 1;
        let is_json = check_json(value)
            .map_err(|error| to_diagnostic(SyntaxError { at: start + error.at, ..error }))?;
        Ok(Self { argument: argument.to_owned(), path: segments, value: start..argument.len(), is_json })
    }

    /// The argument, as a source of diagnostics.
    pub(crate) fn source(&self) -> Source<'_> {
        Source { file: SOURCE_NAME, text: &self.argument }
    }

    /// The path to the value; never empty.
    pub(crate) fn path(&self) -> &[Segment] {
        &self.path
    }

    /// The byte range of the value in the argument.
    pub(crate) fn value_range(&self) -> Range<usize> {
        self.value.clone()
    }

    /// The value as it is written in the argument, if it is JSON.
    pub(crate) fn as_json(&self) -> Option<&str> {
        self.is_json.then(|| &self.argument[self.value_range()])
    }

    /// The value as it is written in the argument.
    pub(crate) fn as_text(&self) -> &str {
        &self.argument[self.value_range()]
    }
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
fn check_json(value: &str) -> Result<bool, SyntaxError> {
    let Err(error) = serde_json::from_str::<IgnoredAny>(value) else { return Ok(true) };
    if !value.trim_start().starts_with(['{', '[', '"']) {
        return Ok(false);
    }
    let message = simplify_message(&error.to_string());
    Err(syntax_error(if error.is_eof() { value.len() } else { error_offset(value, &error) }, &message))
}

struct PathParser<'a> {
    lexer: Lexer<'a>,
    segments: Vec<Segment>,
}

impl<'a> PathParser<'a> {
    fn parse(mut self) -> Result<Vec<Segment>, SyntaxError> {
        let first = self.lexer.next();
        self.parse_field(first)?;
        loop {
            let token = self.lexer.next();
            match token.text {
                "" => return Ok(self.segments),
                "." => self.parse_field_or_index()?,
                "[" => {
                    self.parse_index()?;
                    let close = self.lexer.next();
                    if !close.is("]") {
                        return Err(close.error(format!("expected `]`, found {close}")));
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
    fn parse_field(&mut self, first: Token<'a>) -> Result<(), SyntaxError> {
        if first.kind != TokenKind::Word && first.text != "$" {
            return Err(first.error(format!("expected the name of a field, found {first}")));
        }
        let mut name = first.text.to_owned();
        loop {
            let next = self.lexer.peek();
            let adjacent = next.offset == first.offset + name.len();
            let is_name_part = matches!(next.kind, TokenKind::Word | TokenKind::Number) || next.text == "-";
            if !adjacent || !is_name_part {
                break;
            }
            name.push_str(self.lexer.next().text);
        }
        self.segments
            .push(Segment { range: first.offset..first.offset + name.len(), kind: SegmentKind::Field(name) });
        Ok(())
    }

    /// Parses an index. `0.1` yields two indexes, because the lexer reads it as one number.
    fn parse_index(&mut self) -> Result<(), SyntaxError> {
        let token = self.lexer.next();
        if token.kind != TokenKind::Number {
            return Err(token.error(format!("expected an index, counted from 0, found {token}")));
        }
        let mut offset = token.offset;
        for digits in token.text.split('.') {
            let index = digits.parse().map_err(|_| token.error("the index is too large"))?;
            self.segments
                .push(Segment { range: offset..offset + digits.len(), kind: SegmentKind::Item(index) });
            offset += digits.len() + 1;
        }
        Ok(())
    }
}
