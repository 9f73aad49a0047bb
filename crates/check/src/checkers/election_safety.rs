//! Election Safety (§5.2): at most one node ever leads in a term, even at different times.
//!
//! The checker remembers the first leader that was observed in each term.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::by_term::ByTerm;
use crate::state::observations::Seen;
use crate::types::{At, NodeId, Term};

/// The leader of each term.
#[derive(Clone, Debug, Default)]
pub(crate) struct ElectionSafety {
    /// Where and when a leader of each term was first observed. The node in it is the leader.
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
    pub(crate) fn stepped(&mut self, seen: &Seen, findings: &mut Findings) {
        if !seen.elected() {
            return;
        }
        findings.observe(Property::ElectionSafety);
        let (term, at) = (seen.now.term, seen.at);
        let first = *self.leader_of.get_or_insert_with(term, || at);
        if first.node != at.node {
            let leads = |at: At| Evidence::new(at, Statement::Leads { term });
            findings.report(Property::ElectionSafety, at, || vec![leads(first), leads(at)]);
        }
    }
}
