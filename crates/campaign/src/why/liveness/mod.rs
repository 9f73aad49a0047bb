//! Explains runs that break no safety property but fail to do something: stalls and unmet expectations.
//!
//! | subject | file |
//! |---|---|
//! | a cluster that does not recover | `stalled` |
//! | no leader is elected | `no_leader`, `removed_node` |
//! | a follower keeps rejecting entries | `rejections` |
//! | a change, transfer or read that does not complete | `stuck_requests` |
//! | a follower that does not catch up, an election that does not end | `stuck_exchanges` |
//! | a node that is slow rather than wrong | `backlog` |
//! | what the recovery check did | `settle` |
//! | an unmet expectation | `expectations` |

mod backlog;
pub(super) mod expectations;
mod no_leader;
mod rejections;
mod removed_node;
mod settle;
mod stalled;
mod stuck_exchanges;
mod stuck_requests;
