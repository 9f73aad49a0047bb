//! The systems under test: the built-in Raft with its planted bugs, and third-party Raft crates.
//!
//! Each system has an adapter that implements [`whitewater_sim::replica`]. The simulator supplies the disk,
//! timers and state machine. [`bugs`] lists the bugs that can be planted in the built-in Raft.

mod adapters;
#[doc(hidden)]
pub mod go_files;
#[cfg(not(target_family = "wasm"))]
pub mod program;
pub mod whitewater;

pub use crate::adapters::noraft;
#[cfg(feature = "omnipaxos")]
pub use crate::adapters::omnipaxos;
#[cfg(any(feature = "openraft", feature = "openraft-0-10"))]
pub use crate::adapters::openraft;
#[cfg(feature = "raft-consensus")]
pub use crate::adapters::raft_consensus;
#[cfg(feature = "raft-io")]
pub use crate::adapters::raft_io;
#[cfg(feature = "raft-rs")]
pub use crate::adapters::raft_rs;
#[cfg(feature = "raftbare")]
pub use crate::adapters::raftbare;
#[cfg(feature = "raftlog")]
pub use crate::adapters::raftlog;
#[cfg(feature = "sailing")]
pub use crate::adapters::sailing;

pub use whitewater::bugs;

use whitewater_sim::run::{Runner, Simulation};

/// A system under test that can be chosen by name.
#[derive(Clone, Copy, Debug)]
pub struct SystemEntry {
    /// The name in scenario files and on the command line.
    pub name: &'static str,
    /// A description in one sentence.
    pub about: &'static str,
    /// The version of the Raft implementation under test.
    pub version: &'static str,
    /// Short phrases describing the supported options and features, shown by `list systems`.
    pub supports: &'static [&'static str],
    /// Creates a runner for this system.
    pub runner: fn() -> Box<dyn Runner>,
}

/// Defines a function that creates a system's runner, so that it is compiled once, in this crate. A
/// closure in a constant would be recompiled, with the whole simulator, in every crate that uses it.
/// The playground uses none of these functions, and does not compile them.
macro_rules! runner {
    ($system:ty) => {{
        #[cfg_attr(target_family = "wasm", inline)]
        #[cfg_attr(not(target_family = "wasm"), inline(never))]
        fn make() -> Box<dyn Runner> {
            Box::new(Simulation::<$system>::new())
        }
        make
    }};
}

/// The systems that come with Whitewater. They pass every scenario, except for the failures listed in
/// `reports/found.md` or in their `supports`.
pub const SYSTEMS: &[SystemEntry] = &[
    SystemEntry {
        name: "whitewater",
        about: "The built-in Raft: the paper's algorithm with conflict hints and snapshots.",
        version: env!("CARGO_PKG_VERSION"),
        supports: &[
            "entries_per_append (1 to 65536)",
            "snapshot_every (applied entries, 0 for never)",
            "snapshot_pieces (chunks per snapshot, 1 to 1000)",
            "pre_vote, check_quorum, read_index and lease_reads (0 or 1)",
            "lease_drift (max clock drift in percent)",
            "max_in_flight (entries, 0 for no limit)",
            "flow_control (0 or 1; by default, 1 in a scenario with sizes)",
            "max_log_bytes (what flow control keeps for followers after a snapshot)",
            "leadership transfer",
            "membership changes (set members to the initial number of voters)",
            "single_changes (1 changes one voter without joint consensus)",
            "recover_wiped (1 resends the log to a follower that lost it; a wiped voter is still unsafe)",
            "planted bugs",
            "honest_after and honest_in (disable the planted bug after or in the given step)",
        ],
        runner: runner!(whitewater::Whitewater),
    },
    SystemEntry {
        name: "noraft",
        about: "The noraft crate: sans-I/O, returns actions after each call.",
        version: "0.7",
        supports: &[
            "snapshot_every (applied entries, 0 for never)",
            "membership changes (set members to the initial number of voters)",
        ],
        runner: runner!(noraft::Noraft),
    },
    #[cfg(feature = "raft-rs")]
    SystemEntry {
        name: "raft-rs",
        about: "TiKV's raft crate: tick-based, with a Ready loop. Timeouts are derived from the seed.",
        version: "0.7",
        supports: &[
            "snapshot_every (applied entries, 0 for never) and entries_per_append",
            "pre_vote, check_quorum and read_index (0 or 1)",
            "leadership transfer",
            "membership changes (set members to the initial number of voters)",
            "single_changes (1 changes one voter without joint consensus)",
            "step_down (0 keeps a removed or demoted leader in office, as the crate does)",
            "guards (1 avoids the crate's known bugs)",
            "the habits of an application, which the manual lists and `test` draws",
        ],
        runner: runner!(raft_rs::RaftRs),
    },
    SystemEntry {
        name: "whitewater-service",
        about: "The built-in Raft through the API that services use, with CheckQuorum always on.",
        version: env!("CARGO_PKG_VERSION"),
        supports: &[
            "the options of whitewater, except single_changes and recover_wiped",
            "detection of empty and outdated disks (set members to the initial number of voters)",
            "planted bugs of its own, such as admits-empty-voter",
            "membership changes in which a new voter is a learner first (so membership/old-majority-lost fails)",
        ],
        runner: runner!(whitewater::service::ServiceApiSystem),
    },
];

/// Published consensus libraries, each behind a Cargo feature. They are not expected to pass every
/// scenario: most have known bugs, and the rest depart from the Raft paper's rules. See
/// `reports/found.md`.
pub const THIRD_PARTY: &[SystemEntry] = &[
    #[cfg(feature = "omnipaxos")]
    SystemEntry {
        name: "omnipaxos",
        about: "The omnipaxos crate (Sequence Paxos). Needs `--set network.in_order=true`. \
                Known bug: a restarted node can be locked out.",
        version: "0.2.4",
        supports: &[],
        runner: runner!(omnipaxos::Omnipaxos),
    },
    #[cfg(feature = "openraft")]
    SystemEntry {
        name: "openraft",
        about: "Databend's openraft crate: async, on a runtime driven by simulated time.",
        version: "0.9.26",
        supports: &[
            "entries_per_append (1 to 65536) and read_index (0 or 1)",
            "snapshot_every (committed entries, 0 for never) and snapshot_pieces (1 to 1000)",
            "recover_wiped (1 requires the leader to resend the log to a follower that lost it)",
            "membership changes (set members to the initial number of voters)",
        ],
        runner: runner!(openraft::v0_9::Openraft),
    },
    #[cfg(feature = "openraft-0-10")]
    SystemEntry {
        name: "openraft-0-10",
        about: "openraft 0.10, with pipelined replication and asynchronous writes.",
        version: "0.10.2",
        supports: &[
            "entries_per_append (1 to 65536)",
            "snapshot_every (committed entries, 0 for never) and snapshot_pieces (1 to 1000)",
            "pre_vote, read_index and lease_reads (0 or 1)",
            "lease_drift (max clock drift in percent)",
            "recover_wiped (1 resends the log to a follower that lost it)",
            "leadership transfer",
            "membership changes (set members to the initial number of voters)",
            "single_changes (1 changes one voter without joint consensus)",
        ],
        runner: runner!(openraft::v0_10::Openraft),
    },
    #[cfg(feature = "raft-consensus")]
    SystemEntry {
        name: "raft-consensus",
        about: "The raft-consensus crate: callback-based. Known bug: commits entries from earlier terms.",
        version: "0.4.0",
        supports: &[],
        runner: runner!(raft_consensus::RaftConsensus),
    },
    #[cfg(feature = "raft-io")]
    SystemEntry {
        name: "raft-io",
        about: "The raft-io crate: sans-I/O, tick-based. Known bug: commitIndex can decrease.",
        version: "1.0.0",
        supports: &[
            "max_batch (entries), read_index (0 or 1), snapshot_every (entries, 0 for never)",
            "membership changes (set members to the initial number of voters)",
        ],
        runner: runner!(raft_io::RaftIo),
    },
    #[cfg(feature = "raftbare")]
    SystemEntry {
        name: "raftbare",
        about: "The raftbare crate, noraft's predecessor. Known bug: voters ignore the last log term.",
        version: "0.2.2",
        supports: &[],
        runner: runner!(raftbare::Raftbare),
    },
    #[cfg(feature = "raftlog")]
    SystemEntry {
        name: "raftlog",
        about: "The raftlog crate from Frugalos: a polled stream. Known bug: stale replies commit entries.",
        version: "0.6.0",
        supports: &[],
        runner: runner!(raftlog::Raftlog),
    },
    #[cfg(feature = "sailing")]
    SystemEntry {
        name: "sailing",
        about: "The sailing-proto crate (pre-release): sans-I/O, with deferred writes.",
        version: "0.0.0",
        supports: &[],
        runner: runner!(sailing::Sailing),
    },
];
