//! The system in a scenario file: `"noraft"`, or `{"whitewater": {"entries_per_append": 8, "bug": "..."}}`.
//!
//! What only one node has is in an object with the node's name: `{"whitewater": {"n3": {"entries_per_append": 1}}}`.
//! Here it has the same name as in a plan, such as `n3.entries_per_append`. This is also the end of its path.
//!
//! The names of systems, options and bugs are passed on as they are. The system itself refuses the options and bugs
//! that it does not have.

use crate::file::draw::{Draw, Drawing};
use crate::file::option_value::OptionValue;
use crate::model::per_node::{each_bug, of_one_node, together, with_node_prefix};
use crate::model::plan::SystemConfig;
use crate::syntax::lexer::{looks_like_node, node_of_name};
use crate::syntax::path::Path;
use serde::Deserialize;
use serde::de::{self, Deserializer, MapAccess, Visitor};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use whitewater_check::types::NodeId;

/// The default system.
const DEFAULT: &str = "whitewater";

/// The system under test, and its options.
#[derive(Clone, Debug)]
pub(crate) struct System {
    name: String,
    settings: Settings,
}

#[derive(Clone, Debug, Default)]
struct Settings {
    options: BTreeMap<String, Draw<u64>>,
    bug: Option<String>,
}

impl Settings {
    /// Adds what only one node has.
    fn add(&mut self, node: NodeId, own: Self) {
        self.options
            .extend(own.options.into_iter().map(|(name, value)| (with_node_prefix(node, &name), value)));
        own.bug
            .iter()
            .flat_map(|bugs| each_bug(bugs))
            .for_each(|bug| self.plant(&with_node_prefix(node, bug)));
    }

    fn plant(&mut self, bug: &str) {
        self.bug = together(self.bug.as_deref().into_iter().chain([bug]));
    }
}

/// Calls `then` with the path to an option. `name` is its name in a plan.
pub(crate) fn at_option<T>(system: &Path<'_>, name: &str, then: impl FnOnce(&Path<'_>) -> T) -> T {
    match of_one_node(name) {
        Some((node, name)) => then(&system.field(&node.to_string()).field(name)),
        None => then(&system.field(name)),
    }
}

impl Default for System {
    fn default() -> Self {
        Self { name: DEFAULT.to_owned(), settings: Settings::default() }
    }
}

impl System {
    /// The name of the system.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The bugs that are planted in the system.
    pub(crate) fn bugs(&self) -> impl Iterator<Item = &str> {
        self.settings.bug.iter().flat_map(|bugs| each_bug(bugs))
    }

    /// The options of the system by their names in a plan. Their values may be open.
    pub(crate) fn options(&self) -> impl Iterator<Item = (&str, &Draw<u64>)> {
        self.settings.options.iter().map(|(name, value)| (name.as_str(), value))
    }

    /// The nodes with options or a bug of their own.
    pub(crate) fn nodes(&self) -> BTreeSet<NodeId> {
        let names = self.settings.options.keys().map(String::as_str).chain(self.bugs());
        names.filter_map(|name| Some(of_one_node(name)?.0)).collect()
    }

    /// The choice in one run, with its open values drawn.
    pub(crate) fn resolve(&self, drawing: &mut Drawing, path: &Path<'_>) -> SystemConfig {
        let path = path.field(&self.name);
        let draw = |(name, value)| (str::to_owned(name), drawing.value(&path.field(name), value));
        let options = self.options().map(draw).collect();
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
                settings.plant(&map.next_value::<String>()?);
            } else if looks_like_node(&key) {
                let Some(node) = node_of_name(&key) else {
                    let what = format!("unknown node `{key}`, expected a name from n1 to n63");
                    return Err(de::Error::custom(what));
                };
                settings.add(node, map.next_value()?);
            } else {
                settings.options.insert(key, map.next_value::<OptionValue>()?.0);
            }
        }
        Ok(settings)
    }
}
