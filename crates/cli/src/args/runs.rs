//! The arguments of the commands that run something, or show a run.

use crate::args::choices::{Journal, ShrinkFormat, Trace};
use crate::args::groups::{OneRun, Results, RunResults, Runs, Threads, Which};
use crate::args::shard::shard;
use crate::args::values::{Seeds, seeds, wall_time};
use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use std::path::PathBuf;
use std::time::Duration;
use whitewater_campaign::seeds::parse_seed;
use whitewater_campaign::shard::Shard;

/// The default number of steps that may be simulated. It takes about five seconds on two threads.
pub(crate) const BUDGET: u64 = 20_000_000;

#[derive(Debug, ClapArgs)]
pub(crate) struct Run {
    #[command(flatten)]
    pub(crate) runs: Runs,
    /// The seed, decimal or 0x hexadecimal [default: the scenario's own]
    #[arg(long, value_parser = parse_seed, conflicts_with = "seeds", value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) seed: Option<u64>,
    /// Many seeds: A..B with both ends, N for 1..N, or `new` for 1,000 that start at a random one
    #[arg(long, value_parser = seeds, value_name = "A..B", value_hint = ValueHint::Other)]
    pub(crate) seeds: Option<Seeds>,
    /// Show the trace of each single run and of each failure [default: the explanation of a failure]
    #[arg(long, value_enum, value_name = "FORM")]
    pub(crate) trace: Option<Trace>,
    /// Write the whole trace of a single run to a file, one record of JSON a line
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) events: Option<PathBuf>,
    /// Write what the clients of a single run asked for and were answered to a file, as lines of JSON; in EDN as Jepsen
    /// does if the file ends in .edn
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) history: Option<PathBuf>,
    /// Check each client history again with an independent search; this may take long
    #[arg(long)]
    pub(crate) judge: bool,
    /// Run every seed twice and compare the digests
    #[arg(long)]
    pub(crate) twice: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Fuzz {
    #[command(flatten)]
    pub(crate) runs: Runs,
    /// The seeds of each scenario: A..B with both ends, N for 1..N, or `new` to start at a random one [default: 1..1000;
    /// with --for as many from 1 on as there is time for]
    #[arg(long, value_parser = seeds, value_name = "A..B", value_hint = ValueHint::Other)]
    pub(crate) seeds: Option<Seeds>,
    /// Start no new seed after this time, such as 5m or 90s
    #[arg(long = "for", value_parser = wall_time, value_name = "TIME", value_hint = ValueHint::Other)]
    pub(crate) limit: Option<Duration>,
    /// Run every N-th seed, as machine M of N; `auto` asks Slurm, Kubernetes, CircleCI, Buildkite or GitLab
    #[arg(long, value_parser = shard, value_name = "M/N", value_hint = ValueHint::Other)]
    pub(crate) shard: Option<Shard>,
    /// Resume an interrupted campaign, if there is one and the system is unchanged
    #[arg(long)]
    pub(crate) resume: bool,
    /// How many of the lowest failing seeds of each scenario are listed
    #[arg(long, default_value_t = 10, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) keep_going: usize,
    /// Keep capsules as they were found, without minimising them
    #[arg(long)]
    pub(crate) no_shrink: bool,
    /// Write down which seed each thread runs, in case the process dies
    #[arg(long, value_enum, default_value_t = Journal::On, value_name = "WHEN")]
    pub(crate) journal: Journal,
    #[command(flatten)]
    pub(crate) folder: ReportDir,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Merge {
    /// The reports of the shards, or folders with reports in or below them
    #[arg(required = true, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) shards: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) folder: ReportDir,
    #[command(flatten)]
    pub(crate) results: RunResults,
}

/// Where a campaign leaves its files.
#[derive(Debug, ClapArgs)]
pub(crate) struct ReportDir {
    /// The folder for capsules and reports
    #[arg(long, default_value = "reports", value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) report_dir: PathBuf,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Replay {
    /// A scenario file that records in `found` what a run of it violated
    #[arg(value_name = "CAPSULE", value_hint = ValueHint::FilePath)]
    pub(crate) capsule: PathBuf,
    /// Show the trace of the run [default: the end of it]
    #[arg(long, value_enum, value_name = "FORM")]
    pub(crate) trace: Option<Trace>,
    /// Show the trace up to this step, and the state of every node there
    #[arg(long, value_name = "STEP", value_hint = ValueHint::Other)]
    pub(crate) to: Option<u32>,
    /// The same up to where a predicate first holds, or something changes: "count(leaders) > 1", "leader changes"
    #[arg(long = "break", value_name = "PREDICATE", value_hint = ValueHint::Other)]
    pub(crate) break_at: Option<String>,
    /// Run debugger commands, such as 'g violation; rc; p n3; why'
    #[arg(long, value_name = "COMMANDS", value_hint = ValueHint::Other)]
    pub(crate) exec: Option<String>,
    /// Open a debugger that steps forwards and backwards; type `help` there
    #[arg(short, long)]
    pub(crate) interactive: bool,
    #[command(flatten)]
    pub(crate) results: Results,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Shrink {
    /// A scenario file that records in `found` what a run of it violated
    #[arg(value_name = "CAPSULE", value_hint = ValueHint::FilePath)]
    pub(crate) capsule: PathBuf,
    /// How many steps may be simulated; starting a cluster counts as some
    #[arg(long, default_value_t = BUDGET, value_name = "STEPS", value_hint = ValueHint::Other)]
    pub(crate) budget: u64,
    #[command(flatten)]
    pub(crate) threads: Threads,
    /// The form of the result
    #[arg(long, value_enum, default_value_t = ShrinkFormat::Human)]
    pub(crate) format: ShrinkFormat,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Why {
    #[command(flatten)]
    pub(crate) which: Which,
    #[command(flatten)]
    pub(crate) results: Results,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Report {
    #[command(flatten)]
    pub(crate) run: OneRun,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct Export {
    /// The form
    #[arg(value_enum)]
    pub(crate) form: ExportForm,
    #[command(flatten)]
    pub(crate) run: OneRun,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ExportForm {
    /// The trace format of Perfetto and chrome://tracing, with a process for each node
    ChromeTrace,
    /// One record of JSON a line
    Ndjson,
    /// A picture of what led to the violation
    Svg,
    /// A sequence diagram of what led to the violation, for a fenced block marked `mermaid` in a pull request
    Mermaid,
}
