//! Acknowledged means kept (§5.3): an operation that was acknowledged to a client is durable on a quorum of all disks,
//! and stays there. Disks of crashed nodes count too.
//!
//! The checker remembers the highest acknowledged index. An id stands for a whole prefix, so this index covers
//! everything below it. The disks are checked when entries may have been lost: at a crash, when a disk is emptied, and
//! in the audit.

use crate::checkers::commit_durability::holders;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::commits::Commits;
use crate::state::logs::Log;
use crate::state::quorums::Quorums;
use crate::types::{At, Command, Index};

/// The highest index that was acknowledged to a client.
#[derive(Clone, Debug, Default)]
pub(crate) struct Acknowledged {
    highest: Option<Told>,
}

#[derive(Clone, Copy, Debug)]
struct Told {
    index: Index,
    command: Command,
    at: At,
}

impl Acknowledged {
    pub(crate) fn reset(&mut self) {
        self.highest = None;
    }

    /// A client received an answer that confirms the log up to `index`.
    #[inline]
    pub(crate) fn answered(&mut self, at: At, command: Command, index: Index) {
        if self.highest.is_none_or(|told| index > told.index) {
            self.highest = Some(Told { index, command, at });
        }
    }

    /// Checks all disks. An index that no node has shown as committed has no id yet; then only the length of each
    /// disk's log is checked.
    pub(crate) fn look(
        &self,
        at: At,
        logs: &[Log],
        commits: &Commits,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        let Some(told) = self.highest.filter(|told| told.index > 0) else { return };
        findings.observe(Property::AcknowledgedMeansKept);
        let long_enough = |(node, log): (usize, &Log)| u64::from(log.last_durable() >= told.index) << node;
        let (kept, holders) = match commits.id(told.index) {
            Some(id) => {
                let holders = holders(logs, told.index, id);
                (quorums.keep(holders), holders)
            }
            None => {
                let holders = logs.iter().enumerate().map(long_enough).sum();
                (quorums.any(holders), holders)
            }
        };
        if kept {
            return;
        }
        findings.report(Property::AcknowledgedMeansKept, at, || {
            let Told { index, command, at: told_at } = told;
            let answered = Statement::AnsweredAsOf { command, index };
            let (disks, nodes) = quorums.share(holders);
            let kept = Statement::DurableOn { index, disks, nodes };
            vec![Evidence::new(told_at, answered), Evidence::new(at, kept)]
        });
    }
}
