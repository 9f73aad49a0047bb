//! Support for GitHub Actions, which reads annotations from standard output and a job summary from a file.

use crate::args::Github;
use crate::args::choices::Color;
use crate::error::Error;
use crate::output::report_folder::plain;
use crate::output::{Output, verdict_on};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use whitewater_report::result::TestReport;
use whitewater_report::{github, markdown};

impl Github {
    /// The output of `--format github`: the annotations and the result.
    pub(crate) fn document(&self, report: &TestReport) -> String {
        self.annotations(report) + &github::result_notice(report)
    }

    fn annotations(&self, report: &TestReport) -> String {
        github::report_at(report, |file| self.below_root(file).unwrap_or_else(|| file.to_owned()))
    }

    /// The path of a file relative to the root of the repository. `None` if the file is outside. GitHub resolves
    /// relative paths from there, but a job may run in a subfolder.
    fn below_root(&self, file: &str) -> Option<String> {
        let root = plain(&self.workspace.as_ref()?.canonicalize().ok()?);
        let file = plain(&std::path::absolute(file).ok()?);
        Some(file.strip_prefix(root.as_slice())?.join("/"))
    }

    /// Writes the annotations and the job summary. `taken` means that standard output has a format for programs, so
    /// annotations are left out.
    ///
    /// # Errors
    ///
    /// Returns an error if something cannot be written.
    pub(crate) fn tell(&self, taken: bool, report: &TestReport) -> Result<(), Error> {
        if self.annotations && !taken {
            let mut output = Output::open(None, Color::Never)?;
            output.text(&self.annotations(report));
            output.finish()?;
        }
        let Some(file) = &self.summary else { return Ok(()) };
        let there = fs::metadata(file).map_or(0, |metadata| metadata.len());
        let room = markdown::LARGEST.saturating_sub(usize::try_from(there).unwrap_or(usize::MAX));
        let text = markdown::report_within(report, room);
        add(file, &text).map_err(|error| verdict_on(&file.display().to_string(), &error))
    }
}

/// Appends text to a file. Other programs may write to the same file.
fn add(file: &Path, text: &str) -> io::Result<()> {
    File::options().create(true).append(true).open(file)?.write_all(text.as_bytes())
}
