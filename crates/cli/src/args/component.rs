//! The global options that name a state machine or a log store.

use crate::args::GlobalArgs;
use crate::project::TestedPart;
use clap::{Args, ValueHint};
use std::path::PathBuf;
use whitewater_components::{ComponentCommand, ComponentKind, kinds};
use whitewater_report::subject::shell_quote;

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
    pub(crate) fn line(&self, flag: &str) -> Option<&str> {
        let lines =
            [("--machine", &self.machine), ("--old-machine", &self.old_machine), ("--store", &self.store)];
        lines.into_iter().find(|(name, _)| *name == flag)?.1.as_deref()
    }

    /// Formats the options that are set, each with a leading space.
    pub(crate) fn to_cli_flags(&self) -> String {
        let format_flag = |flag: String| Some(format!(" {flag} {}", shell_quote(self.line(&flag)?)));
        kinds().flat_map(|kind| kind.flags()).filter_map(format_flag).collect()
    }
}

/// Starts a test of the user's test runner as the program under test.
#[derive(Debug)]
pub(crate) struct TestCommand {
    pub(crate) line: String,
    pub(crate) working_dir: PathBuf,
}

impl GlobalArgs {
    /// The commands of `--machine`, `--store` and `--program`.
    pub(crate) fn commands_in_options(&self) -> Vec<(TestedPart, &str)> {
        let components = kinds().filter_map(|kind| {
            Some((TestedPart::Component(kind), self.component_flags.line(&format!("--{}", kind.key))?))
        });
        let program = self.program.as_deref().filter(|_| self.program_folder.is_none());
        components.chain(program.map(|line| (TestedPart::Cluster, line))).collect()
    }

    /// The command of the external Raft.
    pub(crate) fn program_command(&self) -> Option<ComponentCommand<'_>> {
        let (line, working_dir) = (self.program.as_deref()?, self.program_folder.as_deref());
        let source = if working_dir.is_some() { "`program` in the project file" } else { "--program" };
        Some(self.resolve_test(ComponentCommand { line, working_dir, source: source.to_owned() }))
    }

    /// The command of the external Raft's previous release. The option overrides the project file.
    pub(crate) fn old_program_command(&self) -> Option<ComponentCommand<'_>> {
        let command = if let Some(line) = &self.old_program {
            ComponentCommand { line, working_dir: None, source: "--old-program".to_owned() }
        } else {
            let project = self.project.as_ref()?;
            ComponentCommand {
                line: project.old_program.as_deref()?,
                working_dir: Some(&project.folder),
                source: format!("`old_program` in {}, which runs in that folder", project.file.display()),
            }
        };
        self.covers_cluster().then(|| self.resolve_test(command))
    }

    fn resolve_test<'a>(&'a self, command: ComponentCommand<'a>) -> ComponentCommand<'a> {
        let Some(TestCommand { line, working_dir }) = self.test_commands.get(command.line) else {
            return command;
        };
        ComponentCommand {
            line,
            working_dir: Some(working_dir),
            source: format!("the test {}", command.line),
        }
    }

    /// The command for each of a kind's project keys. An option overrides the project file.
    pub(crate) fn component_commands(&self, kind: ComponentKind) -> Vec<Option<ComponentCommand<'_>>> {
        let command = |(key, flag): (&&str, String)| {
            if let Some(line) = self.component_flags.line(&flag) {
                return Some(ComponentCommand { line, working_dir: None, source: flag });
            }
            let project = self.project.as_ref()?;
            Some(ComponentCommand {
                line: project.component_commands.get(*key)?,
                working_dir: Some(&project.folder),
                source: format!("`{key}` in {}, which runs in that folder", project.file.display()),
            })
        };
        kind.commands.iter().zip(kind.flags()).map(|names| Some(self.resolve_test(command(names)?))).collect()
    }

    /// The components that the options or the project file name. A test function sees only its own.
    pub(crate) fn named_components(&self) -> Vec<ComponentKind> {
        let covered_kinds =
            kinds().filter(|kind| self.only_part.is_none_or(|part| part == TestedPart::Component(kind)));
        covered_kinds.filter(|kind| self.component_commands(kind).iter().any(Option::is_some)).collect()
    }

    /// Returns false under a test function for a component.
    pub(crate) fn covers_cluster(&self) -> bool {
        self.only_part.is_none_or(|part| part == TestedPart::Cluster)
    }
}
