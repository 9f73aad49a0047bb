//! Tests a Raft log store: after a kill or a power failure at any point, it must load a state that Raft
//! allows.
//!
//! Implement [`Store`], or describe an existing store to an adapter such as [`Service`]. Then pass it to
//! `whitewater::assert_store` in a test, or to [`serve`] in a program that `whitewater.toml` names. The guide
//! is `log-stores.md` in the manual.
//!
//! ```no_run
//! use std::fs::{self, File};
//! use std::io::Write;
//! use std::path::{Path, PathBuf};
//! use whitewater_store::{BoxError, Loaded, Part, Store};
//!
//! struct VoteFile(PathBuf);
//!
//! impl Store for VoteFile {
//!     const PARTS: &[Part] = &[Part::Vote];
//!
//!     fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
//!         let mut loaded = Loaded::default();
//!         if dir.join("vote").exists() {
//!             (loaded.term, loaded.vote) = serde_json::from_slice(&fs::read(dir.join("vote"))?)?;
//!         }
//!         Ok((Self(dir.to_owned()), loaded))
//!     }
//!     fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
//!         let mut file = File::create(self.0.join("vote.new"))?;
//!         file.write_all(&serde_json::to_vec(&(term, vote))?)?;
//!         file.sync_all()?;
//!         Ok(fs::rename(self.0.join("vote.new"), self.0.join("vote"))?)
//!     }
//!     fn sync(&mut self) -> Result<(), BoxError> {
//!         Ok(File::open(&self.0)?.sync_all()?)
//!     }
//! }
//!
//! whitewater_store::serve::<VoteFile>();
//! ```

mod adapters;
mod client;
mod disk;
mod engine;
#[doc(hidden)]
pub mod internal;
mod protocol;

#[cfg(feature = "openraft")]
pub use crate::adapters::openraft::{Openraft, OpenraftSpec};
pub use crate::adapters::service::{Service, ServiceSpec};
pub use crate::client::serve::serve;
pub use crate::client::store::{BoxError, Store};
pub use crate::protocol::{Entry, Loaded, Part};
