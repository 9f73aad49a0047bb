//! Tests that belong to the user's own test runner. Wherever a command starts a program, a pytest ID or a Go test
//! file can take its place.

mod go;

use crate::args::{GlobalArgs, TestCommand};
use crate::error::CliError;
use crate::output::write_error;
use crate::project::TestedPart;
use crate::project::scaffold::create_gitignore;
use crate::project::test_id::{TestId, folder_name};
use std::path::{Path, PathBuf};
use std::{env, fs};
use whitewater_host::command_line;

/// The folder for the reports and executables of such tests. It hides itself from Git.
pub(crate) const WORK_DIR: &str = ".whitewater";

/// If the command runs one test of a runner, confines it to that test's part, and returns the test's report folder.
///
/// # Errors
///
/// Returns an error if the options do not name exactly one thing to test.
pub(crate) fn select_test(global_args: &mut GlobalArgs) -> Result<Option<PathBuf>, CliError> {
    let parts = global_args.commands_in_options();
    let name_from_id = parts.iter().find_map(|(_, line)| Some(TestId::parse(line, Path::new(""))?.name()));
    let Some(name) = global_args.test_name.clone().or(name_from_id) else { return Ok(None) };
    let [(part, _)] = parts[..] else {
        return Err(CliError::usage(format!(
            "the test {name} needs exactly one of --program, --machine and --store"
        ))
        .with_help("run the command once for each test"));
    };
    let name = folder_name(&name);
    let report_dir = create_work_dir(Path::new(""))?.join(&name);
    (global_args.only_part, global_args.test_name) = (Some(part), Some(name));
    Ok(Some(report_dir))
}

/// Builds each test that takes the place of a command, and records how to start it.
///
/// # Errors
///
/// Returns an error if a test is missing or does not compile.
pub(crate) fn prepare_tests(global_args: &mut GlobalArgs, is_for_debugger: bool) -> Result<(), CliError> {
    // A part's second command starts its old release.
    let cluster =
        (TestedPart::Cluster, vec![global_args.program_command(), global_args.old_program_command()]);
    let components = global_args.named_components().into_iter();
    let parts = components
        .map(|kind| (TestedPart::Component(kind), global_args.component_commands(kind)))
        .chain([cluster]);
    let commands = parts.flat_map(|(part, commands)| {
        commands
            .into_iter()
            .enumerate()
            .filter_map(move |(position, command)| Some((part, command?, position > 0)))
    });
    let mut prepared = Vec::new();
    for (part, command, is_old) in commands {
        let folder = command.working_dir.unwrap_or(Path::new(""));
        let Some(id) = TestId::parse(command.line, folder) else { continue };
        let file = folder.join(command.line.split("::").next().unwrap_or(command.line));
        if !file.is_file() {
            let remedy = if is_old {
                "check out the old release first, since a test runner ignores `build`"
            } else {
                "run this at the root of the module or project"
            };
            return Err(CliError::usage(format!("the test file {} does not exist", file.display()))
                .with_help(format!("{remedy}, or correct {}", command.source)));
        }
        let (argv, working_dir) = if id.is_go() {
            // A test has the same name in every checkout.
            let name = id.name() + if is_old { ".old" } else { "" };
            let executable = create_work_dir(folder)?.join(name + ".test" + env::consts::EXE_SUFFIX);
            let test = go::GoTest { file: &file, function: id.function.as_deref(), part, is_for_debugger };
            (test.build(&executable)?, file.with_file_name(""))
        } else {
            let mut argv = vec![python(), "-m".to_owned(), "whitewater_testing".to_owned()];
            argv.extend(is_old.then(|| "--old-release".to_owned()));
            argv.push(command.line.to_owned());
            (argv, folder.to_owned())
        };
        let line = Vec::from_iter(argv.iter().map(|word| command_line::quote(word))).join(" ");
        prepared.push((command.line.to_owned(), TestCommand { line, working_dir }));
    }
    global_args.test_commands.extend(prepared);
    Ok(())
}

/// The interpreter that runs the test runner, or else the one of the environment that has the wheel.
fn python() -> String {
    let name = if cfg!(windows) { "python.exe" } else { "python3" };
    let sibling = env::current_exe().ok().map(|path| path.with_file_name(name)).filter(|path| path.is_file());
    let sibling = sibling.and_then(|path| path.into_os_string().into_string().ok());
    env::var("WHITEWATER_PYTHON").ok().or(sibling).unwrap_or_else(|| name.to_owned())
}

/// Creates [`WORK_DIR`] in a folder, and returns its path.
pub(crate) fn create_work_dir(folder: &Path) -> Result<PathBuf, CliError> {
    let work_dir = folder.join(WORK_DIR);
    let result = fs::create_dir_all(&work_dir).and_then(|()| create_gitignore(&work_dir, "*\n"));
    result.map_err(|error| write_error(&work_dir.display().to_string(), &error))?;
    Ok(work_dir)
}
