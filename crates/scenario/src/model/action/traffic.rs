//! Network actions whose targets are resolved by role or at random when the action runs.

use crate::model::action::degradation::{LinkFault, describe_distribution};
use crate::model::action::node_names::{NodeNames, TargetField};
use crate::model::action::{Interference, LateMessagePlan, MessageFilter, Target, Throttle};
use crate::random::distribution::Distribution;
use crate::text::{format_duration, node_ranges};
use whitewater_check::observe::Kind;
use whitewater_check::types::Term;

/// The network action of an [`Action::Traffic`](crate::model::plan::Action::Traffic).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TrafficAction {
    /// Partitions the cluster into two random halves.
    Halve,
    /// Drops, holds, delays or duplicates matching messages sent from now on. Roles are resolved once,
    /// when the action runs.
    Intercept(MessageSelector, Interference),
    /// Immediately delivers matching messages that are held or in flight. The selector's `nth` counts
    /// messages in send order. If no message matches yet, the action waits for one.
    Deliver(MessageSelector),
    /// Like `Deliver`, but delivers copies and leaves the originals untouched.
    DeliverCopy(MessageSelector),
    /// Fires the interval timers of these nodes, so that a leader sends heartbeats.
    Heartbeat(Target),
    /// Delays the next message of one type, and drops the retries of that message.
    Straggle(LateMessagePlan),
    /// Partitions the target nodes from a majority of the voters. The target nodes can still reach all
    /// remaining nodes.
    CutQuorum(Target),
    /// Suspends the injection of random faults. Random client and admin requests continue.
    Quiet,
    /// Partitions the cluster into groups of roles and nodes. Each role adds nodes that are not in a group yet, and the
    /// remaining nodes form one more group.
    Partition(Vec<Vec<Target>>),
    /// Slows down links or nodes. It has no effect without the scenario's `capacity`.
    Throttle(Throttle),
    /// Cuts, flaps or slows down chosen links.
    Links(LinkFault),
    /// Makes each fsync of these nodes take this long.
    SlowDisk(Target, Distribution),
    /// Shuts processes down gracefully: they refuse clients, hand over leadership if the system does, and exit.
    Stop(Target),
    /// Ends processes at once. Their machines stay up, so no write is lost and connections are refused.
    Kill(Target),
    /// Tries to make a node that has had a rare event, such as a crash inside a step, the next leader.
    ElectAfterRareEvent,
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

    /// Replaces the sender and receiver targets with the results of `remap`. Returns `None` if `remap`
    /// returns `None` for either target.
    #[must_use]
    pub fn map_targets(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        Some(Self { from: remap(self.from)?, to: remap(self.to)?, ..*self })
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

impl TrafficAction {
    /// The selector of the messages that the action intercepts or delivers. Returns `None` for actions
    /// that have no selector.
    #[must_use]
    pub fn message_selector(&self) -> Option<&MessageSelector> {
        match self {
            Self::Halve
            | Self::Heartbeat(_)
            | Self::Straggle(_)
            | Self::CutQuorum(_)
            | Self::Quiet
            | Self::ElectAfterRareEvent
            | Self::Throttle(_)
            | Self::Links(_)
            | Self::SlowDisk(..)
            | Self::Stop(_)
            | Self::Kill(_)
            | Self::Partition(_) => None,
            Self::Intercept(selector, _) | Self::Deliver(selector) | Self::DeliverCopy(selector) => {
                Some(selector)
            }
        }
    }

    /// Replaces each of the action's targets with the result of `remap`. Returns `None` if `remap`
    /// returns `None` for any target.
    #[must_use]
    pub fn map_targets(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        Some(match self {
            Self::Halve | Self::Quiet | Self::ElectAfterRareEvent => self.clone(),
            Self::Partition(groups) => {
                let remap_group = |group: &Vec<Target>| group.iter().copied().map(&remap).collect();
                Self::Partition(groups.iter().map(remap_group).collect::<Option<_>>()?)
            }
            Self::Straggle(late_message_fault) => Self::Straggle(LateMessagePlan {
                from: remap(late_message_fault.from)?,
                to: remap(late_message_fault.to)?,
                ..*late_message_fault
            }),
            Self::CutQuorum(target) => Self::CutQuorum(remap(*target)?),
            Self::Links(fault) => {
                Self::Links(LinkFault { node: remap(fault.node)?, peer: remap(fault.peer)?, ..fault.clone() })
            }
            Self::SlowDisk(target, latency) => Self::SlowDisk(remap(*target)?, latency.clone()),
            Self::Stop(target) => Self::Stop(remap(*target)?),
            Self::Kill(target) => Self::Kill(remap(*target)?),
            Self::Throttle(throttle) => Self::Throttle(Throttle {
                node: remap(throttle.node)?,
                peer: remap(throttle.peer)?,
                ..*throttle
            }),
            Self::Intercept(selector, interference) => {
                Self::Intercept(selector.map_targets(remap)?, *interference)
            }
            Self::Deliver(selector) => Self::Deliver(selector.map_targets(remap)?),
            Self::DeliverCopy(selector) => Self::DeliverCopy(selector.map_targets(remap)?),
            Self::Heartbeat(target) => Self::Heartbeat(remap(*target)?),
        })
    }

    /// Describes the action for reports. `resolved_nodes` is the bitmask of the nodes that the action selected,
    /// or 0 if those nodes are unknown.
    pub(crate) fn describe(&self, names: &NodeNames, resolved_nodes: u64) -> String {
        match self {
            Self::Halve if resolved_nodes == 0 => "partition into two halves".to_owned(),
            Self::Halve => format!("partition into two halves, {} and the rest", node_ranges(resolved_nodes)),
            Self::Straggle(late_message_fault) => late_message_fault.describe(names),
            Self::CutQuorum(target) => {
                format!(
                    "partition {} from a majority of the voters",
                    names.label(TargetField::Node, *target, resolved_nodes)
                )
            }
            Self::Partition(groups) => {
                let describe_group = |(index, group): (usize, &Vec<Target>)| {
                    let label = |(position, target): (usize, &Target)| {
                        names.label(TargetField::Group(index, position), *target, 0)
                    };
                    Vec::from_iter(group.iter().enumerate().map(label)).join(" and ")
                };
                let mut sides = Vec::from_iter(groups.iter().enumerate().map(describe_group));
                // With several groups, the bitmask does not say which node is in which.
                if let ([side], 1..) = (&mut sides[..], resolved_nodes) {
                    *side += &format!(" ({})", node_ranges(resolved_nodes));
                }
                format!("partition into {} | the rest", sides.join(" | "))
            }
            Self::Throttle(throttle) => throttle.describe(names, resolved_nodes),
            Self::Links(fault) => fault.describe(names, resolved_nodes),
            Self::SlowDisk(target, latency) => format!(
                "slow the fsyncs of {} to {}",
                names.label(TargetField::Node, *target, resolved_nodes),
                describe_distribution(latency)
            ),
            Self::Stop(target) => {
                format!("stop {} gracefully", names.label(TargetField::Node, *target, resolved_nodes))
            }
            Self::Kill(target) => format!("kill {}", names.label(TargetField::Node, *target, resolved_nodes)),
            Self::ElectAfterRareEvent => "try to elect a node that has had a rare event".to_owned(),
            Self::Quiet => "suspend random faults".to_owned(),
            Self::Intercept(selector, interference) => describe_message_fault(selector, *interference, names),
            Self::Deliver(selector) => format!("deliver {} now", selector.describe(names)),
            Self::DeliverCopy(selector) => format!("deliver a copy of {} now", selector.describe(names)),
            Self::Heartbeat(target) => {
                format!(
                    "fire the heartbeat timer of {}",
                    names.label(TargetField::Node, *target, resolved_nodes)
                )
            }
        }
    }
}

/// Describes dropping, holding, delaying or duplicating the selected messages.
pub(crate) fn describe_message_fault(
    selector: &MessageSelector,
    interference: Interference,
    names: &NodeNames,
) -> String {
    let selector_text = selector.describe(names);
    match interference {
        Interference::Drop => format!("drop {selector_text}"),
        Interference::Hold => format!("hold {selector_text}"),
        Interference::Delay(latency) => {
            format!("delay {selector_text} (latency {})", format_duration(latency))
        }
        Interference::Duplicate(latency) => {
            format!("duplicate {selector_text} (the copy arrives after {})", format_duration(latency))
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
