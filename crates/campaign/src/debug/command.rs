//! The commands of the debugger and their parser.
//!
//! One table lists every command with its names, its arguments and what it does. Parsing, help and completion all read
//! this table.

use crate::debug::breakpoints::{Breakpoint, WatchedValue, abbreviate, parse_node};
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::plan::{Action, Direction, Target};
use whitewater_scenario::predicate::{SyntaxError, nearest};
use whitewater_scenario::scenario::duration;

#[doc(hidden)]
pub use crate::compat::debug_command::*;

/// The longest line that is accepted, in bytes.
const MAX_LINE_BYTES: usize = 2_000;

const DEFAULT_TRACE_LINES: usize = 20;

/// A command to the debugger.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Show the current stop.
    Where,
    /// Move forward by this many stops.
    Step(usize),
    /// Move back by this many stops.
    Back(usize),
    /// Run forward to the next breakpoint or violation, or to the end.
    Continue,
    /// Run back to the previous breakpoint or violation, or to the start.
    ReverseContinue,
    /// Jump to a position in the run.
    Go(GotoTarget),
    /// Add a breakpoint.
    Break(Breakpoint),
    /// List the breakpoints.
    Breaks,
    /// Delete the breakpoint with this number, or all breakpoints.
    Delete(Option<u32>),
    /// Show one node, or all.
    Print(Option<NodeId>),
    /// Show a node's log, starting at an index. Index 0 shows the tail of the log.
    Log(NodeId, Index),
    /// Show the disk of a node.
    Disk(NodeId),
    /// Show the messages in flight.
    Net,
    /// Show the pending client requests.
    Clients,
    /// Show the last lines of the trace up to the current stop.
    Trace(usize),
    /// Show the steps that caused the current stop.
    Cause,
    /// Explain why the run fails.
    Why,
    /// Apply an action to the cluster at the current stop, for a duration or permanently.
    Act(Action, Option<Nanos>),
    /// Drop, hold or deliver the message with this number.
    Message(MessageEdit, usize),
    /// Undo the last change.
    Undo,
    /// Write the run, with all changes, to this file as a scenario.
    Save(String),
    /// List all commands, or describe one.
    Help(Option<&'static CommandSpec>),
    /// Exit the debugger.
    Quit,
}

/// A position in the run to jump to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GotoTarget {
    /// The stop after this many steps.
    Step(u32),
    /// The last stop at or before this virtual time.
    Time(Nanos),
    /// The violation that ended the run, or else the first violation.
    Violation,
    /// The first hit of the breakpoint with this number.
    Hit(u32),
    /// The start of the run.
    Start,
    /// The end of the run.
    End,
}

/// A change to the delivery of an in-flight message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageEdit {
    /// Drop the message.
    Drop,
    /// Hold the message until the cluster settles. If the cluster never settles, the message never arrives.
    Hold,
    /// Deliver the message now.
    Deliver,
}

/// An entry in the table of commands.
pub struct CommandSpec {
    /// The names of the command. Help shows the first one.
    pub names: &'static [&'static str],
    /// The argument synopsis shown in the help.
    pub takes: &'static str,
    /// What the command does.
    pub about: &'static str,
    parse: fn(&mut ArgParser<'_>) -> Result<Command, SyntaxError>,
}

/// Every command, in the order in which help lists them.
pub const COMMANDS: [CommandSpec; 34] = [
    spec(&["s", "step", "n", "next"], "[N]", "go forward N steps or actions", |args| {
        args.count(1).map(Command::Step)
    }),
    spec(&["rs", "reverse-step", "back"], "[N]", "go back N steps or actions", |args| {
        args.count(1).map(Command::Back)
    }),
    spec(&["c", "continue"], "", "run to the next breakpoint or violation", |_| Ok(Command::Continue)),
    spec(&["rc", "reverse-continue"], "", "run back to the previous breakpoint or violation", |_| {
        Ok(Command::ReverseContinue)
    }),
    spec(&["g", "goto"], "STEP|TIME|violation|start|end", "jump within the run", |args| {
        args.goto_target().map(Command::Go)
    }),
    spec(&["where"], "", "show the current step", |_| Ok(Command::Where)),
    spec(
        &["b", "break"],
        "PREDICATE|VALUE changes",
        "set a breakpoint, such as `b count(leaders) > 1`",
        |args| args.breakpoint().map(Command::Break),
    ),
    spec(&["w", "watch"], "leader|n3.commit|term", "stop when a value changes", |args| {
        args.watched_value().map(|value| Command::Break(Breakpoint::Changes(value)))
    }),
    spec(&["breaks"], "", "list breakpoints", |_| Ok(Command::Breaks)),
    spec(&["delete"], "[N]", "delete breakpoint N, or all breakpoints", |args| {
        args.optional_number("a breakpoint number").map(Command::Delete)
    }),
    spec(&["p", "print", "info"], "[NODE]", "show the state of one node, or of all nodes", |args| {
        args.optional_node().map(Command::Print)
    }),
    spec(&["log"], "NODE [INDEX]", "show a log from INDEX, or its tail", |args| {
        Ok(Command::Log(args.node()?, args.optional_number("an index")?.map_or(0, u64::from)))
    }),
    spec(&["disk"], "NODE", "show a node's durable state", |args| args.node().map(Command::Disk)),
    spec(&["net"], "", "list in-flight messages and their numbers", |_| Ok(Command::Net)),
    spec(&["clients"], "", "list pending client requests", |_| Ok(Command::Clients)),
    spec(&["t", "trace", "l", "list"], "[N]", "show the last N trace lines (default 20)", |args| {
        args.count(DEFAULT_TRACE_LINES).map(Command::Trace)
    }),
    spec(&["cause", "bt", "backtrace"], "", "show the chain of events that caused this step", |_| {
        Ok(Command::Cause)
    }),
    spec(&["why"], "", "explain the violation and name the broken rule", |_| Ok(Command::Why)),
    spec(&["crash"], "NODE.. [for TIME]", "crash nodes, modifying the run", |args| {
        args.action(Action::Crash)
    }),
    spec(&["restart"], "NODE..", "restart crashed nodes", |args| args.action(Action::Restart)),
    spec(&["pause"], "NODE.. [for TIME]", "pause nodes", |args| args.action(Action::Pause)),
    spec(&["resume"], "NODE..", "resume paused nodes", |args| args.action(Action::Resume)),
    spec(&["isolate"], "NODE.. [for TIME]", "cut nodes off from the cluster", |args| {
        args.action(|target| Action::Isolate(target, Direction::Both))
    }),
    spec(&["partition"], "NODE.. | NODE.. [for TIME]", "partition the network", |args| args.partition()),
    spec(&["heal"], "", "heal all partitions", |_| Ok(Command::Act(Action::Heal, None))),
    spec(&["timeout"], "NODE..", "trigger an election timeout", |args| args.action(Action::Timeout)),
    spec(&["request"], "NODE..", "send a client write", |args| {
        args.action(|target| Action::Request(target, 1))
    }),
    spec(&["drop"], "MESSAGE", "drop a message, by its number in `net`", |args| {
        args.message_edit(MessageEdit::Drop)
    }),
    spec(&["hold"], "MESSAGE", "hold a message until the settle phase", |args| {
        args.message_edit(MessageEdit::Hold)
    }),
    spec(&["deliver"], "MESSAGE", "deliver a message now", |args| args.message_edit(MessageEdit::Deliver)),
    spec(&["undo"], "", "undo the last change", |_| Ok(Command::Undo)),
    spec(&["save"], "FILE", "save this run as a scenario", |args| args.file().map(Command::Save)),
    spec(&["h", "help", "?"], "[COMMAND]", "list the commands, or explain one", |args| {
        args.help_topic().map(Command::Help)
    }),
    spec(&["q", "quit", "exit"], "", "exit the debugger", |_| Ok(Command::Quit)),
];

const fn spec(
    names: &'static [&'static str],
    synopsis: &'static str,
    description: &'static str,
    parse: fn(&mut ArgParser<'_>) -> Result<Command, SyntaxError>,
) -> CommandSpec {
    CommandSpec { names, takes: synopsis, about: description, parse }
}

impl Command {
    /// Parses a line for a cluster with `nodes` nodes. Returns `None` if the line is empty.
    ///
    /// # Errors
    ///
    /// Returns an error if the line is not a command.
    pub fn parse(line: &str, nodes: u8) -> Result<Option<Self>, SyntaxError> {
        let mut args = ArgParser { line, offset: 0, nodes };
        let Some((offset, name)) = args.next() else { return Ok(None) };
        if line.len() > MAX_LINE_BYTES {
            let message = format!("command too long (max {MAX_LINE_BYTES} bytes)");
            return Err(SyntaxError { at: 0, width: 1, message, help: None });
        }
        let Some(spec) = CommandSpec::find(name) else {
            return Err(unknown_command_error(offset, name));
        };
        let command = (spec.parse)(&mut args)?;
        match args.next() {
            None => Ok(Some(command)),
            Some((offset, word)) => {
                let message = format!("unexpected argument `{}` for `{name}`", abbreviate(word));
                Err(SyntaxError {
                    at: offset,
                    width: word.len(),
                    message,
                    help: Some(format!("usage: {}", spec.usage())),
                })
            }
        }
    }
}

impl CommandSpec {
    /// Finds the command with this name.
    #[must_use]
    pub fn find(name: &str) -> Option<&'static Self> {
        COMMANDS.iter().find(|spec| spec.names.contains(&name))
    }

    /// The names and arguments of the command, as help shows them.
    #[must_use]
    pub fn usage(&self) -> String {
        let text = format!("{} {}", self.names.join("|"), self.takes);
        text.trim_end().to_owned()
    }
}

impl std::fmt::Debug for CommandSpec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Verb").field(&self.names[0]).finish()
    }
}

impl PartialEq for CommandSpec {
    fn eq(&self, other: &Self) -> bool {
        self.names == other.names
    }
}

/// Parses the whitespace-separated arguments of a command line.
struct ArgParser<'a> {
    line: &'a str,
    offset: usize,
    nodes: u8,
}

impl<'a> ArgParser<'a> {
    /// Takes the next word. Returns its position and the word, or `None` at the end of the line.
    fn next(&mut self) -> Option<(usize, &'a str)> {
        let (offset, rest) = self.rest();
        let end = rest.find(char::is_whitespace).unwrap_or(rest.len());
        self.offset = offset + end;
        (end > 0).then(|| (offset, &rest[..end]))
    }

    /// Returns the offset and text of the rest of the line, without consuming it.
    fn rest(&self) -> (usize, &'a str) {
        let rest = self.line[self.offset..].trim_start();
        (self.line.len() - rest.len(), rest.trim_end())
    }

    /// Takes the rest of the line. Returns its position and the text.
    fn take_rest(&mut self) -> (usize, &'a str) {
        let (offset, rest) = self.rest();
        self.offset = self.line.len();
        (offset, rest)
    }

    /// Takes the next word. Returns an error if there is none.
    fn expect(&mut self, expected: &str) -> Result<(usize, &'a str), SyntaxError> {
        self.next().ok_or_else(|| {
            syntax_error(self.line.len(), "", format!("expected {expected}, found the end of the line"))
        })
    }

    fn optional_number(&mut self, expected: &str) -> Result<Option<u32>, SyntaxError> {
        let Some((offset, word)) = self.next() else { return Ok(None) };
        parse_number(word).map(Some).ok_or_else(|| {
            syntax_error(offset, word, format!("expected {expected}, found `{}`", abbreviate(word)))
        })
    }

    fn count(&mut self, default: usize) -> Result<usize, SyntaxError> {
        Ok(self.optional_number("a count")?.map_or(default, |count| count as usize))
    }

    fn node(&mut self) -> Result<NodeId, SyntaxError> {
        let (offset, name) = self.expect("a node such as n3")?;
        parse_node(name, offset, self.nodes)
    }

    fn optional_node(&mut self) -> Result<Option<NodeId>, SyntaxError> {
        if self.rest().1.is_empty() { Ok(None) } else { self.node().map(Some) }
    }

    fn goto_target(&mut self) -> Result<GotoTarget, SyntaxError> {
        let (offset, word) = self.expect("a step, a time such as 2.318s, `violation`, `start` or `end`")?;
        let keywords =
            [("violation", GotoTarget::Violation), ("start", GotoTarget::Start), ("end", GotoTarget::End)];
        if let Some((_, target)) = keywords.iter().find(|(name, _)| *name == word) {
            return Ok(*target);
        }
        if let Some(step) = parse_number(word) {
            return Ok(GotoTarget::Step(step));
        }
        duration::parse(word).map(GotoTarget::Time).map_err(|_| {
            let message = format!(
                "expected a step, a time such as 2.318s, `violation`, `start` or `end`, found `{}`",
                abbreviate(word)
            );
            let help =
                nearest(word, keywords.map(|(name, _)| name)).map(|word| format!("did you mean `{word}`?"));
            SyntaxError { help, ..syntax_error(offset, word, message) }
        })
    }

    fn breakpoint(&mut self) -> Result<Breakpoint, SyntaxError> {
        let (offset, text) = self.take_rest();
        Breakpoint::parse(text, self.nodes).map_err(|error| SyntaxError { at: offset + error.at, ..error })
    }

    fn watched_value(&mut self) -> Result<WatchedValue, SyntaxError> {
        let (offset, text) = self.expect("a value to watch, such as `leader`, `term` or `n3.commit`")?;
        WatchedValue::parse(text, self.nodes).map_err(|error| SyntaxError { at: offset + error.at, ..error })
    }

    fn file(&mut self) -> Result<String, SyntaxError> {
        match self.take_rest() {
            (offset, "") => {
                Err(syntax_error(offset, "", "expected a file name, found the end of the line".to_owned()))
            }
            (_, file) => Ok(file.to_owned()),
        }
    }

    fn help_topic(&mut self) -> Result<Option<&'static CommandSpec>, SyntaxError> {
        let Some((offset, word)) = self.next() else { return Ok(None) };
        CommandSpec::find(word).map(Some).ok_or_else(|| unknown_command_error(offset, word))
    }

    fn message_edit(&mut self, edit: MessageEdit) -> Result<Command, SyntaxError> {
        let expected = "a message number from `net`";
        let (offset, word) = self.expect(expected)?;
        let number = parse_number(word.trim_start_matches('#'));
        let number = number.ok_or_else(|| {
            syntax_error(offset, word, format!("expected {expected}, found `{}`", abbreviate(word)))
        })?;
        Ok(Command::Message(edit, number as usize))
    }

    /// Parses a list of nodes and an optional `for DURATION`, and builds the action on those nodes.
    fn action(&mut self, action: impl Fn(Target) -> Action) -> Result<Command, SyntaxError> {
        let mut nodes = self.node()?.bit();
        loop {
            match self.next() {
                None => return Ok(Command::Act(action(Target::Nodes(nodes)), None)),
                Some((offset, "for")) => {
                    let action = action(Target::Nodes(nodes));
                    return Ok(Command::Act(action.clone(), Some(self.action_duration(&action, offset)?)));
                }
                Some((offset, name)) => nodes |= parse_node(name, offset, self.nodes)?.bit(),
            }
        }
    }

    /// Parses the duration after `for`. Returns an error if the action cannot have a duration.
    fn action_duration(&mut self, action: &Action, offset: usize) -> Result<Nanos, SyntaxError> {
        let can_end = matches!(
            action,
            Action::Crash(_) | Action::Pause(_) | Action::Isolate(..) | Action::Partition(_)
        );
        if !can_end {
            return Err(syntax_error(
                offset,
                "for",
                "`for` applies only to crash, pause, isolate and partition".to_owned(),
            ));
        }
        let (offset, word) = self.expect("a duration such as 500ms")?;
        let nanos = duration::parse(word).ok().filter(|nanos| *nanos > 0);
        nanos.ok_or_else(|| {
            syntax_error(
                offset,
                word,
                format!("expected a duration such as 500ms, found `{}`", abbreviate(word)),
            )
        })
    }

    fn partition(&mut self) -> Result<Command, SyntaxError> {
        let mut groups = vec![0];
        loop {
            let word = self.next();
            let action = || Action::Partition(groups.iter().copied().filter(|group| *group != 0).collect());
            match word {
                None | Some((_, "for")) if groups == [0] => {
                    let message = "expected a node such as n3".to_owned();
                    return Err(syntax_error(self.line.len(), "", message));
                }
                None => return Ok(Command::Act(action(), None)),
                Some((offset, "for")) => {
                    return Ok(Command::Act(action(), Some(self.action_duration(&action(), offset)?)));
                }
                Some((_, "|")) => groups.push(0),
                Some((offset, name)) => {
                    let bit = parse_node(name, offset, self.nodes)?.bit();
                    if groups.iter().any(|group| group & bit != 0) {
                        return Err(syntax_error(offset, name, format!("{name} is already in a group")));
                    }
                    *groups.last_mut().expect("there is a group from the beginning") |= bit;
                }
            }
        }
    }
}

/// The error for an unknown command. It suggests a command that begins with this name or has a similar spelling.
fn unknown_command_error(offset: usize, name: &str) -> SyntaxError {
    let names = || COMMANDS.iter().flat_map(|spec| spec.names.iter().copied());
    let prefix_match = names().find(|candidate| candidate.starts_with(name));
    let help = prefix_match.or_else(|| nearest(name, names())).map(|word| format!("did you mean `{word}`?"));
    let message = format!("unknown command `{}`; type `help` for a list", abbreviate(name));
    SyntaxError { help, ..syntax_error(offset, name, message) }
}

/// Parses a whole number. Commas between digits are allowed.
fn parse_number(word: &str) -> Option<u32> {
    let digits: String = word.chars().filter(|c| *c != ',').collect();
    digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse().ok()).flatten()
}

fn syntax_error(offset: usize, word: &str, message: String) -> SyntaxError {
    SyntaxError { at: offset, width: word.len().max(1), message, help: None }
}
