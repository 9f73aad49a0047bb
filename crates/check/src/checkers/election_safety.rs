//! Election Safety (§5.2): at most one node ever leads in a term, even at different times.
//!
//! The checker remembers the first leader that was observed in each term.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::by_term::ByTerm;
use crate::state::observations::ObservedStep;
use crate::types::{At, NodeId, Term};

/// The leader of each term.
#[derive(Clone, Debug, Default)]
pub(crate) struct ElectionSafety {
    /// The first observation of a leader in each term. Its `node` is the leader.
    leader_of: ByTerm<At>,
}

impl ElectionSafety {
    pub(crate) fn reset(&mut self) {
        self.leader_of.clear();
    }

    /// The first node that was observed as leader of `term`.
    pub(crate) fn leader_of(&self, term: Term) -> Option<NodeId> {
        self.leader_of.get(term).map(|at| at.node)
    }

    #[inline]
    pub(crate) fn on_step(&mut self, step: &ObservedStep, findings: &mut Findings) {
        if !step.became_leader() {
            return;
        }
        findings.observe(Property::ElectionSafety);
        let (term, at) = (step.after.term, step.at);
        let first = *self.leader_of.get_or_insert_with(term, || at);
        // The same node may become leader of a term again, if its system resumes after a restart.
        if first.node != at.node {
            let leader_evidence = |at: At| Evidence::new(at, Statement::Leads { term });
            findings
                .report(Property::ElectionSafety, at, || vec![leader_evidence(first), leader_evidence(at)]);
        }
    }
}
