//! Everything that a command applies to the scenarios that it loads: the project file, `--set` and waivers.

use crate::args::Changes;
use crate::error::Error;
use crate::files::names::named_below;
use crate::input::project::Adaptation;
use crate::input::selection::selected;
use crate::suite;
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::set::Setting;
use whitewater_scenario::scenario::{Diagnostic, Scenario, fields};
use whitewater_systems::Listed;
use whitewater_systems::bugs::SYSTEM;

/// Values to set in scenarios.
#[derive(Debug)]
pub(crate) struct Values {
    changes: Changes,
    /// The parsed form of `changes.settings`.
    settings: Vec<Setting>,
    /// The system to use, if the command does not have the default one.
    system: Option<Setting>,
    /// The system under test.
    selected: Listed,
}

impl Values {
    /// Parses the options of a command with these systems.
    ///
    /// # Errors
    ///
    /// Returns all errors, if there are any.
    pub(crate) fn for_changes(changes: &Changes, systems: &[Listed]) -> Result<Self, Error> {
        let (selected, settings) = (*selected(changes, systems)?, &changes.settings);
        let (good, wrong): (Vec<_>, Vec<_>) =
            settings.iter().map(|argument| Setting::parse(&with_boolean(argument))).partition(Result::is_ok);
        if !wrong.is_empty() {
            return Err(Error::diagnostics(wrong.into_iter().filter_map(Result::err)));
        }
        let system = own_system(systems).map(|name| format!("system={{\"{name}\": {{}}}}"));
        let system = system.and_then(|setting| Setting::parse(&setting).ok());
        Ok(Self {
            settings: good.into_iter().flatten().collect(),
            system,
            selected,
            changes: changes.clone(),
        })
    }

    /// The path of the project's scenario with this name, or else `path` itself.
    pub(super) fn locate(&self, path: &Path) -> PathBuf {
        let own = self.changes.project.as_ref().and_then(|project| named_below(path, &project.scenarios));
        own.unwrap_or_else(|| path.to_owned())
    }

    /// The text of a scenario such as `suite/small` for the system under test, or why it cannot run.
    pub(super) fn suite_text(&self, name: &str) -> Option<Result<String, String>> {
        suite::fitted(name, &self.selected, has_default_conditions(&self.changes))
    }

    /// Parses a scenario with all values. Also returns why the project's system cannot run it, if so.
    pub(super) fn parse(
        &self,
        file: &str,
        text: &str,
        is_built_in: bool,
    ) -> Result<(Scenario, Option<String>), Vec<Diagnostic>> {
        let adaptation = self.adaptation(file, text, is_built_in)?;
        let settings = match &adaptation {
            None => self.of_scenario(text, is_built_in && !suite::contains(file)),
            Some(adaptation) => {
                let own = adaptation.settings().into_iter().map(|setting| Setting::parse(&setting));
                let all = own.chain(self.settings.iter().cloned().map(Ok));
                all.collect::<Result<_, _>>().map_err(|error| vec![*error])?
            }
        };
        let scenario = Scenario::parse_with(file, text, &settings)?;
        let adaptation = adaptation.filter(|_| scenario.choices()[0].name == self.selected.name);
        let mut exemptions = self.changes.exemptions.clone();
        if adaptation.is_none() && self.changes.system.is_none() {
            exemptions.project = None;
        }
        let refusal = adaptation.and_then(|adaptation| adaptation.refusal(&scenario));
        let program = self.changes.project.as_ref().and_then(|project| project.program.clone());
        Ok((exemptions.apply(scenario).with_project_program(program), refusal))
    }

    /// How the project applies to a scenario. It does not apply to a capsule, nor to a scenario that is about
    /// another system: one that plants a bug in it, or a user's file that selects it.
    fn adaptation(
        &self,
        file: &str,
        text: &str,
        is_built_in: bool,
    ) -> Result<Option<Adaptation<'_>>, Vec<Diagnostic>> {
        let Some(project) = &self.changes.project else { return Ok(None) };
        // A setting for the system refers to the project's, which the text may not name yet.
        let others = self
            .changes
            .settings
            .iter()
            .zip(&self.settings)
            .filter(|(typed, _)| !typed.starts_with("system"));
        let others: Vec<Setting> = others.map(|(_, setting)| setting.clone()).collect();
        let original = Scenario::parse_with(file, text, &others)?;
        let own = &original.choices()[0];
        let is_movable =
            own.bug.is_none() && (is_built_in || own.name == SYSTEM || self.changes.system.is_some());
        let applies = original.found().is_none() && (own.name == self.selected.name || is_movable);
        Ok(applies.then_some(Adaptation { project, system: &self.selected, original, is_built_in }))
    }

    /// The settings for the scenario in this text. If the command does not have the default system, its own system is
    /// used for scenarios that name none. It is also used for built-in scenarios, except those that show a planted bug.
    fn of_scenario(&self, text: &str, is_built_in: bool) -> Vec<Setting> {
        let fits = || {
            let fields = fields(text).unwrap_or_default();
            let system = fields.iter().find(|field| field.name == "system");
            system.is_none_or(|system| is_built_in && !text[system.value.clone()].contains("\"bug\""))
        };
        let system = self.system.iter().filter(|_| fits());
        system.chain(&self.settings).cloned().collect()
    }
}

/// Returns true if the suite runs with the options and the network for which its performance bounds were
/// measured. Other values can be slower and still correct.
pub(crate) fn has_default_conditions(changes: &Changes) -> bool {
    // These settings change how runs are judged, not what happens in them.
    let is_neutral = |setting: &String| ["min_runs", "expect"].iter().any(|field| setting.starts_with(field));
    changes.project.as_ref().is_none_or(|project| project.options.is_empty() && !project.ordered_links)
        && changes.settings.iter().all(is_neutral)
}

/// Replaces the value `on` or `off` by `true` or `false`, except in fields that hold free text.
fn with_boolean(setting: &str) -> String {
    let is_text = |path: &str| matches!(path.rsplit('.').next(), Some("name" | "about" | "note"));
    match setting.split_once('=') {
        Some((path, value @ ("on" | "off"))) if !is_text(path) => format!("{path}={}", value == "on"),
        Some(_) | None => setting.to_owned(),
    }
}

/// The first system of a command that does not have the default one.
pub(crate) fn own_system(systems: &[Listed]) -> Option<&'static str> {
    let has_usual = systems.iter().any(|system| system.name == SYSTEM);
    systems.first().filter(|_| !has_usual).map(|system| system.name)
}
