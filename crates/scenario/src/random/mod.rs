//! Addressed random numbers and distributions of times.

pub mod distribution;
pub mod draws;
pub(crate) mod quantiles;
