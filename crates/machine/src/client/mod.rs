//! The Rust client: the trait that users implement, and the code that answers requests with it.

pub(crate) mod cargo_test;
pub(crate) mod env;
pub(crate) mod local_host;
pub(crate) mod machine;
pub(crate) mod panics;
mod saved_calls;
pub(crate) mod serve;
