//! Adapters that make the state machine of a Raft library a [`Machine`](crate::Machine).

pub(crate) mod service;
