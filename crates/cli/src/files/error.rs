//! Errors in files, in a form for people and a form for programs.
//!
//! Errors in the text of a scenario come from its parser. Errors about files are made here.

use std::fmt;
use std::path::Path;
use whitewater_report::checked::Remark;
use whitewater_report::words::printable;
use whitewater_scenario::scenario::{Diagnostic, Severity};

/// An error or a warning about a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Trouble {
    /// The short form for programs.
    pub(crate) remark: Remark,
    /// The full text for people.
    text: String,
}

impl Trouble {
    /// An error about a whole file.
    pub(crate) fn of_file(path: &Path, message: &str) -> Self {
        Self::new(path, None, message)
    }

    /// An error at this line and column.
    pub(crate) fn at(path: &Path, place: (usize, usize), message: &str) -> Self {
        Self::new(path, Some(place), message)
    }

    /// The same error with advice.
    pub(crate) fn with_help(mut self, help: &str) -> Self {
        self.text += &format!("\n  = help: {help}");
        self.remark.help = Some(help.to_owned());
        self
    }

    fn new(path: &Path, place: Option<(usize, usize)>, message: &str) -> Self {
        let at = place.map_or(String::new(), |(line, column)| format!(":{line}:{column}"));
        let file = path.display().to_string();
        let text = format!("error: {message}\n --> {}{at}", printable(&file));
        let remark = Remark { severity: "error", file, place, message: message.to_owned(), help: None };
        Self { remark, text }
    }

    /// An error or a warning from the parser, about `file` or a value that was set for it.
    pub(crate) fn of_text(file: &str, diagnostic: &Diagnostic) -> Self {
        let mut text = diagnostic.to_string();
        if diagnostic.file != file {
            text += &format!("\n  = in: {file}");
        }
        let Diagnostic { severity, line, column, message, help, .. } = diagnostic.clone();
        let severity = match severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        let place = Some((line, column));
        let remark = Remark { severity, file: diagnostic.file.clone(), place, message, help };
        Self { remark, text }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.text)
    }
}
