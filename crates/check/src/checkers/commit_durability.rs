//! Commit durability (§5.3, thesis §10.2.1): a committed entry is durable on a quorum of disks, and stays there.
//!
//! The checker uses the ids of every node's durable log. An id stands for a whole prefix, so one count at the end of
//! the newly committed entries covers all of them, and each index is counted once. The count is repeated only if a disk
//! replaces entries that were counted.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Role;
use crate::property::Property;
use crate::state::commits::{Commits, News};
use crate::state::logs::Log;
use crate::state::observations::Seen;
use crate::state::prefix_ids::Id;
use crate::state::quorums::Quorums;
use crate::types::{At, Index};

/// The highest index up to which the committed log was found on a quorum of disks.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommitDurability {
    counted: Index,
    /// When the index `counted` was reached.
    at: At,
}

impl CommitDurability {
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    #[inline]
    pub(crate) fn stepped(
        &mut self,
        seen: &Seen,
        logs: &[Log],
        quorums: &mut Quorums,
        findings: &mut Findings,
    ) {
        let Some(commit) = seen.commit.filter(|commit| commit.news != News::Known) else { return };
        findings.observe(Property::CommitDurability);
        let holders = holders(logs, commit.index, commit.id);
        // A leader that commits its own removal steps down in the same step.
        let led = seen.leads() || (seen.before.role, seen.before.term) == (Role::Leader, seen.now.term);
        if quorums.commit(seen.at.node, led, holders)
            || quorums.commit_alone(seen.at.node, commit.index, holders)
        {
            if commit.news != News::Stray {
                (self.counted, self.at) = (commit.index, seen.at);
            }
            return;
        }
        findings.report(Property::CommitDurability, seen.at, || {
            let (index, (disks, nodes)) = (commit.index, quorums.share_at(seen.at.node, led, holders));
            let durable = Statement::DurableOn { index, disks, nodes };
            vec![Evidence::new(seen.at, Statement::Committed { index }), Evidence::new(seen.at, durable)]
        });
    }

    /// The disk of a node has replaced durable entries from `from` on.
    pub(crate) fn replaced(
        &mut self,
        at: At,
        from: Index,
        logs: &[Log],
        commits: &Commits,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        if from > self.counted {
            return;
        }
        let id = commits.id(self.counted).expect("what was counted is committed");
        let holders = holders(logs, self.counted, id);
        if quorums.keep(holders) {
            return;
        }
        findings.report(Property::CommitDurability, at, || {
            let (index, (disks, nodes)) = (self.counted, quorums.share(holders));
            let lost = Statement::DiskReplaced { from, index, disks, nodes };
            vec![Evidence::new(self.at, Statement::CommittedDurably { index }), Evidence::new(at, lost)]
        });
    }
}

/// The nodes whose disks hold the prefix, as a set.
#[inline]
pub(crate) fn holders(logs: &[Log], index: Index, id: Id) -> u64 {
    let holds = |(node, log): (usize, &Log)| u64::from(log.durable(index) == Some(id)) << node;
    logs.iter().enumerate().map(holds).sum()
}
