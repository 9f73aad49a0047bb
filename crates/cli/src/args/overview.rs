//! Shapes the help: the overview fits one screen, and a subcommand lists only the options that affect it.

use crate::args::examples::{COMMON_EXIT_CODES, EXIT_CODES};
use clap::{Arg, ArgAction, Command};
use std::fmt::Write;

const EVERYDAY_COMMANDS: [(&str, &str); 10] = [
    ("run", "Run a scenario and draw it, or compare its settings"),
    ("fuzz", "Run many seeds of a scenario, and save the failures"),
    ("replay", "Reproduce a failure, or step through it"),
    ("why", "Explain a failure"),
    ("report", "Write a run or a campaign as a web page"),
    ("new", "Create a scenario or a project, or add a test to your code"),
    ("check", "Validate a scenario, or your project and its adapter"),
    ("test", "Test your Raft, state machine or log store; use this in CI"),
    ("list", "List scenarios, faults, properties and planted bugs"),
    ("manual", "Read the guides and the reference"),
];

const OTHER_COMMANDS: [&str; 9] =
    ["explore", "shrink", "export", "merge", "judge", "schema", "refresh", "zoo", "completions"];

/// The options that only `--help` lists, besides the global ones.
const ADVANCED_OPTIONS: [&str; 16] = [
    "copies",
    "events",
    "first-seed",
    "history",
    "journal",
    "judge",
    "keep-going",
    "known-failure",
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
    let mut template = "{about}\n\n{usage-heading} {usage}\n\n".to_owned();
    for (name, summary) in EVERYDAY_COMMANDS {
        _ = writeln!(template, "  {name:<8} {summary}");
    }
    _ = write!(template, "\n{header}Also:{header:#} {}{{after-help}}", OTHER_COMMANDS.join(", "));
    let command = command.help_template(template).mut_args(|option| option.hide_short_help(true));
    let global_options = Vec::from_iter(command.get_arguments().cloned());
    command.mut_subcommands(|subcommand| shape_subcommand(subcommand, &global_options))
}

fn shape_subcommand(mut subcommand: Command, global_options: &[Arg]) -> Command {
    let name = subcommand.get_name().to_owned();
    if matches!(name.as_str(), "run" | "fuzz" | "replay" | "why" | "test" | "merge") {
        let text = format!("{EXIT_CODES}\n\n{}", subcommand.get_after_help().unwrap_or_default());
        subcommand = subcommand.after_long_help(text);
    }
    let further_options = FURTHER_ADVANCED_OPTIONS.iter().find(|(command, _)| *command == name);
    let further_options = further_options.map_or(&[][..], |(_, options)| options);
    // A subcommand's own copy of a global option replaces the inherited one, so it can be hidden there alone.
    subcommand.args(global_options).mut_args(|option| {
        let long = option.get_long().unwrap_or_default();
        let is_advanced =
            option.is_global_set() || ADVANCED_OPTIONS.contains(&long) || further_options.contains(&long);
        let is_hidden = option.is_hide_set() || !affects(long, &name);
        option.hide_short_help(is_advanced).hide(is_hidden)
    })
}

/// Makes `--help` of the three main commands list all options in the layout of `-h`. Clap's own takes three lines or more for each.
pub(crate) fn with_compact_help(command: Command) -> Command {
    command.mut_subcommands(|subcommand| {
        if !matches!(subcommand.get_name(), "run" | "fuzz" | "replay") {
            return subcommand;
        }
        let ending = format!("{COMMON_EXIT_CODES}\n\n{}", subcommand.get_after_help().unwrap_or_default());
        let help = Arg::new("help").short('h').long("help").action(ArgAction::HelpShort).hide(true);
        subcommand
            .disable_help_flag(true)
            .arg(help)
            .after_help(ending)
            .mut_args(|option| option.hide_short_help(false))
    })
}

/// Returns false for an option that the subcommand accepts but has no use for.
fn affects(option: &str, subcommand: &str) -> bool {
    let runs_components = matches!(subcommand, "test" | "fuzz" | "check" | "why" | "replay" | "shrink");
    let runs_raft = runs_components || matches!(subcommand, "run" | "explore" | "report" | "export");
    match option {
        "machine" | "old-machine" | "old-program" | "store" | "test-name" => runs_components,
        "program" | "start-timeout" | "step-timeout" | "no-build" => runs_raft,
        "project" | "no-project" => runs_raft || matches!(subcommand, "merge" | "refresh" | "list"),
        "quiet" => runs_raft || matches!(subcommand, "merge" | "judge" | "list" | "zoo"),
        "verbose" => {
            matches!(subcommand, "run" | "fuzz" | "test" | "merge" | "replay" | "why" | "shrink" | "list")
        }
        "progress" => matches!(subcommand, "run" | "fuzz" | "test" | "explore" | "report" | "zoo"),
        "color" => !matches!(subcommand, "new" | "refresh" | "report" | "export" | "schema" | "completions"),
        "known-failure" | "no-known-failures" => subcommand != "explore",
        _ => true,
    }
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
            Vec::from_iter(EVERYDAY_COMMANDS.iter().map(|(name, _)| *name).chain(OTHER_COMMANDS));
        grouped.sort_unstable();
        let command = CliArgs::command();
        let names = BTreeSet::from_iter(command.get_subcommands().map(Command::get_name));
        assert_eq!(grouped, Vec::from_iter(names));
    }
}
