//! The command `whitewater` with its built-in systems.

use std::process::ExitCode;
use whitewater_systems::{SYSTEMS, THIRD_PARTY};

fn main() -> ExitCode {
    whitewater_host::limit_retained_memory();
    whitewater_cli::main_with(&[SYSTEMS, THIRD_PARTY].concat())
}
