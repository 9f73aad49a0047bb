//! What runs in the user's program.

pub(crate) mod serve;
pub(crate) mod store;
pub(crate) mod wrong_read;
