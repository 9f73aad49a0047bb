//! Checks that a leadership transfer which a node reports as complete really had the reported
//! outcome (thesis §3.10).

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Observation, Role};
use crate::property::Property;
use crate::types::{At, NodeId, Term};

/// The outcome that a node reports for a requested leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReportedTransferOutcome {
    /// The target was elected.
    Elected,
    /// The node is no longer leader.
    SteppedDown,
    /// The node aborted the transfer.
    GaveUp,
    /// The node rejected the latest transfer request.
    Refused,
}

/// The pending transfers, and the last term in which each node was leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransferOutcomeChecker {
    /// The pending transfers, oldest first, as `(node that received the request, transfer target, the
    /// receiving node's term at the time)`.
    pending_transfers: Vec<(NodeId, NodeId, Term)>,
    /// The highest term that each node has led.
    last_leader_terms: Vec<Option<Term>>,
}

impl TransferOutcomeChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.pending_transfers.clear();
        self.last_leader_terms.clear();
        self.last_leader_terms.resize(node_count, None);
    }

    pub(crate) fn has_pending_transfers(&self) -> bool {
        !self.pending_transfers.is_empty()
    }

    pub(crate) fn on_request(&mut self, node: NodeId, target: NodeId, term: Term) {
        self.pending_transfers.push((node, target, term));
    }

    pub(crate) fn record_leader(&mut self, node: NodeId, term: Term) {
        self.last_leader_terms[node.slot()] = self.last_leader_terms[node.slot()].max(Some(term));
    }

    /// Checks a reported transfer outcome against the node's state at the end of that step.
    pub(crate) fn on_transfer_end(
        &mut self,
        at: At,
        target: NodeId,
        outcome: ReportedTransferOutcome,
        state: &Observation,
        violations: &mut Findings,
    ) {
        let mut positions = (0..self.pending_transfers.len()).filter(|&position| {
            (self.pending_transfers[position].0, self.pending_transfers[position].1) == (at.node, target)
        });
        // A refusal answers the latest transfer request. Any other outcome ends the oldest request.
        let position = if outcome == ReportedTransferOutcome::Refused {
            positions.next_back()
        } else {
            positions.next()
        };
        let request_term = position.map_or(0, |position| self.pending_transfers.remove(position).2);
        let violation = match outcome {
            // After a transfer is reported as failed, the target may or may not be elected, so there is
            // nothing to check.
            ReportedTransferOutcome::GaveUp | ReportedTransferOutcome::Refused => return,
            ReportedTransferOutcome::Elected => {
                // The target may already have lost its leadership, so accept any term since the request.
                let target_leader_term = self.last_leader_terms.get(target.slot()).copied().flatten();
                (target_leader_term < Some(request_term))
                    .then_some(Statement::NotElected { target, since: request_term })
            }
            // The node may have stepped down and been re-elected, so it is a violation only if the node
            // still leads the term in which the transfer was requested.
            ReportedTransferOutcome::SteppedDown => (state.role == Role::Leader
                && state.term == request_term)
                .then_some(Statement::Leads { term: request_term }),
        };
        violations.mark_checked(Property::TransferByTheRule);
        if let Some(violation) = violation {
            violations.report(Property::TransferByTheRule, at, || {
                vec![
                    Evidence::new(at, Statement::ReportedTransfer { to: target }),
                    Evidence::new(at, violation),
                ]
            });
        }
    }

    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.pending_transfers.retain(|transfer| transfer.0 != node);
    }
}
