//! What records of the trace are about in full: the votes and entries that a disk holds, and what messages carry.
//!
//! A record of the trace has room for numbers only. Few observers need more, and copying entries takes time, so a run
//! keeps contents only if its spectator asks for them.

use crate::contract_types::HardState;
use whitewater_check::types::{Entry, Index};

/// The content of one record of the trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Content {
    /// The position of the record in the trace.
    pub record: usize,
    /// The term and the vote that were written, or that a starting process found on its disk.
    pub hard_state: Option<HardState>,
    /// The entries that were written, with the index from which on they replace the log.
    pub suffix: Option<(Index, Vec<Entry>)>,
    /// The commit index that a message tells. `None` if it tells none.
    pub commit_index: Option<Index>,
    /// The entries that a message carries. `None` if it was lost, or if its system does not show them.
    pub carries: Option<Vec<Entry>>,
}

/// The contents of a run so far; nothing if no spectator asks for them.
#[derive(Debug, Default)]
pub(crate) struct Contents(Option<Vec<Content>>);

impl Contents {
    /// Removes all contents. Keeps new ones from now on if `wanted` is true.
    pub(crate) fn reset(&mut self, wanted: bool) {
        self.0 = wanted.then(Vec::new);
    }

    #[inline(always)]
    pub(crate) fn are_wanted(&self) -> bool {
        self.0.is_some()
    }

    #[cold]
    pub(crate) fn add(&mut self, content: Content) {
        if let Some(contents) = &mut self.0 {
            contents.push(content);
        }
    }

    /// Adds the entries of the message that the last content is about.
    #[cold]
    pub(crate) fn carries(&mut self, entries: Option<Vec<Entry>>) {
        if let Some(last) = self.0.as_mut().and_then(|contents| contents.last_mut()) {
            last.carries = entries;
        }
    }

    pub(crate) fn all(&self) -> &[Content] {
        self.0.as_deref().unwrap_or_default()
    }
}
