//! The cluster's committed log: every entry that some node has reported as committed.
//!
//! Several checkers use it to tell whether a node commits new entries, already committed entries,
//! or entries that conflict with the committed log.

use crate::state::prefix_hashes::{PrefixHash, PrefixHashes};
use crate::types::Index;

/// How a node's committed prefix relates to the cluster's committed log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitStatus {
    /// All entries that the node committed were already in the cluster's committed log.
    AlreadyCommitted,
    /// The node's commit added this many entries to the cluster's committed log.
    NewlyCommitted(u64),
    /// The node's log differs from the committed log.
    Conflicting,
}

/// An advance of a node's commit index, to an entry that is in its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CommitAdvance {
    /// The node's previous commit index since its last start.
    pub(crate) previous_index: Index,
    /// The node's new commit index.
    pub(crate) index: Index,
    /// The hash of the node's log prefix up to `index`.
    pub(crate) prefix_hash: PrefixHash,
    /// How this commit relates to the cluster's committed log.
    pub(crate) status: CommitStatus,
}

/// The cluster's committed log, stored as prefix hashes.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommittedLog(PrefixHashes);

impl CommittedLog {
    /// Removes all entries and keeps the allocation.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// See [`PrefixHashes::forget_before`].
    pub(crate) fn forget_before(&mut self, index: Index, kept_indexes: impl Iterator<Item = Index>) {
        self.0.forget_before(index, kept_indexes);
    }

    /// The highest index that any node has reported as committed.
    pub(crate) fn last_index(&self) -> Index {
        self.0.last_index()
    }

    /// The prefix hashes of the whole committed log.
    pub(crate) fn prefix_hashes(&self) -> &PrefixHashes {
        &self.0
    }

    /// The hash of the committed log up to `index`; `None` if `index` is not committed.
    #[inline]
    pub(crate) fn hash_at(&self, index: Index) -> Option<PrefixHash> {
        self.0.hash_at(index)
    }

    /// Records that a node has committed its log up to `index`, which must not be past the end of the log.
    #[inline(always)]
    pub(crate) fn record(&mut self, log: &PrefixHashes, index: Index) -> CommitStatus {
        let last_index = self.last_index();
        // A prefix hash covers all earlier entries, so one comparison checks every index that both logs
        // have.
        let common_index = index.min(last_index);
        if log.hash_at(common_index) != self.hash_at(common_index) {
            return CommitStatus::Conflicting;
        }
        if index <= last_index {
            return CommitStatus::AlreadyCommitted;
        }
        self.0.extend_from_log(log, index);
        CommitStatus::NewlyCommitted(index - last_index)
    }
}
