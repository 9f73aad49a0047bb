//! Stores the capsules of a campaign. A saved capsule that still reproduces is never replaced by a larger one.

use crate::files::read_generated;
use crate::output::report_folder::ReportFolder;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use whitewater_campaign::group::FailureGroup;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// The sort key of a capsule: shrunk ones first, then by the step of the failure, then by seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CapsuleSize {
    is_unshrunk: bool,
    step: u64,
    seed: u64,
}

impl CapsuleSize {
    /// The size of a capsule. Any other text counts as larger than every capsule.
    pub(crate) fn of(text: &str) -> Self {
        let scenario = Scenario::parse("capsule", text).ok();
        match scenario.as_ref().map(|scenario| (scenario.recorded_failure(), scenario.seeds())) {
            Some((Some(failure), Seeds::Fixed(seed))) => {
                Self { is_unshrunk: failure.shrunk_from.is_none(), step: failure.step, seed }
            }
            Some(_) | None => Self { is_unshrunk: true, step: u64::MAX, seed: u64::MAX },
        }
    }
}

/// A saved capsule that only a smaller one may replace.
#[derive(Clone, Debug)]
pub(crate) struct ProtectedCapsule {
    pub(crate) size: CapsuleSize,
    /// The file that replays its failure on the current system.
    pub(crate) path: String,
    /// Whether a larger capsule is shrunk before it is compared. A resumed campaign does that with its own failures,
    /// because it may have been killed while it was shrinking them.
    pub(crate) is_provisional: bool,
}

/// The capsules in a campaign folder.
#[derive(Clone, Debug)]
pub(crate) struct CapsuleStore {
    pub(crate) folder: ReportFolder,
    /// The protected capsules, by file name.
    pub(crate) protected: BTreeMap<String, ProtectedCapsule>,
}

impl CapsuleStore {
    /// Stores a capsule unless a smaller one is saved. Returns the path of the capsule to shrink and to show.
    pub(crate) fn store(&self, name: &str, text: &str) -> io::Result<String> {
        match self.protected.get(name).filter(|saved| saved.size < CapsuleSize::of(text)) {
            None => self.folder.save_capsule(name, text),
            Some(saved) if saved.is_provisional => self.folder.save_side_copy(name, text),
            Some(saved) => Ok(saved.path.clone()),
        }
    }

    /// After shrinking, compares the capsule of a group with the saved one again, and keeps the smaller.
    pub(crate) fn keep_smaller(&self, group: &mut FailureGroup) -> io::Result<()> {
        let Some(path) = group.capsule.clone() else { return Ok(()) };
        let name = file_name(&path);
        let is_side_copy = Path::new(&path) != self.folder.failures().join(&name);
        let Some(saved) = self.protected.get(&name).filter(|_| is_side_copy) else { return Ok(()) };
        let text = read_generated(path.as_ref())?;
        if group.shrunk.is_some() && CapsuleSize::of(&text) <= saved.size {
            group.capsule = Some(self.folder.save_capsule(&name, &text)?);
        } else if path != saved.path {
            (group.capsule, group.shrunk) = (Some(saved.path.clone()), None);
        }
        Ok(())
    }
}

/// The last part of the path of a capsule.
pub(crate) fn file_name(path: impl AsRef<Path>) -> String {
    path.as_ref().file_name().unwrap_or_default().to_string_lossy().into_owned()
}
