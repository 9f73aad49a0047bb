//! A node that receives a later term adopts it, and becomes a follower (§5.1).
//!
//! A leader that does not is refused by the nodes of the later term, so it is safe, but may keep them from recovering. It
//! may rightly ignore vote requests (thesis §4.2.3), and may handle a message late. So only AppendEntries and their
//! replies count, once the leader is still sending a min election timeout later.

use crate::departures::Departure;
use crate::finding::Findings;
use crate::state::timeouts::Timeouts;
use crate::types::{At, NodeId, Term};

#[derive(Clone, Debug, Default)]
pub(crate) struct LaterTermChecker {
    /// For each leader, its term, and the first step in which it received a later one.
    first_receipts: Vec<Option<(Term, At)>>,
}

impl LaterTermChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.first_receipts.clear();
        self.first_receipts.resize(node_count, None);
    }

    /// Records that the leader of `term`, which last sent a request in the step `last_active`, receives a later term.
    pub(crate) fn on_later_term(
        &mut self,
        at: At,
        term: Term,
        last_active: At,
        timeouts: &Timeouts,
        violations: &mut Findings,
    ) {
        let first_receipt = &mut self.first_receipts[at.node.slot()];
        let Some((_, received)) = first_receipt.filter(|(led_term, _)| *led_term == term) else {
            *first_receipt = Some((term, at));
            return;
        };
        let min_timeout = timeouts.min(at.node);
        if min_timeout > 0 && last_active.time.saturating_sub(received.time) >= min_timeout {
            violations.departures.record(Departure::LaterTermIgnored, received);
        }
    }

    /// A crash can lose a term that was not durable, and some leaders resume their earlier one.
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.first_receipts[node.slot()] = None;
    }
}
