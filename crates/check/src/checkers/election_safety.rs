//! Election Safety (§5.2): at most one node ever leads in a term, even at different times.
//!
//! A node leads a term if it reports that, or if it sends entries or a snapshot in that term. The checker remembers the
//! first leader of each term.

use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo};
use crate::property::Property;
use crate::state::by_term::TermMap;
use crate::state::observations::ObservedStep;
use crate::types::{At, NodeId, Term};

/// Checks that each term has at most one leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct ElectionSafetyChecker {
    /// For each term, the first sign of a leader.
    first_leader_by_term: TermMap<Evidence>,
    /// For each node, the term of its last AppendEntries or InstallSnapshot.
    last_sent_terms: Vec<Term>,
    /// For each node, the last term that it was known to lead.
    last_led_terms: Vec<Option<Term>>,
    /// The messages of unfinished steps whose senders were not known to lead.
    unchecked_messages: Vec<LeaderMessage>,
}

/// An AppendEntries or an InstallSnapshot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderMessage {
    pub(crate) at: At,
    pub(crate) to: NodeId,
    pub(crate) kind: Kind,
    pub(crate) term: Term,
}

impl ElectionSafetyChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.first_leader_by_term.clear();
        self.last_sent_terms.clear();
        self.last_sent_terms.resize(node_count, 0);
        self.last_led_terms.clear();
        self.last_led_terms.resize(node_count, None);
        self.unchecked_messages.clear();
    }

    /// The first node that led `term`.
    pub(crate) fn leader_of(&self, term: Term) -> Option<NodeId> {
        self.first_leader_by_term.get(term).map(|evidence| evidence.at.node)
    }

    pub(crate) fn has_led(&self, node: NodeId, term: Term) -> bool {
        self.last_led_terms[node.slot()] == Some(term) || self.leader_of(term) == Some(node)
    }

    /// Records an AppendEntries or an InstallSnapshot. Returns true if it must be checked once the sender's state can be read.
    #[inline]
    pub(crate) fn on_send(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        violations: &mut Findings,
    ) -> bool {
        // A system that does not describe its messages' terms leaves them all at 0.
        if self.last_sent_terms[at.node.slot()] == info.term || info.term == 0 {
            return false;
        }
        violations.mark_exercised(OptionalCheck::LeaderMessages);
        self.last_sent_terms[at.node.slot()] = info.term;
        self.unchecked_messages.push(LeaderMessage { at, to, kind: info.kind, term: info.term });
        true
    }

    #[inline]
    pub(crate) fn has_unchecked_messages(&self) -> bool {
        !self.unchecked_messages.is_empty()
    }

    /// Removes and returns the node's next message in a term that it is still not known to lead.
    pub(crate) fn take_unchecked_message(&mut self, node: NodeId) -> Option<LeaderMessage> {
        loop {
            let position = self.unchecked_messages.iter().position(|message| message.at.node == node)?;
            let message = self.unchecked_messages.remove(position);
            if !self.has_led(node, message.term) {
                return Some(message);
            }
        }
    }

    #[inline]
    pub(crate) fn on_step(&mut self, step: &ObservedStep, violations: &mut Findings) {
        if step.became_leader() {
            let term = step.after.term;
            self.record_leader(term, Evidence::new(step.at, Statement::Leads { term }), violations);
        }
    }

    /// Records the `evidence` that its node leads `term`.
    pub(crate) fn record_leader(&mut self, term: Term, evidence: Evidence, violations: &mut Findings) {
        violations.mark_checked(Property::ElectionSafety);
        self.last_led_terms[evidence.at.node.slot()] = Some(term);
        let first_leader = *self.first_leader_by_term.get_or_insert_with(term, || evidence);
        // The same node may become leader of a term twice, because some implementations resume
        // leadership after a restart.
        if first_leader.at.node != evidence.at.node {
            violations.report(Property::ElectionSafety, evidence.at, || vec![first_leader, evidence]);
        }
    }
}
