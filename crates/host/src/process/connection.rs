//! Starts a component's program, and exchanges JSON lines with it.

use crate::process::command_line;
use crate::process::external::{ExternalProcess, LaunchOptions, NoResponseReason};
use crate::process::timeouts::Timeouts;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Instant;
use whitewater_machine::internal::HostError;

/// How Go, Rust and Python begin the report of a fatal error. What follows is often a long stack dump.
const FATAL_ERROR_MARKERS: [&str; 5] =
    ["fatal error", "panic:", "panicked at", "overflowed its stack", "Fatal Python error"];

/// How to start a component's program.
#[derive(Clone)]
pub struct Launcher {
    pub argv: Vec<String>,
    pub working_dir: Option<PathBuf>,
    timeouts: Timeouts,
}

/// Tracing slows down every system call, which must not make a long request count as a hang.
const TRACED_TIMEOUT_FACTOR: u32 = 4;

impl Launcher {
    /// The same program below a shell, as the recorder needs it. A process cannot wait for its own child while another
    /// of its threads traces that child, because each would take the other's events.
    #[must_use]
    pub fn below_shell(&self) -> Self {
        let mut launcher = self.clone();
        launcher.argv.splice(..0, ["sh", "-c", r#""$@"; exit $?"#, "sh"].map(str::to_owned));
        launcher.timeouts.step = self.timeouts.step.saturating_mul(TRACED_TIMEOUT_FACTOR);
        launcher
    }

    pub fn new(command: &str, working_dir: Option<&Path>, timeouts: Timeouts) -> Result<Self, String> {
        let argv = command_line::split(command).filter(|argv| !argv.is_empty());
        let argv = argv.ok_or("the command is empty or has an unclosed quote")?;
        Ok(Self { argv, working_dir: working_dir.map(PathBuf::from), timeouts })
    }

    /// Starts a process with additional environment variables, and returns it with its response to `hello`.
    pub fn greet<T: DeserializeOwned>(
        &self,
        env: Vec<(&'static str, String)>,
        protocol: u32,
    ) -> Result<(Connection, T), String> {
        let launch_options = LaunchOptions {
            argv: self.argv.clone(),
            working_dir: self.working_dir.clone(),
            env,
            runs_in_debugger: false,
            timeouts: self.timeouts,
        };
        let process = ExternalProcess::start(&launch_options, false)?;
        let mut connection =
            Connection { process, timeouts: self.timeouts, line: String::new(), output: String::new() };
        match connection.ask_json(&json!({ "call": "hello", "protocol": protocol })) {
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
pub struct Connection {
    pub process: ExternalProcess,
    timeouts: Timeouts,
    line: String,
    /// The lines of standard output during the last call that were not its response.
    pub output: String,
}

/// The field by which a response differs from log output.
#[derive(Deserialize)]
struct ReplyField {
    reply: String,
}

impl Connection {
    pub fn ask_json<T: DeserializeOwned>(&mut self, request: &serde_json::Value) -> Result<T, HostError> {
        let parse =
            |line: &str| Ok((serde_json::from_str::<ReplyField>(line)?.reply, serde_json::from_str(line)?));
        self.ask(format!("{request}\n").as_bytes(), request["call"].as_str().unwrap_or_default(), parse)
    }

    /// Sends a request and reads lines until one is a response. `parse` also returns the field `reply`.
    pub fn ask<T>(
        &mut self,
        mut request: &[u8],
        call: &str,
        mut parse: impl FnMut(&str) -> serde_json::Result<(String, T)>,
    ) -> Result<T, HostError> {
        let start_time = Instant::now();
        let time_limit = if call == "hello" { self.timeouts.start } else { self.timeouts.step };
        self.output.clear();
        loop {
            self.line.clear();
            if let Err(message) = self.process.ask(std::mem::take(&mut request), 1, &mut self.line) {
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
