//! The adapters for the log stores of openraft.
//!
//! Its versions share most names but no types, so each version's module compiles the files in `common` against its own
//! `openraft`. What differs is in that module: `spec` for the user, `types` for values and `calls` for the store.

#![allow(clippy::duplicate_mod, reason = "`common` is compiled once for each version")]

#[cfg(feature = "openraft-0-10")]
pub mod v0_10;
#[cfg(feature = "openraft")]
pub(crate) mod v0_9;

use crate::client::store::BoxError;
use std::fmt::Display;

fn failed<E: Display>(call: &'static str) -> impl FnOnce(E) -> BoxError {
    move |error| format!("`{call}` failed: {error}").into()
}
