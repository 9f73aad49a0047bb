//! Errors in files, in human-readable and machine-readable form.
//!
//! Errors in a scenario's text are converted from the parser's diagnostics. Errors about a file as
//! a whole, such as a missing file, are created in this module.

use std::fmt;
use std::path::Path;
use whitewater_report::check::FileDiagnostic;
use whitewater_report::format::printable;
use whitewater_scenario::scenario::{Diagnostic, Severity};

/// An error or a warning about a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FileError {
    /// The machine-readable form.
    pub(crate) diagnostic: FileDiagnostic,
    /// The full human-readable message.
    rendered_text: String,
}

impl FileError {
    /// An error about a whole file.
    pub(crate) fn for_file(path: &Path, message: &str) -> Self {
        Self::new(path, None, message)
    }

    /// An error at this line and column.
    pub(crate) fn at(path: &Path, position: (usize, usize), message: &str) -> Self {
        Self::new(path, Some(position), message)
    }

    /// Adds a help line to the error.
    pub(crate) fn with_help(mut self, help: &str) -> Self {
        self.rendered_text += &format!("\n  = help: {help}");
        self.diagnostic.help = Some(help.to_owned());
        self
    }

    fn new(path: &Path, position: Option<(usize, usize)>, message: &str) -> Self {
        let location = position.map_or(String::new(), |(line, column)| format!(":{line}:{column}"));
        let file = path.display().to_string();
        let rendered_text = format!("error: {message}\n --> {}{location}", printable(&file));
        let diagnostic = FileDiagnostic {
            severity: "error",
            file,
            place: position,
            message: message.to_owned(),
            help: None,
        };
        Self { diagnostic, rendered_text }
    }

    /// Converts a parser diagnostic about `file`, or about a `--set` value that was applied to `file`.
    pub(crate) fn from_diagnostic(file: &str, diagnostic: &Diagnostic) -> Self {
        let mut rendered_text = diagnostic.to_string();
        if diagnostic.file != file {
            rendered_text += &format!("\n  = in: {file}");
        }
        let Diagnostic { severity, line, column, message, help, .. } = diagnostic.clone();
        let severity = match severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        let position = Some((line, column));
        let file_diagnostic =
            FileDiagnostic { severity, file: diagnostic.file.clone(), place: position, message, help };
        Self { diagnostic: file_diagnostic, rendered_text }
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.rendered_text)
    }
}
