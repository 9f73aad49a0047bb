//! Starts an external program and exchanges lines with it, within limits on time and size.

use crate::output::eprint;
use crate::program::attach::wait_for_debugger;
use crate::program::group::ProcessGroup;
use crate::program::pipes::{Input, Output};
use crate::program::stderr::Stderr;
use crate::timeouts::Timeouts;
use std::io::{self, BufRead, BufReader, ErrorKind};
#[cfg(unix)]
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use whitewater_systems::program::Peer;

/// How long a process may take to exit after it has closed a pipe.
const CRASH_GRACE: Duration = Duration::from_secs(1);

/// How long a process may take to exit after the end of its input.
const EXIT_GRACE: Duration = Duration::from_millis(100);

/// The longest response, in MiB.
const MAX_RESPONSE_MIB: usize = 16;

/// The environment variable that tells a client library to disable its own timeouts.
const DEBUG_VARIABLE: &str = "WHITEWATER_DEBUG";

/// Passes the step timeout to a client library, so that it can report a hang before it is killed.
const TIMEOUT_VARIABLE: &str = "WHITEWATER_STEP_TIMEOUT_MS";

/// How to start a program.
pub(super) struct LaunchOptions {
    /// The executable and its arguments.
    pub(super) argv: Vec<String>,
    /// The working directory, if it is not ours.
    pub(super) folder: Option<PathBuf>,
    /// Whether to print its startup output, which belongs to no step.
    pub(super) shows_startup: bool,
    /// Whether it will stop in a debugger, and so needs the terminal and unlimited time.
    pub(super) is_debugged: bool,
    pub(super) timeouts: Timeouts,
}

impl LaunchOptions {
    fn command(&self) -> io::Result<Command> {
        let executable = Path::new(&self.argv[0]);
        let folder = self.folder.as_deref().filter(|folder| !folder.as_os_str().is_empty());
        // Platforms differ in whether they resolve a relative path before or after changing the directory.
        let mut command = match folder.filter(|_| executable.components().count() > 1) {
            Some(folder) => Command::new(absolute(folder.join(executable))?),
            None => Command::new(executable),
        };
        if let Some(folder) = folder {
            command.current_dir(folder);
        }
        if self.is_debugged {
            // It stays in our process group, because only the foreground group may read the terminal.
            command.env(DEBUG_VARIABLE, "1");
        } else {
            command.env_remove(DEBUG_VARIABLE);
            #[cfg(unix)]
            command.process_group(0);
        }
        command.env(TIMEOUT_VARIABLE, self.timeouts.program_step().as_millis().to_string());
        // Otherwise Python's sets iterate in a different order in each process.
        command.env("PYTHONHASHSEED", "0");
        command.args(&self.argv[1..]).stdin(Stdio::piped()).stdout(Stdio::piped());
        Ok(command)
    }
}

/// A running program.
pub(super) struct Process {
    group: Arc<ProcessGroup>,
    input: Option<Input>,
    output: BufReader<Output>,
    /// The part of the current response that has arrived.
    response: Vec<u8>,
    /// `None` if standard error is not captured.
    stderr: Option<Arc<Stderr>>,
    /// Whether to print what the program writes to standard error before its first response.
    shows_startup: bool,
    /// `None` under a debugger.
    timeouts: Option<Timeouts>,
    /// Whether it has responded at least once.
    has_started: bool,
    has_timed_out: bool,
}

/// The reason why the program gave no response.
enum ExchangeError {
    Exited,
    TimedOut(Duration),
    TooLong,
}

impl Process {
    /// Starts a program. The first process is used only for the handshake.
    ///
    /// # Errors
    ///
    /// If it cannot be started.
    pub(super) fn start(launch: &LaunchOptions, is_first: bool) -> Result<Self, String> {
        let start_error = |error| format!("cannot start `{}`: {error}", launch.argv[0]);
        let mut command = launch.command().map_err(start_error)?;
        let is_captured = is_first || !launch.is_debugged;
        let (stderr, pipe) = is_captured.then(Stderr::open).transpose().map_err(start_error)?.unzip();
        let mut child =
            command.stderr(pipe.map_or_else(Stdio::inherit, Stdio::from)).spawn().map_err(start_error)?;
        let (input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .ok_or("cannot open the program's standard streams")?;
        Ok(Self {
            group: ProcessGroup::new(child),
            input: Some(Input::new(input).map_err(start_error)?),
            output: BufReader::with_capacity(1 << 16, Output::new(output).map_err(start_error)?),
            response: Vec::new(),
            stderr,
            shows_startup: is_first && launch.shows_startup,
            timeouts: (!launch.is_debugged).then_some(launch.timeouts),
            has_started: false,
            has_timed_out: false,
        })
    }

    /// Writes `events`, and reads `lines` response lines into `response`.
    fn exchange(&mut self, mut events: &[u8], mut lines: usize) -> Result<(), ExchangeError> {
        let started = Instant::now();
        let timeout = self.timeouts.map(if self.has_started {
            Timeouts::program_step
        } else {
            Timeouts::program_start
        });
        let mut has_failed = false;
        self.response.clear();
        loop {
            match self.transfer(&mut events, &mut lines) {
                Ok(()) if self.response.len() > MAX_RESPONSE_MIB << 20 => return Err(ExchangeError::TooLong),
                Ok(()) if lines == 0 => return Ok(()),
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                // One more read collects what it wrote before it failed. A launcher that exits with 0 may
                // have handed the pipes to the real program.
                Err(error) if error.kind() == ErrorKind::WouldBlock && !has_failed => {
                    has_failed = self.group.status().is_some_and(|status| !status.success());
                }
                // The last response before an exit needs no newline.
                Err(_) if lines == 1 && self.response.ends_with(b"}") => return Ok(()),
                Err(_) => return Err(ExchangeError::Exited),
            }
            if let Some(timeout) = timeout.filter(|timeout| started.elapsed() >= *timeout) {
                return Err(self
                    .group
                    .status()
                    .map_or(ExchangeError::TimedOut(timeout), |_| ExchangeError::Exited));
            }
        }
    }

    /// Writes more of the events and, once all are written, reads more of the responses.
    fn transfer(&mut self, events: &mut &[u8], lines: &mut usize) -> io::Result<()> {
        while !events.is_empty() {
            match self.input.as_mut().ok_or(ErrorKind::BrokenPipe)?.send(events) {
                Ok(length) => *events = &events[length..],
                // The program may be unable to read more until its earlier responses are read.
                Err(error) if error.kind() == ErrorKind::WouldBlock && *lines > 1 => break,
                Err(error) => return Err(error),
            }
        }
        let mut available = self.output.fill_buf()?;
        let available_len = available.len();
        while *lines > 0 && available.read_until(b'\n', &mut self.response)? > 0 {
            *lines -= usize::from(self.response.ends_with(b"\n"));
        }
        let length = available_len - available.len();
        self.output.consume(length);
        if length == 0 { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
    }

    /// Ends the program, and describes the failure with the last lines that it logged.
    fn abort(&mut self, failure: &ExchangeError) -> String {
        self.has_timed_out = matches!(failure, ExchangeError::TimedOut(_));
        if matches!(failure, ExchangeError::Exited) {
            self.input = None;
            self.group.terminate(CRASH_GRACE);
        } else {
            self.group.terminate(Duration::ZERO);
        }
        let cause = match (failure, self.group.status()) {
            (ExchangeError::Exited, Some(status)) => format!("the program exited ({status})"),
            (ExchangeError::Exited, None) => "the program exited".to_owned(),
            (ExchangeError::TimedOut(timeout), _) => self.timeout_message(*timeout),
            (ExchangeError::TooLong, _) => {
                format!("the response exceeds the limit of {MAX_RESPONSE_MIB} MiB; check for an endless loop")
            }
        };
        let log = self.stderr.as_deref().map(Stderr::last_lines).unwrap_or_default();
        log.lines()
            .filter(|line| !line.trim().is_empty())
            .fold(cause, |text, line| text + "\n        " + line)
    }

    fn timeout_message(&self, timeout: Duration) -> String {
        let phase = if self.has_started { "step" } else { "start" };
        let advice = if self.response.is_empty() {
            "check for an endless loop or unflushed output"
        } else {
            "end the response with a newline"
        };
        format!(
            "{phase} hangs: the program did not respond within {} s and was killed\n        \
             {advice}, or raise --{phase}-timeout",
            timeout.as_millis() as f64 / 1e3
        )
    }
}

impl Peer for Process {
    fn ask(&mut self, line: &[u8], response: &mut String) -> Result<(), String> {
        self.ask_all(line, 1, response)
    }

    fn ask_all(&mut self, lines: &[u8], count: usize, responses: &mut String) -> Result<(), String> {
        self.exchange(lines, count).map_err(|failure| self.abort(&failure))?;
        self.has_started = true;
        if std::mem::take(&mut self.shows_startup) {
            self.log().lines().for_each(eprint);
        }
        responses.push_str(str::from_utf8(&self.response).map_err(|error| {
            format!("invalid response at byte {}; encode it as UTF-8", error.valid_up_to() + 1)
        })?);
        Ok(())
    }

    fn has_timed_out(&self) -> bool {
        self.has_timed_out
    }

    fn unasked(&mut self) -> Option<String> {
        let has_more = self.stderr.as_ref().is_some_and(|stderr| stderr.begin_step(self.output.get_ref()));
        if self.output.buffer().is_empty() && !has_more {
            return None;
        }
        // The rest of the line may never arrive.
        String::from_utf8_lossy(self.output.fill_buf().ok()?).lines().next().map(str::to_owned)
    }

    fn log(&mut self) -> String {
        self.stderr.as_deref().map(Stderr::step_output).unwrap_or_default()
    }

    fn wait_for_debugger(&mut self) {
        wait_for_debugger(self.group.id());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.input = None;
        self.group.terminate(EXIT_GRACE);
    }
}
