//! The systems under test: Whitewater's own Raft node with its planted bugs, and Raft crates of other projects.
//!
//! Each system has one adapter, which connects it to the simulated world through the contract of
//! [`whitewater_sim::replica`]. The world provides what a library leaves to its user: disk, timers and state machine.
//! [`bugs`] lists the mistakes that can be planted in Whitewater's own node.

mod adapters;
pub mod program;
pub mod whitewater;

pub use crate::adapters::noraft;
#[cfg(feature = "omnipaxos")]
pub use crate::adapters::omnipaxos;
#[cfg(feature = "openraft")]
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
pub struct Listed {
    /// The name in scenario files and on the command line.
    pub name: &'static str,
    /// A description in one sentence.
    pub about: &'static str,
    /// The version of the implementation.
    pub version: &'static str,
    /// What a scenario can set for this system: its options and bugs, each described in a few words.
    pub supports: &'static [&'static str],
    /// Creates a runner for this system.
    pub runner: fn() -> Box<dyn Runner>,
}

/// A function that makes the runner of a system. It is compiled here, once; a closure in a constant would be compiled again in
/// each crate that uses the constant, and the whole simulated world with it.
macro_rules! runner {
    ($system:ty) => {{
        #[inline(never)]
        fn make() -> Box<dyn Runner> {
            Box::new(Simulation::<$system>::new())
        }
        make
    }};
}

/// The systems that come with Whitewater. They pass every scenario, except for the failures listed in
/// `reports/found.md`.
pub const SYSTEMS: &[Listed] = &[
    Listed {
        name: "whitewater",
        about: "Our own node: Raft as in the paper, with conflict hints and snapshots.",
        version: env!("CARGO_PKG_VERSION"),
        supports: &[
            "the options entries_per_append (1 to 65536), snapshot_every (applied entries, 0 for never) and snapshot_pieces (1 to 1000)",
            "the production features pre_vote, check_quorum, read_index and lease_reads (0 or 1), lease_drift (in percent) and max_in_flight (entries, 0 for no limit)",
            "transfers of leadership",
            "changes of the members, from the option members on (how many nodes the cluster begins with), and single_changes (0 or 1)",
            "planted bugs, and the options honest_after and honest_in (a step) to try which steps of one decided a run",
        ],
        runner: runner!(whitewater::Whitewater),
    },
    Listed {
        name: "noraft",
        about: "The crate noraft: sans-I/O, actions to carry out after each call.",
        version: "0.7",
        supports: &[
            "the option snapshot_every (applied entries, 0 for never)",
            "changes of the members, from the option members on (how many nodes the cluster begins with)",
        ],
        runner: runner!(noraft::Noraft),
    },
    #[cfg(feature = "raft-rs")]
    Listed {
        name: "raft-rs",
        about: "The crate raft, TiKV's: driven by ticks, with a Ready loop; its timeouts are drawn from the seed.",
        version: "0.7",
        supports: &[
            "the options progress (0 or 1) and snapshot_every (applied entries, 0 for never)",
            "the production features pre_vote, check_quorum and read_index (0 or 1)",
            "transfers of leadership",
            "changes of the members, from the option members on (how many nodes the cluster begins with), and single_changes (0 or 1)",
        ],
        runner: runner!(raft_rs::RaftRs),
    },
];

/// Published libraries, each behind a feature of its own. They need not pass every scenario: most have mistakes, and the
/// others have their own rules. `reports/found.md` says what was found in them.
pub const BROKEN: &[Listed] = &[
    #[cfg(feature = "omnipaxos")]
    Listed {
        name: "omnipaxos",
        about: "The crate omnipaxos: Sequence Paxos, for `--set network.in_order=true`; a restarted node may be locked out.",
        version: "0.2.4",
        supports: &[],
        runner: runner!(omnipaxos::Omnipaxos),
    },
    #[cfg(feature = "openraft")]
    Listed {
        name: "openraft",
        about: "The crate openraft, Databend's: asynchronous, on a runtime with the time of the simulation.",
        version: "0.9.25",
        supports: &[],
        runner: runner!(openraft::Openraft),
    },
    #[cfg(feature = "raft-consensus")]
    Listed {
        name: "raft-consensus",
        about: "The crate raft-consensus: callbacks; it commits entries of earlier terms.",
        version: "0.4.0",
        supports: &[],
        runner: runner!(raft_consensus::RaftConsensus),
    },
    #[cfg(feature = "raft-io")]
    Listed {
        name: "raft-io",
        about: "The crate raft-io: sans-I/O, driven by ticks; its commit index may go back.",
        version: "1.0.0",
        supports: &[
            "the options max_batch (entries), read_index (0 or 1) and snapshot_every (entries, 0 for never)",
            "changes of the members, from the option members on (how many nodes the cluster begins with)",
        ],
        runner: runner!(raft_io::RaftIo),
    },
    #[cfg(feature = "raftbare")]
    Listed {
        name: "raftbare",
        about: "The crate raftbare, predecessor of noraft: voters compare last indexes and not terms.",
        version: "0.2.2",
        supports: &[],
        runner: runner!(raftbare::Raftbare),
    },
    #[cfg(feature = "raftlog")]
    Listed {
        name: "raftlog",
        about: "The crate raftlog, the Raft of Frugalos: a stream to poll; it commits too much after late answers.",
        version: "0.6.0",
        supports: &[],
        runner: runner!(raftlog::Raftlog),
    },
    #[cfg(feature = "sailing")]
    Listed {
        name: "sailing",
        about: "The crate sailing-proto: sans-I/O, with deferred writes; before its first release.",
        version: "0.0.0",
        supports: &[],
        runner: runner!(sailing::Sailing),
    },
];
