//! The syntax layer: decodes a file's bytes, parses JSON with source positions, and formats
//! diagnostics that point into the text.

pub(crate) mod deserialize;
pub(crate) mod diagnostic;
pub mod encoding;
pub(crate) mod json;
pub(crate) mod json5;
pub(crate) mod lexer;
pub(crate) mod likely_names;
pub(crate) mod patch;
pub(crate) mod path;
pub(crate) mod problem;
pub(crate) mod repairs;
pub mod setting;
pub(crate) mod spans;
pub(crate) mod suggest;
pub(crate) mod value_error;
