//! Measures how well deliberately injected bugs are found, shrunk and explained.

pub mod blame_check;
pub(crate) mod scan;
pub mod smallest;
pub mod zoo;
