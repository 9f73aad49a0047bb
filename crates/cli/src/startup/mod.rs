//! Everything that precedes a command: applying the project file, building, and starting the program.

mod build;

use crate::args::choices::Topic;
use crate::args::{Args, Command, GlobalArgs};
use crate::error::Error;
use crate::files::error::FileError;
use crate::files::find_one;
use crate::input::overrides::custom_system;
use crate::input::systems::select_system;
use crate::output::eprint;
use crate::output::invalidate::invalidate;
use crate::project::discover::{discover, find_in_subfolder};
use crate::project::{FILE_NAME, Project};
use crate::startup::build::build;
use crate::{Invocation, program};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use whitewater_report::subject::quoted;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::SystemEntry;

/// Reads the project file into the arguments, and runs its build if the command runs a system.
///
/// # Errors
///
/// Returns an error if the file is invalid or the build fails.
pub(crate) fn open_project(invocation: &mut Invocation, stop: &AtomicBool) -> Result<(), Error> {
    let file = locate_project(invocation);
    let Args { command, common } = &mut invocation.args;
    if command.needs_system() {
        invocation.program += &common.timeouts.flags();
    }
    if let (Ok(Some(file)), Some(report_dir), true) =
        (&file, command.report_dir(), invocation.default_report_dir)
    {
        *report_dir = file.with_file_name(&*report_dir);
    }
    let project =
        file.map_err(|error| vec![*error]).and_then(|file| file.as_deref().map(Project::read).transpose());
    // Invalidate the previous report first, so that a stale pass cannot survive a failed start.
    if let Command::Fuzz(fuzz) = command {
        invalidate(&fuzz.folder.report_dir, fuzz.runs.results.output.as_deref(), &invocation.program);
    } else if let Command::Test(test) = command {
        invalidate(&test.folder.report_dir, test.results.output.as_deref(), &invocation.program);
    } else if let (Command::Merge(merge), Err(_)) = (&command, &project)
        && !merge.shards.iter().any(|shard| paths_overlap(shard, &merge.folder.report_dir))
    {
        invalidate(&merge.folder.report_dir, merge.results.output.as_deref(), &invocation.program);
    }
    let Some(project) = project.map_err(Error::diagnostics)? else { return Ok(()) };
    if let Some(reason) = other_system_reason(command, &project).filter(|_| common.program.is_none()) {
        eprint(format_args!("note: not using {}: {reason}", project.file.display()));
        if let Command::Test(test) = command
            && !test.changes.bugs.is_empty()
        {
            common.scratch_regressions = Some(test.folder.report_dir.join("regressions"));
        }
        return Ok(());
    }
    if !common.quiet {
        let overridden = if common.program.is_some() { ", with the program from --program" } else { "" };
        eprint(format_args!("Using {}{overridden}", project.file.display()));
    }
    if command.needs_system() && !common.project_flags.no_build {
        build(&project, common.quiet, stop)?;
    }
    apply_project(&mut invocation.args, project);
    Ok(())
}

/// Starts the external program, if there is one, and returns all systems.
///
/// # Errors
///
/// Returns an error if it does not start, or the system rejects the project file.
pub(crate) fn start_systems(
    invocation: &mut Invocation,
    systems: &[SystemEntry],
) -> Result<Vec<SystemEntry>, Error> {
    invocation.args.common.timeouts.make_current();
    let extended = program::start_external(invocation, systems);
    let Args { command, common } = &mut invocation.args;
    let extended = extended.map_err(|message| match (&common.project, &common.program_folder) {
        (Some(project), Some(_)) => Error::usage(format!(
            "{message}\n  = help: check `program` in {}; it runs in that folder",
            project.file.display()
        )),
        (_, _) => Error::usage(message),
    })?;
    let systems = extended.unwrap_or_else(|| systems.to_vec());
    if let (Some(project), Some(overrides)) = (&common.project, command.override_args()) {
        let errors =
            [project.missing_scenarios(), project.rejected_options(select_system(overrides, &systems)?)]
                .concat();
        if !errors.is_empty() {
            return Err(Error::diagnostics(errors));
        }
    }
    Ok(systems)
}

/// Finds an unused project file in a subfolder, if the command silently falls back to the built-in Raft.
pub(crate) fn unused_project(
    Args { command, common }: &mut Args,
    systems: &[SystemEntry],
) -> Option<PathBuf> {
    let gives_verdict = matches!(
        command,
        Command::Test(_) | Command::Fuzz(_) | Command::Run(_) | Command::Explore(_) | Command::Check(_)
    );
    let overrides = command.override_args().filter(|_| gives_verdict)?;
    let is_chosen = common.project.is_some()
        || common.project_flags.project.is_some()
        || common.project_flags.no_project
        || common.program.is_some()
        || overrides.system.is_some()
        || !overrides.bugs.is_empty()
        || custom_system(systems).is_some();
    if is_chosen { None } else { find_in_subfolder() }
}

/// Warns that the system of [`unused_project`] is not the one under test.
pub(crate) fn warn_of_unused_project(common: &GlobalArgs) {
    let Some(file) = &common.unused_project else { return };
    let file = quoted(&file.to_string_lossy());
    eprint(format_args!(
        "warning: {file} is NOT USED, because it is in a subfolder; its system is not tested"
    ));
    eprint(format_args!("help: pass `--project {file}`, or `--no-project` to test the built-in Raft"));
}

/// The path of the project file, if the command uses one. Printed commands repeat the flag that selected it.
fn locate_project(invocation: &mut Invocation) -> Result<Option<PathBuf>, Box<FileError>> {
    let Args { command, common } = &mut invocation.args;
    let lists_scenarios = matches!(command, Command::List(list) if list.topic == Some(Topic::Scenarios));
    if !(command.needs_system() || lists_scenarios || matches!(command, Command::Merge(_))) {
        return Ok(None);
    }
    if common.project_flags.no_project {
        invocation.program += " --no-project";
        return Ok(None);
    }
    let Some(path) = &common.project_flags.project else { return discover() };
    invocation.program += &format!(" --project {}", quoted(&path.to_string_lossy()));
    Ok(Some(if path.is_dir() { path.join(FILE_NAME) } else { path.clone() }))
}

/// Returns why the command tests a system other than the project's, if it does. The project's options
/// and waivers then do not apply.
fn other_system_reason(command: &mut Command, project: &Project) -> Option<String> {
    let project_system = project.system_name()?;
    let overrides = command.override_args()?;
    if let Some(system) = &overrides.system {
        return (system != project_system).then(|| format!("--system selects {system}"));
    }
    if project_system == EXTERNAL_SYSTEM && !overrides.bugs.is_empty() {
        return Some("--bug plants a bug in the built-in Raft".to_owned());
    }
    let recorded =
        command.inputs().iter().map(|path| recorded_system(path).filter(|system| system != project_system));
    let system = recorded.collect::<Option<Vec<String>>>()?.pop()?;
    Some(format!("the capsule was recorded with the system `{system}`"))
}

/// The system of the capsule at `path`, if it is one.
fn recorded_system(path: &Path) -> Option<String> {
    let scenario = Scenario::parse("", &find_one(path).ok()?.read().ok()?).ok()?;
    scenario.recorded_failure().map(|_| scenario.plan(0).system.name)
}

/// Fills in the arguments that the project file supplies.
fn apply_project(Args { command, common }: &mut Args, mut project: Project) {
    if common.program.is_some() {
        (project.program, project.system) = (None, None);
    } else if project.program.is_some() && command.needs_system() {
        common.program.clone_from(&project.program);
        common.program_folder = Some(project.folder.clone());
    }
    if matches!(command, Command::Test(test) if test.record_known_failures) {
        project.exemptions = project.exemptions.accepting_all();
    }
    if let Some(overrides) = command.override_args() {
        overrides.exemptions.project = Some(project.exemptions.clone());
        overrides.project = Some(Box::new(project.clone()));
    }
    if let Command::List(list) = command
        && list.paths.is_empty()
    {
        list.paths.clone_from(&project.scenarios);
    }
    common.timeouts = common.timeouts.or(project.timeouts);
    common.project = Some(project);
}

/// Returns true if one of the paths contains the other.
fn paths_overlap(a: &Path, b: &Path) -> bool {
    a.canonicalize()
        .ok()
        .zip(b.canonicalize().ok())
        .is_some_and(|(a, b)| a.starts_with(&b) || b.starts_with(&a))
}
