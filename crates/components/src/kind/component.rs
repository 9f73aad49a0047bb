//! The trait that each kind of component implements.

use crate::kind::ComponentScenario;
use crate::kind::capsule::ComponentCapsule;
use crate::kind::results::{ComponentFailure, Details};
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::{Cause, Exemptions};

/// A state machine or a log store under test.
pub trait Component: Sync {
    /// The processes and the folders of one thread.
    type Worker<'a>: Send
    where
        Self: 'a;
    /// A failing run.
    type Example: Send + 'static;
    /// The content of its capsules.
    type Capsule: DeserializeOwned;

    /// The details of the results before the first run.
    fn details(&self) -> Box<dyn Details>;

    /// The scenarios that apply, each with its share of a profile's `runs`.
    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)>;

    /// Processes start when they are first used.
    fn worker(&self) -> Self::Worker<'_>;

    fn run_seed(
        &self,
        worker: &mut Self::Worker<'_>,
        run: (ComponentScenario, u64),
        exemptions: &Exemptions,
    ) -> RunOutcome<Self::Example>;

    /// Leaves the example unchanged if it is interrupted. The result is no known failure.
    fn shrink(
        &self,
        worker: &mut Self::Worker<'_>,
        example: &mut Self::Example,
        exemptions: &Exemptions,
        stop_flag: &AtomicBool,
    );

    fn capsule(&self, example: &Self::Example) -> ComponentCapsule;

    /// Explains the run, as the example of a group with one run.
    fn explain(&self, worker: &mut Self::Worker<'_>, example: &Self::Example) -> ComponentFailure;

    /// Writes the files that a capsule contains below `report_dir`, and returns their folder.
    fn unpack(&self, _capsule: &ComponentCapsule, _report_dir: &Path) -> Result<Option<String>, String> {
        Ok(None)
    }

    /// Checks that the program follows its protocol, and returns the line that says so.
    fn check(&self) -> Result<String, ComponentError>;

    /// Runs one seed or capsule, and explains its failure.
    fn replay(
        &self,
        input: &RunInput<Self::Capsule>,
        options: ReplayOptions<'_>,
    ) -> Result<Replay, ComponentError>;

    /// Runs a saved failure as a regression test.
    fn retest(
        &self,
        worker: &mut Self::Worker<'_>,
        capsule: &Self::Capsule,
        exemptions: &Exemptions,
    ) -> Retest<Self::Example>;
}

/// The result of one seed.
pub struct RunOutcome<E> {
    /// With the evidence of only this run.
    pub details: Box<dyn Details>,
    /// The run passes if this is empty, unless it is skipped or aborted.
    pub failures: Vec<RunFailure<E>>,
    /// Whether an old build failed on its own.
    pub is_skipped: bool,
    /// Why the run could not finish.
    pub aborted: Option<String>,
    pub has_hung: bool,
    /// Whether the program exited or broke the protocol.
    pub has_lost_process: bool,
    /// Whether its failure came before anything that depends on the seed.
    pub fails_for_any_seed: bool,
}

pub struct RunFailure<E> {
    /// The failure is known if all of these are.
    pub causes: Vec<Cause>,
    /// One example is reported for each such name.
    pub group: String,
    /// A group prefers the example with the lowest rank.
    pub rank: u8,
    pub example: E,
}

/// The run that `why`, `replay` or `shrink` is about.
pub enum RunInput<C> {
    Seed(ComponentScenario, u64),
    Capsule(C),
}

#[derive(Clone, Copy)]
pub struct ReplayOptions<'a> {
    /// Whether the user wants to see every step.
    pub is_traced: bool,
    /// Whether the user asked for shrinking. A component may also shrink to find the cause.
    pub shrinks: bool,
    /// For a debugger: the folder, as an absolute path, whose content the run's calls replace.
    pub calls_dir: Option<&'a Path>,
    pub stop_flag: &'a AtomicBool,
}

/// How to start a program so that it repeats the calls of one run by itself.
pub struct SavedCalls {
    pub argv: Vec<String>,
    pub working_dir: Option<PathBuf>,
    pub env: Vec<(&'static str, String)>,
    /// How the repetition differs from the run.
    pub notes: Vec<&'static str>,
}

/// The result of one run for `why`, `replay` or `shrink`.
pub struct Replay {
    /// The failure and the capsule that shows it.
    pub failure: Option<(ComponentFailure, ComponentCapsule)>,
    /// Whether that failure is only a warning, which does not fail a test.
    pub is_warning: bool,
    /// How often the script ran.
    pub attempts: u32,
    /// Every event with its effects, unless the failure has a trace of its own.
    pub trace: Vec<String>,
    pub saved_calls: Option<SavedCalls>,
}

/// The result of running a saved failure again.
pub struct Retest<F> {
    pub verdict: RetestVerdict<F>,
    pub runs: u32,
    /// The causes of its failure, if it had one, even a known one.
    pub causes: Vec<Cause>,
}

/// Each string gives the evidence or the reason.
pub enum RetestVerdict<F> {
    Passed(String),
    Failed(F),
    /// It has only known failures.
    Known,
    Inconclusive(String),
    Aborted(String),
}

/// Why a command cannot test a component.
#[derive(Debug)]
pub struct ComponentError {
    pub message: String,
    pub help: Option<String>,
    /// False if the setup is right, but a run could not finish.
    pub is_usage: bool,
}

impl ComponentError {
    pub fn usage(message: impl Into<String>) -> Self {
        Self { message: message.into(), help: None, is_usage: true }
    }

    pub(crate) fn unfinished(reason: &str) -> Self {
        Self { message: format!("the run cannot finish: {reason}"), help: None, is_usage: false }
    }

    pub(crate) fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }
}
