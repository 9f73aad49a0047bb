//! Checks that the cluster recovers, and decides when a fault excuses it.

pub(crate) mod agreement;
pub(crate) mod configurations;
pub(crate) mod diagnosis;
pub(crate) mod exchanges;
pub(crate) mod excuse;
pub(crate) mod health;
pub(crate) mod livelock;
pub(crate) mod passive_stages;
pub(crate) mod probes;
pub(crate) mod quorum;
pub(crate) mod recovery;
mod stage;
pub mod stall;
pub(crate) mod step_down;
pub(crate) mod storm;
