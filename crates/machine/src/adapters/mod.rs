//! Adapters that make the state machine of a Raft library a [`Machine`](crate::Machine).

#[cfg(feature = "openraft")]
pub(crate) mod openraft;
pub(crate) mod service;
