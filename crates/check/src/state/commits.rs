//! The committed log of the cluster: every entry that some node showed as committed.
//!
//! Several checkers use it. It tells whether a node's commit index shows new entries, known entries or a contradiction.

use crate::state::prefix_ids::{Id, Prefixes};
use crate::types::Index;

/// What a node's commit index shows, compared with all commits so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum News {
    /// All these entries were known to be committed.
    Known,
    /// The committed log became longer by this many entries.
    New(u64),
    /// The node's log differs from the committed log.
    Stray,
}

/// The commit index of a node moved up, and its log reaches that far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Commit {
    /// The node's commit index before, since its last start.
    pub(crate) after: Index,
    /// The node's commit index now.
    pub(crate) index: Index,
    /// The id of the node's log up to `index`.
    pub(crate) id: Id,
    /// What this shows about the committed log.
    pub(crate) news: News,
}

/// The committed log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Commits(Prefixes);

impl Commits {
    /// Removes all entries and keeps the allocation.
    pub(crate) fn clear(&mut self) {
        self.0.keep(0);
    }

    /// The highest index that any node showed as committed.
    pub(crate) fn last_index(&self) -> Index {
        self.0.last_index()
    }

    /// The ids of the whole committed log.
    pub(crate) fn log(&self) -> &Prefixes {
        &self.0
    }

    /// The id of the committed log up to `index`; `None` after its end.
    pub(crate) fn id(&self, index: Index) -> Option<Id> {
        self.0.id(index)
    }

    /// Adds what a node holds to be committed: its log up to `index`, which must not be after the end of the log.
    pub(crate) fn learn(&mut self, log: &Prefixes, index: Index) -> News {
        let last = self.last_index();
        let common = index.min(last);
        if log.id(common) != self.id(common) {
            return News::Stray;
        }
        if index <= last {
            return News::Known;
        }
        self.0.copy_up_to(log, index);
        News::New(index - last)
    }
}
