//! Everything that a command applies to the scenarios that it loads: the project file, `--set` and waivers.

use crate::args::OverrideArgs;
use crate::error::Error;
use crate::files::names::resolve_name_in;
use crate::input::project::Adaptation;
use crate::input::selection::select_system;
use crate::suite;
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::setting::Setting;
use whitewater_scenario::scenario::{Diagnostic, Scenario, fields};
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::SYSTEM;

/// The overrides to apply to scenarios as they are loaded.
#[derive(Debug)]
pub(crate) struct ScenarioOverrides {
    args: OverrideArgs,
    /// The parsed form of `changes.settings`.
    settings: Vec<Setting>,
    /// The system to use, if the command does not have the default one.
    system: Option<Setting>,
    /// The system under test.
    selected: SystemEntry,
}

impl ScenarioOverrides {
    /// Parses the options of a command with these systems.
    ///
    /// # Errors
    ///
    /// Returns all errors, if there are any.
    pub(crate) fn from_args(args: &OverrideArgs, systems: &[SystemEntry]) -> Result<Self, Error> {
        let (selected, settings) = (*select_system(args, systems)?, &args.settings);
        let (valid, invalid): (Vec<_>, Vec<_>) = settings
            .iter()
            .map(|argument| Setting::parse(&normalize_boolean(argument)))
            .partition(Result::is_ok);
        if !invalid.is_empty() {
            return Err(Error::diagnostics(invalid.into_iter().filter_map(Result::err)));
        }
        let system = custom_system(systems).map(|name| format!("system={{\"{name}\": {{}}}}"));
        let system = system.and_then(|setting| Setting::parse(&setting).ok());
        Ok(Self { settings: valid.into_iter().flatten().collect(), system, selected, args: args.clone() })
    }

    /// The path of the project's scenario with this name, or else `path` itself.
    pub(super) fn locate(&self, path: &Path) -> PathBuf {
        let project_path =
            self.args.project.as_ref().and_then(|project| resolve_name_in(path, &project.scenarios));
        project_path.unwrap_or_else(|| path.to_owned())
    }

    /// The text of a scenario such as `suite/small` for the system under test, or why it cannot run.
    pub(super) fn suite_text(&self, name: &str) -> Option<Result<String, String>> {
        suite::adapted_text(name, &self.selected, has_default_conditions(&self.args))
    }

    /// Parses a scenario with all overrides. Also returns why the project's system cannot run it, if so.
    pub(super) fn parse(
        &self,
        file: &str,
        text: &str,
        is_built_in: bool,
    ) -> Result<(Scenario, Option<String>), Vec<Diagnostic>> {
        let adaptation = self.adaptation(file, text, is_built_in)?;
        let settings = match &adaptation {
            None => self.default_settings(text, is_built_in && !suite::contains(file)),
            Some(adaptation) => {
                let project_settings =
                    adaptation.settings().into_iter().map(|setting| Setting::parse(&setting));
                let all = project_settings.chain(self.settings.iter().cloned().map(Ok));
                all.collect::<Result<_, _>>().map_err(|error| vec![*error])?
            }
        };
        let scenario = Scenario::parse_with(file, text, &settings)?;
        let adaptation = adaptation.filter(|_| scenario.system_configs()[0].name == self.selected.name);
        let mut exemptions = self.args.exemptions.clone();
        if adaptation.is_none() && self.args.system.is_none() {
            exemptions.project = None;
        }
        let skip_reason = adaptation.and_then(|adaptation| adaptation.skip_reason(&scenario));
        let program = self.args.project.as_ref().and_then(|project| project.program.clone());
        Ok((exemptions.apply(scenario).with_project_program(program), skip_reason))
    }

    /// Returns how the project adapts a scenario. It does not apply to a capsule, nor to a scenario for
    /// another system: one that plants a bug in that system, or a user's file that selects it.
    fn adaptation(
        &self,
        file: &str,
        text: &str,
        is_built_in: bool,
    ) -> Result<Option<Adaptation<'_>>, Vec<Diagnostic>> {
        let Some(project) = &self.args.project else { return Ok(None) };
        // Skip `system` settings: they refer to the project's system, which the text may not name yet.
        let others = self
            .args
            .settings
            .iter()
            .zip(&self.settings)
            .filter(|(argument, _)| !argument.starts_with("system"));
        let others: Vec<Setting> = others.map(|(_, setting)| setting.clone()).collect();
        let original = Scenario::parse_with(file, text, &others)?;
        let declared = &original.system_configs()[0];
        let can_retarget =
            declared.bug.is_none() && (is_built_in || declared.name == SYSTEM || self.args.system.is_some());
        let applies =
            original.recorded_failure().is_none() && (declared.name == self.selected.name || can_retarget);
        Ok(applies.then_some(Adaptation { project, system: &self.selected, original, is_built_in }))
    }

    /// The settings for the scenario in this text. If the command does not have the default system, its own system is
    /// used for scenarios that name none. It is also used for built-in scenarios, except those that show a planted bug.
    fn default_settings(&self, text: &str, is_built_in: bool) -> Vec<Setting> {
        let uses_default_system = || {
            let fields = fields(text).unwrap_or_default();
            let system = fields.iter().find(|field| field.name == "system");
            system.is_none_or(|system| is_built_in && !text[system.value.clone()].contains("\"bug\""))
        };
        let system = self.system.iter().filter(|_| uses_default_system());
        system.chain(&self.settings).cloned().collect()
    }
}

/// Returns true if the suite runs with the options and the network for which its performance bounds were
/// measured. Other values can be slower and still correct.
pub(crate) fn has_default_conditions(args: &OverrideArgs) -> bool {
    // These settings change how runs are judged, not what happens in them.
    let is_neutral = |setting: &String| ["min_runs", "expect"].iter().any(|field| setting.starts_with(field));
    args.project.as_ref().is_none_or(|project| project.options.is_empty() && !project.ordered_links)
        && args.settings.iter().all(is_neutral)
}

/// Replaces the value `on` or `off` by `true` or `false`, except in fields that hold free text.
fn normalize_boolean(setting: &str) -> String {
    let is_text = |path: &str| matches!(path.rsplit('.').next(), Some("name" | "about" | "note"));
    match setting.split_once('=') {
        Some((path, value @ ("on" | "off"))) if !is_text(path) => format!("{path}={}", value == "on"),
        Some(_) | None => setting.to_owned(),
    }
}

/// The first system of an executable that does not include the built-in Raft.
pub(crate) fn custom_system(systems: &[SystemEntry]) -> Option<&'static str> {
    let has_built_in = systems.iter().any(|system| system.name == SYSTEM);
    systems.first().filter(|_| !has_built_in).map(|system| system.name)
}
