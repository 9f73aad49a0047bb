//! Rules for the features beyond basic Raft.
//!
//! | subject | file |
//! |---|---|
//! | the configuration that a node used, and its source | `configuration` |
//! | a configuration that does not follow from the log | `wrong_configuration` |
//! | a finding that names the misbehaving step | `findings` |
//! | the transfer or pre-vote behind an election | `candidacy` |
//! | reads on a lease, reads on a follower | `leases`, `follower_reads` |
//! | a matchIndex without an ack, a replaced disk | `replication_state` |
//! | a change, transfer or read that does not complete | `stuck_requests` |
//! | a follower that does not catch up, an election that does not end | `stuck_exchanges` |

mod candidacy;
mod configuration;
mod findings;
mod follower_reads;
mod leases;
mod replication_state;
mod stuck_exchanges;
mod stuck_requests;
mod wrong_configuration;
