//! The adapter for the state machines of openraft 0.10, from 0.10.0-alpha.33 on.
//!
//! The adapter and your crate must use the same copy of openraft. If yours comes from Git or a path, name that source
//! under `[patch.crates-io]` in your workspace's manifest too.

#[path = "../common/adapter.rs"]
mod adapter;
#[path = "../common/builder.rs"]
mod builder;
#[path = "../common/convert.rs"]
mod convert;
#[path = "../common/driver.rs"]
mod driver;

mod calls;
mod no_network;
mod responders;
mod single_node;
mod spec;
mod types;
#[doc(hidden)]
pub mod values;

pub use self::adapter::Openraft;
pub use self::spec::{OpenraftCommand, OpenraftSpec};

use ::openraft_0_10 as openraft;
