//! Leader Append-Only (§5.3): a leader never overwrites or deletes entries of its own log.
//!
//! The checker compares a node's log before and after each step, including the step that elects it. It uses the actual
//! difference, so a replica that reports too low a first changed index does not cause a false violation.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Role;
use crate::property::Property;
use crate::state::logs::LogChange;
use crate::state::observations::LastObservation;
use crate::types::{At, Term};

/// Checks that the leader of `term` did not remove or overwrite entries in the step `at`.
#[inline]
pub(crate) fn check(
    at: At,
    term: Term,
    before: &LastObservation,
    log_change: Option<LogChange>,
    violations: &mut Findings,
) {
    violations.mark_checked(Property::LeaderAppendOnly);
    let Some(log_change) = log_change.filter(|log_change| log_change.removes_entries()) else { return };
    violations.report(Property::LeaderAppendOnly, at, || {
        let leads_since = if before.state.role == Role::Leader { before.at } else { at };
        let log_before = Statement::LeadsWithLog { term, last: log_change.previous_last_index };
        let overwrite_statement = Statement::ChangedOwnLog { from: log_change.from_index };
        vec![Evidence::new(leads_since, log_before), Evidence::new(at, overwrite_statement)]
    });
}
