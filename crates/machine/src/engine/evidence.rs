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
    /// The runs in which a replica's state was ahead of its index until it applied the entries again.
    pub runs_ahead: u64,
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
            (&mut self.crashes, other.crashes),
            (&mut self.upgrades, other.upgrades),
            (&mut self.restarts_with_files, other.restarts_with_files),
            (&mut self.runs_ahead, other.runs_ahead),
        ] {
            *count = count.saturating_add(other_count);
        }
        self.omitted_fields.extend(other.omitted_fields);
        self.declined_reason = self.declined_reason.take().into_iter().chain(other.declined_reason).min();
        self.unchanged_fields =
            self.unchanged_fields.take().into_iter().chain(other.unchanged_fields).reduce(|a, b| &a & &b);
    }
}
