//! Finds, reads and writes the baseline of the Raft under test, in a `whitewater-baseline.json`.

use crate::error::CliError;
use crate::files::error::FileError;
use crate::files::read_committed_file;
use crate::output::write_error;
use crate::project::TestedPart;
use crate::project::identity::{Claim, Home, Identity};
use crate::project::{BASELINE_FILE_NAME, Project};
use std::path::{Path, PathBuf};
use whitewater_campaign::atomic_file;
use whitewater_report::{Baseline, BaselineError, BaselineFile};
use whitewater_scenario::plan::EXTERNAL_SYSTEM;

/// Where the baseline of one system is kept. Other tests and other project files share the file.
///
/// An entry's key is the name of a runner's test, or of a system. If another project file has taken the name of the
/// system, the key is `FILE:SYSTEM`.
#[derive(Clone, Debug)]
pub(crate) struct BaselineSlot {
    pub(crate) file: PathBuf,
    /// The name of the runner's test, or else of the system.
    pub(crate) key: String,
    system: String,
    /// The one that has `file`. `None` under a test function for a component.
    home: Option<(Identity, Home)>,
}

impl BaselineSlot {
    pub(crate) fn new(project: &Project, system: &str) -> Self {
        let identity = project.identity(TestedPart::Cluster);
        let key = identity.and_then(|identity| identity.test_name.as_deref()).unwrap_or(system);
        let slot_in = |folder: &Path, home| Self {
            file: folder.join(BASELINE_FILE_NAME),
            key: key.to_owned(),
            system: system.to_owned(),
            home,
        };
        let homes =
            identity.into_iter().flat_map(|identity| identity.homes.iter().map(move |home| (identity, home)));
        let slots =
            homes.map(|(identity, home)| slot_in(&home.folder, Some((identity.clone(), home.clone()))));
        // An unreadable file may have the baseline, so it is chosen, and then reported.
        let closest_claim = |slot: &Self| match slot.read_file() {
            Ok(file) => slot.find_entry(&file).map_or(Claim::Foreign, |(claim, _)| claim),
            Err(_) => Claim::Own,
        };
        slots.min_by_key(closest_claim).unwrap_or_else(|| slot_in(&project.folder, None))
    }

    /// Returns true even for a broken link, which must not pass as a project without a baseline.
    pub(crate) fn has_file(&self) -> bool {
        self.file.symlink_metadata().is_ok()
    }

    pub(crate) fn read(&self) -> Result<Option<Baseline>, CliError> {
        let mut file = self.read_file()?;
        Ok(self.find_entry(&file).and_then(|(_, key)| file.systems.remove(&key)))
    }

    /// Replaces the baseline with what `change` makes of the stored one, which another command may have recorded
    /// since this one started.
    pub(crate) fn update(&self, change: impl FnOnce(Option<Baseline>) -> Baseline) -> Result<(), CliError> {
        let failed = |error| write_error(&self.file.display().to_string(), &error);
        let _lock = atomic_file::lock_for_update(&self.file).map_err(failed)?;
        let mut file = self.read_file()?;
        let entry = self.find_entry(&file);
        let baseline = change(entry.as_ref().map(|(_, key)| file.systems[key].clone()));
        let own_project = self.home.as_ref().and_then(|(_, home)| home.own_project.clone());
        let key = match (entry, &own_project) {
            (Some((Claim::Own, key)), _) => key,
            (_, Some(name)) if file.systems.contains_key(&self.key) => format!("{name}:{}", self.system),
            (_, _) => self.key.clone(),
        };
        if let Some(name) = own_project {
            file.projects.entry(key.clone()).or_insert(name);
        }
        file.systems.insert(key, baseline);
        // A checkout with Windows line ends should show only the values as changed.
        let has_crlf = read_committed_file(&self.file).is_ok_and(|text| text.contains("\r\n"));
        let text = if has_crlf { file.to_text().replace('\n', "\r\n") } else { file.to_text() };
        atomic_file::write(&self.file, text).map_err(failed)
    }

    /// The entry to which the system has the closest claim.
    fn find_entry(&self, file: &BaselineFile) -> Option<(Claim, String)> {
        let (identity, home) = self.home.as_ref()?;
        let rank = |key: &String| {
            let owner = file.projects.get(key);
            let is_own_project = owner.is_some() && owner == home.own_project.as_ref();
            let claim = if key.rsplit(':').next() == Some(&self.system) {
                owner.map_or_else(|| identity.claim_unowned(home), |owner| identity.claim(owner, home))
            } else if self.system == EXTERNAL_SYSTEM {
                identity.claim(key, home)
            } else {
                Claim::Foreign
            };
            // The project file has been edited to name another test or system.
            let is_replaced = is_own_project && identity.is_named();
            let claim = if is_replaced { claim.min(Claim::Inherited) } else { claim };
            (claim, !is_own_project, *key != self.key)
        };
        let ((claim, ..), key) = file.systems.keys().map(|key| (rank(key), key)).min()?;
        (claim != Claim::Foreign).then(|| (claim, key.clone()))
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
