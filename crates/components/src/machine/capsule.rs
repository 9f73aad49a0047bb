//! The file of a state machine's failing run. A regression test is the same file in another folder.

use crate::kind::capsule::{ComponentCapsule, capsule_text, to_json};
use crate::machine::MACHINE;
use serde::{Deserialize, Serialize};
use whitewater_machine::internal::{Action, Script, ScriptKind, Step, decimal};

/// A saved failing run of a state machine.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct MachineCapsule {
    /// Where the run came from, and how it failed.
    pub(super) found: Origin,
    /// The steps, with the bytes of every command.
    pub(super) script: Script,
}

/// How a saved run was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    /// The name that the machine declared.
    pub(super) machine: String,
    /// The kind of script.
    pub(super) scenario: ScriptKind,
    /// The seed of the original run.
    #[serde(with = "decimal")]
    pub(super) seed: u64,
    /// The violated property.
    pub(super) property: String,
    /// How the failure showed.
    pub(super) symptom: String,
    /// The number of steps of the original run, if this one is shrunk.
    pub(super) shrunk_from: Option<usize>,
    /// Whether a command changed the state. If none does any more, the commands are out of date.
    pub(super) changes_state: bool,
}

pub(super) fn parse(text: &str) -> Result<ComponentCapsule, String> {
    let capsule: MachineCapsule = serde_json::from_str(text).map_err(|error| error.to_string())?;
    capsule.script.validate()?;
    Ok(capsule.to_capsule())
}

impl MachineCapsule {
    pub(super) fn to_capsule(&self) -> ComponentCapsule {
        let Script { seed, variation, steps } = &self.script;
        let step_lines =
            Vec::from_iter(steps.iter().map(|step| format!("\n    {}", to_json(step)))).join(",");
        let script =
            format!("{{ \"seed\": \"{seed}\", \"variation\": {variation}, \"steps\": [{step_lines}\n  ] }}");
        let text = capsule_text(&MACHINE, &[("found", to_json(&self.found)), ("script", script)]);
        ComponentCapsule {
            kind: &MACHINE,
            component_name: self.found.machine.clone(),
            property: self.found.property.clone(),
            symptom: self.found.symptom.clone(),
            step_count: steps.len(),
            is_setup_error: !self.has_commands(),
            stable_text: text.clone(),
            text,
        }
    }

    /// Returns false if the run failed before it had its commands.
    fn has_commands(&self) -> bool {
        let mut commits = self.script.steps.iter().filter_map(Step::commit).peekable();
        // A machine that does not survive the end of its first process needs no command to show that.
        let ends_process = |step: &Step| {
            step.action.needs_recorder() || matches!(step.action, Action::CrashInFirstStart { .. })
        };
        (commits.peek().is_some() || self.script.steps.iter().any(ends_process))
            && commits.all(|commit| commit.command.is_some() || commit.voters.is_some())
    }
}
