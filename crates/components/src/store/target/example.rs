//! One failing run of a log store: shrinks it, explains it, and gives it a capsule and a crashed folder.

use crate::kind::capsule::ComponentCapsule;
use crate::kind::results::{ComponentExplanation, ComponentFailure};
use crate::store::STORE;
use crate::store::target::host::StoreHost;
use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};
use whitewater_check::exemptions::Cause;
use whitewater_check::property::Property;
use whitewater_store::internal::{
    CrashedFolder, DATA_FOLDER, Explanation, Failure, Origin, Scenario, StoreCapsule, diagnose, explain,
    is_reproducible, shrink,
};

/// The subfolder of a report folder that has the crashed folders.
const CRASHED_FOLDERS: &str = "crashed";

const UNREPRODUCIBLE: (&str, &str) = (
    "recovery depends on timing, or on an earlier folder",
    "It passed in a new process. Release everything in `close`.",
);

pub(super) fn cause_of(failure: &Failure) -> Cause {
    Cause::new(failure.property().parse().unwrap_or(Property::Panicked), &failure.cause())
}

/// A failing run, and where it came from.
pub(crate) struct Example {
    failure: Failure,
    scenario: Scenario,
    seed: u64,
    shrunk_from: Option<usize>,
    reproduces: bool,
}

impl Example {
    pub(crate) fn new(failure: Failure, scenario: Scenario, seed: u64, shrunk_from: Option<usize>) -> Self {
        Self { failure, scenario, seed, shrunk_from, reproduces: true }
    }

    /// Shrinks to a failure that `is_acceptable` accepts.
    pub(crate) fn shrink(&mut self, host: &mut StoreHost<'_>, is_acceptable: &dyn Fn(&Failure) -> bool) {
        // An aborted search has not shown that the failure is gone.
        self.reproduces = is_reproducible(host, &self.failure).unwrap_or(true);
        let shrunk = self.reproduces.then(|| shrink(host, &self.failure, is_acceptable).ok()).flatten();
        if let Some(shrunk) = shrunk.filter(|shrunk| is_reproducible(host, shrunk) == Ok(true)) {
            self.shrunk_from = self.shrunk_from.or(Some(self.failure.script.step_count()));
            self.failure = shrunk;
        }
    }

    pub(super) fn capsule(&self, store_name: &str) -> StoreCapsule {
        let found = Origin {
            store: store_name.to_owned(),
            scenario: self.scenario,
            seed: self.seed,
            property: self.failure.property().to_owned(),
            symptom: self.failure.heading(),
            shrunk_from: self.shrunk_from,
        };
        // A cause is about the code that failed, so each replay finds it again.
        let crashed =
            CrashedFolder::new(&self.failure, explain(&self.failure, self.shrunk_from.is_some(), None));
        StoreCapsule { found, script: self.failure.script.clone(), crashed }
    }

    pub(super) fn explain(&self, host: &mut StoreHost<'_>, store_name: &str) -> ComponentFailure {
        let is_shrunk = self.shrunk_from.is_some();
        let diagnosis =
            if self.reproduces { diagnose(host, &self.failure, is_shrunk) } else { Some(UNREPRODUCIBLE) };
        let failure = describe(&self.capsule(store_name), explain(&self.failure, is_shrunk, diagnosis));
        ComponentFailure { reproduces: self.reproduces, ..failure }
    }
}

/// Reports a capsule as the example of a group with one run.
pub(super) fn describe(capsule: &StoreCapsule, explanation: Explanation) -> ComponentFailure {
    let Explanation { heading, cause, remedy, why, trace, facts, model } = explanation;
    ComponentFailure {
        symptom: capsule.found.symptom.clone(),
        property: capsule.found.property.clone(),
        runs: 1,
        scenario: STORE.scenario(capsule.found.scenario as usize),
        seed: capsule.found.seed,
        steps: capsule.script.step_count(),
        shrunk_from: capsule.found.shrunk_from,
        reproduces: true,
        capsule: None,
        rank: 0,
        model,
        trace,
        needs_seed: false,
        crashed_folder: None,
        explanation: ComponentExplanation { heading, cause, remedy, why, facts },
    }
}

/// Writes the crashed folder of a capsule, if it has one, and returns its path.
pub(super) fn unpack(capsule: &ComponentCapsule, report_dir: &Path) -> Result<Option<String>, String> {
    let Some(crashed) = capsule.content::<StoreCapsule>().crashed else { return Ok(None) };
    let folder = report_dir.join(CRASHED_FOLDERS).join(capsule.file_name().trim_end_matches(".json"));
    write_crashed_folder(&crashed, &folder)
        .map_err(|error| format!("cannot write {}: {error}", folder.display()))?;
    Ok(Some(folder.join(DATA_FOLDER).display().to_string()))
}

fn write_crashed_folder(crashed: &CrashedFolder, folder: &Path) -> io::Result<()> {
    let parent = folder.parent().expect("it is below the report folder");
    fs::create_dir_all(parent)?;
    let scratch_dir = tempfile::TempDir::with_prefix_in(".new.", parent)?;
    let copy = scratch_dir.path().join("copy");
    fs::create_dir(&copy)?;
    crashed.image().write_to(&copy)?;
    if has_same_content(folder, &copy) {
        return Ok(());
    }
    // The user has opened the earlier copy, which repairs or damages it, or has added files of their own.
    if folder.symlink_metadata().is_ok() {
        let mut backups = (1_u64..).map(|number| folder.with_added_extension(format!("{number}.orig")));
        fs::rename(
            folder,
            backups.find(|path| path.symlink_metadata().is_err()).expect("some name is free"),
        )?;
    }
    fs::rename(copy, folder)
}

fn has_same_content(a: &Path, b: &Path) -> bool {
    let names = |folder: &Path| {
        Some(BTreeSet::from_iter(fs::read_dir(folder).ok()?.flatten().map(|entry| entry.file_name())))
    };
    match (names(a), names(b)) {
        (None, None) => fs::read(a).is_ok_and(|bytes| fs::read(b).is_ok_and(|other| other == bytes)),
        (own, other) => {
            own == other && own.iter().flatten().all(|name| has_same_content(&a.join(name), &b.join(name)))
        }
    }
}
