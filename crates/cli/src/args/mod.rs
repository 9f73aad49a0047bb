//! Command-line arguments and help texts, one type per command. The commands are implemented in `commands`.

pub(crate) mod ambiguity;
pub(crate) mod choices;
mod component;
mod examples;
pub(crate) mod exemptions;
mod explore;
mod github;
mod groups;
mod overview;
mod project;
mod runs;
mod rust_crate;
mod shard;
mod test;
mod tools;
mod values;
mod vary;

pub(crate) use component::TestCommand;
pub(crate) use explore::ExploreArgs;
pub(crate) use github::GithubEnv;
pub(crate) use groups::{OverrideArgs, RunOutputArgs, RunSelector, SharedRunArgs, SingleRunArgs, ThreadArgs};
pub(crate) use overview::with_compact_help;
pub(crate) use runs::{
    ExportArgs, ExportFormat, FuzzArgs, MergeArgs, ReplayArgs, ReportArgs, RunCommandArgs, ShrinkArgs,
    WhyArgs,
};
pub(crate) use rust_crate::{DependencyArgs, parse_crate_name};
pub(crate) use test::TestArgs;
pub(crate) use tools::{
    BugZooArgs, CAMPAIGN_SCENARIO_DIR, CheckArgs, CompletionsArgs, EXPLAINED_RUNS_PER_BUG, JudgeArgs,
    ListArgs, ManualArgs, NewArgs, RefreshArgs, SchemaArgs,
};

pub(crate) use values::{SeedSelection, parse_scenario_name};
pub(crate) use vary::Axis;

use crate::args::choices::{ColorMode, ProgressMode};
use crate::args::component::ComponentFlags;
use crate::args::project::ProjectFlags;
use crate::project::{Project, TestedPart};
use crate::timeouts::Timeouts;
use clap::{Arg, Args as ClapArgs, Command, CommandFactory, Parser, Subcommand, ValueHint};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::slice;

/// Simulates a Raft cluster under faults, and checks it after every step.
#[derive(Debug, Parser)]
#[command(name = "whitewater", version, after_help = examples::MAIN_HELP)]
pub(crate) struct CliArgs {
    #[command(subcommand)]
    pub(crate) command: CliCommand,
    #[command(flatten)]
    pub(crate) common: GlobalArgs,
}

/// What every command takes.
#[derive(Debug, ClapArgs)]
#[command(next_help_heading = "Global options")]
pub(crate) struct GlobalArgs {
    /// When to use colour; `auto` honours NO_COLOR and CLICOLOR_FORCE
    #[arg(long, global = true, value_enum, default_value_t = ColorMode::Auto, value_name = "WHEN")]
    pub(crate) color: ColorMode,
    /// How to show progress
    #[arg(long, global = true, value_enum, default_value_t = ProgressMode::Auto, value_name = "FORM")]
    pub(crate) progress: ProgressMode,
    /// Print only failures, skips and the summary
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    pub(crate) quiet: bool,
    /// Also print details, such as counters, digests and the last steps before a failure
    #[arg(short, long, global = true)]
    pub(crate) verbose: bool,
    /// Test the external program that this command starts; `schema program` describes the protocol
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    pub(crate) program: Option<String>,
    /// Also test upgrades from the previous release of that program, which this command starts
    #[arg(long, global = true, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    pub(crate) old_program: Option<String>,
    #[command(flatten)]
    pub(crate) component_flags: ComponentFlags,
    #[command(flatten)]
    pub(crate) timeouts: Timeouts,
    #[command(flatten)]
    pub(crate) project_flags: ProjectFlags,
    /// For a test runner: test only --program, --machine or --store, with reports and regressions under this name
    #[arg(long, global = true, value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) test_name: Option<String>,
    /// For a test runner: start suggested commands with this text, which selects the same test
    #[arg(long, global = true, value_name = "TEXT", value_hint = ValueHint::Other, hide = true)]
    pub(crate) invoked_as: Option<String>,
    /// How to start each test that is named in place of a command
    #[arg(skip)]
    pub(crate) test_commands: BTreeMap<String, TestCommand>,
    /// Under a test runner, the part of the project that the test function covers
    #[arg(skip)]
    pub(crate) only_part: Option<TestedPart>,
    /// The project file in use
    #[arg(skip)]
    pub(crate) project: Option<Project>,
    /// The working directory of a program that the project file names
    #[arg(skip)]
    pub(crate) program_folder: Option<PathBuf>,
    /// Where the regressions of a bug planted in another system go, apart from the project's own
    #[arg(skip)]
    pub(crate) scratch_regressions: Option<PathBuf>,
    /// What GitHub Actions around the command expects
    #[arg(skip)]
    pub(crate) github: GithubEnv,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    /// Test a Raft, a state machine or a log store: run its regression tests, then everything that applies to it
    // Under a test runner, WHITEWATER_ARGS can repeat an option of the test.
    #[command(after_help = examples::TEST_HELP, args_override_self = true)]
    Test(Box<TestArgs>),
    /// Run scenarios and check every step
    #[command(after_help = examples::RUN_HELP)]
    Run(Box<RunCommandArgs>),
    /// Run many seeds on all cores and save a capsule (a replayable run) for each kind of failure
    #[command(after_help = examples::FUZZ_HELP)]
    Fuzz(Box<FuzzArgs>),
    /// Check every schedule of a small cluster, within bounds, and save the shortest counterexample
    #[command(after_help = examples::EXPLORE_HELP)]
    Explore(Box<ExploreArgs>),
    /// Explain a failure: the steps that led to it and the rule that was broken
    #[command(after_help = examples::WHY_HELP, mut_arg("file", default_to_latest_failure))]
    Why(WhyArgs),
    /// Reproduce a capsule, or a seed of a scenario; -i opens the debugger
    #[command(after_help = examples::REPLAY_HELP, mut_arg("file", default_to_latest_failure))]
    Replay(Box<ReplayArgs>),
    /// Shrink a capsule in place, or a failing seed into a new capsule
    #[command(after_help = examples::SHRINK_HELP)]
    Shrink(ShrinkArgs),
    /// Write an HTML report of a run or a campaign folder
    #[command(after_help = examples::REPORT_HELP, mut_arg("file", default_to_latest_failure))]
    Report(ReportArgs),
    /// Export a run as a trace or a diagram
    #[command(after_help = examples::EXPORT_HELP)]
    Export(ExportArgs),
    /// Merge the reports of a campaign's shards into one
    #[command(after_help = examples::MERGE_HELP)]
    Merge(MergeArgs),
    /// Create a scenario or a project, or add a test to an existing repository
    #[command(after_help = examples::NEW_HELP)]
    New(NewArgs),
    /// Replace the clients that were copied into the project with those of this release
    #[command(after_help = examples::REFRESH_HELP)]
    Refresh(RefreshArgs),
    /// Validate scenarios, or check the project file, its copied clients and its programs
    #[command(after_help = examples::CHECK_HELP)]
    Check(CheckArgs),
    /// Check a client history from any cluster for linearizability
    #[command(after_help = examples::JUDGE_HELP)]
    Judge(JudgeArgs),
    /// List scenarios, faults, properties, planted bugs and more
    #[command(after_help = examples::LIST_HELP)]
    List(ListArgs),
    /// Print the JSON Schema or the reference for scenario files or the line protocol
    #[command(after_help = examples::SCHEMA_HELP)]
    Schema(SchemaArgs),
    /// List the pages of the manual, or show one
    #[command(after_help = examples::MANUAL_HELP)]
    Manual(ManualArgs),
    /// Measure how many seeds it takes to find each planted bug
    #[command(after_help = examples::ZOO_HELP)]
    Zoo(BugZooArgs),
    /// Generate shell completions
    #[command(after_help = examples::COMPLETIONS_HELP)]
    Completions(CompletionsArgs),
}

impl CliCommand {
    /// Returns true if the command should save its partial results when the user presses Ctrl-C.
    pub(crate) fn has_partial_results(&self) -> bool {
        matches!(
            self,
            Self::Test(_)
                | Self::Run(_)
                | Self::Shrink(_)
                | Self::Fuzz(_)
                | Self::Explore(_)
                | Self::Zoo(_)
                | Self::Check(_)
        )
    }

    /// Returns true if the command starts the user's own debugger.
    pub(crate) fn starts_debugger(&self) -> bool {
        matches!(self, Self::Replay(replay) if replay.debugger.is_some())
    }

    /// Returns true if the command needs the system under test.
    pub(crate) fn needs_system(&mut self) -> bool {
        let has_campaign_results = |folder: &Path| {
            ["summary.json", "latest/summary.json", "zoo.json"].iter().any(|file| folder.join(file).is_file())
        };
        self.override_args().is_some()
            && !matches!(self, Self::Report(report) if has_campaign_results(&report.which.file))
    }

    /// Returns the subcommand's `--report-dir`, the folder for its reports and saved failing runs.
    pub(crate) fn report_dir(&mut self) -> Option<&mut PathBuf> {
        match self {
            Self::Test(test) => Some(&mut test.folder.report_dir),
            Self::Fuzz(fuzz) => Some(&mut fuzz.folder.report_dir),
            Self::Explore(explore) => Some(&mut explore.folder.report_dir),
            Self::Merge(merge) => Some(&mut merge.folder.report_dir),
            Self::Run(_)
            | Self::Why(_)
            | Self::Replay(_)
            | Self::Shrink(_)
            | Self::Report(_)
            | Self::Export(_)
            | Self::New(_)
            | Self::Refresh(_)
            | Self::Check(_)
            | Self::Judge(_)
            | Self::List(_)
            | Self::Schema(_)
            | Self::Manual(_)
            | Self::Zoo(_)
            | Self::Completions(_) => None,
        }
    }

    /// Returns the paths of the scenarios and capsules (saved failing runs) that the subcommand runs.
    pub(crate) fn input_paths(&self) -> &[PathBuf] {
        match self {
            Self::Run(run) => &run.runs.scenarios,
            Self::Fuzz(fuzz) => &fuzz.runs.scenarios,
            Self::Explore(explore) => explore.scenario.as_slice(),
            Self::Why(why) => slice::from_ref(&why.which.file),
            Self::Replay(replay) => slice::from_ref(&replay.which.file),
            Self::Shrink(shrink) => slice::from_ref(&shrink.which.file),
            Self::Report(report) => slice::from_ref(&report.which.file),
            Self::Export(export) => slice::from_ref(&export.run.which.file),
            Self::Test(_)
            | Self::Merge(_)
            | Self::New(_)
            | Self::Refresh(_)
            | Self::Check(_)
            | Self::Judge(_)
            | Self::List(_)
            | Self::Schema(_)
            | Self::Manual(_)
            | Self::Zoo(_)
            | Self::Completions(_) => &[],
        }
    }

    /// The input of a subcommand that defaults to the latest campaign's worst failure.
    pub(crate) fn failure_selector(&mut self) -> Option<&mut RunSelector> {
        if let Self::Why(WhyArgs { which, .. }) | Self::Report(ReportArgs { which, .. }) = self {
            return Some(which);
        }
        if let Self::Replay(replay) = self { Some(&mut replay.which) } else { None }
    }

    /// The scenario overrides, if the command runs scenarios.
    pub(crate) fn override_args(&mut self) -> Option<&mut OverrideArgs> {
        match self {
            Self::Run(run) => Some(&mut run.runs.changes),
            Self::Fuzz(fuzz) => Some(&mut fuzz.runs.changes),
            Self::Explore(explore) => Some(&mut explore.changes),
            Self::Why(why) => Some(&mut why.which.changes),
            Self::Report(report) => Some(&mut report.which.changes),
            Self::Export(export) => Some(&mut export.run.which.changes),
            Self::Test(test) => Some(&mut test.changes),
            Self::Replay(replay) => Some(&mut replay.which.changes),
            Self::Shrink(shrink) => Some(&mut shrink.which.changes),
            Self::Check(check) => Some(&mut check.changes),
            Self::Merge(_)
            | Self::New(_)
            | Self::Refresh(_)
            | Self::Judge(_)
            | Self::List(_)
            | Self::Schema(_)
            | Self::Manual(_)
            | Self::Zoo(_)
            | Self::Completions(_) => None,
        }
    }
}

/// Makes the input of a subcommand optional. `startup` replaces the folder with the capsule of its worst failure.
fn default_to_latest_failure(input: Arg) -> Arg {
    input
        .required(false)
        .default_value(runs::DEFAULT_REPORT_DIR)
        .hide_default_value(true)
        .help("A capsule (a saved failing run), a scenario or a report folder [default: the latest campaign's worst failure]")
}

/// The definition of the command line, with its help.
pub(crate) fn definition() -> Command {
    overview::shape_help(CliArgs::command())
}

/// The name of this executable, for the commands that the output suggests.
pub(crate) fn program_name(argv0: Option<&OsString>) -> String {
    let name = argv0.and_then(|path| Path::new(path).file_name()).map(|name| name.to_string_lossy());
    name.map_or_else(|| "whitewater".to_owned(), |name| name.strip_suffix(".exe").unwrap_or(&name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_name_keeps_a_version() {
        assert_eq!(
            ["bin/raft-0.9.25", "raft.exe"].map(|path| program_name(Some(&path.into()))),
            ["raft-0.9.25", "raft"]
        );
    }

    #[test]
    fn clap_definition_is_valid() {
        definition().debug_assert();
    }

    #[test]
    fn program_name_omits_the_directory() {
        assert_eq!(program_name(Some(&"./target/release/whitewater".into())), "whitewater");
        assert_eq!(program_name(Some(&"mine".into())), "mine");
        assert_eq!(program_name(None), "whitewater");
    }
}
