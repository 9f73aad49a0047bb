//! Options that several commands share.

use crate::args::choices::{OutputFormat, RunFormat, StopCondition};
use crate::args::exemptions::ExemptionArgs;
use crate::args::values::parse_thread_count;
use crate::project::Project;
use clap::{Args as ClapArgs, ValueHint};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::thread::available_parallelism;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::seeds::parse_seed;
use whitewater_report::subject::CommandOptions;
use whitewater_scenario::per_node::join_bugs;
use whitewater_systems::program;

/// What is changed about every scenario.
#[derive(Clone, Debug, Default, ClapArgs)]
pub(crate) struct OverrideArgs {
    /// Override a field or an option, such as network.loss=0.1; may be repeated
    #[arg(long = "set", value_name = "PATH=VALUE", value_hint = ValueHint::Other)]
    pub(crate) settings: Vec<String>,
    /// Those of the settings that come from `--vary`
    #[arg(skip)]
    pub(crate) varied: Vec<String>,
    /// Raft implementation to test (see `list systems`) [default: the project's, else the scenario's]
    #[arg(long, value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) system: Option<String>,
    /// Plant a bug (see `list bugs`) in every node, or in one with n3.NAME; may be repeated
    #[arg(long = "bug", value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) bugs: Vec<String>,
    #[command(flatten)]
    pub(crate) exemptions: ExemptionArgs,
    /// The project file, whose values the options above override
    #[arg(skip)]
    pub(crate) project: Option<Box<Project>>,
    /// How the suite's baseline scenarios are timed, if not as in the project's baseline
    #[arg(skip)]
    pub(crate) pace: Option<whitewater_report::Pace>,
}

impl OverrideArgs {
    /// Returns the `--system` and `--bug` values, which replace the scenario's system and planted
    /// bugs.
    pub(crate) fn overrides(&self) -> Overrides {
        Overrides { system: self.system.clone(), bug: join_bugs(&self.bugs) }
    }

    /// Returns true if any option overrides the scenario.
    pub(crate) fn has_any_override(&self) -> bool {
        self.system.as_ref().is_some_and(|name| name != program::NAME)
            || !self.bugs.is_empty()
            || !self.settings.is_empty()
            || self.exemptions.has_any_option()
    }

    /// The options needed to print a command that reproduces the run.
    pub(crate) fn command_options(&self, program: &str) -> CommandOptions {
        CommandOptions {
            program: program.to_owned(),
            overrides: self.overrides(),
            settings: self.settings.clone(),
            stop_early: false,
            judge: false,
        }
    }
}

/// How many threads run.
#[derive(Clone, Copy, Debug, Default, ClapArgs)]
pub(crate) struct ThreadArgs {
    /// Number of threads [default: one per core]
    #[arg(short = 'j', long, value_parser = parse_thread_count, value_name = "N", value_hint = ValueHint::Other)]
    threads: Option<NonZeroUsize>,
}

impl ThreadArgs {
    /// The requested number of threads, or one for each core.
    pub(crate) fn count(self) -> usize {
        self.threads.or_else(|| available_parallelism().ok()).map_or(1, NonZeroUsize::get)
    }
}

/// Which scenarios run, and how: for `run` and `fuzz`.
#[derive(Clone, Debug, ClapArgs)]
pub(crate) struct SharedRunArgs {
    /// Scenario files, folders, or built-in names such as campaign/small or teaching
    #[arg(required = true, value_name = "SCENARIO|DIR")]
    pub(crate) scenarios: Vec<PathBuf>,
    /// Run only scenarios with this word in their name; may be repeated
    #[arg(short = 'k', long = "only", value_name = "WORD", value_hint = ValueHint::Other)]
    pub(crate) only: Vec<String>,
    #[command(flatten)]
    pub(crate) changes: OverrideArgs,
    /// Stop a run at its first broken invariant (early) or safety property (outcome)
    #[arg(long, value_enum, default_value_t = StopCondition::Outcome, value_name = "WHEN")]
    pub(crate) stop: StopCondition,
    #[command(flatten)]
    pub(crate) threads: ThreadArgs,
    #[command(flatten)]
    pub(crate) results: RunOutputArgs,
}

impl SharedRunArgs {
    /// The options needed to print a command that reproduces the run.
    pub(crate) fn command_options(&self, program: &str) -> CommandOptions {
        CommandOptions {
            stop_early: self.stop == StopCondition::Early,
            ..self.changes.command_options(program)
        }
    }
}

/// Where the results of runs go, and in which form.
#[derive(Clone, Debug, ClapArgs)]
pub(crate) struct RunOutputArgs {
    /// Output format; on GitHub Actions, annotations are added automatically
    #[arg(long, value_enum, default_value_t = RunFormat::Human)]
    pub(crate) format: RunFormat,
    /// Write the results to a file; - is standard output
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: Option<PathBuf>,
}

/// Where results go, and in which form.
#[derive(Debug, ClapArgs)]
pub(crate) struct OutputArgs {
    /// Output format
    #[arg(long, value_enum, default_value_t = OutputFormat::Human)]
    pub(crate) format: OutputFormat,
    /// Write the results to a file; - is standard output
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: Option<PathBuf>,
}

/// One run.
#[derive(Clone, Debug, ClapArgs)]
pub(crate) struct RunSelector {
    /// A capsule (a saved failing run) or a scenario
    #[arg(value_name = "CAPSULE|SCENARIO", value_hint = ValueHint::FilePath)]
    pub(crate) file: PathBuf,
    /// Seed, decimal or 0x hexadecimal [default: the scenario's]
    #[arg(long, value_parser = parse_seed, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) seed: Option<u64>,
    #[command(flatten)]
    pub(crate) changes: OverrideArgs,
}

impl RunSelector {
    /// Returns true if a seed or an override makes the run differ from the one in the file.
    pub(crate) fn has_overrides(&self) -> bool {
        self.seed.is_some() || self.changes.has_any_override()
    }
}

/// One run, and the file that shows it.
#[derive(Debug, ClapArgs)]
pub(crate) struct SingleRunArgs {
    #[command(flatten)]
    pub(crate) which: RunSelector,
    /// The file to write; - is standard output
    #[arg(short, long, default_value = "-", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: PathBuf,
}
