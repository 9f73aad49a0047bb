//! Stores a campaign's capsules (saved failing runs). A saved capsule that still reproduces is
//! never replaced by a larger one.

use crate::files::paths::file_name;
use crate::files::read_generated_file;
use crate::output::report_folder::ReportFolder;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use whitewater_campaign::group::FailureGroup;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// Orders saved failing runs by size: shrunk runs first, then by the step of the failure, then by
/// seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CapsuleSortKey {
    is_unshrunk: bool,
    failure_step: u64,
    seed: u64,
}

impl CapsuleSortKey {
    /// Computes the sort key of a saved failing run from its file contents. Text that is not such a
    /// run sorts last.
    pub(crate) fn from_capsule_text(text: &str) -> Self {
        let scenario = Scenario::parse("capsule", text).ok();
        match scenario.as_ref().map(|scenario| (scenario.recorded_failure(), scenario.seeds())) {
            Some((Some(failure), Seeds::Fixed(seed))) => {
                Self { is_unshrunk: failure.shrunk_from.is_none(), failure_step: failure.step, seed }
            }
            Some(_) | None => Self { is_unshrunk: true, failure_step: u64::MAX, seed: u64::MAX },
        }
    }
}

/// A capsule (saved failing run) whose file may be overwritten only by a smaller failing run.
#[derive(Clone, Debug)]
pub(crate) struct ProtectedCapsule {
    pub(crate) size: CapsuleSortKey,
    /// The path of the file that reproduces the failure on the current system under test.
    pub(crate) path: String,
    /// Whether a larger new failing run is shrunk first, and only then compared with this saved run.
    /// Set for the failures that a resumed campaign saved earlier, because their shrinking may have
    /// been interrupted.
    pub(crate) compare_after_shrinking: bool,
}

/// The capsules (saved failing runs) in a campaign's report folder.
#[derive(Clone, Debug)]
pub(crate) struct CapsuleStore {
    pub(crate) folder: ReportFolder,
    /// The saved failing runs that only a smaller run may overwrite, by file name.
    pub(crate) protected_capsules: BTreeMap<String, ProtectedCapsule>,
}

impl CapsuleStore {
    /// Saves a failing run under `name`, without overwriting a smaller run in `protected_capsules`.
    /// Returns the path of the file to shrink and to show in the report.
    pub(crate) fn store(&self, name: &str, text: &str) -> io::Result<String> {
        match self
            .protected_capsules
            .get(name)
            .filter(|protected_capsule| protected_capsule.size < CapsuleSortKey::from_capsule_text(text))
        {
            None => self.folder.save_capsule(name, text),
            Some(protected_capsule) if protected_capsule.compare_after_shrinking => {
                self.folder.save_as_reproduced(name, text)
            }
            Some(protected_capsule) => Ok(protected_capsule.path.clone()),
        }
    }

    /// Compares a failure group's shrunk run with the earlier run of the same name in
    /// `protected_capsules`, and keeps the smaller.
    pub(crate) fn keep_smaller_capsule(&self, group: &mut FailureGroup) -> io::Result<()> {
        let Some(path) = group.capsule.clone() else { return Ok(()) };
        let name = file_name(&path);
        let is_separate_copy = Path::new(&path) != self.folder.failures_dir().join(&name);
        let Some(protected_capsule) = self.protected_capsules.get(&name).filter(|_| is_separate_copy) else {
            return Ok(());
        };
        let text = read_generated_file(path.as_ref())?;
        if group.shrunk.is_some() && CapsuleSortKey::from_capsule_text(&text) <= protected_capsule.size {
            group.capsule = Some(self.folder.save_capsule(&name, &text)?);
        } else if path != protected_capsule.path {
            (group.capsule, group.shrunk) = (Some(protected_capsule.path.clone()), None);
        }
        Ok(())
    }
}
