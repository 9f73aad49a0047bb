//! The destination of output bytes: a stream, or a buffered file that is written at the end.

use crate::atomic_file::{check_writable, write};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Where output is written: a stream, or a file that is buffered until the end.
pub(crate) enum OutputDestination {
    /// Written immediately: standard output, a device or a pipe.
    Stream(Box<dyn Write>),
    /// Buffered in memory, and written to a file at the end.
    BufferedFile {
        file: PathBuf,
        /// The output buffered so far.
        bytes: Vec<u8>,
    },
}

impl OutputDestination {
    /// Opens `file`, or standard output for `None`. A device or a pipe is written directly. For a
    /// symbolic link, the link's target is written.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be opened, or if its folder is not writable.
    pub(crate) fn open(file: Option<&Path>) -> io::Result<Self> {
        let Some(file) = file else { return Ok(Self::Stream(Box::new(io::stdout()))) };
        if fs::metadata(file).is_ok_and(|metadata| !metadata.is_file()) {
            return Ok(Self::Stream(Box::new(File::options().write(true).open(file)?)));
        }
        check_writable(file)?;
        Ok(Self::BufferedFile { file: file.to_owned(), bytes: Vec::new() })
    }

    /// Writes bytes to the stream, or appends them to the file's buffer.
    ///
    /// # Errors
    ///
    /// Returns an error if a stream cannot be written to.
    pub(crate) fn write(&mut self, data: &[u8]) -> io::Result<()> {
        match self {
            Self::Stream(writer) => writer.write_all(data).and_then(|()| writer.flush()),
            Self::BufferedFile { bytes, .. } => bytes.write_all(data),
        }
    }

    /// Writes the buffered output to the file. Does nothing for a stream.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written. No partial file is left behind.
    pub(crate) fn finish(self) -> io::Result<()> {
        match self {
            Self::BufferedFile { file, bytes } => write(&file, bytes),
            Self::Stream(_) => Ok(()),
        }
    }
}
