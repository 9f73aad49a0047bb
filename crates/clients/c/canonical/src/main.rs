//! The command `whitewater` with the system `canonical`: canonical/raft, the C library under dqlite, LXD and MicroK8s.
//!
//! | file | what it has |
//! |---|---|
//! | `server.c`, `server.h` | the library's interfaces to disk, network, clock and state machine, as a list of requests |
//! | `words.c`, `words.h` | entries, configurations and messages in the library's words |
//! | `heap.c`, `heap.h` | the library's memory, which a crash frees |
//! | `server.rs` | the same behind a safe interface |
//! | `message.rs` | what servers send to each other, and what the checks see of it |
//! | `adapter.rs` | events and effects of the simulator |

mod adapter;
mod message;
mod server;

use std::process::ExitCode;
use whitewater::prelude::*;

const CANONICAL: Listed = Listed {
    name: "canonical",
    about: "The canonical/raft C library, from dqlite, LXD and MicroK8s.",
    version: "0.15.0",
    supports: &["pre_vote (0 or 1) and snapshot_every (applied entries, 0 for never)"],
    runner: || Box::new(Simulation::<adapter::Canonical>::new()),
};

fn main() -> ExitCode {
    whitewater::main_with(&[CANONICAL])
}
