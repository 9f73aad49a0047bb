//! Finds systems by name, and checks that they support what scenarios require.

use crate::error::CliError;
use crate::files::error::FileError;
use crate::input::load::LoadedScenario;
use crate::input::selection::OPTIONAL_SYSTEMS;
use whitewater_campaign::batch::{Batch, Overrides, RunnerFactory};
use whitewater_campaign::support;
use whitewater_report::subject::shell_quote;
use whitewater_scenario::per_node::split_node_prefix;
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::predicate::closest_match;
use whitewater_scenario::scenario::Diagnostic;
use whitewater_scenario::scenario::system_config::ConfigPart;
use whitewater_sim::replica::Unsupported;
use whitewater_systems::bugs::{SYSTEM, find, planted_in};
use whitewater_systems::{SYSTEMS, SystemEntry, program};

pub(crate) use crate::input::selection::{select_system, unknown_system_message};

/// Systems that the `whitewater` executable always includes. A user's own executable may lack
/// them.
const CORE_SYSTEMS: [&str; 2] = ["whitewater", "noraft"];

/// Looks up a system by name, and returns the factory that creates its simulation runners.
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
        Some(bug) if system.name == SYSTEM => format!("{reason}; {}", unknown_bug_help(bug, program)),
        Some(_) => format!("{reason}; see `{program} list bugs`"),
        None => reason,
    }
}

/// Returns the help text for an unknown planted-bug name: the closest match, if any, and the
/// command that lists all bugs.
pub(crate) fn unknown_bug_help(given_name: &str, program: &str) -> String {
    let names = || planted_in(SYSTEMS).iter().map(|bug| bug.name);
    let find_by_substring = || names().find(|name| given_name.len() > 3 && name.contains(given_name));
    match closest_match(given_name, names())
        .or_else(find_by_substring)
        .filter(|suggestion| *suggestion != given_name)
    {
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

/// Checks that each scenario's system under test supports everything that the scenario requires.
///
/// # Errors
///
/// Returns one diagnostic for each unsupported requirement.
pub(crate) fn require_system_support(
    scenarios: &[LoadedScenario],
    overrides: &Overrides,
    program: &str,
    systems: &[SystemEntry],
) -> Result<(), CliError> {
    let errors: Vec<FileError> =
        scenarios.iter().flat_map(|scenario| support_errors(scenario, overrides, program, systems)).collect();
    if errors.is_empty() { Ok(()) } else { Err(CliError::diagnostics(errors)) }
}

/// Returns an error for each requirement of the scenario that its system does not support. A known
/// system that is not compiled into this executable cannot be checked, and gives no errors.
pub(crate) fn support_errors(
    loaded_scenario: &LoadedScenario,
    overrides: &Overrides,
    program: &str,
    systems: &[SystemEntry],
) -> Vec<FileError> {
    if overrides.system.is_some() || loaded_scenario.skip_reason.is_some() {
        return Vec::new();
    }
    let scenario = &loaded_scenario.scenario;
    let system = &scenario.system_configs()[0];
    let exists_in_other_build = CORE_SYSTEMS.iter().chain(&OPTIONAL_SYSTEMS).any(|name| *name == system.name);
    let mut errors = match find_system(&system.name, systems) {
        Some(runner) => support::unsupported_parts(scenario, runner),
        None if exists_in_other_build => Vec::new(),
        None if system.name == program::NAME => {
            let recorded_command = scenario.recorded_failure().and_then(|failure| failure.system.clone());
            let program_command = recorded_command.filter(|name| name != program::NAME);
            let program_command = program_command.unwrap_or_else(|| "COMMAND".to_owned());
            let reason = match scenario.recorded_failure() {
                Some(_) => "recorded with an external program",
                None => "this scenario needs an external program",
            };
            vec![(
                ConfigPart::System,
                format!("{reason}; pass `--program {}`", shell_quote(&program_command)),
            )]
        }
        None => vec![(ConfigPart::System, unknown_system_message(&system.name, systems))],
    };
    errors.retain(|(config_part, _)| *config_part != ConfigPart::Bug || overrides.bug.is_none());
    let to_diagnostic = |(config_part, reason): (ConfigPart, String)| {
        scenario.diagnostic_at(&config_part, &reason, suggest_fix(&config_part, system, program, systems))
    };
    let mut errors: Vec<Diagnostic> = errors.into_iter().map(to_diagnostic).collect();
    errors.sort_by_key(|error| (error.line, error.column));
    errors.iter().map(|error| FileError::from_diagnostic(&loaded_scenario.file, error)).collect()
}

/// Suggests a fix for the part of a scenario that the system rejected.
fn suggest_fix(
    config_part: &ConfigPart,
    requested_config: &SystemConfig,
    program: &str,
    systems: &[SystemEntry],
) -> Option<String> {
    let suggestion = match config_part {
        ConfigPart::System => closest_match(&requested_config.name, systems.iter().map(|system| system.name))
            .filter(|suggestion| *suggestion != requested_config.name),
        ConfigPart::Option(_) => None,
        ConfigPart::Bug => closest_match(
            unknown_bug(requested_config.bugs())?,
            planted_in(systems).iter().map(|bug| bug.name),
        ),
    };
    let list_hint = (*config_part == ConfigPart::Bug).then(|| format!("see `{program} list bugs`"));
    match (suggestion, list_hint) {
        (Some(suggestion), Some(list_hint)) => Some(format!("did you mean `{suggestion}`? {list_hint}")),
        (Some(suggestion), None) => Some(format!("did you mean `{suggestion}`?")),
        (None, list_hint) => list_hint,
    }
}
