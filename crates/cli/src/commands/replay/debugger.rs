//! The debugger front end, for the `replay` options `-i`, `--exec`, `--to` and `--break`.
//!
//! This module reads debugger commands from a terminal (with line editing), a pipe or the command
//! line, and prints the responses. The debugger itself is in the crate `whitewater_campaign`.

use crate::args::ReplayArgs;
use crate::commands::replay::completion::DebuggerCompleter;
use crate::error::CliError;
use crate::output::destination::OutputDestination;
use crate::output::{Output, print_error, refuse_to_overwrite_input};
use rustyline::error::ReadlineError;
use rustyline::history::DefaultHistory;
use rustyline::{CompletionType, Config, Editor};
use std::io::{self, BufRead, IsTerminal};
use std::path::Path;
use std::slice;
use whitewater_campaign::debug::breakpoints::Breakpoint;
use whitewater_campaign::debug::command::{Command, GotoTarget};
use whitewater_campaign::debug::{Debugger, Response};
use whitewater_report::debugger::{command_error, format_response, prompt, syntax_error};
use whitewater_report::styled::{Style, StyledText};
use whitewater_scenario::predicate::SyntaxError;

/// The hint printed above the first debugger prompt if the run has a violation.
const FAILING_RUN_HINT: &str = "  Type `why` for an explanation, `g violation` to jump to it, or `help`.";

/// The hint printed above the first debugger prompt if the run has no violation.
const PASSING_RUN_HINT: &str = "  Type `s` to step, `g STEP` to jump, `p` to see the nodes, or `help`.";

/// The debugger commands from the command line. They are parsed before anything runs.
pub(crate) struct DebuggerScript {
    /// The debugger commands, derived from `--break` and `--to`, that move to the starting step.
    seek_commands: Vec<Command>,
    /// The debugger commands of `--exec`, each with its source text. They run after `seek_commands`.
    exec_commands: Vec<(String, Command)>,
    /// Whether to read more commands from standard input.
    interactive: bool,
}

/// Returns true if the arguments ask for the debugger.
pub(crate) fn wants_debugger(args: &ReplayArgs) -> bool {
    args.interactive || args.exec.is_some() || args.to.is_some() || args.break_at.is_some()
}

impl DebuggerScript {
    /// Parses the arguments, for a cluster with `node_count` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if an argument is not valid.
    pub(crate) fn parse(args: &ReplayArgs, node_count: u8) -> Result<Self, CliError> {
        let mut seek_commands = Vec::new();
        if let Some(text) = &args.break_at {
            let breakpoint = Breakpoint::parse(text, node_count)
                .map(Command::Break)
                .map_err(|error| usage_error("--break", text, &error))?;
            seek_commands.extend([breakpoint, Command::Go(GotoTarget::Hit(1))]);
        }
        seek_commands.extend(args.to.map(|step| Command::Go(GotoTarget::Step(step))));
        let exec_commands = args.exec.as_deref().unwrap_or("").split(';');
        let exec_commands = exec_commands.filter_map(|text| {
            let text = text.trim();
            let parse_result =
                Command::parse(text, node_count).map_err(|error| usage_error("--exec", text, &error));
            parse_result
                .transpose()
                .map(|parse_result| parse_result.map(|command| (text.to_owned(), command)))
        });
        Ok(Self {
            seek_commands,
            exec_commands: exec_commands.collect::<Result<_, _>>()?,
            interactive: args.interactive,
        })
    }
}

fn usage_error(option: &str, text: &str, error: &SyntaxError) -> CliError {
    CliError::usage(format!("{option}:\n{}", syntax_error(text, error)))
}

/// An interactive or scripted debugger session.
pub(crate) struct DebuggerSession<'a> {
    debugger: Debugger,
    output: &'a mut Output,
    /// The file of the run being debugged. The debugger's `save FILE` command must never overwrite
    /// this file.
    input_path: &'a Path,
    /// The command that an empty line repeats.
    last_command: Option<Command>,
}

impl<'a> DebuggerSession<'a> {
    /// Starts a session.
    pub(crate) fn new(debugger: Debugger, output: &'a mut Output, input_path: &'a Path) -> Self {
        Self { debugger, output, input_path, last_command: None }
    }

    /// Executes the commands of the script, then those from standard input.
    pub(crate) fn run(mut self, script: &DebuggerScript) {
        for command in &script.seek_commands {
            if let reply @ Response::Cannot(_) = self.debugger.dispatch(command) {
                self.output.write_styled(&format_response(&self.debugger, &reply));
            }
        }
        if !script.seek_commands.is_empty() && script.exec_commands.is_empty() {
            self.print_position(script.interactive);
        }
        for (text, command) in &script.exec_commands {
            self.echo_command(text);
            if self.execute(command) {
                return;
            }
        }
        if script.interactive {
            match io::stdin().is_terminal() && io::stdout().is_terminal() && self.output.is_stdout() {
                true => self.read_from_terminal(),
                false => self.read_from_pipe(),
            }
        }
    }

    /// Prints the position and state that `--break` or `--to` reached.
    fn print_position(&mut self, interactive: bool) {
        let trace_line_count = if interactive { 0 } else { usize::MAX };
        for command in [Command::Trace(trace_line_count), Command::Where, Command::Print(None)] {
            self.execute(&command);
        }
    }

    /// Reads and executes debugger commands from a terminal, with line editing.
    fn read_from_terminal(&mut self) {
        let config = Config::builder().completion_type(CompletionType::List).auto_add_history(true).build();
        let Ok(mut editor) = Editor::<DebuggerCompleter, DefaultHistory>::with_config(config) else {
            return self.read_from_pipe();
        };
        editor.set_helper(Some(DebuggerCompleter::new(self.debugger.plan().nodes)));
        let mut hint = StyledText::new();
        let has_failed = self.debugger.stop_table().verdict.failures().next().is_some();
        hint.add(Style::Dim, if has_failed { FAILING_RUN_HINT } else { PASSING_RUN_HINT }).end_line();
        self.output.write_styled(&hint);
        loop {
            match editor.readline(&prompt(&self.debugger)) {
                Ok(line) => {
                    if self.execute_line(&line) {
                        return;
                    }
                }
                Err(ReadlineError::Interrupted) => {}
                Err(_) => return,
            }
        }
    }

    /// Reads and executes debugger commands from a pipe. Each line is echoed after a prompt, as with
    /// `--exec`.
    fn read_from_pipe(&mut self) {
        for line in io::stdin().lock().split(b'\n') {
            let Ok(line) = line else { return };
            let line = String::from_utf8_lossy(&line).trim().to_owned();
            self.echo_command(&line);
            if self.execute_line(&line) || self.output.is_closed() {
                return;
            }
        }
    }

    fn echo_command(&mut self, text: &str) {
        let mut output = StyledText::new();
        output.add(Style::Dim, "> ").add(Style::Strong, text.replace(char::is_control, " ")).end_line();
        self.output.write_styled(&output);
    }

    /// Parses and executes a line. Returns true if it ends the session.
    fn execute_line(&mut self, line: &str) -> bool {
        match Command::parse(line, self.debugger.plan().nodes) {
            Ok(Some(command)) => {
                self.last_command = Some(command.clone());
                self.execute(&command)
            }
            Ok(None) => self.last_command.clone().is_some_and(|last_command| self.execute(&last_command)),
            Err(error) => {
                self.output.write_styled(&syntax_error(line, &error));
                false
            }
        }
    }

    /// Executes a command and prints the response. Returns true if it ends the session.
    fn execute(&mut self, command: &Command) -> bool {
        let reply = self.debugger.dispatch(command);
        let save_error = if let Response::Save(file, text) = &reply {
            self.save_scenario(Path::new(file), text).err()
        } else {
            None
        };
        let output = save_error
            .map_or_else(|| format_response(&self.debugger, &reply), |reason| command_error(&reason));
        self.output.write_styled(&output);
        reply == Response::Quit
    }

    /// Writes a scenario to a new file. Refuses to overwrite the debugger's input or any other
    /// existing file.
    fn save_scenario(&self, file: &Path, text: &str) -> Result<(), String> {
        if refuse_to_overwrite_input(Some(file), slice::from_ref(&self.input_path.to_owned()))
            .map_err(print_error)
            .is_err()
        {
            return Err("cannot overwrite the capsule; choose another file name".to_owned());
        }
        if file.is_file() {
            return Err(format!("{} already exists; choose another file name", file.display()));
        }
        let write_result = OutputDestination::open(Some(file)).and_then(|mut destination| {
            destination.write(text.as_bytes())?;
            destination.finish()
        });
        write_result.map_err(|error| format!("cannot write {}: {error}", file.display()))
    }
}
