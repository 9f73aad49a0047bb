//! Lets a test do without a program that a contributor may not have.

use std::io::{Write, stdout};
use std::{env, thread};

/// Returns true if one of the programs is not installed. The skip is reported to `.ci/step`, and fails CI.
#[must_use]
pub(crate) fn skips_without(programs: &[&str]) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    let is_missing = |program: &&&str| !env::split_paths(&path).any(|folder| folder.join(program).is_file());
    let Some(program) = programs.iter().find(is_missing) else { return false };
    let test = thread::current().name().unwrap_or("a test").to_owned();
    // The harness would hide a `println!`, and may be in the middle of a line.
    writeln!(stdout(), "\nskipped: {program}: {test} needs it").expect("stdout is open");
    true
}
