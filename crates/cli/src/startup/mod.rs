//! Everything that precedes a command: applying the project file, building, and starting the program.

mod build;

use crate::args::choices::Topic;
use crate::args::{Args, Command, Common};
use crate::error::Error;
use crate::files::error::Trouble;
use crate::files::one;
use crate::input::overrides::own_system;
use crate::input::systems::selected;
use crate::output::invalidate::invalidate;
use crate::output::say;
use crate::project::discover::{discover, in_subfolder};
use crate::project::{FILE_NAME, Project};
use crate::startup::build::build;
use crate::{Asked, program};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use whitewater_report::subject::quoted;
use whitewater_scenario::plan::PROGRAM;
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::Listed;

/// Reads the project file into the arguments, and runs its build if the command runs a system.
///
/// # Errors
///
/// Returns an error if the file is invalid or the build fails.
pub(crate) fn open_project(asked: &mut Asked, stop: &AtomicBool) -> Result<(), Error> {
    let file = locate(asked);
    let Args { command, common } = &mut asked.args;
    if command.runs_a_system() {
        asked.program += &common.timeouts.flags();
    }
    if let (Ok(Some(file)), Some(reports), true) = (&file, command.report_dir(), asked.default_report_dir) {
        *reports = file.with_file_name(&*reports);
    }
    let read = file
        .map_err(|trouble| vec![*trouble])
        .and_then(|file| file.as_deref().map(Project::read).transpose());
    // If this command fails to start, an earlier pass must not remain.
    if let Command::Fuzz(fuzz) = command {
        invalidate(&fuzz.folder.report_dir, fuzz.runs.results.output.as_deref(), &asked.program);
    } else if let Command::Test(test) = command {
        invalidate(&test.folder.report_dir, test.results.output.as_deref(), &asked.program);
    } else if let (Command::Merge(merge), Err(_)) = (&command, &read)
        && !merge.shards.iter().any(|shard| overlap(shard, &merge.folder.report_dir))
    {
        invalidate(&merge.folder.report_dir, merge.results.output.as_deref(), &asked.program);
    }
    let Some(project) = read.map_err(Error::diagnostics)? else { return Ok(()) };
    if let Some(reason) = other_system(command, &project).filter(|_| common.program.is_none()) {
        say(format_args!("note: not using {}: {reason}", project.file.display()));
        if let Command::Test(test) = command
            && !test.changes.bugs.is_empty()
        {
            common.scratch_regressions = Some(test.folder.report_dir.join("regressions"));
        }
        return Ok(());
    }
    if !common.quiet {
        let overridden = if common.program.is_some() { ", with the program from --program" } else { "" };
        say(format_args!("Using {}{overridden}", project.file.display()));
    }
    if command.runs_a_system() && !common.project_flags.no_build {
        build(&project, common.quiet, stop)?;
    }
    adopt(&mut asked.args, project);
    Ok(())
}

/// Starts the external program, if there is one, and returns all systems.
///
/// # Errors
///
/// Returns an error if it does not start, or the system rejects the project file.
pub(crate) fn start_systems(asked: &mut Asked, systems: &[Listed]) -> Result<Vec<Listed>, Error> {
    asked.args.common.timeouts.make_current();
    let added = program::add(asked, systems);
    let Args { command, common } = &mut asked.args;
    let added = added.map_err(|message| match (&common.project, &common.program_folder) {
        (Some(project), Some(_)) => Error::usage(format!(
            "{message}\n  = help: check `program` in {}; it runs in that folder",
            project.file.display()
        )),
        (_, _) => Error::usage(message),
    })?;
    let systems = added.unwrap_or_else(|| systems.to_vec());
    if let (Some(project), Some(changes)) = (&common.project, command.changes()) {
        let errors =
            [project.missing_scenarios(), project.rejected_options(selected(changes, &systems)?)].concat();
        if !errors.is_empty() {
            return Err(Error::diagnostics(errors));
        }
    }
    Ok(systems)
}

/// A project file in a subfolder, if the command falls back to the built-in Raft without the user's choice.
pub(crate) fn unused_project(Args { command, common }: &mut Args, systems: &[Listed]) -> Option<PathBuf> {
    let gives_verdict = matches!(
        command,
        Command::Test(_) | Command::Fuzz(_) | Command::Run(_) | Command::Explore(_) | Command::Check(_)
    );
    let changes = command.changes().filter(|_| gives_verdict)?;
    let is_chosen = common.project.is_some()
        || common.project_flags.project.is_some()
        || common.project_flags.no_project
        || common.program.is_some()
        || changes.system.is_some()
        || !changes.bugs.is_empty()
        || own_system(systems).is_some();
    if is_chosen { None } else { in_subfolder() }
}

/// Warns that the system of [`unused_project`] is not the one under test.
pub(crate) fn warn_of_unused_project(common: &Common) {
    let Some(file) = &common.unused_project else { return };
    let file = quoted(&file.to_string_lossy());
    say(format_args!("warning: {file} is NOT USED, because it is in a subfolder; its system is not tested"));
    say(format_args!("help: pass `--project {file}`, or `--no-project` to test the built-in Raft"));
}

/// The path of the project file, if the command uses one. Printed commands repeat the flag that selected it.
fn locate(asked: &mut Asked) -> Result<Option<PathBuf>, Box<Trouble>> {
    let Args { command, common } = &mut asked.args;
    let lists_scenarios = matches!(command, Command::List(list) if list.topic == Some(Topic::Scenarios));
    if !(command.runs_a_system() || lists_scenarios || matches!(command, Command::Merge(_))) {
        return Ok(None);
    }
    if common.project_flags.no_project {
        asked.program += " --no-project";
        return Ok(None);
    }
    let Some(path) = &common.project_flags.project else { return discover() };
    asked.program += &format!(" --project {}", quoted(&path.to_string_lossy()));
    Ok(Some(if path.is_dir() { path.join(FILE_NAME) } else { path.clone() }))
}

/// Why the command is about another system than the project's, whose options and waivers then do not apply.
fn other_system(command: &mut Command, project: &Project) -> Option<String> {
    let own = project.system_name()?;
    let changes = command.changes()?;
    if let Some(system) = &changes.system {
        return (system != own).then(|| format!("--system selects {system}"));
    }
    if own == PROGRAM && !changes.bugs.is_empty() {
        return Some("--bug plants a bug in the built-in Raft".to_owned());
    }
    let recorded = command.inputs().iter().map(|path| recorded_system(path).filter(|system| system != own));
    let system = recorded.collect::<Option<Vec<String>>>()?.pop()?;
    Some(format!("the capsule was recorded with the system `{system}`"))
}

/// The system of the capsule at `path`, if it is one.
fn recorded_system(path: &Path) -> Option<String> {
    let scenario = Scenario::parse("", &one(path).ok()?.read().ok()?).ok()?;
    scenario.found().map(|_| scenario.plan(0).system.name)
}

/// Fills in the arguments that the project file supplies.
fn adopt(Args { command, common }: &mut Args, mut project: Project) {
    if common.program.is_some() {
        (project.program, project.system) = (None, None);
    } else if project.program.is_some() && command.runs_a_system() {
        common.program.clone_from(&project.program);
        common.program_folder = Some(project.folder.clone());
    }
    if matches!(command, Command::Test(test) if test.record_known_failures) {
        project.exemptions = project.exemptions.accepting_all();
    }
    if let Some(changes) = command.changes() {
        changes.exemptions.project = Some(project.exemptions.clone());
        changes.project = Some(Box::new(project.clone()));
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
fn overlap(a: &Path, b: &Path) -> bool {
    a.canonicalize()
        .ok()
        .zip(b.canonicalize().ok())
        .is_some_and(|(a, b)| a.starts_with(&b) || b.starts_with(&a))
}
