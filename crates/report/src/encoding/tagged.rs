//! Serializes values as a JSON document or as a JSON line, tagged with format and version.

use serde::Serialize;

/// One line of JSON Lines output: the format name, format version and line type, then the payload.
#[derive(Serialize)]
pub(crate) struct TaggedLine<T> {
    /// The name of the format.
    pub(crate) format: &'static str,
    /// The version of the format.
    pub(crate) version: u32,
    /// The line type, such as `scenario` or `summary`.
    pub(crate) line: &'static str,
    /// The payload, whose fields are flattened into the line.
    #[serde(flatten)]
    pub(crate) rest: T,
}

/// A JSON document: the format name and format version, then the payload.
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

/// Serializes a value as one line of JSON with a trailing newline.
pub(crate) fn json_line(value: &impl Serialize) -> String {
    // A trace has millions of lines, and most would outgrow serde_json's own buffer.
    let mut line = Vec::with_capacity(512);
    serde_json::to_writer(&mut line, value).expect("keys are strings and values are finite");
    line.push(b'\n');
    String::from_utf8(line).expect("JSON is UTF-8")
}

/// Serializes a value as an indented JSON document with a trailing newline.
pub(crate) fn json_document(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("keys are strings and values are finite") + "\n"
}
