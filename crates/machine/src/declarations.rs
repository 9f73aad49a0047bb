//! What a program says about its machine in the response to `hello`.

use serde::{Deserialize, Serialize};

/// The revision of the protocol that this release's clients follow. A program that names none follows the first.
pub(crate) const CURRENT_REVISION: u32 = 2;

/// The response to `hello`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(missing_docs, reason = "the protocol's reference describes each field")]
pub struct Declarations {
    pub name: String,
    pub revision: Option<u32>,
    pub durable: bool,
    pub closes: bool,
    pub replays: bool,
    pub deduplicates: bool,
    pub no_snapshots: bool,
    pub streams: bool,
    pub survives_failed_restore: bool,
    pub configurations: bool,
    pub leadership: bool,
    pub interruptible: bool,
    pub rolling_upgrades: bool,
    pub rollbacks: bool,
    pub consecutive_indexes: bool,
    pub simulated_clock: bool,
    pub hash_seeds: bool,
    pub isolated: bool,
    pub saved_calls: bool,
    pub excludes: Vec<Exclusion>,
    /// The fingerprint of the engine inside a Rust program, which can run a whole seed by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine: Option<String>,
}

impl Declarations {
    /// Returns true unless the machine has excluded this.
    #[must_use]
    pub fn allows(&self, exclusion: Exclusion) -> bool {
        !self.excludes.contains(&exclusion)
    }

    /// Returns false for a program that was written for an earlier revision of the protocol.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.revision >= Some(CURRENT_REVISION)
    }

    /// Returns true if the command generator knows which commands must wait for the end of an upgrade.
    #[must_use]
    pub fn has_version_gate(&self) -> bool {
        self.rolling_upgrades || self.rollbacks
    }
}

/// Something that the test does by default, but that your library or your deployment rules out. A pass lists each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Exclusion {
    /// Entries are applied between the start of a snapshot and its persist.
    ApplyDuringSnapshot,
    /// Another snapshot is restored between the start of a snapshot and its persist.
    RestoreDuringSnapshot,
    /// A snapshot is begun and never persisted.
    AbandonedSnapshots,
    /// A durable replica restores its latest snapshot after a restart. Without that, its files must hold everything
    /// that the snapshot covers.
    RestoreAtStart,
    /// One call applies several entries.
    Batches,
    /// A replica applies an entry at another time than the leader did.
    ClockSkew,
    /// Replicas are in different time zones.
    TimeZones,
    /// A log skips more than a thousand indexes.
    LargeIndexes,
    /// A durable replica loses what it has not synced.
    PowerFailures,
    /// A durable replica's writes fail.
    FullDisk,
    /// Writing or reading a snapshot's stream fails.
    StreamErrors,
    /// In a rolling upgrade, the old build restores a snapshot of the new one.
    SnapshotsForOldBuild,
}
