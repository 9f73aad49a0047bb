//! The adapters for the state machines of openraft.
//!
//! Its versions share most names but no types, so each version's module compiles the files in `common` against its own
//! `openraft`. What differs is in that module: `spec` for the user, `types` for values and `calls` for the machine.

#![allow(clippy::duplicate_mod, reason = "`common` is compiled once for each version")]

#[cfg(feature = "openraft-0-10")]
pub mod v0_10;
#[cfg(feature = "openraft")]
pub(crate) mod v0_9;

use crate::client::machine::BoxError;
use std::any::{Any, type_name};
use std::fmt::Display;

/// The number as a node ID.
///
/// # Panics
///
/// If `Id` is neither an unsigned integer nor a string.
#[must_use]
#[allow(unreachable_pub, reason = "only the adapter for 0.10 exports it")]
pub fn default_node_id<Id: Clone + 'static>(number: u8) -> Id {
    let candidates: [&dyn Any; 7] = [
        &number,
        &u16::from(number),
        &u32::from(number),
        &u64::from(number),
        &u128::from(number),
        &usize::from(number),
        &number.to_string(),
    ];
    let id = candidates.into_iter().find_map(<dyn Any>::downcast_ref).cloned();
    id.unwrap_or_else(|| panic!("no default for IDs of type `{}`; implement `node_id`", type_name::<Id>()))
}

fn failed<E: Display>(call: &'static str) -> impl FnOnce(E) -> BoxError {
    move |error| format!("`{call}` failed: {error}").into()
}
