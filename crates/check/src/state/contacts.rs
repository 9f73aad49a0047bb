//! The last event that restarted each node's election timer, according to figure 2: a message from its leader, or a vote.
//!
//! A library may queue a message, so receiving one proves nothing. A contact counts only if the node replied in the step
//! that received it. Any event that could make a correct node start an election early erases the contact.

use crate::types::{At, Nanos, NodeId, Term};

/// A request that a node handled in the step `at`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Request {
    pub(crate) at: At,
    pub(crate) from: NodeId,
    pub(crate) term: Term,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Contact {
    #[default]
    None,
    /// The node granted this RequestVote.
    Vote(Request),
    /// The node answered this request of its leader. Since `steady_since`, it has never gone a min election timeout
    /// without answering one.
    Leader { request: Request, steady_since: Nanos },
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NodeContacts {
    /// The last request that the node received from a leader, unless its term was stale.
    pub(crate) last_request: Request,
    pub(crate) last_vote_request: Request,
    pub(crate) contact: Contact,
    /// The last terms in which the node granted a vote, and in which it requested pre-votes.
    pub(crate) voted_term: Term,
    pub(crate) pre_vote_term: Term,
}

impl Request {
    /// Returns true if a reply that is sent in the step `at` answers this request in the step that received it.
    #[inline]
    pub(crate) fn is_answered_by(&self, at: At, to: NodeId, term: Term) -> bool {
        self.at.step == at.step && self.from == to && self.term == term
    }
}

impl NodeContacts {
    /// Records that the node has answered its leader's request at `now`.
    #[inline]
    pub(crate) fn on_leader_answered(&mut self, now: Nanos, min_timeout: Nanos) {
        let received_at = self.last_request.at.time;
        match &mut self.contact {
            // A node that has waited long for its disk may count the ticks that it missed all at once.
            _ if now - received_at > min_timeout / 4 => self.contact = Contact::None,
            Contact::Leader { request, .. }
                if request.term == self.last_request.term && received_at - request.at.time < min_timeout =>
            {
                *request = self.last_request;
            }
            Contact::None | Contact::Vote(_) | Contact::Leader { .. } => {
                self.contact = Contact::Leader { request: self.last_request, steady_since: received_at };
            }
        }
    }
}

impl Contact {
    pub(crate) fn request(self) -> Option<Request> {
        match self {
            Self::None => None,
            Self::Vote(request) | Self::Leader { request, .. } => Some(request),
        }
    }
}
