//! The names that this crate and its prelude had in earlier releases. They keep working, but are hidden from the
//! documentation.

#[doc(hidden)]
pub use whitewater_systems::Listed;
