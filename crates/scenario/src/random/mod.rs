//! Stateless, keyed random numbers and distributions of durations.

pub mod distribution;
pub mod draws;
pub(crate) mod histogram;
pub(crate) mod quantiles;
