//! Reads a capsule (saved failing run), and explains the failure that it records.

use crate::error::CliError;
use crate::input::load::{LoadedScenario, load_file};
use crate::input::single_run;
use crate::output::{eprint, print_error};
use std::path::Path;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::replay::replay as replay_plan;
use whitewater_campaign::shrink::needed_faults_of_capsule;
use whitewater_campaign::why::Explanation;
use whitewater_campaign::{Advice, advise};
use whitewater_report::shrunk::describe_faults;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::ladder::{DigestCheckpoints, decode};
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// A saved failing run: a scenario that records a failure.
pub(crate) struct FailureCapsule {
    pub(crate) loaded_scenario: LoadedScenario,
    pub(crate) failure: RecordedFailure,
    pub(crate) step_digests: Option<DigestCheckpoints>,
    pub(crate) seed: u64,
}

impl FailureCapsule {
    /// The scenario with its seed and system, ready to run.
    pub(crate) fn prepare_run<'a>(
        &'a self,
        overrides: &'a Overrides,
        program: &str,
        systems: &[SystemEntry],
    ) -> Result<Batch<'a>, CliError> {
        single_run::prepare_run(&self.loaded_scenario, self.seed, overrides, program, systems)
    }

    /// Describes the run for reports.
    pub(crate) fn scenario_info(&self, program: &str) -> Subject {
        single_run::scenario_info(
            &self.loaded_scenario,
            self.seed,
            CommandOptions { program: program.to_owned(), ..CommandOptions::default() },
        )
    }
}

/// Converts a loaded scenario to a capsule (saved failing run). Returns an error if the file has
/// no recorded failure or no seed.
pub(crate) fn into_capsule(
    loaded_scenario: LoadedScenario,
    quiet: bool,
    program: &str,
) -> Result<FailureCapsule, CliError> {
    let invalid_file_error = |message: &str| single_run::usage_error(&loaded_scenario, message);
    let Some(failure) = loaded_scenario.scenario.recorded_failure().cloned() else {
        let file = &loaded_scenario.file;
        return Err(invalid_file_error(&format!(
            "not a capsule: it has no `found` section; to replay a seed of this scenario, name it with the options of its run: \
             `{program} replay {file} --seed N`"
        )));
    };
    let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = loaded_scenario.scenario.seeds() else {
        return Err(invalid_file_error("invalid capsule: it has no `seed`"));
    };
    if !quiet {
        loaded_scenario.warnings().for_each(eprint);
    }
    let step_digests = failure.ladder.as_deref().and_then(decode);
    Ok(FailureCapsule { failure, step_digests, seed, loaded_scenario })
}

/// Describes the faults that are required to trigger the violation.
pub(crate) fn describe_required_faults(capsule: &FailureCapsule, batch: &Batch<'_>) -> Option<Vec<String>> {
    needed_faults_of_capsule(&capsule.failure, batch)
        .map(|fault_indexes| describe_faults(&batch.plan(capsule.seed), &fault_indexes))
}

/// Replays the saved failing run in `file`, and returns its verdict and explanation. Returns
/// `None` if the file cannot be run, or if the replay differs from the recording.
pub(crate) fn explain_capsule(
    file: &Path,
    program: &str,
    systems: &[SystemEntry],
) -> Option<(Verdict, Explanation)> {
    let capsule = load_file(file, None)
        .and_then(|loaded_scenario| into_capsule(loaded_scenario, true, program))
        .map_err(print_error)
        .ok()?;
    let overrides = Overrides::default();
    let batch = capsule.prepare_run(&overrides, program, systems).map_err(print_error).ok()?;
    let replay_result = replay_plan(&batch, &capsule.failure, capsule.step_digests.as_ref()).ok()?;
    replay_result.is_identical().then_some((replay_result.verdict, replay_result.explanation))
}

/// Finds the assumptions and declarations that these saved failures suggest.
pub(crate) fn advise_on_capsules<'a>(
    files: impl Iterator<Item = &'a Path>,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Advice, CliError> {
    let capsules: Vec<FailureCapsule> =
        files.map(|file| into_capsule(load_file(file, None)?, true, program)).collect::<Result<_, _>>()?;
    let overrides = Overrides::default();
    let batches: Vec<Batch<'_>> = capsules
        .iter()
        .map(|capsule| capsule.prepare_run(&overrides, program, systems))
        .collect::<Result<_, _>>()?;
    let failures = Vec::from_iter(batches.iter().map(|batch| (batch, batch.seeds.first())));
    Ok(advise(&failures, &Settings::default()))
}
