//! Adapters that make the state machine of a Raft library a [`Machine`](crate::Machine).

#[cfg(any(feature = "openraft", feature = "openraft-0-10"))]
pub(crate) mod openraft;
pub(crate) mod service;
