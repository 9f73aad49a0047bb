//! Shapes the help: groups the commands, and keeps `-h` to one screen. `--help` lists every option.

use clap::Command;
use std::fmt::Write;

const EVERYDAY_COMMANDS: [(&str, &str); 9] = [
    ("new", "Create a scenario or a project, or add a test to yours"),
    ("check", "Check the project file and your adapter"),
    ("test", "Test your Raft, state machine or log store; use this in CI"),
    ("run", "Run scenarios as written, to look at one or while you write it"),
    ("fuzz", "Run a campaign: many seeds of chosen scenarios, to find failures"),
    ("why", "Explain a failure"),
    ("replay", "Reproduce a failure, or step through it"),
    ("report", "Write a run or a campaign as a web page"),
    ("manual", "Read the manual"),
];

const ADVANCED_COMMANDS: [(&str, &str); 11] = [
    ("init", "Create a Rust crate that tests your own Raft"),
    ("refresh", "Update the clients that were copied into the project"),
    ("explore", "Check every schedule of a small cluster, within bounds"),
    ("shrink", "Shrink a failure"),
    ("export", "Export a run as a trace or a diagram"),
    ("merge", "Merge the reports of a campaign's shards"),
    ("judge", "Check a client history for linearizability"),
    ("list", "List scenarios, faults, properties and planted bugs"),
    ("schema", "Print the reference for a file format or a protocol"),
    ("zoo", "Measure how quickly each planted bug is found"),
    ("completions", "Generate shell completions"),
];

/// The options that only `--help` lists, besides the global ones.
const ADVANCED_OPTIONS: [&str; 17] = [
    "copies",
    "events",
    "first-seed",
    "history",
    "journal",
    "judge",
    "keep-going",
    "known-failure",
    "losses",
    "memory",
    "no-known-failures",
    "record-known-failures",
    "report-dir",
    "resume",
    "shard",
    "stop",
    "waive",
];

/// These commands explain so much below their options that `-h` must leave out more.
const FURTHER_ADVANCED_OPTIONS: [(&str, &[&str]); 5] = [
    ("test", &["system", "set", "output"]),
    ("explore", &["system", "set", "format", "output", "save", "threads"]),
    ("judge", &["deleted", "independent", "output"]),
    ("replay", &["system", "debugger"]),
    ("new", &["git", "path"]),
];

pub(super) fn shape_help(command: Command) -> Command {
    let header = *command.get_styles().get_header();
    let mut template = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (heading, commands) in [("Everyday", &EVERYDAY_COMMANDS[..]), ("Advanced", &ADVANCED_COMMANDS)] {
        _ = writeln!(template, "\n{header}{heading} commands:{header:#}");
        commands.iter().for_each(|(name, summary)| _ = writeln!(template, "  {name:<12} {summary}"));
    }
    _ = write!(template, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    let command = command.help_template(template).mut_args(|option| option.hide_short_help(true));
    command.mut_subcommands(|subcommand| {
        let further_options =
            FURTHER_ADVANCED_OPTIONS.iter().find(|(name, _)| *name == subcommand.get_name());
        let further_options = further_options.map_or(&[][..], |(_, options)| options);
        subcommand.mut_args(|option| {
            let is_advanced = option
                .get_long()
                .is_some_and(|name| ADVANCED_OPTIONS.contains(&name) || further_options.contains(&name));
            option.hide_short_help(is_advanced)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::CliArgs;
    use clap::CommandFactory;
    use std::collections::BTreeSet;

    #[test]
    fn every_command_is_in_one_group() {
        let mut grouped =
            Vec::from_iter(EVERYDAY_COMMANDS.iter().chain(&ADVANCED_COMMANDS).map(|(name, _)| *name));
        grouped.sort_unstable();
        let command = CliArgs::command();
        let names = BTreeSet::from_iter(command.get_subcommands().map(Command::get_name));
        assert_eq!(grouped, Vec::from_iter(names));
    }
}
