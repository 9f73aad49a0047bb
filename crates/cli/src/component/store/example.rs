//! One failing run of a log store: shrinks it, explains it, and gives it a capsule and a crashed folder.

use crate::component::store::host::StoreHost;
use crate::output::eprint;
use std::path::Path;
use std::{fs, io};
use whitewater_campaign::internal::{
    ComponentCapsule, ComponentExplanation, ComponentFailure, ComponentScenario,
};
use whitewater_check::exemptions::Cause;
use whitewater_check::property::Property;
use whitewater_store::internal::{
    CrashedFolder, DATA_FOLDER, Explanation, Failure, Origin, Scenario, StoreCapsule, explain,
    is_reproducible, shrink,
};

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

    fn explanation(&self) -> Explanation {
        let explanation = explain(&self.failure, self.shrunk_from.is_some());
        match self.reproduces {
            true => explanation,
            false => Explanation {
                cause: Some("recovery depends on timing, or on an earlier folder".to_owned()),
                remedy: Some("It passed in a new process. Release everything in `close`.".to_owned()),
                ..explanation
            },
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
        let crashed = CrashedFolder::new(&self.failure, self.explanation());
        StoreCapsule { found, script: self.failure.script.clone(), crashed }
    }

    /// Explains the run, and writes its crashed folder below `crashed_folders`.
    pub(super) fn explain(&self, store_name: &str, crashed_folders: Option<&Path>) -> ComponentFailure {
        let failure = describe(&self.capsule(store_name), self.explanation(), crashed_folders);
        ComponentFailure { reproduces: self.reproduces, ..failure }
    }
}

/// Reports a capsule as the example of a group with one run, and writes its folder below `crashed_folders`.
pub(crate) fn describe(
    capsule: &StoreCapsule,
    explanation: Explanation,
    crashed_folders: Option<&Path>,
) -> ComponentFailure {
    let Explanation { heading, cause, remedy, why, trace, facts, model } = explanation;
    let crashed_folder = capsule.crashed.as_ref().zip(crashed_folders).and_then(|(crashed, parent)| {
        let name = ComponentCapsule::Store(Box::new(capsule.without_folder())).file_name();
        let folder = parent.join(name.trim_end_matches(".json"));
        let warn = |error| eprint(format_args!("warning: cannot write {}: {error}", folder.display()));
        write_crashed_folder(crashed, &folder).map_err(warn).ok()?;
        Some(folder.join(DATA_FOLDER).display().to_string())
    });
    ComponentFailure {
        symptom: capsule.found.symptom.clone(),
        property: capsule.found.property.clone(),
        runs: 1,
        scenario: ComponentScenario::Store(capsule.found.scenario),
        seed: capsule.found.seed,
        steps: capsule.script.step_count(),
        shrunk_from: capsule.found.shrunk_from,
        reproduces: true,
        capsule: None,
        rank: 0,
        model,
        trace,
        crashed_folder,
        explanation: ComponentExplanation { heading, cause, remedy, why, facts },
    }
}

fn write_crashed_folder(crashed: &CrashedFolder, folder: &Path) -> io::Result<()> {
    // The user may have opened the earlier copy, which repairs or damages it.
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    crashed.image().write_to(folder)
}
