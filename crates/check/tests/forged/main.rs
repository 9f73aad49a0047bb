//! Tests the property checkers with handwritten event traces. Each checker must reject a trace
//! that violates its property, and accept a similar valid trace.

mod audits;
mod clients;
mod effect_timing;
mod extensions;
mod figure_2;
mod harness;
mod invalid_input;
mod invariants;
mod leaders;
mod manual;
mod markers;
mod members;
mod pre_votes;
mod quorums;
mod safety;
mod snapshot_states;
mod snapshots;
mod unfinished_steps;
mod variations;
mod vote_and_transfer_rules;
