//! What every kind of component provides, and the code that they share.
//!
//! | module | job |
//! |---|---|
//! | `component`, `start` | the trait of a running component, and what it needs to start |
//! | `target` | the same component without its types, as commands use it |
//! | `schedule`, `runs`, `resume` | ordering seeds, running them on many threads, and verifying a checkpoint |
//! | `regression` | running a saved failure as a regression test |
//! | `results`, `capsule` | the results of many runs, and the file of a failing one |

pub(crate) mod capsule;
pub(crate) mod component;
pub(crate) mod regression;
pub(crate) mod results;
pub(crate) mod resume;
pub(crate) mod runs;
pub(crate) mod schedule;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod start;
pub(crate) mod target;

use crate::KINDS;
use crate::kind::capsule::ComponentCapsule;
use crate::kind::results::Details;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::fmt;
use std::sync::OnceLock;
use whitewater_check::exemptions::Cause;

/// A part of a service that is tested without a cluster.
pub type ComponentKind = &'static Descriptor;

/// Everything that commands and reports know about one kind of component.
pub struct Descriptor {
    /// The word in JSON and in file names. It also starts the text of every cause, followed by a colon.
    pub key: &'static str,
    /// The name in messages.
    pub noun: &'static str,
    /// The project keys of the commands that start its programs. The first is `key`.
    pub commands: &'static [&'static str],
    /// The first is the main scenario, which a failure does not name.
    pub scenarios: &'static [ScenarioInfo],
    /// The number of runs under the default budget.
    pub default_runs: u64,
    /// The description of its protocol, in Markdown.
    pub protocol: &'static str,
    /// The value of `format` in a capsule.
    pub capsule_format: &'static str,
    /// The value of `format` in the JSON output of `why`, `replay` and `shrink`.
    pub run_format: &'static str,
    /// Whether one run can show one bug in several ways, even with different properties.
    pub has_overlapping_failures: bool,
    /// Whether one line of a safety violation's facts can be understood without the others.
    pub has_standalone_facts: bool,
    /// Validates a capsule whose header has been checked.
    pub parse_capsule: fn(&str) -> Result<ComponentCapsule, String>,
    /// Reads its details from a report. It must reject those of every other kind.
    pub parse_details: fn(&Value) -> Option<Box<dyn Details>>,
    /// Greets its programs. It is called if any of `commands` is given.
    #[cfg(not(target_family = "wasm"))]
    pub start: start::StartFn,
}

/// A family of a component's runs, each with its own seeds.
pub struct ScenarioInfo {
    /// `KEY/NAME`. Reports store only `NAME`, so no other kind may use it.
    pub name: &'static str,
    pub about: &'static str,
    /// Whether its runs mostly wait for the real clock.
    pub waits: bool,
}

impl PartialEq for Descriptor {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key
    }
}

impl Eq for Descriptor {}

impl fmt::Debug for Descriptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.key)
    }
}

impl Descriptor {
    /// The option for each of [`Self::commands`].
    pub fn flags(&self) -> impl Iterator<Item = String> {
        self.commands.iter().map(|key| format!("--{}", key.replace('_', "-")))
    }

    /// The scenario at this position of [`Self::scenarios`].
    pub fn scenario(&'static self, position: usize) -> ComponentScenario {
        ComponentScenario { kind: self, position }
    }
}

static ADDED_KIND: OnceLock<ComponentKind> = OnceLock::new();

/// Adds one entry to the table of this process, so that a test can define a component of its own.
pub fn add_kind(kind: ComponentKind) {
    assert_eq!(*ADDED_KIND.get_or_init(|| kind), kind, "only one kind can be added");
}

/// Every kind of component, in the order in which they are tested.
pub fn kinds() -> impl Iterator<Item = ComponentKind> {
    KINDS.iter().chain(ADDED_KIND.get()).copied()
}

/// The component whose failures have this cause. `None` for a cluster's.
pub fn kind_of_cause(cause: &Cause) -> Option<ComponentKind> {
    let (key, _) = cause.text().split_once(": ")?;
    kinds().find(|kind| kind.key == key)
}

/// One of the scenarios in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ComponentScenario {
    pub kind: ComponentKind,
    /// Its position in [`Descriptor::scenarios`].
    pub position: usize,
}

impl ComponentScenario {
    /// The scenarios of all components.
    pub fn all() -> impl Iterator<Item = Self> {
        kinds().flat_map(|kind| (0..kind.scenarios.len()).map(|position| kind.scenario(position)))
    }

    pub fn info(self) -> &'static ScenarioInfo {
        &self.kind.scenarios[self.position]
    }

    /// The name under which commands accept it.
    pub fn name(self) -> &'static str {
        self.info().name
    }

    pub fn is_main(self) -> bool {
        self.position == 0
    }

    fn json_name(self) -> String {
        self.name()[self.kind.key.len() + 1..].replace('-', "_")
    }
}

impl Serialize for ComponentScenario {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.json_name())
    }
}

impl<'de> Deserialize<'de> for ComponentScenario {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        let scenario = Self::all().find(|scenario| scenario.json_name() == name);
        scenario.ok_or_else(|| Error::custom(format!("unknown scenario `{name}`")))
    }
}

/// What the crashes of a simulated cluster can leave, beyond a prefix of whole writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterDisk {
    /// Part of a write.
    pub partial_writes: bool,
    /// A write without an earlier one.
    pub reordered_writes: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use whitewater_machine::internal::ScriptKind;
    use whitewater_store::internal::Scenario;

    #[test]
    fn table_has_the_scenarios_of_the_engines_in_their_order() {
        let of_machine =
            ScriptKind::ALL.map(|scenario| (scenario as usize, scenario.name(), json!(scenario)));
        let of_store = Scenario::ALL.map(|scenario| (scenario as usize, scenario.name(), json!(scenario)));
        let of_table =
            ComponentScenario::all().map(|scenario| (scenario.position, scenario.name(), json!(scenario)));
        assert_eq!(Vec::from_iter(of_table), [&of_machine[..], &of_store].concat());
    }

    #[test]
    fn every_scenario_is_read_back_as_itself() {
        for scenario in ComponentScenario::all() {
            assert_eq!(ComponentScenario::deserialize(json!(scenario)).unwrap(), scenario);
        }
    }
}
