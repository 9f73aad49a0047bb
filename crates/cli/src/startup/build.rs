//! Runs the project's build command.

use crate::error::CliError;
use crate::exit::Exit;
use crate::output::eprint;
use crate::project::Project;
use crate::startup::javac::JavacBuild;
use std::io;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// How often to check for the end of the build, and for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Runs the project's build command, if there is one. The command's output goes to standard error.
///
/// # Errors
///
/// Returns an error if the build fails or is interrupted.
pub(super) fn run_build_command(
    project: &Project,
    quiet: bool,
    stop_flag: &AtomicBool,
) -> Result<(), CliError> {
    let Some(script) = &project.build_command else { return Ok(()) };
    let javac_build = JavacBuild::new(script, &project.folder);
    if javac_build.as_ref().is_some_and(JavacBuild::is_up_to_date) {
        return Ok(());
    }
    if !quiet {
        eprint(format_args!("Building: {script}"));
    }
    let mut command = shell_command(script);
    let shell = command.get_program().display().to_string();
    command.current_dir(project.folder.join("."));
    let message = match spawn_and_wait(command.stdin(Stdio::null()).stdout(io::stderr()), stop_flag) {
        _ if stop_flag.load(Ordering::Relaxed) => {
            return Err(CliError::unprefixed(
                Exit::Interrupted,
                ["interrupted during the build; nothing was tested"],
            ));
        }
        Ok(status) if status.success() => {
            if let Some(javac_build) = javac_build {
                javac_build.record_success();
            }
            return Ok(());
        }
        Ok(status) => format!("the build failed ({status}), so nothing was tested"),
        Err(error) => format!("cannot run the build with `{shell}`: {error}"),
    };
    let help = "fix the build, or pass `--no-build` to test what is already built";
    Err(CliError::diagnostics([project.error_at_key("build", &message, Some(help.to_owned()))]))
}

#[cfg(windows)]
fn shell_command(script: &str) -> Command {
    use std::os::windows::process::CommandExt;
    let mut command = Command::new("cmd");
    // `arg` would escape the script's quotes with backslashes, which `cmd` does not understand.
    command.raw_arg(cmd_arguments(script));
    command
}

#[cfg(not(windows))]
fn shell_command(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-ec", &fail_fast_sh_script(script)]);
    command
}

/// Joins the lines with `&&`, because `cmd /C` would run only the first. With `/S`, `cmd` removes the outer quotes
/// and leaves all others. `/D` skips the user's AutoRun commands.
#[cfg(any(test, windows))]
fn cmd_arguments(script: &str) -> String {
    let lines = Vec::from_iter(script.lines().map(str::trim).filter(|line| !line.is_empty()));
    format!("/D /S /C \"{}\"", lines.join(" && "))
}

/// Rewrites a script so that `sh -e` stops after any line that fails. Plain `sh -e` ignores a
/// failure of `a` in `a && b`.
///
/// The lines still run in one shell, so that `cd` and variables carry over. Line numbers are
/// preserved.
#[cfg(not(windows))]
fn fail_fast_sh_script(script: &str) -> String {
    let (mut rewritten_script, mut unfinished_command) = (String::new(), String::new());
    for line in script.lines() {
        if !unfinished_command.is_empty() && is_complete_shell_command(&unfinished_command) {
            unfinished_command.clear();
            rewritten_script += "(exit $?); ";
        }
        unfinished_command.extend([line, "\n"]);
        rewritten_script.extend([line, "\n"]);
    }
    rewritten_script
}

/// Returns false if these lines end inside a command, such as a loop, a string or a here-document.
#[cfg(not(windows))]
fn is_complete_shell_command(lines: &str) -> bool {
    // `sh -n` parses without executing. Wrap the lines in braces: an unfinished command consumes the
    // closing brace, which causes a syntax error.
    let parse_output = Command::new("sh").args(["-nc", &format!("{{ :\n{lines}}}")]).output();
    parse_output.is_ok_and(|output| output.status.success())
}

fn spawn_and_wait(command: &mut Command, stop_flag: &AtomicBool) -> io::Result<ExitStatus> {
    let mut child = command.spawn()?;
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        if stop_flag.load(Ordering::Relaxed) {
            child.kill()?;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_build_script_runs_each_line_only_if_the_previous_one_succeeded() {
        assert_eq!(cmd_arguments("cl raft.c\r\n\r\n  copy a b\r\n"), r#"/D /S /C "cl raft.c && copy a b""#);
    }

    #[test]
    fn build_script_keeps_its_quotes() {
        let folder = tempfile::tempdir().unwrap();
        assert!(shell_command(r#"mkdir "a b""#).current_dir(&folder).status().unwrap().success());
        assert!(folder.path().join("a b").is_dir());
    }
}
