//! The sections that make up a text report: scenario results, failures, explanations and totals.

pub(crate) mod activity;
pub mod admin_requests;
pub(crate) mod checks;
pub(crate) mod component;
pub mod exemptions;
pub mod explanation;
pub mod failure;
pub mod failure_groups;
pub(crate) mod headline;
mod kit_errors;
pub(crate) mod measures;
pub(crate) mod no_effect;
pub(crate) mod preset;
pub mod scenario;
pub mod scenario_line;
pub mod shrunk;
pub mod totals;
pub(crate) mod unchecked;
