//! The system under test in a scenario file: `"noraft"`, or
//! `{"whitewater": {"entries_per_append": 8, "bug": "..."}}`.
//!
//! Per-node settings are nested under the node's name:
//! `{"whitewater": {"n3": {"entries_per_append": 1}}}`. This module stores such a setting under a
//! name with a node prefix, such as `n3.entries_per_append`, as a run's plan does. The setting's JSON
//! path in the file ends with the same text.
//!
//! System, option and bug names are not validated here. Each system rejects the options and bugs
//! that it does not support.

use crate::file::option_value::OptionValue;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::model::disruption::{DISRUPTION_OPTION, implies_check_quorum, is_check_quorum};
use crate::model::per_node::{join_bugs, split_bugs, split_node_prefix, with_node_prefix};
use crate::model::plan::{MEMBERS_OPTION, SystemConfig};
use crate::syntax::lexer::{looks_like_node_name, parse_node_name};
use crate::syntax::path::JsonPath;
use serde::Deserialize;
use serde::de::{self, Deserializer, MapAccess, Visitor};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use whitewater_check::types::NodeId;

pub(crate) const DEFAULT_SYSTEM: &str = "whitewater";

/// The `system` field of a scenario file: which Raft implementation to test, with its options.
#[derive(Clone, Debug)]
pub(crate) struct SystemSpec {
    name: String,
    settings: SystemSettings,
}

#[derive(Clone, Debug, Default)]
struct SystemSettings {
    options: BTreeMap<String, MaybeRandom<u64>>,
    planted_bugs: Option<String>,
}

impl SystemSettings {
    /// Adds one node's options and bugs, prefixing each name with the node, as in `n3.pre_vote`.
    fn add_node_overrides(&mut self, node: NodeId, overrides: Self) {
        self.options.extend(
            overrides.options.into_iter().map(|(name, value)| (with_node_prefix(node, &name), value)),
        );
        overrides
            .planted_bugs
            .iter()
            .flat_map(|bugs| split_bugs(bugs))
            .for_each(|bug| self.add_bug(&with_node_prefix(node, bug)));
    }

    fn add_bug(&mut self, bug: &str) {
        self.planted_bugs = join_bugs(self.planted_bugs.as_deref().into_iter().chain([bug]));
    }
}

/// Calls `callback` with the JSON path of a system option in the scenario file. `option_name` may have a
/// node prefix, as in `n3.pre_vote`.
pub(crate) fn with_option_path<T>(
    system_path: &JsonPath<'_>,
    option_name: &str,
    callback: impl FnOnce(&JsonPath<'_>) -> T,
) -> T {
    match split_node_prefix(option_name) {
        Some((node, name)) => callback(&system_path.field(&node.to_string()).field(name)),
        None => callback(&system_path.field(option_name)),
    }
}

impl Default for SystemSpec {
    fn default() -> Self {
        Self { name: DEFAULT_SYSTEM.to_owned(), settings: SystemSettings::default() }
    }
}

impl SystemSpec {
    /// The name of the system.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The names of the bugs to plant (deliberately enable) in the system under test.
    pub(crate) fn bugs(&self) -> impl Iterator<Item = &str> {
        self.settings.planted_bugs.iter().flat_map(|bugs| split_bugs(bugs))
    }

    /// Iterates over the system's options and their possibly random values. The name of a per-node
    /// option has a node prefix, as in `n3.pre_vote`.
    pub(crate) fn options(&self) -> impl Iterator<Item = (&str, &MaybeRandom<u64>)> {
        self.settings.options.iter().map(|(name, value)| (name.as_str(), value))
    }

    /// The nodes that have per-node options or bugs.
    pub(crate) fn nodes_with_overrides(&self) -> BTreeSet<NodeId> {
        let names = self.settings.options.keys().map(String::as_str).chain(self.bugs());
        names.filter_map(|name| Some(split_node_prefix(name)?.0)).collect()
    }

    /// Adds [`DISRUPTION_OPTION`] if the file turns CheckQuorum off in spite of `members`.
    pub(crate) fn decide_disruption(&mut self, is_capsule: bool) {
        if !implies_check_quorum(&self.name) {
            return;
        }
        let options = &mut self.settings.options;
        let is_off = |value: &MaybeRandom<u64>| matches!(value, MaybeRandom::Constant(0));
        let turns_off_check_quorum = options.contains_key(MEMBERS_OPTION)
            && options.iter().any(|(name, value)| is_check_quorum(name) && is_off(value));
        if turns_off_check_quorum && !is_capsule {
            options.entry(DISRUPTION_OPTION.to_owned()).or_insert(MaybeRandom::Constant(1));
        }
    }

    /// Builds the system's configuration for one run, sampling its random options.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> SystemConfig {
        let path = path.field(&self.name);
        let sample_option = |(name, value)| (str::to_owned(name), sampler.sample(&path.field(name), value));
        let mut options: BTreeMap<String, u64> = self.options().map(sample_option).collect();
        // A written file states the default, and must still give the plan that it was written from.
        if implies_check_quorum(&self.name) && options.get(DISRUPTION_OPTION) == Some(&0) {
            options.remove(DISRUPTION_OPTION);
        }
        SystemConfig { name: self.name.clone(), options, bug: self.settings.planted_bugs.clone() }
    }
}

impl<'de> Deserialize<'de> for SystemSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SystemVisitor)
    }
}

struct SystemVisitor;

impl<'de> Visitor<'de> for SystemVisitor {
    type Value = SystemSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a system, or an object with that name and its options")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<SystemSpec, E> {
        Ok(SystemSpec { name: name.to_owned(), settings: SystemSettings::default() })
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<SystemSpec, A::Error> {
        let first_field = map.next_entry::<String, SystemSettings>()?;
        let (name, settings) =
            first_field.ok_or_else(|| de::Error::custom("expected the name of one system"))?;
        if let Some(second_name) = map.next_key::<String>()? {
            return Err(de::Error::custom(format_args!(
                "unexpected second system `{second_name}`; a scenario tests only one"
            )));
        }
        Ok(SystemSpec { name, settings })
    }
}

impl<'de> Deserialize<'de> for SystemSettings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(SystemSettingsVisitor)
    }
}

struct SystemSettingsVisitor;

impl<'de> Visitor<'de> for SystemSettingsVisitor {
    type Value = SystemSettings;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with the system's options")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<SystemSettings, A::Error> {
        let mut settings = SystemSettings::default();
        while let Some(key) = map.next_key::<String>()? {
            if key == "bug" {
                settings.add_bug(&map.next_value::<String>()?);
            } else if looks_like_node_name(&key) {
                let Some(node) = parse_node_name(&key) else {
                    let message = format!("unknown node `{key}`, expected a name from n1 to n63");
                    return Err(de::Error::custom(message));
                };
                settings.add_node_overrides(node, map.next_value()?);
            } else {
                settings.options.insert(key, map.next_value::<OptionValue>()?.0);
            }
        }
        Ok(settings)
    }
}
