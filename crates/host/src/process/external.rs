//! Starts an external program and exchanges lines with it, within limits on time and size.

use crate::process::group::ProcessGroup;
use crate::process::pipes::{Input, Output};
use crate::process::stderr::Stderr;
use crate::process::timeouts::Timeouts;
use std::io::{self, BufRead, BufReader, ErrorKind};
#[cfg(unix)]
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long to wait for an external program to exit after it unexpectedly closes a pipe.
const CRASH_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// How long to wait for an external program to exit after its standard input is closed.
const EXIT_GRACE_PERIOD: Duration = Duration::from_millis(100);

/// The max size of a response from the external program, in MiB.
const MAX_RESPONSE_MIB: usize = 16;

/// The environment variable that tells the Whitewater library inside the external program to
/// disable its own timeouts, because a debugger will pause the program.
const DEBUG_ENV_VAR: &str = "WHITEWATER_DEBUG";

/// The environment variable that passes the step timeout to the Whitewater library inside the
/// external program, so that the library can report a hang before the program is killed.
const STEP_TIMEOUT_ENV_VAR: &str = "WHITEWATER_STEP_TIMEOUT_MS";

/// How to start a program.
pub struct LaunchOptions {
    /// The executable and its arguments.
    pub argv: Vec<String>,
    /// The program's working directory. `None` means the working directory of this process.
    pub working_dir: Option<PathBuf>,
    /// Additional environment variables.
    pub env: Vec<(&'static str, String)>,
    /// Whether the program will be paused in a debugger, and so needs the terminal and no timeouts.
    pub runs_in_debugger: bool,
    pub timeouts: Timeouts,
}

impl LaunchOptions {
    fn build_command(&self) -> io::Result<Command> {
        let executable = Path::new(&self.argv[0]);
        let working_dir =
            self.working_dir.as_deref().filter(|working_dir| !working_dir.as_os_str().is_empty());
        // Platforms differ in whether they resolve a relative path before or after changing the directory.
        let mut command = match working_dir.filter(|_| executable.components().count() > 1) {
            Some(working_dir) => Command::new(absolute(working_dir.join(executable))?),
            None => Command::new(executable),
        };
        if let Some(working_dir) = working_dir {
            command.current_dir(working_dir);
        }
        if self.runs_in_debugger {
            // A debugged program stays in this process's group, because only the foreground process group may
            // read from the terminal.
            command.env(DEBUG_ENV_VAR, "1");
        } else {
            command.env_remove(DEBUG_ENV_VAR);
            #[cfg(unix)]
            command.process_group(0);
        }
        command.env(STEP_TIMEOUT_ENV_VAR, self.timeouts.step.as_millis().to_string());
        command.envs(self.env.iter().cloned());
        command.args(&self.argv[1..]).stdin(Stdio::piped()).stdout(Stdio::piped());
        Ok(command)
    }
}

/// A running program.
pub struct ExternalProcess {
    process_group: Arc<ProcessGroup>,
    input: Option<Input>,
    output: BufReader<Output>,
    /// The part of the current response that has arrived.
    response: Vec<u8>,
    /// `None` if standard error is not captured.
    stderr: Option<Arc<Stderr>>,
    /// The start and step timeouts. `None` if the program runs under a debugger.
    timeouts: Option<Timeouts>,
    /// Whether the program has responded at least once.
    has_responded: bool,
    /// Why the program was killed, if it was.
    no_response_reason: Option<NoResponseReason>,
}

/// The reason why the program gave no response.
#[derive(Clone, Copy)]
pub(super) enum NoResponseReason {
    Exited,
    TimedOut(Duration),
    ResponseTooLong,
}

impl ExternalProcess {
    /// Starts the external program. `is_handshake_only` is true for the first process, which only
    /// answers the handshake and runs no simulation.
    ///
    /// # Errors
    ///
    /// Returns a message if the program cannot be started.
    pub fn start(launch_options: &LaunchOptions, is_handshake_only: bool) -> Result<Self, String> {
        let start_error = |error| format!("cannot start `{}`: {error}", launch_options.argv[0]);
        let mut command = launch_options.build_command().map_err(start_error)?;
        let captures_stderr = is_handshake_only || !launch_options.runs_in_debugger;
        let (stderr, pipe) = captures_stderr.then(Stderr::open).transpose().map_err(start_error)?.unzip();
        let mut child =
            command.stderr(pipe.map_or_else(Stdio::inherit, Stdio::from)).spawn().map_err(start_error)?;
        let (input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .ok_or("cannot open the program's standard streams")?;
        Ok(Self {
            process_group: ProcessGroup::new(child),
            input: Some(Input::new(input).map_err(start_error)?),
            output: BufReader::with_capacity(1 << 16, Output::new(output).map_err(start_error)?),
            response: Vec::new(),
            stderr,
            timeouts: (!launch_options.runs_in_debugger).then_some(launch_options.timeouts),
            has_responded: false,
            no_response_reason: None,
        })
    }

    pub fn id(&self) -> u32 {
        self.process_group.id()
    }

    pub(super) fn no_response_reason(&self) -> Option<NoResponseReason> {
        self.no_response_reason
    }

    /// Keeps the start timeout in force, although the program has printed a line.
    pub fn continue_startup(&mut self) {
        self.has_responded = false;
    }

    /// Forgets what the program has written to standard error so far.
    pub fn discard_stderr(&self) {
        self.stderr.iter().for_each(|stderr| _ = stderr.begin_step(self.output.get_ref()));
    }

    /// Sends `request_bytes` to the program, and reads `expected_lines` lines into `self.response`.
    fn send_and_receive(
        &mut self,
        mut request_bytes: &[u8],
        mut expected_lines: usize,
    ) -> Result<(), NoResponseReason> {
        let start_time = Instant::now();
        let timeout =
            self.timeouts.map(|timeouts| if self.has_responded { timeouts.step } else { timeouts.start });
        let mut has_crashed = false;
        self.response.clear();
        loop {
            match self.exchange_bytes(&mut request_bytes, &mut expected_lines) {
                Ok(()) if self.response.len() > MAX_RESPONSE_MIB << 20 => {
                    return Err(NoResponseReason::ResponseTooLong);
                }
                Ok(()) if expected_lines == 0 => return Ok(()),
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                // If the program has exited with an error, read once more to collect its last output. Exit status
                // 0 is not a failure, because a launcher may exit after handing the pipes to the real program.
                Err(error) if error.kind() == ErrorKind::WouldBlock && !has_crashed => {
                    has_crashed = self.process_group.exit_status().is_some_and(|status| !status.success());
                }
                // Accept a final response without a trailing newline if the program exits right after writing it.
                Err(_) if expected_lines == 1 && self.response.ends_with(b"}") => return Ok(()),
                Err(_) => return Err(NoResponseReason::Exited),
            }
            if let Some(timeout) = timeout.filter(|timeout| start_time.elapsed() >= *timeout) {
                return Err(self
                    .process_group
                    .exit_status()
                    .map_or(NoResponseReason::TimedOut(timeout), |_| NoResponseReason::Exited));
            }
        }
    }

    /// Writes as much of `request_bytes` as the pipe accepts, then appends the available output to
    /// `self.response`. Decrements `expected_lines` for each complete response line.
    fn exchange_bytes(&mut self, request_bytes: &mut &[u8], expected_lines: &mut usize) -> io::Result<()> {
        while !request_bytes.is_empty() {
            match self.input.as_mut().ok_or(ErrorKind::BrokenPipe)?.send(request_bytes) {
                Ok(length) => *request_bytes = &request_bytes[length..],
                // The program's input pipe is full. Read its earlier responses first, because it may be blocked
                // on writing them.
                Err(error) if error.kind() == ErrorKind::WouldBlock && *expected_lines > 1 => break,
                Err(error) => return Err(error),
            }
        }
        let buffered_bytes = self.output.fill_buf()?;
        let mut length = 0;
        for newline in memchr::memchr_iter(b'\n', buffered_bytes).take(*expected_lines) {
            (length, *expected_lines) = (newline + 1, *expected_lines - 1);
        }
        // Output after the last expected line stays in the buffer, where `unasked` finds it.
        if *expected_lines > 0 {
            length = buffered_bytes.len();
        }
        self.response.extend_from_slice(&buffered_bytes[..length]);
        self.output.consume(length);
        if length == 0 { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
    }

    /// Kills the program, and returns a failure message that includes its last lines of standard
    /// error.
    fn abort(&mut self, failure: &NoResponseReason) -> String {
        self.no_response_reason = Some(*failure);
        if matches!(failure, NoResponseReason::Exited) {
            self.input = None;
            self.process_group.terminate(CRASH_GRACE_PERIOD);
        } else {
            self.process_group.terminate(Duration::ZERO);
        }
        let cause = match (failure, self.process_group.exit_status()) {
            (NoResponseReason::Exited, Some(status)) => format!("the program exited ({status})"),
            (NoResponseReason::Exited, None) => "the program exited".to_owned(),
            (NoResponseReason::TimedOut(timeout), _) => self.timeout_message(*timeout),
            (NoResponseReason::ResponseTooLong, _) => {
                format!("the response exceeds the limit of {MAX_RESPONSE_MIB} MiB; check for an endless loop")
            }
        };
        let stderr_tail = self.stderr.as_deref().map(Stderr::last_lines).unwrap_or_default();
        stderr_tail
            .lines()
            .filter(|line| !line.trim().is_empty())
            .fold(cause, |text, line| text + "\n        " + line)
    }

    fn timeout_message(&self, timeout: Duration) -> String {
        let timeout_kind = if self.has_responded { "step" } else { "start" };
        let advice = if self.response.is_empty() {
            "check for an endless loop or unflushed output"
        } else {
            "end the response with a newline"
        };
        format!(
            "{timeout_kind} hangs: the program did not respond within {} s and was killed\n        \
             {advice}, or raise --{timeout_kind}-timeout",
            timeout.as_millis() as f64 / 1e3
        )
    }

    /// Sends `lines`, and appends the next `count` lines of output to `responses`.
    pub fn ask(&mut self, lines: &[u8], count: usize, responses: &mut String) -> Result<(), String> {
        self.send_and_receive(lines, count).map_err(|failure| self.abort(&failure))?;
        self.has_responded = true;
        responses.push_str(str::from_utf8(&self.response).map_err(|error| {
            format!("invalid response at byte {}; encode it as UTF-8", error.valid_up_to() + 1)
        })?);
        Ok(())
    }

    pub fn has_timed_out(&self) -> bool {
        matches!(self.no_response_reason, Some(NoResponseReason::TimedOut(_)))
    }

    /// Returns a line that the program printed although no request was pending.
    pub fn unasked(&mut self) -> Option<String> {
        let has_unread_stdout =
            self.stderr.as_ref().is_some_and(|stderr| stderr.begin_step(self.output.get_ref()));
        if self.output.buffer().is_empty() && !has_unread_stdout {
            return None;
        }
        // Return only what is already buffered, because the rest of the line may never arrive.
        String::from_utf8_lossy(self.output.fill_buf().ok()?).lines().next().map(str::to_owned)
    }

    /// What the program wrote to standard error during the last step.
    pub fn log(&mut self) -> String {
        self.stderr.as_deref().map(Stderr::step_output).unwrap_or_default()
    }
}

impl Drop for ExternalProcess {
    fn drop(&mut self) {
        self.input = None;
        self.process_group.terminate(EXIT_GRACE_PERIOD);
    }
}
