//! The file of a store's failing run. A regression test is the same file without the crashed folder, because a
//! fix often changes what the store writes rather than what it can recover from.

use crate::disk::image::Image;
use crate::engine::expectation::Expectation;
use crate::engine::explain::{Explanation, fact_lines};
use crate::engine::failure::Failure;
use crate::engine::host::{Aborted, Host};
use crate::engine::recovery::{FollowUp, Recovery};
use crate::engine::saved_folder::{self, SavedFile};
use crate::engine::script::{Scenario, Script, Step};
use serde::{Deserialize, Serialize};
use whitewater_machine::internal::decimal;

/// A saved failing run of a store.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct StoreCapsule {
    /// Where the run came from, and how it failed.
    pub found: Origin,
    /// The workload.
    pub script: Script,
    /// The folder after the crash.
    pub crashed: Option<CrashedFolder>,
}

/// How a saved run was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The name that the store declared.
    pub store: String,
    /// The scenario of the original run.
    pub scenario: Scenario,
    /// Its seed.
    #[serde(with = "decimal")]
    pub seed: u64,
    /// The violated property.
    pub property: String,
    /// What went wrong after which fault.
    pub symptom: String,
    /// The number of steps of the original run, if this one is shrunk.
    pub shrunk_from: Option<usize>,
}

/// A folder on which a store failed, with what is needed to judge it again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashedFolder {
    explanation: Explanation,
    allowed: Expectation<'static>,
    follow_up: FollowUp,
    files: Vec<SavedFile>,
}

impl CrashedFolder {
    /// Returns `None` if the failure is a request that fails before any recovery.
    #[must_use]
    pub fn new(failure: &Failure, explanation: Explanation) -> Option<Self> {
        (!failure.violation.symptom.needs_no_folder()).then(|| Self {
            explanation,
            allowed: failure.expectation.abridged(),
            follow_up: failure.follow_up,
            files: saved_folder::save(&failure.image),
        })
    }

    /// The content of the folder.
    #[must_use]
    pub fn image(&self) -> Image {
        // Parsing has checked the files.
        saved_folder::load(&self.files).unwrap_or_default()
    }

    /// Has the store recover from the folder. If that fails, returns the saved explanation with the new facts.
    ///
    /// # Errors
    ///
    /// If the store cannot run.
    pub fn check(&self, host: &mut dyn Host) -> Result<Option<Explanation>, Aborted> {
        let recovery = Recovery::run(host, &self.image(), &self.allowed, self.follow_up)?;
        let violation = recovery.judge(&self.allowed, host.declarations()).err();
        Ok(violation
            .map(|violation| Explanation { facts: fact_lines(&violation), ..self.explanation.clone() }))
    }

    fn validate(&self) -> Result<(), String> {
        saved_folder::load(&self.files)?;
        let Expectation { states, oldest } = &self.allowed;
        // Leave room for the terms and the entries that are written after the recovery.
        let is_small = |number: u64| number <= u64::MAX / 2;
        let has_small_numbers = states.iter().all(|state| {
            let entries = state.log.iter().chain([&state.snapshot]);
            is_small(state.vote.0)
                && is_small(state.compacted)
                && entries.into_iter().all(|entry| is_small(entry.index()))
        });
        match has_small_numbers && oldest.iter().all(|position| *position < states.len()) {
            true => Ok(()),
            false => Err("a number in `crashed.allowed` is out of range; delete `crashed`".to_owned()),
        }
    }
}

impl StoreCapsule {
    /// Checks a capsule that was read from a file.
    ///
    /// # Errors
    ///
    /// Gives the cause if the capsule cannot be run.
    pub fn validate(&self) -> Result<(), String> {
        self.script.validate()?;
        self.crashed.iter().try_for_each(CrashedFolder::validate)
    }
}

impl Script {
    /// Formats the field `script` of a capsule, with one step on each line.
    #[must_use]
    pub fn to_json(&self) -> String {
        let Self {
            scenario,
            seed,
            steps,
            restarts,
            model,
            later_steps,
            binary,
            watches_mappings,
            brief_full_disk,
        } = self;
        // A file's name has a hash of its text, so a script without these keeps the name under which it was saved.
        let flags = [
            (binary, " \"binary\": true,"),
            (watches_mappings, " \"watches_mappings\": true,"),
            (brief_full_disk, " \"brief_full_disk\": true,"),
        ];
        let flags = flags.map(|(is_set, text)| if *is_set { text } else { "" }).concat();
        let step_lines = |steps: &[Step]| {
            Vec::from_iter(steps.iter().map(|step| format!("\n    {}", to_json(step)))).join(",")
        };
        format!(
            "{{ \"scenario\": {}, \"model\": {}, \"seed\": \"{seed}\", \"steps\": [{}\n  ], \
             \"restarts\": {restarts},{flags} \"later_steps\": [{}\n  ] }}",
            to_json(scenario),
            to_json(model),
            step_lines(steps),
            step_lines(later_steps),
        )
    }
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("keys are strings or numbers")
}
