//! The trait for a log store.

use crate::protocol::{Entry, Limits, Loaded, Part};
use std::path::Path;

/// Any error.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// A store under test. Implement the methods for the [`PARTS`](Self::PARTS) that it keeps.
///
/// Nothing has to be durable until [`sync`](Self::sync) returns. By default, an error or a panic ends the
/// workload.
#[allow(clippy::missing_errors_doc, reason = "each method returns the store's own errors")]
pub trait Store: Sized {
    /// What the store keeps.
    const PARTS: &[Part] = &Part::ALL;

    /// Whether a crash must lose only whole writes, and only the newest. A truncation and its append are one
    /// write.
    const ATOMIC: bool = false;

    /// Whether the store must refuse to open, or load correctly, after a bit of its files is flipped.
    const DETECTS_CORRUPTION: bool = false;

    /// Whether your node continues after an error. A request that fails is then repeated a few times, and if that succeeds,
    /// the workload continues.
    const RETRIES: bool = false;

    /// What the store accepts.
    const LIMITS: Limits = Limits::UNKNOWN;

    /// Whether the store implements [`read_back`](Self::read_back).
    const READS: bool = false;

    /// Whether the store itself deletes the entries behind a snapshot that conflicts with the log. Otherwise
    /// [`truncate`](Self::truncate) follows the compaction.
    const DISCARDS_CONFLICTS: bool = false;

    /// Whether your node compacts at startup if no entry follows its snapshot. With `None`, it does so only if that
    /// compaction was not synced.
    const COMPACTS_AFTER_OPEN: Option<bool> = None;

    /// Whether your node can compact up to a lower index than before, because a leader's snapshot has overtaken its own.
    /// Unless this is `Some(false)`, the store must ignore such a compaction.
    const LATE_COMPACTIONS: Option<bool> = None;

    /// The store's name in reports. The default is the name of the type.
    #[must_use]
    fn name() -> String {
        whitewater_machine::internal::short_type_name::<Self>()
    }

    /// Creates the store in the existing folder `dir`, or recovers it.
    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError>;

    /// Stores the term and the vote, which is a node from 1 to 3, or 0 for none.
    fn vote(&mut self, _term: u64, _vote: u64) -> Result<(), BoxError> {
        Err(missing_method("vote"))
    }

    /// Appends entries. The first follows the last entry or the compacted index, whichever is higher.
    fn append(&mut self, _entries: &[Entry]) -> Result<(), BoxError> {
        Err(missing_method("append"))
    }

    /// Deletes the entries from `index` on. An append at that index always follows.
    fn truncate(&mut self, _index: u64) -> Result<(), BoxError> {
        Err(missing_method("truncate"))
    }

    /// Stores a snapshot in place of the previous one.
    fn snapshot(&mut self, _snapshot: &Entry) -> Result<(), BoxError> {
        Err(missing_method("snapshot"))
    }

    /// May delete the entries up to `index`, which a durable snapshot covers. The index can be past the end
    /// of the log, or be repeated after a restart.
    fn compact(&mut self, _index: u64, _term: u64) -> Result<(), BoxError> {
        Ok(())
    }

    /// Returns the entries from `first` to `last`, as the running node reads them. They are synced, and not compacted.
    fn read_back(&mut self, _first: u64, _last: u64) -> Result<Vec<Entry>, BoxError> {
        Err("implement `Store::read_back`, or remove `Store::READS`".into())
    }

    /// Returns once everything that was loaded or written is durable.
    fn sync(&mut self) -> Result<(), BoxError>;

    /// Releases the store's files and stops its threads. The default drops it.
    fn close(self) -> Result<(), BoxError> {
        Ok(())
    }
}

fn missing_method(name: &str) -> BoxError {
    format!("implement `Store::{name}`, or remove its part from `Store::PARTS`").into()
}
