//! The checkers of PreVote (thesis §9.6).

pub(crate) mod pre_vote_by_the_rule;
pub(crate) mod pre_vote_changes_nothing;
pub(crate) mod pre_vote_quorum;
