//! The simulated network.

pub(crate) mod intercept;
pub(crate) mod network;
pub(crate) mod payloads;
pub(crate) mod stragglers;
