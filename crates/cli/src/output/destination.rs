//! The destination of output bytes: a stream, or a buffered file that is written at the end.

use crate::atomic_file::{probe, write};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The largest number of links to follow.
const MAX_SYMLINKS: usize = 40;

/// A destination for bytes.
pub(crate) enum Destination {
    /// Written immediately: standard output, a device or a pipe.
    Stream(Box<dyn Write>),
    /// Buffered in memory, and written to a file at the end.
    BufferedFile {
        /// The path of the file, with all links resolved.
        file: PathBuf,
        /// The bytes so far.
        bytes: Vec<u8>,
    },
}

impl Destination {
    /// Opens standard output or `file`. A device or a pipe is written directly. For a symbolic link, its
    /// target is written.
    ///
    /// # Errors
    ///
    /// Returns an error if it cannot be opened, or its folder cannot be written to.
    pub(crate) fn open(file: Option<&Path>) -> io::Result<Self> {
        let Some(file) = file else { return Ok(Self::Stream(Box::new(io::stdout()))) };
        if fs::metadata(file).is_ok_and(|metadata| !metadata.is_file()) {
            return Ok(Self::Stream(Box::new(File::options().write(true).open(file)?)));
        }
        let file = resolve_symlinks(file)?;
        probe(&file)?;
        Ok(Self::BufferedFile { file, bytes: Vec::new() })
    }

    /// Adds bytes.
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

    /// Writes the file.
    ///
    /// # Errors
    ///
    /// Returns an error if that fails. No partial file is left.
    pub(crate) fn finish(self) -> io::Result<()> {
        match self {
            Self::BufferedFile { file, bytes } => write(&file, bytes),
            Self::Stream(_) => Ok(()),
        }
    }
}

/// Resolves symbolic links, even if the final target does not exist.
fn resolve_symlinks(file: &Path) -> io::Result<PathBuf> {
    let mut file = file.to_owned();
    for _ in 0..MAX_SYMLINKS {
        match fs::read_link(&file) {
            Ok(target) => file = file.parent().unwrap_or(Path::new("")).join(target),
            Err(_) => return Ok(file),
        }
    }
    Err(io::Error::other("too many levels of symbolic links"))
}
