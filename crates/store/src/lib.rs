//! Tests a Raft log store: after a kill or a power failure at any point, it must load a state that Raft
//! allows.
//!
//! Implement [`Store`], or describe an existing store to an adapter such as [`Service`]. Then pass it to
//! [`assert_store`] in a test, or to [`serve`] in a program that `whitewater.toml` names. The guide
//! is `state-machines.md` in the manual.
//!
//! `whitewater new my-store --kit store --language rust` writes a complete project, and this crate's example `wal`
//! is a write-ahead log in which you can plant bugs.

mod adapters;
mod client;
mod disk;
mod engine;
#[doc(hidden)]
pub mod internal;
mod protocol;
mod recorded_folder;

#[cfg(feature = "openraft")]
pub use crate::adapters::openraft::v0_9::{Openraft, OpenraftCommand, OpenraftSpec};
#[cfg(feature = "openraft-0-10")]
pub use crate::adapters::openraft::v0_10 as openraft_0_10;
pub use crate::adapters::service::{Service, ServiceSpec};
pub use crate::client::serve::{assert_store, serve};
pub use crate::client::store::{BoxError, Store};
pub use crate::protocol::{Entry, Limits, Loaded, Part};
