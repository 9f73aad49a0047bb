//! What a passing test of a state machine has not tested, each with its remedy.

use whitewater_machine::internal::{Declarations, Evidence, Exclusion};

/// A common limit for lines and buffers. A generator that stays below it has not tested large values.
const LARGE_COMMAND_BYTES: u64 = 64 << 10;

/// A state whose collections stay below this size has a fixed set of keys.
const LARGE_COLLECTION_ITEMS: u64 = 100;

const PERMANENT_GAPS: [&str; 2] = [
    "what apply does only on the node that proposed a command, because no replica proposes",
    "caches and side effects outside the compared state, and dependence on the host's name or speed; see \"Limits\" in machine-checks.md",
];

pub(super) fn coverage_gaps(
    declared: &Declarations,
    evidence: &Evidence,
    has_old_build: bool,
    has_disk_runs: bool,
) -> Vec<String> {
    let gaps = [
        (
            declared.durable && evidence.restarts_with_state == 0,
            "durable state; the compared state was empty after every restart, so add what is in the files",
        ),
        (
            evidence.restarts_with_index > 0 && evidence.restores > 0 && evidence.live_indexes == 0,
            "a stale applied index after a restore; the reported index changed only at restarts",
        ),
        (declared.no_snapshots, "snapshots; the state machine declares that it has none"),
        (
            declared.durable && evidence.crashes == 0,
            "crashes inside apply and restore; mark crash points between writes",
        ),
        (
            declared.durable && declared.allows(Exclusion::PowerFailures) && !has_disk_runs,
            "missing fsyncs and full disks; run machine/disk, which needs Linux",
        ),
        (
            declared.closes && declared.durable && !declared.interruptible && declared.is_current(),
            "shutdowns inside a call; if yours cancels running calls, see \"Shutdowns\" in machine-checks.md",
        ),
        (
            declared.is_current() && evidence.largest_command < LARGE_COMMAND_BYTES,
            "large values; draw them with the random source's `text` or `bytes`, and run machine/replicas",
        ),
        (
            declared.is_current()
                && evidence.largest_collection.is_some_and(|items| items < LARGE_COLLECTION_ITEMS),
            "states with many keys; draw keys with the random source's `text`, and make any command that clears the state rare",
        ),
        (
            !declared.is_current(),
            "large values and indexes, stream errors, entries that hashicorp/raft repeats; update the client (`whitewater refresh`)",
        ),
        (
            evidence.other_processes == 0 && !declared.hash_seeds,
            "global variables that differ between processes; raise the budget",
        ),
        (evidence.other_processes == 0, "time zones; raise the budget"),
        (evidence.missing_zones > 0, "time zones; install tzdata"),
        // The Python client, which declares `hash_seeds`, simulates every clock but that of C code.
        (
            !declared.simulated_clock && !declared.hash_seeds,
            "uses of the real clock that take over a second to show; read the simulated clock",
        ),
        (
            !declared.deduplicates,
            "retried commands; if they must take effect once, declare `deduplicates` in your test",
        ),
        // Under a test runner, the project key `old_machine` is ignored.
        (!has_old_build, "upgrades of the state machine; pass --old-machine, or put it in WHITEWATER_ARGS"),
        (
            has_old_build && !declared.has_version_gate(),
            "rolling upgrades; declare `rolling_upgrades` in your test, and draw no new command while `upgrading`",
        ),
        (
            has_old_build && declared.has_version_gate() && !declared.rollbacks,
            "rollbacks; if a node may return to the old build, declare `rollbacks` in your test",
        ),
    ];
    let mut gaps =
        Vec::from_iter(gaps.into_iter().filter(|(is_gap, _)| *is_gap).map(|(_, text)| text.to_owned()));
    gaps.extend(evidence.largest_upgraded_collection.filter(|items| *items >= LARGE_COLLECTION_ITEMS).map(|items| {
        format!("upgrades of a collection with over {items} items; if a migration works in batches, make them smaller")
    }));
    gaps.extend(PERMANENT_GAPS.map(str::to_owned));
    if !declared.excludes.is_empty() {
        let names = declared.excludes.iter().map(|name| serde_json::json!(name).to_string().replace('"', ""));
        gaps.push(format!("what the machine or its adapter excludes: {}", Vec::from_iter(names).join(", ")));
    }
    gaps
}
