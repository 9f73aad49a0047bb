//! Leader Append-Only (§5.3): a leader never overwrites or deletes entries of its own log.
//!
//! The checker compares an observation with the one before. It uses the real change of the log, so a replica that
//! reports too low an index costs time but does not violate the property.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::observations::ObservedStep;

/// Checks that a node which stayed leader during this step did not remove or overwrite entries.
#[inline]
pub(crate) fn on_step(step: &ObservedStep, findings: &mut Findings) {
    // A leader that steps down may have its log truncated by the new leader in the same step.
    if !step.stayed_leader() {
        return;
    }
    findings.observe(Property::LeaderAppendOnly);
    let Some(change) = step.change.filter(|change| change.removes_entries()) else { return };
    findings.report(Property::LeaderAppendOnly, step.at, || {
        let log_before = Statement::LeadsWithLog { term: step.after.term, last: change.last_before };
        let changed = Statement::ChangedOwnLog { from: change.from };
        vec![Evidence::new(step.before_at, log_before), Evidence::new(step.at, changed)]
    });
}
