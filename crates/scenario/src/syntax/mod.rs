//! From bytes to JSON with positions, and diagnostics that point into the text.

pub(crate) mod diagnostic;
pub mod encoding;
pub(crate) mod json;
pub(crate) mod json5;
pub(crate) mod lexer;
pub(crate) mod patch;
pub(crate) mod path;
pub(crate) mod problem;
pub(crate) mod repairs;
pub mod setting;
pub(crate) mod spans;
pub(crate) mod suggest;
