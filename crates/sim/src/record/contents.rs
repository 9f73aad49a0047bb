//! The full data behind trace records: persisted votes and entries, and message contents.
//!
//! A trace record holds only numbers. Few observers need more, and copying entries is slow, so a run
//! keeps contents only if its observer requests them.

use crate::contract_types::HardState;
use whitewater_check::types::{Entry, Index};

/// The content of one record of the trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Content {
    /// The position of the record in the trace.
    pub record: usize,
    /// The term and the vote that were written, or that a starting process found on its disk.
    pub hard_state: Option<HardState>,
    /// The index from which the write replaces the log, and the entries written.
    pub suffix: Option<(Index, Vec<Entry>)>,
    /// The commit index in a message, if it has one.
    pub commit_index: Option<Index>,
    /// The entries in a message. `None` if it was lost, or if the system does not expose them.
    pub carries: Option<Vec<Entry>>,
}

/// The contents recorded so far; `None` unless an observer requested them.
#[derive(Debug, Default)]
pub(crate) struct Contents(Option<Vec<Content>>);

impl Contents {
    /// Clears the contents, and enables or disables recording.
    pub(crate) fn reset(&mut self, enabled: bool) {
        self.0 = enabled.then(Vec::new);
    }

    #[inline(always)]
    pub(crate) fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    #[cold]
    pub(crate) fn add(&mut self, content: Content) {
        if let Some(contents) = &mut self.0 {
            contents.push(content);
        }
    }

    /// Attaches a message's entries to the most recent content.
    #[cold]
    pub(crate) fn attach_entries(&mut self, entries: Option<Vec<Entry>>) {
        if let Some(last) = self.0.as_mut().and_then(|contents| contents.last_mut()) {
            last.carries = entries;
        }
    }

    pub(crate) fn all(&self) -> &[Content] {
        self.0.as_deref().unwrap_or_default()
    }
}
