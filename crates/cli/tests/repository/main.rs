//! The repository around the code: its pages, its workflows, and the structure of its crates.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

mod encodings;
mod imports;
mod pages;
#[cfg(unix)]
mod steps;
mod workflows;

/// The root of the repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
