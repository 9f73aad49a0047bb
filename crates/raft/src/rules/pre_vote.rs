//! The rules of PreVote. Section numbers refer to Ongaro's thesis.

use super::{View, log_up_to_date};
use crate::message::{Body, Extension};
use crate::state::State;
use crate::types::{NodeId, Role};

/// §9.6: a node grants a pre-vote if the sender's log is up-to-date and the node has no active leader.
/// It refuses a sender with a stale term, which learns the newer one from the reply.
#[must_use]
pub fn grant_pre_vote<C>(view: &View<'_, C>, has_active_leader: bool) -> bool {
    view.message.term >= view.state.current_term && !has_active_leader && log_up_to_date(view)
}

/// §9.6: a node counts granted replies to the PreVote of its current term, once per node.
#[must_use]
pub fn admit_pre_vote<C>(view: &View<'_, C>, granted_by: &[NodeId]) -> bool {
    let Body::Extension(Extension::PreVoteReply { asked_in, granted }) = view.message.body else {
        return false;
    };
    granted && asked_in == view.state.current_term && !granted_by.contains(&view.from)
}

/// Returns true if the node still counts pre-vote replies. It stops once it hears from a leader,
/// because that leader's lease may rely on this node not starting an election (thesis §9.6).
pub(super) fn awaits_pre_votes<C>(state: &State<C>) -> bool {
    state.role == Role::Follower && state.leader.is_none()
}
