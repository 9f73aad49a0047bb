//! Adapters from the storage traits of Raft libraries to [`Store`](crate::Store).

pub(crate) mod service;
