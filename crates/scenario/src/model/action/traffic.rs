//! Acts on what nodes send each other, for which roles or chance decide at the time of the act who is meant.

use crate::model::action::{Interference, MessagePick, Straggle, Target, aimed};
use crate::text::{names, span};
use whitewater_check::observe::Kind;
use whitewater_check::types::Term;

/// What an [`Act::Traffic`](crate::model::plan::Act::Traffic) does to the traffic between nodes.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Traffic {
    /// The cluster is split into two halves, drawn. Only nodes of one half reach each other.
    Halve,
    /// Matching messages that are sent from now on are dropped, held, delayed or duplicated. Roles are looked up once,
    /// when the act is done.
    Intercept(Messages, Interference),
    /// Matching messages that are held or on their way arrive now, counted in the order in which they were sent. The act
    /// waits until there is one.
    Deliver(Messages),
    /// Copies of such messages arrive now, and the messages stay where they are.
    DeliverCopy(Messages),
    /// The interval timers of these nodes run out now, so that a leader sends heartbeats.
    Heartbeat(Target),
    /// One kind of message is late while its retries are lost.
    Straggle(Straggle),
    /// A majority of the voters is partitioned from these nodes, which keep all other nodes.
    CutQuorum(Target),
    /// `chaos` injects no new faults. Its client and admin requests continue.
    Quiet,
}

/// Which messages an act is about. It can say more than a [`MessagePick`], which names nodes.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Messages {
    /// Only messages of this kind.
    pub kind: Option<Kind>,
    /// Only messages from these nodes.
    pub from: Target,
    /// Only messages to these nodes.
    pub to: Target,
    /// Only messages of this term.
    pub term: Option<Term>,
    /// Only some of those that match, by their number.
    pub nth: Nth,
}

/// Which of the messages that match, counted from 1.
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

impl Default for Messages {
    /// Every message.
    fn default() -> Self {
        Self { kind: None, from: Target::All, to: Target::All, term: None, nth: Nth::Every }
    }
}

impl From<MessagePick> for Messages {
    fn from(pick: MessagePick) -> Self {
        let MessagePick { kind, from, to, term, nth } = pick;
        let whom = |nodes| if nodes == u64::MAX { Target::All } else { Target::Nodes(nodes) };
        Self { kind, from: whom(from), to: whom(to), term, nth: nth.map_or(Nth::Every, Nth::Only) }
    }
}

impl Messages {
    /// The same messages as a [`MessagePick`], if it can say which they are.
    #[must_use]
    pub fn pick(&self) -> Option<MessagePick> {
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
        Some(MessagePick { kind, from: nodes(self.from)?, to: nodes(self.to)?, term, nth })
    }

    /// The same messages with other senders and receivers. `to` returns `None` if a target is gone; then so are the
    /// messages.
    #[must_use]
    pub fn aimed_at(&self, to: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        Some(Self { from: to(self.from)?, to: to(self.to)?, ..*self })
    }

    /// Describes the messages: `every AppendEntries from n1`.
    pub(crate) fn describe(&self) -> String {
        let Self { kind, from, to, term, nth } = *self;
        let kind = kind.map_or("message", |kind| kind.name());
        let mut text = match nth {
            Nth::Every | Nth::From(_) => format!("every {kind}"),
            Nth::Only(nth) => format!("{kind} #{nth}"),
        };
        for (word, target) in [("from", from), ("to", to)] {
            if target != Target::All {
                text += &format!(" {word} {}", aimed(target, 0));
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

impl Traffic {
    /// The messages that the act is about, if it is about messages.
    #[must_use]
    pub fn messages(&self) -> Option<&Messages> {
        match self {
            Self::Halve | Self::Heartbeat(_) | Self::Straggle(_) | Self::CutQuorum(_) | Self::Quiet => None,
            Self::Intercept(messages, _) | Self::Deliver(messages) | Self::DeliverCopy(messages) => {
                Some(messages)
            }
        }
    }

    /// The same act with other senders and receivers. `to` returns `None` if a target is gone; then so is the act.
    #[must_use]
    pub fn aimed_at(&self, to: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        Some(match self {
            Self::Halve | Self::Quiet => self.clone(),
            Self::Straggle(late) => {
                Self::Straggle(Straggle { from: to(late.from)?, to: to(late.to)?, ..*late })
            }
            Self::CutQuorum(target) => Self::CutQuorum(to(*target)?),
            Self::Intercept(messages, how) => Self::Intercept(messages.aimed_at(to)?, *how),
            Self::Deliver(messages) => Self::Deliver(messages.aimed_at(to)?),
            Self::DeliverCopy(messages) => Self::DeliverCopy(messages.aimed_at(to)?),
            Self::Heartbeat(target) => Self::Heartbeat(to(*target)?),
        })
    }

    /// Describes the act. `found` is the half that was drawn, as bits; 0 if it is not known.
    pub(crate) fn describe(&self, found: u64) -> String {
        match self {
            Self::Halve if found == 0 => "partition into two halves".to_owned(),
            Self::Halve => format!("partition into two halves, {} and the rest", names(found)),
            Self::Straggle(straggle) => straggle.describe(),
            Self::CutQuorum(target) => {
                format!("partition {} from a majority of the voters", aimed(*target, found))
            }
            Self::Quiet => "suspend random faults".to_owned(),
            Self::Intercept(messages, how) => interference(messages, *how),
            Self::Deliver(messages) => format!("deliver {} now", messages.describe()),
            Self::DeliverCopy(messages) => format!("deliver a copy of {} now", messages.describe()),
            Self::Heartbeat(target) => format!("fire the heartbeat timer of {}", aimed(*target, found)),
        }
    }
}

/// Describes what is done to messages.
pub(crate) fn interference(messages: &Messages, how: Interference) -> String {
    let messages = messages.describe();
    match how {
        Interference::Drop => format!("drop {messages}"),
        Interference::Hold => format!("hold {messages}"),
        Interference::Delay(takes) => format!("delay {messages} (latency {})", span(takes)),
        Interference::Duplicate(takes) => {
            format!("duplicate {messages} (the copy arrives after {})", span(takes))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_a_pick_if_they_name_their_nodes() {
        let pick = MessagePick { kind: None, from: 0b1, to: u64::MAX, term: Some(2), nth: Some(3) };
        let messages = Messages::from(pick);
        assert_eq!(messages.pick(), Some(pick));
        assert_eq!(Messages { to: Target::Leader, ..messages }.pick(), None);
        assert_eq!(Messages { nth: Nth::From(3), ..messages }.pick(), None);
    }

    #[test]
    fn messages_are_described_by_what_narrows_them() {
        let append = Messages { kind: Some(Kind::AppendEntries), ..Messages::default() };
        let from = |nth| Messages { nth: Nth::From(nth), ..append };
        for (messages, text) in [
            (Messages::default(), "every message"),
            (
                Messages { from: Target::Leader, to: Target::Nodes(0b110), ..append },
                "every AppendEntries from the leader to n2 n3",
            ),
            (Messages { term: Some(3), nth: Nth::Only(2), ..append }, "AppendEntries #2 of term 3"),
            (from(1), "every AppendEntries"),
            (from(2), "every AppendEntries except the first"),
            (from(3), "every AppendEntries except the first 2"),
        ] {
            assert_eq!(messages.describe(), text);
        }
    }
}
