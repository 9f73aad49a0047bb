//! The system under test, options and planted bugs that a scenario requires. Code that rejects any of
//! these settings can use this module to report the error at the setting's position in the file.

use crate::file::ScenarioFile;
use crate::file::random_value::MaybeRandom;
use crate::file::system::with_option_path;
use crate::model::per_node::{join_bugs, split_node_prefix, with_node_prefix};
use crate::model::plan::SystemConfig;
use crate::scenario::Scenario;
use crate::syntax::diagnostic::Diagnostic;
use crate::syntax::patch::PatchedText;
use crate::syntax::path::{JsonPath, PathStep};
use crate::syntax::spans::JsonNode;
use std::collections::BTreeMap;
use std::ops::Range;

/// The maximum number of values of one random option that `Scenario::system_configs` returns.
const MAX_VALUES_PER_OPTION: usize = 100;

/// A part of a scenario's `system` field that an error can point at: the name, an option or the
/// planted bugs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigPart {
    /// The name of the system under test.
    System,
    /// The system option with the given name, including its value.
    Option(String),
    /// The planted bugs.
    Bug,
}

impl ConfigPart {
    /// Iterates over the options and bugs of a configuration.
    pub fn all_of(config: &SystemConfig) -> impl Iterator<Item = Self> {
        config.options.keys().cloned().map(Self::Option).chain(config.bug.is_some().then_some(Self::Bug))
    }

    /// Removes this option, or all planted bugs, from `config`. Does nothing for [`ConfigPart::System`].
    pub fn remove_from(&self, config: &mut SystemConfig) {
        match self {
            Self::System => {}
            Self::Option(name) => _ = config.options.remove(name),
            Self::Bug => config.bug = None,
        }
    }
}

impl Scenario {
    /// Returns the system configurations to validate before running the scenario with arbitrary seeds. The
    /// first has every option at its minimum. Each further configuration changes one random option to
    /// another of its possible values. For a range of values, only the two endpoints are included.
    #[must_use]
    pub fn system_configs(&self) -> Vec<SystemConfig> {
        let system = &self.file.system;
        let values_by_option: BTreeMap<&str, Vec<u64>> =
            system.options().map(|(name, option_value)| (name, values_to_validate(option_value))).collect();
        let option_at_minimum = |(name, values): (&&str, &Vec<u64>)| (str::to_owned(name), values[0]);
        let baseline_config = SystemConfig {
            name: system.name().to_owned(),
            options: values_by_option.iter().map(option_at_minimum).collect(),
            bug: join_bugs(system.bugs()),
        };
        let mut configs = vec![baseline_config.clone()];
        for (name, values) in values_by_option {
            for value in &values[1..] {
                let mut config = baseline_config.clone();
                config.options.insert(name.to_owned(), *value);
                configs.push(config);
            }
        }
        configs
    }

    /// Creates a diagnostic that points at `config_part` in the scenario file. If the file does not contain that
    /// option or bug, the diagnostic points at the system's name.
    #[must_use]
    pub fn diagnostic_at(&self, config_part: &ConfigPart, message: &str, help: Option<String>) -> Diagnostic {
        let location = self
            .system_config_locations
            .get(config_part)
            .or_else(|| self.system_config_locations.get(&ConfigPart::System));
        location.expect("every scenario has a system").with_message(message, help)
    }
}

/// The possible values of a system option, in ascending order. A range contributes only its endpoints.
fn values_to_validate(option_value: &MaybeRandom<u64>) -> Vec<u64> {
    let mut values = match option_value {
        MaybeRandom::Constant(value) => vec![*value],
        MaybeRandom::Between(low, high) => vec![*low, *high],
        MaybeRandom::OneOf(values) => values.clone(),
    };
    values.sort_unstable();
    values.dedup();
    if values.len() > MAX_VALUES_PER_OPTION {
        values.drain(MAX_VALUES_PER_OPTION - 1..values.len() - 1);
    }
    values
}

/// The byte range in the scenario file of the system's name, and of each option and bug field.
pub(crate) fn config_part_ranges(
    file: &ScenarioFile,
    span_tree: &JsonNode,
    text: &PatchedText,
) -> BTreeMap<ConfigPart, Range<usize>> {
    let field_range = |name: &str| {
        let path = JsonPath::Root.field("system");
        let located_value = with_option_path(&path.field(file.system.name()), name, |path| {
            span_tree.find_by_path(&path.path_steps())
        });
        let value = located_value.node.range.clone();
        // An override of an existing field replaces only its value.
        let has_one_source =
            |field: &Range<usize>| text.source_range_of(field).0 == text.source_range_of(&value).0;
        located_value.range_with_key.filter(has_one_source).unwrap_or(value)
    };
    let option_ranges =
        file.system.options().map(|(name, _)| (ConfigPart::Option(name.to_owned()), field_range(name)));
    let bug_range = file.system.bugs().next().map(|bug| match split_node_prefix(bug) {
        None => (ConfigPart::Bug, field_range("bug")),
        Some((node, _)) => (ConfigPart::Bug, field_range(&with_node_prefix(node, "bug"))),
    });
    option_ranges.chain(bug_range).chain([(ConfigPart::System, system_name_range(span_tree))]).collect()
}

/// The byte range of the system's name, or of the file's opening brace if the file names no system.
fn system_name_range(span_tree: &JsonNode) -> Range<usize> {
    match span_tree.child(PathStep::Field("system")) {
        None => span_tree.range.start..span_tree.range.start + 1,
        Some(located_value) => match located_value.node.object_fields() {
            [name_field, ..] => name_field.key_range.clone(),
            [] => located_value.node.range.clone(),
        },
    }
}
