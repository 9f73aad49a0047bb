//! A leader has no election timeout: it leads until it learns of a later term (§5.2).
//!
//! A leader that has lost its quorum may step down and start an election in one step (thesis §6.2). So its followers must
//! have answered every request, the last one just now.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::timeouts::Timeouts;
use crate::types::{At, Nanos, Term};

/// Checks a leader that requests votes for a later `term` than its own.
pub(crate) fn check_election(
    at: At,
    term: Term,
    all_answered_at: Option<Nanos>,
    timeouts: &Timeouts,
    violations: &mut Findings,
) {
    if all_answered_at.is_some_and(|time| at.time - time < timeouts.min(at.node) / 3) {
        violations.report(Property::StaysWithLeader, at, || {
            vec![Evidence::new(at, Statement::StoodAsLeader { term })]
        });
    }
}
