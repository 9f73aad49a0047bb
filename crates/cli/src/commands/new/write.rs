//! Writes new files, and never overwrites one.

use crate::args::choices::ColorMode;
use crate::error::CliError;
use crate::output::{Output, write_error};
use std::borrow::Cow;
use std::env;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use whitewater_report::subject::shell_quote;

pub(super) fn print_to_stdout(text: &str) -> Result<(), CliError> {
    let mut output = Output::open(None, ColorMode::Never)?;
    output.write_text(text);
    output.finish()
}

pub(super) fn creation_error(name: &str, error: &io::Error) -> CliError {
    if error.kind() == ErrorKind::AlreadyExists {
        return CliError::usage(format!("{name} already exists; choose another name or remove it"));
    }
    write_error(name, error)
}

/// Writes a new file. Returns an error if the file exists.
pub(super) fn create_file(path: &Path, text: &str) -> Result<(), CliError> {
    let name = path.display().to_string();
    let mut file = File::create_new(path).map_err(|error| creation_error(&name, &error))?;
    file.write_all(text.as_bytes()).map_err(|error| {
        let _ = fs::remove_file(path);
        write_error(&name, &error)
    })
}

/// A path as one word of a command, which no program takes for an option.
pub(super) fn path_argument(path: &str) -> String {
    shell_quote(&[if path.starts_with('-') { "./" } else { "" }, path].concat())
}

/// The path from the current folder.
pub(super) fn display(path: &Path) -> String {
    let current_dir = env::current_dir().and_then(|folder| folder.canonicalize()).unwrap_or_default();
    relative_path(&current_dir.join(path), &current_dir)
}

/// The relative path from `folder` to `file`. Both must be absolute and without links.
pub(crate) fn relative_path(file: &Path, folder: &Path) -> String {
    let common_prefix_len = file.iter().zip(folder).take_while(|(a, b)| a == b).count();
    let parent_segments = folder.iter().skip(common_prefix_len).map(|_| "..".into());
    let child_segments = file.iter().skip(common_prefix_len).map(OsStr::to_string_lossy);
    parent_segments.chain(child_segments).collect::<Vec<Cow<'_, str>>>().join("/")
}
