//! Finds, reads and writes a project's `whitewater-baseline.json`.

use crate::error::CliError;
use crate::files::error::FileError;
use crate::files::read_committed_file;
use crate::output::write_error;
use crate::project::Project;
use std::path::PathBuf;
use whitewater_campaign::atomic_file;
use whitewater_report::internal::{Baseline, BaselineError, BaselineFile};

pub(crate) const BASELINE_FILE_NAME: &str = "whitewater-baseline.json";

/// Where the baseline of one system is kept. The project's other tests, and other project files in its folder, share the file.
#[derive(Clone, Debug)]
pub(crate) struct BaselineSlot {
    pub(crate) file: PathBuf,
    /// The name of the runner's test, or else of the system.
    pub(crate) key: String,
}

impl BaselineSlot {
    pub(crate) fn new(project: &Project, system: &str) -> Self {
        let key = project.test_name.as_deref().unwrap_or(system).to_owned();
        Self { file: project.folder.join(BASELINE_FILE_NAME), key }
    }

    /// Returns true even for a broken link, which must not pass as a project without a baseline.
    pub(crate) fn has_file(&self) -> bool {
        self.file.symlink_metadata().is_ok()
    }

    pub(crate) fn read(&self) -> Result<Option<Baseline>, CliError> {
        Ok(self.read_file()?.systems.remove(&self.key))
    }

    /// Replaces the baseline with what `change` makes of the stored one, which another command may have recorded
    /// since this one started.
    pub(crate) fn update(&self, change: impl FnOnce(Option<Baseline>) -> Baseline) -> Result<(), CliError> {
        let failed = |error| write_error(&self.file.display().to_string(), &error);
        let _lock = atomic_file::lock_for_update(&self.file).map_err(failed)?;
        let mut file = self.read_file()?;
        let baseline = change(file.systems.remove(&self.key));
        file.systems.insert(self.key.clone(), baseline);
        atomic_file::write(&self.file, file.to_text()).map_err(failed)
    }

    fn read_file(&self) -> Result<BaselineFile, CliError> {
        if !self.has_file() {
            return Ok(BaselineFile::default());
        }
        let text = read_committed_file(&self.file).map_err(|error| CliError::diagnostics([error]))?;
        BaselineFile::parse(&text).map_err(|error| CliError::diagnostics([self.describe(&error)]))
    }

    fn describe(&self, error: &BaselineError) -> FileError {
        const RECORD_AGAIN: &str = "or delete it and run `whitewater test --record-baseline`";
        match error {
            BaselineError::OtherVersion(version) => FileError::for_file(
                &self.file,
                &format!("this release cannot read version {version} of a baseline"),
            )
            .with_help(&format!("use the release that wrote it, {RECORD_AGAIN}")),
            BaselineError::Damaged(error) => {
                let line = error.line();
                let column = error.column();
                let message = format!("damaged baseline: {error}")
                    .replace(&format!(" at line {line} column {column}"), "");
                FileError::at(&self.file, (line.max(1), column.max(1)), &message)
                    .with_help(&format!("restore it from version control, {RECORD_AGAIN}"))
            }
        }
    }
}
