//! Term monotonicity (§5.1): a running node's term never decreases. After a restart, its term is
//! not below any term that the node had persisted, or had sent in a message that requires a durable
//! term. `persist_before_send.rs` decides which messages require that.
//!
//! The checker remembers the highest term that each node has sent or persisted.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::observations::ObservedStep;
use crate::types::{At, NodeId, Term};

/// Checks that a node's term never decreases, while it runs or across a restart.
#[derive(Clone, Debug, Default)]
pub(crate) struct TermMonotonicityChecker {
    min_restart_terms: Vec<MinRestartTerm>,
}

/// The highest term that a node has sent or persisted. The node must not restart with a lower term.
#[derive(Clone, Copy, Debug, Default)]
struct MinRestartTerm {
    term: Term,
    at: At,
    /// True if the node sent this term in a message; false if the node persisted it.
    was_sent: bool,
}

impl TermMonotonicityChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.min_restart_terms.clear();
        self.min_restart_terms.resize(node_count, MinRestartTerm::default());
    }

    #[inline]
    pub(crate) fn on_send(&mut self, at: At, term: Term) {
        self.raise_min_restart_term(MinRestartTerm { term, at, was_sent: true });
    }

    pub(crate) fn on_durable(&mut self, at: At, term: Term) {
        self.raise_min_restart_term(MinRestartTerm { term, at, was_sent: false });
    }

    /// Allows a node whose disk was wiped to restart with any term. Returns the term that it lost.
    pub(crate) fn on_wipe(&mut self, node: NodeId) -> Term {
        std::mem::take(&mut self.min_restart_terms[node.slot()]).term
    }

    #[inline]
    fn raise_min_restart_term(&mut self, min_restart_term: MinRestartTerm) {
        let stored_min_restart_term = &mut self.min_restart_terms[min_restart_term.at.node.slot()];
        if min_restart_term.term > stored_min_restart_term.term {
            *stored_min_restart_term = min_restart_term;
        }
    }

    /// Checks that a node has not restarted below a term that it had sent or persisted.
    pub(crate) fn on_start(&self, step: &ObservedStep, violations: &mut Findings) {
        violations.mark_checked(Property::TermsGoUp);
        let min_restart_term = self.min_restart_terms[step.at.node.slot()];
        if step.after.term < min_restart_term.term {
            let term = min_restart_term.term;
            let earlier_term_statement = if min_restart_term.was_sent {
                Statement::SentTerm { term }
            } else {
                Statement::StoredTerm { term }
            };
            report_term_decrease(
                step,
                Evidence::new(min_restart_term.at, earlier_term_statement),
                violations,
            );
        }
    }

    /// Checks that a running node's term has not decreased.
    #[inline]
    pub(crate) fn on_step(step: &ObservedStep, violations: &mut Findings) {
        violations.mark_checked(Property::TermsGoUp);
        if step.after.term < step.before.term {
            let earlier_term_statement = Statement::InTerm { term: step.before.term };
            report_term_decrease(
                step,
                Evidence::for_node(step.at.node, step.before_state_since, earlier_term_statement),
                violations,
            );
        }
    }
}

fn report_term_decrease(step: &ObservedStep, earlier_evidence: Evidence, violations: &mut Findings) {
    let current_evidence = Evidence::new(step.at, Statement::InTerm { term: step.after.term });
    violations.report(Property::TermsGoUp, step.at, || vec![earlier_evidence, current_evidence]);
}
