//! The arguments of all other commands: scenarios, lists, the schema and planted bugs.

use crate::args::choices::{Language, SchemaFormat, SchemaOf, Topic};
use crate::args::groups::{Results, Threads};
use crate::args::values::scenario_name;
use clap::{Args as ClapArgs, ValueHint};
use clap_complete::Shell;
use std::path::PathBuf;
use whitewater_report::judged::Literal;

/// The folder with the campaigns that look for planted bugs.
pub(crate) const CAMPAIGNS: &str = "campaign";

/// How many failing runs of each bug are explained.
pub(crate) const STORIES: u64 = 25;

#[derive(Debug, ClapArgs)]
pub(crate) struct Zoo {
    /// Look for this bug alone
    #[arg(long, value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) bug: Option<String>,
    /// The most seeds that a campaign runs
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=1_000_000), value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) seeds: u64,
    /// How many campaigns look for each bug; they share no seed
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=100_000), value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) campaigns: u64,
    /// The folder of the campaigns small, snapshots, default, liveness and production [default: the built-in ones]
    #[arg(long, default_value = CAMPAIGNS, hide_default_value = true, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) scenarios: PathBuf,
    /// Do not minimise the run by which a bug is shown
    #[arg(long)]
    pub(crate) no_shrink: bool,
    /// How many violated runs of each bug are explained, to measure whether explanations are true
    #[arg(long, default_value_t = STORIES, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) stories: u64,
    /// Write zoo.md and zoo.json into this folder
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) report_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) threads: Threads,
    #[command(flatten)]
    pub(crate) results: Results,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Check {
    /// Scenario files, and folders of them; none to check the program that `--program` names
    #[arg(required_unless_present = "program", value_name = "SCENARIO|DIR")]
    pub(crate) scenarios: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) results: Results,
}

/// The help below the options of `judge`.
const JUDGE_HELP: &str = "\
Example:
  whitewater run campaign/small --seed 7 --history run.ndjson
  whitewater judge run.ndjson

A test of a real cluster can write such a file. These lines are enough, with the time of each request and answer:
  {\"format\": \"whitewater/history\", \"version\": 1, \"line\": \"header\"}
  {\"line\": \"operation\", \"operation\": \"put\", \"key\": \"x\", \"value\": 7, \"invoked_ns\": 10, \"answered_ns\": 20}
  {\"line\": \"operation\", \"operation\": \"get\", \"key\": \"x\", \"invoked_ns\": 30, \"answered_ns\": 40, \"result\": 0}

Limits: 256 MiB, 50 million values, 64 levels of nesting.

Exit codes: 0 linearizable, 1 not linearizable, 2 the file cannot be read, 3 undecided within the budget,
4 nothing to check (no operation, or all failed)";

#[derive(Debug, ClapArgs)]
#[command(after_help = JUDGE_HELP)]
pub(crate) struct Judge {
    /// A file from --history, or a Jepsen history as EDN, JSON or a text log; - is standard input
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) file: PathBuf,
    /// The value of a key that was never written, as JSON or EDN [default: nil; 0 for --history files]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true, value_hint = ValueHint::Other)]
    pub(crate) initial: Option<Literal>,
    /// The value of a deleted key [default: the initial value]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true, value_hint = ValueHint::Other)]
    pub(crate) deleted: Option<Literal>,
    /// Whether Jepsen values are pairs of a key and a value [default: detected]
    #[arg(long, value_name = "BOOL")]
    pub(crate) independent: Option<bool>,
    /// How many steps each search of a key may take; ten million take some seconds and less than 1 GB
    #[arg(long, default_value_t = 10_000_000, value_name = "STEPS", value_hint = ValueHint::Other)]
    pub(crate) budget: u64,
    #[command(flatten)]
    pub(crate) results: Results,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct New {
    /// The name of the scenario: a to z, 0 to 9 and dashes, not starting with a dash
    #[arg(value_parser = scenario_name, value_hint = ValueHint::Other)]
    pub(crate) name: String,
    /// Write a Raft to fill in instead, in this language; the name is that of its folder
    #[arg(long, value_enum, conflicts_with_all = ["from", "output"])]
    pub(crate) language: Option<Language>,
    /// A scenario to start from, a file or a built-in one such as campaign/small; its comments stay
    #[arg(long, value_name = "SCENARIO")]
    pub(crate) from: Option<PathBuf>,
    /// The file to write, which must not exist; - is standard output [default: NAME.json]
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Schema {
    /// What it describes
    #[arg(value_enum, default_value_t = SchemaOf::Scenarios)]
    pub(crate) of: SchemaOf,
    /// JSON Schema for editors, or a page for people
    #[arg(long, value_enum, default_value_t = SchemaFormat::Json)]
    pub(crate) format: SchemaFormat,
    /// Write it to a file; - is standard output
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Completions {
    /// The shell
    #[arg(value_enum)]
    pub(crate) shell: Shell,
    /// Write them to a file; - is standard output
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct List {
    /// What to list
    #[arg(value_enum)]
    pub(crate) topic: Topic,
    /// With `scenarios`: where to look [default: the folder `scenarios` if there is one, else the built-in scenarios]
    #[arg(value_name = "SCENARIO|DIR")]
    pub(crate) paths: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) results: Results,
}
