//! The simulated network.

pub(crate) mod client_filters;
pub(crate) mod delays;
pub(crate) mod intercept;
pub(crate) mod late_messages;
pub(crate) mod network;
pub(crate) mod payloads;
pub(crate) mod tally;
pub(crate) mod tcp;
