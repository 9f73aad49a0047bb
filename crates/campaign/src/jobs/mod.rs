//! What to run: scenarios, seeds and shards, and the order of their runs.

pub mod batch;
pub(crate) mod interleaved;
pub mod schedule;
pub mod seeds;
pub mod shard;
pub mod support;
