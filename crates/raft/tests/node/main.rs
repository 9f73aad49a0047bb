//! Tests of the node. They are one target, so that the node and its harness are compiled once.

#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

mod arithmetic;
mod common;
mod log;
mod paper;
mod random;
mod scripts;
mod thesis;
