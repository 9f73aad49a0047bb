//! Writes values as JSON text: a whole document, or a line that names its own type.

use serde::Serialize;

/// A line of JSON that starts with its format and type.
#[derive(Serialize)]
pub(crate) struct Tagged<T> {
    /// The name of the format.
    pub(crate) format: &'static str,
    /// The version of the format.
    pub(crate) version: u32,
    /// The type of this line.
    pub(crate) line: &'static str,
    /// The other fields, from an object.
    #[serde(flatten)]
    pub(crate) rest: T,
}

/// A document that starts with its format.
#[derive(Serialize)]
pub(crate) struct Titled<T> {
    /// The name of the format.
    pub(crate) format: &'static str,
    /// The version of the format.
    pub(crate) version: u32,
    /// The other fields, from an object.
    #[serde(flatten)]
    pub(crate) rest: T,
}

/// A value as one line of JSON, with a newline at its end.
pub(crate) fn json_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("keys are strings and values are finite") + "\n"
}

/// A value as an indented JSON document, with a newline at its end.
pub(crate) fn document(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("keys are strings and values are finite") + "\n"
}
