//! Items that are public only because other crates of the workspace need them. They may change in any release.

pub mod departures;
mod duration;
pub mod exercised;
pub mod facts;
pub mod window;

pub use duration::ExactDuration;

pub(crate) const STALE_READ: &str = "stale read: ";

/// Returns true if this fact of a violation is a read that was served from an outdated state.
#[must_use]
pub fn is_stale_read(sentence: &str) -> bool {
    sentence.starts_with(STALE_READ)
}
