//! Everything that precedes a command: applying the project file, building, and starting the program.

mod build;
mod latest_failure;

use crate::args::choices::ListTopic;
use crate::args::{CliArgs, CliCommand, GlobalArgs};
use crate::error::CliError;
use crate::files::error::FileError;
use crate::files::find_single_scenario;
use crate::input::overrides::custom_default_system;
use crate::input::systems::select_system;
use crate::output::invalidate::invalidate_previous_results;
use crate::output::report_folder::ReportFolder;
use crate::output::{eprint, write_error};
use crate::project::clients::{FileState, find_copied_clients};
use crate::project::discover::{
    MAX_DIR_ENTRIES_TO_SCAN, discover_project_file, find_project_in_subfolder, runner_of,
};
use crate::project::{FILE_NAME, Project};
use crate::startup::build::run_build_command;
use crate::startup::latest_failure::select_worst_failure;
use crate::{Invocation, program, runner};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use whitewater_report::format::printable;
use whitewater_report::subject::shell_quote;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::SystemEntry;

/// Applies the project file to the arguments. If the subcommand tests a system, also builds it.
///
/// # Errors
///
/// Returns an error if the file is invalid or the build fails.
pub(crate) fn prepare(invocation: &mut Invocation, stop_flag: &AtomicBool) -> Result<(), CliError> {
    let CliArgs { command, common: global_args } = &mut invocation.args;
    if let Some(text) = &global_args.invoked_as {
        invocation.program_name.clone_from(text);
    } else if let Some(name) = &global_args.test_name {
        invocation.program_name += &format!(" --test-name {}", shell_quote(name));
    }
    if let Some(report_dir) = runner::select_test(global_args)?.filter(|_| invocation.uses_default_report_dir)
    {
        command.report_dir().into_iter().for_each(|folder| folder.clone_from(&report_dir));
        command.failure_selector().into_iter().for_each(|selector| selector.file.clone_from(&report_dir));
    }
    // Without the options that the runner has passed on, a replay could run other code.
    if let Some(setting) =
        std::env::var("WHITEWATER_SETTING").ok().filter(|_| global_args.test_name.is_some())
    {
        invocation.program_name.insert_str(0, &format!("{setting} "));
    }
    open_project(invocation, stop_flag)?;
    let CliArgs { command, common: global_args } = &mut invocation.args;
    let is_paused = matches!(command, CliCommand::Replay(replay) if replay.pause_at.is_some());
    let is_for_debugger = is_paused || command.starts_debugger();
    if command.needs_system() { runner::prepare_tests(global_args, is_for_debugger) } else { Ok(()) }
}

fn open_project(invocation: &mut Invocation, stop_flag: &AtomicBool) -> Result<(), CliError> {
    select_input(invocation)?;
    let file = locate_project(invocation);
    let CliArgs { command, common: global_args } = &mut invocation.args;
    if command.needs_system() {
        invocation.program_name += &global_args.timeouts.to_cli_flags();
        // Under `cargo test`, the test function itself selects the component.
        if global_args.invoked_as.is_none() {
            invocation.program_name += &global_args.component_flags.to_cli_flags();
        }
    }
    if let (Ok(Some(file)), Some(report_dir), true) =
        (&file, command.report_dir(), invocation.uses_default_report_dir && global_args.test_name.is_none())
    {
        *report_dir = file.with_file_name(&*report_dir);
    }
    let project = file.map_err(|error| vec![*error]).and_then(|file| {
        file.as_deref().map(|file| Project::read(file, global_args.test_name.as_deref())).transpose()
    });
    // Invalidate the previous report first, so that a failure during startup does not leave an old
    // passing report behind.
    invalidate_report(command, project.is_ok(), &invocation.program_name);
    let project = project.map_err(CliError::diagnostics)?;
    if !matches!(command, CliCommand::Explore(_))
        && let Some(folder) = command.report_dir()
    {
        ReportFolder::check_names(folder).map_err(|error| write_error(&folder.to_string_lossy(), &error))?;
    }
    // This precedes the build, which an outdated client can break.
    if matches!(command, CliCommand::Check(check_args) if check_args.scenarios.is_empty()) {
        warn_of_outdated_clients(project.as_ref(), &invocation.program_name);
    }
    let Some(project) = project else { return Ok(()) };
    if let Some(reason) = other_system_reason(command, &project).filter(|_| global_args.program.is_none()) {
        eprint(format_args!("note: not using {}: {reason}", project.file.display()));
        if let CliCommand::Test(test_args) = command
            && !test_args.changes.bugs.is_empty()
        {
            global_args.scratch_regressions = Some(test_args.folder.report_dir.join("regressions"));
        }
        return Ok(());
    }
    if !global_args.quiet {
        let override_note =
            if global_args.program.is_some() { ", with the program from --program" } else { "" };
        eprint(format_args!("Using {}{override_note}", project.file.display()));
    }
    if matches!(command, CliCommand::Test(_))
        && let Some(folder) = project.unused_regressions_dir()
    {
        let (folder, used) = (folder.display(), project.regressions_dir.display());
        eprint(format_args!("warning: the regressions in {folder} do NOT RUN; move them to {used}"));
    }
    // A test runner builds its own tests.
    if command.needs_system() && !global_args.project_flags.no_build && global_args.test_name.is_none() {
        run_build_command(&project, global_args.quiet, stop_flag)?;
    }
    apply_project(&mut invocation.args, project);
    Ok(())
}

fn invalidate_report(command: &CliCommand, is_project_valid: bool, program: &str) {
    let (folder, output) = if let CliCommand::Fuzz(fuzz_args) = command {
        (&fuzz_args.folder, &fuzz_args.runs.results.output)
    } else if let CliCommand::Test(test_args) = command {
        (&test_args.folder, &test_args.results.output)
    } else if let (CliCommand::Merge(merge_args), false) = (command, is_project_valid)
        && !merge_args.shards.iter().any(|shard_dir| paths_overlap(shard_dir, &merge_args.folder.report_dir))
    {
        (&merge_args.folder, &merge_args.results.output)
    } else {
        return;
    };
    invalidate_previous_results(&folder.report_dir, output.as_deref(), program);
}

/// Chooses the input of `why`, `replay` or `report`. The input decides which system the command needs.
fn select_input(invocation: &mut Invocation) -> Result<(), CliError> {
    let CliArgs { command, common: global_args } = &mut invocation.args;
    if let (Some(selector), true) = (command.failure_selector(), invocation.uses_default_report_dir)
        && global_args.test_name.is_none()
        && let Some(file) = project_file(global_args).map_err(|error| CliError::diagnostics([error]))?
    {
        selector.file = file.with_file_name(&selector.file);
    }
    select_worst_failure(command, global_args, invocation.uses_default_report_dir, &invocation.program_name)
}

fn warn_of_outdated_clients(project: Option<&Project>, program: &str) {
    let (folder, max_entries) =
        project.map_or((Path::new(""), MAX_DIR_ENTRIES_TO_SCAN), |project| (&project.folder, usize::MAX));
    for client in find_copied_clients(folder, max_entries) {
        let label = printable(&client.label());
        if client.files_in_state(FileState::Outdated).next().is_some() {
            eprint(format_args!("warning: {label} is older than this Whitewater; run `{program} refresh`"));
        } else if let Some(files) = client.unknown_files() {
            eprint(format_args!(
                "note: cannot tell if {label} is current: {} was edited, or is newer",
                printable(&files)
            ));
        }
    }
}

/// Starts the external program, if there is one, and returns all systems that can be tested.
///
/// # Errors
///
/// Returns an error if the program does not start, or if the project file has missing scenarios or
/// options that the system rejects.
pub(crate) fn start_systems(
    invocation: &mut Invocation,
    systems: &[SystemEntry],
) -> Result<Vec<SystemEntry>, CliError> {
    invocation.args.common.timeouts.set_for_thread();
    let systems_with_program = program::start_external_program(invocation, systems);
    let CliArgs { command, common: global_args } = &mut invocation.args;
    let systems_with_program = systems_with_program.map_err(|message| {
        match (&global_args.project, &global_args.program_folder) {
            (Some(project), Some(_)) => CliError::usage(format!(
                "{message}\n  = help: check `program` in {}; it runs in that folder",
                project.file.display()
            )),
            (_, _) => CliError::usage(message),
        }
    })?;
    let systems = systems_with_program.unwrap_or_else(|| systems.to_vec());
    if let (Some(project), Some(overrides)) = (&global_args.project, command.override_args()) {
        let errors = [
            project.missing_scenario_errors(),
            project.rejected_option_errors(select_system(overrides, &systems)?),
        ]
        .concat();
        if !errors.is_empty() {
            return Err(CliError::diagnostics(errors));
        }
    }
    Ok(systems)
}

/// If nothing selects a system, so that the built-in Raft is tested, looks in subfolders for a
/// project file that the user may have meant.
pub(crate) fn find_unused_project(
    CliArgs { command, common: global_args }: &mut CliArgs,
    systems: &[SystemEntry],
) -> Option<PathBuf> {
    let tests_a_system = matches!(
        command,
        CliCommand::Test(_)
            | CliCommand::Fuzz(_)
            | CliCommand::Run(_)
            | CliCommand::Explore(_)
            | CliCommand::Check(_)
    );
    let overrides = command.override_args().filter(|_| tests_a_system)?;
    let is_system_chosen = global_args.project.is_some()
        || global_args.project_flags.project.is_some()
        || global_args.project_flags.no_project
        || global_args.program.is_some()
        || !global_args.named_components().is_empty()
        || overrides.system.is_some()
        || !overrides.bugs.is_empty()
        || custom_default_system(systems).is_some();
    if is_system_chosen { None } else { find_project_in_subfolder() }
}

/// Warns that a project file was found in a subfolder, but that its system is not being tested.
pub(crate) fn warn_of_unused_project(global_args: &GlobalArgs) {
    let Some(file) = &global_args.unused_project else { return };
    if let Some(runner) = runner_of(file) {
        return eprint(format_args!("warning: this command does NOT RUN {}; {runner} does", file.display()));
    }
    let file = shell_quote(&file.to_string_lossy());
    eprint(format_args!(
        "warning: {file} is NOT USED, because it is in a subfolder; its system is not tested"
    ));
    eprint(format_args!("help: pass `--project {file}`, or `--no-project` to test the built-in Raft"));
}

/// Warns if the user has named only components, but the command tests a Raft.
pub(crate) fn warn_of_untested_components(CliArgs { command, common: global_args }: &mut CliArgs) {
    let tests_only_a_raft = matches!(command, CliCommand::Run(_) | CliCommand::Explore(_));
    let has_raft = global_args.program.is_some()
        || global_args.project.as_ref().is_some_and(|project| project.system_name().is_some())
        || command.override_args().is_some_and(|overrides| overrides.system.is_some());
    for kind in global_args.named_components().into_iter().filter(|_| tests_only_a_raft && !has_raft) {
        eprint(format_args!("warning: this command does not test your {}; `test` does", kind.noun));
    }
}

/// Returns the path of the project file, if the subcommand uses one. Also adds any `--project` or
/// `--no-project` option to the commands that the output suggests.
fn locate_project(invocation: &mut Invocation) -> Result<Option<PathBuf>, Box<FileError>> {
    let CliArgs { command, common: global_args } = &mut invocation.args;
    let lists_scenarios =
        matches!(command, CliCommand::List(list_args) if list_args.topic == Some(ListTopic::Scenarios));
    if !(command.needs_system()
        || lists_scenarios
        || matches!(command, CliCommand::Merge(_) | CliCommand::Refresh(_)))
    {
        return Ok(None);
    }
    if global_args.project_flags.no_project {
        invocation.program_name += " --no-project";
    } else if let Some(path) = &global_args.project_flags.project {
        invocation.program_name += &format!(" --project {}", shell_quote(&path.to_string_lossy()));
    }
    project_file(global_args)
}

fn project_file(global_args: &GlobalArgs) -> Result<Option<PathBuf>, Box<FileError>> {
    match &global_args.project_flags.project {
        Some(path) => Ok(Some(if path.is_dir() { path.join(FILE_NAME) } else { path.clone() })),
        None if global_args.project_flags.no_project => Ok(None),
        None => discover_project_file(),
    }
}

/// Returns why the command tests a system other than the project's, if it does. The project's options
/// and waivers then do not apply.
fn other_system_reason(command: &mut CliCommand, project: &Project) -> Option<String> {
    let project_system = project.system_name()?;
    let overrides = command.override_args()?;
    if let Some(system) = &overrides.system {
        return (system != project_system).then(|| format!("--system selects {system}"));
    }
    if project_system == EXTERNAL_SYSTEM && !overrides.bugs.is_empty() {
        return Some("--bug plants a bug in the built-in Raft".to_owned());
    }
    let recorded_systems = command
        .input_paths()
        .iter()
        .map(|path| recorded_system(path).filter(|system| system != project_system));
    let system = recorded_systems.collect::<Option<Vec<String>>>()?.pop()?;
    Some(format!("the capsule was recorded with the system `{system}`"))
}

/// If `path` is a saved failing run, returns the name of the system with which it was recorded.
fn recorded_system(path: &Path) -> Option<String> {
    let scenario = Scenario::parse("", &find_single_scenario(path).ok()?.read().ok()?).ok()?;
    scenario.recorded_failure().map(|_| scenario.plan(0).system.name)
}

/// Fills in the arguments that the project file supplies.
fn apply_project(CliArgs { command, common: global_args }: &mut CliArgs, mut project: Project) {
    if global_args.program.is_some() {
        (project.program, project.system) = (None, None);
    } else if project.program.is_some() && command.needs_system() && global_args.covers_cluster() {
        global_args.program.clone_from(&project.program);
        global_args.program_folder = Some(project.folder.clone());
    }
    // The project's old build belongs to its own machine, and a test may have another.
    if global_args.test_name.is_some() && project.component_commands.remove("old_machine").is_some() {
        eprint(
            "note: a test does not use `old_machine`; to test upgrades, add --old-machine to its arguments",
        );
    }
    if matches!(command, CliCommand::Test(test_args) if test_args.record_known_failures) {
        project.exemptions = project.exemptions.accepting_all_causes();
    }
    if let Some(overrides) = command.override_args() {
        overrides.exemptions.project = Some(project.exemptions.clone());
        overrides.project = Some(Box::new(project.clone()));
    }
    global_args.timeouts = global_args.timeouts.fill_unset_from(project.timeouts);
    global_args.project = Some(project);
}

/// Returns true if one of the paths contains the other.
fn paths_overlap(a: &Path, b: &Path) -> bool {
    a.canonicalize()
        .ok()
        .zip(b.canonicalize().ok())
        .is_some_and(|(a, b)| a.starts_with(&b) || b.starts_with(&a))
}
