//! Starts the state machine and the log store that the options or the project file name, and recognizes their files.

use crate::args::GlobalArgs;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::read_generated_file;
use crate::output::eprint;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_components::{
    ClusterDisk, ComponentCapsule, ComponentError, ComponentKind, ComponentScenario, StartSettings, Target,
    capsule_kind,
};

/// Greets the programs of those of `kinds` that are named. `tests_cluster` says whether the command tests a Raft too.
///
/// # Errors
///
/// Returns an error if a program does not start or does not follow its protocol.
pub(crate) fn start_components<'a>(
    kinds: &[ComponentKind],
    tests_cluster: bool,
    global_args: &'a GlobalArgs,
    stop_flag: &'a AtomicBool,
) -> Result<Vec<Box<dyn Target + 'a>>, CliError> {
    let project = global_args.project.as_ref();
    let cluster_disk = tests_cluster.then(|| ClusterDisk {
        partial_writes: project.is_some_and(|project| !project.assumes_atomic_writes),
        reordered_writes: project.is_none_or(|project| !project.assumes_ordered_writes),
    });
    let start = |kind: ComponentKind| {
        let (commands, timeouts) =
            (global_args.component_commands(kind), global_args.timeouts.for_programs());
        Ok((kind.start)(&StartSettings { commands, timeouts, cluster_disk, stop_flag })?)
    };
    global_args.named_components().into_iter().filter(|kind| kinds.contains(kind)).map(start).collect()
}

/// The error for a capsule or scenario whose component is not named.
pub(crate) fn missing_component_error(input: &Path, kind: ComponentKind) -> CliError {
    CliError::usage(format!("{} tests a {}, but none is given", input.display(), kind.noun))
        .with_help(format!("set `{0}` in whitewater.toml, or pass --{0}", kind.key))
}

/// Returns the text of a file if it is a component's capsule.
pub(crate) fn read_if_capsule(path: &Path) -> Option<String> {
    path.is_file().then(|| read_generated_file(path).ok())?.filter(|text| capsule_kind(text).is_some())
}

/// Returns the scenario with this name, unless a file has it too.
pub(crate) fn scenario_named(path: &Path) -> Option<ComponentScenario> {
    ComponentScenario::all().find(|scenario| path == Path::new(scenario.name()) && !path.exists())
}

/// Writes the files that a capsule contains, and returns their folder. The failure is reported even without them.
pub(crate) fn unpack_or_warn(
    target: &dyn Target,
    capsule: &ComponentCapsule,
    report_dir: &Path,
) -> Option<String> {
    target.unpack(capsule, report_dir).map_err(|error| eprint(format_args!("warning: {error}"))).ok()?
}

impl From<ComponentError> for CliError {
    fn from(ComponentError { message, help, is_usage }: ComponentError) -> Self {
        let error = Self::new(if is_usage { Exit::Usage } else { Exit::Unmet }, message);
        help.into_iter().fold(error, Self::with_help)
    }
}
