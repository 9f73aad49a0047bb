//! Reads the failure that a capsule records, and explains it.

use crate::error::Error;
use crate::input::load::{LoadedScenario, load_file};
use crate::input::single_run;
use crate::output::{eprint, print_error};
use std::path::Path;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::replay::replay as replay_plan;
use whitewater_campaign::shrink::needed_faults_of_capsule;
use whitewater_campaign::why::Explanation;
use whitewater_report::shrunk::describe_faults;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::ladder::{DigestLadder, decode};
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// A saved failing run: a scenario that records a failure.
pub(crate) struct Capsule {
    pub(crate) loaded: LoadedScenario,
    pub(crate) failure: RecordedFailure,
    pub(crate) ladder: Option<DigestLadder>,
    pub(crate) seed: u64,
}

impl Capsule {
    /// The scenario with its seed and system, ready to run.
    pub(crate) fn batch<'a>(
        &'a self,
        overrides: &'a Overrides,
        program: &str,
        systems: &[SystemEntry],
    ) -> Result<Batch<'a>, Error> {
        single_run::batch(&self.loaded, self.seed, overrides, program, systems)
    }

    /// Describes the run for reports.
    pub(crate) fn subject(&self, program: &str) -> Subject {
        single_run::subject(
            &self.loaded,
            self.seed,
            CommandOptions { program: program.to_owned(), ..CommandOptions::default() },
        )
    }
}

/// Returns the capsule in a scenario, or an error if it is not one.
pub(crate) fn into_capsule(loaded: LoadedScenario, quiet: bool, program: &str) -> Result<Capsule, Error> {
    let invalid = |message: &str| single_run::usage_error(&loaded, message);
    let Some(failure) = loaded.scenario.recorded_failure().cloned() else {
        let file = &loaded.file;
        return Err(invalid(&format!(
            "not a capsule: it has no `found` section; add -i to debug it, or run it: `{program} run {file}`"
        )));
    };
    let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = loaded.scenario.seeds() else {
        return Err(invalid("invalid capsule: it has no `seed`"));
    };
    if !quiet {
        loaded.warnings().for_each(eprint);
    }
    let ladder = failure.ladder.as_deref().and_then(decode);
    Ok(Capsule { failure, ladder, seed, loaded })
}

/// Describes the faults that are required to trigger the violation.
pub(crate) fn describe_required_faults(capsule: &Capsule, batch: &Batch<'_>) -> Option<Vec<String>> {
    needed_faults_of_capsule(&capsule.failure, batch)
        .map(|indexes| describe_faults(&batch.plan(capsule.seed), &indexes))
}

/// The verdict and the explanation for a capsule. `None` if its run differs from the recorded one.
pub(crate) fn explain_capsule(
    file: &Path,
    program: &str,
    systems: &[SystemEntry],
) -> Option<(Verdict, Explanation)> {
    let capsule = load_file(file, None)
        .and_then(|loaded| into_capsule(loaded, true, program))
        .map_err(print_error)
        .ok()?;
    let overrides = Overrides::default();
    let batch = capsule.batch(&overrides, program, systems).map_err(print_error).ok()?;
    let replayed = replay_plan(&batch, &capsule.failure, capsule.ladder.as_ref()).ok()?;
    replayed.is_identical().then_some((replayed.verdict, replayed.story))
}
