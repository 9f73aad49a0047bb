//! Tests of the repository itself: its documentation, CI workflows and crate structure.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

#[cfg(unix)]
mod ci_steps;
mod encodings;
mod imports;
mod pages;
#[cfg(target_os = "linux")]
mod release;
mod sources;
mod workflows;

/// The root of the repository.
const REPO_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
