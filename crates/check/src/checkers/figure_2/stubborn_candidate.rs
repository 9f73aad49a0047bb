//! A candidate that receives an AppendEntries from the leader of its term becomes a follower (§5.2).
//!
//! One that answers the leader but keeps its role cannot win, because the leader has a quorum of the term's votes. So
//! this is harmless.

use crate::departures::Departure;
use crate::finding::Findings;
use crate::state::contacts::Contact;
use crate::types::Term;

/// Checks a node that is still a candidate in `term`, in a later step than that of its last `contact`.
pub(crate) fn check_candidate(term: Term, contact: Contact, violations: &mut Findings) {
    if let Contact::Leader { request, .. } = contact
        && request.term == term
    {
        violations.departures.record(Departure::CandidateStays, request.at);
    }
}
