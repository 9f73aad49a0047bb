//! Items that are public only because other crates of the workspace need them. They may change in any release.

pub mod departures;
mod duration;
pub mod exercised;
pub mod facts;
pub mod window;

pub use duration::ExactDuration;
