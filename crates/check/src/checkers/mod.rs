//! The checkers: one file for each property, and one folder for each feature that has several.
//!
//! Each checker keeps its own state, examines what changed in a step, and reports violations. A
//! checker does not read another checker's state; shared state is passed in as arguments.

pub(crate) mod acknowledged;
pub(crate) mod acknowledged_matches;
pub(crate) mod commit_durability;
pub(crate) mod committed_by_the_rule;
pub(crate) mod elected_by_a_quorum;
pub(crate) mod election_safety;
pub(crate) mod exactly_once;
pub(crate) mod figure_2;
pub(crate) mod leader_append_only;
pub(crate) mod leader_completeness;
pub(crate) mod linearizability;
pub(crate) mod log_matching;
pub(crate) mod membership;
pub(crate) mod monotonicity;
pub(crate) mod one_vote_a_term;
pub(crate) mod persist_before_send;
pub(crate) mod pre_vote;
pub(crate) mod reads;
pub(crate) mod snapshots;
pub(crate) mod state_machine_safety;
pub(crate) mod stays_with_leader;
pub(crate) mod terms_go_up;
pub(crate) mod transfer;
