//! Commit durability (§5.3, thesis §10.2.1): a committed entry is durable on a quorum of disks, and stays there.
//!
//! The checker compares the prefix hashes of the durable logs. A hash identifies a whole log
//! prefix, so counting the replicas of the last newly committed entry covers all earlier entries.
//! Each index is counted once, unless a disk later overwrites entries that were counted.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Role;
use crate::property::Property;
use crate::state::commits::{CommitStatus, CommittedLog};
use crate::state::logs::TrackedLog;
use crate::state::observations::ObservedStep;
use crate::state::prefix_hashes::PrefixHash;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Index};

/// Checks that committed entries are durable on a quorum, and tracks the highest verified index.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommitDurabilityChecker {
    quorum_durable_index: Index,
    /// The step in which `quorum_durable_index` last advanced.
    verified_at: At,
}

impl CommitDurabilityChecker {
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    #[inline(always)]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        logs: &[TrackedLog],
        quorums: &mut QuorumTracker,
        violations: &mut Findings,
    ) {
        // Count an entry's replicas when it is first committed, not when other nodes learn of the commit.
        let Some(commit) = step.commit.filter(|commit| commit.status != CommitStatus::AlreadyCommitted)
        else {
            return;
        };
        violations.mark_checked(Property::CommitDurability);
        let durable_nodes = nodes_with_durable_prefix(logs, commit.index, commit.prefix_hash);
        // Also check the role before the step: a leader that commits its own removal steps down at once.
        let was_leader =
            step.is_leader() || (step.before.role, step.before.term) == (Role::Leader, step.after.term);
        if quorums.accept_commit_quorum(step.at.node, was_leader, durable_nodes)
            || quorums.accept_sole_voter_commit(step.at.node, commit.index, durable_nodes)
        {
            // Do not track a commit that conflicts with entries that other nodes have committed. The checker
            // does not store such a commit, so it could not recheck its durability later.
            if commit.status != CommitStatus::Conflicting {
                (self.quorum_durable_index, self.verified_at) = (commit.index, step.at);
            }
            return;
        }
        violations.report(Property::CommitDurability, step.at, || {
            let (index, (durable_count, voter_count)) =
                (commit.index, quorums.count_voters_for_node(step.at.node, was_leader, durable_nodes));
            let durability_statement =
                Statement::DurableOn { index, disks: durable_count, nodes: voter_count };
            vec![
                Evidence::new(step.at, Statement::Committed { index }),
                Evidence::new(step.at, durability_statement),
            ]
        });
    }

    /// Rechecks durability after a node has overwritten its durable entries, starting at `from_index`.
    pub(crate) fn on_disk_overwrite(
        &mut self,
        at: At,
        from_index: Index,
        logs: &[TrackedLog],
        commits: &CommittedLog,
        quorums: &QuorumTracker,
        violations: &mut Findings,
    ) {
        // Overwriting uncommitted entries is normal conflict resolution (§5.3).
        if from_index > self.quorum_durable_index {
            return;
        }
        let prefix_hash = commits.hash_at(self.quorum_durable_index).expect("what was counted is committed");
        let durable_nodes = nodes_with_durable_prefix(logs, self.quorum_durable_index, prefix_hash);
        // One disk may lose a committed entry, as long as a quorum still holds it.
        if quorums.is_still_durable(durable_nodes) {
            return;
        }
        violations.report(Property::CommitDurability, at, || {
            let (index, (durable_count, voter_count)) =
                (self.quorum_durable_index, quorums.count_voters(durable_nodes));
            let overwrite_statement =
                Statement::DiskReplaced { from: from_index, index, disks: durable_count, nodes: voter_count };
            vec![
                Evidence::new(self.verified_at, Statement::CommittedDurably { index }),
                Evidence::new(at, overwrite_statement),
            ]
        });
    }
}

/// Returns a bitmask of the nodes whose durable log has this prefix hash at `index`.
#[inline]
pub(crate) fn nodes_with_durable_prefix(logs: &[TrackedLog], index: Index, prefix_hash: PrefixHash) -> u64 {
    let node_bit_if_durable =
        |(node, log): (usize, &TrackedLog)| u64::from(log.has_durable_prefix(index, prefix_hash)) << node;
    logs.iter().enumerate().map(node_bit_if_durable).sum()
}
