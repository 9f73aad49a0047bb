//! Errors in files, in human-readable and machine-readable form.
//!
//! Errors in the text of a scenario come from its parser. Errors about files are made here.

use std::fmt;
use std::path::Path;
use whitewater_report::check::FileDiagnostic;
use whitewater_report::format::printable;
use whitewater_scenario::scenario::{Diagnostic, Severity};

/// An error or a warning about a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FileError {
    /// The machine-readable form.
    pub(crate) summary: FileDiagnostic,
    /// The full human-readable message.
    text: String,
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
        self.text += &format!("\n  = help: {help}");
        self.summary.help = Some(help.to_owned());
        self
    }

    fn new(path: &Path, position: Option<(usize, usize)>, message: &str) -> Self {
        let location = position.map_or(String::new(), |(line, column)| format!(":{line}:{column}"));
        let file = path.display().to_string();
        let text = format!("error: {message}\n --> {}{location}", printable(&file));
        let summary = FileDiagnostic {
            severity: "error",
            file,
            place: position,
            message: message.to_owned(),
            help: None,
        };
        Self { summary, text }
    }

    /// An error or a warning from the parser, about `file` or a value that was set for it.
    pub(crate) fn from_diagnostic(file: &str, diagnostic: &Diagnostic) -> Self {
        let mut text = diagnostic.to_string();
        if diagnostic.file != file {
            text += &format!("\n  = in: {file}");
        }
        let Diagnostic { severity, line, column, message, help, .. } = diagnostic.clone();
        let severity = match severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        let position = Some((line, column));
        let summary =
            FileDiagnostic { severity, file: diagnostic.file.clone(), place: position, message, help };
        Self { summary, text }
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.text)
    }
}
