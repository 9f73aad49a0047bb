//! Embeds the line protocol reference and the Python, Go and Java files that `whitewater new` writes,
//! so that an installed command needs no checkout.
//!
//! This crate has no stable API. Use `whitewater_systems::program` to read the reference or the Python files.

#[doc(hidden)]
pub mod internal;
