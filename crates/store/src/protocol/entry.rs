//! Entries, and the digests by which they are compared.

use crate::disk::image::hash_bytes;
use serde::{Deserialize, Serialize};

/// One entry in this many that have data is a configuration.
const CONFIGURATION_PERIOD: u64 = 5;

/// The text of a long log has this many runs of entries from each end.
const SHOWN_RUNS: usize = 4;

/// A log entry, or a snapshot with the index and term of its last entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Entry {
    /// The position in the log, from 1.
    pub index: u64,
    /// The term of the leader that created the entry.
    pub term: u64,
    /// ASCII text, which can be empty and can contain control characters. With [`Limits::binary`](crate::Limits::binary),
    /// it has any characters up to U+00FF, each of which stands for one of the [`bytes`](Self::bytes).
    #[serde(default)]
    pub data: String,
}

impl Entry {
    /// Creates an entry. Bytes that are not UTF-8 are replaced, which the check reports as corruption.
    #[must_use]
    pub fn new(index: u64, term: u64, data: impl Into<Vec<u8>>) -> Self {
        let data = String::from_utf8(data.into())
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned());
        Self { index, term, data }
    }

    /// Creates an entry from the result of [`bytes`](Self::bytes).
    #[must_use]
    pub fn from_bytes(index: u64, term: u64, bytes: &[u8]) -> Self {
        if bytes.is_ascii() {
            return Self::new(index, term, bytes);
        }
        Self { index, term, data: bytes.iter().copied().map(char::from).collect() }
    }

    /// The data with one byte for each character. Binary data is then not valid UTF-8.
    #[must_use]
    pub fn bytes(&self) -> Vec<u8> {
        self.data.chars().map(|character| character as u8).collect()
    }

    /// For a store that keeps a kind with each entry: 0 for a command, 1 for a no-op, or 2 for a configuration.
    #[must_use]
    pub fn kind(&self) -> u8 {
        match (self.data.is_empty(), self.index.wrapping_add(self.term) % CONFIGURATION_PERIOD) {
            (false, 0) => 2,
            (false, _) | (true, 0) => 0,
            (true, _) => 1,
        }
    }

    /// Checks the [`kind`](Self::kind) that the store has loaded. A wrong one is reported as corruption.
    #[must_use]
    pub fn loaded_as(mut self, kind: u8) -> Self {
        if kind != self.kind() {
            self.data = format!("(kind {kind} instead of {}) {}", self.kind(), self.data);
        }
        self
    }
}

/// An entry or a snapshot: its index, its term, and the length and a hash of its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EntryId(u64, u64, u32, u32);

impl EntryId {
    pub(crate) fn of(entry: &Entry) -> Self {
        Self(
            entry.index,
            entry.term,
            entry.data.chars().count() as u32,
            hash_bytes(entry.data.as_bytes()) as u32,
        )
    }

    pub(crate) fn index(self) -> u64 {
        self.0
    }

    pub(crate) fn len(self) -> u32 {
        self.2
    }

    pub(crate) fn term(self) -> u64 {
        self.1
    }
}

/// Formats entries as `index:term`, and consecutive ones of a term as `first-last:term`.
pub(crate) fn log_text(entries: &[EntryId]) -> String {
    let runs = entries.chunk_by(|a, b| a.term() == b.term() && a.index().checked_add(1) == Some(b.index()));
    let run_text = |run: &[EntryId]| match run {
        [first, .., last] => format!("{}-{}:{}", first.index(), last.index(), first.term()),
        _ => format!("{}:{}", run[0].index(), run[0].term()),
    };
    let mut texts = Vec::from_iter(runs.map(run_text));
    if texts.len() > 2 * SHOWN_RUNS + 1 {
        texts.splice(
            SHOWN_RUNS..texts.len() - SHOWN_RUNS,
            [format!("… ({} entries in all) …", entries.len())],
        );
    }
    if entries.is_empty() { "no entries".to_owned() } else { texts.join(" ") }
}
