//! The checkers of leadership transfer (thesis §3.10).

pub(crate) mod completed_transfers;
pub(crate) mod transfer_by_the_rule;
