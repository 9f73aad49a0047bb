//! Serializes values as a JSON document or as a JSON line, tagged with format and version.

use serde::Serialize;

/// A line of JSON that starts with its format and type.
#[derive(Serialize)]
pub(crate) struct TaggedLine<T> {
    /// The name of the format.
    pub(crate) format: &'static str,
    /// The version of the format.
    pub(crate) version: u32,
    /// The type of this line.
    pub(crate) line: &'static str,
    /// The payload, whose fields are flattened into the line.
    #[serde(flatten)]
    pub(crate) rest: T,
}

/// A document that starts with its format.
#[derive(Serialize)]
pub(crate) struct TaggedDocument<T> {
    /// The name of the format.
    pub(crate) format: &'static str,
    /// The version of the format.
    pub(crate) version: u32,
    /// The payload, whose fields are flattened into the document.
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
