//! Selects the messages that an action or a trigger applies to.

use crate::model::action::Target;
use crate::model::action::node_names::{NodeNames, TargetField};
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{NodeId, Term};

/// A [`MessageSelector`] whose roles have been resolved to nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MessageFilter {
    /// Matches only messages of this type, such as AppendEntries. `None` matches every type.
    pub kind: Option<Kind>,
    /// Only messages from the nodes in this bitmask.
    pub from: u64,
    /// Only messages to the nodes in this bitmask.
    pub to: u64,
    /// Matches only messages of this Raft term. `None` matches every term.
    pub term: Option<Term>,
    /// Select only the nth matching message sent after the action ran, counted from 1. `None` selects
    /// every matching message.
    pub nth: Option<u32>,
}

impl MessageFilter {
    /// Returns true if a message has the filter's sender, receiver, kind and term. The caller counts the
    /// matching messages to apply `nth`.
    #[inline]
    #[must_use]
    pub fn matches(&self, from: NodeId, to: NodeId, message_info: &MessageInfo) -> bool {
        self.from & from.bit() != 0
            && self.to & to.bit() != 0
            && self.kind.is_none_or(|kind| kind == message_info.kind)
            && self.term.is_none_or(|term| term == message_info.term)
    }
}

/// Selects messages for an action. Unlike a [`MessageFilter`], it can refer to nodes by role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MessageSelector {
    /// Matches only messages of this type, such as AppendEntries. `None` matches every type.
    pub kind: Option<Kind>,
    /// Only messages from these nodes.
    pub from: Target,
    /// Only messages to these nodes.
    pub to: Target,
    /// Matches only messages of this Raft term. `None` matches every term.
    pub term: Option<Term>,
    /// Which of the matching messages to select, by position.
    pub nth: Nth,
    /// Matches these messages of clients, and none between nodes. The client's end is then [`Target::All`].
    pub client: Option<ClientMessage>,
}

/// A message between a client and a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ClientMessage {
    /// A read or a write, or another attempt at it.
    Request,
    /// Its result. A refusal is none.
    Reply,
}

impl ClientMessage {
    /// What reports call it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Request => "client request",
            Self::Reply => "client reply",
        }
    }
}

/// Selects among matching messages by their position, counted from 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Nth {
    /// Selects every matching message.
    #[default]
    Every,
    /// Selects only the matching message at the given position.
    Only(u32),
    /// Selects the matching message at the given position and all later ones.
    From(u32),
}

impl Default for MessageSelector {
    /// Selects every message.
    fn default() -> Self {
        Self { kind: None, from: Target::All, to: Target::All, term: None, nth: Nth::Every, client: None }
    }
}

impl From<MessageFilter> for MessageSelector {
    fn from(filter: MessageFilter) -> Self {
        let MessageFilter { kind, from, to, term, nth } = filter;
        let to_target =
            |node_mask| if node_mask == u64::MAX { Target::All } else { Target::Nodes(node_mask) };
        Self {
            kind,
            from: to_target(from),
            to: to_target(to),
            term,
            nth: nth.map_or(Nth::Every, Nth::Only),
            client: None,
        }
    }
}

impl MessageSelector {
    /// Converts to a [`MessageFilter`], unless the selector uses a role or [`Nth::From`], or is for clients.
    #[must_use]
    pub fn to_filter(&self) -> Option<MessageFilter> {
        let to_node_mask = |target| {
            let Target::Nodes(node_mask) = target else { return (target == Target::All).then_some(u64::MAX) };
            Some(node_mask)
        };
        let nth = match self.nth {
            Nth::Every => None,
            Nth::Only(nth) => Some(nth),
            Nth::From(_) => return None,
        };
        let Self { kind, term, client: None, .. } = *self else { return None };
        Some(MessageFilter { kind, from: to_node_mask(self.from)?, to: to_node_mask(self.to)?, term, nth })
    }

    /// Describes the selected messages, as in `every AppendEntries from n1`.
    pub(crate) fn describe(&self, names: &NodeNames) -> String {
        let Self { kind, from, to, term, nth, client } = *self;
        let kind_name = client.map(ClientMessage::name).or(kind.map(Kind::name)).unwrap_or("message");
        let mut text = match nth {
            Nth::Every | Nth::From(_) => format!("every {kind_name}"),
            Nth::Only(nth) => format!("{kind_name} #{nth}"),
        };
        for (field, target) in [(TargetField::From, from), (TargetField::To, to)] {
            if target != Target::All {
                text += &format!(" {} {}", field.name(), names.label(field, target, 0));
            }
        }
        text += &term.map_or_else(String::new, |term| format!(" of term {term}"));
        match nth {
            Nth::From(2) => text + " except the first",
            Nth::From(nth @ 3..) => format!("{text} except the first {}", nth - 1),
            Nth::Every | Nth::Only(_) | Nth::From(_) => text,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selector_that_uses_a_role_or_from_nth_cannot_become_a_filter() {
        let filter = MessageFilter { kind: None, from: 0b1, to: u64::MAX, term: Some(2), nth: Some(3) };
        let selector = MessageSelector::from(filter);
        assert_eq!(selector.to_filter(), Some(filter));
        assert_eq!(MessageSelector { to: Target::Leader, ..selector }.to_filter(), None);
        assert_eq!(MessageSelector { nth: Nth::From(3), ..selector }.to_filter(), None);
    }

    #[test]
    fn message_selector_description_omits_unconstrained_fields() {
        let append_selector =
            MessageSelector { kind: Some(Kind::AppendEntries), ..MessageSelector::default() };
        let selector_from_nth = |nth| MessageSelector { nth: Nth::From(nth), ..append_selector };
        for (selector, expected_text) in [
            (MessageSelector::default(), "every message"),
            (
                MessageSelector { from: Target::Leader, to: Target::Nodes(0b110), ..append_selector },
                "every AppendEntries from the leader to n2 n3",
            ),
            (
                MessageSelector { term: Some(3), nth: Nth::Only(2), ..append_selector },
                "AppendEntries #2 of term 3",
            ),
            (selector_from_nth(1), "every AppendEntries"),
            (selector_from_nth(2), "every AppendEntries except the first"),
            (selector_from_nth(3), "every AppendEntries except the first 2"),
        ] {
            assert_eq!(selector.describe(&NodeNames::default()), expected_text);
        }
    }
}
