//! What a store accepts.

use serde::{Deserialize, Serialize};

/// The largest value of a short workload. A store that refuses it fails, unless it declares a lower limit.
pub(crate) const ORDINARY_BYTES: u32 = 6_000;

/// The largest value of any workload.
pub(crate) const LARGEST_BYTES: u32 = (1 << 20) + 64;

/// No workload reaches this term or index.
pub(crate) const LARGEST_NUMBER: u64 = (1 << 32) + 10_000;

/// What a store accepts. Workloads stay within these limits, and an error within them is a failure.
///
/// Where a size, the term or `conflicts` is not declared, Whitewater first tries it on a new store. It takes an error
/// for a limit, and reports the rest as not tested.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    pub(crate) max_entry_bytes: Option<u64>,
    pub(crate) max_snapshot_bytes: Option<u64>,
    pub(crate) max_entries: Option<u64>,
    pub(crate) max_index: Option<u64>,
    pub(crate) max_term: Option<u64>,
    pub(crate) binary: Option<bool>,
    pub(crate) conflicts: Option<bool>,
}

impl Limits {
    /// Declares nothing.
    pub const UNKNOWN: Self = Self {
        max_entry_bytes: None,
        max_snapshot_bytes: None,
        max_entries: None,
        max_index: None,
        max_term: None,
        binary: None,
        conflicts: None,
    };

    /// The store accepts every workload.
    pub const UNLIMITED: Self = Self::UNKNOWN
        .max_entry_bytes(LARGEST_NUMBER)
        .max_snapshot_bytes(LARGEST_NUMBER)
        .max_term(LARGEST_NUMBER)
        .binary(true)
        .conflicts(true);

    /// The size of an entry's data.
    #[must_use]
    pub const fn max_entry_bytes(self, bytes: u64) -> Self {
        Self { max_entry_bytes: Some(bytes), ..self }
    }

    /// The size of a snapshot's data.
    #[must_use]
    pub const fn max_snapshot_bytes(self, bytes: u64) -> Self {
        Self { max_snapshot_bytes: Some(bytes), ..self }
    }

    /// The number of entries that one workload appends, for a store with a fixed capacity. At least 100.
    #[must_use]
    pub const fn max_entries(self, count: u64) -> Self {
        Self { max_entries: Some(count), ..self }
    }

    /// The highest index. At least 1,000.
    #[must_use]
    pub const fn max_index(self, index: u64) -> Self {
        Self { max_index: Some(index), ..self }
    }

    /// The highest term. At least 255.
    #[must_use]
    pub const fn max_term(self, term: u64) -> Self {
        Self { max_term: Some(term), ..self }
    }

    /// Whether data can have any [bytes](crate::Entry::bytes). By default it is ASCII.
    #[must_use]
    pub const fn binary(self, is_accepted: bool) -> Self {
        Self { binary: Some(is_accepted), ..self }
    }

    /// Whether a snapshot can have another term than the log's entry at its index.
    #[must_use]
    pub const fn conflicts(self, is_accepted: bool) -> Self {
        Self { conflicts: Some(is_accepted), ..self }
    }

    pub(crate) fn entry_bytes(&self) -> u32 {
        tested_size(self.max_entry_bytes)
    }

    pub(crate) fn snapshot_bytes(&self) -> u32 {
        tested_size(self.max_snapshot_bytes)
    }

    pub(super) fn validate(&self) -> Result<(), String> {
        for (name, limit, min) in [
            ("max_entry_bytes", self.max_entry_bytes, 1),
            ("max_snapshot_bytes", self.max_snapshot_bytes, 1),
            ("max_entries", self.max_entries, 100),
            ("max_index", self.max_index, 1_000),
            ("max_term", self.max_term, 255),
        ] {
            if let Some(limit) = limit.filter(|limit| *limit < min) {
                return Err(format!("its limit `{name}` is {limit}, but the workloads need at least {min}"));
            }
        }
        Ok(())
    }
}

fn tested_size(limit: Option<u64>) -> u32 {
    limit.unwrap_or(u64::MAX).min(LARGEST_BYTES.into()) as u32
}
