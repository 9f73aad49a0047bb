//! The liveness check: the cluster must recover after faults end, unless a remaining injected fault
//! makes recovery impossible.

pub(crate) mod allowances;
pub(crate) mod capacity;
pub(crate) mod configurations;
pub(crate) mod convergence;
pub(crate) mod delivery_times;
pub(crate) mod diagnosis;
pub(crate) mod health;
pub(crate) mod livelock;
mod load;
mod lost_nodes;
pub(crate) mod message_storm;
pub(crate) mod passive_stages;
pub(crate) mod probes;
pub(crate) mod quorum;
pub(crate) mod recovery;
pub(crate) mod skip_reasons;
mod stage;
pub mod stall;
pub(crate) mod step_down;
