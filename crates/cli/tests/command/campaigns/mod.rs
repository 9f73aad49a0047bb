//! `fuzz`, `merge` and `zoo`, and the results that they report.

pub(crate) mod ci;
pub(crate) mod conditions;
pub(crate) mod fake_system;
pub(crate) mod fuzz;
pub(crate) mod identity;
pub(crate) mod merge;
pub(crate) mod output;
pub(crate) mod regressions;
mod result_consistency;
pub(crate) mod saved_failures;
pub(crate) mod seeds;
pub(crate) mod stalls;
mod suite;
pub(crate) mod waivers;
pub(crate) mod zoo;
