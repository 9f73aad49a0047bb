//! Measures how well planted bugs are found, shrunk and explained.

pub mod blame_check;
pub(crate) mod scan;
pub mod smallest;
pub mod zoo;
