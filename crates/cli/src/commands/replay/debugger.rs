//! The options `-i`, `--exec`, `--to` and `--break` of `replay`: a debugger for one run.
//!
//! This module reads commands, from a terminal with line editing, from a pipe or from the command line, and prints the
//! answers. The debugger itself is in the crate `whitewater_campaign`.

use crate::args::Replay;
use crate::commands::replay::completion::Completion;
use crate::error::Error;
use crate::output::destination::Place;
use crate::output::{Output, print_error, spare_inputs};
use rustyline::error::ReadlineError;
use rustyline::history::DefaultHistory;
use rustyline::{CompletionType, Config, Editor};
use std::io::{self, BufRead, IsTerminal};
use std::path::Path;
use std::slice;
use whitewater_campaign::debug::command::{Command, Goal};
use whitewater_campaign::debug::{Answer, Debugger, Input};
use whitewater_report::debug::{answer, cannot, mistaken, prompt, response};
use whitewater_report::page::{Page, Style};
use whitewater_scenario::predicate::Mistake;

/// The first line at the prompt.
const HINT: &str = "  Type `why` for an explanation, `g violation` to jump to it, or `help`.";

/// The same for a run without a violation.
const PASSING_HINT: &str = "  Type `s` to step, `g STEP` to jump, `p` to see the nodes, or `help`.";

/// The debugger commands from the command line. They are parsed before anything runs.
pub(crate) struct Script {
    /// Commands that go to the first place.
    opening: Vec<Input>,
    /// Commands to carry out there, each with its text.
    exec: Vec<(String, Input)>,
    /// Whether to read more commands from standard input.
    interactive: bool,
}

/// Returns true if the arguments ask for the debugger.
pub(crate) fn is_wanted(replay: &Replay) -> bool {
    replay.interactive || replay.exec.is_some() || replay.to.is_some() || replay.break_at.is_some()
}

impl Script {
    /// Parses the arguments, for a cluster with `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if an argument is not valid.
    pub(crate) fn of(replay: &Replay, nodes: u8) -> Result<Self, Error> {
        let mut opening = Vec::new();
        if let Some(text) = &replay.break_at {
            let trap = Input::breakpoint(text, nodes).map_err(|mistake| refuse("--break", text, &mistake))?;
            opening.extend([trap, Command::Go(Goal::Hit(1)).into()]);
        }
        opening.extend(replay.to.map(|step| Input::from(Command::Go(Goal::Step(step)))));
        let exec = replay.exec.as_deref().unwrap_or("").split(';');
        let exec = exec.filter_map(|text| {
            let text = text.trim();
            let read = Input::parse(text, nodes).map_err(|mistake| refuse("--exec", text, &mistake));
            read.transpose().map(|read| read.map(|command| (text.to_owned(), command)))
        });
        Ok(Self { opening, exec: exec.collect::<Result<_, _>>()?, interactive: replay.interactive })
    }
}

fn refuse(option: &str, text: &str, mistake: &Mistake) -> Error {
    Error::usage(format!("{option}:\n{}", mistaken(text, mistake)))
}

/// A debugger and the output for its answers.
pub(crate) struct Session<'a> {
    debugger: Debugger,
    output: &'a mut Output,
    /// The capsule, which must never be overwritten.
    capsule: &'a Path,
    /// The command that an empty line repeats.
    last: Option<Input>,
}

impl<'a> Session<'a> {
    /// Starts a session.
    pub(crate) fn new(debugger: Debugger, output: &'a mut Output, capsule: &'a Path) -> Self {
        Self { debugger, output, capsule, last: None }
    }

    /// Carries out the commands of the script, then those from standard input.
    pub(crate) fn run(mut self, script: &Script) {
        for command in &script.opening {
            if let told @ Answer::Cannot(_) = self.debugger.execute(command) {
                self.output.page(&answer(&self.debugger, &told));
            }
        }
        if !script.opening.is_empty() && script.exec.is_empty() {
            self.arrived(script.interactive);
        }
        for (text, command) in &script.exec {
            self.echo(text);
            if self.obey(command) {
                return;
            }
        }
        if script.interactive {
            match io::stdin().is_terminal() && io::stdout().is_terminal() && self.output.is_standard() {
                true => self.edit_lines(),
                false => self.read_lines(),
            }
        }
    }

    /// Prints the place to which the options have led.
    fn arrived(&mut self, interactive: bool) {
        let lines = if interactive { 0 } else { usize::MAX };
        for command in [Command::Trace(lines), Command::Where, Command::Print(None)] {
            self.obey(&command.into());
        }
    }

    /// Reads lines from a terminal.
    fn edit_lines(&mut self) {
        let config = Config::builder().completion_type(CompletionType::List).auto_add_history(true).build();
        let Ok(mut editor) = Editor::<Completion, DefaultHistory>::with_config(config) else {
            return self.read_lines();
        };
        editor.set_helper(Some(Completion::of(self.debugger.plan().nodes)));
        let mut hint = Page::new();
        let has_failed = self.debugger.recording().verdict.failures().next().is_some();
        hint.add(Style::Dim, if has_failed { HINT } else { PASSING_HINT }).end_line();
        self.output.page(&hint);
        loop {
            match editor.readline(&prompt(&self.debugger)) {
                Ok(line) => {
                    if self.line(&line) {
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
            if self.line(&line) || self.output.is_closed() {
                return;
            }
        }
    }

    fn echo(&mut self, text: &str) {
        let mut page = Page::new();
        page.add(Style::Dim, "> ").add(Style::Strong, text.replace(char::is_control, " ")).end_line();
        self.output.page(&page);
    }

    /// Carries out a line. Returns true if it ends the session.
    fn line(&mut self, line: &str) -> bool {
        match Input::parse(line, self.debugger.plan().nodes) {
            Ok(Some(command)) => {
                self.last = Some(command.clone());
                self.obey(&command)
            }
            Ok(None) => self.last.clone().is_some_and(|last| self.obey(&last)),
            Err(mistake) => {
                self.output.page(&mistaken(line, &mistake));
                false
            }
        }
    }

    /// Carries out a command and prints the answer. Returns true if it ends the session.
    fn obey(&mut self, command: &Input) -> bool {
        let told = self.debugger.execute(command);
        let refused =
            if let Answer::Save(file, text) = &told { self.save(Path::new(file), text).err() } else { None };
        let page = refused.map_or_else(|| response(&self.debugger, command, &told), |why| cannot(&why));
        self.output.page(&page);
        told == Answer::Quit
    }

    /// Writes a scenario to a new file. It never overwrites the capsule or another file.
    fn save(&self, file: &Path, text: &str) -> Result<(), String> {
        if spare_inputs(Some(file), slice::from_ref(&self.capsule.to_owned())).map_err(print_error).is_err() {
            return Err("cannot overwrite the capsule; choose another file name".to_owned());
        }
        if file.is_file() {
            return Err(format!("{} already exists; choose another file name", file.display()));
        }
        let written = Place::open(Some(file)).and_then(|mut place| {
            place.write(text.as_bytes())?;
            place.finish()
        });
        written.map_err(|error| format!("cannot write {}: {error}", file.display()))
    }
}
