//! Adapters for clusters of openraft 0.9 and 0.10.
//!
//! The two versions share most names but no types, so each version's module compiles the files in `common` against its own
//! `openraft`. What differs is in that module: the traits (`runtime`, `storage`, `transport`), the settings (`config`) and the
//! application's calls (`calls`).
//!
//! openraft is asynchronous. It runs on a single-threaded executor with virtual time, with storage and a network that queue
//! its requests. After each event the adapter runs all tasks until they block, then executes the queued requests in order.
//! The interval timer fires at openraft's next sleep deadline.
//!
//! In openraft a term can have several successive leaders, and a (term, node) pair plays the role
//! of Raft's term. The simulator's term encodes this pair: the term in the high bits and the node in
//! the low eight. openraft's flag for a vote granted by a quorum is persisted alongside the vote.
//!
//! openraft numbers entries from 0, so its entry `i` has index `i + 1` here. The first entry is the
//! initial membership, which the simulator knows, and so appears as a no-op.

#![allow(clippy::duplicate_mod, reason = "`common` is compiled once for each version")]

mod executor;
mod habits;
#[cfg(feature = "openraft-0-10")]
pub mod v0_10;
#[cfg(feature = "openraft")]
pub mod v0_9;
