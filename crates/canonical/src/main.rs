//! The `whitewater` command with the `canonical` system added: canonical/raft, the C library used
//! by dqlite, LXD and MicroK8s.
//!
//! | file | contents |
//! |---|---|
//! | `server.c`, `server.h` | the library's disk, network, clock and state machine interfaces, recorded as requests |
//! | `words.c`, `words.h` | conversion of entries, configurations and messages to the library's types |
//! | `heap.c`, `heap.h` | the library's heap, which is freed on a crash |
//! | `server.rs` | a safe wrapper around the C code |
//! | `message.rs` | messages between nodes, and their summaries for the checkers |
//! | `adapter.rs` | translation to the simulator's events and effects |

mod adapter;
mod message;
mod server;

use std::process::ExitCode;
use whitewater::SystemEntry;
use whitewater::prelude::*;

const CANONICAL_RAFT_SYSTEM: SystemEntry = SystemEntry {
    name: "canonical",
    about: "The canonical/raft C library, from dqlite, LXD and MicroK8s.",
    version: "0.15.0",
    supports: &["pre_vote (0 or 1) and snapshot_every (applied entries, 0 for never)"],
    runner: || Box::new(Simulation::<adapter::CanonicalRaft>::new()),
};

fn main() -> ExitCode {
    whitewater::main_with(&[CANONICAL_RAFT_SYSTEM])
}
