//! The arguments of the `zoo`, `check`, `judge`, `new`, `refresh`, `schema`, `completions` and `list`
//! subcommands.

use crate::args::choices::{Language, ListTopic, SchemaFormat, SchemaKind};
use crate::args::groups::{OutputArgs, OverrideArgs, ThreadArgs};
use crate::args::rust_crate::DependencyArgs;
use crate::args::values::parse_bool;
use clap::{Args as ClapArgs, ValueHint};
use clap_complete::Shell;
use std::path::PathBuf;
use whitewater_report::history_import::Literal;

/// The default folder of the fuzzing scenarios that `zoo` runs to detect planted bugs.
pub(crate) const CAMPAIGN_SCENARIO_DIR: &str = "campaign";

/// The default number of failing runs per planted bug for which `zoo` verifies the explanation.
pub(crate) const EXPLAINED_RUNS_PER_BUG: u64 = 25;

#[derive(Debug, ClapArgs)]
pub(crate) struct BugZooArgs {
    /// Search for this bug only
    #[arg(long, value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) bug: Option<String>,
    /// Max seeds per campaign
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=1_000_000), value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) seeds: u64,
    /// Number of campaigns per bug, each with different seeds
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=100_000), value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) campaigns: u64,
    /// Folder with the scenarios small, snapshots, default, liveness and production [default: built-in]
    #[arg(long, default_value = CAMPAIGN_SCENARIO_DIR, hide_default_value = true, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) scenarios: PathBuf,
    /// Do not shrink each bug's example run
    #[arg(long)]
    pub(crate) no_shrink: bool,
    /// End each campaign at its first violation, without measuring the seeds to a safety violation
    #[arg(long, conflicts_with = "report_dir")]
    pub(crate) first_only: bool,
    /// Number of failed runs per bug whose explanations are verified
    #[arg(long, default_value_t = EXPLAINED_RUNS_PER_BUG, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) stories: u64,
    /// Write zoo.md and zoo.json into this folder
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) report_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) threads: ThreadArgs,
    #[command(flatten)]
    pub(crate) results: OutputArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct CheckArgs {
    /// Scenario files, folders or built-in names; omit to check the project or the --program instead
    #[arg(value_name = "SCENARIO|DIR")]
    pub(crate) scenarios: Vec<PathBuf>,
    #[arg(skip)]
    pub(crate) changes: OverrideArgs,
    #[command(flatten)]
    pub(crate) results: OutputArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct JudgeArgs {
    /// A file from --history, or a Jepsen history as EDN, JSON or a text log; - is standard input
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) file: PathBuf,
    /// The value of a key that was never written, as JSON or EDN [default: nil; 0 for --history files]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true, value_hint = ValueHint::Other)]
    pub(crate) initial: Option<Literal>,
    /// The value of a deleted key [default: the initial value]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true, value_hint = ValueHint::Other)]
    pub(crate) deleted: Option<Literal>,
    /// Whether Jepsen values are [key value] pairs: true or false [default: detected]
    #[arg(long, value_parser = parse_bool, value_name = "BOOL", value_hint = ValueHint::Other)]
    pub(crate) independent: Option<bool>,
    /// Max steps per search of a key; ten million take a few seconds and under 1 GB
    #[arg(long, default_value_t = 10_000_000, value_name = "STEPS", value_hint = ValueHint::Other)]
    pub(crate) budget: u64,
    #[command(flatten)]
    pub(crate) results: OutputArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct NewArgs {
    /// A new name, of a to z, 0 to 9 and dashes; or a folder with your code, such as . or ./store
    #[arg(value_hint = ValueHint::DirPath)]
    pub(crate) name: String,
    /// Create a project in this language, in the folder NAME
    #[arg(long, value_enum, conflicts_with_all = ["from", "output"])]
    pub(crate) language: Option<Language>,
    /// What to test; the last two are MIT's lab and hashicorp/raft itself [default: raft, or what the folder has]
    #[arg(long, value_name = "KIT", value_parser = ["raft", "machine", "store", "6.5840", "hashicorp"])]
    #[arg(conflicts_with_all = ["from", "output"])]
    pub(crate) kit: Option<String>,
    /// Test this type or class of your code
    #[arg(long = "type", value_name = "TYPE", conflicts_with_all = ["from", "output"])]
    pub(crate) type_name: Option<String>,
    #[command(flatten)]
    pub(crate) dependency: DependencyArgs,
    /// Copy this scenario, with its comments: a file or a built-in name such as campaign/small
    #[arg(long, value_name = "SCENARIO")]
    pub(crate) from: Option<PathBuf>,
    /// The file to write, which must not exist; - is standard output [default: NAME.json]
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct RefreshArgs {
    /// Also replace the files that you have edited, and keep them as *.orig
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct SchemaArgs {
    /// What to describe
    #[arg(value_enum, default_value_t = SchemaKind::Scenarios)]
    pub(crate) of: SchemaKind,
    /// Output format
    #[arg(long, value_enum, default_value_t = SchemaFormat::Json)]
    pub(crate) format: SchemaFormat,
    /// Write to a file; - is standard output
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct CompletionsArgs {
    /// The shell
    #[arg(value_enum)]
    pub(crate) shell: Shell,
    /// Write to a file; - is standard output
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ListArgs {
    /// What to list; omit to see the topics
    #[arg(value_enum)]
    pub(crate) topic: Option<ListTopic>,
    /// The faults, scenarios or folders to describe [default: all faults; the project's scenarios, else ./scenarios, else the built-in ones]
    #[arg(value_name = "NAME")]
    pub(crate) paths: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) results: OutputArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ManualArgs {
    /// The page to show, such as getting-started [default: list all pages]
    #[arg(value_hint = ValueHint::Other)]
    pub(crate) page: Option<String>,
}
