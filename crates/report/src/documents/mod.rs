//! Writes and parses the JSON output of the `run`, `fuzz` and `merge` subcommands.

pub(crate) mod campaign;
pub mod campaign_lines;
pub(crate) mod comparison;
pub(crate) mod components;
pub(crate) mod histograms;
mod measure_details;
pub mod restore;
pub mod run_json;
mod totals;
