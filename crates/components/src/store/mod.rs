//! Tests the user's log store. `whitewater_store` chooses and judges the crash states.
//!
//! | module | job |
//! |---|---|
//! | `target` | the running store |
//! | `details` | what its runs have shown |
//! | `capsule` | the file of a failing run |

mod capsule;
mod details;
#[cfg(not(target_family = "wasm"))]
mod target;

use crate::kind::results::parse_details;
use crate::kind::{Descriptor, ScenarioInfo};

/// The store of the vote, the log and the snapshot.
pub static STORE: Descriptor = Descriptor {
    key: "store",
    noun: "log store",
    commands: &["store"],
    scenarios: &[
        ScenarioInfo {
            name: "store/crash",
            about: "A kill or a power failure after any file operation.",
            waits: false,
        },
        ScenarioInfo {
            name: "store/second-crash",
            about: "The store recovers from a crash, runs on, and crashes again.",
            waits: false,
        },
        ScenarioInfo { name: "store/failed-fsync", about: "One fsync returns an I/O error.", waits: false },
        ScenarioInfo {
            name: "store/full-disk",
            about: "From one call on, there is no space for new data or a new name.",
            waits: false,
        },
        ScenarioInfo {
            name: "store/flipped-bit",
            about: "One bit of a file is flipped. Needs a store that declares `detects_corruption`.",
            waits: false,
        },
        ScenarioInfo {
            name: "store/aged",
            about: "Crashes after clean restarts, many snapshots and conflicting ones.",
            waits: false,
        },
        ScenarioInfo {
            name: "store/segments",
            about: "Truncations and compactions at and across the ends of segments.",
            waits: false,
        },
        ScenarioInfo {
            name: "store/values",
            about: "Values of up to 1 MiB, and large batches.",
            waits: false,
        },
        ScenarioInfo {
            name: "store/long",
            about: "Thousands of entries, and many compactions.",
            waits: false,
        },
        ScenarioInfo {
            name: "store/cleanup",
            about: "Old files are deleted, also after a kill, and late compactions do no harm.",
            waits: false,
        },
    ],
    default_runs: 48,
    protocol: whitewater_clients::STORE_PROTOCOL,
    capsule_format: "whitewater/store",
    run_format: "whitewater/store-run",
    has_overlapping_failures: true,
    has_standalone_facts: false,
    parse_capsule: capsule::parse,
    parse_details: parse_details::<details::StoreDetails>,
    #[cfg(not(target_family = "wasm"))]
    start: target::start,
};
