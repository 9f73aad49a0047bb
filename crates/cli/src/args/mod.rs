//! The command line: one type for each command, with its help texts. The work of each command is in its own module.

pub(crate) mod choices;
mod explore;
mod github;
mod groups;
mod init;
mod runs;
mod shard;
mod tools;
mod values;

pub(crate) use explore::Explore;
pub(crate) use github::Github;
pub(crate) use groups::{Changes, OneRun, Runs};
pub(crate) use init::Init;
pub(crate) use runs::{BUDGET, Export, ExportForm, Fuzz, Merge, Replay, Report, Run, Shrink, Why};
pub(crate) use tools::{CAMPAIGNS, Check, Completions, Judge, List, New, STORIES, Schema, Zoo};

pub(crate) use values::Seeds;

use crate::args::choices::{Color, ProgressForm};
use clap::{Args as ClapArgs, Parser, Subcommand, ValueHint};
use std::ffi::OsString;
use std::path::Path;

/// Simulates a Raft cluster under faults and checks Raft's safety properties after every step.
#[derive(Debug, Parser)]
#[command(name = "whitewater", version, after_help = EXITS)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) command: Command,
    #[command(flatten)]
    pub(crate) common: Common,
}

const EXITS: &str = "\
Exit codes: 0 everything held, 1 a safety property was violated, 2 wrong usage or an invalid file, 3 an expectation
was not met, 4 nothing ran, 5 a capsule did not reproduce, 6 two runs of one seed differ, 70 internal error, 74 output
could not be written, 130 interrupted";

/// What every command takes.
#[derive(Debug, ClapArgs)]
pub(crate) struct Common {
    /// When to use colour; `auto` honours NO_COLOR and CLICOLOR_FORCE
    #[arg(long, global = true, value_enum, default_value_t = Color::Auto, value_name = "WHEN")]
    pub(crate) color: Color,
    /// How to show progress; without a terminal a bar becomes plain lines
    #[arg(long, global = true, value_enum, default_value_t = ProgressForm::Auto, value_name = "FORM")]
    pub(crate) progress: ProgressForm,
    /// Print only failures and the last line
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    pub(crate) quiet: bool,
    /// Print more: digests, measurements, the last steps before a failure
    #[arg(short, long, global = true)]
    pub(crate) verbose: bool,
    /// Test a program in any language: the command that starts it; `schema program` describes its input and output
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    pub(crate) program: Option<String>,
    /// What GitHub Actions around the command expects
    #[arg(skip)]
    pub(crate) github: Github,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run scenarios and check every step
    Run(Box<Run>),
    /// Run many seeds on all cores and keep a capsule of each kind of failure
    Fuzz(Box<Fuzz>),
    /// Try every schedule of a small cluster up to a bound, and keep a capsule of the shortest that fails
    Explore(Box<Explore>),
    /// Explain a failure: the steps that led to it, each with the rule that it follows or breaks
    Why(Why),
    /// Replay a capsule, and fail if the run differs; -i opens a debugger that steps both ways
    Replay(Box<Replay>),
    /// Minimise a capsule in place
    Shrink(Shrink),
    /// Draw a run, or the folder of a campaign, as one HTML page
    Report(Report),
    /// Write a run for another program, or as a picture
    Export(Export),
    /// Merge the reports of a campaign's shards into one
    Merge(Merge),
    /// Write a scenario to start from
    New(New),
    /// Write a crate that tests your own Raft
    Init(Init),
    /// Report everything that is wrong with scenario files, and run nothing
    Check(Check),
    /// Judge what clients of any cluster saw: find out whether it is linearizable
    Judge(Judge),
    /// List scenarios, faults, properties, planted bugs and more
    List(List),
    /// Write the JSON Schema of scenario files for an editor, or a page that describes every field
    Schema(Schema),
    /// Look for every planted bug, and report how many seeds that took
    Zoo(Zoo),
    /// Write the completions of a shell
    Completions(Completions),
}

impl Command {
    /// Returns true if results are known before the command ends, so that an interrupt has something to keep.
    pub(crate) fn has_results_on_the_way(&self) -> bool {
        matches!(
            self,
            Self::Run(_) | Self::Shrink(_) | Self::Fuzz(_) | Self::Explore(_) | Self::Zoo(_) | Self::Check(_)
        )
    }

    /// What is changed about scenarios, if the command runs scenarios.
    pub(crate) fn changes(&mut self) -> Option<&mut Changes> {
        match self {
            Self::Run(run) => Some(&mut run.runs.changes),
            Self::Fuzz(fuzz) => Some(&mut fuzz.runs.changes),
            Self::Explore(explore) => Some(&mut explore.changes),
            Self::Why(why) => Some(&mut why.which.changes),
            Self::Report(report) => Some(&mut report.run.which.changes),
            Self::Export(export) => Some(&mut export.run.which.changes),
            Self::Replay(_)
            | Self::Shrink(_)
            | Self::Merge(_)
            | Self::New(_)
            | Self::Init(_)
            | Self::Check(_)
            | Self::Judge(_)
            | Self::List(_)
            | Self::Schema(_)
            | Self::Zoo(_)
            | Self::Completions(_) => None,
        }
    }
}

/// The name of the program, for commands in the output.
pub(crate) fn program(first: Option<&OsString>) -> String {
    let name = first.and_then(|path| Path::new(path).file_stem()).map(|name| name.to_string_lossy());
    name.map_or_else(|| "whitewater".to_owned(), |name| name.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_arguments_do_not_contradict_each_other() {
        Args::command().debug_assert();
    }

    #[test]
    fn lines_to_paste_name_the_program_and_not_its_folder() {
        assert_eq!(program(Some(&"./target/release/whitewater".into())), "whitewater");
        assert_eq!(program(Some(&"mine".into())), "mine");
        assert_eq!(program(None), "whitewater");
    }
}
