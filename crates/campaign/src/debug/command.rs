//! The commands of the debugger and their parser.
//!
//! One table lists every command with its names, its arguments and what it does. Parsing, help and completion all read
//! this table.

use crate::debug::breakpoints::{Trap, Watched, node, shortened};
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::plan::{Act, Direction, Target};
use whitewater_scenario::predicate::{Mistake, nearest};
use whitewater_scenario::scenario::duration;

/// The longest line that is accepted, in bytes.
const LONGEST: usize = 2_000;

/// How many lines of the trace are shown by default.
const LINES: usize = 20;

/// A command to the debugger.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Show the current moment.
    Where,
    /// Go forward by this many moments.
    Step(usize),
    /// Go back by this many moments.
    Back(usize),
    /// Run forward to the next break or finding, or to the end.
    Continue,
    /// Run back to the break or finding before, or to the start.
    ReverseContinue,
    /// Go to a place in the run.
    Go(Goal),
    /// Add a break.
    Break(Trap),
    /// List the breaks.
    Breaks,
    /// Delete the break with this number, or all breaks.
    Delete(Option<u32>),
    /// Show one node, or all.
    Print(Option<NodeId>),
    /// Show the log of a node from an index on. Index 0 means the end of the log.
    Log(NodeId, Index),
    /// Show the disk of a node.
    Disk(NodeId),
    /// Show the messages on their way.
    Net,
    /// Show the requests that clients wait for.
    Clients,
    /// Show the last lines of the trace up to this moment.
    Trace(usize),
    /// Show the steps that led to this moment.
    Cause,
    /// Explain why the run fails.
    Why,
    /// Apply an act to the cluster at this moment, for a time or for good.
    Act(Act, Option<Nanos>),
    /// Drop, hold or deliver the message with this number.
    Message(Meddling, usize),
    /// Undo the last change.
    Undo,
    /// Write the run, with all changes, to this file as a scenario.
    Save(String),
    /// List all commands, or describe one.
    Help(Option<&'static Verb>),
    /// Leave the debugger.
    Quit,
}

/// A place in the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The moment after this many steps.
    Step(u32),
    /// The last moment at or before this virtual time.
    Time(Nanos),
    /// The moment of the finding that ended the run, or else of the first finding.
    Violation,
    /// The first moment at which the break with this number applies.
    Hit(u32),
    /// The first moment.
    Start,
    /// The last moment.
    End,
}

/// What is done to a message that is on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meddling {
    /// Drop the message.
    Drop,
    /// Hold the message until the cluster settles. If the cluster never settles, the message never arrives.
    Hold,
    /// Deliver the message now.
    Deliver,
}

/// An entry in the table of commands.
pub struct Verb {
    /// The names of the command. Help shows the first one.
    pub names: &'static [&'static str],
    /// The arguments of the command, as help shows them.
    pub takes: &'static str,
    /// What the command does.
    pub about: &'static str,
    read: fn(&mut Words<'_>) -> Result<Command, Mistake>,
}

/// Every command, in the order in which help lists them.
pub const VERBS: [Verb; 34] = [
    verb(&["s", "step", "n", "next"], "[N]", "go forward N steps or actions", |words| {
        words.count(1).map(Command::Step)
    }),
    verb(&["rs", "reverse-step", "back"], "[N]", "go back N steps or actions", |words| {
        words.count(1).map(Command::Back)
    }),
    verb(&["c", "continue"], "", "run to the next breakpoint or violation", |_| Ok(Command::Continue)),
    verb(&["rc", "reverse-continue"], "", "run back to the previous breakpoint or violation", |_| {
        Ok(Command::ReverseContinue)
    }),
    verb(&["g", "goto"], "STEP|TIME|violation|start|end", "jump within the run", |words| {
        words.goal().map(Command::Go)
    }),
    verb(&["where"], "", "show the current step", |_| Ok(Command::Where)),
    verb(
        &["b", "break"],
        "PREDICATE|VALUE changes",
        "set a breakpoint, such as `b count(leaders) > 1`",
        |words| words.trap().map(Command::Break),
    ),
    verb(&["w", "watch"], "leader|n3.commit|term", "stop when a value changes", |words| {
        words.watched().map(|watched| Command::Break(Trap::Changes(watched)))
    }),
    verb(&["breaks"], "", "list breakpoints", |_| Ok(Command::Breaks)),
    verb(&["delete"], "[N]", "delete breakpoint N, or all breakpoints", |words| {
        words.maybe_number("a breakpoint number").map(Command::Delete)
    }),
    verb(&["p", "print", "info"], "[NODE]", "show the state of one node, or of all nodes", |words| {
        words.maybe_node().map(Command::Print)
    }),
    verb(&["log"], "NODE [INDEX]", "show a log from INDEX, or its tail", |words| {
        Ok(Command::Log(words.node()?, words.maybe_number("an index")?.map_or(0, u64::from)))
    }),
    verb(&["disk"], "NODE", "show a node's durable state", |words| words.node().map(Command::Disk)),
    verb(&["net"], "", "list in-flight messages and their numbers", |_| Ok(Command::Net)),
    verb(&["clients"], "", "list pending client requests", |_| Ok(Command::Clients)),
    verb(&["t", "trace", "l", "list"], "[N]", "show the last N trace lines (default 20)", |words| {
        words.count(LINES).map(Command::Trace)
    }),
    verb(&["cause", "bt", "backtrace"], "", "show the chain of events that caused this step", |_| {
        Ok(Command::Cause)
    }),
    verb(&["why"], "", "explain the violation and name the broken rule", |_| Ok(Command::Why)),
    verb(&["crash"], "NODE.. [for TIME]", "crash nodes, modifying the run", |words| words.act(Act::Crash)),
    verb(&["restart"], "NODE..", "restart crashed nodes", |words| words.act(Act::Restart)),
    verb(&["pause"], "NODE.. [for TIME]", "pause nodes", |words| words.act(Act::Pause)),
    verb(&["resume"], "NODE..", "resume paused nodes", |words| words.act(Act::Resume)),
    verb(&["isolate"], "NODE.. [for TIME]", "cut nodes off from the cluster", |words| {
        words.act(|target| Act::Isolate(target, Direction::Both))
    }),
    verb(&["partition"], "NODE.. | NODE.. [for TIME]", "partition the network", |words| words.partition()),
    verb(&["heal"], "", "heal all partitions", |_| Ok(Command::Act(Act::Heal, None))),
    verb(&["timeout"], "NODE..", "trigger an election timeout", |words| words.act(Act::Timeout)),
    verb(&["request"], "NODE..", "send a client write", |words| words.act(|target| Act::Request(target, 1))),
    verb(&["drop"], "MESSAGE", "drop a message, by its number in `net`", |words| {
        words.message(Meddling::Drop)
    }),
    verb(&["hold"], "MESSAGE", "hold a message until the settle phase", |words| {
        words.message(Meddling::Hold)
    }),
    verb(&["deliver"], "MESSAGE", "deliver a message now", |words| words.message(Meddling::Deliver)),
    verb(&["undo"], "", "undo the last change", |_| Ok(Command::Undo)),
    verb(&["save"], "FILE", "save this run as a scenario", |words| words.file().map(Command::Save)),
    verb(&["h", "help", "?"], "[COMMAND]", "list the commands, or explain one", |words| {
        words.topic().map(Command::Help)
    }),
    verb(&["q", "quit", "exit"], "", "exit the debugger", |_| Ok(Command::Quit)),
];

const fn verb(
    names: &'static [&'static str],
    takes: &'static str,
    about: &'static str,
    read: fn(&mut Words<'_>) -> Result<Command, Mistake>,
) -> Verb {
    Verb { names, takes, about, read }
}

impl Command {
    /// Parses a line for a cluster with `nodes` nodes. Returns `None` if the line is empty.
    ///
    /// # Errors
    ///
    /// Returns an error if the line is not a command.
    pub fn parse(line: &str, nodes: u8) -> Result<Option<Self>, Mistake> {
        let mut words = Words { line, at: 0, nodes };
        let Some((at, name)) = words.next() else { return Ok(None) };
        if line.len() > LONGEST {
            let message = format!("command too long (max {LONGEST} bytes)");
            return Err(Mistake { at: 0, width: 1, message, help: None });
        }
        let Some(verb) = Verb::named(name) else {
            return Err(unknown(at, name));
        };
        let command = (verb.read)(&mut words)?;
        match words.next() {
            None => Ok(Some(command)),
            Some((at, word)) => {
                let message = format!("unexpected argument `{}` for `{name}`", shortened(word));
                Err(Mistake {
                    at,
                    width: word.len(),
                    message,
                    help: Some(format!("usage: {}", verb.usage())),
                })
            }
        }
    }
}

impl Verb {
    /// Finds the command with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        VERBS.iter().find(|verb| verb.names.contains(&name))
    }

    /// The names and arguments of the command, as help shows them.
    #[must_use]
    pub fn usage(&self) -> String {
        let text = format!("{} {}", self.names.join("|"), self.takes);
        text.trim_end().to_owned()
    }
}

impl std::fmt::Debug for Verb {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Verb").field(&self.names[0]).finish()
    }
}

impl PartialEq for Verb {
    fn eq(&self, other: &Self) -> bool {
        self.names == other.names
    }
}

/// Splits a line into words.
struct Words<'a> {
    line: &'a str,
    at: usize,
    nodes: u8,
}

impl<'a> Words<'a> {
    /// Takes the next word. Returns its position and the word, or `None` at the end of the line.
    fn next(&mut self) -> Option<(usize, &'a str)> {
        let (at, rest) = self.rest();
        let end = rest.find(char::is_whitespace).unwrap_or(rest.len());
        self.at = at + end;
        (end > 0).then(|| (at, &rest[..end]))
    }

    /// The rest of the line and its position. The rest stays to be read.
    fn rest(&self) -> (usize, &'a str) {
        let rest = self.line[self.at..].trim_start();
        (self.line.len() - rest.len(), rest.trim_end())
    }

    /// Takes the rest of the line. Returns its position and the text.
    fn take_rest(&mut self) -> (usize, &'a str) {
        let (at, rest) = self.rest();
        self.at = self.line.len();
        (at, rest)
    }

    /// Takes the next word. Returns an error if there is none.
    fn expect(&mut self, what: &str) -> Result<(usize, &'a str), Mistake> {
        self.next().ok_or_else(|| {
            mistake(self.line.len(), "", format!("expected {what}, found the end of the line"))
        })
    }

    fn maybe_number(&mut self, what: &str) -> Result<Option<u32>, Mistake> {
        let Some((at, word)) = self.next() else { return Ok(None) };
        number(word)
            .map(Some)
            .ok_or_else(|| mistake(at, word, format!("expected {what}, found `{}`", shortened(word))))
    }

    fn count(&mut self, ordinary: usize) -> Result<usize, Mistake> {
        Ok(self.maybe_number("a count")?.map_or(ordinary, |count| count as usize))
    }

    fn node(&mut self) -> Result<NodeId, Mistake> {
        let (at, name) = self.expect("a node such as n3")?;
        node(name, at, self.nodes)
    }

    fn maybe_node(&mut self) -> Result<Option<NodeId>, Mistake> {
        if self.rest().1.is_empty() { Ok(None) } else { self.node().map(Some) }
    }

    fn goal(&mut self) -> Result<Goal, Mistake> {
        let (at, word) = self.expect("a step, a time such as 2.318s, `violation`, `start` or `end`")?;
        let named = [("violation", Goal::Violation), ("start", Goal::Start), ("end", Goal::End)];
        if let Some((_, goal)) = named.iter().find(|(name, _)| *name == word) {
            return Ok(*goal);
        }
        if let Some(step) = number(word) {
            return Ok(Goal::Step(step));
        }
        duration::parse(word).map(Goal::Time).map_err(|_| {
            let message = format!(
                "expected a step, a time such as 2.318s, `violation`, `start` or `end`, found `{}`",
                shortened(word)
            );
            let help =
                nearest(word, named.map(|(name, _)| name)).map(|word| format!("did you mean `{word}`?"));
            Mistake { help, ..mistake(at, word, message) }
        })
    }

    fn trap(&mut self) -> Result<Trap, Mistake> {
        let (at, text) = self.take_rest();
        Trap::parse(text, self.nodes).map_err(|mistake| Mistake { at: at + mistake.at, ..mistake })
    }

    fn watched(&mut self) -> Result<Watched, Mistake> {
        let (at, text) = self.expect("a value to watch, such as `leader`, `term` or `n3.commit`")?;
        Watched::parse(text, self.nodes).map_err(|mistake| Mistake { at: at + mistake.at, ..mistake })
    }

    fn file(&mut self) -> Result<String, Mistake> {
        match self.take_rest() {
            (at, "") => Err(mistake(at, "", "expected a file name, found the end of the line".to_owned())),
            (_, file) => Ok(file.to_owned()),
        }
    }

    fn topic(&mut self) -> Result<Option<&'static Verb>, Mistake> {
        let Some((at, word)) = self.next() else { return Ok(None) };
        Verb::named(word).map(Some).ok_or_else(|| unknown(at, word))
    }

    fn message(&mut self, meddling: Meddling) -> Result<Command, Mistake> {
        let what = "a message number from `net`";
        let (at, word) = self.expect(what)?;
        let number = number(word.trim_start_matches('#'));
        let number = number
            .ok_or_else(|| mistake(at, word, format!("expected {what}, found `{}`", shortened(word))))?;
        Ok(Command::Message(meddling, number as usize))
    }

    /// Parses the nodes and an optional `for` with a time, and returns the act on these nodes.
    fn act(&mut self, act: impl Fn(Target) -> Act) -> Result<Command, Mistake> {
        let mut set = self.node()?.bit();
        loop {
            match self.next() {
                None => return Ok(Command::Act(act(Target::Nodes(set)), None)),
                Some((at, "for")) => {
                    let act = act(Target::Nodes(set));
                    return Ok(Command::Act(act.clone(), Some(self.lasts(&act, at)?)));
                }
                Some((at, name)) => set |= node(name, at, self.nodes)?.bit(),
            }
        }
    }

    /// Parses how long an act lasts. Returns an error if the act cannot end.
    fn lasts(&mut self, act: &Act, at: usize) -> Result<Nanos, Mistake> {
        let can_end = matches!(act, Act::Crash(_) | Act::Pause(_) | Act::Isolate(..) | Act::Partition(_));
        if !can_end {
            return Err(mistake(
                at,
                "for",
                "`for` applies only to crash, pause, isolate and partition".to_owned(),
            ));
        }
        let (at, word) = self.expect("a duration such as 500ms")?;
        let time = duration::parse(word).ok().filter(|time| *time > 0);
        time.ok_or_else(|| {
            mistake(at, word, format!("expected a duration such as 500ms, found `{}`", shortened(word)))
        })
    }

    fn partition(&mut self) -> Result<Command, Mistake> {
        let mut groups = vec![0];
        loop {
            let word = self.next();
            let act = || Act::Partition(groups.iter().copied().filter(|group| *group != 0).collect());
            match word {
                None | Some((_, "for")) if groups == [0] => {
                    let message = "expected a node such as n3".to_owned();
                    return Err(mistake(self.line.len(), "", message));
                }
                None => return Ok(Command::Act(act(), None)),
                Some((at, "for")) => return Ok(Command::Act(act(), Some(self.lasts(&act(), at)?))),
                Some((_, "|")) => groups.push(0),
                Some((at, name)) => {
                    let bit = node(name, at, self.nodes)?.bit();
                    if groups.iter().any(|group| group & bit != 0) {
                        return Err(mistake(at, name, format!("{name} is already in a group")));
                    }
                    *groups.last_mut().expect("there is a group from the beginning") |= bit;
                }
            }
        }
    }
}

/// The error for an unknown command. It suggests a command that begins with this name or has a similar spelling.
fn unknown(at: usize, name: &str) -> Mistake {
    let known = || VERBS.iter().flat_map(|verb| verb.names.iter().copied());
    let begun = known().find(|known| known.starts_with(name));
    let help = begun.or_else(|| nearest(name, known())).map(|word| format!("did you mean `{word}`?"));
    let message = format!("unknown command `{}`; type `help` for a list", shortened(name));
    Mistake { help, ..mistake(at, name, message) }
}

/// Parses a whole number. Commas between digits are allowed.
fn number(word: &str) -> Option<u32> {
    let digits: String = word.chars().filter(|c| *c != ',').collect();
    digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse().ok()).flatten()
}

fn mistake(at: usize, word: &str, message: String) -> Mistake {
    Mistake { at, width: word.len().max(1), message, help: None }
}
