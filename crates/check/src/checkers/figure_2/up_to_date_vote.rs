//! A node votes only for a candidate whose log is at least as up to date as its own (§5.4.1).
//!
//! Neither log can change while the candidate waits for votes in a term without a leader, so both are compared as they
//! are when the vote is sent. Only the voter's durable entries count, because it has acknowledged no others.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::types::{At, Index, Term};

/// The term and the index of a log's last entry. Of two logs, the greater is more up to date.
pub(crate) type LogEnd = (Term, Index);

/// Checks the vote that was sent in the step `at`, for the candidate that started its election in `candidate_at`.
pub(crate) fn check_vote(
    at: At,
    voter_log: LogEnd,
    candidate_at: At,
    candidate_log: LogEnd,
    violations: &mut Findings,
) {
    if candidate_log < voter_log {
        violations.report(Property::ElectedByAQuorum, at, || {
            let request = Statement::StoodWithLog { term: candidate_log.0, index: candidate_log.1 };
            let vote = Statement::VotedWithLog {
                candidate: candidate_at.node,
                term: voter_log.0,
                index: voter_log.1,
            };
            vec![Evidence::new(candidate_at, request), Evidence::new(at, vote)]
        });
    }
}
