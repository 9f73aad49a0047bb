//! The file of a component's failing run.

use crate::kind::{ComponentKind, kinds};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const FORMAT_VERSION: u32 = 1;

/// With a longer file name, the command that replays a capsule would not fit 80 columns.
const MAX_SYMPTOM_CHARS_IN_NAME: usize = 21;

/// The words of a symptom that its file name does without.
const OMITTED_WORDS: [&str; 13] =
    ["a", "after", "are", "differs", "has", "high", "in", "is", "store", "the", "to", "too", "under"];

/// A saved failing run of a component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComponentCapsule {
    pub kind: ComponentKind,
    /// The name that the component declared.
    pub component_name: String,
    /// The violated property.
    pub property: String,
    /// How the failure showed.
    pub symptom: String,
    pub step_count: usize,
    /// Whether it shows an error in the test's setup. Every run would show that, so it needs no regression test.
    pub is_setup_error: bool,
    /// The whole file.
    pub text: String,
    /// The file without the parts that differ between runs of the same steps. This is the regression test.
    pub stable_text: String,
}

/// The field that every version of the format has, apart from `format`.
#[derive(Deserialize)]
struct Header {
    version: u32,
}

/// Formats a capsule: the header, and then each field with its value in JSON.
pub fn capsule_text(kind: ComponentKind, fields: &[(&str, String)]) -> String {
    let header = [("format", to_json(&kind.capsule_format)), ("version", to_json(&FORMAT_VERSION))];
    let lines = header.iter().chain(fields).map(|(name, value)| format!("  \"{name}\": {value}"));
    format!("{{\n{}\n}}\n", Vec::from_iter(lines).join(",\n"))
}

pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("keys are strings or numbers")
}

/// Returns the component whose capsule the text is meant to be, even if it is damaged.
#[must_use]
pub fn capsule_kind(text: &str) -> Option<ComponentKind> {
    let document = serde_json::from_str::<serde_json::Value>(text);
    kinds().find(|kind| {
        let format = kind.capsule_format;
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
        let kind = capsule_kind(text).ok_or("it is not the capsule of a component")?;
        let Header { version } = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if version != FORMAT_VERSION {
            return Err(format!(
                "it has version {version}, but this release reads {FORMAT_VERSION}; update Whitewater"
            ));
        }
        (kind.parse_capsule)(text)
    }

    pub(crate) fn content<C: DeserializeOwned>(&self) -> C {
        serde_json::from_str(&self.text).expect("a component can read the text that it has formatted")
    }

    /// The name of the capsule's file. It depends on the content, so that two Git branches never give
    /// different files the same name.
    #[must_use]
    pub fn file_name(&self) -> String {
        format!("{}-{:08x}.json", self.file_name_prefix(), crc32fast::hash(self.stable_text.as_bytes()))
    }

    /// The start of the file name, which is the same for all failures with one symptom.
    #[must_use]
    pub fn file_name_prefix(&self) -> String {
        let words = self.symptom.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty());
        let mut name = String::new();
        for word in words.filter(|word| !OMITTED_WORDS.contains(word)) {
            if name.len() + word.len() <= MAX_SYMPTOM_CHARS_IN_NAME {
                name.extend([word, "-"]);
            }
        }
        format!("{}-{}", self.kind.key, name.trim_end_matches('-'))
    }
}
