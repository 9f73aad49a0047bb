//! Finds systems by name, and checks that they support what scenarios require.

use crate::error::Error;
use crate::files::error::FileError;
use crate::input::load::LoadedScenario;
use crate::input::selection::OPTIONAL_SYSTEMS;
use whitewater_campaign::batch::{Batch, Overrides, RunnerFactory};
use whitewater_campaign::support;
use whitewater_report::subject::quoted;
use whitewater_scenario::per_node::split_node_prefix;
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::Diagnostic;
use whitewater_scenario::scenario::system_config::ConfigPart;
use whitewater_sim::replica::Unsupported;
use whitewater_systems::bugs::{SYSTEM, find, planted_in};
use whitewater_systems::{SYSTEMS, SystemEntry, program};

pub(crate) use crate::input::selection::{no_such_system, select_system};

/// Systems that the command `whitewater` always has. Commands for other systems may not have them.
const CORE_SYSTEMS: [&str; 2] = ["whitewater", "noraft"];

/// The runner of the system with this name.
pub(crate) fn find_system(name: &str, systems: &[SystemEntry]) -> Option<RunnerFactory> {
    systems.iter().find(|system| system.name == name).map(|system| system.runner)
}

/// Formats the reason why a system rejects a scenario. For an unknown bug, adds the command that lists bugs.
pub(crate) fn unsupported_message(
    Unsupported(reason): Unsupported,
    batch: &Batch<'_>,
    program: &str,
) -> String {
    let system = batch.plan(batch.seeds.first()).system;
    match strip_node_prefixes(system.bugs()).find(|bug| reason.contains(&format!("`{bug}`"))) {
        Some(bug) if system.name == SYSTEM => format!("{reason}; {}", bug_help(bug, program)),
        Some(_) => format!("{reason}; see `{program} list bugs`"),
        None => reason,
    }
}

/// The planted bug that was probably meant, and the command that lists them all.
pub(crate) fn bug_help(name_given: &str, program: &str) -> String {
    let names = || planted_in(SYSTEMS).iter().map(|bug| bug.name);
    let by_substring = || names().find(|name| name_given.len() > 3 && name.contains(name_given));
    match nearest(name_given, names()).or_else(by_substring).filter(|suggestion| *suggestion != name_given) {
        Some(suggestion) => format!("did you mean `{suggestion}`? see `{program} list bugs`"),
        None => format!("see `{program} list bugs`"),
    }
}

/// Strips the node prefix from bug names such as `n3.NAME`.
fn strip_node_prefixes<'a>(bugs: impl Iterator<Item = &'a str>) -> impl Iterator<Item = &'a str> {
    bugs.map(|bug| split_node_prefix(bug).map_or(bug, |(_, name)| name))
}

/// Returns the first unknown bug name, without its node prefix.
pub(crate) fn unknown_bug<'a>(bugs: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    strip_node_prefixes(bugs).find(|bug| find(bug).is_none())
}

/// Checks that the systems of these scenarios support them.
///
/// # Errors
///
/// Returns all errors, if there are any.
pub(crate) fn require_support(
    loaded: &[LoadedScenario],
    overrides: &Overrides,
    program: &str,
    systems: &[SystemEntry],
) -> Result<(), Error> {
    let errors: Vec<FileError> =
        loaded.iter().flat_map(|scenario| support_errors(scenario, overrides, program, systems)).collect();
    if errors.is_empty() { Ok(()) } else { Err(Error::diagnostics(errors)) }
}

/// Reports what a scenario requires that its system does not support. A system that only other builds
/// include cannot be checked.
pub(crate) fn support_errors(
    loaded: &LoadedScenario,
    overrides: &Overrides,
    program: &str,
    systems: &[SystemEntry],
) -> Vec<FileError> {
    if overrides.system.is_some() || loaded.skip_reason.is_some() {
        return Vec::new();
    }
    let scenario = &loaded.scenario;
    let system = &scenario.system_configs()[0];
    let in_other_build = CORE_SYSTEMS.iter().chain(&OPTIONAL_SYSTEMS).any(|name| *name == system.name);
    let mut errors = match find_system(&system.name, systems) {
        Some(runner) => support::unsupported_parts(scenario, runner),
        None if in_other_build => Vec::new(),
        None if system.name == program::NAME => {
            let recorded = scenario.recorded_failure().and_then(|recorded| recorded.system.clone());
            let command = recorded.filter(|name| name != program::NAME);
            let command = command.unwrap_or_else(|| "COMMAND".to_owned());
            let reason = match scenario.recorded_failure() {
                Some(_) => "recorded with an external program",
                None => "this scenario needs an external program",
            };
            vec![(ConfigPart::System, format!("{reason}; pass `--program {}`", quoted(&command)))]
        }
        None => vec![(ConfigPart::System, no_such_system(&system.name, systems))],
    };
    errors.retain(|(part, _)| *part != ConfigPart::Bug || overrides.bug.is_none());
    let to_diagnostic = |(part, reason): (ConfigPart, String)| {
        scenario.diagnostic_at(&part, &reason, suggest_fix(&part, system, program, systems))
    };
    let mut errors: Vec<Diagnostic> = errors.into_iter().map(to_diagnostic).collect();
    errors.sort_by_key(|error| (error.line, error.column));
    errors.iter().map(|error| FileError::from_diagnostic(&loaded.file, error)).collect()
}

/// Suggests a fix for the part of a scenario that the system rejected.
fn suggest_fix(
    part: &ConfigPart,
    requested: &SystemConfig,
    program: &str,
    systems: &[SystemEntry],
) -> Option<String> {
    let suggestion = match part {
        ConfigPart::System => nearest(&requested.name, systems.iter().map(|system| system.name))
            .filter(|suggestion| *suggestion != requested.name),
        ConfigPart::Option(_) => None,
        ConfigPart::Bug => {
            nearest(unknown_bug(requested.bugs())?, planted_in(systems).iter().map(|bug| bug.name))
        }
    };
    let list_hint = (*part == ConfigPart::Bug).then(|| format!("see `{program} list bugs`"));
    match (suggestion, list_hint) {
        (Some(suggestion), Some(list_hint)) => Some(format!("did you mean `{suggestion}`? {list_hint}")),
        (Some(suggestion), None) => Some(format!("did you mean `{suggestion}`?")),
        (None, list_hint) => list_hint,
    }
}
