//! Runs many seeds on many threads and adds up their results.

mod exemptions;
mod finished;
pub mod fuzz;
pub mod run;
pub mod test_api;
pub(crate) mod uncaught_errors;
pub(crate) mod worker;
