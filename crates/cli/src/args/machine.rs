//! The global options that name a state machine.

use crate::args::GlobalArgs;
use clap::{Args, ValueHint};
use std::path::Path;
use whitewater_report::subject::shell_quote;

#[derive(Debug, Default, Args)]
pub(crate) struct MachineFlags {
    /// Test the state machine that this command starts; `schema machine` describes the protocol
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    pub(crate) machine: Option<String>,
    /// Also test upgrades from the state machine that this command starts
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    pub(crate) old_machine: Option<String>,
}

impl MachineFlags {
    /// Formats the options that are set, each with a leading space.
    pub(crate) fn to_cli_flags(&self) -> String {
        let flags = [("machine", &self.machine), ("old-machine", &self.old_machine)];
        flags
            .into_iter()
            .filter_map(|(name, line)| Some(format!(" --{name} {}", shell_quote(line.as_ref()?))))
            .collect()
    }
}

/// The part of a project that one `cargo test` function tests. The other part has a function of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TestedPart {
    Cluster,
    Machine,
}

/// The command that starts one build of a state machine.
pub(crate) struct MachineCommand<'a> {
    pub(crate) line: &'a str,
    /// `None` means the working directory of this process.
    pub(crate) working_dir: Option<&'a Path>,
    /// Where the user gave the command, for error messages.
    pub(crate) source: String,
}

impl GlobalArgs {
    /// The commands of the state machine and of its old build. An option overrides the project file.
    pub(crate) fn machine_commands(&self) -> [Option<MachineCommand<'_>>; 2] {
        let project = self.project.as_ref();
        [
            ("machine", &self.machine_flags.machine, project.and_then(|project| project.machine.as_deref())),
            (
                "old_machine",
                &self.machine_flags.old_machine,
                project.and_then(|project| project.old_machine.as_deref()),
            ),
        ]
        .map(|(key, option, project_line)| match option {
            Some(line) => Some(MachineCommand {
                line,
                working_dir: None,
                source: format!("--{}", key.replace('_', "-")),
            }),
            None => project_line.zip(project).map(|(line, project)| MachineCommand {
                line,
                working_dir: Some(&project.folder),
                source: format!("`{key}` in {}, which runs in that folder", project.file.display()),
            }),
        })
    }
}
