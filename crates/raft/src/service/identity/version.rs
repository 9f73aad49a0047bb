//! The version of a node's storage, by which peers recognise one that has gone back in time.
//!
//! A node numbers its writes. That alone is not enough, because a node that restarts from a backup uses the same
//! numbers again. So each run of the process has a random ID, and a version records which run made which writes.
//! As with an index and a term in the log, a number and a run identify a write and everything before it.

use core::cmp::Ordering;

use crate::service::rules::ServiceRules;
use crate::types::Term;

/// How many runs a version records. A loss is missed if the node has written in this many runs since.
pub(crate) const RECORDED_RUNS: usize = 4;

/// Orders the nodes that have had the same ID: the term of the leader that admitted a node, and a number that grows
/// within that term. It is zero for a node that founded the cluster or predates its identity.
pub(crate) type Admission = (Term, u64);

/// A run of a node's process that has written to the storage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Run {
    pub(crate) id: u64,
    pub(crate) first_write: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct StorageVersion {
    pub(crate) admission: Admission,
    pub(crate) write_count: u64,
    /// The latest runs, newest first.
    pub(crate) runs: [Run; RECORDED_RUNS],
    /// Set by a peer that has seen two versions of which neither follows the other. No storage includes both.
    pub(crate) is_forked: bool,
}

impl StorageVersion {
    /// Counts a write by the run `run_id`.
    pub(crate) fn advance(&mut self, run_id: u64) {
        self.write_count += 1;
        if self.runs[0].id != run_id {
            self.runs.rotate_right(1);
            self.runs[0] = Run { id: run_id, first_write: self.write_count };
        }
    }

    /// Returns true if this version is `other` or a legitimate successor of it.
    pub(crate) fn includes(&self, other: &Self, rules: &ServiceRules) -> bool {
        match self.admission.cmp(&other.admission) {
            // A node that was admitted later replaces the earlier one, and owes nothing to its writes.
            Ordering::Greater => true,
            Ordering::Less => false,
            Ordering::Equal => {
                let writer = self.runs.iter().find(|run| run.first_write <= other.write_count);
                // A write from before the recorded runs cannot be checked, and a healthy node must not stop.
                let is_same_run = writer.is_none_or(|run| run.id == other.runs[0].id);
                (rules.contains_write)(self.write_count, other.write_count, is_same_run && !other.is_forked)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The version after one write by each of these runs.
    fn written_by(run_ids: &[u64]) -> StorageVersion {
        let mut version = StorageVersion::default();
        run_ids.iter().for_each(|run_id| version.advance(*run_id));
        version
    }

    #[test]
    fn version_includes_exactly_its_own_past() {
        for (own, seen, is_included) in [
            (&[1, 1, 2][..], &[][..], true),
            (&[1, 1, 2], &[1, 1], true),
            (&[1, 1, 2], &[1, 1, 2], true),
            (&[1, 1], &[1, 1, 1], false),
            (&[1, 2, 2, 2], &[1, 1], false),
            (&[1, 3, 4, 5], &[1, 2], false),
            (&[1, 1, 2, 3, 4, 5], &[1, 1], true),
        ] {
            let result = written_by(own).includes(&written_by(seen), &ServiceRules::CORRECT);
            assert_eq!(result, is_included, "{own:?} and {seen:?}");
        }
    }

    #[test]
    fn later_admission_replaces_any_earlier_version() {
        let (old, new) = (written_by(&[1, 1, 1]), StorageVersion { admission: (2, 1), ..written_by(&[2]) });
        assert!(new.includes(&old, &ServiceRules::CORRECT) && !old.includes(&new, &ServiceRules::CORRECT));
    }
}
