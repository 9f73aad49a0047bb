//! Explains runs that are safe but do not make the required progress: liveness stalls and unmet
//! scenario expectations.
//!
//! | subject | file |
//! |---|---|
//! | a cluster that does not recover | `stalled_cluster` |
//! | who led, and who deposed each leader | `leaders` |
//! | who is a member, and what a stuck node last did | `final_state` |
//! | no leader is elected | `no_leader`, `vote_refusals`, `removed_node` |
//! | a follower keeps rejecting entries | `rejections` |
//! | a membership change, leadership transfer or read that does not complete | `stuck_requests` |
//! | the first step that should have advanced the cluster | `chain` |
//! | a reply that may have come after its call timed out | `late_replies` |
//! | a snapshot transfer that does not end | `endless_snapshot` |
//! | a node that is correct but slow | `slow_nodes`, `slow_progress` |
//! | the crashes that the simulator causes after fault injection ends | `recovery_phase` |
//! | an unmet expectation | `expectations` |
//! | where the time of an outage went | `outage`, `obstacles` |
//! | the request that waited, and what its node did with it | `slow_request` |
//! | which messages were sent, and what each node did | `traffic` |

mod capacity;
mod chain;
mod duration;
mod endless_snapshot;
mod expectations;
mod final_state;
mod late_replies;
mod leaders;
mod lost_request;
mod no_leader;
mod obstacles;
mod outage;
mod recovery_phase;
mod rejections;
mod removed_node;
mod slow_nodes;
mod slow_progress;
mod slow_request;
mod stalled_cluster;
mod stuck_requests;
mod traffic;
mod vote_refusals;
