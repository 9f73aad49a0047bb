//! Starts a program, exchanges lines with it, and cleans up after it.

pub mod command_line;
pub(crate) mod connection;
pub(crate) mod external;
pub(crate) mod group;
mod pipes;
pub(crate) mod scratch;
pub(crate) mod stderr;
pub(crate) mod timeouts;
