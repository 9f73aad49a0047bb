//! The results of `run`, `fuzz` and `merge`, independent of the output format.

pub(crate) mod failure_items;
pub mod identity;
pub(crate) mod items;
pub mod merge;
pub mod record;
pub(crate) mod status;
pub(crate) mod supersede;
pub mod test_report;
