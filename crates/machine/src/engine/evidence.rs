//! Counts what runs exercised. A pass means something only if these counts are not zero.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What one or more runs exercised. The order in which runs are merged does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Evidence {
    /// The commands that the reference applied, without retries.
    pub commands: u64,
    /// The commands whose result was an error.
    pub rejected_commands: u64,
    /// The runs in which a command changed more of the state than its applied index.
    pub runs_with_changes: u64,
    /// The retries that were checked.
    pub retries: u64,
    /// The snapshots that were persisted.
    pub snapshots: u64,
    /// The snapshots that were restored.
    pub restores: u64,
    /// The restored snapshots that were taken after a command had changed the state.
    pub nonempty_restores: u64,
    /// The snapshots that the machine declined.
    pub declined_snapshots: u64,
    /// The restarts, including those after crashes.
    pub restarts: u64,
    /// The crashes inside a call.
    pub crashes: u64,
    /// The replicas that went from the old build's state to the new build.
    pub upgrades: u64,
    /// The restarts at which the replica's folder was not empty.
    pub restarts_with_files: u64,
    /// The restarts after which the replica had a state, before any restore.
    pub restarts_with_state: u64,
    /// The restarts after which the replica continued from an applied index that it had stored.
    pub restarts_with_index: u64,
    /// The snapshots after which a replica reported a higher applied index than at its start.
    pub live_indexes: u64,
    /// The runs in which a replica's state was ahead of its index until it applied the entries again.
    pub runs_ahead: u64,
    /// The replicas that returned to the old build.
    pub rollbacks: u64,
    /// The new build's commands that the old build applied.
    pub mixed_commands: u64,
    /// The power failures.
    pub power_failures: u64,
    /// The processes in which a write met a full disk.
    pub full_disks: u64,
    /// The snapshot streams that failed.
    pub stream_errors: u64,
    /// The clean shutdowns that began inside a call.
    pub interrupts: u64,
    /// The times that a replica gained or lost the leadership.
    pub leadership_changes: u64,
    /// The replicas that were moved out of the reference's process.
    pub other_processes: u64,
    /// The replicas in another time zone.
    pub other_zones: u64,
    /// The replicas for which the host had no other time zone.
    pub missing_zones: u64,
    /// The max number of entries in a log.
    pub longest_log: u64,
    /// The highest index.
    pub highest_index: u64,
    /// The max size of a command, in bytes.
    pub largest_command: u64,
    /// The max size of a snapshot, in bytes.
    pub largest_snapshot: u64,
    /// The max number of items in a collection of a state. `None` if no run tried to make them grow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub largest_collection: Option<u64>,
    /// The same for the states of the old build.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub largest_upgraded_collection: Option<u64>,
    /// An example of a result that differs between the builds only in its error text or in new fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reworded_result: Option<String>,
    /// A reason that the machine gave for declining a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declined_reason: Option<String>,
    /// The fields that the client leaves out of the state, although they could hold data.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub omitted_fields: BTreeSet<String>,
    /// The fields that started empty and never changed. `None` if no run looked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchanged_fields: Option<BTreeSet<String>>,
}

impl Evidence {
    /// Adds the evidence of other runs.
    pub fn merge(&mut self, other: Self) {
        for (count, other_count) in [
            (&mut self.commands, other.commands),
            (&mut self.rejected_commands, other.rejected_commands),
            (&mut self.runs_with_changes, other.runs_with_changes),
            (&mut self.retries, other.retries),
            (&mut self.snapshots, other.snapshots),
            (&mut self.restores, other.restores),
            (&mut self.nonempty_restores, other.nonempty_restores),
            (&mut self.declined_snapshots, other.declined_snapshots),
            (&mut self.restarts, other.restarts),
            (&mut self.restarts_with_state, other.restarts_with_state),
            (&mut self.restarts_with_index, other.restarts_with_index),
            (&mut self.live_indexes, other.live_indexes),
            (&mut self.crashes, other.crashes),
            (&mut self.upgrades, other.upgrades),
            (&mut self.restarts_with_files, other.restarts_with_files),
            (&mut self.runs_ahead, other.runs_ahead),
            (&mut self.rollbacks, other.rollbacks),
            (&mut self.mixed_commands, other.mixed_commands),
            (&mut self.power_failures, other.power_failures),
            (&mut self.full_disks, other.full_disks),
            (&mut self.stream_errors, other.stream_errors),
            (&mut self.interrupts, other.interrupts),
            (&mut self.leadership_changes, other.leadership_changes),
            (&mut self.other_processes, other.other_processes),
            (&mut self.other_zones, other.other_zones),
            (&mut self.missing_zones, other.missing_zones),
        ] {
            *count = count.saturating_add(other_count);
        }
        self.longest_log = self.longest_log.max(other.longest_log);
        self.highest_index = self.highest_index.max(other.highest_index);
        self.largest_command = self.largest_command.max(other.largest_command);
        self.largest_snapshot = self.largest_snapshot.max(other.largest_snapshot);
        self.largest_collection = self.largest_collection.max(other.largest_collection);
        self.largest_upgraded_collection =
            self.largest_upgraded_collection.max(other.largest_upgraded_collection);
        self.reworded_result = self.reworded_result.take().into_iter().chain(other.reworded_result).min();
        self.omitted_fields.extend(other.omitted_fields);
        self.declined_reason = self.declined_reason.take().into_iter().chain(other.declined_reason).min();
        self.unchanged_fields =
            self.unchanged_fields.take().into_iter().chain(other.unchanged_fields).reduce(|a, b| &a & &b);
    }
}
