//! The project file, `whitewater.toml`, which names the Raft implementation, the state machine and the
//! log store that a repository tests, and configures the tests.

pub(crate) mod clients;
pub(crate) mod discover;
pub(crate) mod identity;
pub(crate) mod options;
mod parse;
mod reader;
pub(crate) mod scaffold;
pub(crate) mod test_id;
mod validate;

use crate::files::error::FileError;
use crate::files::paths::file_name;
use crate::files::read_committed_file;
use crate::project::identity::Identity;
use crate::project::options::AllowedValues;
use crate::suite::UpgradeSupport;
use crate::timeouts::Timeouts;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use whitewater_check::exemptions::Exemptions;
use whitewater_components::{ComponentKind, kinds};
use whitewater_scenario::plan::{Action, CrashMode, EXTERNAL_SYSTEM, Plan};
use whitewater_scenario::scenario::Diagnostic;

pub(crate) use parse::DEFAULT_REGRESSIONS_DIR;

/// The name of the project file.
pub(crate) const FILE_NAME: &str = "whitewater.toml";

/// The baselines are beside the project file.
pub(crate) const BASELINE_FILE_NAME: &str = "whitewater-baseline.json";

/// The part of a project that one test function tests. The other parts have functions of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TestedPart {
    Cluster,
    Component(ComponentKind),
}

/// A parsed `whitewater.toml`. Paths in the file have been converted to be valid from the current
/// directory.
#[derive(Clone, Debug)]
pub(crate) struct Project {
    pub(crate) file: PathBuf,
    /// The folder that contains the project file. Empty for the current directory.
    pub(crate) folder: PathBuf,
    /// The runner's tests whose known failures apply: the one for which the file was read, or else those that it names.
    pub(crate) test_names: Vec<String>,
    /// What the command tests with this file. Empty until the file is applied to the command.
    pub(crate) identities: Vec<Identity>,
    pub(crate) program: Option<String>,
    /// The command of the program's previous release.
    pub(crate) old_program: Option<String>,
    pub(crate) upgrade_support: UpgradeSupport,
    pub(crate) system: Option<String>,
    /// The commands that start the components, by project key.
    pub(crate) component_commands: BTreeMap<&'static str, String>,
    pub(crate) build_command: Option<String>,
    pub(crate) timeouts: Timeouts,
    /// How long the cluster may take for each stage of recovery once faults end, before the liveness
    /// check fails. In simulated nanoseconds.
    pub(crate) recovery_deadline: Option<u64>,
    pub(crate) scenario_paths: Vec<PathBuf>,
    pub(crate) regressions_dir: PathBuf,
    pub(crate) allowed_options: BTreeMap<String, AllowedValues>,
    pub(crate) assumes_ordered_links: bool,
    pub(crate) assumes_ordered_writes: bool,
    /// False if a crash may leave part of a disk record, which turns on `disk.partial_writes`.
    pub(crate) assumes_atomic_writes: bool,
    pub(crate) exemptions: Exemptions,
    pub(crate) profiles: BTreeMap<String, TestProfile>,
    text: String,
    /// The byte range of each value in `text`, by dotted key such as `options.pre_vote`. Error messages
    /// use it to point at a value.
    value_spans: BTreeMap<String, Range<usize>>,
}

/// A `[profile.NAME]` table. Omitted keys keep the value of the built-in profile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TestProfile {
    /// The total number of simulated steps to divide among the scenarios.
    pub(crate) step_budget: Option<u64>,
    /// The number of runs of a component in place of its share of the budget, by the key of its kind.
    pub(crate) component_runs: BTreeMap<&'static str, u64>,
    /// Whether each invocation starts from a random seed.
    pub(crate) uses_random_seeds: Option<bool>,
    /// Scenarios of the suite to leave out.
    pub(crate) skipped_scenarios: Vec<String>,
}

impl Project {
    /// Reads and parses a project file, for the runner's test with these names, if any.
    ///
    /// # Errors
    ///
    /// Returns every error in the file, ordered by position.
    pub(crate) fn read(file: &Path, test_names: &[String]) -> Result<Self, Vec<FileError>> {
        let text = read_committed_file(file).map_err(|error| vec![*error])?;
        parse::parse_project(file, &text, test_names).map_err(|errors| {
            errors.iter().map(|error| FileError::from_diagnostic(&error.file, error)).collect()
        })
    }

    /// The project of a file without any key.
    pub(crate) fn empty() -> Self {
        parse::parse_project(Path::new(FILE_NAME), "", &[]).expect("every key is optional")
    }

    /// Stands in for a missing project file, so that a program's baseline and regressions in `folder` are found.
    pub(crate) fn implicit(folder: &Path) -> Self {
        let project = parse::parse_project(&folder.join(FILE_NAME), "", &[]).expect("every key is optional");
        Self { scenario_paths: Vec::new(), ..project }
    }

    pub(crate) fn file_name(&self) -> String {
        file_name(&self.file)
    }

    /// The commands of the Raft, the state machine and the log store, as far as the file has them.
    pub(crate) fn commands(&self) -> impl Iterator<Item = (TestedPart, &str)> {
        let components = kinds().filter_map(|kind| {
            Some((TestedPart::Component(kind), &**self.component_commands.get(kind.key)?))
        });
        components.chain(self.program.as_deref().map(|line| (TestedPart::Cluster, line)))
    }

    pub(crate) fn identity(&self, part: TestedPart) -> Option<&Identity> {
        self.identities.iter().find(|identity| identity.part == part)
    }

    /// Returns true if the two files would build and configure one program alike.
    fn has_same_setup(&self, other: &Self) -> bool {
        let assumptions = |project: &Self| {
            [project.assumes_ordered_links, project.assumes_ordered_writes, project.assumes_atomic_writes]
        };
        self.allowed_options == other.allowed_options
            && self.build_command == other.build_command
            && assumptions(self) == assumptions(other)
    }

    /// The name that scenarios use for the project's system, if the file selects one.
    pub(crate) fn system_name(&self) -> Option<&str> {
        self.program.as_ref().map(|_| EXTERNAL_SYSTEM).or(self.system.as_deref())
    }

    /// An error at the value of a dotted key, such as `options.pre_vote` or `scenarios.0`.
    pub(crate) fn error_at_key(&self, key: &str, message: &str, help: Option<String>) -> FileError {
        let (file, span) =
            (self.file.display().to_string(), self.value_spans.get(key).cloned().unwrap_or(0..0));
        FileError::from_diagnostic(&file, &Diagnostic::at(&file, &self.text, span, message, help))
    }

    /// Adapts a saved run plan to the project: applies the `[assume]` settings, and changes each
    /// system option to the nearest value that `[options]` allows.
    pub(crate) fn constrain_plan(&self, plan: &mut Plan) {
        for name in self.allowed_options.keys() {
            plan.system.options.entry(name.clone()).or_default();
        }
        let constrain_option = |(name, value): (&String, &mut u64)| {
            if let Some(allowed_values) = self.allowed_options.get(options::strip_node_prefix(name)) {
                *value = allowed_values.nearest_allowed(*value);
            }
        };
        plan.system.options.iter_mut().for_each(constrain_option);
        for action in plan.actions_mut() {
            if let Action::RestartWith(_, options) = action {
                options.iter_mut().for_each(constrain_option);
            }
        }
        // If the project has raised the recovery deadline, a saved liveness failure is checked against
        // the new one.
        plan.settle_within = plan.settle_within.max(self.recovery_deadline);
        if self.assumes_ordered_links {
            plan.network = plan.network.clone().in_order();
        }
        if self.assumes_ordered_writes && plan.disk.crash_leaves == CrashMode::Any {
            plan.disk.crash_leaves = CrashMode::Some;
        }
        if !self.assumes_atomic_writes {
            plan.disk.partial_writes = true;
        }
    }
}
