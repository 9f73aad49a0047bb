//! The JSON documents of `run`, `fuzz` and `merge`.

pub(crate) mod campaign;
pub mod campaign_lines;
pub(crate) mod histograms;
pub mod restore;
pub mod run_json;
mod totals;
