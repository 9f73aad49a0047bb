//! Adapters for third-party Raft libraries.

pub mod noraft;
#[cfg(feature = "omnipaxos")]
pub mod omnipaxos;
#[cfg(any(feature = "openraft", feature = "openraft-0-10"))]
pub mod openraft;
#[cfg(feature = "raft-consensus")]
pub mod raft_consensus;
#[cfg(feature = "raft-io")]
pub mod raft_io;
#[cfg(feature = "raft-rs")]
pub mod raft_rs;
#[cfg(feature = "raftbare")]
pub mod raftbare;
#[cfg(feature = "raftlog")]
pub mod raftlog;
#[cfg(feature = "sailing")]
pub mod sailing;
