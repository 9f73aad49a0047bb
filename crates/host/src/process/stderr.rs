//! Captures an external program's standard error, and attributes the output to the step that wrote
//! it.
//!
//! A background thread drains the pipe, so the program never blocks on a write. On Unix, every
//! read holds the buffer's lock. When a step's response arrives, all of the step's output is
//! therefore either in the buffer or still in the pipe. On other platforms, attribution is best
//! effort.

use crate::process::pipes::Output;
use anstream::adapter::strip_str;
#[cfg(unix)]
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read};
#[cfg(unix)]
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;

/// The max number of bytes of standard error kept for one step. The most recent bytes are kept.
const MAX_STDERR_BYTES_PER_STEP: usize = 256 << 10;

/// The maximum number of bytes that a failure message quotes.
const MAX_QUOTED_BYTES: usize = 2_000;

/// The number of bytes to read from the standard error pipe at a time.
const READ_CHUNK_BYTES: usize = 8 << 10;

static HAS_WRITTEN_TO_STDERR: AtomicBool = AtomicBool::new(false);

/// The standard error pipes of all external program processes that are still running.
static OPEN_PIPES: Mutex<Vec<Weak<Stderr>>> = Mutex::new(Vec::new());

/// Returns true if any process has written to standard error after its handshake.
pub fn has_written_to_stderr() -> bool {
    let open_pipes = OPEN_PIPES.lock().unwrap_or_else(PoisonError::into_inner);
    open_pipes.iter().filter_map(Weak::upgrade).for_each(|stderr| _ = stderr.drain());
    HAS_WRITTEN_TO_STDERR.load(Ordering::Relaxed)
}

/// The reading end of a program's standard error.
pub(super) struct Stderr {
    pipe: PipeReader,
    captured: Mutex<CapturedStderr>,
}

#[derive(Default)]
struct CapturedStderr {
    step_stderr: Vec<u8>,
    /// Whether the handshake with the program is over and its first simulation step has begun.
    is_past_handshake: bool,
}

impl CapturedStderr {
    /// Appends the result of a read. Returns false once the pipe is closed.
    fn append(&mut self, read_result: io::Result<usize>, chunk: &[u8]) -> bool {
        let Ok(length @ 1..) = read_result else {
            return read_result.is_err_and(|error| error.kind() == ErrorKind::Interrupted);
        };
        if self.step_stderr.len() > 2 * MAX_STDERR_BYTES_PER_STEP {
            self.step_stderr.drain(..MAX_STDERR_BYTES_PER_STEP);
        }
        self.step_stderr.extend_from_slice(&chunk[..length]);
        HAS_WRITTEN_TO_STDERR.fetch_or(self.is_past_handshake, Ordering::Relaxed);
        true
    }
}

impl Stderr {
    /// Creates a pipe and starts reading it.
    pub(super) fn open() -> io::Result<(Arc<Self>, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        let stderr = Arc::new(Self { pipe, captured: Mutex::default() });
        let mut open_pipes = OPEN_PIPES.lock().unwrap_or_else(PoisonError::into_inner);
        open_pipes.retain(|other| other.strong_count() > 0);
        open_pipes.push(Arc::downgrade(&stderr));
        let reader_handle = Arc::clone(&stderr);
        thread::Builder::new().spawn(move || while reader_handle.wait_and_read() {})?;
        Ok((stderr, writer))
    }

    /// Discards the previous step's standard error output. Returns true if `stdout` has unread data,
    /// which is checked here so that one `poll` call covers both pipes.
    pub(super) fn begin_step(&self, stdout: &Output) -> bool {
        let has_unread_stdout = self.drain_and_check_stdout(stdout);
        let CapturedStderr { step_stderr, is_past_handshake } = &mut *self.lock();
        step_stderr.clear();
        *is_past_handshake = true;
        has_unread_stdout
    }

    /// Returns what the program has written to standard error during the current step.
    pub(super) fn step_output(&self) -> String {
        self.drain();
        tail_as_text(&self.lock().step_stderr, MAX_STDERR_BYTES_PER_STEP)
    }

    /// The end of the current step's output, for a failure message.
    pub(super) fn last_lines(&self) -> String {
        self.drain();
        tail_as_text(&self.lock().step_stderr, MAX_QUOTED_BYTES)
    }

    fn lock(&self) -> MutexGuard<'_, CapturedStderr> {
        self.captured.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(unix)]
impl Stderr {
    fn wait_and_read(&self) -> bool {
        self.is_readable(PollTimeout::NONE);
        self.drain()
    }

    fn is_readable(&self, timeout: PollTimeout) -> bool {
        poll(&mut [PollFd::new(self.pipe.as_fd(), PollFlags::POLLIN)], timeout)
            .is_ok_and(|ready_count| ready_count > 0)
    }

    /// Moves available data from the pipe to the buffer, up to a limit in case the program writes
    /// endlessly. Returns false once the pipe is closed.
    fn drain(&self) -> bool {
        let (mut captured, mut chunk) = (self.lock(), [0; READ_CHUNK_BYTES]);
        (0..MAX_STDERR_BYTES_PER_STEP / READ_CHUNK_BYTES)
            .take_while(|_| self.is_readable(PollTimeout::ZERO))
            .all(|_| captured.append((&self.pipe).read(&mut chunk), &chunk))
    }

    /// Moves pending standard error output to the buffer. Returns true if `stdout` has unread data.
    fn drain_and_check_stdout(&self, stdout: &Output) -> bool {
        let mut pipes = [stdout.as_fd(), self.pipe.as_fd()].map(|pipe| PollFd::new(pipe, PollFlags::POLLIN));
        let _ = poll(&mut pipes, PollTimeout::ZERO);
        let [has_unread_stdout, has_unread_stderr] =
            pipes.map(|pipe| pipe.revents().is_some_and(|events| events.contains(PollFlags::POLLIN)));
        if has_unread_stderr {
            self.drain();
        }
        has_unread_stdout
    }
}

#[cfg(not(unix))]
impl Stderr {
    fn wait_and_read(&self) -> bool {
        let mut chunk = [0; READ_CHUNK_BYTES];
        let read = (&self.pipe).read(&mut chunk);
        self.lock().append(read, &chunk)
    }

    /// Sleeps briefly so that the reader thread can catch up, because pipes cannot be polled on this
    /// platform.
    fn drain(&self) {
        thread::sleep(std::time::Duration::from_millis(1));
    }

    fn drain_and_check_stdout(&self, _: &Output) -> bool {
        false
    }
}

/// The last `max_bytes` bytes as text, without colours and other terminal escape sequences.
fn tail_as_text(output: &[u8], max_bytes: usize) -> String {
    let text = String::from_utf8_lossy(&output[output.len().saturating_sub(max_bytes)..]);
    let lines = text.lines().map(|line| format!("{}\n", strip_str(line)));
    (output.len() > max_bytes).then(|| "…".to_owned()).into_iter().chain(lines).collect()
}
