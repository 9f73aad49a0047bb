//! Committed by the rule (§5.4.2): a leader counts replicas only for entries of its own term. Earlier entries are
//! committed together with them.
//!
//! So when the commit index of a leader moves, the entry at the new index must be of the leader's term. The checker
//! remembers nothing.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Observe;
use crate::property::Property;
use crate::state::observations::Seen;

/// Judges a step in which a leader's commit index moved.
#[inline]
pub(crate) fn stepped(seen: &Seen, replica: &(impl Observe + ?Sized), findings: &mut Findings) {
    let Some(commit) = seen.commit.filter(|_| seen.leads()) else { return };
    findings.observe(Property::CommittedByTheRule);
    let (term, index) = (seen.now.term, commit.index);
    let Some(of) = replica.term(index).filter(|&of| of != term) else { return };
    // Some systems lead as soon as they start. What their snapshot covers was committed before.
    if seen.before.term == 0 && index <= replica.snapshot().0 {
        return;
    }
    findings.report(Property::CommittedByTheRule, seen.at, || {
        let before = Statement::HadCommitted { index: commit.after };
        let now = Statement::LeaderCommitted { term, index, of };
        vec![Evidence::new(seen.before_at, before), Evidence::new(seen.at, now)]
    });
}
