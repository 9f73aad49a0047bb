//! Chooses the system under test.

use crate::args::OverrideArgs;
use crate::error::CliError;
use whitewater_scenario::predicate::closest_match;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::SYSTEM;

/// Systems that are compiled in only if the Cargo feature of the same name is enabled.
pub(super) const OPTIONAL_SYSTEMS: [&str; 2] = ["raft-rs", "raftbare"];

/// Returns the system under test: the one named on the command line, else the one in the project
/// file, else this executable's default.
///
/// # Errors
///
/// Returns an error if there is no such system.
pub(crate) fn select_system<'a>(
    args: &OverrideArgs,
    systems: &'a [SystemEntry],
) -> Result<&'a SystemEntry, CliError> {
    let project = args.project.as_deref().filter(|_| args.system.is_none());
    let requested_name = args.system.as_deref().or_else(|| project?.system_name());
    let name = requested_name.unwrap_or(SYSTEM);
    let named_system = systems.iter().find(|system| system.name == name);
    named_system.or(systems.first().filter(|_| requested_name.is_none())).ok_or_else(|| {
        let message = unknown_system_message(name, systems);
        let help = match closest_match(name, systems.iter().map(|system| system.name)) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => "a Rust adapter has its own executable: use `cargo run --` in place of `whitewater`"
                .to_owned(),
        };
        match project {
            Some(project) => CliError::diagnostics([project.error_at_key("system", &message, Some(help))]),
            None => CliError::usage(message),
        }
    })
}

/// The message for an unknown system. It lists the available ones.
pub(crate) fn unknown_system_message(name: &str, systems: &[SystemEntry]) -> String {
    let names: Vec<&str> = systems.iter().map(|system| system.name).collect();
    let feature_hint = match OPTIONAL_SYSTEMS.contains(&name) {
        true => format!("; to add it, build with `--features {name}`"),
        false => String::new(),
    };
    format!("unknown system `{name}`; available: {}{feature_hint}", names.join(", "))
}
