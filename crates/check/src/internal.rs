//! Items that are public only because other crates of the workspace need them. They may change in any release.

pub mod departures;
pub mod exercised;
pub mod facts;
pub mod window;

pub use crate::finding::sentence::is_stale_read;
