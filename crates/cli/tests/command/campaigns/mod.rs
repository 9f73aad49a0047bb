//! Tests of the subcommands that run or combine many seeds: `fuzz`, `test`, `merge` and `zoo`
//! (which measures how well planted bugs are detected).

#[cfg(test)]
mod baseline;
pub(crate) mod bug_zoo;
pub(crate) mod campaign_identity;
pub(crate) mod ci;
pub(crate) mod conditions;
pub(crate) mod fake_system;
pub(crate) mod fuzz;
#[cfg(test)]
mod gate;
pub(crate) mod liveness_failures;
pub(crate) mod merge;
pub(crate) mod output;
pub(crate) mod regression_evidence;
mod regressions;
mod result_consistency;
pub(crate) mod saved_failures;
pub(crate) mod seeds;
mod shared_folder;
mod suite;
pub(crate) mod waivers;
#[cfg(test)]
mod worst_failure;
