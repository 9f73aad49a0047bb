//! Project file checks that must run after the build, because they need the system under test or
//! files that the build may create.

use crate::files::error::FileError;
use crate::project::reader::suggest_spelling;
use crate::project::{DEFAULT_REGRESSIONS_DIR, Project};
use std::collections::BTreeMap;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::{SystemEntry, program};

/// A scenario that needs no optional feature of a system.
const MINIMAL_SCENARIO: &str =
    r#"{ "version": 1, "name": "options", "about": "No faults.", "nodes": 5, "run_for": "1s" }"#;

impl Project {
    /// Returns an error for each path in the project's `scenarios` list that does not exist.
    pub(crate) fn missing_scenario_errors(&self) -> Vec<FileError> {
        let help = || Some("paths are relative to the project file".to_owned());
        let missing_paths = self.scenario_paths.iter().enumerate().filter(|(_, path)| !path.exists());
        missing_paths
            .map(|(index, _)| {
                self.error_at_key(&format!("scenarios.{index}"), "no such file or folder", help())
            })
            .collect()
    }

    /// Returns an error if `regressions` names no folder. A misspelt name would otherwise run none of them.
    pub(crate) fn missing_regressions_error(&self) -> Option<FileError> {
        let is_default = self.regressions_dir == self.folder.join(DEFAULT_REGRESSIONS_DIR);
        let help = "correct the path, which is relative to the project file; or create the folder, with a file \
                    `.gitkeep` to commit";
        (!is_default && !self.regressions_dir.is_dir())
            .then(|| self.error_at_key("regressions", "no such folder", Some(help.to_owned())))
    }

    /// Returns an error for each key in `[options]` whose name or value the system under test rejects.
    pub(crate) fn rejected_option_errors(&self, system: &SystemEntry) -> Vec<FileError> {
        let plan = Scenario::parse("options", MINIMAL_SCENARIO).expect("the scenario is valid").plan(0);
        let mut runner = (system.runner)();
        let mut rejection_reason = |option: &String, value, mut options: BTreeMap<String, u64>| {
            options.insert(option.clone(), value);
            let system = SystemConfig { name: system.name.to_owned(), options, bug: None };
            runner.refusal(&Plan { system, ..plan.clone() })
        };
        let max_option_values = || {
            self.allowed_options
                .iter()
                .map(|(name, allowed_values)| (name.clone(), allowed_values.nearest_allowed(u64::MAX)))
                .collect()
        };
        let mut errors = Vec::new();
        for (option, allowed_values) in &self.allowed_options {
            // One option may require another. So report a value only if the system rejects it both alone and
            // with every other option set to the highest value that the project allows.
            let rejection_for_value = |value| {
                rejection_reason(option, value, max_option_values()).and(rejection_reason(
                    option,
                    value,
                    BTreeMap::new(),
                ))
            };
            if let Some(reason) =
                allowed_values.values_to_validate().into_iter().find_map(rejection_for_value)
            {
                let help = suggest_spelling(option, program::declared_options().iter().map(String::as_str));
                errors.push(self.error_at_key(&format!("options.{option}"), &reason.0, help));
            }
        }
        errors
    }
}
