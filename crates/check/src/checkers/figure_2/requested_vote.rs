//! A node refuses a RequestVote of an earlier term (§5.1).
//!
//! A grant carries the voter's own term, so it counts only if the candidate has since reached that term too. It is then
//! the voter's one vote, for a log that held every committed entry. So it is harmless.

use crate::departures::Departure;
use crate::finding::Findings;
use crate::types::{At, NodeId, Term};

#[derive(Clone, Debug, Default)]
pub(crate) struct RequestedVoteChecker {
    /// For each voter, the sender and the term of the last RequestVote that it received.
    last_requests: Vec<(NodeId, Term)>,
    /// The highest term in which each voter was asked by each candidate. There is one row per voter.
    highest_terms: Vec<Term>,
}

impl RequestedVoteChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.last_requests.clear();
        self.last_requests.resize(node_count, Default::default());
        self.highest_terms.clear();
        self.highest_terms.resize(node_count * node_count, 0);
    }

    pub(crate) fn on_request(&mut self, voter: NodeId, candidate: NodeId, term: Term) {
        self.last_requests[voter.slot()] = (candidate, term);
        let highest_term =
            &mut self.highest_terms[voter.slot() * self.last_requests.len() + candidate.slot()];
        *highest_term = term.max(*highest_term);
    }

    /// Checks a granted vote. Returns true if the voter's last request was for that very vote.
    pub(crate) fn on_grant(&self, at: At, candidate: NodeId, term: Term, violations: &mut Findings) -> bool {
        // Without any request, the system may describe its requests as another kind.
        if (1..term)
            .contains(&self.highest_terms[at.node.slot() * self.last_requests.len() + candidate.slot()])
        {
            violations.departures.record(Departure::StaleVoteRequestGranted, at);
        }
        self.last_requests[at.node.slot()] == (candidate, term)
    }
}
