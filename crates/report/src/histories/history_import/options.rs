//! Options for interpreting a history, covering what the file itself does not specify.

use super::form::Form;
use super::reader::{Reader, Syntax};
use std::str::FromStr;

/// How to interpret a history. An option that is `None` is inferred from the file.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The value of a key that was never written.
    pub initial: Option<Literal>,
    /// The value of a deleted key, if it is not the initial value.
    pub deleted: Option<Literal>,
    /// Whether Jepsen values are `[key value]` pairs, as `jepsen.independent` writes them.
    pub independent: Option<bool>,
}

/// A value, parsed from JSON or EDN. The empty text and a bare word are strings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Literal(pub(super) Form);

impl FromStr for Literal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let read = |syntax| Reader::new(text, syntax).read_single();
        // A shell removes the quotes of "" and "abc".
        let is_bare = text != "nil" && text.chars().next().is_none_or(char::is_alphabetic);
        let form = read(Syntax::Json)
            .or_else(|_| if is_bare { Ok(Form::Text(text.into())) } else { read(Syntax::Edn) });
        form.map(Self).map_err(|error| format!("{}; give one JSON or EDN value", error.message))
    }
}
