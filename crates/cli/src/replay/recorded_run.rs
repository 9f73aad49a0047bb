//! Loads the capsule or scenario for a [`RecordedRun`], which runs and records it for `report` and `export`.

use crate::args::{GlobalArgs, SingleRunArgs};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::read_generated;
use crate::input::load::{LoadRequest, LoadedScenario, load};
use crate::input::overrides::ScenarioOverrides;
use crate::input::single_run;
use crate::input::systems::{find_system, unsupported_message};
use crate::output::{eprint, protect_inputs};
use std::path::Path;
use std::slice;
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_systems::SystemEntry;

/// The page of a campaign contains the run of a capsule only if it fails within this many steps.
const MAX_STEPS: u64 = 100_000;

/// Runs the requested scenario and records it. Also returns the exit code to use if no later error occurs.
///
/// # Errors
///
/// Returns an error if there is no such scenario, or it cannot be run.
pub(crate) fn record_run(
    args: &SingleRunArgs,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<(RecordedRun, Exit), Error> {
    protect_inputs(Some(&args.output), slice::from_ref(&args.which.file))?;
    let scenario_overrides = ScenarioOverrides::from_args(&args.which.changes, systems)?;
    let selection = LoadRequest {
        paths: slice::from_ref(&args.which.file),
        overrides: Some(&scenario_overrides),
        only: &[],
    };
    let loaded = exactly_one(load(selection, common.quiet)?)?;
    if !common.quiet {
        loaded.warnings().for_each(eprint);
    }
    if loaded.scenario.recorded_failure().is_some() && args.which.has_overrides() {
        return Err(single_run::usage_error(
            &loaded,
            "a capsule records one exact run; remove the options that change it, or use `run`",
        ));
    }
    let seed = single_run::seed(&loaded, args.which.seed);
    let overrides = args.which.changes.overrides();
    let batch = single_run::batch(&loaded, seed, &overrides, program, systems)?;
    let subject = single_run::subject(&loaded, seed, args.which.changes.command_options(program));
    let run = RecordedRun::new(subject, batch.runner).map_err(|refusal| {
        single_run::usage_error(&loaded, &unsupported_message(refusal, &batch, program))
    })?;
    if run.is_reproduced() {
        return Ok((run, Exit::Held));
    }
    eprint(format_args!("warning: this run differs from the one that {} records", loaded.file));
    Ok((run, Exit::NotReproduced))
}

fn exactly_one(mut loaded: Vec<LoadedScenario>) -> Result<LoadedScenario, Error> {
    match (loaded.pop(), loaded.is_empty()) {
        (Some(scenario), true) => Ok(scenario),
        (last, _) => {
            let count = loaded.len() + usize::from(last.is_some());
            Err(Error::usage(format!("expected one scenario, found {count}; pass a single file or name")))
        }
    }
}

/// Replays a capsule for the campaign page, which shows its path as `display_path`. Returns `None` if its
/// system is unavailable, or its run is too long or does not reproduce. The page then shows a
/// command instead.
pub(crate) fn record_capsule(
    capsule: &Path,
    display_path: &Path,
    program: &str,
    systems: &[SystemEntry],
) -> Option<RecordedRun> {
    let file = display_path.display().to_string();
    let scenario = Scenario::parse(&file, &read_generated(capsule).ok()?).ok()?;
    let failure = scenario.recorded_failure().filter(|failure| failure.step <= MAX_STEPS)?;
    let Seeds::Fixed(seed) = scenario.seeds() else { return None };
    let runner = find_system(&scenario.plan(seed).system.name, systems)?;
    let (name, options) = (
        failure.property.name().to_owned(),
        CommandOptions { program: program.to_owned(), ..CommandOptions::default() },
    );
    let subject =
        Subject { name, file, scenario, seeds: SeedRange::single(seed), fixed: true, asked: options };
    RecordedRun::new(subject, runner).ok().filter(RecordedRun::is_reproduced)
}
