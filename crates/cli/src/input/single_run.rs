//! Prepares a single run of a scenario file, by choosing the seed and the system under test.

use crate::error::CliError;
use crate::input::load::LoadedScenario;
use crate::input::systems::{
    find_system, require_system_support, unknown_system_message, unsupported_message,
};
use std::slice;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::Seeds;
use whitewater_systems::SystemEntry;

/// Chooses the seed of the run: the scenario's fixed seed, else the requested seed, else the
/// scenario's default.
pub(crate) fn select_seed(loaded_scenario: &LoadedScenario, requested_seed: Option<u64>) -> u64 {
    match loaded_scenario.scenario.seeds() {
        Seeds::Fixed(seed) => seed,
        Seeds::Free(default_seed) => requested_seed.or(default_seed).unwrap_or(1),
    }
}

/// The scenario with its seed and system, ready to run.
///
/// # Errors
///
/// Returns an error if the system does not exist, or does not support the scenario.
pub(crate) fn prepare_run<'a>(
    loaded_scenario: &'a LoadedScenario,
    seed: u64,
    overrides: &'a Overrides,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Batch<'a>, CliError> {
    let scenario = &loaded_scenario.scenario;
    if let Some(reason) = &loaded_scenario.skip_reason {
        return Err(usage_error(loaded_scenario, reason));
    }
    require_system_support(slice::from_ref(loaded_scenario), overrides, program, systems)?;
    let declared_system = scenario.plan(seed).system.name;
    let name = overrides.system.as_deref().unwrap_or(&declared_system);
    let runner = find_system(name, systems)
        .ok_or_else(|| usage_error(loaded_scenario, &unknown_system_message(name, systems)))?;
    let batch = Batch { scenario, seeds: SeedRange::single(seed), overrides, runner };
    match batch.unsupported_reason() {
        Some(unsupported) => {
            Err(usage_error(loaded_scenario, &unsupported_message(unsupported, &batch, program)))
        }
        None => Ok(batch),
    }
}

/// Describes the run for reports.
pub(crate) fn scenario_info(loaded_scenario: &LoadedScenario, seed: u64, options: CommandOptions) -> Subject {
    let LoadedScenario { name, file, scenario, .. } = loaded_scenario.clone();
    Subject::of_seed(name, file, scenario, seed, options)
}

/// Returns a usage error that gives the reason why a scenario file cannot be run.
pub(crate) fn usage_error(loaded_scenario: &LoadedScenario, reason: &str) -> CliError {
    CliError::usage(format!("{}: {reason}", loaded_scenario.file))
}
