//! The keys of the project file, and the rules for their values.

use crate::command_line;
use crate::files::names::SCENARIO_DIR;
use crate::project::options::AllowedValues;
use crate::project::reader::{Item, Reader, collect_spans, suggestion};
use crate::project::{Profile, Project};
use crate::timeouts::{self, Timeouts};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use whitewater_check::exemptions::{Exemptions, Frequency, InvalidExemption, KnownFailure, Source, Waiver};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Diagnostic;

const KEYS: [&str; 13] = [
    "program",
    "system",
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
const FREQUENCY_KEYS: [&str; 2] = ["runs", "budget"];

/// The default folder for regression tests.
const DEFAULT_REGRESSIONS_DIR: &str = "whitewater-regressions";

/// Parses `text`, the content of `file`.
pub(super) fn parse(file: &Path, text: &str) -> Result<Project, Vec<Diagnostic>> {
    let name = file.display().to_string();
    let mut reader = Reader { file: &name, text, top_level: &KEYS, errors: Vec::new() };
    let project = reader.project(file).filter(|_| reader.errors.is_empty());
    reader.errors.sort_by_key(|error| (error.line, error.column));
    project.ok_or(reader.errors)
}

impl<'a> Reader<'a> {
    fn project(&mut self, file: &Path) -> Option<Project> {
        let document = self.document()?;
        let table = self.table(&document, &KEYS)?;
        if let (Some(_), Some(system)) = (table.get("program"), table.get("system")) {
            let help = "keep `program` for an external program, or `system` for a Rust adapter";
            self.error(
                system.span(),
                "`program` and `system` cannot be used together",
                Some(help.to_owned()),
            );
        }
        let folder = file.with_file_name("");
        let [system, build, regressions] =
            ["system", "build", "regressions"].map(|key| self.string(table.get(key)?));
        let [start_timeout, step_timeout, settle_within] =
            ["start_timeout", "step_timeout", "settle_within"].map(|key| self.timeout(table.get(key)?));
        let waivers = self.list(table.get("waiver"), "`[[waiver]]`, with double brackets", Self::waiver);
        let expected = "`[[known_failure]]`, with double brackets";
        let known_failures = self.list(table.get("known_failure"), expected, Self::known_failure);
        let mut spans = BTreeMap::new();
        collect_spans(&document, "", &mut spans);
        let [ordered_links, ordered_writes] =
            table.get("assume").and_then(|item| self.assumptions(item)).unwrap_or_default();
        Some(Project {
            file: file.to_owned(),
            program: table.get("program").and_then(|item| self.program(item)),
            system,
            build,
            timeouts: Timeouts { start_timeout, step_timeout },
            settle_within: settle_within.map(|time| time.as_nanos() as u64),
            scenarios: self.scenarios(table.get("scenarios"), &folder),
            regressions: folder.join(regressions.as_deref().unwrap_or(DEFAULT_REGRESSIONS_DIR)),
            options: table.get("options").and_then(|item| self.options(item)).unwrap_or_default(),
            ordered_links,
            ordered_writes,
            exemptions: Exemptions::new(waivers, known_failures),
            profiles: table.get("profile").and_then(|item| self.profiles(item)).unwrap_or_default(),
            folder,
            text: self.text.to_owned(),
            spans,
        })
    }

    fn program(&mut self, item: &Item<'a>) -> Option<String> {
        let command = self.string(item)?;
        let args = command_line::split(&command).unwrap_or_default();
        if args.is_empty() {
            self.error(item.span(), "the command is empty or has an unclosed quote", None);
        } else if args.iter().any(|arg| ["&&", "||", "|"].contains(&arg.as_str())) {
            let help = "put build steps in `build`, or wrap the command in sh -c '...'";
            self.error(item.span(), "`program` does not run in a shell", Some(help.to_owned()));
        }
        Some(command)
    }

    fn timeout(&mut self, item: &Item<'a>) -> Option<Duration> {
        let text = item.get_ref().as_str().or_else(|| self.expected(item, "a duration such as \"30s\""))?;
        timeouts::parse(text).map_err(|reason| self.error(item.span(), reason, None)).ok()
    }

    fn scenarios(&mut self, item: Option<&Item<'a>>, folder: &Path) -> Vec<PathBuf> {
        if item.is_none() && folder.join(SCENARIO_DIR).is_dir() {
            return vec![folder.join(SCENARIO_DIR)];
        }
        let expected = "a list of paths, such as [\"scenarios\"]";
        self.list(item, expected, |reader, path| Some(folder.join(reader.string(path)?)))
    }

    fn options(&mut self, item: &Item<'a>) -> Option<BTreeMap<String, AllowedValues>> {
        let mut options = BTreeMap::new();
        for (key, value) in self.any_table(item)? {
            let name = key.get_ref().to_string();
            let is_valid_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
                && name.starts_with(|c: char| c.is_ascii_alphabetic());
            let help = match name.as_str() {
                "bug" => Some("plant a bug with `--bug`".to_owned()),
                "ordered_links" | "ordered_writes" => Some("move it to the table `[assume]`".to_owned()),
                _ if !is_valid_name => {
                    Some("use letters, digits, `_` and `-`, beginning with a letter".to_owned())
                }
                _ => self.misplaced_key_help(&name),
            };
            match help {
                Some(_) => self.error(key.span(), &format!("`{name}` cannot be an option"), help),
                None => options.extend(self.allowed(value).map(|allowed| (name, allowed))),
            }
        }
        Some(options)
    }

    fn allowed(&mut self, item: &Item<'a>) -> Option<AllowedValues> {
        let value = item.get_ref();
        if value.is_table() {
            self.table(item, &["min", "max"])?;
            let [min, max] =
                ["min", "max"].map(|key| self.required(item, key).and_then(|bound| self.number(bound, 0)));
            let (min, max) = (min?, max?);
            if min > max {
                self.error(item.span(), &format!("`min` ({min}) is greater than `max` ({max})"), None);
            }
            Some(AllowedValues::Between(min, max))
        } else if let Some(values) = value.as_array() {
            if values.is_empty() {
                self.error(item.span(), "the list needs at least one value", None);
            }
            Some(AllowedValues::OneOf(values.iter().filter_map(|value| self.option_value(value)).collect()))
        } else if value.is_bool() || value.is_integer() {
            Some(AllowedValues::OneOf(vec![self.option_value(item)?]))
        } else {
            self.expected(item, "a whole number, a boolean, a list or { min = 1, max = 8 }")
        }
    }

    fn option_value(&mut self, item: &Item<'a>) -> Option<u64> {
        item.get_ref().as_bool().map(u64::from).or_else(|| self.number(item, 0))
    }

    /// The values of `ordered_links` and `ordered_writes`.
    fn assumptions(&mut self, assume: &Item<'a>) -> Option<[bool; 2]> {
        const KEYS: [&str; 2] = ["ordered_links", "ordered_writes"];
        let table = self.table(assume, &KEYS)?;
        let mut value =
            |item: &Item<'a>| item.get_ref().as_bool().or_else(|| self.expected(item, "`true` or `false`"));
        Some(KEYS.map(|key| table.get(key).and_then(&mut value).unwrap_or(false)))
    }

    fn waiver(&mut self, item: &Item<'a>) -> Option<Waiver> {
        let [property, reason] = self.strings(item, ["property", "reason"], &[])?;
        Waiver::new(&property?, &reason?, Source::Project)
            .map_err(|error| self.report_invalid(item, &error))
            .ok()
    }

    fn known_failure(&mut self, item: &Item<'a>) -> Option<KnownFailure> {
        let [property, cause, reason] =
            self.strings(item, ["property", "cause", "reason"], &FREQUENCY_KEYS)?;
        let recorded = self.frequency(item);
        let failure = KnownFailure::new(&property?, &cause?, &reason?, Source::Project);
        let mut failure = failure.map_err(|error| self.report_invalid(item, &error)).ok()?;
        failure.recorded = recorded;
        Some(failure)
    }

    /// The frequency of a known failure, which has either both of its keys or neither.
    fn frequency(&mut self, item: &Item<'a>) -> Option<Frequency> {
        FREQUENCY_KEYS.iter().find_map(|key| item.get_ref().get(*key))?;
        let runs = self.required(item, "runs").and_then(|runs| self.number(runs, 0));
        let budget = self.required(item, "budget").and_then(|budget| self.number(budget, 1));
        Some(Frequency::new(runs?, budget?))
    }

    /// The values of a table that has these keys, all with strings, and may have the `optional` ones.
    fn strings<const N: usize>(
        &mut self,
        item: &Item<'a>,
        keys: [&str; N],
        optional: &[&str],
    ) -> Option<[Option<String>; N]> {
        self.table(item, &[&keys, optional].concat())?;
        Some(keys.map(|key| self.required(item, key).and_then(|value| self.string(value))))
    }

    fn report_invalid(&mut self, table: &Item<'a>, error: &InvalidExemption) {
        let item = table.get_ref().get(error.field()).unwrap_or(table);
        let property = item.get_ref().as_str().filter(|_| error.field() == "property");
        let help = property.and_then(|name| suggestion(name, Property::ALL.map(Property::name)));
        self.error(item.span(), &error.to_string(), help);
    }

    fn profiles(&mut self, item: &Item<'a>) -> Option<BTreeMap<String, Profile>> {
        let profiles = self.any_table(item)?.iter();
        Some(
            profiles
                .filter_map(|(name, item)| Some((name.get_ref().to_string(), self.profile(item)?)))
                .collect(),
        )
    }

    fn profile(&mut self, item: &Item<'a>) -> Option<Profile> {
        if !item.get_ref().is_table() {
            return self.expected(item, "a named profile, such as `[profile.default]`");
        }
        let table = self.table(item, &["budget", "seeds", "skip"])?;
        Some(Profile {
            budget: table.get("budget").and_then(|budget| self.number(budget, 1)),
            new_seeds: table.get("seeds").map(|seeds| self.new_seeds(seeds)),
            skip: self
                .list(table.get("skip"), "a list of scenario names", |reader, name| reader.string(name)),
        })
    }

    fn new_seeds(&mut self, item: &Item<'a>) -> bool {
        let mode = item.get_ref().as_str();
        if !matches!(mode, Some("fixed" | "new")) {
            let help = "`budget` sets how many seeds run".to_owned();
            self.error(item.span(), "expected \"fixed\" or \"new\"", Some(help));
        }
        mode == Some("new")
    }
}
