//! Adapters from the storage traits of Raft libraries to [`Store`](crate::Store).

#[cfg(feature = "openraft")]
pub(crate) mod openraft;
pub(crate) mod service;
