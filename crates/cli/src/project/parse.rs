//! The keys of the project file, and the rules for their values.

use crate::files::names::SCENARIO_DIR;
use crate::project::options::AllowedValues;
use crate::project::reader::{TomlItem, TomlReader, collect_spans, suggest_spelling};
use crate::project::test_id::TestId;
use crate::project::{Project, TestProfile};
use crate::suite::UpgradeSupport;
use crate::timeouts::{self, Timeouts};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use toml::de::DeTable;
use whitewater_check::exemptions::{
    ExemptionSource, Exemptions, FailureFrequency, InvalidExemption, KnownFailure, Waiver,
};
use whitewater_check::property::Property;
use whitewater_components::kinds;
use whitewater_host::command_line;
use whitewater_scenario::scenario::Diagnostic;

/// The keys of the `[assume]` table.
const ASSUME_KEYS: [&str; 3] = ["ordered_links", "ordered_writes", "atomic_writes"];

/// The top-level keys, apart from those that say what to test.
const SETTING_KEYS: [&str; 13] = [
    "rolling_upgrades",
    "rollbacks",
    "build",
    "scenarios",
    "regressions",
    "options",
    "assume",
    "waiver",
    "known_failure",
    "profile",
    "start_timeout",
    "step_timeout",
    "settle_within",
];

/// The keys that record how often a known failure occurs.
const FAILURE_FREQUENCY_KEYS: [&str; 3] = ["runs", "budget", "suite"];

/// The default folder for regression tests.
pub(crate) const DEFAULT_REGRESSIONS_DIR: &str = "whitewater-regressions";

/// Parses `text`, the content of `file`. It leaves out the known failures of other tests than `test_names`.
pub(super) fn parse_project(
    file: &Path,
    text: &str,
    test_names: &[String],
) -> Result<Project, Vec<Diagnostic>> {
    let name = file.display().to_string();
    let keys = Vec::from_iter(
        ["program", "old_program", "system"].into_iter().chain(component_keys()).chain(SETTING_KEYS),
    );
    let mut reader = TomlReader { file: &name, text, top_level_keys: &keys, errors: Vec::new() };
    let project = reader.read_project(file, test_names).filter(|_| reader.errors.is_empty());
    reader.errors.sort_by_key(|error| (error.line, error.column));
    project.ok_or(reader.errors)
}

fn component_keys() -> impl Iterator<Item = &'static str> {
    kinds().flat_map(|kind| kind.commands).copied()
}

impl<'a> TomlReader<'a> {
    fn read_project(&mut self, file: &Path, test_names: &[String]) -> Option<Project> {
        let document = self.parse_document()?;
        let table = self.read_table(&document, self.top_level_keys)?;
        if let (Some(_), Some(system)) = (table.get("program"), table.get("system")) {
            let help = "keep `program` for an external program, or `system` for a Rust adapter";
            self.record_error(
                system.span(),
                "`program` and `system` cannot be used together",
                Some(help.to_owned()),
            );
        }
        let folder = file.with_file_name("");
        let [system, build, regressions] =
            ["system", "build", "regressions"].map(|key| self.read_string(table.get(key)?));
        let mut read_command = |key: &str| self.read_command(key, table.get(key)?);
        let [program, old_program] = ["program", "old_program"].map(&mut read_command);
        let component_commands: BTreeMap<_, _> =
            component_keys().filter_map(|key| Some((key, read_command(key)?))).collect();
        let mut test_names = test_names.to_vec();
        if test_names.is_empty() {
            let commands = kinds().filter_map(|kind| component_commands.get(kind.key)).chain(&program);
            test_names.extend(commands.filter_map(|line| Some(TestId::parse(line, &folder)?.name())));
        }
        let [start_timeout, step_timeout, recovery_deadline] =
            ["start_timeout", "step_timeout", "settle_within"].map(|key| self.read_timeout(table.get(key)?));
        let waivers =
            self.read_list(table.get("waiver"), "`[[waiver]]`, with double brackets", Self::read_waiver);
        let expected_syntax = "`[[known_failure]]`, with double brackets";
        let known_failures = self.read_list(table.get("known_failure"), expected_syntax, |reader, item| {
            reader.read_known_failure(item, &test_names)
        });
        let mut spans = BTreeMap::new();
        collect_spans(&document, "", &mut spans);
        let [ordered_links, ordered_writes, atomic_writes] =
            table.get("assume").and_then(|item| self.read_assumptions(item)).unwrap_or_default();
        Some(Project {
            file: file.to_owned(),
            test_names,
            identities: Vec::new(),
            program,
            old_program,
            upgrade_support: self.read_upgrade_support(table),
            component_commands,
            system,
            build_command: build,
            timeouts: Timeouts { start_timeout, step_timeout },
            recovery_deadline: recovery_deadline.map(|time| time.as_nanos() as u64),
            scenario_paths: self.read_scenario_paths(table.get("scenarios"), &folder),
            regressions_dir: folder.join(regressions.as_deref().unwrap_or(DEFAULT_REGRESSIONS_DIR)),
            allowed_options: table
                .get("options")
                .and_then(|item| self.read_options(item))
                .unwrap_or_default(),
            assumes_ordered_links: ordered_links.unwrap_or(false),
            assumes_ordered_writes: ordered_writes.unwrap_or(false),
            assumes_atomic_writes: atomic_writes.unwrap_or(true),
            exemptions: Exemptions::new(waivers, known_failures),
            profiles: table.get("profile").and_then(|item| self.read_profiles(item)).unwrap_or_default(),
            folder,
            text: self.text.to_owned(),
            value_spans: spans,
        })
    }

    fn read_command(&mut self, key: &str, item: &TomlItem<'a>) -> Option<String> {
        let command = self.read_string(item)?;
        let args = command_line::split(&command).unwrap_or_default();
        if args.is_empty() {
            self.record_error(item.span(), "the command is empty or has an unclosed quote", None);
        } else if args.iter().any(|arg| ["&&", "||", "|"].contains(&arg.as_str())) {
            let help = "put build steps in `build`, or wrap the command in sh -c '...'";
            self.record_error(
                item.span(),
                &format!("`{key}` does not run in a shell"),
                Some(help.to_owned()),
            );
        }
        Some(command)
    }

    fn read_timeout(&mut self, item: &TomlItem<'a>) -> Option<Duration> {
        let text =
            item.get_ref().as_str().or_else(|| self.record_type_error(item, "a duration such as \"30s\""))?;
        timeouts::parse_timeout(text).map_err(|reason| self.record_error(item.span(), reason, None)).ok()
    }

    fn read_scenario_paths(&mut self, item: Option<&TomlItem<'a>>, folder: &Path) -> Vec<PathBuf> {
        if item.is_none() && folder.join(SCENARIO_DIR).is_dir() {
            return vec![folder.join(SCENARIO_DIR)];
        }
        let expected_syntax = "a list of paths, such as [\"scenarios\"]";
        self.read_list(item, expected_syntax, |reader, path| Some(folder.join(reader.read_string(path)?)))
    }

    fn read_options(&mut self, item: &TomlItem<'a>) -> Option<BTreeMap<String, AllowedValues>> {
        let mut options = BTreeMap::new();
        for (key, value) in self.read_unchecked_table(item)? {
            let name = key.get_ref().to_string();
            let is_valid_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
                && name.starts_with(|c: char| c.is_ascii_alphabetic());
            let help = match name.as_str() {
                "bug" => Some("plant a bug with `--bug`".to_owned()),
                _ if ASSUME_KEYS.contains(&name.as_str()) => {
                    Some("move it to the table `[assume]`".to_owned())
                }
                _ if !is_valid_name => {
                    Some("use letters, digits, `_` and `-`, beginning with a letter".to_owned())
                }
                _ => self.misplaced_key_help(&name),
            };
            match help {
                Some(_) => self.record_error(key.span(), &format!("`{name}` cannot be an option"), help),
                None => options
                    .extend(self.read_allowed_values(value).map(|allowed_values| (name, allowed_values))),
            }
        }
        Some(options)
    }

    fn read_allowed_values(&mut self, item: &TomlItem<'a>) -> Option<AllowedValues> {
        let value = item.get_ref();
        if value.is_table() {
            self.read_table(item, &["min", "max"])?;
            let [min, max] = ["min", "max"]
                .map(|key| self.read_required(item, key).and_then(|bound| self.read_number(bound, 0)));
            let (min, max) = (min?, max?);
            if min > max {
                self.record_error(item.span(), &format!("`min` ({min}) is greater than `max` ({max})"), None);
            }
            Some(AllowedValues::Between(min, max))
        } else if let Some(values) = value.as_array() {
            if values.is_empty() {
                self.record_error(item.span(), "the list needs at least one value", None);
            }
            Some(AllowedValues::OneOf(
                values.iter().filter_map(|value| self.read_option_value(value)).collect(),
            ))
        } else if value.is_bool() || value.is_integer() {
            Some(AllowedValues::OneOf(vec![self.read_option_value(item)?]))
        } else {
            self.record_type_error(item, "a whole number, a boolean, a list or { min = 1, max = 8 }")
        }
    }

    fn read_option_value(&mut self, item: &TomlItem<'a>) -> Option<u64> {
        item.get_ref().as_bool().map(u64::from).or_else(|| self.read_number(item, 0))
    }

    /// Reads the `[assume]` table. Returns the value of each of [`ASSUME_KEYS`] that it sets.
    fn read_assumptions(&mut self, assume_table: &TomlItem<'a>) -> Option<[Option<bool>; 3]> {
        let table = self.read_table(assume_table, &ASSUME_KEYS)?;
        Some(ASSUME_KEYS.map(|key| self.read_bool(table.get(key)?)))
    }

    fn read_upgrade_support(&mut self, table: &DeTable<'a>) -> UpgradeSupport {
        let [rolling_upgrades, rollbacks] = ["rolling_upgrades", "rollbacks"]
            .map(|key| table.get(key).and_then(|item| self.read_bool(item)).unwrap_or(true));
        UpgradeSupport { rolling_upgrades, rollbacks }
    }

    fn read_bool(&mut self, item: &TomlItem<'a>) -> Option<bool> {
        item.get_ref().as_bool().or_else(|| self.record_type_error(item, "`true` or `false`"))
    }

    fn read_waiver(&mut self, item: &TomlItem<'a>) -> Option<Waiver> {
        let [property, reason] = self.read_string_fields(item, ["property", "reason"], &[])?;
        Waiver::new(&property?, &reason?, ExemptionSource::Project)
            .map_err(|error| self.record_invalid_exemption(item, &error))
            .ok()
    }

    fn read_known_failure(&mut self, item: &TomlItem<'a>, test_names: &[String]) -> Option<KnownFailure> {
        let [property, cause, reason] = self.read_string_fields(
            item,
            ["property", "cause", "reason"],
            &[&FAILURE_FREQUENCY_KEYS[..], &["test"]].concat(),
        )?;
        let recorded_frequency = self.read_frequency(item);
        let failure = KnownFailure::new(&property?, &cause?, &reason?, ExemptionSource::Project);
        let mut failure = failure.map_err(|error| self.record_invalid_exemption(item, &error)).ok()?;
        failure.recorded = recorded_frequency;
        let owner = item.get_ref().get("test").and_then(|name| self.read_string(name));
        owner.is_none_or(|owner| test_names.contains(&owner)).then_some(failure)
    }

    /// Reads how often a known failure occurs. The keys `runs` and `budget` must be both present or
    /// both absent.
    fn read_frequency(&mut self, item: &TomlItem<'a>) -> Option<FailureFrequency> {
        FAILURE_FREQUENCY_KEYS.iter().find_map(|key| item.get_ref().get(*key))?;
        let runs = self.read_required(item, "runs").and_then(|runs| self.read_number(runs, 0));
        let budget = self.read_required(item, "budget").and_then(|budget| self.read_number(budget, 1));
        let suite_version = item.get_ref().get("suite").and_then(|version| self.read_number(version, 1));
        Some(FailureFrequency::new(runs?, budget?).with_suite_version(suite_version))
    }

    /// Reads the string values of a table's required `keys`. The table may also contain the `optional_keys`
    /// keys, but no others.
    fn read_string_fields<const N: usize>(
        &mut self,
        item: &TomlItem<'a>,
        keys: [&str; N],
        optional_keys: &[&str],
    ) -> Option<[Option<String>; N]> {
        self.read_table(item, &[&keys, optional_keys].concat())?;
        Some(keys.map(|key| self.read_required(item, key).and_then(|value| self.read_string(value))))
    }

    fn record_invalid_exemption(&mut self, table: &TomlItem<'a>, error: &InvalidExemption) {
        let item = table.get_ref().get(error.field()).unwrap_or(table);
        let property = item.get_ref().as_str().filter(|_| error.field() == "property");
        let help = property.and_then(|name| suggest_spelling(name, Property::ALL.map(Property::name)));
        self.record_error(item.span(), &error.to_string(), help);
    }

    fn read_profiles(&mut self, item: &TomlItem<'a>) -> Option<BTreeMap<String, TestProfile>> {
        let profiles = self.read_unchecked_table(item)?.iter();
        Some(
            profiles
                .filter_map(|(name, item)| Some((name.get_ref().to_string(), self.read_profile(item)?)))
                .collect(),
        )
    }

    fn read_profile(&mut self, item: &TomlItem<'a>) -> Option<TestProfile> {
        if !item.get_ref().is_table() {
            return self.record_type_error(item, "a named profile, such as `[profile.default]`");
        }
        let runs_keys = Vec::from_iter(kinds().map(|kind| (kind.key, format!("{}_runs", kind.key))));
        let keys =
            ["budget"].into_iter().chain(runs_keys.iter().map(|(_, key)| &key[..])).chain(["seeds", "skip"]);
        let table = self.read_table(item, &Vec::from_iter(keys))?;
        Some(TestProfile {
            step_budget: table.get("budget").and_then(|budget| self.read_number(budget, 1)),
            component_runs: runs_keys
                .iter()
                .filter_map(|(kind, key)| Some((*kind, self.read_number(table.get(&key[..])?, 1)?)))
                .collect(),
            uses_random_seeds: table.get("seeds").map(|seeds| self.read_random_seeds_flag(seeds)),
            skipped_scenarios: self.read_list(
                table.get("skip"),
                "a list of scenario names",
                |reader, name| reader.read_string(name),
            ),
        })
    }

    fn read_random_seeds_flag(&mut self, item: &TomlItem<'a>) -> bool {
        let seed_mode = item.get_ref().as_str();
        if !matches!(seed_mode, Some("fixed" | "new")) {
            let help = "`budget` sets how many seeds run".to_owned();
            self.record_error(item.span(), "expected \"fixed\" or \"new\"", Some(help));
        }
        seed_mode == Some("new")
    }
}
