//! Captures a program's standard error, so that it can be attributed to the step that wrote it.
//!
//! A thread empties the pipe, so the program never blocks on it. On Unix every read happens under one lock.
//! Once a response has arrived, all earlier output is therefore either in the buffer or still in the pipe.
//! On other platforms, attribution is best effort.

use crate::program::pipes::Output;
use anstream::adapter::strip_str;
#[cfg(unix)]
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read};
#[cfg(unix)]
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;

/// How much of a step's output is kept, in bytes from the end.
const MAX_STEP_BYTES: usize = 256 << 10;

/// The maximum number of bytes that a failure message quotes.
const MAX_QUOTED_BYTES: usize = 2_000;

/// The size of one read.
const CHUNK: usize = 8 << 10;

static HAS_LOGGED: AtomicBool = AtomicBool::new(false);

/// The pipes that are still open.
static OPEN_PIPES: Mutex<Vec<Weak<Stderr>>> = Mutex::new(Vec::new());

/// Returns true if any process has written to standard error after its handshake.
pub(crate) fn has_logged() -> bool {
    let open = OPEN_PIPES.lock().unwrap_or_else(PoisonError::into_inner);
    open.iter().filter_map(Weak::upgrade).for_each(|stderr| _ = stderr.drain());
    HAS_LOGGED.load(Ordering::Relaxed)
}

/// The reading end of a program's standard error.
pub(super) struct Stderr {
    pipe: PipeReader,
    output: Mutex<Captured>,
}

#[derive(Default)]
struct Captured {
    current: Vec<u8>,
    /// Whether the first step has begun.
    is_running: bool,
}

impl Captured {
    /// Appends the result of a read. Returns false once the pipe is closed.
    fn append(&mut self, read: io::Result<usize>, chunk: &[u8]) -> bool {
        let Ok(length @ 1..) = read else {
            return read.is_err_and(|error| error.kind() == ErrorKind::Interrupted);
        };
        if self.current.len() > 2 * MAX_STEP_BYTES {
            self.current.drain(..MAX_STEP_BYTES);
        }
        self.current.extend_from_slice(&chunk[..length]);
        HAS_LOGGED.fetch_or(self.is_running, Ordering::Relaxed);
        true
    }
}

impl Stderr {
    /// Creates a pipe and starts reading it.
    pub(super) fn open() -> io::Result<(Arc<Self>, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        let stderr = Arc::new(Self { pipe, output: Mutex::default() });
        let mut open = OPEN_PIPES.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|other| other.strong_count() > 0);
        open.push(Arc::downgrade(&stderr));
        let shared = Arc::clone(&stderr);
        thread::Builder::new().spawn(move || while shared.wait_and_read() {})?;
        Ok((stderr, writer))
    }

    /// Starts a new step. Returns true if `stdout` has unread data; one system call serves both.
    pub(super) fn begin_step(&self, stdout: &Output) -> bool {
        let has_stdout = self.drain_and_poll(stdout);
        let Captured { current, is_running } = &mut *self.lock();
        current.clear();
        *is_running = true;
        has_stdout
    }

    /// The output of the current step.
    pub(super) fn step_output(&self) -> String {
        self.drain();
        tail(&self.lock().current, MAX_STEP_BYTES)
    }

    /// The end of the current step's output, for a failure message.
    pub(super) fn last_lines(&self) -> String {
        self.drain();
        tail(&self.lock().current, MAX_QUOTED_BYTES)
    }

    fn lock(&self) -> MutexGuard<'_, Captured> {
        self.output.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(unix)]
impl Stderr {
    fn wait_and_read(&self) -> bool {
        self.is_readable(PollTimeout::NONE);
        self.drain()
    }

    fn is_readable(&self, timeout: PollTimeout) -> bool {
        poll(&mut [PollFd::new(self.pipe.as_fd(), PollFlags::POLLIN)], timeout).is_ok_and(|ready| ready > 0)
    }

    /// Empties the pipe, up to a limit in case the program never stops. Returns false once it is closed.
    fn drain(&self) -> bool {
        let (mut output, mut chunk) = (self.lock(), [0; CHUNK]);
        (0..MAX_STEP_BYTES / CHUNK)
            .take_while(|_| self.is_readable(PollTimeout::ZERO))
            .all(|_| output.append((&self.pipe).read(&mut chunk), &chunk))
    }

    fn drain_and_poll(&self, stdout: &Output) -> bool {
        let mut pipes = [stdout.as_fd(), self.pipe.as_fd()].map(|pipe| PollFd::new(pipe, PollFlags::POLLIN));
        let _ = poll(&mut pipes, PollTimeout::ZERO);
        let [has_stdout, has_stderr] =
            pipes.map(|pipe| pipe.revents().is_some_and(|events| events.contains(PollFlags::POLLIN)));
        if has_stderr {
            self.drain();
        }
        has_stdout
    }
}

#[cfg(not(unix))]
impl Stderr {
    fn wait_and_read(&self) -> bool {
        let mut chunk = [0; CHUNK];
        let read = (&self.pipe).read(&mut chunk);
        self.lock().append(read, &chunk)
    }

    /// The pipe cannot be polled, so this gives the reading thread time to catch up.
    fn drain(&self) {
        thread::sleep(std::time::Duration::from_millis(1));
    }

    fn drain_and_poll(&self, _: &Output) -> bool {
        false
    }
}

/// The last `max` bytes as text, without colours and other terminal escape sequences.
fn tail(output: &[u8], max: usize) -> String {
    let text = String::from_utf8_lossy(&output[output.len().saturating_sub(max)..]);
    let lines = text.lines().map(|line| format!("{}\n", strip_str(line)));
    (output.len() > max).then(|| "…".to_owned()).into_iter().chain(lines).collect()
}
