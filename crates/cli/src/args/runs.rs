//! The arguments of the commands that run scenarios or display a run.

use crate::args::choices::{Debugger, JournalMode, RunFormat, ShrinkFormat, StopCondition, TraceDetail};
use crate::args::groups::{OutputArgs, RunOutputArgs, RunSelector, SharedRunArgs, SingleRunArgs, ThreadArgs};
use crate::args::shard::parse_shard;
use crate::args::values::{SeedSelection, parse_seeds, parse_step, parse_wall_time};
use crate::args::vary::Axis;
use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use std::path::PathBuf;
use std::time::Duration;
use whitewater_campaign::seeds::parse_seed;
use whitewater_campaign::shard::Shard;

/// The default shrinking budget in simulated steps: about five seconds on two threads.
const DEFAULT_SHRINK_STEPS: u64 = 20_000_000;

#[derive(Debug, ClapArgs)]
#[command(mut_arg("format", |format| format.value_parser(RunFormat::parser_with_tables())))]
pub(crate) struct RunCommandArgs {
    #[command(flatten)]
    pub(crate) runs: SharedRunArgs,
    /// Seed, decimal or 0x hexadecimal [default: the scenario's]
    #[arg(long, value_parser = parse_seed, conflicts_with = "seeds", value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) seed: Option<u64>,
    /// Seeds per scenario: a count (200), an inclusive range (1-10 or 1..10), a list (1,5,20-30), or `new` for
    /// 1,000 from a random first seed
    #[arg(long, value_parser = parse_seeds, value_name = "SEEDS", value_hint = ValueHint::Other)]
    pub(crate) seeds: Option<SeedSelection>,
    /// Compare these values of a field or option, such as pre_vote=false,true; may be repeated
    #[arg(long, value_parser = Axis::parse, value_name = "PATH=A,B", value_hint = ValueHint::Other)]
    pub(crate) vary: Vec<Axis>,
    /// Print the trace of single-seed runs and of failures [default: only explain failures]
    #[arg(long, value_enum, value_name = "FORM")]
    pub(crate) trace: Option<TraceDetail>,
    /// Write the full trace of a single run as NDJSON
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) events: Option<PathBuf>,
    /// Write the client history of a single run as NDJSON, or as Jepsen EDN if FILE ends in .edn
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) history: Option<PathBuf>,
    /// Also check each client history with an independent linearizability search (can be slow)
    #[arg(long)]
    pub(crate) judge: bool,
    /// Check determinism by running every seed twice
    #[arg(long)]
    pub(crate) twice: bool,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct FuzzArgs {
    #[command(flatten)]
    pub(crate) runs: SharedRunArgs,
    /// Run one seed, decimal or 0x hexadecimal
    #[arg(long, value_parser = parse_seed, conflicts_with = "seeds", value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) seed: Option<u64>,
    /// Seeds per scenario: a count (200), an inclusive range (1-10 or 1..10), a list (1,5,20-30), or `new` for
    /// a random first seed [default: 1000; unlimited with --for]
    #[arg(long, value_parser = parse_seeds, value_name = "SEEDS", value_hint = ValueHint::Other)]
    pub(crate) seeds: Option<SeedSelection>,
    /// Stop starting new runs after this duration, such as 90s, 8h or 1h30m
    #[arg(long = "for", value_parser = parse_wall_time, value_name = "TIME", value_hint = ValueHint::Other)]
    pub(crate) limit: Option<Duration>,
    /// Run shard M of N (every Nth seed); `auto` detects it on Slurm, CircleCI, Buildkite or GitLab, and
    /// `auto/N` on Kubernetes
    #[arg(long, value_parser = parse_shard, value_name = "M/N", value_hint = ValueHint::Other)]
    pub(crate) shard: Option<Shard>,
    /// Resume an interrupted campaign, if there is one and the system is unchanged
    #[arg(long)]
    pub(crate) resume: bool,
    /// Stop at the first failing run; the result is the same for any -j
    #[arg(long)]
    pub(crate) fail_fast: bool,
    /// Number of failing seeds to list per scenario in JSON and with -v; does not affect when the campaign stops
    #[arg(long, default_value_t = 10, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) keep_going: usize,
    /// Do not shrink failing runs
    #[arg(long)]
    pub(crate) no_shrink: bool,
    /// Record the seed that each thread is running, in case the process dies
    #[arg(long, value_enum, default_value_t = JournalMode::On, value_name = "WHEN")]
    pub(crate) journal: JournalMode,
    #[command(flatten)]
    pub(crate) folder: ReportDirArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct MergeArgs {
    /// The shards' report folders, or folders that contain them
    #[arg(required = true, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) shards: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) folder: ReportDirArgs,
    #[command(flatten)]
    pub(crate) results: RunOutputArgs,
}

pub(super) const DEFAULT_REPORT_DIR: &str = "reports";

/// Where a campaign leaves its files.
#[derive(Debug, ClapArgs)]
pub(crate) struct ReportDirArgs {
    /// The folder for capsules and reports
    #[arg(long, default_value = DEFAULT_REPORT_DIR, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) report_dir: PathBuf,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ReplayArgs {
    #[command(flatten)]
    pub(crate) which: RunSelector,
    /// Show the trace of the run [default: the last steps]
    #[arg(long, value_enum, value_name = "FORM")]
    pub(crate) trace: Option<TraceDetail>,
    /// For a scenario: when to stop the failing run, as with `run` and `fuzz`
    #[arg(long, value_enum, value_name = "WHEN")]
    pub(crate) stop: Option<StopCondition>,
    /// For a scenario: also check the client history with a linearizability search, as with `run`
    #[arg(long, conflicts_with_all = ["to", "break_at", "exec", "interactive", "pause_at"])]
    pub(crate) judge: bool,
    /// Show the trace up to this step, and the state of every node there
    #[arg(long, value_name = "STEP", value_hint = ValueHint::Other, value_parser = parse_step::<0>)]
    pub(crate) to: Option<u32>,
    /// Like --to, but stop when a predicate is true or a value changes: "count(leaders) > 1", "leader changes"
    #[arg(long = "break", value_name = "PREDICATE", value_hint = ValueHint::Other)]
    pub(crate) break_at: Option<String>,
    /// Run debugger commands, such as 'g violation; rc; p n3; why'
    #[arg(long, value_name = "COMMANDS", value_hint = ValueHint::Other)]
    pub(crate) exec: Option<String>,
    /// Open a debugger that steps forwards and backwards; type `help` there
    #[arg(short, long)]
    pub(crate) interactive: bool,
    /// Run once without timeouts, and stop before this step for pdb, Delve or gdb
    #[arg(long, value_name = "STEP", value_hint = ValueHint::Other)]
    #[arg(value_parser = parse_step::<1>)]
    #[arg(conflicts_with_all = ["trace", "to", "break_at", "exec", "interactive"])]
    pub(crate) pause_at: Option<u32>,
    /// Repeat a state machine's calls in your own debugger, without timeouts
    #[arg(long, value_enum, value_name = "NAME", conflicts_with = "pause_at")]
    pub(crate) debugger: Option<Debugger>,
    #[command(flatten)]
    pub(crate) results: OutputArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ShrinkArgs {
    #[command(flatten)]
    pub(crate) which: RunSelector,
    /// The capsule to write [default: the input if it is a capsule, otherwise a new file in reports/shrunk]
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: Option<PathBuf>,
    /// Max steps to simulate; each cluster start also uses part of the budget
    #[arg(long, default_value_t = DEFAULT_SHRINK_STEPS, value_name = "STEPS", value_hint = ValueHint::Other)]
    pub(crate) budget: u64,
    #[command(flatten)]
    pub(crate) threads: ThreadArgs,
    /// Output format
    #[arg(long, value_enum, default_value_t = ShrinkFormat::Human)]
    pub(crate) format: ShrinkFormat,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct WhyArgs {
    #[command(flatten)]
    pub(crate) which: RunSelector,
    #[command(flatten)]
    pub(crate) results: OutputArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ReportArgs {
    #[command(flatten)]
    pub(crate) which: RunSelector,
    /// Compare these values of a field or option, such as pre_vote=false,true; may be repeated
    #[arg(long, value_parser = Axis::parse, value_name = "PATH=A,B", value_hint = ValueHint::Other)]
    pub(crate) vary: Vec<Axis>,
    /// Seeds of a comparison: a count, a range or a list [default: 100]
    #[arg(long, value_parser = parse_seeds, conflicts_with = "seed", value_name = "SEEDS", value_hint = ValueHint::Other)]
    pub(crate) seeds: Option<SeedSelection>,
    #[command(flatten)]
    pub(crate) threads: ThreadArgs,
    /// The file to write; - is standard output [default: NAME.html, named after the input]
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ExportArgs {
    /// Output format
    #[arg(value_enum)]
    pub(crate) form: ExportFormat,
    #[command(flatten)]
    pub(crate) run: SingleRunArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ExportFormat {
    /// The trace format of Perfetto and chrome://tracing, with a process for each node
    ChromeTrace,
    /// The full trace, one JSON object per line
    Ndjson,
    /// An SVG diagram of the run, or of the steps that led to its failure
    Svg,
    /// A Mermaid sequence diagram, for a `mermaid` code block in a pull request
    Mermaid,
}
