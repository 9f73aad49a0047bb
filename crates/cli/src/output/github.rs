//! Support for GitHub Actions, which reads annotations from standard output and a job summary from a file.

use crate::args::GithubEnv;
use crate::args::choices::ColorMode;
use crate::error::CliError;
use crate::files::paths::normalized_components;
use crate::output::{Output, write_error};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use whitewater_report::test_report::TestReport;
use whitewater_report::{github, markdown};

impl GithubEnv {
    /// The output of `--format github`: the annotations and the result.
    pub(crate) fn format_report(&self, report: &TestReport) -> String {
        self.format_annotations(report) + &github::result_notice(report)
    }

    fn format_annotations(&self, report: &TestReport) -> String {
        github::report_with_paths(report, |file| {
            self.workspace_relative_path(file).unwrap_or_else(|| file.to_owned())
        })
    }

    /// Returns a file's path relative to the repository root, or `None` if the file is outside the
    /// repository. GitHub resolves annotation paths from the root, even if the job runs in a
    /// subfolder.
    fn workspace_relative_path(&self, file: &str) -> Option<String> {
        let workspace_root = normalized_components(&self.workspace_dir.as_ref()?.canonicalize().ok()?);
        let file = normalized_components(&std::path::absolute(file).ok()?);
        Some(file.strip_prefix(workspace_root.as_slice())?.join("/"))
    }

    /// Writes the GitHub annotations and the job summary. Annotations are omitted if
    /// `stdout_is_structured`, because they would corrupt machine-readable output.
    ///
    /// # Errors
    ///
    /// Returns an error if the annotations or the job summary cannot be written.
    pub(crate) fn publish(&self, stdout_is_structured: bool, report: &TestReport) -> Result<(), CliError> {
        if self.emit_annotations && !stdout_is_structured {
            let mut output = Output::open(None, ColorMode::Never)?;
            output.write_text(&self.format_annotations(report));
            output.finish()?;
        }
        let Some(file) = &self.step_summary_file else { return Ok(()) };
        let existing_len = fs::metadata(file).map_or(0, |metadata| metadata.len());
        let available_bytes =
            markdown::MAX_SUMMARY_BYTES.saturating_sub(usize::try_from(existing_len).unwrap_or(usize::MAX));
        let text = markdown::report_within(report, available_bytes);
        append(file, &text).map_err(|error| write_error(&file.display().to_string(), &error))
    }
}

/// Appends text to a file. Other programs may write to the same file.
fn append(file: &Path, text: &str) -> io::Result<()> {
    File::options().create(true).append(true).open(file)?.write_all(text.as_bytes())
}
