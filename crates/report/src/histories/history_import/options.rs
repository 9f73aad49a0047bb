//! Options for interpreting a history, covering what the file itself does not specify.

use super::form::ParsedValue;
use super::reader::{Reader, Syntax};
use std::str::FromStr;

/// How to interpret a history. An option that is `None` is inferred from the file.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The value of a key that was never written.
    pub initial: Option<Literal>,
    /// The value of a deleted key. Defaults to the initial value.
    pub deleted: Option<Literal>,
    /// Whether Jepsen values are `[key value]` pairs, as `jepsen.independent` writes them.
    pub independent: Option<bool>,
}

/// A register value given on the command line, parsed as JSON or EDN. Empty text and unquoted words
/// are parsed as strings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Literal(pub(super) ParsedValue);

impl FromStr for Literal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse_as = |syntax| Reader::new(text, syntax).read_single_value();
        // The shell strips the quotes from "" and "abc", so accept an empty or unquoted word as a string.
        let is_bare_word = text != "nil" && text.chars().next().is_none_or(char::is_alphabetic);
        let value = parse_as(Syntax::Json).or_else(|_| {
            if is_bare_word { Ok(ParsedValue::String(text.into())) } else { parse_as(Syntax::Edn) }
        });
        value.map(Self).map_err(|error| format!("{}; give one JSON or EDN value", error.message))
    }
}
