//! A leader's AppendEntries starts at nextIndex, which a rejection only lowers (§5.3). So its prevLogIndex is in the
//! leader's log.
//!
//! A request beyond that log describes entries that the leader does not have. A follower that has them accepts it, and the
//! leader then counts that follower for entries that it lacks.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{MessageInfo, Observation, Role};
use crate::property::Property;
use crate::types::{At, NodeId};

/// Checks an AppendEntries that was sent in the step `at`, against the sender's `state` after that step.
pub(crate) fn check_request(
    at: At,
    to: NodeId,
    info: &MessageInfo,
    state: &Observation,
    violations: &mut Findings,
) {
    // A request may leave late, when a later leader has shortened the sender's log.
    if state.role == Role::Leader && state.term == info.term && info.prev_log_index > state.last_index {
        let statement = Statement::SentBeyondLog { to, index: info.prev_log_index, last: state.last_index };
        violations.report(Property::Monotonicity, at, || vec![Evidence::new(at, statement)]);
    }
}
