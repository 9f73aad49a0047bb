//! Follows the causes of a step through a trace.

pub(crate) mod steps;
pub mod trail;
