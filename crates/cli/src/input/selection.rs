//! Chooses the system under test.

use crate::args::OverrideArgs;
use crate::error::Error;
use whitewater_scenario::predicate::nearest;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::SYSTEM;

/// Systems that are only included in builds with the feature of the same name.
pub(super) const OPTIONAL_SYSTEMS: [&str; 2] = ["raft-rs", "raftbare"];

/// The system that the command line names, or else the project file, or else the default of this executable.
///
/// # Errors
///
/// Returns an error if there is no such system.
pub(crate) fn select_system<'a>(
    args: &OverrideArgs,
    systems: &'a [SystemEntry],
) -> Result<&'a SystemEntry, Error> {
    let project = args.project.as_deref().filter(|_| args.system.is_none());
    let requested = args.system.as_deref().or_else(|| project?.system_name());
    let name = requested.unwrap_or(SYSTEM);
    let found = systems.iter().find(|system| system.name == name);
    found.or(systems.first().filter(|_| requested.is_none())).ok_or_else(|| {
        let message = no_such_system(name, systems);
        let help = match nearest(name, systems.iter().map(|system| system.name)) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => "a Rust adapter has its own executable: use `cargo run --` in place of `whitewater`"
                .to_owned(),
        };
        match project {
            Some(project) => Error::diagnostics([project.error("system", &message, Some(help))]),
            None => Error::usage(message),
        }
    })
}

/// The message for an unknown system. It lists the available ones.
pub(crate) fn no_such_system(name: &str, systems: &[SystemEntry]) -> String {
    let names: Vec<&str> = systems.iter().map(|system| system.name).collect();
    let feature_hint = match OPTIONAL_SYSTEMS.contains(&name) {
        true => format!("; to add it, build with `--features {name}`"),
        false => String::new(),
    };
    format!("unknown system `{name}`; available: {}{feature_hint}", names.join(", "))
}
