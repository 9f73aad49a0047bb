//! End-to-end tests of the `whitewater` command: arguments, output and exit codes.
//!
//! `make test-slow` runs the tests that are ignored as slow.

#![expect(clippy::disallowed_methods, reason = "tests compare the commands with plain runs")]

mod agreement;
mod bad_input;
mod basics;
mod campaigns;
mod common;
#[cfg(test)]
mod comparison;
#[cfg(test)]
mod component;
mod debugger;
mod deployments;
mod events_and_history;
#[cfg(test)]
mod existing_repository;
mod exit_codes;
mod explore;
mod export_formats;
#[cfg(test)]
mod faults;
#[cfg(test)]
#[cfg(unix)]
mod foreign_files;
#[cfg(test)]
#[cfg(unix)]
mod identity;
mod linearizability;
#[cfg(test)]
mod machine;
#[cfg(test)]
mod manual;
#[cfg(test)]
mod measures;
mod memory;
#[cfg(test)]
#[cfg(unix)]
mod missing_links;
mod output_documentation;
mod overview;
mod partitions;
mod program;
mod project;
#[cfg(test)]
mod recorded_files;
#[cfg(test)]
mod refresh;
#[cfg(test)]
mod released_files;
mod replay;
mod rust_crate;
mod samples;
mod scenario_discovery;
mod shrink;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod store;
mod terminal;
#[cfg(target_os = "linux")]
mod tools;
mod usability;
mod utility_commands;
mod verdicts;
mod why;
mod writing;
