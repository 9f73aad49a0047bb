//! The file of a state machine's failing run. A regression test is the same file in another folder.

use serde::{Deserialize, Serialize};
use whitewater_machine::internal::{Script, ScriptKind, Step, decimal};

const FORMAT_NAME: &str = "whitewater/machine";
const FORMAT_VERSION: u32 = 1;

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

impl MachineCapsule {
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

    /// Returns false if the run failed before it had its commands.
    pub(crate) fn has_commands(&self) -> bool {
        let mut commits = self.script.steps.iter().filter_map(Step::commit).peekable();
        commits.peek().is_some() && commits.all(|commit| commit.command.is_some() || commit.voters.is_some())
    }
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("keys are strings")
}
