//! The system in a scenario file: `"noraft"`, or `{"whitewater": {"entries_per_append": 8, "bug": "..."}}`.
//!
//! Per-node settings are nested under the node's name:
//! `{"whitewater": {"n3": {"entries_per_append": 1}}}`. They are stored under the same name as in a
//! plan, such as `n3.entries_per_append`, which is also the suffix of their path.
//!
//! System, option and bug names are not validated here. Each system rejects the options and bugs
//! that it does not support.

use crate::file::option_value::OptionValue;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::model::per_node::{join_bugs, split_bugs, split_node_prefix, with_node_prefix};
use crate::model::plan::SystemConfig;
use crate::syntax::lexer::{looks_like_node, parse_node_name};
use crate::syntax::path::Path;
use serde::Deserialize;
use serde::de::{self, Deserializer, MapAccess, Visitor};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use whitewater_check::types::NodeId;

const DEFAULT_SYSTEM: &str = "whitewater";

/// The system under test, and its options.
#[derive(Clone, Debug)]
pub(crate) struct System {
    name: String,
    settings: Settings,
}

#[derive(Clone, Debug, Default)]
struct Settings {
    options: BTreeMap<String, MaybeRandom<u64>>,
    bug: Option<String>,
}

impl Settings {
    /// Adds the overrides for one node, prefixed with its name.
    fn add_overrides(&mut self, node: NodeId, overrides: Self) {
        self.options.extend(
            overrides.options.into_iter().map(|(name, value)| (with_node_prefix(node, &name), value)),
        );
        overrides
            .bug
            .iter()
            .flat_map(|bugs| split_bugs(bugs))
            .for_each(|bug| self.add_bug(&with_node_prefix(node, bug)));
    }

    fn add_bug(&mut self, bug: &str) {
        self.bug = join_bugs(self.bug.as_deref().into_iter().chain([bug]));
    }
}

/// Calls `callback` with the path to an option. `name` is its name in a plan.
pub(crate) fn with_option_path<T>(system: &Path<'_>, name: &str, callback: impl FnOnce(&Path<'_>) -> T) -> T {
    match split_node_prefix(name) {
        Some((node, name)) => callback(&system.field(&node.to_string()).field(name)),
        None => callback(&system.field(name)),
    }
}

impl Default for System {
    fn default() -> Self {
        Self { name: DEFAULT_SYSTEM.to_owned(), settings: Settings::default() }
    }
}

impl System {
    /// The name of the system.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The bugs that are planted in the system.
    pub(crate) fn bugs(&self) -> impl Iterator<Item = &str> {
        self.settings.bug.iter().flat_map(|bugs| split_bugs(bugs))
    }

    /// The system's options, named as in a plan. Their values may be random.
    pub(crate) fn options(&self) -> impl Iterator<Item = (&str, &MaybeRandom<u64>)> {
        self.settings.options.iter().map(|(name, value)| (name.as_str(), value))
    }

    /// The nodes that have per-node options or bugs.
    pub(crate) fn overridden_nodes(&self) -> BTreeSet<NodeId> {
        let names = self.settings.options.keys().map(String::as_str).chain(self.bugs());
        names.filter_map(|name| Some(split_node_prefix(name)?.0)).collect()
    }

    /// Builds the system's configuration for one run, sampling its random options.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> SystemConfig {
        let path = path.field(&self.name);
        let sample = |(name, value)| (str::to_owned(name), sampler.sample(&path.field(name), value));
        let options = self.options().map(sample).collect();
        SystemConfig { name: self.name.clone(), options, bug: self.settings.bug.clone() }
    }
}

impl<'de> Deserialize<'de> for System {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SystemVisitor)
    }
}

struct SystemVisitor;

impl<'de> Visitor<'de> for SystemVisitor {
    type Value = System;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a system, or an object with that name and its options")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<System, E> {
        Ok(System { name: name.to_owned(), settings: Settings::default() })
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<System, A::Error> {
        let first = map.next_entry::<String, Settings>()?;
        let (name, settings) = first.ok_or_else(|| de::Error::custom("expected the name of one system"))?;
        if let Some(second) = map.next_key::<String>()? {
            return Err(de::Error::custom(format_args!(
                "unexpected second system `{second}`; a scenario tests only one"
            )));
        }
        Ok(System { name, settings })
    }
}

impl<'de> Deserialize<'de> for Settings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(SettingsVisitor)
    }
}

struct SettingsVisitor;

impl<'de> Visitor<'de> for SettingsVisitor {
    type Value = Settings;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with the system's options")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Settings, A::Error> {
        let mut settings = Settings::default();
        while let Some(key) = map.next_key::<String>()? {
            if key == "bug" {
                settings.add_bug(&map.next_value::<String>()?);
            } else if looks_like_node(&key) {
                let Some(node) = parse_node_name(&key) else {
                    let message = format!("unknown node `{key}`, expected a name from n1 to n63");
                    return Err(de::Error::custom(message));
                };
                settings.add_overrides(node, map.next_value()?);
            } else {
                settings.options.insert(key, map.next_value::<OptionValue>()?.0);
            }
        }
        Ok(settings)
    }
}
