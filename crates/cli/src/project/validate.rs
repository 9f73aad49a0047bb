//! The checks of a project file that need its system, or files that the build may create.

use crate::files::error::FileError;
use crate::project::Project;
use crate::project::reader::suggestion;
use std::collections::BTreeMap;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::{SystemEntry, program};

/// A scenario that needs no optional feature of a system.
const MINIMAL_SCENARIO: &str =
    r#"{ "version": 1, "name": "options", "about": "No faults.", "nodes": 5, "run_for": "1s" }"#;

impl Project {
    /// The entries of `scenarios` that do not exist.
    pub(crate) fn missing_scenarios(&self) -> Vec<FileError> {
        let help = || Some("paths are relative to the project file".to_owned());
        let missing = self.scenarios.iter().enumerate().filter(|(_, path)| !path.exists());
        missing
            .map(|(index, _)| self.error(&format!("scenarios.{index}"), "no such file or folder", help()))
            .collect()
    }

    /// The entries of `[options]` with a name or a value that the system rejects.
    pub(crate) fn rejected_options(&self, system: &SystemEntry) -> Vec<FileError> {
        let plan = Scenario::parse("options", MINIMAL_SCENARIO).expect("the scenario is valid").plan(0);
        let mut runner = (system.runner)();
        let mut refusal = |option: &String, value, mut options: BTreeMap<String, u64>| {
            options.insert(option.clone(), value);
            let system = SystemConfig { name: system.name.to_owned(), options, bug: None };
            runner.refusal(&Plan { system, ..plan.clone() })
        };
        let max_options =
            || self.options.iter().map(|(name, allowed)| (name.clone(), allowed.nearest(u64::MAX))).collect();
        let mut errors = Vec::new();
        for (option, allowed) in &self.options {
            // Options may depend on each other, so try a value both with and without the others.
            let rejected =
                |value| refusal(option, value, max_options()).and(refusal(option, value, BTreeMap::new()));
            if let Some(reason) = allowed.samples().into_iter().find_map(rejected) {
                let help = suggestion(option, program::declared_options().iter().map(String::as_str));
                errors.push(self.error(&format!("options.{option}"), &reason.0, help));
            }
        }
        errors
    }
}
