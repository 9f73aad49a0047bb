//! Term monotonicity (§5.1): a running node's term never decreases. After a restart, it is not below
//! any term that the node had persisted, or promised in a message. `persist_before_send` decides which
//! messages are promises.
//!
//! The checker remembers the highest term that each node has promised or stored.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::observations::ObservedStep;
use crate::types::{At, NodeId, Term};

/// For each node, the lowest term with which it may restart.
#[derive(Clone, Debug, Default)]
pub(crate) struct TermsGoUp {
    floors: Vec<TermFloor>,
}

#[derive(Clone, Copy, Debug, Default)]
struct TermFloor {
    term: Term,
    at: At,
    /// Whether the term was sent; otherwise, it was stored.
    was_sent: bool,
}

impl TermsGoUp {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.floors.clear();
        self.floors.resize(voters, TermFloor::default());
    }

    #[inline]
    pub(crate) fn on_send(&mut self, at: At, term: Term) {
        self.raise(TermFloor { term, at, was_sent: true });
    }

    pub(crate) fn on_durable(&mut self, at: At, term: Term) {
        self.raise(TermFloor { term, at, was_sent: false });
    }

    /// Allows a node whose disk was wiped to restart with any term. Returns the term that it lost.
    pub(crate) fn on_wipe(&mut self, node: NodeId) -> Term {
        std::mem::take(&mut self.floors[node.slot()]).term
    }

    #[inline]
    fn raise(&mut self, floor: TermFloor) {
        let highest = &mut self.floors[floor.at.node.slot()];
        if floor.term > highest.term {
            *highest = floor;
        }
    }

    /// Checks that a node has not restarted below a term that it had sent or persisted.
    pub(crate) fn on_start(&self, step: &ObservedStep, findings: &mut Findings) {
        findings.observe(Property::TermsGoUp);
        let floor = self.floors[step.at.node.slot()];
        if step.after.term < floor.term {
            let term = floor.term;
            let before =
                if floor.was_sent { Statement::SentTerm { term } } else { Statement::StoredTerm { term } };
            report(step, Evidence::new(floor.at, before), findings);
        }
    }

    /// Checks that a running node's term has not decreased.
    #[inline]
    pub(crate) fn on_step(step: &ObservedStep, findings: &mut Findings) {
        findings.observe(Property::TermsGoUp);
        if step.after.term < step.before.term {
            let before = Statement::InTerm { term: step.before.term };
            report(step, Evidence::about(step.at.node, step.before_at, before), findings);
        }
    }
}

fn report(step: &ObservedStep, before: Evidence, findings: &mut Findings) {
    let after = Evidence::new(step.at, Statement::InTerm { term: step.after.term });
    findings.report(Property::TermsGoUp, step.at, || vec![before, after]);
}
