//! The commands of the debugger and their parser.
//!
//! One table lists every command with its names, arguments and description. Parsing, help and
//! completion all read this table.

use crate::debug::breakpoints::{Breakpoint, WatchedValue, parse_node, truncate_for_error};
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::plan::{Action, Direction, Target};
use whitewater_scenario::predicate::{SyntaxError, closest_match};
use whitewater_scenario::scenario::duration;

/// The longest line that is accepted, in bytes.
const MAX_LINE_BYTES: usize = 2_000;

const DEFAULT_TRACE_LINES: usize = 20;

/// A command to the debugger.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Show the debugger's current position in the run.
    Where,
    /// Move forward by this many simulation steps or injected actions, such as crashes.
    Step(usize),
    /// Move back by this many stops (simulation steps or injected actions).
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
    /// Show this many of the trace lines that precede the current position.
    Trace(usize),
    /// Show the chain of events that caused the current step.
    Cause,
    /// Explain why the run fails.
    Why,
    /// Inject an action, such as a crash, at the current position, for a duration or permanently.
    Act(Action, Option<Nanos>),
    /// Drop, hold or deliver the in-flight message with this number, as listed by the `net` command.
    Message(MessageEdit, usize),
    /// Undo the user's most recent edit to the run.
    Undo,
    /// Write the run, including the user's edits, to this file as a scenario.
    Save(String),
    /// List all commands, or describe one.
    Help(Option<&'static CommandSpec>),
    /// Exit the debugger.
    Quit,
}

/// A position in the run to jump to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GotoTarget {
    /// The position after this many simulation steps.
    Step(u32),
    /// The last position at or before this virtual time.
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
    /// Delay the message until the last phase of the run, in which faults have ended. If the run has no
    /// such phase, the message never arrives.
    Hold,
    /// Deliver the message now.
    Deliver,
}

/// The definition of a debugger command: its names, help text and argument parser.
pub struct CommandSpec {
    /// The names of the command. Help shows the first one.
    pub names: &'static [&'static str],
    /// The argument synopsis shown in the help.
    pub takes: &'static str,
    /// What the command does.
    pub about: &'static str,
    parse_args: fn(&mut ArgParser<'_>) -> Result<Command, SyntaxError>,
}

/// Every command, in the order in which help lists them.
pub const COMMANDS: [CommandSpec; 34] = [
    define_command(&["s", "step", "n", "next"], "[N]", "go forward N steps or actions", |args| {
        args.optional_count(1).map(Command::Step)
    }),
    define_command(&["rs", "reverse-step", "back"], "[N]", "go back N steps or actions", |args| {
        args.optional_count(1).map(Command::Back)
    }),
    define_command(&["c", "continue"], "", "run to the next breakpoint or violation", |_| {
        Ok(Command::Continue)
    }),
    define_command(
        &["rc", "reverse-continue"],
        "",
        "run back to the previous breakpoint or violation",
        |_| Ok(Command::ReverseContinue),
    ),
    define_command(&["g", "goto"], "STEP|TIME|violation|start|end", "jump within the run", |args| {
        args.parse_goto_target().map(Command::Go)
    }),
    define_command(&["where"], "", "show the current step", |_| Ok(Command::Where)),
    define_command(
        &["b", "break"],
        "PREDICATE|VALUE changes",
        "set a breakpoint, such as `b count(leaders) > 1`",
        |args| args.breakpoint().map(Command::Break),
    ),
    define_command(&["w", "watch"], "leader|n3.commit|term", "stop when a value changes", |args| {
        args.parse_watched_value().map(|value| Command::Break(Breakpoint::Changes(value)))
    }),
    define_command(&["breaks"], "", "list breakpoints", |_| Ok(Command::Breaks)),
    define_command(&["delete"], "[N]", "delete breakpoint N, or all breakpoints", |args| {
        args.optional_number("a breakpoint number").map(Command::Delete)
    }),
    define_command(
        &["p", "print", "info"],
        "[NODE]",
        "show the state of one node, or of all nodes",
        |args| args.optional_node().map(Command::Print),
    ),
    define_command(&["log"], "NODE [INDEX]", "show a log from INDEX, or its tail", |args| {
        Ok(Command::Log(args.parse_node_arg()?, args.optional_number("an index")?.map_or(0, u64::from)))
    }),
    define_command(&["disk"], "NODE", "show a node's durable state", |args| {
        args.parse_node_arg().map(Command::Disk)
    }),
    define_command(&["net"], "", "list in-flight messages and their numbers", |_| Ok(Command::Net)),
    define_command(&["clients"], "", "list pending client requests", |_| Ok(Command::Clients)),
    define_command(&["t", "trace", "l", "list"], "[N]", "show the last N trace lines (default 20)", |args| {
        args.optional_count(DEFAULT_TRACE_LINES).map(Command::Trace)
    }),
    define_command(
        &["cause", "bt", "backtrace"],
        "",
        "show the chain of events that caused this step",
        |_| Ok(Command::Cause),
    ),
    define_command(&["why"], "", "explain the violation and name the broken rule", |_| Ok(Command::Why)),
    define_command(&["crash"], "NODE.. [for TIME]", "crash nodes, modifying the run", |args| {
        args.parse_node_action(Action::Crash)
    }),
    define_command(&["restart"], "NODE..", "restart crashed nodes", |args| {
        args.parse_node_action(Action::Restart)
    }),
    define_command(&["pause"], "NODE.. [for TIME]", "pause nodes", |args| {
        args.parse_node_action(Action::Pause)
    }),
    define_command(&["resume"], "NODE..", "resume paused nodes", |args| {
        args.parse_node_action(Action::Resume)
    }),
    define_command(&["isolate"], "NODE.. [for TIME]", "cut nodes off from the cluster", |args| {
        args.parse_node_action(|target| Action::Isolate(target, Direction::Both))
    }),
    define_command(&["partition"], "NODE.. | NODE.. [for TIME]", "partition the network", |args| {
        args.parse_partition_action()
    }),
    define_command(&["heal"], "", "heal all partitions", |_| Ok(Command::Act(Action::Heal, None))),
    define_command(&["timeout"], "NODE..", "trigger an election timeout", |args| {
        args.parse_node_action(Action::Timeout)
    }),
    define_command(&["request"], "NODE..", "send a client write", |args| {
        args.parse_node_action(|target| Action::Request(target, 1))
    }),
    define_command(&["drop"], "MESSAGE", "drop a message, by its number in `net`", |args| {
        args.parse_message_edit(MessageEdit::Drop)
    }),
    define_command(&["hold"], "MESSAGE", "hold a message until the recovery check", |args| {
        args.parse_message_edit(MessageEdit::Hold)
    }),
    define_command(&["deliver"], "MESSAGE", "deliver a message now", |args| {
        args.parse_message_edit(MessageEdit::Deliver)
    }),
    define_command(&["undo"], "", "undo the last change", |_| Ok(Command::Undo)),
    define_command(&["save"], "FILE", "save this run as a scenario", |args| {
        args.file_name().map(Command::Save)
    }),
    define_command(&["h", "help", "?"], "[COMMAND]", "list the commands, or explain one", |args| {
        args.parse_help_topic().map(Command::Help)
    }),
    define_command(&["q", "quit", "exit"], "", "exit the debugger", |_| Ok(Command::Quit)),
];

const fn define_command(
    names: &'static [&'static str],
    synopsis: &'static str,
    description: &'static str,
    parse_args: fn(&mut ArgParser<'_>) -> Result<Command, SyntaxError>,
) -> CommandSpec {
    CommandSpec { names, takes: synopsis, about: description, parse_args }
}

impl Command {
    /// Parses a line for a cluster with `node_count` nodes. Returns `None` if the line is empty.
    ///
    /// # Errors
    ///
    /// Returns an error if the line is not a command.
    pub fn parse(line: &str, node_count: u8) -> Result<Option<Self>, SyntaxError> {
        let mut args = ArgParser { line, offset: 0, node_count };
        let Some((offset, name)) = args.next_word() else { return Ok(None) };
        if line.len() > MAX_LINE_BYTES {
            let message = format!("command too long (max {MAX_LINE_BYTES} bytes)");
            return Err(SyntaxError { at: 0, width: 1, message, help: None });
        }
        let Some(command_spec) = CommandSpec::find(name) else {
            return Err(unknown_command_error(offset, name));
        };
        let command = (command_spec.parse_args)(&mut args)?;
        match args.next_word() {
            None => Ok(Some(command)),
            Some((offset, word)) => {
                let message = format!("unexpected argument `{}` for `{name}`", truncate_for_error(word));
                Err(SyntaxError {
                    at: offset,
                    width: word.len(),
                    message,
                    help: Some(format!("usage: {}", command_spec.usage())),
                })
            }
        }
    }
}

impl CommandSpec {
    /// Finds the command with this name.
    #[must_use]
    pub fn find(name: &str) -> Option<&'static Self> {
        COMMANDS.iter().find(|command_spec| command_spec.names.contains(&name))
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
        f.debug_tuple("CommandSpec").field(&self.names[0]).finish()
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
    node_count: u8,
}

impl<'a> ArgParser<'a> {
    /// Consumes the next word and returns it with its byte offset. Returns `None` at the end of the line.
    fn next_word(&mut self) -> Option<(usize, &'a str)> {
        let (offset, remaining) = self.peek_rest();
        let word_len = remaining.find(char::is_whitespace).unwrap_or(remaining.len());
        self.offset = offset + word_len;
        (word_len > 0).then(|| (offset, &remaining[..word_len]))
    }

    /// Returns the offset and text of the rest of the line, without consuming it.
    fn peek_rest(&self) -> (usize, &'a str) {
        let remaining = self.line[self.offset..].trim_start();
        (self.line.len() - remaining.len(), remaining.trim_end())
    }

    /// Consumes the rest of the line and returns it with its byte offset.
    fn take_rest(&mut self) -> (usize, &'a str) {
        let (offset, remaining) = self.peek_rest();
        self.offset = self.line.len();
        (offset, remaining)
    }

    /// Takes the next word. Returns an error if there is none.
    fn expect_word(&mut self, argument_description: &str) -> Result<(usize, &'a str), SyntaxError> {
        self.next_word().ok_or_else(|| {
            syntax_error(
                self.line.len(),
                "",
                format!("expected {argument_description}, found the end of the line"),
            )
        })
    }

    fn optional_number(&mut self, argument_description: &str) -> Result<Option<u32>, SyntaxError> {
        let Some((offset, word)) = self.next_word() else { return Ok(None) };
        parse_number(word).map(Some).ok_or_else(|| {
            syntax_error(
                offset,
                word,
                format!("expected {argument_description}, found `{}`", truncate_for_error(word)),
            )
        })
    }

    fn optional_count(&mut self, default: usize) -> Result<usize, SyntaxError> {
        Ok(self.optional_number("a count")?.map_or(default, |count| count as usize))
    }

    fn parse_node_arg(&mut self) -> Result<NodeId, SyntaxError> {
        let (offset, name) = self.expect_word("a node such as n3")?;
        parse_node(name, offset, self.node_count)
    }

    fn optional_node(&mut self) -> Result<Option<NodeId>, SyntaxError> {
        if self.peek_rest().1.is_empty() { Ok(None) } else { self.parse_node_arg().map(Some) }
    }

    fn parse_goto_target(&mut self) -> Result<GotoTarget, SyntaxError> {
        let (offset, word) =
            self.expect_word("a step, a time such as 2.318s, `violation`, `start` or `end`")?;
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
                truncate_for_error(word)
            );
            let help = closest_match(word, keywords.map(|(name, _)| name))
                .map(|word| format!("did you mean `{word}`?"));
            SyntaxError { help, ..syntax_error(offset, word, message) }
        })
    }

    fn breakpoint(&mut self) -> Result<Breakpoint, SyntaxError> {
        let (offset, text) = self.take_rest();
        Breakpoint::parse(text, self.node_count)
            .map_err(|error| SyntaxError { at: offset + error.at, ..error })
    }

    fn parse_watched_value(&mut self) -> Result<WatchedValue, SyntaxError> {
        let (offset, text) = self.expect_word("a value to watch, such as `leader`, `term` or `n3.commit`")?;
        WatchedValue::parse(text, self.node_count)
            .map_err(|error| SyntaxError { at: offset + error.at, ..error })
    }

    fn file_name(&mut self) -> Result<String, SyntaxError> {
        match self.take_rest() {
            (offset, "") => {
                Err(syntax_error(offset, "", "expected a file name, found the end of the line".to_owned()))
            }
            (_, file_name) => Ok(file_name.to_owned()),
        }
    }

    fn parse_help_topic(&mut self) -> Result<Option<&'static CommandSpec>, SyntaxError> {
        let Some((offset, word)) = self.next_word() else { return Ok(None) };
        CommandSpec::find(word).map(Some).ok_or_else(|| unknown_command_error(offset, word))
    }

    fn parse_message_edit(&mut self, edit: MessageEdit) -> Result<Command, SyntaxError> {
        let argument_description = "a message number from `net`";
        let (offset, word) = self.expect_word(argument_description)?;
        let number = parse_number(word.trim_start_matches('#'));
        let number = number.ok_or_else(|| {
            syntax_error(
                offset,
                word,
                format!("expected {argument_description}, found `{}`", truncate_for_error(word)),
            )
        })?;
        Ok(Command::Message(edit, number as usize))
    }

    /// Parses a list of nodes and an optional `for DURATION`, and builds the action on those nodes.
    fn parse_node_action(&mut self, make_action: impl Fn(Target) -> Action) -> Result<Command, SyntaxError> {
        let mut node_mask = self.parse_node_arg()?.bit();
        loop {
            match self.next_word() {
                None => return Ok(Command::Act(make_action(Target::Nodes(node_mask)), None)),
                Some((offset, "for")) => {
                    let action = make_action(Target::Nodes(node_mask));
                    return Ok(Command::Act(
                        action.clone(),
                        Some(self.parse_action_duration(&action, offset)?),
                    ));
                }
                Some((offset, name)) => node_mask |= parse_node(name, offset, self.node_count)?.bit(),
            }
        }
    }

    /// Parses the duration after `for`. Returns an error if the action cannot have a duration.
    fn parse_action_duration(&mut self, action: &Action, offset: usize) -> Result<Nanos, SyntaxError> {
        let allows_duration = matches!(
            action,
            Action::Crash(_) | Action::Pause(_) | Action::Isolate(..) | Action::Partition(_)
        );
        if !allows_duration {
            return Err(syntax_error(
                offset,
                "for",
                "`for` applies only to crash, pause, isolate and partition".to_owned(),
            ));
        }
        let (offset, word) = self.expect_word("a duration such as 500ms")?;
        let nanos = duration::parse(word).ok().filter(|nanos| *nanos > 0);
        nanos.ok_or_else(|| {
            syntax_error(
                offset,
                word,
                format!("expected a duration such as 500ms, found `{}`", truncate_for_error(word)),
            )
        })
    }

    fn parse_partition_action(&mut self) -> Result<Command, SyntaxError> {
        let mut group_masks = vec![0];
        loop {
            let word = self.next_word();
            let make_action = || {
                Action::Partition(group_masks.iter().copied().filter(|group_mask| *group_mask != 0).collect())
            };
            match word {
                None | Some((_, "for")) if group_masks == [0] => {
                    let message = "expected a node such as n3".to_owned();
                    return Err(syntax_error(self.line.len(), "", message));
                }
                None => return Ok(Command::Act(make_action(), None)),
                Some((offset, "for")) => {
                    return Ok(Command::Act(
                        make_action(),
                        Some(self.parse_action_duration(&make_action(), offset)?),
                    ));
                }
                Some((_, "|")) => group_masks.push(0),
                Some((offset, name)) => {
                    let node_bit = parse_node(name, offset, self.node_count)?.bit();
                    if group_masks.iter().any(|group_mask| group_mask & node_bit != 0) {
                        return Err(syntax_error(offset, name, format!("{name} is already in a group")));
                    }
                    *group_masks.last_mut().expect("there is a group from the beginning") |= node_bit;
                }
            }
        }
    }
}

/// Builds the error for an unknown command. The error suggests a command that starts with `name` or
/// has a similar spelling.
fn unknown_command_error(offset: usize, name: &str) -> SyntaxError {
    let command_names = || COMMANDS.iter().flat_map(|command_spec| command_spec.names.iter().copied());
    let prefix_match = command_names().find(|candidate| candidate.starts_with(name));
    let help = prefix_match
        .or_else(|| closest_match(name, command_names()))
        .map(|word| format!("did you mean `{word}`?"));
    let message = format!("unknown command `{}`; type `help` for a list", truncate_for_error(name));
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
