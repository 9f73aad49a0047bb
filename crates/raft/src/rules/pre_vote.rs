//! The rules of PreVote. Sections are those of Ongaro's thesis.

use super::{View, log_up_to_date};
use crate::message::{Body, Extension};
use crate::state::State;
use crate::types::{NodeId, Role};

/// §9.6: a node would vote for the sender in the next term if the sender's log is up-to-date, and if it hears no leader
/// itself. It refuses a sender with an old term, which then learns the newer one from the reply.
#[must_use]
pub fn grant_pre_vote<C>(view: &View<'_, C>, hears_leader: bool) -> bool {
    view.message.term >= view.state.current_term && !hears_leader && log_up_to_date(view)
}

/// §9.6: a node counts the replies to the PreVote of its present term, one of each node.
#[must_use]
pub fn admit_pre_vote<C>(view: &View<'_, C>, counted: &[NodeId]) -> bool {
    let Body::Extension(Extension::PreVoteReply { asked_in, granted }) = view.message.body else {
        return false;
    };
    granted && asked_in == view.state.current_term && !counted.contains(&view.from)
}

/// thesis §9.6: hearing a leader ends the pre-vote, because the leader's lease may now depend on this node.
pub(super) fn awaits_pre_votes<C>(state: &State<C>) -> bool {
    state.role == Role::Follower && state.leader.is_none()
}
