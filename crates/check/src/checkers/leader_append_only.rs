//! Leader Append-Only (§5.3): a leader never overwrites or deletes entries of its own log.
//!
//! The checker compares an observation with the one before. It uses the real change of the log, so a replica that
//! reports too low an index costs time but does not violate the property.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::observations::Seen;

/// Judges a step of a node that led the same term before it.
#[inline]
pub(crate) fn stepped(seen: &Seen, findings: &mut Findings) {
    if !seen.still_leads() {
        return;
    }
    findings.observe(Property::LeaderAppendOnly);
    let Some(change) = seen.change.filter(|change| change.removed()) else { return };
    findings.report(Property::LeaderAppendOnly, seen.at, || {
        let held = Statement::LeadsWithLog { term: seen.now.term, last: change.last_before };
        let changed = Statement::ChangedOwnLog { from: change.from };
        vec![Evidence::new(seen.before_at, held), Evidence::new(seen.at, changed)]
    });
}
