//! Selects a single run of a file: its seed and its system.

use crate::error::Error;
use crate::input::load::Loaded;
use crate::input::systems::{find_system, must_fit, no_such_system, told};
use std::slice;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::subject::{Asked, Subject};
use whitewater_scenario::scenario::Seeds;
use whitewater_systems::Listed;

/// The seed of the run: a fixed seed of the scenario, or else the requested one, or else the default of the scenario.
pub(crate) fn seed(loaded: &Loaded, asked: Option<u64>) -> u64 {
    match loaded.scenario.seeds() {
        Seeds::Fixed(seed) => seed,
        Seeds::Free(own) => asked.or(own).unwrap_or(1),
    }
}

/// The scenario with its seed and system, ready to run.
///
/// # Errors
///
/// Returns an error if the system does not exist, or does not support the scenario.
pub(crate) fn batch<'a>(
    loaded: &'a Loaded,
    seed: u64,
    overrides: &'a Overrides,
    program: &str,
    systems: &[Listed],
) -> Result<Batch<'a>, Error> {
    let scenario = &loaded.scenario;
    if let Some(reason) = &loaded.refusal {
        return Err(refuse(loaded, reason));
    }
    must_fit(slice::from_ref(loaded), overrides, program, systems)?;
    let named = scenario.plan(seed).system.name;
    let name = overrides.system.as_deref().unwrap_or(&named);
    let runner = find_system(name, systems).ok_or_else(|| refuse(loaded, &no_such_system(name, systems)))?;
    let batch = Batch { scenario, seeds: SeedRange::one(seed), overrides, runner };
    match batch.refusal() {
        Some(refusal) => Err(refuse(loaded, &told(refusal, &batch, program))),
        None => Ok(batch),
    }
}

/// The same run, in the form for reports.
pub(crate) fn subject(loaded: &Loaded, seed: u64, asked: Asked) -> Subject {
    let Loaded { name, file, scenario, .. } = loaded.clone();
    Subject { name, file, scenario, seeds: SeedRange::one(seed), fixed: false, asked }
}

/// The error that says why a file cannot be run.
pub(crate) fn refuse(loaded: &Loaded, why: &str) -> Error {
    Error::usage(format!("{}: {why}", loaded.file))
}
