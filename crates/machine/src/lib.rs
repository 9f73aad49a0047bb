//! Tests a replicated state machine: replicas that reach an index by different paths must have equal
//! states and results.
//!
//! Implement [`Machine`], or describe an existing state machine to an adapter such as [`Service`]. Then
//! pass it to [`assert_machine`] in a test, or to [`serve`] in a program that
//! `whitewater.toml` names. The guide is `state-machines.md` in the manual.
//!
//! ```no_run
//! use std::fmt::Debug;
//! use whitewater_machine::{BoxError, Entry, Env, Machine, Random, Snapshot};
//!
//! struct Counter(u64);
//!
//! impl Machine for Counter {
//!     fn start(_: &Env) -> Self {
//!         Self(0)
//!     }
//!     fn command(&self, random: &mut Random) -> Vec<u8> {
//!         vec![random.below(10) as u8]
//!     }
//!     fn apply(&mut self, entry: &Entry) -> impl Debug {
//!         self.0 += u64::from(entry.command()[0]);
//!         self.0
//!     }
//!     fn snapshot(&mut self) -> Snapshot {
//!         self.0.to_le_bytes().to_vec().into()
//!     }
//!     fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
//!         self.0 = u64::from_le_bytes(data.try_into()?);
//!         Ok(())
//!     }
//!     fn state(&self) -> impl Debug {
//!         self.0
//!     }
//! }
//!
//! whitewater_machine::serve::<Counter>();
//! ```

mod adapters;
mod awkward;
mod client;
mod declarations;
mod engine;
mod folder;
#[doc(hidden)]
pub mod internal;
mod protocol;
mod random;

#[cfg(feature = "openraft")]
pub use crate::adapters::openraft::v0_9::{Openraft, OpenraftCommand, OpenraftSpec};
#[cfg(feature = "openraft-0-10")]
pub use crate::adapters::openraft::v0_10 as openraft_0_10;
pub use crate::adapters::service::{Service, ServiceSpec};
pub use crate::client::env::Env;
pub use crate::client::machine::{BoxError, Machine, Snapshot};
pub use crate::client::serve::{assert_machine, serve};
pub use crate::declarations::Exclusion;
pub use crate::protocol::Entry;
pub use crate::random::Random;
