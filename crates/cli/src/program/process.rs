//! Starts an external program and exchanges lines with it, within limits on time and size.

use crate::output::say;
use crate::program::attach::wait_for_debugger;
use crate::program::group::Group;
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
const TIME_TO_FAIL: Duration = Duration::from_secs(1);

/// How long a process may take to exit after the end of its input.
const TIME_TO_EXIT: Duration = Duration::from_millis(100);

/// The longest response, in MiB.
const MAX_RESPONSE_MIB: usize = 16;

/// Tells a client to disable its own timeouts.
const DEBUG_VARIABLE: &str = "WHITEWATER_DEBUG";

/// Tells a client the step timeout, so that it can report where a step hangs before it is killed.
const TIMEOUT_VARIABLE: &str = "WHITEWATER_STEP_TIMEOUT_MS";

/// How to start a program.
pub(super) struct Launch {
    /// The executable and its arguments.
    pub(super) words: Vec<String>,
    /// The working directory, if it is not ours.
    pub(super) folder: Option<PathBuf>,
    /// Whether to print its startup output, which belongs to no step.
    pub(super) shows_startup: bool,
    /// Whether it will stop in a debugger, and so needs the terminal and unlimited time.
    pub(super) is_debugged: bool,
    pub(super) timeouts: Timeouts,
}

impl Launch {
    fn command(&self) -> io::Result<Command> {
        let executable = Path::new(&self.words[0]);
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
        command.args(&self.words[1..]).stdin(Stdio::piped()).stdout(Stdio::piped());
        Ok(command)
    }
}

/// A running program.
pub(super) struct Process {
    group: Arc<Group>,
    input: Option<Input>,
    output: BufReader<Output>,
    /// The part of the current response that has arrived.
    response: Vec<u8>,
    /// `None` if standard error is not captured.
    errors: Option<Arc<Stderr>>,
    /// Whether to print what the program writes to standard error before its first response.
    shows_startup: bool,
    /// `None` under a debugger.
    timeouts: Option<Timeouts>,
    /// Whether it has responded at least once.
    has_started: bool,
    has_timed_out: bool,
}

/// Why there is no response.
enum Failure {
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
    pub(super) fn start(launch: &Launch, is_first: bool) -> Result<Self, String> {
        let failed = |error| format!("cannot start `{}`: {error}", launch.words[0]);
        let mut command = launch.command().map_err(failed)?;
        let is_captured = is_first || !launch.is_debugged;
        let (errors, pipe) = is_captured.then(Stderr::open).transpose().map_err(failed)?.unzip();
        let mut child =
            command.stderr(pipe.map_or_else(Stdio::inherit, Stdio::from)).spawn().map_err(failed)?;
        let (input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .ok_or("cannot open the program's standard streams")?;
        Ok(Self {
            group: Group::of(child),
            input: Some(Input::new(input).map_err(failed)?),
            output: BufReader::with_capacity(1 << 16, Output::new(output).map_err(failed)?),
            response: Vec::new(),
            errors,
            shows_startup: is_first && launch.shows_startup,
            timeouts: (!launch.is_debugged).then_some(launch.timeouts),
            has_started: false,
            has_timed_out: false,
        })
    }

    /// Writes events and reads as many `lines` into `response`.
    fn exchange(&mut self, mut events: &[u8], mut lines: usize) -> Result<(), Failure> {
        let began = Instant::now();
        let timeout = self.timeouts.map(if self.has_started {
            Timeouts::program_step
        } else {
            Timeouts::program_start
        });
        let mut has_failed = false;
        self.response.clear();
        loop {
            match self.transfer(&mut events, &mut lines) {
                Ok(()) if self.response.len() > MAX_RESPONSE_MIB << 20 => return Err(Failure::TooLong),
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
                Err(_) => return Err(Failure::Exited),
            }
            if let Some(timeout) = timeout.filter(|timeout| began.elapsed() >= *timeout) {
                return Err(self.group.status().map_or(Failure::TimedOut(timeout), |_| Failure::Exited));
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
        let before = available.len();
        while *lines > 0 && available.read_until(b'\n', &mut self.response)? > 0 {
            *lines -= usize::from(self.response.ends_with(b"\n"));
        }
        let length = before - available.len();
        self.output.consume(length);
        if length == 0 { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
    }

    /// Ends the program, and describes the failure with the last lines that it logged.
    fn abort(&mut self, failure: &Failure) -> String {
        self.has_timed_out = matches!(failure, Failure::TimedOut(_));
        if matches!(failure, Failure::Exited) {
            self.input = None;
            self.group.end(TIME_TO_FAIL);
        } else {
            self.group.end(Duration::ZERO);
        }
        let cause = match (failure, self.group.status()) {
            (Failure::Exited, Some(status)) => format!("the program exited ({status})"),
            (Failure::Exited, None) => "the program exited".to_owned(),
            (Failure::TimedOut(timeout), _) => self.timeout_message(*timeout),
            (Failure::TooLong, _) => {
                format!("the response exceeds the limit of {MAX_RESPONSE_MIB} MiB; check for an endless loop")
            }
        };
        let log = self.errors.as_deref().map(Stderr::last_lines).unwrap_or_default();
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
    fn ask(&mut self, line: &[u8], answer: &mut String) -> Result<(), String> {
        self.ask_all(line, 1, answer)
    }

    fn ask_all(&mut self, lines: &[u8], count: usize, answers: &mut String) -> Result<(), String> {
        self.exchange(lines, count).map_err(|failure| self.abort(&failure))?;
        self.has_started = true;
        if std::mem::take(&mut self.shows_startup) {
            self.log().lines().for_each(say);
        }
        answers.push_str(str::from_utf8(&self.response).map_err(|error| {
            format!("invalid response at byte {}; encode it as UTF-8", error.valid_up_to() + 1)
        })?);
        Ok(())
    }

    fn has_timed_out(&self) -> bool {
        self.has_timed_out
    }

    fn unasked(&mut self) -> Option<String> {
        let has_more = self.errors.as_ref().is_some_and(|errors| errors.begin_step(self.output.get_ref()));
        if self.output.buffer().is_empty() && !has_more {
            return None;
        }
        // The rest of the line may never arrive.
        String::from_utf8_lossy(self.output.fill_buf().ok()?).lines().next().map(str::to_owned)
    }

    fn log(&mut self) -> String {
        self.errors.as_deref().map(Stderr::of_step).unwrap_or_default()
    }

    fn wait_for_debugger(&mut self) {
        wait_for_debugger(self.group.id());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.input = None;
        self.group.end(TIME_TO_EXIT);
    }
}
