//! Checks that the cluster recovers, and decides when a fault excuses it.

pub(crate) mod configurations;
pub(crate) mod excuse;
pub(crate) mod health;
pub(crate) mod livelock;
pub(crate) mod quorum;
pub(crate) mod settle;
pub(crate) mod step_down;
