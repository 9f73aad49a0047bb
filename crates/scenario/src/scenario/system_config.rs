//! The system, options and bugs that a scenario requires. Code that rejects one of them can use
//! this module to report the error at its position in the file.

use crate::file::ScenarioFile;
use crate::file::random_value::MaybeRandom;
use crate::file::system::with_option_path;
use crate::model::per_node::{join_bugs, split_node_prefix, with_node_prefix};
use crate::model::plan::SystemConfig;
use crate::scenario::Scenario;
use crate::syntax::diagnostic::Diagnostic;
use crate::syntax::path::{Path, PathStep};
use crate::syntax::spans::JsonNode;
use std::collections::BTreeMap;
use std::ops::Range;

#[doc(hidden)]
pub use crate::compat::scenario_system_config::*;

/// The maximum number of values to try for one option.
const MAX_VALUES: usize = 100;

/// One component of a scenario's system configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigPart {
    /// The system itself.
    System,
    /// The option with this name, and its value.
    Option(String),
    /// The bugs.
    Bug,
}

impl ConfigPart {
    /// Iterates over the options and bugs of a configuration.
    pub fn all_of(config: &SystemConfig) -> impl Iterator<Item = Self> {
        config.options.keys().cloned().map(Self::Option).chain(config.bug.is_some().then_some(Self::Bug))
    }

    /// Removes this part from a configuration. Does nothing for the system itself.
    pub fn remove_from(&self, config: &mut SystemConfig) {
        match self {
            Self::System => {}
            Self::Option(name) => _ = config.options.remove(name),
            Self::Bug => config.bug = None,
        }
    }
}

impl Scenario {
    /// The configurations that a system must accept to run the scenario with any seed: one with every
    /// option at its minimum, plus one for each other value of a random option. For a range, only the
    /// two endpoints are included.
    #[must_use]
    pub fn system_configs(&self) -> Vec<SystemConfig> {
        let system = &self.file.system;
        let values: BTreeMap<&str, Vec<u64>> =
            system.options().map(|(name, spec)| (name, candidate_values(spec))).collect();
        let min_option = |(name, values): (&&str, &Vec<u64>)| (str::to_owned(name), values[0]);
        let baseline = SystemConfig {
            name: system.name().to_owned(),
            options: values.iter().map(min_option).collect(),
            bug: join_bugs(system.bugs()),
        };
        let mut configs = vec![baseline.clone()];
        for (name, values) in values {
            for value in &values[1..] {
                let mut config = baseline.clone();
                config.options.insert(name.to_owned(), *value);
                configs.push(config);
            }
        }
        configs
    }

    /// Creates a diagnostic that points at `part`, or at the system if the file lacks that part.
    #[must_use]
    pub fn diagnostic_at(&self, part: &ConfigPart, message: &str, help: Option<String>) -> Diagnostic {
        let location =
            self.config_locations.get(part).or_else(|| self.config_locations.get(&ConfigPart::System));
        location.expect("every scenario has a system").with_message(message, help)
    }
}

/// The possible values of an option in ascending order. For a range, only its endpoints.
fn candidate_values(spec: &MaybeRandom<u64>) -> Vec<u64> {
    let mut values = match spec {
        MaybeRandom::Plain(value) => vec![*value],
        MaybeRandom::Between(min_option, high) => vec![*min_option, *high],
        MaybeRandom::OneOf(values) => values.clone(),
    };
    values.sort_unstable();
    values.dedup();
    if values.len() > MAX_VALUES {
        values.drain(MAX_VALUES - 1..values.len() - 1);
    }
    values
}

/// The byte range of each part: the whole field for an option or bug, and the name for the system.
pub(crate) fn part_ranges(file: &ScenarioFile, tree: &JsonNode) -> BTreeMap<ConfigPart, Range<usize>> {
    let field_range = |name: &str| {
        let path = Path::Root.field("system");
        let located =
            with_option_path(&path.field(file.system.name()), name, |path| tree.locate(&path.steps()));
        located.full_range.unwrap_or_else(|| located.node.range.clone())
    };
    let options =
        file.system.options().map(|(name, _)| (ConfigPart::Option(name.to_owned()), field_range(name)));
    let bug = file.system.bugs().next().map(|bug| match split_node_prefix(bug) {
        None => (ConfigPart::Bug, field_range("bug")),
        Some((node, _)) => (ConfigPart::Bug, field_range(&with_node_prefix(node, "bug"))),
    });
    options.chain(bug).chain([(ConfigPart::System, system_name_range(tree))]).collect()
}

/// The byte range of the system's name, or of the start of the file if it names no system.
fn system_name_range(tree: &JsonNode) -> Range<usize> {
    match tree.child(PathStep::Field("system")) {
        None => tree.range.start..tree.range.start + 1,
        Some(located) => match located.node.members() {
            [first, ..] => first.key.clone(),
            [] => located.node.range.clone(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str =
        "{\n\"version\": 1, \"name\": \"a\", \"about\": \"A.\", \"nodes\": 3, \"run_for\": \"1s\",";

    fn scenario(system: &str) -> Scenario {
        let text = format!("{HEADER}\n\"system\": {system}\n}}");
        Scenario::parse("a.json", &text).unwrap()
    }

    #[test]
    fn configs_cover_one_of_values_and_range_endpoints() {
        let randomized =
            r#"{"x": {"a": {"one_of": [3, 1, 3, 2]}, "b": {"between": [5, 9]}, "c": 7, "bug": "k"}}"#;
        let options: Vec<Vec<u64>> = scenario(randomized)
            .system_configs()
            .iter()
            .map(|config| config.options.values().copied().collect())
            .collect();
        assert_eq!(options, [[1, 5, 7], [2, 5, 7], [3, 5, 7], [1, 9, 7]]);
        let many: Vec<u64> = (0..10_000).collect();
        let many = scenario(&format!(r#"{{"x": {{"a": {{"one_of": {many:?}}}}}}}"#)).system_configs();
        assert_eq!((many.len(), many.last().map(|config| config.options["a"])), (MAX_VALUES, Some(9_999)));
    }

    #[test]
    fn diagnostic_points_at_system_option_or_bug() {
        let position = |system: &str, part: ConfigPart| {
            let diagnostic = scenario(system).diagnostic_at(&part, "no", None);
            (diagnostic.line, diagnostic.column, diagnostic.width)
        };
        let object = r#"{"x": {"a": 1, "bug": "k"}}"#;
        assert_eq!(position(object, ConfigPart::System), (3, 12, 3));
        assert_eq!(position(object, ConfigPart::Option("a".to_owned())), (3, 18, 6));
        assert_eq!(position(object, ConfigPart::Bug), (3, 26, 10));
        let per_node = r#"{"x": {"n2": {"a": 1, "bug": "k"}}}"#;
        assert_eq!(position(per_node, ConfigPart::Option("n2.a".to_owned())), (3, 25, 6));
        assert_eq!(position(per_node, ConfigPart::Bug), (3, 33, 10));
        assert_eq!(position(r#""x""#, ConfigPart::System), (3, 11, 3));
        assert_eq!(position(r#""x""#, ConfigPart::Bug), (3, 11, 3));
        let plain = Scenario::parse("a.json", &format!("{}}}", HEADER.trim_end_matches(','))).unwrap();
        let diagnostic = plain.diagnostic_at(&ConfigPart::System, "no", Some("perhaps".to_owned()));
        assert_eq!((diagnostic.line, diagnostic.column, diagnostic.width), (1, 1, 1));
        assert_eq!((diagnostic.message.as_str(), diagnostic.help.as_deref()), ("no", Some("perhaps")));
    }

    #[test]
    fn removing_every_part_leaves_the_default_config() {
        let mut config = scenario(r#"{"x": {"a": 1, "bug": "k"}}"#).system_configs().remove(0);
        for part in ConfigPart::all_of(&config.clone()) {
            part.remove_from(&mut config);
        }
        assert_eq!(config, scenario(r#""x""#).system_configs().remove(0));
    }
}
