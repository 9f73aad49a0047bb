//! Conformance tests for the extended Raft paper, one per rule: figure 2, §5.1 to §5.4.2, the
//! implemented parts of §7 and §8, and figures 7 and 8. Each test's name states the rule.

mod commitment;
mod durability;
mod election;
mod figures;
mod invalid_input;
mod replication;
mod snapshot_chunks;
mod snapshots;
mod terms;
