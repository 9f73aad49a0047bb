//! Tests the user's state machine. `whitewater_machine` runs the scripts.
//!
//! | module | job |
//! |---|---|
//! | `target` | the running machine |
//! | `details`, `gaps` | what its runs have shown, and what they have not |
//! | `cause` | the signature of a failure, for grouping and for known failures |
//! | `shrink`, `simplify` | reproducing a failure, and shrinking its script |
//! | `diagnose`, `experiments` | the likely cause, and the runs with one change that are evidence for it |
//! | `steps`, `explain` | the text of the steps and of the difference |
//! | `capsule` | the file of a failing script |

mod capsule;
mod cause;
mod details;
mod diagnose;
mod experiments;
mod explain;
mod gaps;
mod shrink;
mod simplify;
mod steps;
#[cfg(not(target_family = "wasm"))]
mod target;

use crate::kind::results::parse_details;
use crate::kind::{Descriptor, ScenarioInfo};

/// The replicated state machine.
pub static MACHINE: Descriptor = Descriptor {
    key: "machine",
    noun: "state machine",
    commands: &["machine", "old_machine"],
    scenarios: &[
        ScenarioInfo {
            name: "machine/replicas",
            about: "Replicas apply one log, with different snapshots and restarts.",
            waits: false,
        },
        ScenarioInfo {
            name: "machine/upgrade",
            about: "Replicas are upgraded from an old build. Needs `old_machine`.",
            waits: false,
        },
        ScenarioInfo {
            name: "machine/clock",
            about: "A replica applies the log one real second later. Needs a machine without a simulated clock.",
            waits: true,
        },
        ScenarioInfo {
            name: "machine/long-log",
            about: "Replicas apply a log of up to 11,000 entries.",
            waits: false,
        },
        ScenarioInfo {
            name: "machine/disk",
            about: "Replicas get power failures and full disks. Needs a durable machine, and Linux.",
            waits: false,
        },
        ScenarioInfo {
            name: "machine/rolling",
            about: "Replicas with the old build follow a leader with the new one. Needs `old_machine`.",
            waits: false,
        },
    ],
    default_runs: 2_000,
    protocol: whitewater_clients::MACHINE_PROTOCOL,
    capsule_format: "whitewater/machine",
    run_format: "whitewater/machine-run",
    has_overlapping_failures: false,
    has_standalone_facts: true,
    parse_capsule: capsule::parse,
    parse_details: parse_details::<details::MachineDetails>,
    #[cfg(not(target_family = "wasm"))]
    start: target::start,
};
