//! Selects a single run of a file: its seed and its system.

use crate::error::Error;
use crate::input::load::LoadedScenario;
use crate::input::systems::{find_system, no_such_system, require_support, unsupported_message};
use std::slice;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::Seeds;
use whitewater_systems::SystemEntry;

/// The seed of the run: a fixed seed of the scenario, or else the requested one, or else the default of the scenario.
pub(crate) fn seed(loaded: &LoadedScenario, requested: Option<u64>) -> u64 {
    match loaded.scenario.seeds() {
        Seeds::Fixed(seed) => seed,
        Seeds::Free(default) => requested.or(default).unwrap_or(1),
    }
}

/// The scenario with its seed and system, ready to run.
///
/// # Errors
///
/// Returns an error if the system does not exist, or does not support the scenario.
pub(crate) fn batch<'a>(
    loaded: &'a LoadedScenario,
    seed: u64,
    overrides: &'a Overrides,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Batch<'a>, Error> {
    let scenario = &loaded.scenario;
    if let Some(reason) = &loaded.skip_reason {
        return Err(usage_error(loaded, reason));
    }
    require_support(slice::from_ref(loaded), overrides, program, systems)?;
    let declared = scenario.plan(seed).system.name;
    let name = overrides.system.as_deref().unwrap_or(&declared);
    let runner =
        find_system(name, systems).ok_or_else(|| usage_error(loaded, &no_such_system(name, systems)))?;
    let batch = Batch { scenario, seeds: SeedRange::single(seed), overrides, runner };
    match batch.unsupported_reason() {
        Some(refusal) => Err(usage_error(loaded, &unsupported_message(refusal, &batch, program))),
        None => Ok(batch),
    }
}

/// Describes the run for reports.
pub(crate) fn subject(loaded: &LoadedScenario, seed: u64, options: CommandOptions) -> Subject {
    let LoadedScenario { name, file, scenario, .. } = loaded.clone();
    Subject { name, file, scenario, seeds: SeedRange::single(seed), fixed: false, asked: options }
}

/// The error that says why a file cannot be run.
pub(crate) fn usage_error(loaded: &LoadedScenario, reason: &str) -> Error {
    Error::usage(format!("{}: {reason}", loaded.file))
}
