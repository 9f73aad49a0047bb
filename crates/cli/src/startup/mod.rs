//! Everything that precedes a command: applying the project file, building, and starting the program.

mod build;
mod javac;
mod latest_failure;
mod unnamed;

pub(crate) use unnamed::require_subject;

use crate::args::choices::ListTopic;
use crate::args::{CliArgs, CliCommand, GlobalArgs};
use crate::commands::new::write::relative_path;
use crate::error::CliError;
use crate::files::error::FileError;
use crate::files::find_single_scenario;
use crate::input::systems::select_system;
use crate::output::invalidate::invalidate_previous_results;
use crate::output::report_folder::ReportFolder;
use crate::output::{eprint, write_error};
use crate::project::TestedPart;
use crate::project::clients::{FileState, find_copied_clients};
use crate::project::discover::{
    MAX_DIR_ENTRIES_TO_SCAN, discover_project_file, project_above, repository_root,
};
use crate::project::identity::Identity;
use crate::project::test_id::{TestId, name_as_typed};
use crate::project::{BASELINE_FILE_NAME, DEFAULT_REGRESSIONS_DIR, FILE_NAME, Project};
use crate::startup::build::run_build_command;
use crate::startup::latest_failure::select_worst_failure;
use crate::{Invocation, program, runner};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use whitewater_components::MACHINE;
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
        if let Some(line) = &global_args.old_program {
            invocation.program_name += &format!(" --old-program {}", shell_quote(line));
        }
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
    let mut test_names = Vec::from_iter(global_args.test_name.clone());
    test_names.extend(test_in_options(global_args).map(|(line, _)| name_as_typed(line)));
    let project = file
        .map_err(|error| vec![*error])
        .and_then(|file| file.as_deref().map(|file| Project::read(file, &test_names)).transpose());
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
    let Some(project) = project else {
        if let Some(project) = implicit_project(command, global_args) {
            apply_project(&mut invocation.args, project);
        }
        return Ok(());
    };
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
    // A test runner builds its own tests.
    if command.needs_system() && !global_args.project_flags.no_build && global_args.test_name.is_none() {
        run_build_command(&project, global_args.quiet, stop_flag)?;
    }
    if matches!(command, CliCommand::Test(_) | CliCommand::Check(_))
        && let Some(error) = project.missing_regressions_error()
    {
        return Err(CliError::diagnostics([error]));
    }
    apply_project(&mut invocation.args, project);
    Ok(())
}

/// The runner's test that `--program`, `--machine` or `--store` names, and the text that does so.
fn test_in_options(global_args: &GlobalArgs) -> Option<(&str, TestId)> {
    let mut lines = global_args.commands_in_options().into_iter();
    lines.find_map(|(_, line)| Some((line, TestId::parse(line, Path::new(""))?)))
}

/// A program that only the options name has a baseline and regressions too: where its runner would keep them, or else
/// in the nearest folder of the repository that has any.
fn implicit_project(command: &mut CliCommand, global_args: &GlobalArgs) -> Option<Project> {
    let needs_file = matches!(command, CliCommand::Test(test_args) if test_args.record_known_failures);
    if global_args.project_flags.no_project
        || global_args.commands_in_options().is_empty()
        || !command.needs_system()
        || needs_file
    {
        return None;
    }
    let current_dir = std::env::current_dir().and_then(|folder| folder.canonicalize()).ok()?;
    let has_records = |folder: &&Path| {
        [BASELINE_FILE_NAME, DEFAULT_REGRESSIONS_DIR].iter().any(|name| folder.join(name).exists())
    };
    // A test runner starts each package's tests in that package's folder.
    let root =
        repository_root(&current_dir).filter(|_| global_args.only_part.is_none()).unwrap_or(&current_dir);
    let nearest = current_dir.ancestors().take_while(|folder| folder.starts_with(root)).find(has_records);
    let test = test_in_options(global_args).map(|(_, test)| test);
    let folder = test.as_ref().map(TestId::root).or(nearest).unwrap_or(&current_dir);
    let is_needed = matches!(command, CliCommand::Test(_)) || test.is_some() || has_records(&folder);
    is_needed.then(|| Project::implicit(Path::new(&relative_path(folder, &current_dir))))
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
    if command.needs_system() {
        program::start_old_program(command, global_args).map_err(CliError::usage)?;
    }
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
        None => {
            // From above its module, a test still belongs to the project in which its runner would start it.
            let of_test = || project_above(test_in_options(global_args)?.1.root());
            Ok(discover_project_file()?.or_else(of_test))
        }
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
    project.identities = Identity::all(
        &project,
        &global_args.commands_in_options(),
        global_args.only_part,
        global_args.test_name.as_deref(),
    );
    // The project's old release belongs to its own Raft, and a runner's test may have another.
    let identity = project.identity(TestedPart::Cluster);
    let old_test = project.old_program.as_deref().and_then(|line| TestId::parse(line, &project.folder));
    if global_args.test_name.is_some()
        && global_args.test_name != old_test.map(|test| test.name())
        && identity.is_none_or(|identity| identity.is_other_than(&project))
    {
        project.old_program = None;
    }
    if global_args.program.is_some() {
        (project.program, project.system) = (None, None);
    } else if project.program.is_some() && command.needs_system() && global_args.covers_cluster() {
        global_args.program.clone_from(&project.program);
        global_args.program_folder = Some(project.folder.clone());
    }
    // The project's old build belongs to its own machine, and a runner's test may have another.
    let identity = project.identity(TestedPart::Component(&MACHINE));
    if global_args.test_name.is_some() && identity.is_none_or(|identity| identity.is_other_than(&project)) {
        project.component_commands.remove("old_machine");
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
