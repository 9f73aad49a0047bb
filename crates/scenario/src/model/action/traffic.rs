//! Network actions whose targets are resolved by role or at random when the action runs.

use crate::model::action::{Interference, MessageFilter, Straggle, Target, describe_target};
use crate::text::{format_duration, node_names};
use whitewater_check::observe::Kind;
use whitewater_check::types::Term;

/// The network action of an [`Action::Traffic`](crate::model::plan::Action::Traffic).
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TrafficAction {
    /// Partitions the cluster into two random halves.
    Halve,
    /// Drops, holds, delays or duplicates matching messages sent from now on. Roles are resolved once,
    /// when the action runs.
    Intercept(MessageSelector, Interference),
    /// Immediately delivers matching messages that are held or in flight, counted in send order.
    /// Waits until one matches.
    Deliver(MessageSelector),
    /// Like `Deliver`, but delivers copies and leaves the originals untouched.
    DeliverCopy(MessageSelector),
    /// Fires the interval timers of these nodes, so that a leader sends heartbeats.
    Heartbeat(Target),
    /// Delays one type of message and drops its retries.
    Straggle(Straggle),
    /// Partitions these nodes from a majority of the voters. They still reach all other nodes.
    CutQuorum(Target),
    /// `chaos` injects no new faults. Its client and admin requests continue.
    Quiet,
}

/// Selects messages for an action. Unlike a [`MessageFilter`], it can refer to nodes by role.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MessageSelector {
    /// Only messages of this kind.
    pub kind: Option<Kind>,
    /// Only messages from these nodes.
    pub from: Target,
    /// Only messages to these nodes.
    pub to: Target,
    /// Only messages of this term.
    pub term: Option<Term>,
    /// Which of the matches to select.
    pub nth: Nth,
}

/// Selects among matching messages by their position, counted from 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Nth {
    /// All of them.
    #[default]
    Every,
    /// Only this one.
    Only(u32),
    /// This one and all after it.
    From(u32),
}

impl Default for MessageSelector {
    /// Every message.
    fn default() -> Self {
        Self { kind: None, from: Target::All, to: Target::All, term: None, nth: Nth::Every }
    }
}

impl From<MessageFilter> for MessageSelector {
    fn from(filter: MessageFilter) -> Self {
        let MessageFilter { kind, from, to, term, nth } = filter;
        let to_target = |nodes| if nodes == u64::MAX { Target::All } else { Target::Nodes(nodes) };
        Self { kind, from: to_target(from), to: to_target(to), term, nth: nth.map_or(Nth::Every, Nth::Only) }
    }
}

impl MessageSelector {
    /// Converts to a [`MessageFilter`], unless the selector uses a role or [`Nth::From`].
    #[must_use]
    pub fn to_filter(&self) -> Option<MessageFilter> {
        let nodes = |target| {
            let Target::Nodes(nodes) = target else { return (target == Target::All).then_some(u64::MAX) };
            Some(nodes)
        };
        let nth = match self.nth {
            Nth::Every => None,
            Nth::Only(nth) => Some(nth),
            Nth::From(_) => return None,
        };
        let Self { kind, term, .. } = *self;
        Some(MessageFilter { kind, from: nodes(self.from)?, to: nodes(self.to)?, term, nth })
    }

    /// Maps the senders and receivers through a function. Returns `None` if it drops either target.
    #[must_use]
    pub fn map_targets(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        Some(Self { from: remap(self.from)?, to: remap(self.to)?, ..*self })
    }

    /// Describes the messages: `every AppendEntries from n1`.
    pub(crate) fn describe(&self) -> String {
        let Self { kind, from, to, term, nth } = *self;
        let kind = kind.map_or("message", |kind| kind.name());
        let mut text = match nth {
            Nth::Every | Nth::From(_) => format!("every {kind}"),
            Nth::Only(nth) => format!("{kind} #{nth}"),
        };
        for (preposition, target) in [("from", from), ("to", to)] {
            if target != Target::All {
                text += &format!(" {preposition} {}", describe_target(target, 0));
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

impl TrafficAction {
    /// The action's message selector, if it has one.
    #[must_use]
    pub fn messages(&self) -> Option<&MessageSelector> {
        match self {
            Self::Halve | Self::Heartbeat(_) | Self::Straggle(_) | Self::CutQuorum(_) | Self::Quiet => None,
            Self::Intercept(selector, _) | Self::Deliver(selector) | Self::DeliverCopy(selector) => {
                Some(selector)
            }
        }
    }

    /// Maps each target through a function. Returns `None` if it drops any target.
    #[must_use]
    pub fn map_targets(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        Some(match self {
            Self::Halve | Self::Quiet => self.clone(),
            Self::Straggle(straggle) => {
                Self::Straggle(Straggle { from: remap(straggle.from)?, to: remap(straggle.to)?, ..*straggle })
            }
            Self::CutQuorum(target) => Self::CutQuorum(remap(*target)?),
            Self::Intercept(selector, effect) => Self::Intercept(selector.map_targets(remap)?, *effect),
            Self::Deliver(selector) => Self::Deliver(selector.map_targets(remap)?),
            Self::DeliverCopy(selector) => Self::DeliverCopy(selector.map_targets(remap)?),
            Self::Heartbeat(target) => Self::Heartbeat(remap(*target)?),
        })
    }

    /// Describes the action. `resolved` is the bitmask of the chosen nodes, or 0 if unknown.
    pub(crate) fn describe(&self, resolved: u64) -> String {
        match self {
            Self::Halve if resolved == 0 => "partition into two halves".to_owned(),
            Self::Halve => format!("partition into two halves, {} and the rest", node_names(resolved)),
            Self::Straggle(straggle) => straggle.describe(),
            Self::CutQuorum(target) => {
                format!("partition {} from a majority of the voters", describe_target(*target, resolved))
            }
            Self::Quiet => "suspend random faults".to_owned(),
            Self::Intercept(selector, effect) => describe_interference(selector, *effect),
            Self::Deliver(selector) => format!("deliver {} now", selector.describe()),
            Self::DeliverCopy(selector) => format!("deliver a copy of {} now", selector.describe()),
            Self::Heartbeat(target) => {
                format!("fire the heartbeat timer of {}", describe_target(*target, resolved))
            }
        }
    }
}

/// Describes what is done to messages.
pub(crate) fn describe_interference(selector: &MessageSelector, effect: Interference) -> String {
    let selector = selector.describe();
    match effect {
        Interference::Drop => format!("drop {selector}"),
        Interference::Hold => format!("hold {selector}"),
        Interference::Delay(latency) => format!("delay {selector} (latency {})", format_duration(latency)),
        Interference::Duplicate(latency) => {
            format!("duplicate {selector} (the copy arrives after {})", format_duration(latency))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selector_converts_to_filter_unless_it_uses_roles_or_from_nth() {
        let filter = MessageFilter { kind: None, from: 0b1, to: u64::MAX, term: Some(2), nth: Some(3) };
        let selector = MessageSelector::from(filter);
        assert_eq!(selector.to_filter(), Some(filter));
        assert_eq!(MessageSelector { to: Target::Leader, ..selector }.to_filter(), None);
        assert_eq!(MessageSelector { nth: Nth::From(3), ..selector }.to_filter(), None);
    }

    #[test]
    fn selector_description_lists_only_its_constraints() {
        let append = MessageSelector { kind: Some(Kind::AppendEntries), ..MessageSelector::default() };
        let from_nth = |nth| MessageSelector { nth: Nth::From(nth), ..append };
        for (selector, text) in [
            (MessageSelector::default(), "every message"),
            (
                MessageSelector { from: Target::Leader, to: Target::Nodes(0b110), ..append },
                "every AppendEntries from the leader to n2 n3",
            ),
            (MessageSelector { term: Some(3), nth: Nth::Only(2), ..append }, "AppendEntries #2 of term 3"),
            (from_nth(1), "every AppendEntries"),
            (from_nth(2), "every AppendEntries except the first"),
            (from_nth(3), "every AppendEntries except the first 2"),
        ] {
            assert_eq!(selector.describe(), text);
        }
    }
}
