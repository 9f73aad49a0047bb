//! Compares simulated values with figures of the Raft paper.

pub mod figure;
pub mod plot;
