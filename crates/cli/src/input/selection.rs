//! Chooses the system under test.

use crate::args::Changes;
use crate::error::Error;
use whitewater_scenario::predicate::nearest;
use whitewater_systems::Listed;
use whitewater_systems::bugs::SYSTEM;

/// Systems that are only included in builds with the feature of the same name.
pub(super) const OPTIONAL: [&str; 2] = ["raft-rs", "raftbare"];

/// The system that the command line names, or else the project file, or else the default of this executable.
///
/// # Errors
///
/// Returns an error if there is no such system.
pub(crate) fn selected<'a>(changes: &Changes, systems: &'a [Listed]) -> Result<&'a Listed, Error> {
    let project = changes.project.as_deref().filter(|_| changes.system.is_none());
    let named = changes.system.as_deref().or_else(|| project?.system_name());
    let name = named.unwrap_or(SYSTEM);
    let found = systems.iter().find(|system| system.name == name);
    found.or(systems.first().filter(|_| named.is_none())).ok_or_else(|| {
        let message = no_such_system(name, systems);
        let help = match nearest(name, systems.iter().map(|system| system.name)) {
            Some(near) => format!("did you mean `{near}`?"),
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
pub(crate) fn no_such_system(name: &str, systems: &[Listed]) -> String {
    let names: Vec<&str> = systems.iter().map(|system| system.name).collect();
    let built_in = match OPTIONAL.contains(&name) {
        true => format!("; to add it, build with `--features {name}`"),
        false => String::new(),
    };
    format!("unknown system `{name}`; available: {}{built_in}", names.join(", "))
}
