//! The adapter for the log stores of openraft 0.10, from 0.10.0-alpha.33 on.
//!
//! The adapter and your crate must use the same copy of openraft. If yours comes from Git or a path, name that source
//! under `[patch.crates-io]` in your workspace's manifest too.

#[path = "../common/adapter.rs"]
mod adapter;
#[path = "../common/convert.rs"]
mod convert;
#[path = "../common/driver.rs"]
mod driver;

mod calls;
mod spec;
mod types;

pub use self::adapter::Openraft;
pub use self::spec::{OpenraftCommand, OpenraftSpec};

use ::openraft_0_10 as openraft;
