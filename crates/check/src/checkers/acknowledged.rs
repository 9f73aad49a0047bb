//! `acknowledged_means_kept` (§5.3): an operation that was acknowledged to a client is, and stays,
//! durable on a quorum of disks. The disks of crashed nodes count too.
//!
//! The checker tracks the highest acknowledged index. A prefix id identifies a whole log prefix, so
//! this index covers everything below it. The disks are checked whenever entries may have been lost:
//! at a crash, when a disk is wiped, and in the audit.

use crate::checkers::commit_durability::durable_holders;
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
    highest: Option<ClientAck>,
}

#[derive(Clone, Copy, Debug)]
struct ClientAck {
    index: Index,
    command: Command,
    at: At,
}

impl Acknowledged {
    pub(crate) fn reset(&mut self) {
        self.highest = None;
    }

    /// Records a client response that confirms the log up to `index`.
    #[inline]
    pub(crate) fn on_response(&mut self, at: At, command: Command, index: Index) {
        if self.highest.is_none_or(|ack| index > ack.index) {
            self.highest = Some(ClientAck { index, command, at });
        }
    }

    /// Checks that the highest acknowledged entry is durable on a quorum.
    pub(crate) fn check_durable(
        &self,
        at: At,
        logs: &[Log],
        commits: &Commits,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        // A read of the initial state (index 0) depends on no entry.
        let Some(ack) = self.highest.filter(|ack| ack.index > 0) else { return };
        findings.observe(Property::AcknowledgedMeansKept);
        let holder_bit = |(node, log): (usize, &Log)| u64::from(log.last_durable() >= ack.index) << node;
        let (is_durable, holders) = match commits.id(ack.index) {
            Some(id) => {
                let holders = durable_holders(logs, ack.index, id);
                (quorums.is_still_durable(holders), holders)
            }
            // No node has reported this index as committed, so it has no prefix id yet. Only the
            // length of each durable log can be checked.
            None => {
                let holders = logs.iter().enumerate().map(holder_bit).sum();
                (quorums.is_any_quorum(holders), holders)
            }
        };
        if is_durable {
            return;
        }
        findings.report(Property::AcknowledgedMeansKept, at, || {
            let ClientAck { index, command, at: acked_at } = ack;
            let response = Statement::AnsweredAsOf { command, index };
            let (disks, nodes) = quorums.tally(holders);
            let durable_on = Statement::DurableOn { index, disks, nodes };
            vec![Evidence::new(acked_at, response), Evidence::new(at, durable_on)]
        });
    }
}
