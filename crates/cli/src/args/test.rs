//! The arguments of `test`.

use crate::args::choices::{JournalMode, StopCondition};
use crate::args::groups::{OverrideArgs, RunOutputArgs, SharedRunArgs, ThreadArgs};
use crate::args::runs::{FuzzArgs, ReportDirArgs};
use crate::args::shard::parse_shard;
use crate::args::values::{parse_seeds, parse_wall_time};
use clap::{Args as ClapArgs, ValueHint};
use std::path::PathBuf;
use std::time::Duration;
use whitewater_campaign::seeds::parse_seed;
use whitewater_campaign::shard::Shard;

#[derive(Debug, ClapArgs)]
pub(crate) struct TestArgs {
    /// How much to test: default, ci, nightly, or a profile from whitewater.toml
    #[arg(long, default_value = "default", value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) profile: String,
    /// Run only the saved regressions
    #[arg(long, conflicts_with_all = ["budget", "first_seed", "only", "resume"])]
    pub(crate) regressions: bool,
    /// Number of simulated steps to divide among the scenarios [default: the profile's]
    #[arg(long, value_parser = parse_step_budget, value_name = "STEPS", value_hint = ValueHint::Other)]
    pub(crate) budget: Option<u64>,
    /// Run seeds for this long in place of a budget, such as 90s or 8h; everything under test shares the time
    #[arg(long = "for", value_parser = parse_wall_time, value_name = "TIME", value_hint = ValueHint::Other)]
    #[arg(conflicts_with_all = ["budget", "regressions", "record_known_failures"])]
    pub(crate) limit: Option<Duration>,
    /// First seed of every scenario, or `new` for a random one [default: 1; new for nightly]
    #[arg(long, value_parser = parse_first_seed, value_name = "N", value_hint = ValueHint::Other)]
    first_seed: Option<FirstSeed>,
    /// Run only scenarios with this word in their file name, with their usual seeds; may be repeated
    #[arg(short = 'k', long, value_name = "WORD", value_hint = ValueHint::Other)]
    pub(crate) only: Vec<String>,
    #[command(flatten)]
    pub(crate) changes: OverrideArgs,
    /// Run shard M of N (every Nth seed); `auto` detects it on Slurm, CircleCI, Buildkite or GitLab, and
    /// `auto/N` on Kubernetes
    #[arg(long, value_parser = parse_shard, value_name = "M/N", value_hint = ValueHint::Other)]
    pub(crate) shard: Option<Shard>,
    /// Resume an interrupted test, if there is one and the system is unchanged
    #[arg(long)]
    pub(crate) resume: bool,
    /// Stop at the first failure, as the default profile does; the result is the same for any -j
    #[arg(long)]
    pub(crate) fail_fast: bool,
    /// Accept every failure, and list each in whitewater.toml with its number of runs
    #[arg(long, conflicts_with_all = ["regressions", "only", "shard", "resume", "fail_fast", "no_known_failures"])]
    pub(crate) record_known_failures: bool,
    /// Write the measures to whitewater-baseline.json; later tests fail if they are clearly worse
    #[arg(long, conflicts_with_all = ["regressions", "limit", "shard", "resume", "fail_fast"])]
    pub(crate) record_baseline: bool,
    /// Do not shrink the worst failure
    #[arg(long)]
    pub(crate) no_shrink: bool,
    #[command(flatten)]
    pub(crate) threads: ThreadArgs,
    #[command(flatten)]
    pub(crate) results: RunOutputArgs,
    #[command(flatten)]
    pub(crate) folder: ReportDirArgs,
}

impl TestArgs {
    /// Returns the first seed to run, and whether it was chosen at random. `random_by_default` decides
    /// whether to choose one at random when `--first-seed` is not given.
    pub(crate) fn first_seed(&self, random_by_default: bool) -> (u64, bool) {
        match self.first_seed {
            Some(FirstSeed::Fixed(seed)) => (seed, false),
            None if !random_by_default => (1, false),
            Some(FirstSeed::Random) | None => {
                (parse_seeds("new").expect("`new` is valid").range(None).first(), true)
            }
        }
    }

    /// Returns true unless `--only` leaves out the scenario with this name.
    pub(crate) fn selects(&self, name: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|word| name.contains(word))
    }

    /// Returns true for the default profile, unless its runs are needed after a failure too. A merge needs whole shards.
    fn wants_quick_answer(&self) -> bool {
        let is_shard = self.shard.is_some_and(|shard| shard != Shard::WHOLE);
        let is_recording = self.record_known_failures || self.record_baseline;
        self.profile == "default" && self.limit.is_none() && !is_shard && !is_recording && !self.regressions
    }

    /// Converts these `test` arguments to `fuzz` arguments for `scenarios`. The seeds are left unset.
    pub(crate) fn fuzz_args(&self, scenarios: Vec<PathBuf>) -> FuzzArgs {
        FuzzArgs {
            runs: SharedRunArgs {
                scenarios,
                only: Vec::new(),
                changes: self.changes.clone(),
                stop: StopCondition::Outcome,
                threads: self.threads,
                results: self.results.clone(),
            },
            seed: None,
            seeds: None,
            limit: self.limit,
            shard: self.shard,
            resume: self.resume,
            fail_fast: self.fail_fast || self.wants_quick_answer(),
            keep_going: 10,
            no_shrink: self.no_shrink,
            journal: JournalMode::On,
            folder: ReportDirArgs { report_dir: self.folder.report_dir.clone() },
        }
    }
}

/// The value of `--first-seed`: the seed at which every scenario's seed range starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FirstSeed {
    Fixed(u64),
    Random,
}

fn parse_first_seed(text: &str) -> Result<FirstSeed, String> {
    match text {
        "new" => Ok(FirstSeed::Random),
        _ => parse_seed(text).map(FirstSeed::Fixed).map_err(|error| error.to_string()),
    }
}

fn parse_step_budget(text: &str) -> Result<u64, &'static str> {
    let steps = text.replace('_', "").parse().ok().filter(|steps| *steps > 0);
    steps.ok_or("expected a positive number of steps, such as 5_000_000")
}
