//! A leadership transfer that is reported as complete had the reported result (thesis §3.10).

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Observation, Role};
use crate::property::Property;
use crate::types::{At, NodeId, Term};

/// The outcome that a node reports for a requested leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransferClaim {
    /// The target was elected.
    Elected,
    /// The node is no longer leader.
    SteppedDown,
    /// The node aborted the transfer.
    GaveUp,
    /// The node rejected the latest request.
    Refused,
}

/// The pending transfers, and the last term in which each node was leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct CompletedTransfers {
    /// The node, the target, and the node's term at the request, oldest first.
    pending: Vec<(NodeId, NodeId, Term)>,
    /// The highest term that each node has led.
    last_led_term: Vec<Option<Term>>,
}

impl CompletedTransfers {
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.pending.clear();
        self.last_led_term.clear();
        self.last_led_term.resize(nodes, None);
    }

    pub(crate) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(crate) fn on_request(&mut self, node: NodeId, to: NodeId, term: Term) {
        self.pending.push((node, to, term));
    }

    pub(crate) fn record_leader(&mut self, node: NodeId, term: Term) {
        self.last_led_term[node.slot()] = self.last_led_term[node.slot()].max(Some(term));
    }

    /// Checks a reported transfer outcome against the node's state at the end of that step.
    pub(crate) fn on_end(
        &mut self,
        at: At,
        to: NodeId,
        claim: TransferClaim,
        state: &Observation,
        findings: &mut Findings,
    ) {
        let mut positions = (0..self.pending.len())
            .filter(|&position| (self.pending[position].0, self.pending[position].1) == (at.node, to));
        // A refusal answers the latest request; any other outcome ends the oldest one.
        let position = if claim == TransferClaim::Refused { positions.next_back() } else { positions.next() };
        let request_term = position.map_or(0, |position| self.pending.remove(position).2);
        let violation = match claim {
            // A transfer that is reported as failed promises nothing: the target may or may not be elected.
            TransferClaim::GaveUp | TransferClaim::Refused => return,
            TransferClaim::Elected => {
                // The target may have lost its leadership again, so any term since the request counts.
                let led_term = self.last_led_term.get(to.slot()).copied().flatten();
                (led_term < Some(request_term))
                    .then_some(Statement::NotElected { target: to, since: request_term })
            }
            // The node may have stepped down and been re-elected, so only the request's term counts.
            TransferClaim::SteppedDown => (state.role == Role::Leader && state.term == request_term)
                .then_some(Statement::Leads { term: request_term }),
        };
        findings.observe(Property::TransferByTheRule);
        if let Some(violation) = violation {
            findings.report(Property::TransferByTheRule, at, || {
                vec![Evidence::new(at, Statement::ReportedTransfer { to }), Evidence::new(at, violation)]
            });
        }
    }

    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.pending.retain(|transfer| transfer.0 != node);
    }
}
