//! my-raft under Whitewater: the test, and the command `whitewater` for this system.
//!
//! `cargo test` runs the test, and `cargo run -- --help` lists what the command does.

mod adapter;
mod raft;

use std::process::ExitCode;
use whitewater::prelude::*;

const MY_RAFT: Listed = Listed {
    name: "my-raft",
    about: "The Raft that this crate tests.",
    version: env!("CARGO_PKG_VERSION"),
    supports: &[],
    runner: || Box::new(Simulation::<adapter::MyRaft>::new()),
};

fn main() -> ExitCode {
    whitewater::main_with(&[MY_RAFT])
}

#[test]
fn no_property_is_violated() {
    Trial::new(MY_RAFT.name, MY_RAFT.runner, "scenarios/first.json").assert_holds();
}
