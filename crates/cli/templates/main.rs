//! The simulation test for my-raft, and a Whitewater command line with my-raft built in.
//!
//! `cargo test` runs the test. `cargo run -- --help` lists the commands.

mod adapter;
mod raft;

use std::process::ExitCode;
use whitewater::SystemEntry;
use whitewater::prelude::*;

const MY_RAFT: SystemEntry = SystemEntry {
    name: "my-raft",
    about: "The Raft that this crate tests.",
    version: env!("CARGO_PKG_VERSION"),
    supports: &[],
    runner: || Box::new(Simulation::<adapter::MyRaft>::new()),
};

fn main() -> ExitCode {
    whitewater::main_with(&[MY_RAFT])
}

/// The same as `cargo run -- test`. whitewater.toml configures both.
#[test]
fn passes_the_whitewater_suite() {
    whitewater::assert_suite(MY_RAFT, &[]);
}
