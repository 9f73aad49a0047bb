//! `replay --debugger`: starts the user's debugger on a state machine that repeats the calls of one run.

use crate::args::choices::Debugger;
use crate::error::CliError;
use crate::interrupt::ignoring_signals;
use crate::output::eprint;
use std::io::{IsTerminal, stdin};
use std::path::Path;
use std::process::Command;
use whitewater_components::SavedCalls;
use whitewater_report::subject::shell_quote;

/// Returns when the debugger has exited.
pub(super) fn run_debugger(debugger: Debugger, mut calls: SavedCalls) -> Result<(), CliError> {
    calls.notes.iter().for_each(|note| eprint(format_args!("note: {note}")));
    calls.env.extend((debugger == Debugger::Pdb).then(|| ("WHITEWATER_PDB", "1".to_owned())));
    let mut argv = debugger_argv(debugger, &calls.argv);
    // Unlike the others, Delve refuses commands from a pipe.
    if debugger == Debugger::Dlv && !stdin().is_terminal() {
        argv.insert(1, "--allow-non-terminal-interactive".to_owned());
    }
    let folder = calls.working_dir.filter(|folder| !folder.as_os_str().is_empty());
    if debugger == Debugger::Other {
        let change_dir = folder.map(|folder| format!("cd {} && ", shell_quote(&folder.to_string_lossy())));
        let variables = calls.env.iter().map(|(name, value)| format!("{name}={}", shell_quote(value)));
        let words = Vec::from_iter(variables.chain(argv.iter().map(|word| shell_quote(word).to_string())));
        let command = change_dir.unwrap_or_default() + &words.join(" ");
        eprint(format_args!(
            "To repeat these calls without timeouts, run this in any debugger:\n  {command}"
        ));
        return Ok(());
    }
    let resume = if matches!(debugger, Debugger::Gdb | Debugger::Lldb) { "run" } else { "continue" };
    eprint(format_args!(
        "The machine now repeats these calls. Set a breakpoint in your code, and type `{resume}`."
    ));
    let mut command = Command::new(&argv[0]);
    command.args(&argv[1..]).envs(calls.env).current_dir(folder.unwrap_or_else(|| ".".into()));
    ignoring_signals(|| command.status()).map(drop).map_err(|error| {
        CliError::usage(format!("cannot start `{}`: {error}", argv[0]))
            .with_help("install it, or use `--debugger other` to get a command for any debugger")
    })
}

fn debugger_argv(debugger: Debugger, program: &[String]) -> Vec<String> {
    let program = Vec::from_iter(program.iter().map(String::as_str));
    let (executable, args) = program.split_at(1);
    let prefix: &[&str] = match debugger {
        Debugger::Pdb | Debugger::Other => &[],
        Debugger::Dlv => &["dlv", "exec"],
        Debugger::Gdb => &["gdb", "--quiet", "--args"],
        Debugger::Lldb => &["lldb", "--"],
    };
    let cargo_runner = format!("target.'cfg(all())'.runner={prefix:?}");
    let words = match Path::new(program[0]).file_stem().and_then(|name| name.to_str()) {
        // Only the build tool knows the executable that it would start.
        Some("cargo") if !prefix.is_empty() => [executable, &["--config", &cargo_runner], args].concat(),
        Some("go") if debugger == Debugger::Dlv && args.len() > 1 && args[0] == "run" => {
            [&["dlv", "debug", args[1], "--"], &args[2..]].concat()
        }
        _ if debugger == Debugger::Dlv => [prefix, executable, &["--"], args].concat(),
        _ => [prefix, &program].concat(),
    };
    words.into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debugger_runs_the_machine_and_not_its_build_tool() {
        for (debugger, program, expected) in [
            (Debugger::Pdb, "python3 check.py", "python3 check.py"),
            (Debugger::Dlv, "./a.test -test.run=A", "dlv exec ./a.test -- -test.run=A"),
            (Debugger::Dlv, "go run ./check -x", "dlv debug ./check -- -x"),
            (Debugger::Gdb, "./check -x", "gdb --quiet --args ./check -x"),
            (Debugger::Lldb, "cargo run", r#"cargo --config target.'cfg(all())'.runner=["lldb", "--"] run"#),
        ] {
            let program = Vec::from_iter(program.split(' ').map(str::to_owned));
            assert_eq!(debugger_argv(debugger, &program).join(" "), expected);
        }
    }
}
