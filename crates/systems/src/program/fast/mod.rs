//! Writes and reads the most frequent lines of the protocol without serde, which would take most of a step's time.
//!
//! The types in [`protocol`](super::protocol) define the format. Anything unusual, and every error, is left to them.

mod event;
mod response;
mod scanner;
#[cfg(test)]
mod tests;

pub(super) use event::write_event;
pub(super) use response::parse_answer;
