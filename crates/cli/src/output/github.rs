//! Support for GitHub Actions, which reads annotations from standard output and a job summary from a file.

use crate::args::GithubEnv;
use crate::args::choices::Color;
use crate::error::Error;
use crate::output::report_folder::normalized_components;
use crate::output::{Output, report_write_error};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use whitewater_report::test_report::TestReport;
use whitewater_report::{github, markdown};

impl GithubEnv {
    /// The output of `--format github`: the annotations and the result.
    pub(crate) fn document(&self, report: &TestReport) -> String {
        self.annotations(report) + &github::result_notice(report)
    }

    fn annotations(&self, report: &TestReport) -> String {
        github::report_at(report, |file| self.workspace_relative(file).unwrap_or_else(|| file.to_owned()))
    }

    /// The path of a file relative to the root of the repository. `None` if the file is outside. GitHub resolves
    /// relative paths from there, but a job may run in a subfolder.
    fn workspace_relative(&self, file: &str) -> Option<String> {
        let root = normalized_components(&self.workspace.as_ref()?.canonicalize().ok()?);
        let file = normalized_components(&std::path::absolute(file).ok()?);
        Some(file.strip_prefix(root.as_slice())?.join("/"))
    }

    /// Writes the annotations and the job summary. If `stdout_is_structured`, standard output is machine-readable, so
    /// annotations are omitted.
    ///
    /// # Errors
    ///
    /// Returns an error if something cannot be written.
    pub(crate) fn publish(&self, stdout_is_structured: bool, report: &TestReport) -> Result<(), Error> {
        if self.annotations && !stdout_is_structured {
            let mut output = Output::open(None, Color::Never)?;
            output.text(&self.annotations(report));
            output.finish()?;
        }
        let Some(file) = &self.summary else { return Ok(()) };
        let existing_len = fs::metadata(file).map_or(0, |metadata| metadata.len());
        let available =
            markdown::MAX_SUMMARY_BYTES.saturating_sub(usize::try_from(existing_len).unwrap_or(usize::MAX));
        let text = markdown::report_within(report, available);
        append(file, &text).map_err(|error| report_write_error(&file.display().to_string(), &error))
    }
}

/// Appends text to a file. Other programs may write to the same file.
fn append(file: &Path, text: &str) -> io::Result<()> {
    File::options().create(true).append(true).open(file)?.write_all(text.as_bytes())
}
