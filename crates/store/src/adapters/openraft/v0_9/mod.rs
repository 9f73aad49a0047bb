//! The adapter for the log stores of openraft 0.9.

#[path = "../common/adapter.rs"]
mod adapter;
#[path = "../common/convert.rs"]
mod convert;
#[path = "../common/driver.rs"]
mod driver;

mod calls;
mod local_slot;
mod spec;
mod types;

pub use self::adapter::Openraft;
pub use self::spec::{OpenraftCommand, OpenraftSpec};

use ::openraft;
