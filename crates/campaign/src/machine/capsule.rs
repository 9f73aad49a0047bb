//! The file of a state machine's failing run. A regression test is the same file in another folder.

use serde::{Deserialize, Serialize};
use whitewater_machine::internal::{Script, ScriptKind, Step, decimal};

const FORMAT_NAME: &str = "whitewater/machine";
const FORMAT_VERSION: u32 = 1;

/// With a longer file name, the command that replays a capsule would not fit 80 columns.
const MAX_SYMPTOM_CHARS_IN_NAME: usize = 21;

/// A saved failing run of a state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MachineCapsule {
    /// Where the run came from, and how it failed.
    pub found: Origin,
    /// The steps, with the bytes of every command.
    pub script: Script,
}

/// How a saved run was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The name that the machine declared.
    pub machine: String,
    /// The kind of script.
    pub scenario: ScriptKind,
    /// The seed of the original run.
    #[serde(with = "decimal")]
    pub seed: u64,
    /// The violated property.
    pub property: String,
    /// How the failure showed.
    pub symptom: String,
    /// The number of steps of the original run, if this one is shrunk.
    pub shrunk_from: Option<usize>,
    /// Whether a command changed the state. If none does any more, the commands are out of date.
    pub changes_state: bool,
}

/// The fields that every version of the format has.
#[derive(Deserialize)]
struct Header {
    format: String,
    version: u32,
}

#[derive(Deserialize)]
struct CapsuleJson {
    found: Origin,
    script: Script,
}

/// Returns true if the text is meant to be a state machine's capsule, even if it is damaged.
#[must_use]
pub fn is_machine_capsule(text: &str) -> bool {
    match serde_json::from_str::<serde_json::Value>(text.trim_start_matches('\u{feff}')) {
        Ok(value) => value["format"] == FORMAT_NAME,
        Err(_) => text.contains(&format!("\"format\": \"{FORMAT_NAME}\"")),
    }
}

impl MachineCapsule {
    /// The start of the name of every capsule's file.
    pub const FILE_NAME_PREFIX: &str = "machine-";

    /// Parses a capsule.
    ///
    /// # Errors
    ///
    /// Gives the position and the cause if the text is not a valid capsule of this version.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim_start_matches('\u{feff}');
        let Header { format, version } = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if (format.as_str(), version) != (FORMAT_NAME, FORMAT_VERSION) {
            return Err(format!(
                "it has version {version}, but this release reads {FORMAT_VERSION}; update Whitewater"
            ));
        }
        let CapsuleJson { found, script } = serde_json::from_str(text).map_err(|error| error.to_string())?;
        script.validate()?;
        Ok(Self { found, script })
    }

    /// Formats the capsule with one step on each line.
    #[must_use]
    pub fn to_text(&self) -> String {
        let Script { seed, variation, steps } = &self.script;
        let step_line = |step: &Step| format!("\n    {}", to_json(step));
        format!(
            "{{\n  \"format\": \"{FORMAT_NAME}\",\n  \"version\": {FORMAT_VERSION},\n  \"found\": {},\n  \
             \"script\": {{ \"seed\": \"{seed}\", \"variation\": {variation}, \"steps\": [{}\n  ] }}\n}}\n",
            to_json(&self.found),
            Vec::from_iter(steps.iter().map(step_line)).join(","),
        )
    }

    /// The name of the capsule's file. It depends on the content, so that two Git branches never give
    /// different files the same name.
    #[must_use]
    pub fn file_name(&self) -> String {
        format!("{}-{:08x}.json", self.file_name_prefix(), crc32fast::hash(self.to_text().as_bytes()))
    }

    /// The start of the file name, which is the same for all failures with one symptom.
    #[must_use]
    pub fn file_name_prefix(&self) -> String {
        let words =
            self.found.symptom.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty());
        let mut name = String::new();
        for word in
            words.filter(|word| !["after", "differs", "high", "in", "is", "the", "to", "too"].contains(word))
        {
            if name.len() + word.len() <= MAX_SYMPTOM_CHARS_IN_NAME {
                name.extend([word, "-"]);
            }
        }
        format!("{}{}", Self::FILE_NAME_PREFIX, name.trim_end_matches('-'))
    }
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("keys are strings")
}
