//! The options `-i`, `--exec`, `--to` and `--break` of `replay`: a debugger for one run.
//!
//! This module reads commands, from a terminal with line editing, from a pipe or from the command line, and prints the
//! answers. The debugger itself is in the crate `whitewater_campaign`.

use crate::args::Replay;
use crate::commands::replay::completion::Completion;
use crate::error::Error;
use crate::output::destination::Destination;
use crate::output::{Output, print_error, protect_inputs};
use rustyline::error::ReadlineError;
use rustyline::history::DefaultHistory;
use rustyline::{CompletionType, Config, Editor};
use std::io::{self, BufRead, IsTerminal};
use std::path::Path;
use std::slice;
use whitewater_campaign::debug::command::{Command, GotoTarget};
use whitewater_campaign::debug::{Debugger, Input, Response};
use whitewater_report::debugger::{answer, command_error, prompt, response, syntax_error};
use whitewater_report::styled::{Style, StyledText};
use whitewater_scenario::predicate::SyntaxError;

/// The hint that is printed above the first prompt.
const HINT: &str = "  Type `why` for an explanation, `g violation` to jump to it, or `help`.";

/// The hint for a run without a violation.
const PASSING_HINT: &str = "  Type `s` to step, `g STEP` to jump, `p` to see the nodes, or `help`.";

/// The debugger commands from the command line. They are parsed before anything runs.
pub(crate) struct Script {
    /// The commands that move to the initial position, from `--break` and `--to`.
    setup: Vec<Input>,
    /// The `--exec` commands to run from there, each with its source text.
    exec: Vec<(String, Input)>,
    /// Whether to read more commands from standard input.
    interactive: bool,
}

/// Returns true if the arguments ask for the debugger.
pub(crate) fn wants_debugger(replay: &Replay) -> bool {
    replay.interactive || replay.exec.is_some() || replay.to.is_some() || replay.break_at.is_some()
}

impl Script {
    /// Parses the arguments, for a cluster with `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if an argument is not valid.
    pub(crate) fn parse(replay: &Replay, nodes: u8) -> Result<Self, Error> {
        let mut setup = Vec::new();
        if let Some(text) = &replay.break_at {
            let breakpoint =
                Input::breakpoint(text, nodes).map_err(|error| usage_error("--break", text, &error))?;
            setup.extend([breakpoint, Command::Go(GotoTarget::Hit(1)).into()]);
        }
        setup.extend(replay.to.map(|step| Input::from(Command::Go(GotoTarget::Step(step)))));
        let exec = replay.exec.as_deref().unwrap_or("").split(';');
        let exec = exec.filter_map(|text| {
            let text = text.trim();
            let parsed = Input::parse(text, nodes).map_err(|error| usage_error("--exec", text, &error));
            parsed.transpose().map(|parsed| parsed.map(|command| (text.to_owned(), command)))
        });
        Ok(Self { setup, exec: exec.collect::<Result<_, _>>()?, interactive: replay.interactive })
    }
}

fn usage_error(option: &str, text: &str, error: &SyntaxError) -> Error {
    Error::usage(format!("{option}:\n{}", syntax_error(text, error)))
}

/// An interactive or scripted debugger session.
pub(crate) struct Session<'a> {
    debugger: Debugger,
    output: &'a mut Output,
    /// The capsule, which must never be overwritten.
    capsule: &'a Path,
    /// The command that an empty line repeats.
    last_command: Option<Input>,
}

impl<'a> Session<'a> {
    /// Starts a session.
    pub(crate) fn new(debugger: Debugger, output: &'a mut Output, capsule: &'a Path) -> Self {
        Self { debugger, output, capsule, last_command: None }
    }

    /// Executes the commands of the script, then those from standard input.
    pub(crate) fn run(mut self, script: &Script) {
        for command in &script.setup {
            if let reply @ Response::Cannot(_) = self.debugger.execute(command) {
                self.output.write_styled(&answer(&self.debugger, &reply));
            }
        }
        if !script.setup.is_empty() && script.exec.is_empty() {
            self.print_position(script.interactive);
        }
        for (text, command) in &script.exec {
            self.echo(text);
            if self.execute(command) {
                return;
            }
        }
        if script.interactive {
            match io::stdin().is_terminal() && io::stdout().is_terminal() && self.output.is_stdout() {
                true => self.edit_lines(),
                false => self.read_lines(),
            }
        }
    }

    /// Prints the position and state that `--break` or `--to` reached.
    fn print_position(&mut self, interactive: bool) {
        let lines = if interactive { 0 } else { usize::MAX };
        for command in [Command::Trace(lines), Command::Where, Command::Print(None)] {
            self.execute(&command.into());
        }
    }

    /// Reads lines from a terminal.
    fn edit_lines(&mut self) {
        let config = Config::builder().completion_type(CompletionType::List).auto_add_history(true).build();
        let Ok(mut editor) = Editor::<Completion, DefaultHistory>::with_config(config) else {
            return self.read_lines();
        };
        editor.set_helper(Some(Completion::new(self.debugger.plan().nodes)));
        let mut hint = StyledText::new();
        let has_failed = self.debugger.stop_index().verdict.failures().next().is_some();
        hint.add(Style::Dim, if has_failed { HINT } else { PASSING_HINT }).end_line();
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

    /// Reads lines from a pipe. Each is printed after a prompt, as with `--exec`.
    fn read_lines(&mut self) {
        for line in io::stdin().lock().split(b'\n') {
            let Ok(line) = line else { return };
            let line = String::from_utf8_lossy(&line).trim().to_owned();
            self.echo(&line);
            if self.execute_line(&line) || self.output.is_closed() {
                return;
            }
        }
    }

    fn echo(&mut self, text: &str) {
        let mut output = StyledText::new();
        output.add(Style::Dim, "> ").add(Style::Strong, text.replace(char::is_control, " ")).end_line();
        self.output.write_styled(&output);
    }

    /// Parses and executes a line. Returns true if it ends the session.
    fn execute_line(&mut self, execute_line: &str) -> bool {
        match Input::parse(execute_line, self.debugger.plan().nodes) {
            Ok(Some(command)) => {
                self.last_command = Some(command.clone());
                self.execute(&command)
            }
            Ok(None) => self.last_command.clone().is_some_and(|last_command| self.execute(&last_command)),
            Err(error) => {
                self.output.write_styled(&syntax_error(execute_line, &error));
                false
            }
        }
    }

    /// Executes a command and prints the response. Returns true if it ends the session.
    fn execute(&mut self, command: &Input) -> bool {
        let reply = self.debugger.execute(command);
        let save_error = if let Response::Save(file, text) = &reply {
            self.save(Path::new(file), text).err()
        } else {
            None
        };
        let output = save_error
            .map_or_else(|| response(&self.debugger, command, &reply), |reason| command_error(&reason));
        self.output.write_styled(&output);
        reply == Response::Quit
    }

    /// Writes a scenario to a new file. It never overwrites the capsule or another file.
    fn save(&self, file: &Path, text: &str) -> Result<(), String> {
        if protect_inputs(Some(file), slice::from_ref(&self.capsule.to_owned())).map_err(print_error).is_err()
        {
            return Err("cannot overwrite the capsule; choose another file name".to_owned());
        }
        if file.is_file() {
            return Err(format!("{} already exists; choose another file name", file.display()));
        }
        let written = Destination::open(Some(file)).and_then(|mut destination| {
            destination.write(text.as_bytes())?;
            destination.finish()
        });
        written.map_err(|error| format!("cannot write {}: {error}", file.display()))
    }
}
