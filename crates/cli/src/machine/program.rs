//! Speaks the state machine protocol with the user's program.

use crate::args::MachineCommand;
use crate::command_line;
use crate::error::CliError;
use crate::program::process::{ExternalProcess, LaunchOptions, NoResponseReason};
use crate::timeouts::Timeouts;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::path::PathBuf;
use std::time::Instant;
use whitewater_machine::internal::{
    Call, Declarations, Host, HostError, Outcome, PROGRAM_ENV_VAR, PROTOCOL_VERSION, Request, Response,
    engine_fingerprint,
};
use whitewater_systems::program::Peer;

/// The number of processes for a machine whose hash order is fixed for the life of a process.
const HASH_SEED_COUNT: usize = 4;

/// How Go, Rust and Python begin the report of a fatal error. What follows is often a long stack dump.
const FATAL_ERROR_MARKERS: [&str; 5] =
    ["fatal error", "panic:", "panicked at", "overflowed its stack", "Fatal Python error"];

/// One build of the state machine.
pub(super) struct MachineProgram {
    argv: Vec<String>,
    working_dir: Option<PathBuf>,
    timeouts: Timeouts,
    pub(super) declarations: Declarations,
    /// Whether the program contains this version of the engine, and the machine needs no sandbox.
    can_run_seeds: bool,
}

impl MachineProgram {
    /// Starts the program once, to learn its declarations.
    pub(super) fn greet(command: &MachineCommand<'_>, timeouts: Timeouts) -> Result<Self, CliError> {
        let help = format!("check {}; `whitewater schema machine` describes the protocol", command.source);
        let error = |reason: &str| {
            CliError::usage(format!("the state machine `{}` does not answer: {reason}", command.line))
                .with_help(&help)
        };
        let argv = command_line::split(command.line).filter(|argv| !argv.is_empty());
        let argv = argv.ok_or_else(|| error("the command is empty or has an unclosed quote"))?;
        let working_dir = command.working_dir.map(PathBuf::from);
        let program =
            Self { argv, working_dir, timeouts, declarations: Declarations::default(), can_run_seeds: false };
        let (_, mut declarations) = program.spawn(0).map_err(|reason| error(&reason))?;
        let can_run_seeds = declarations.engine.take() == Some(engine_fingerprint()) && !declarations.durable;
        Ok(Self { declarations, can_run_seeds, ..program })
    }

    fn spawn(&self, hash_seed: usize) -> Result<(Connection, Declarations), String> {
        let launch_options = LaunchOptions {
            argv: self.argv.clone(),
            working_dir: self.working_dir.clone(),
            env: vec![(PROGRAM_ENV_VAR, "1".to_owned()), ("PYTHONHASHSEED", hash_seed.to_string())],
            prints_startup_output: false,
            runs_in_debugger: false,
            timeouts: self.timeouts,
        };
        let process = ExternalProcess::start(&launch_options, false)?;
        let mut connection =
            Connection { process, timeouts: self.timeouts, line: String::new(), output: String::new() };
        let declarations = connection.ask_json(&json!({ "call": "hello", "protocol": PROTOCOL_VERSION }));
        match declarations {
            Ok(declarations) => Ok((connection, declarations)),
            Err(
                HostError::Hang(reason)
                | HostError::Exit(reason)
                | HostError::Protocol(reason)
                | HostError::TooLarge(reason)
                | HostError::Aborted(reason),
            ) => Err(reason),
        }
    }
}

/// A running process of the program.
struct Connection {
    process: ExternalProcess,
    timeouts: Timeouts,
    line: String,
    /// The lines of standard output during the last call that were not its response.
    output: String,
}

/// The field by which a response differs from log output.
#[derive(Deserialize)]
struct ReplyField {
    reply: String,
}

impl Connection {
    fn ask_json<T: DeserializeOwned>(&mut self, request: &serde_json::Value) -> Result<T, HostError> {
        let parse =
            |line: &str| Ok((serde_json::from_str::<ReplyField>(line)?.reply, serde_json::from_str(line)?));
        self.ask(format!("{request}\n").as_bytes(), request["call"].as_str().unwrap_or_default(), parse)
    }

    /// Sends a request and reads lines until one is a response. `parse` also returns the field `reply`.
    fn ask<T>(
        &mut self,
        mut request: &[u8],
        call: &str,
        parse: impl Fn(&str) -> serde_json::Result<(String, T)>,
    ) -> Result<T, HostError> {
        let start_time = Instant::now();
        let time_limit = if call == "hello" {
            self.timeouts.program_start_timeout()
        } else {
            self.timeouts.program_step_timeout()
        };
        self.output.clear();
        loop {
            self.line.clear();
            if let Err(message) = self.process.ask(std::mem::take(&mut request), &mut self.line) {
                return Err(self.classify(message));
            }
            // Output without a line break, such as a test harness's, ends up in front of the response.
            let start = self.line.find("{\"reply\"").filter(|_| !self.line.starts_with('{')).unwrap_or(0);
            let (output, line) = self.line.split_at(start);
            match parse(line) {
                Ok((reply, response)) if reply == call => {
                    self.output += output;
                    return Ok(response);
                }
                Ok((reply, _)) if !reply.is_empty() => {
                    return Err(HostError::Protocol(format!(
                        "expected a reply to `{call}`, but got one to `{reply}`"
                    )));
                }
                Err(error) if line.starts_with('{') && line.contains("\"reply\"") => {
                    return Err(HostError::Protocol(format!("{error}\nin {}", line.trim_end())));
                }
                Ok(_) | Err(_) if start_time.elapsed() > time_limit => {
                    return Err(HostError::Hang(format!(
                        "the program printed for {time_limit:?} without responding; check for an endless loop, or raise --step-timeout"
                    )));
                }
                Ok(_) | Err(_) => {
                    self.keep_output_line();
                    if call == "hello" {
                        self.process.continue_startup();
                    }
                }
            }
        }
    }

    fn keep_output_line(&mut self) {
        const MAX_OUTPUT_BYTES: usize = 256 << 10;
        if self.output.len() > MAX_OUTPUT_BYTES {
            self.output.clear();
        }
        self.output += &self.line;
    }

    fn classify(&mut self, message: String) -> HostError {
        let last_output = self.output.lines().rfind(|line| !line.trim().is_empty());
        let last_output = last_output
            .map(|line| format!("\n        its last line of output, which has no `reply`: {line}"));
        let first_line = message.lines().next().unwrap_or_default();
        match self.process.no_response_reason() {
            Some(NoResponseReason::TimedOut(_)) => {
                let message = message.split_once("hangs: ").map_or(message.as_str(), |(_, rest)| rest);
                HostError::Hang(format!("{message}{}", last_output.unwrap_or_default()))
            }
            Some(NoResponseReason::ResponseTooLong) => {
                HostError::TooLarge(first_line.split(';').next().unwrap_or_default().to_owned())
            }
            Some(NoResponseReason::Exited) => {
                let log = self.process.log();
                let is_fatal = |line: &&str| FATAL_ERROR_MARKERS.iter().any(|marker| line.contains(marker));
                let fatal_lines = log.lines().skip_while(|line| !is_fatal(line)).take(8);
                let report: String = fatal_lines.flat_map(|line| ["\n        ", line]).collect();
                HostError::Exit(match (report.is_empty(), log.trim().is_empty()) {
                    (false, _) => format!("{first_line}{report}"),
                    (true, true) => format!("{first_line}{}", last_output.unwrap_or_default()),
                    (true, false) => message,
                })
            }
            None => HostError::Protocol(message),
        }
    }
}

/// Runs the replicas of one build for one thread.
pub(super) struct ProgramHost<'a> {
    program: &'a MachineProgram,
    /// One for each hash seed. A process that has failed is replaced when it is next needed.
    connections: [Option<Connection>; HASH_SEED_COUNT],
    /// The position of the process that hosts the current replica.
    current: usize,
    is_isolated: bool,
    keeps_output: bool,
    output: String,
    request_line: Vec<u8>,
}

impl<'a> ProgramHost<'a> {
    pub(super) fn new(program: &'a MachineProgram) -> Self {
        let (connections, output, request_line) = Default::default();
        Self {
            program,
            connections,
            current: 0,
            is_isolated: false,
            keeps_output: false,
            output,
            request_line,
        }
    }

    /// Lets a Rust program run a whole seed. Returns `None` if it cannot, or if it hung or exited: running
    /// the seed call by call then shows in which.
    pub(super) fn run_remotely(&mut self, seed: u64) -> Option<Outcome> {
        let mut connection = self.program.can_run_seeds.then(|| self.take_connection().ok())??;
        let outcome = connection.ask_json(&json!({ "call": "run", "seed": seed })).ok()?;
        self.connections[self.current] = Some(connection);
        Some(outcome)
    }

    fn take_connection(&mut self) -> Result<Connection, HostError> {
        let spawn = || self.program.spawn(self.current).map(|(connection, _)| connection);
        let connection = self.connections[self.current].take().map_or_else(spawn, Ok);
        connection
            .map_err(|reason| HostError::Aborted(format!("the state machine no longer starts: {reason}")))
    }
}

impl Host for ProgramHost<'_> {
    fn declarations(&self) -> &Declarations {
        &self.program.declarations
    }

    fn call(&mut self, request: &Request<'_>) -> Result<Response, HostError> {
        let is_start = matches!(request.call, Call::Start { .. });
        if is_start && self.declarations().hash_seeds {
            self.current = (request.seed % HASH_SEED_COUNT as u64) as usize;
        }
        if is_start && (self.is_isolated || self.declarations().isolated) {
            self.connections[self.current] = None;
        }
        let mut connection = self.take_connection()?;
        if is_start || self.keeps_output {
            connection.process.discard_stderr();
        }
        self.request_line.clear();
        serde_json::to_writer(&mut self.request_line, request)
            .map_err(|error| HostError::Aborted(format!("{error}; set TMPDIR to another folder")))?;
        self.request_line.push(b'\n');
        let parse = |line: &str| {
            Response::parse(line)
                .map(|mut response| (std::mem::take(&mut response.reply).into_owned(), response))
        };
        let result = connection.ask(&self.request_line, request.call.kind().name(), parse);
        if self.keeps_output {
            self.output = connection.output.clone() + &connection.process.log();
        }
        self.connections[self.current] = result.is_ok().then_some(connection);
        result
    }

    fn configure(&mut self, is_isolated: bool, keeps_output: bool) {
        (self.is_isolated, self.keeps_output) = (is_isolated, keeps_output);
    }

    fn take_output(&mut self) -> String {
        std::mem::take(&mut self.output)
    }
}
