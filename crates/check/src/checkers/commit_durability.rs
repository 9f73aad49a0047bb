//! Commit durability (§5.3, thesis §10.2.1): a committed entry is durable on a quorum of disks, and stays there.
//!
//! The checker compares the prefix ids of the durable logs. An id identifies a whole prefix, so counting
//! replicas of the last newly committed entry covers all earlier ones, and each index is counted once.
//! The count is repeated only if a disk overwrites entries that were counted.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Role;
use crate::property::Property;
use crate::state::commits::{CommitStatus, Commits};
use crate::state::logs::Log;
use crate::state::observations::ObservedStep;
use crate::state::prefix_ids::PrefixId;
use crate::state::quorums::Quorums;
use crate::types::{At, Index};

/// The highest index up to which the committed log was found on a quorum of disks.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommitDurability {
    verified_index: Index,
    /// When `verified_index` was reached.
    at: At,
}

impl CommitDurability {
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    #[inline]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        logs: &[Log],
        quorums: &mut Quorums,
        findings: &mut Findings,
    ) {
        // Replicas are counted when an index is first committed, not when other nodes learn of it.
        let Some(commit) = step.commit.filter(|commit| commit.status != CommitStatus::Known) else { return };
        findings.observe(Property::CommitDurability);
        let holders = durable_holders(logs, commit.index, commit.id);
        // A leader that commits its own removal steps down in the same step.
        let was_leader =
            step.is_leader() || (step.before.role, step.before.term) == (Role::Leader, step.after.term);
        if quorums.count_commit(step.at.node, was_leader, holders)
            || quorums.count_sole_voter_commit(step.at.node, commit.index, holders)
        {
            // A commit that contradicts the committed log has no prefix id there to recheck later.
            if commit.status != CommitStatus::Conflicting {
                (self.verified_index, self.at) = (commit.index, step.at);
            }
            return;
        }
        findings.report(Property::CommitDurability, step.at, || {
            let (index, (disks, nodes)) = (commit.index, quorums.tally_at(step.at.node, was_leader, holders));
            let durable = Statement::DurableOn { index, disks, nodes };
            vec![Evidence::new(step.at, Statement::Committed { index }), Evidence::new(step.at, durable)]
        });
    }

    /// Rechecks durability after a node has overwritten its durable entries from `from` on.
    pub(crate) fn on_disk_overwrite(
        &mut self,
        at: At,
        from: Index,
        logs: &[Log],
        commits: &Commits,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        // Overwriting uncommitted entries is normal conflict resolution (§5.3).
        if from > self.verified_index {
            return;
        }
        let id = commits.id(self.verified_index).expect("what was counted is committed");
        let holders = durable_holders(logs, self.verified_index, id);
        // One disk may lose a committed entry, as long as a quorum still holds it.
        if quorums.is_still_durable(holders) {
            return;
        }
        findings.report(Property::CommitDurability, at, || {
            let (index, (disks, nodes)) = (self.verified_index, quorums.tally(holders));
            let lost = Statement::DiskReplaced { from, index, disks, nodes };
            vec![Evidence::new(self.at, Statement::CommittedDurably { index }), Evidence::new(at, lost)]
        });
    }
}

/// The set of nodes on which this log prefix is durable.
#[inline]
pub(crate) fn durable_holders(logs: &[Log], index: Index, id: PrefixId) -> u64 {
    let holder_bit = |(node, log): (usize, &Log)| u64::from(log.durable(index) == Some(id)) << node;
    logs.iter().enumerate().map(holder_bit).sum()
}
