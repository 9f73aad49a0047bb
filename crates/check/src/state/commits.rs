//! The committed log of the cluster: every entry that some node showed as committed.
//!
//! Several checkers use it. It tells whether a node's commit index shows new entries, known entries or a contradiction.

use crate::state::prefix_ids::{PrefixId, PrefixIds};
use crate::types::Index;

/// How a node's committed prefix relates to the cluster's committed log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitStatus {
    /// All these entries were known to be committed.
    Known,
    /// The committed log became longer by this many entries.
    New(u64),
    /// The node's log differs from the committed log.
    Conflicting,
}

/// An advance of a node's commit index, to an entry that is in its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Commit {
    /// The node's commit index before, since its last start.
    pub(crate) previous_index: Index,
    /// The node's commit index now.
    pub(crate) index: Index,
    /// The id of the node's log up to `index`.
    pub(crate) id: PrefixId,
    /// How this commit relates to the cluster's committed log.
    pub(crate) status: CommitStatus,
}

/// The committed log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Commits(PrefixIds);

impl Commits {
    /// Removes all entries and keeps the allocation.
    pub(crate) fn clear(&mut self) {
        self.0.truncate(0);
    }

    /// The highest index that any node showed as committed.
    pub(crate) fn last_index(&self) -> Index {
        self.0.last_index()
    }

    /// The ids of the whole committed log.
    pub(crate) fn log(&self) -> &PrefixIds {
        &self.0
    }

    /// The id of the committed log up to `index`; `None` after its end.
    pub(crate) fn id(&self, index: Index) -> Option<PrefixId> {
        self.0.id(index)
    }

    /// Records that a node has committed its log up to `index`, which must not be past the end of the log.
    pub(crate) fn record(&mut self, log: &PrefixIds, index: Index) -> CommitStatus {
        let last = self.last_index();
        // A prefix id covers all earlier entries, so one comparison checks the whole overlap.
        let common = index.min(last);
        if log.id(common) != self.id(common) {
            return CommitStatus::Conflicting;
        }
        if index <= last {
            return CommitStatus::Known;
        }
        self.0.copy_up_to(log, index);
        CommitStatus::New(index - last)
    }
}
