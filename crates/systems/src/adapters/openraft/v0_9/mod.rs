//! The adapter for clusters of openraft 0.9.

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
mod status;
mod storage;
mod transport;

pub use self::options::Openraft;
pub use self::server::Server;
pub use self::wire::Wire;

use self::config::VersionState;
use super::executor;
use super::habits::{Choices, Habits};
use ::openraft;
use openraft::EmptyNode;
use std::collections::BTreeSet;
use std::io::Cursor;

openraft::declare_raft_types!(
    /// openraft's type configuration: commands and node IDs are both `u64`.
    pub Types:
        D = u64,
        R = (),
        NodeId = u64,
        Node = EmptyNode,
        Entry = openraft::Entry<Types>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = runtime::Runtime,
);

type Raft = openraft::Raft<Types>;
type LeaderId = openraft::LeaderId<u64>;
type Vote = openraft::Vote<u64>;
type LogId = openraft::LogId<u64>;
type LogEntry = openraft::Entry<Types>;
type RaftMembership = openraft::Membership<u64, EmptyNode>;
type StoredMembership = openraft::StoredMembership<u64, EmptyNode>;
type Snapshot = openraft::Snapshot<Types>;
type AppendEntriesRequest = openraft::raft::AppendEntriesRequest<Types>;

fn new_membership(voter_sets: Vec<BTreeSet<u64>>, nodes: BTreeSet<u64>) -> RaftMembership {
    RaftMembership::new(voter_sets, nodes)
}
