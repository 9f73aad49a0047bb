//! Reads and writes client histories.

pub mod read;
pub mod write;
