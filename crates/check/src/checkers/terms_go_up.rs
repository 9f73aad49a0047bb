//! Terms go up (§5.1): the term of a node never falls while it runs. After a restart, it is not below any term that the
//! node had stored, or promised in a message. `persist_before_send` decides which messages are promises.
//!
//! The checker remembers the highest term that each node has promised or stored.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::observations::Seen;
use crate::types::{At, NodeId, Term};

/// For each node, the lowest term with which it may restart.
#[derive(Clone, Debug, Default)]
pub(crate) struct TermsGoUp {
    floors: Vec<Floor>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Floor {
    term: Term,
    at: At,
    /// Whether the term was sent; otherwise, it was stored.
    sent: bool,
}

impl TermsGoUp {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.floors.clear();
        self.floors.resize(voters, Floor::default());
    }

    #[inline]
    pub(crate) fn sent(&mut self, at: At, term: Term) {
        self.raise(Floor { term, at, sent: true });
    }

    pub(crate) fn durable(&mut self, at: At, term: Term) {
        self.raise(Floor { term, at, sent: false });
    }

    /// The node's disk was emptied, so it may restart with any term. Returns the term that it lost.
    pub(crate) fn wiped(&mut self, node: NodeId) -> Term {
        std::mem::take(&mut self.floors[node.slot()]).term
    }

    #[inline]
    fn raise(&mut self, floor: Floor) {
        let highest = &mut self.floors[floor.at.node.slot()];
        if floor.term > highest.term {
            *highest = floor;
        }
    }

    /// Judges the first observation after a start.
    pub(crate) fn started(&self, seen: &Seen, findings: &mut Findings) {
        findings.observe(Property::TermsGoUp);
        let floor = self.floors[seen.at.node.slot()];
        if seen.now.term < floor.term {
            let term = floor.term;
            let before =
                if floor.sent { Statement::SentTerm { term } } else { Statement::StoredTerm { term } };
            report(seen, Evidence::new(floor.at, before), findings);
        }
    }

    /// Judges any later observation.
    #[inline]
    pub(crate) fn stepped(seen: &Seen, findings: &mut Findings) {
        findings.observe(Property::TermsGoUp);
        if seen.now.term < seen.before.term {
            let before = Statement::InTerm { term: seen.before.term };
            report(seen, Evidence::about(seen.at.node, seen.before_at, before), findings);
        }
    }
}

fn report(seen: &Seen, before: Evidence, findings: &mut Findings) {
    let now = Evidence::new(seen.at, Statement::InTerm { term: seen.now.term });
    findings.report(Property::TermsGoUp, seen.at, || vec![before, now]);
}
