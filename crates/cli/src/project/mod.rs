//! The project file, `whitewater.toml`: the system that a repository tests, and how.

pub(crate) mod discover;
pub(crate) mod options;
mod parse;
mod reader;
pub(crate) mod scaffold;
mod validate;

use crate::files::error::FileError;
use crate::files::read;
use crate::project::options::AllowedValues;
use crate::timeouts::Timeouts;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use whitewater_check::exemptions::Exemptions;
use whitewater_scenario::plan::{CrashMode, EXTERNAL_SYSTEM, Plan};
use whitewater_scenario::scenario::Diagnostic;

/// The name of the project file.
pub(crate) const FILE_NAME: &str = "whitewater.toml";

/// A parsed project file. Its paths can be used from the current directory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Project {
    pub(crate) file: PathBuf,
    /// The folder of the file; empty for the current directory.
    pub(crate) folder: PathBuf,
    pub(crate) program: Option<String>,
    pub(crate) system: Option<String>,
    pub(crate) build: Option<String>,
    pub(crate) timeouts: Timeouts,
    /// The limit for each stage of the recovery check, in nanoseconds of virtual time.
    pub(crate) settle_within: Option<u64>,
    pub(crate) scenarios: Vec<PathBuf>,
    pub(crate) regressions: PathBuf,
    pub(crate) options: BTreeMap<String, AllowedValues>,
    pub(crate) ordered_links: bool,
    pub(crate) ordered_writes: bool,
    pub(crate) exemptions: Exemptions,
    pub(crate) profiles: BTreeMap<String, Profile>,
    text: String,
    /// The position of each value in `text`, by dotted key.
    spans: BTreeMap<String, Range<usize>>,
}

/// A `[profile.NAME]` table. Omitted keys keep the value of the built-in profile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Profile {
    /// Simulated steps.
    pub(crate) budget: Option<u64>,
    /// Whether each invocation starts from a random seed.
    pub(crate) new_seeds: Option<bool>,
    /// Scenarios of the suite to leave out.
    pub(crate) skip: Vec<String>,
}

impl Project {
    /// Reads a project file.
    ///
    /// # Errors
    ///
    /// Returns every error in it, in the order of the text.
    pub(crate) fn read(file: &Path) -> Result<Self, Vec<FileError>> {
        let text = read(file).map_err(|error| vec![*error])?;
        parse::parse(file, text.trim_start_matches('\u{feff}')).map_err(|errors| {
            errors.iter().map(|error| FileError::from_diagnostic(&error.file, error)).collect()
        })
    }

    /// The name that scenarios use for the project's system, if the file selects one.
    pub(crate) fn system_name(&self) -> Option<&str> {
        self.program.as_ref().map(|_| EXTERNAL_SYSTEM).or(self.system.as_deref())
    }

    /// An error at the value of a dotted key, such as `options.pre_vote` or `scenarios.0`.
    pub(crate) fn error(&self, key: &str, message: &str, help: Option<String>) -> FileError {
        let (file, span) = (self.file.display().to_string(), self.spans.get(key).cloned().unwrap_or(0..0));
        FileError::from_diagnostic(&file, &Diagnostic::at(&file, &self.text, span, message, help))
    }

    /// Applies the assumptions to a saved plan, and moves each option to the nearest allowed value.
    pub(crate) fn constrain(&self, plan: &mut Plan) {
        for name in self.options.keys() {
            plan.system.options.entry(name.clone()).or_default();
        }
        for (name, value) in &mut plan.system.options {
            if let Some(allowed) = self.options.get(options::strip_node_prefix(name)) {
                *value = allowed.nearest(*value);
            }
        }
        // A stall that was saved before the limit was raised must be judged by the new one.
        plan.settle_within = plan.settle_within.max(self.settle_within);
        if self.ordered_links {
            plan.network = plan.network.clone().in_order();
        }
        if self.ordered_writes && plan.disk.crash_leaves == CrashMode::Any {
            plan.disk.crash_leaves = CrashMode::Some;
        }
    }
}
