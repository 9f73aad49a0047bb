//! The messages of the latest instant that a trigger of the timeline may be waiting for.

use std::collections::VecDeque;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::plan::{ClientMessage, Endpoint, MessageSelector, MessageStage};

/// A message, as far as a filter can tell it from others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeenMessage {
    /// One between nodes.
    #[expect(missing_docs, reason = "they are the fields of a filter")]
    Peer { kind: Kind, term: Term, from: NodeId, to: NodeId },
    /// One between a client and this node.
    Client(ClientMessage, NodeId),
}

impl SeenMessage {
    /// Returns `None` for a client.
    #[must_use]
    pub fn node_at(self, end: Endpoint) -> Option<NodeId> {
        match self {
            Self::Peer { from, to, .. } => Some(if end == Endpoint::Sender { from } else { to }),
            Self::Client(message, node) => (message.end_of_client() != end).then_some(node),
        }
    }

    pub(crate) fn has_kind_and_term(self, selector: &MessageSelector) -> bool {
        match self {
            Self::Peer { kind, term, .. } => {
                selector.client.is_none()
                    && selector.kind.is_none_or(|other| other == kind)
                    && selector.term.is_none_or(|other| other == term)
            }
            Self::Client(message, _) => selector.client == Some(message),
        }
    }
}

/// A message that has been sent or delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// When that happened.
    pub time: Nanos,
    /// Which of the two happened.
    pub stage: MessageStage,
    /// The message.
    pub message: SeenMessage,
    /// The roles of its sender and its receiver before their present steps, if they were running.
    pub(crate) roles: [Option<Role>; 2],
}

#[derive(Debug, Default)]
pub(crate) struct Sightings {
    /// The filters of the triggers that have not fired.
    pub wanted: Vec<(MessageStage, MessageSelector)>,
    pub unread: VecDeque<Sighting>,
}
