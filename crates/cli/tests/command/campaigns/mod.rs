//! `fuzz`, `merge` and `zoo`, and the results that they report.

pub(crate) mod ci;
pub(crate) mod conditions;
pub(crate) mod fuzz;
pub(crate) mod identity;
pub(crate) mod merge;
pub(crate) mod output;
pub(crate) mod regressions;
mod results;
pub(crate) mod saved;
pub(crate) mod scripted;
pub(crate) mod seeds;
pub(crate) mod stalls;
mod suite;
pub(crate) mod waives;
pub(crate) mod zoo;
