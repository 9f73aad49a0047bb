//! Leader Append-Only (§5.3): a leader never overwrites or deletes entries of its own log.
//!
//! The checker compares a node's log before and after each step. It uses the actual difference, so
//! a replica that reports too low a first changed index does not cause a false violation.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::observations::ObservedStep;

/// Checks that a node which stayed leader during this step did not remove or overwrite entries.
#[inline]
pub(crate) fn on_step(step: &ObservedStep, violations: &mut Findings) {
    // A leader that steps down may have its log truncated by the new leader in the same step.
    if !step.stayed_leader() {
        return;
    }
    violations.mark_checked(Property::LeaderAppendOnly);
    let Some(log_change) = step.log_change.filter(|log_change| log_change.removes_entries()) else { return };
    violations.report(Property::LeaderAppendOnly, step.at, || {
        let log_before =
            Statement::LeadsWithLog { term: step.after.term, last: log_change.previous_last_index };
        let overwrite_statement = Statement::ChangedOwnLog { from: log_change.from_index };
        vec![Evidence::new(step.before_state_since, log_before), Evidence::new(step.at, overwrite_statement)]
    });
}
