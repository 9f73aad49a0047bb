//! The global options that name a state machine or a log store.

use crate::args::GlobalArgs;
use clap::{Args, ValueHint};
use std::path::Path;
use whitewater_campaign::internal::ComponentKind;
use whitewater_report::subject::shell_quote;

/// The project keys of the commands, in the order of [`GlobalArgs::component_commands`].
const KEYS: [&str; 3] = ["machine", "old_machine", "store"];

#[derive(Debug, Default, Args)]
pub(crate) struct ComponentFlags {
    /// Test the state machine that this command starts; `schema machine` describes the protocol
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    machine: Option<String>,
    /// Also test upgrades from the state machine that this command starts
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    old_machine: Option<String>,
    /// Test the log store that this command starts; `schema store` describes the protocol
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    store: Option<String>,
}

impl ComponentFlags {
    fn lines(&self) -> [&Option<String>; KEYS.len()] {
        [&self.machine, &self.old_machine, &self.store]
    }

    /// Formats the options that are set, each with a leading space.
    pub(crate) fn to_cli_flags(&self) -> String {
        let flag = |(key, line): (&str, &Option<String>)| {
            Some(format!(" {} {}", flag_name(key), shell_quote(line.as_ref()?)))
        };
        KEYS.into_iter().zip(self.lines()).filter_map(flag).collect()
    }
}

fn flag_name(key: &str) -> String {
    format!("--{}", key.replace('_', "-"))
}

/// The part of a project that one `cargo test` function tests. The other parts have functions of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TestedPart {
    Cluster,
    Component(ComponentKind),
}

/// The command that starts one build of a component.
pub(crate) struct ComponentCommand<'a> {
    pub(crate) line: &'a str,
    /// `None` means the working directory of this process.
    pub(crate) working_dir: Option<&'a Path>,
    /// Where the user gave the command, for error messages.
    pub(crate) source: String,
}

impl GlobalArgs {
    /// The commands of the state machine, of its old build and of the log store. An option overrides the project
    /// file.
    pub(crate) fn component_commands(&self) -> [Option<ComponentCommand<'_>>; KEYS.len()] {
        std::array::from_fn(|position| {
            let key = KEYS[position];
            if let Some(line) = self.component_flags.lines()[position] {
                return Some(ComponentCommand { line, working_dir: None, source: flag_name(key) });
            }
            let project = self.project.as_ref()?;
            Some(ComponentCommand {
                line: [&project.machine, &project.old_machine, &project.store][position].as_ref()?,
                working_dir: Some(&project.folder),
                source: format!("`{key}` in {}, which runs in that folder", project.file.display()),
            })
        })
    }

    /// The components that the options or the project file name.
    pub(crate) fn named_components(&self) -> Vec<ComponentKind> {
        let [machine, _, store] = self.component_commands();
        ComponentKind::ALL
            .into_iter()
            .zip([machine, store])
            .filter_map(|(kind, command)| command.map(|_| kind))
            .collect()
    }

    /// Returns false under a `cargo test` function for another part of the project.
    pub(crate) fn covers(&self, kind: ComponentKind) -> bool {
        self.only_part.is_none_or(|part| part == TestedPart::Component(kind))
    }

    /// Returns false under a `cargo test` function for a component.
    pub(crate) fn covers_cluster(&self) -> bool {
        self.only_part.is_none_or(|part| part == TestedPart::Cluster)
    }
}
