//! A leadership transfer that is reported as complete had the reported result (thesis §3.10).

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Observation, Role};
use crate::property::Property;
use crate::types::{At, NodeId, Term};

/// What a node claims about a leadership transfer that it was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransferClaim {
    /// The target was elected.
    Elected,
    /// The node is no longer leader.
    SteppedDown,
    /// The node gave up.
    GaveUp,
    /// The node rejected the latest request.
    Refused,
}

/// The open transfers, and who has led.
#[derive(Clone, Debug, Default)]
pub(crate) struct CompletedTransfers {
    /// The node, the target, and the node's term at the request, oldest first.
    open: Vec<(NodeId, NodeId, Term)>,
    /// The highest term that each node has led.
    led: Vec<Option<Term>>,
}

impl CompletedTransfers {
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.open.clear();
        self.led.clear();
        self.led.resize(nodes, None);
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.open.is_empty()
    }

    pub(crate) fn requested(&mut self, node: NodeId, to: NodeId, term: Term) {
        self.open.push((node, to, term));
    }

    pub(crate) fn leads(&mut self, node: NodeId, term: Term) {
        self.led[node.slot()] = self.led[node.slot()].max(Some(term));
    }

    /// The step in which a node made this claim has ended in the state `now`.
    pub(crate) fn ended(
        &mut self,
        at: At,
        to: NodeId,
        claim: TransferClaim,
        now: &Observation,
        findings: &mut Findings,
    ) {
        let mut places =
            (0..self.open.len()).filter(|&place| (self.open[place].0, self.open[place].1) == (at.node, to));
        let place = if claim == TransferClaim::Refused { places.next_back() } else { places.next() };
        let since = place.map_or(0, |place| self.open.remove(place).2);
        let objection = match claim {
            TransferClaim::GaveUp | TransferClaim::Refused => return,
            TransferClaim::Elected => {
                let led = self.led.get(to.slot()).copied().flatten();
                (led < Some(since)).then_some(Statement::NotElected { target: to, since })
            }
            TransferClaim::SteppedDown => {
                (now.role == Role::Leader && now.term == since).then_some(Statement::Leads { term: since })
            }
        };
        findings.observe(Property::TransferByTheRule);
        if let Some(objection) = objection {
            findings.report(Property::TransferByTheRule, at, || {
                vec![Evidence::new(at, Statement::ReportedTransfer { to }), Evidence::new(at, objection)]
            });
        }
    }

    pub(crate) fn crashed(&mut self, node: NodeId) {
        self.open.retain(|open| open.0 != node);
    }
}
