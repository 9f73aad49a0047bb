//! Election Safety (§5.2): at most one node ever leads in a term, even at different times.
//!
//! The checker remembers the first leader that was observed in each term.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::by_term::TermMap;
use crate::state::observations::ObservedStep;
use crate::types::{At, NodeId, Term};

/// Checks that each term has at most one leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct ElectionSafetyChecker {
    /// For each term, when a leader was first observed, and which node it was.
    first_leader_by_term: TermMap<At>,
}

impl ElectionSafetyChecker {
    pub(crate) fn reset(&mut self) {
        self.first_leader_by_term.clear();
    }

    /// The first node that was observed as leader of `term`.
    pub(crate) fn leader_of(&self, term: Term) -> Option<NodeId> {
        self.first_leader_by_term.get(term).map(|at| at.node)
    }

    #[inline]
    pub(crate) fn on_step(&mut self, step: &ObservedStep, violations: &mut Findings) {
        if !step.became_leader() {
            return;
        }
        violations.mark_checked(Property::ElectionSafety);
        let (term, at) = (step.after.term, step.at);
        let first_leader = *self.first_leader_by_term.get_or_insert_with(term, || at);
        // The same node may become leader of a term twice, because some implementations resume
        // leadership after a restart.
        if first_leader.node != at.node {
            let leader_evidence = |at: At| Evidence::new(at, Statement::Leads { term });
            violations.report(Property::ElectionSafety, at, || {
                vec![leader_evidence(first_leader), leader_evidence(at)]
            });
        }
    }
}
