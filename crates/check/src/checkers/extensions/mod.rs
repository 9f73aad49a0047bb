//! Checkers that extend a property to admin requests, PreVote, reads and snapshots.

pub(crate) mod acknowledged_changes;
pub(crate) mod completed_transfers;
pub(crate) mod configuration_use;
pub(crate) mod configurations;
pub(crate) mod pre_vote_quorum;
pub(crate) mod read_quorum;
pub(crate) mod snapshot_chunks;
