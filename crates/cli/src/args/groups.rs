//! Options that several commands share.

use crate::args::choices::{Format, RunFormat, Stop};
use crate::args::exemptions::ExemptionArgs;
use crate::args::values::threads;
use crate::project::Project;
use clap::{Args as ClapArgs, ValueHint};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::thread::available_parallelism;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::seeds::parse_seed;
use whitewater_report::subject::Asked;
use whitewater_scenario::single::together;
use whitewater_systems::program;

/// What is changed about every scenario.
#[derive(Clone, Debug, Default, ClapArgs)]
pub(crate) struct Changes {
    /// Override a scenario field, such as network.loss=0.1; may be repeated
    #[arg(long = "set", value_name = "PATH=VALUE", value_hint = ValueHint::Other)]
    pub(crate) settings: Vec<String>,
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
}

impl Changes {
    /// The system and the bug that replace those of the scenario.
    pub(crate) fn overrides(&self) -> Overrides {
        Overrides { system: self.system.clone(), bug: together(&self.bugs) }
    }

    /// Returns true if anything is changed.
    pub(crate) fn any(&self) -> bool {
        self.system.as_ref().is_some_and(|name| name != program::NAME)
            || !self.bugs.is_empty()
            || !self.settings.is_empty()
            || self.exemptions.any()
    }

    /// The arguments that a command needs to repeat the same run.
    pub(crate) fn asked(&self, program: &str) -> Asked {
        Asked {
            program: program.to_owned(),
            overrides: self.overrides(),
            settings: self.settings.clone(),
            stop_early: false,
            judge: false,
        }
    }
}

/// How many threads run.
#[derive(Clone, Copy, Debug, ClapArgs)]
pub(crate) struct Threads {
    /// Number of threads [default: one per core]
    #[arg(short = 'j', long, value_parser = threads, value_name = "N", value_hint = ValueHint::Other)]
    threads: Option<NonZeroUsize>,
}

impl Threads {
    /// The requested number of threads, or one for each core.
    pub(crate) fn count(self) -> usize {
        self.threads.or_else(|| available_parallelism().ok()).map_or(1, NonZeroUsize::get)
    }
}

/// Which scenarios run, and how: for `run` and `fuzz`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Runs {
    /// Scenario files, folders, or built-in names such as campaign/small or teaching
    #[arg(required = true, value_name = "SCENARIO|DIR")]
    pub(crate) scenarios: Vec<PathBuf>,
    /// Run only scenarios with this word in their name; may be repeated
    #[arg(short = 'k', long = "only", value_name = "WORD", value_hint = ValueHint::Other)]
    pub(crate) only: Vec<String>,
    #[command(flatten)]
    pub(crate) changes: Changes,
    /// When to stop a failing run
    #[arg(long, value_enum, default_value_t = Stop::Outcome, value_name = "WHEN")]
    pub(crate) stop: Stop,
    #[command(flatten)]
    pub(crate) threads: Threads,
    #[command(flatten)]
    pub(crate) results: RunResults,
}

impl Runs {
    /// The arguments that a command needs to repeat the same run.
    pub(crate) fn asked(&self, program: &str) -> Asked {
        Asked { stop_early: self.stop == Stop::Early, ..self.changes.asked(program) }
    }
}

/// Where the results of runs go, and in which form.
#[derive(Debug, ClapArgs)]
pub(crate) struct RunResults {
    /// Output format; on GitHub Actions, annotations are added automatically
    #[arg(long, value_enum, default_value_t = RunFormat::Human)]
    pub(crate) format: RunFormat,
    /// Write the results to a file; - is standard output
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: Option<PathBuf>,
}

/// Where results go, and in which form.
#[derive(Debug, ClapArgs)]
pub(crate) struct Results {
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Human)]
    pub(crate) format: Format,
    /// Write the results to a file; - is standard output
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: Option<PathBuf>,
}

/// One run.
#[derive(Clone, Debug, ClapArgs)]
pub(crate) struct Which {
    /// A capsule (a saved failing run) or a scenario
    #[arg(value_name = "CAPSULE|SCENARIO", value_hint = ValueHint::FilePath)]
    pub(crate) file: PathBuf,
    /// Seed, decimal or 0x hexadecimal [default: the scenario's]
    #[arg(long, value_parser = parse_seed, value_name = "N", value_hint = ValueHint::Other)]
    pub(crate) seed: Option<u64>,
    #[command(flatten)]
    pub(crate) changes: Changes,
}

impl Which {
    /// Returns true if this is another run than the one that the file describes.
    pub(crate) fn changes(&self) -> bool {
        self.seed.is_some() || self.changes.any()
    }
}

/// One run, and the file that shows it.
#[derive(Debug, ClapArgs)]
pub(crate) struct OneRun {
    #[command(flatten)]
    pub(crate) which: Which,
    /// The file to write; - is standard output
    #[arg(short, long, default_value = "-", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) output: PathBuf,
}
