//! What the runs exercised, so that a pass can say what it means.

use crate::engine::script::Scenario;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_machine::internal::decimal;

/// Counts over runs. The result of merging does not depend on the order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Evidence {
    /// The recorded writes, syncs and changes of names.
    pub file_operations: u64,
    /// The folders that the store was asked to open. Equal ones within a run count once.
    pub crash_states: u64,
    /// The recoveries after which the store ran on and crashed again.
    pub second_crashes: u64,
    /// The sessions in which an fsync failed.
    pub failed_fsyncs: u64,
    /// The sessions in which the disk was full.
    pub full_disks: u64,
    /// The sessions in which a rename failed.
    pub failed_renames: u64,
    /// The runs that could not check the deletion of old files, because their number grew without a crash too.
    pub skipped_cleanups: u64,
    /// The max number of entries after the snapshot.
    pub longest_log: u64,
    /// The size in bytes of the largest entry or snapshot.
    pub largest_value: u64,
    /// The times that the recorder found changes that were made through a mapping.
    pub mapped_writes: u64,
    /// The features that the store asked for, and had to do without.
    pub denied: BTreeSet<String>,
    /// The folders with a flipped bit.
    pub flipped_bits: u64,
    /// The allowed states in which part of a write survived.
    pub partial_states: u64,
    /// The allowed states in which a write survived an earlier one.
    pub reordered_states: u64,
    /// The weaknesses that do not fail the test, by their description.
    pub warnings: BTreeMap<String, Warning>,
}

/// The runs that show one weakness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warning {
    /// Their number.
    pub runs: u64,
    /// The scenario of the first.
    pub scenario: Scenario,
    /// Its seed.
    #[serde(with = "decimal")]
    pub seed: u64,
}

impl Evidence {
    /// Adds the counts of other runs.
    pub fn merge(&mut self, other: Self) {
        for (count, other_count) in [
            (&mut self.file_operations, other.file_operations),
            (&mut self.crash_states, other.crash_states),
            (&mut self.second_crashes, other.second_crashes),
            (&mut self.failed_fsyncs, other.failed_fsyncs),
            (&mut self.full_disks, other.full_disks),
            (&mut self.failed_renames, other.failed_renames),
            (&mut self.skipped_cleanups, other.skipped_cleanups),
            (&mut self.mapped_writes, other.mapped_writes),
            (&mut self.flipped_bits, other.flipped_bits),
            (&mut self.partial_states, other.partial_states),
            (&mut self.reordered_states, other.reordered_states),
        ] {
            *count = count.saturating_add(other_count);
        }
        self.longest_log = self.longest_log.max(other.longest_log);
        self.largest_value = self.largest_value.max(other.largest_value);
        self.denied.extend(other.denied);
        for (text, other) in other.warnings {
            let warning = self.warnings.entry(text).or_insert(Warning { runs: 0, ..other });
            (warning.scenario, warning.seed) =
                (warning.scenario, warning.seed).min((other.scenario, other.seed));
            warning.runs = warning.runs.saturating_add(other.runs);
        }
    }
}
