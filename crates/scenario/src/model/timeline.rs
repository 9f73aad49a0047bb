//! When a plan's actions run: its timeline, and its sources of random faults.

use crate::model::action::Action;
use crate::model::action::message_trigger::MessageTrigger;
use crate::model::action::node_names::NodeNames;
use crate::predicate::Condition;
use crate::random::distribution::Distribution;
use std::fmt;
use whitewater_check::types::Nanos;

/// A scripted action and its trigger.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TimelineEntry {
    /// When the action runs: at a fixed time, or after a predicate becomes true.
    pub trigger: Trigger,
    /// The action to run.
    pub action: Action,
    /// The duration after which the action is undone, if any.
    pub duration: Option<Nanos>,
    /// Whether the fault stays active during the final liveness check, when other faults are undone.
    pub standing: bool,
    /// A comment that appears in the trace when the action runs.
    pub note: Option<String>,
    /// The ID by which conditions refer to the entry, as in `completed(ID)`.
    pub id: Option<String>,
    /// The names of nodes that the entry gives or uses.
    pub names: NodeNames,
}

impl TimelineEntry {
    /// An entry that only runs `act`.
    #[must_use]
    pub fn new(trigger: Trigger, action: Action) -> Self {
        Self {
            trigger,
            action,
            duration: None,
            standing: false,
            note: None,
            id: None,
            names: NodeNames::default(),
        }
    }

    /// Describes the action. `resolved_nodes` is the bitmask of the nodes that its target selected, or 0 if they are unknown.
    #[must_use]
    pub fn describe(&self, resolved_nodes: u64) -> String {
        self.action.describe_with(&self.names, resolved_nodes)
    }
}

/// When a timeline entry runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Trigger {
    /// Runs at the given virtual time.
    At(Nanos),
    /// Runs the given delay after an event, which is awaited only once the previous timeline entry has run.
    When(Awaited, Nanos),
    /// Runs the given delay after an event, which is awaited from the start of the run.
    Whenever(Awaited, Nanos),
}

/// What a timeline entry waits for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Awaited {
    /// A condition holds.
    Condition(Condition),
    /// A message is sent or delivered.
    Message(MessageTrigger),
}

impl From<Condition> for Awaited {
    fn from(condition: Condition) -> Self {
        Self::Condition(condition)
    }
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Condition(condition) => condition.fmt(f),
            Self::Message(message) => message.fmt(f),
        }
    }
}

impl Trigger {
    /// What the entry waits for, and its delay after that; `None` for a fixed time.
    #[must_use]
    pub fn awaited(&self) -> Option<(&Awaited, Nanos)> {
        match self {
            Self::At(_) => None,
            Self::When(awaited, delay) | Self::Whenever(awaited, delay) => Some((awaited, *delay)),
        }
    }

    /// Like [`Trigger::awaited`], to change it.
    pub fn awaited_mut(&mut self) -> Option<&mut Awaited> {
        match self {
            Self::At(_) => None,
            Self::When(awaited, _) | Self::Whenever(awaited, _) => Some(awaited),
        }
    }

    /// The condition that the entry waits for, if any.
    #[must_use]
    pub fn condition(&self) -> Option<&Condition> {
        if let (Awaited::Condition(condition), _) = self.awaited()? { Some(condition) } else { None }
    }

    /// The message that the entry waits for, if any.
    #[must_use]
    pub fn message(&self) -> Option<&MessageTrigger> {
        if let (Awaited::Message(message), _) = self.awaited()? { Some(message) } else { None }
    }
}

/// A source of random faults: one element of a scenario file's `chaos` list.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Chaos {
    /// When to inject a fault: at random intervals, or whenever a predicate becomes true.
    pub pace: ChaosTrigger,
    /// The weighted faults to choose from. Faults that swarm testing disabled in this run have weight 0.
    pub pick: Vec<FaultChoice>,
}

impl Chaos {
    /// The condition that triggers the faults, or `None` if they are injected at intervals.
    #[must_use]
    pub fn condition(&self) -> Option<&Condition> {
        if let ChaosTrigger::When(condition, _) = &self.pace { Some(condition) } else { None }
    }
}

/// When random faults are injected.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ChaosTrigger {
    /// Injects a fault repeatedly, at intervals sampled from the distribution.
    Every(Distribution),
    /// Injects a fault each time the predicate becomes true, after a delay sampled from the distribution.
    When(Condition, Distribution),
}

/// A fault that may be chosen at random, with its relative weight and its duration.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FaultChoice {
    /// How often the fault is chosen, relative to the others; 0 means never.
    pub weight: u32,
    /// The action to run.
    pub action: Action,
    /// How long the fault lasts before it is undone. `None` means until recovery begins.
    pub duration: Option<Distribution>,
    /// The names of nodes that the action uses.
    pub names: NodeNames,
}
