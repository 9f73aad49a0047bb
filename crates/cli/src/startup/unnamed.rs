//! Keeps a command from passing on the built-in Raft when the user meant their own code.

use crate::args::{CliArgs, CliCommand};
use crate::campaign::scope::names_raft;
use crate::error::CliError;
use crate::output::ownership::SOURCE_EXTENSIONS;
use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, find_project_below, runner_of, walk_folders};
use crate::project::{FILE_NAME, Project};
use std::path::{Path, PathBuf};
use whitewater_report::subject::shell_quote;
use whitewater_systems::SystemEntry;

/// Checks that a command which names nothing to test can mean the built-in Raft.
///
/// # Errors
///
/// Returns an error for `test` outside a project, and for a campaign or a scenario beside code that would not run.
pub(crate) fn require_subject(
    CliArgs { command, common: global_args }: &mut CliArgs,
    systems: &[SystemEntry],
) -> Result<(), CliError> {
    let is_test = matches!(command, CliCommand::Test(_));
    let is_campaign = is_test || matches!(command, CliCommand::Fuzz(_));
    let runs_scenarios = is_campaign || matches!(command, CliCommand::Run(_) | CliCommand::Explore(_));
    let Some(overrides) = command.override_args().filter(|_| runs_scenarios) else { return Ok(()) };
    // A project file is dropped if the command selects another system, as a capsule does.
    let has_dropped_project = global_args.project.is_none()
        && (global_args.project_flags.project.is_some() || Path::new(FILE_NAME).exists());
    if names_raft(overrides, global_args, systems)
        || !global_args.named_components().is_empty()
        || global_args.project_flags.no_project
        || has_dropped_project
    {
        return Ok(());
    }
    let project = global_args.project.as_ref();
    let unused_file = find_project_below(project.map_or(Path::new(""), |project| &project.folder));
    // Other scenarios are plainly for the built-in Raft, whatever projects lie below.
    let is_meant = |file: &&Path| {
        let is_own = |input: &PathBuf| input.starts_with("suite") || is_scenario_of(file, input);
        is_test || is_campaign && project.is_some() || command.input_paths().iter().any(is_own)
    };
    let (cause, remedy) = match (unused_file.as_deref().filter(is_meant), project) {
        (Some(file), _) => (format!("this command would not run {}", file.display()), how_to_run(file)),
        (None, Some(project)) if is_campaign && has_own_code(project) => (
            format!("{} names nothing to test", project.file.display()),
            "set `program`, `machine` or `store` in it".to_owned(),
        ),
        (None, None) if is_test => (
            format!("no {FILE_NAME} in this folder or above it, so there is nothing to test"),
            "run this in your project, or add a test to your code with `whitewater new .`".to_owned(),
        ),
        (None, _) => return Ok(()),
    };
    Err(CliError::usage(cause)
        .with_help(format!("{remedy}; for the built-in Raft, pass `--system whitewater`")))
}

/// Returns true if `input` is in the folder of the project `file`, or is one of that project's scenarios.
fn is_scenario_of(file: &Path, input: &Path) -> bool {
    let (None, Ok(input)) = (runner_of(file), input.canonicalize()) else { return false };
    let listed_paths = Project::read(file, &[]).map(|project| project.scenario_paths).unwrap_or_default();
    let mut paths = listed_paths.into_iter().chain([file.with_file_name(".")]);
    paths.any(|path| path.canonicalize().is_ok_and(|path| input.starts_with(path)))
}

fn how_to_run(file: &Path) -> String {
    match runner_of(file) {
        None => format!("pass `--project {}`", shell_quote(&file.to_string_lossy())),
        Some("`go test`" | "pytest") => {
            format!("name the test as `program`, `machine` or `store` in {FILE_NAME}, or use its test runner")
        }
        Some(runner) => format!("run {runner}"),
    }
}

/// Returns true if the project builds something or lies beside source code. Otherwise it only holds scenarios.
fn has_own_code(project: &Project) -> bool {
    let mut files = walk_folders(&project.folder, MAX_DIR_ENTRIES_TO_SCAN, |folder| {
        folder.iter().any(|name| name == "src")
    });
    let is_source =
        |file: &Path| file.extension().is_some_and(|own| SOURCE_EXTENSIONS.iter().any(|other| own == *other));
    project.build_command.is_some() || files.any(|file| is_source(&file.path))
}
