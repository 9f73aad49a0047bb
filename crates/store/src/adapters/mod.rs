//! Adapters from the storage traits of Raft libraries to [`Store`](crate::Store).

#[cfg(any(feature = "openraft", feature = "openraft-0-10"))]
pub(crate) mod openraft;
pub(crate) mod service;
