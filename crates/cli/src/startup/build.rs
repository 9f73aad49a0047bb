//! Runs the project's build command.

use crate::error::Error;
use crate::exit::Exit;
use crate::output::eprint;
use crate::project::Project;
use std::io;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// How often to check for the end of the build, and for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Runs `build`, if the project has one. Its output goes to standard error.
///
/// # Errors
///
/// Returns an error if it fails or is interrupted.
pub(super) fn build(project: &Project, quiet: bool, stop: &AtomicBool) -> Result<(), Error> {
    let Some(script) = &project.build else { return Ok(()) };
    if !quiet {
        eprint(format_args!("Building: {script}"));
    }
    let ([shell, flag], script) = match cfg!(windows) {
        true => (["cmd", "/C"], checked_cmd_line(script)),
        false => (["sh", "-ec"], checked_sh_script(script)),
    };
    let mut command = Command::new(shell);
    command.args([flag, &script]).current_dir(project.folder.join("."));
    let message = match wait(command.stdin(Stdio::null()).stdout(io::stderr()), stop) {
        _ if stop.load(Ordering::Relaxed) => {
            return Err(Error::verbatim(
                Exit::Interrupted,
                ["interrupted during the build; nothing was tested"],
            ));
        }
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => format!("the build failed ({status}), so nothing was tested"),
        Err(error) => format!("cannot run the build with `{shell}`: {error}"),
    };
    let help = "fix the build, or pass `--no-build` to test what is already built";
    Err(Error::diagnostics([project.error("build", &message, Some(help.to_owned()))]))
}

/// Joins the lines with `&&`, because `cmd /C` would run only the first.
fn checked_cmd_line(script: &str) -> String {
    Vec::from_iter(script.lines().map(str::trim).filter(|line| !line.is_empty())).join(" && ")
}

/// Makes `sh -e` stop after any line that fails. By itself, it ignores a failure of `a` in `a && b`.
///
/// The lines still run in one shell, so that `cd` and variables carry over, and they keep their numbers.
fn checked_sh_script(script: &str) -> String {
    let (mut checked, mut pending) = (String::new(), String::new());
    for line in script.lines() {
        if !pending.is_empty() && is_complete(&pending) {
            pending.clear();
            checked += "(exit $?); ";
        }
        pending.extend([line, "\n"]);
        checked.extend([line, "\n"]);
    }
    checked
}

/// Returns false if these lines end inside a command, such as a loop, a string or a here-document.
fn is_complete(lines: &str) -> bool {
    // `-n` only parses. An unfinished command swallows the closing brace, which is a syntax error.
    let parsed = Command::new("sh").args(["-nc", &format!("{{ :\n{lines}}}")]).output();
    parsed.is_ok_and(|output| output.status.success())
}

fn wait(command: &mut Command, stop: &AtomicBool) -> io::Result<ExitStatus> {
    let mut child = command.spawn()?;
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        if stop.load(Ordering::Relaxed) {
            child.kill()?;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cmd_runs_each_line_only_if_the_previous_one_succeeded() {
        assert_eq!(checked_cmd_line("cl raft.c\r\n\r\n  copy a b\r\n"), "cl raft.c && copy a b");
    }
}
