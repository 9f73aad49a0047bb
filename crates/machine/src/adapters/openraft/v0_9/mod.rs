//! The adapter for the state machines of openraft 0.9.

#[path = "../common/adapter.rs"]
mod adapter;
#[path = "../common/builder.rs"]
mod builder;
#[path = "../common/convert.rs"]
mod convert;
#[path = "../common/driver.rs"]
mod driver;

mod calls;
mod spec;
mod types;

pub use self::adapter::Openraft;
pub use self::spec::{OpenraftCommand, OpenraftSpec};

use ::openraft;
