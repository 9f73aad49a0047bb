//! The adapter for clusters of openraft 0.10.

#[path = "../common/clients.rs"]
mod clients;
#[path = "../common/convert.rs"]
mod convert;
#[path = "../common/describe.rs"]
mod describe;
#[path = "../common/disk.rs"]
mod disk;
#[path = "../common/io.rs"]
mod io;
#[path = "../common/members.rs"]
mod members;
#[path = "../common/network.rs"]
mod network;
#[path = "../common/options.rs"]
mod options;
#[path = "../common/server.rs"]
mod server;
#[path = "../common/snapshot.rs"]
mod snapshot;
#[path = "../common/state_machine.rs"]
mod state_machine;
#[path = "../common/system.rs"]
mod system;
#[path = "../common/wire.rs"]
mod wire;

mod calls;
mod config;
mod runtime;
mod snapshot_transfer;
mod status;
mod storage;
mod transport;
mod watch;

pub use self::options::Openraft;
pub use self::server::Server;
pub use self::wire::Wire;

use self::config::VersionState;
use super::executor;
use super::habits::{Choices, Habits};
use ::openraft_0_10 as openraft;
use openraft::EmptyNode;
use openraft::type_config::alias;
use std::collections::BTreeSet;

openraft::declare_raft_types!(
    /// openraft's type configuration: commands and node IDs are both `u64`.
    pub Types:
        D = u64,
        R = (),
        Node = EmptyNode,
        AsyncRuntime = runtime::Runtime,
);

type Raft = openraft::Raft<Types, io::SimulatedIo>;
type LeaderId = alias::LeaderIdOf<Types>;
type Vote = alias::VoteOf<Types>;
type LogId = alias::LogIdOf<Types>;
type LogEntry = alias::EntryOf<Types>;
type RaftMembership = alias::MembershipOf<Types>;
type StoredMembership = alias::StoredMembershipOf<Types>;
type Snapshot = alias::SnapshotOf<Types, Vec<u8>>;
type AppendEntriesRequest = openraft::raft::AppendEntriesRequest<Types>;

fn new_membership(voter_sets: Vec<BTreeSet<u64>>, nodes: BTreeSet<u64>) -> RaftMembership {
    RaftMembership::new_with_defaults(voter_sets, nodes)
}
