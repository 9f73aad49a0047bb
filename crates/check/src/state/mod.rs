//! The model of the cluster that the checkers share.

pub(crate) mod by_term;
pub(crate) mod commits;
pub(crate) mod contacts;
pub(crate) mod logs;
pub(crate) mod model;
pub(crate) mod observations;
pub(crate) mod prefix_hashes;
pub(crate) mod quorums;
pub(crate) mod timeouts;
