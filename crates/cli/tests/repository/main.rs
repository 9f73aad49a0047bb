//! Tests of the repository itself: its documentation, CI workflows and crate structure.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

mod baseline;
#[cfg(unix)]
mod ci_steps;
mod expectation_keys;
mod imports;
mod known_failures;
mod pages;
#[cfg(target_os = "linux")]
mod release;
mod sources;
#[cfg(unix)]
#[path = "../command/tools.rs"]
mod tools;
mod workflows;

/// The root of the repository.
const REPO_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// A command that cannot report to the GitHub job in which the tests run.
fn command_outside_github(program: &str) -> std::process::Command {
    let mut command = std::process::Command::new(program);
    command.env_remove("GITHUB_ACTIONS").env_remove("GITHUB_STEP_SUMMARY").env_remove("GITHUB_WORKSPACE");
    command
}
