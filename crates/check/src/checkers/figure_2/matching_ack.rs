//! A follower acknowledges only entries that match its leader's log (§5.3). The leader would otherwise count it for entries
//! that it lacks.
//!
//! This goes wrong when an acknowledgement waits for an fsync, and the leader changes meanwhile.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Observe, Role};
use crate::property::Property;
use crate::state::logs::TrackedLog;
use crate::state::observations::ObservedNodes;
use crate::types::{At, Index, NodeId, Term};

/// Checks an acknowledgement of `index`, sent in `term`, that names an entry which the observed log of `leader` lacks.
#[cold]
pub(crate) fn check_mismatch(
    at: At,
    (leader, term, index): (NodeId, Term, Index),
    follower: &(impl Observe + ?Sized),
    (nodes, logs): (&ObservedNodes, &[TrackedLog]),
    violations: &mut Findings,
) {
    let state = &nodes.last_observed[leader.slot()].state;
    // A later leader may have replaced the entry since, in either log.
    if (state.role, state.term, follower.look().term) != (Role::Leader, term, term) {
        return;
    }
    // The leader may have sent an entry of its own term from a step that has not ended, or with a wrong predecessor.
    let may_be_from_leader = match follower.term(index) {
        Some(entry_term) => entry_term == term,
        None => index > logs[leader.slot()].in_memory.last_index(),
    };
    if !may_be_from_leader {
        let statement = Statement::AcknowledgedOtherEntry { leader, term, index };
        violations.report(Property::Monotonicity, at, || vec![Evidence::new(at, statement)]);
    }
}
