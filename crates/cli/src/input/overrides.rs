//! Everything that a command applies to the scenarios that it loads: the project file, `--set` and waivers.

use crate::args::OverrideArgs;
use crate::error::CliError;
use crate::files::names::resolve_name_in;
use crate::input::baseline::BaselineSlot;
use crate::input::clock::{clock_settings, outdated_kit_reason};
use crate::input::project::{ProjectAdaptation, required_features};
use crate::input::selection::select_system;
use crate::project::Project;
use crate::suite;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use whitewater_report::Pace;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_scenario::scenario::setting::{Setting, takes_text};
use whitewater_scenario::scenario::{Diagnostic, Scenario, Severity, top_level_fields};
use whitewater_scenario::with_source;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::SYSTEM;

/// The overrides to apply to scenarios as they are loaded.
#[derive(Debug)]
pub(crate) struct ScenarioOverrides {
    args: OverrideArgs,
    /// The parsed `--set` options.
    settings: Vec<Setting>,
    /// The override that makes a scenario use this executable's first system. `None` if the executable
    /// includes the built-in Raft, which is then the default.
    default_system_setting: Option<Setting>,
    /// In an executable without the built-in Raft, this stands in for a missing project file.
    empty_project: Option<Project>,
    /// The system under test.
    selected_system: SystemEntry,
}

impl ScenarioOverrides {
    /// Parses the override options. `systems` lists the systems that this executable can test.
    ///
    /// # Errors
    ///
    /// Returns an error if the system is unknown, or if any `--set` option is invalid.
    pub(crate) fn from_args(args: &OverrideArgs, systems: &[SystemEntry]) -> Result<Self, CliError> {
        let (selected_system, settings) = (*select_system(args, systems)?, &args.settings);
        let (valid_settings, invalid_settings): (Vec<_>, Vec<_>) = settings
            .iter()
            .map(|argument| {
                Setting::parse_flag(
                    if args.varied.contains(argument) { "--vary" } else { "--set" },
                    &normalize_boolean(argument),
                )
            })
            .partition(Result::is_ok);
        if !invalid_settings.is_empty() {
            return Err(CliError::diagnostics(invalid_settings.into_iter().filter_map(Result::err)));
        }
        let default_system_setting =
            custom_default_system(systems).map(|name| format!("system={{\"{name}\": {{}}}}"));
        let default_system_setting = default_system_setting.and_then(|setting| Setting::parse(&setting).ok());
        Ok(Self {
            settings: valid_settings.into_iter().flatten().collect(),
            empty_project: default_system_setting.is_some().then(Project::empty),
            default_system_setting,
            selected_system,
            args: args.clone(),
        })
    }

    /// If `path` is the name of one of the project's scenarios, returns that scenario's path.
    /// Otherwise returns `path` unchanged.
    pub(super) fn resolve_scenario_path(&self, path: &Path) -> PathBuf {
        let project_path =
            self.args.project.as_ref().and_then(|project| resolve_name_in(path, &project.scenario_paths));
        project_path.unwrap_or_else(|| path.to_owned())
    }

    /// Returns the text of a suite scenario such as `suite/small`, adapted to the system under test,
    /// or the reason why that system cannot run the scenario. `None` if `name` is not in the suite.
    pub(super) fn suite_scenario_text(&self, name: &str) -> Option<Result<String, String>> {
        let mut text = suite::adapted_text(name, &self.selected_system, uses_default_config(&self.args))?;
        let support = self.args.project.as_ref().map(|project| project.upgrade_support).unwrap_or_default();
        if !suite::find_scenario(name)?.fits(support) {
            return Some(Err(
                "the project file rules it out, with `rolling_upgrades` or `rollbacks`".to_owned()
            ));
        }
        if suite::is_baseline_scenario(name) {
            text = text
                .and_then(|text| Ok(suite::baseline::at_pace(&text, self.pace()?, &self.selected_system)));
        }
        let has_preset = self.args.settings.iter().any(|setting| setting.starts_with("preset="));
        Some(text.map(|text| if has_preset { suite::adapt_to_preset(&text) } else { text }))
    }

    /// Every command takes the pace from the project's baseline, so that it repeats the runs of `test`.
    fn pace(&self) -> Result<Pace, String> {
        const UNRECORDED: Pace = Pace { time_scale: 1, clock_scale: None };
        let Some(project) = self.args.project.as_ref().filter(|_| self.args.pace.is_none()) else {
            return Ok(self.args.pace.unwrap_or(UNRECORDED));
        };
        let slot = BaselineSlot::new(project, self.selected_system.name);
        let baseline = slot.read().map_err(|_| {
            format!("this scenario needs {}, which is unreadable; `test` says why", slot.file.display())
        })?;
        Ok(baseline.map_or(UNRECORDED, |baseline| baseline.pace()))
    }

    /// Parses a scenario with all overrides applied. Also returns the reason to skip the scenario, if
    /// the project's system cannot run it.
    pub(super) fn parse(
        &self,
        file: &str,
        text: &str,
        is_built_in: bool,
    ) -> Result<(Scenario, Option<String>), Vec<Diagnostic>> {
        let adaptation = self.project_changes(file, text, is_built_in)?;
        let mut settings = match &adaptation {
            None => self.settings_without_project(text, is_built_in && !suite::has_scenario(file)),
            Some(adaptation) => {
                let project_settings =
                    adaptation.settings().into_iter().map(|setting| Setting::parse(&setting));
                let all_settings = project_settings.chain(self.settings.iter().cloned().map(Ok));
                all_settings.collect::<Result<_, _>>().map_err(|error| vec![*error])?
            }
        };
        let mut scenario = Scenario::parse_with(file, text, &settings)?;
        if let Some(switch) = self.system_switch(&scenario) {
            settings.insert(0, switch);
            scenario = Scenario::parse_with(file, text, &settings)?;
        }
        let system =
            self.args.system.clone().unwrap_or_else(|| scenario.system_configs().swap_remove(0).name);
        let mut kit_reason = None;
        if system == EXTERNAL_SYSTEM {
            kit_reason = outdated_kit_reason(&scenario, is_built_in);
            let clock_settings = clock_settings(&scenario, is_built_in);
            if !clock_settings.is_empty() {
                scenario = Scenario::parse_with(file, text, &[settings, clock_settings].concat())?;
            }
        }
        let adaptation =
            adaptation.filter(|_| scenario.system_configs()[0].name == self.selected_system.name);
        let mut exemptions = self.args.exemptions.clone();
        if adaptation.is_none() && self.args.system.is_none() {
            exemptions.project = None;
        }
        let skip_reason = adaptation.and_then(|adaptation| adaptation.skip_reason(&scenario)).or(kit_reason);
        let program = self.args.project.as_ref().and_then(|project| project.program.clone());
        let scenario = with_source(scenario, (!is_built_in).then_some(text), &self.args.settings);
        Ok((exemptions.apply_to_scenario(scenario).with_project_program(program), skip_reason))
    }

    /// Warns if `scenario` will run without options that its `text` gives to another system than the one under test.
    pub(super) fn warn_of_dropped_options(
        &self,
        file: &str,
        text: &str,
        scenario: &Scenario,
    ) -> Option<Diagnostic> {
        let name = self.args.system.as_ref().filter(|_| scenario.recorded_failure().is_none())?;
        let field = top_level_fields(text).ok()?.into_iter().find(|field| field.name == "system")?;
        let declared = Scenario::parse(file, text).ok()?.system_configs();
        let enabled =
            declared.into_iter().filter(|config| config.name != *name).flat_map(|config| config.options);
        let mut dropped =
            BTreeSet::from_iter(enabled.filter(|(_, value)| *value > 0).map(|(option, _)| option));
        for config in scenario.system_configs() {
            let kept = if config.name == *name { config.options } else { config.for_system(name).options };
            dropped.retain(|option| !kept.contains_key(option));
        }
        let dropped = Vec::from_iter(dropped.iter().map(|option| format!("`{option}`")));
        let message = format!("the system under test runs without {}", dropped.join(", "));
        let help = "the file names another system; if this one has such an option, use `--set OPTION=VALUE`";
        let warning = Diagnostic::at(file, text, field.value, &message, Some(help.to_owned()));
        (!dropped.is_empty()).then_some(Diagnostic { severity: Severity::Warning, ..warning })
    }

    /// Returns the override that puts the system of `--system` into the scenario, if options with short names are
    /// meant for it. Otherwise they would go to the scenario's own system, and be dropped with it.
    fn system_switch(&self, scenario: &Scenario) -> Option<Setting> {
        let name = self.args.system.as_ref().filter(|_| scenario.has_short_options())?;
        let config = Some(scenario.system_configs().swap_remove(0)).filter(|config| config.name != *name)?;
        let mut options = json!({});
        for (option, value) in config.for_system(name).options {
            // A node's own options are nested under its name.
            *option.split('.').fold(&mut options, |object, field| &mut object[field]) = value.into();
        }
        if let Some(bug) = config.bug {
            options["bug"] = bug.into();
        }
        Setting::parse(&format!("system={}", json!({ name: options }))).ok()
    }

    /// Returns the changes that the project file makes to a scenario. Returns `None` for a saved failing
    /// run, and for a scenario that needs a different system: one that plants a bug in that system, or
    /// a user's file that names that system.
    fn project_changes(
        &self,
        file: &str,
        text: &str,
        is_built_in: bool,
    ) -> Result<Option<ProjectAdaptation<'_>>, Vec<Diagnostic>> {
        // Without its features, a built-in scenario would pass or fail for no reason. A project keeps them, or skips it.
        let needs_features = || {
            is_built_in
                && !suite::has_scenario(file)
                && Scenario::parse(file, text)
                    .is_ok_and(|scenario| !required_features(&scenario, self.selected_system.name).is_empty())
        };
        let project =
            self.args.project.as_deref().or_else(|| self.empty_project.as_ref().filter(|_| needs_features()));
        let Some(project) = project else { return Ok(None) };
        // Leave out `--set system...` options. They refer to the project's system, which the scenario
        // text may not name yet.
        let non_system_settings = self
            .args
            .settings
            .iter()
            .zip(&self.settings)
            .filter(|(argument, _)| !argument.starts_with("system"));
        let non_system_settings: Vec<Setting> =
            non_system_settings.map(|(_, setting)| setting.clone()).collect();
        let original_scenario = Scenario::parse_with(file, text, &non_system_settings)?;
        let declared_system = &original_scenario.system_configs()[0];
        let can_switch_system = declared_system.bug.is_none()
            && (is_built_in || declared_system.name == SYSTEM || self.args.system.is_some());
        let should_adapt = original_scenario.recorded_failure().is_none()
            && (declared_system.name == self.selected_system.name || can_switch_system);
        Ok(should_adapt.then_some(ProjectAdaptation {
            project,
            system: &self.selected_system,
            original_scenario,
            is_built_in,
        }))
    }

    /// Returns the settings for a scenario that no project file adapts. An executable without the
    /// built-in Raft substitutes its own system in scenarios that name no system, and in built-in
    /// scenarios that plant no bug.
    fn settings_without_project(&self, text: &str, is_built_in: bool) -> Vec<Setting> {
        let uses_default_system = || {
            let fields = top_level_fields(text).unwrap_or_default();
            let system = fields.iter().find(|field| field.name == "system");
            system.is_none_or(|system| is_built_in && !text[system.value.clone()].contains("\"bug\""))
        };
        let system = self.default_system_setting.iter().filter(|_| uses_default_system());
        system.chain(&self.settings).cloned().collect()
    }
}

/// Returns true if the system options and network settings are the defaults, under which the
/// suite's performance bounds were measured. With other values, a correct system may be slower.
pub(crate) fn uses_default_config(args: &OverrideArgs) -> bool {
    // `min_runs` and `expect` affect only how runs are checked, not how they execute.
    let affects_only_checks =
        |setting: &String| ["min_runs", "expect"].iter().any(|field| setting.starts_with(field));
    args.project
        .as_ref()
        .is_none_or(|project| project.allowed_options.is_empty() && !project.assumes_ordered_links)
        && args.settings.iter().all(affects_only_checks)
}

/// Replaces the value `on` or `off` by `true` or `false`, except in fields that hold free text.
fn normalize_boolean(setting: &str) -> String {
    match setting.split_once('=') {
        Some((path, value @ ("on" | "off"))) if !takes_text(path) => {
            format!("{path}={}", value == "on")
        }
        Some(_) | None => setting.to_owned(),
    }
}

/// Returns the name of this executable's first system, which is its default. Returns `None` if the
/// executable includes the built-in Raft.
pub(crate) fn custom_default_system(systems: &[SystemEntry]) -> Option<&'static str> {
    let has_built_in = systems.iter().any(|system| system.name == SYSTEM);
    systems.first().filter(|_| !has_built_in).map(|system| system.name)
}
