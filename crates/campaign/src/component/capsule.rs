//! The file of a component's failing run.

use crate::component::kind::ComponentKind;
use crate::machine::capsule::MachineCapsule;
use whitewater_store::internal::StoreCapsule;

/// With a longer file name, the command that replays a capsule would not fit 80 columns.
const MAX_SYMPTOM_CHARS_IN_NAME: usize = 21;

/// The words of a symptom that its file name does without.
const OMITTED_WORDS: [&str; 13] =
    ["a", "after", "are", "differs", "has", "high", "in", "is", "store", "the", "to", "too", "under"];

/// A saved failing run of a component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ComponentCapsule {
    /// Of the state machine.
    Machine(MachineCapsule),
    /// Of the log store.
    Store(Box<StoreCapsule>),
}

/// Returns the component whose capsule the text is meant to be, even if it is damaged.
#[must_use]
pub fn capsule_kind(text: &str) -> Option<ComponentKind> {
    let document = serde_json::from_str::<serde_json::Value>(text.trim_start_matches('\u{feff}'));
    ComponentKind::ALL.into_iter().find(|kind| {
        let format = format!("whitewater/{}", kind.key());
        match &document {
            Ok(value) => value["format"] == *format,
            Err(_) => text.contains(&format!("\"format\": \"{format}\"")),
        }
    })
}

impl ComponentCapsule {
    /// Parses a capsule.
    ///
    /// # Errors
    ///
    /// Gives the position and the cause if the text is not a valid capsule of this version.
    pub fn parse(text: &str) -> Result<Self, String> {
        match capsule_kind(text) {
            Some(ComponentKind::Store) => Ok(Self::Store(Box::new(StoreCapsule::parse(text)?))),
            Some(ComponentKind::Machine) | None => MachineCapsule::parse(text).map(Self::Machine),
        }
    }

    /// Its component.
    #[must_use]
    pub fn kind(&self) -> ComponentKind {
        match self {
            Self::Machine(_) => ComponentKind::Machine,
            Self::Store(_) => ComponentKind::Store,
        }
    }

    /// The name that the component declared.
    #[must_use]
    pub fn component_name(&self) -> &str {
        match self {
            Self::Machine(capsule) => &capsule.found.machine,
            Self::Store(capsule) => &capsule.found.store,
        }
    }

    /// Formats the capsule with one step on each line.
    #[must_use]
    pub fn to_text(&self) -> String {
        match self {
            Self::Machine(capsule) => capsule.to_text(),
            Self::Store(capsule) => capsule.to_text(),
        }
    }

    /// The number of its steps.
    #[must_use]
    pub fn step_count(&self) -> usize {
        match self {
            Self::Machine(capsule) => capsule.script.steps.len(),
            Self::Store(capsule) => capsule.script.step_count(),
        }
    }

    /// The capsule as a regression test. `None` if it shows an error in the test's setup, which every run would
    /// show.
    #[must_use]
    pub fn to_regression(&self) -> Option<Self> {
        match self {
            Self::Machine(capsule) => capsule.has_commands().then(|| self.clone()),
            Self::Store(capsule) => (capsule.crashed.is_some() || capsule.script.step_count() > 0)
                .then(|| Self::Store(Box::new(capsule.without_folder()))),
        }
    }

    /// The name of the capsule's file. It depends on the content, so that two Git branches never give
    /// different files the same name.
    #[must_use]
    pub fn file_name(&self) -> String {
        let text = match self {
            Self::Machine(capsule) => capsule.to_text(),
            // The folder may contain the time, and would then give each run of the same test a new file.
            Self::Store(capsule) => capsule.without_folder().to_text(),
        };
        format!("{}-{:08x}.json", self.file_name_prefix(), crc32fast::hash(text.as_bytes()))
    }

    /// The start of the file name, which is the same for all failures with one symptom.
    #[must_use]
    pub fn file_name_prefix(&self) -> String {
        let symptom = match self {
            Self::Machine(capsule) => &capsule.found.symptom,
            Self::Store(capsule) => &capsule.found.symptom,
        };
        let words = symptom.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty());
        let mut name = String::new();
        for word in words.filter(|word| !OMITTED_WORDS.contains(word)) {
            if name.len() + word.len() <= MAX_SYMPTOM_CHARS_IN_NAME {
                name.extend([word, "-"]);
            }
        }
        format!("{}-{}", self.kind().key(), name.trim_end_matches('-'))
    }
}
