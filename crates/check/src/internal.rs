//! Items that are public only because other crates of the workspace need them. They may change in any release.

pub mod exercised;
pub mod window;
