//! The two components, and their scenarios.

use crate::machine::cause::MACHINE_CAUSE_PREFIX;
use serde::{Deserialize, Serialize};
use whitewater_check::exemptions::Cause;
use whitewater_machine::internal::ScriptKind;
use whitewater_store::internal::{CAUSE_PREFIX, Scenario};

/// A part of a service that is tested without a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ComponentKind {
    /// The replicated state machine.
    Machine,
    /// The store of the vote, the log and the snapshot.
    Store,
}

impl ComponentKind {
    /// Both kinds, in the order in which they are tested.
    pub const ALL: [Self; 2] = [Self::Machine, Self::Store];

    /// The word in the project key, the option, JSON and file names.
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            Self::Machine => "machine",
            Self::Store => "store",
        }
    }

    /// The name in messages.
    #[must_use]
    pub fn noun(self) -> &'static str {
        match self {
            Self::Machine => "state machine",
            Self::Store => "log store",
        }
    }

    /// The component whose failures have this cause. `None` for a cluster's.
    #[must_use]
    pub fn of_cause(cause: &Cause) -> Option<Self> {
        let prefixes = [(Self::Machine, MACHINE_CAUSE_PREFIX), (Self::Store, CAUSE_PREFIX)];
        prefixes.into_iter().find(|(_, prefix)| cause.text().starts_with(prefix)).map(|(kind, _)| kind)
    }
}

/// A family of a component's runs, each with its own seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ComponentScenario {
    /// Of the state machine.
    Machine(ScriptKind),
    /// Of the log store.
    Store(Scenario),
}

impl ComponentScenario {
    /// The scenarios of both components.
    pub fn all() -> impl Iterator<Item = Self> {
        ScriptKind::ALL.map(Self::Machine).into_iter().chain(Scenario::ALL.map(Self::Store))
    }

    /// The name under which commands accept it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Machine(scenario) => scenario.name(),
            Self::Store(scenario) => scenario.name(),
        }
    }

    /// Its component.
    #[must_use]
    pub fn kind(self) -> ComponentKind {
        match self {
            Self::Machine(_) => ComponentKind::Machine,
            Self::Store(_) => ComponentKind::Store,
        }
    }

    /// Returns true for each component's main scenario, which reports do not name.
    #[must_use]
    pub fn is_main(self) -> bool {
        matches!(self, Self::Machine(ScriptKind::Replicas) | Self::Store(Scenario::Crash))
    }
}
