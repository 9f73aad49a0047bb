//! Wraps an external program's standard input and output in pipes that return `WouldBlock` after a
//! short wait.
//!
//! Blocking calls are avoided because killing the program may not end them: one of its child
//! processes can keep the pipe open.

#[cfg(unix)]
pub(super) use polled::{Input, Output};
#[cfg(not(unix))]
pub(super) use threaded::{Input, Output};

/// The max time that one pipe read or write waits before it returns `WouldBlock`, in milliseconds.
const MAX_WAIT_MS: u8 = 50;

#[cfg(unix)]
mod polled {
    use super::MAX_WAIT_MS;
    use nix::fcntl::{FcntlArg, OFlag, fcntl};
    use nix::poll::{PollFd, PollFlags, poll};
    use std::io::{self, ErrorKind, Read, Write};
    use std::os::fd::{AsFd, BorrowedFd};
    use std::process::{ChildStdin, ChildStdout};

    pub(crate) struct Input(ChildStdin);

    impl Input {
        pub(crate) fn new(pipe: ChildStdin) -> io::Result<Self> {
            fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
            Ok(Self(pipe))
        }

        pub(crate) fn send(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let write_result = self.0.write(bytes);
            if write_result.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
                wait_until_ready(self.0.as_fd(), PollFlags::POLLOUT)?;
            }
            write_result
        }
    }

    pub(crate) struct Output(ChildStdout);

    impl Output {
        pub(crate) fn new(pipe: ChildStdout) -> io::Result<Self> {
            fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
            Ok(Self(pipe))
        }
    }

    impl Read for Output {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            wait_until_ready(self.as_fd(), PollFlags::POLLIN)?;
            self.0.read(buffer)
        }
    }

    impl AsFd for Output {
        fn as_fd(&self) -> BorrowedFd<'_> {
            self.0.as_fd()
        }
    }

    fn wait_until_ready(pipe: BorrowedFd<'_>, event: PollFlags) -> io::Result<()> {
        poll(&mut [PollFd::new(pipe, event)], MAX_WAIT_MS)?;
        Ok(())
    }
}

/// A fallback for platforms that cannot poll pipes: background threads do the blocking reads and
/// writes.
#[cfg(any(test, not(unix)))]
mod threaded {
    use super::MAX_WAIT_MS;
    use std::collections::VecDeque;
    use std::io::{self, ErrorKind, Read, Write};
    use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel, sync_channel};
    use std::thread::Builder;
    use std::time::Duration;

    pub(crate) struct Input(Sender<Vec<u8>>);

    impl Input {
        pub(crate) fn new(mut pipe: impl Write + Send + 'static) -> io::Result<Self> {
            let (sender, line_receiver) = channel::<Vec<u8>>();
            Builder::new().spawn(move || line_receiver.iter().try_for_each(|line| pipe.write_all(&line)))?;
            Ok(Self(sender))
        }

        pub(crate) fn send(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.send(bytes.to_vec()).map(|()| bytes.len()).map_err(|_| ErrorKind::BrokenPipe.into())
        }
    }

    pub(crate) struct Output {
        chunk_receiver: Receiver<Vec<u8>>,
        unread_bytes: VecDeque<u8>,
    }

    impl Output {
        pub(crate) fn new(mut pipe: impl Read + Send + 'static) -> io::Result<Self> {
            let (sender, chunk_receiver) = sync_channel(1);
            Builder::new().spawn(move || {
                let mut chunk = vec![0; 1 << 16];
                while let Ok(length @ 1..) = pipe.read(&mut chunk) {
                    if sender.send(chunk[..length].to_vec()).is_err() {
                        break;
                    }
                }
            })?;
            Ok(Self { chunk_receiver, unread_bytes: VecDeque::new() })
        }
    }

    impl Read for Output {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            if self.unread_bytes.is_empty() {
                self.unread_bytes =
                    match self.chunk_receiver.recv_timeout(Duration::from_millis(MAX_WAIT_MS.into())) {
                        Ok(chunk) => chunk.into(),
                        Err(RecvTimeoutError::Timeout) => return Err(ErrorKind::WouldBlock.into()),
                        Err(RecvTimeoutError::Disconnected) => return Ok(0),
                    };
            }
            self.unread_bytes.read(buffer)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::threaded::{Input, Output};
    use std::io::{ErrorKind, Read, pipe};

    #[test]
    fn thread_backed_pipe_transfers_large_input_without_blocking() {
        let (reader, writer) = pipe().unwrap();
        let (mut input, mut output) = (Input::new(writer).unwrap(), Output::new(reader).unwrap());
        assert_eq!(output.read(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
        let (sent_bytes, mut received_bytes) = (b"0123456".repeat(100_000), Vec::new());
        assert_eq!(input.send(&sent_bytes).unwrap(), sent_bytes.len());
        drop(input);
        while output.read_to_end(&mut received_bytes).is_err() {}
        assert!(received_bytes == sent_bytes);
    }
}
