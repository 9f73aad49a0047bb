//! Support for GitHub Actions, which reads annotations from standard output and a job summary from a file.
//!
//! The environment is read once, when the process starts. Tests pass their own values.

use crate::choices::Color;
use crate::exit::Exit;
use crate::folder::plain;
use crate::output::{Output, verdict_on};
use std::env;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use whitewater_report::result::TestReport;
use whitewater_report::{github, markdown};

/// The settings of GitHub Actions. All are empty outside GitHub Actions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Github {
    /// Whether annotations are read.
    annotations: bool,
    /// The root folder of the repository.
    workspace: Option<PathBuf>,
    /// The file for the job summary.
    summary: Option<PathBuf>,
}

impl Github {
    /// Reads the settings from the environment.
    pub(crate) fn of_process() -> Self {
        let set = |name| env::var_os(name).filter(|value| !value.is_empty());
        Self {
            annotations: set("GITHUB_ACTIONS").is_some_and(|value| value == "true"),
            workspace: set("GITHUB_WORKSPACE").map(PathBuf::from),
            summary: set("GITHUB_STEP_SUMMARY").map(PathBuf::from),
        }
    }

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
    /// Prints a message and returns an exit code if something cannot be written.
    pub(crate) fn tell(&self, taken: bool, report: &TestReport) -> Result<(), Exit> {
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
