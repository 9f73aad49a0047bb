//! Loads a scenario or a saved failing run, and records it as a [`RecordedRun`] for `report` and
//! `export`.

use crate::args::{GlobalArgs, SingleRunArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::read_generated_file;
use crate::input::load::{LoadRequest, LoadedScenario, load};
use crate::input::overrides::ScenarioOverrides;
use crate::input::single_run;
use crate::input::systems::{find_system, unsupported_message};
use crate::output::{eprint, refuse_to_overwrite_input};
use crate::replay::variant::select_variant;
use std::path::Path;
use std::slice;
use whitewater_campaign::RunOutput;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::record_for;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_systems::SystemEntry;

/// A campaign's HTML page embeds a saved failing run only if the failure occurs within this many
/// steps.
const MAX_EMBEDDED_RUN_STEPS: u64 = 100_000;

/// Runs the requested scenario and records it. Also returns the exit code to use if no later error occurs.
///
/// # Errors
///
/// Returns an error if there is no such scenario, or it cannot be run.
pub(crate) fn record_run(
    args: &SingleRunArgs,
    run_output: RunOutput,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<(RecordedRun, Exit), CliError> {
    refuse_to_overwrite_input(Some(&args.output), slice::from_ref(&args.which.file))?;
    let scenario_overrides = ScenarioOverrides::from_args(&args.which.changes, systems)?;
    let load_request = LoadRequest {
        paths: slice::from_ref(&args.which.file),
        overrides: Some(&scenario_overrides),
        name_filters: &[],
    };
    let loaded_scenario = require_single_scenario(load(load_request, global_args.quiet)?)?;
    let (loaded_scenario, changes) =
        select_variant(loaded_scenario, &args.which, Settings::default(), program, systems)?;
    if !global_args.quiet {
        loaded_scenario.warnings().for_each(eprint);
    }
    if loaded_scenario.scenario.recorded_failure().is_some() && args.which.has_overrides() {
        return Err(single_run::usage_error(
            &loaded_scenario,
            "a capsule records one exact run; remove the options that change it, or use `run`",
        ));
    }
    let seed = single_run::select_seed(&loaded_scenario, args.which.seed);
    let overrides = args.which.changes.overrides();
    let batch = single_run::prepare_run(&loaded_scenario, seed, &overrides, program, systems)?;
    let scenario_info = single_run::scenario_info(&loaded_scenario, seed, changes.command_options(program));
    let run = record_for(scenario_info, batch.runner, run_output).map_err(|unsupported| {
        single_run::usage_error(&loaded_scenario, &unsupported_message(unsupported, &batch, program))
    })?;
    if run.is_reproduced() {
        return Ok((run, Exit::Held));
    }
    eprint(format_args!("warning: this run differs from the one that {} records", loaded_scenario.file));
    Ok((run, Exit::NotReproduced))
}

fn require_single_scenario(mut scenarios: Vec<LoadedScenario>) -> Result<LoadedScenario, CliError> {
    match (scenarios.pop(), scenarios.is_empty()) {
        (Some(scenario), true) => Ok(scenario),
        (last_scenario, _) => {
            let count = scenarios.len() + usize::from(last_scenario.is_some());
            Err(CliError::usage(format!("expected one scenario, found {count}; pass a single file or name")))
        }
    }
}

/// Replays and records a saved failing run for a campaign's HTML page. Returns `None` if the system is unavailable, or
/// if the run is too long or does not reproduce. The page then shows a replay command instead.
pub(crate) fn record_capsule(
    capsule_path: &Path,
    program: &str,
    systems: &[SystemEntry],
) -> Option<RecordedRun> {
    let file = capsule_path.display().to_string();
    let scenario = Scenario::parse(&file, &read_generated_file(capsule_path).ok()?).ok()?;
    let failure = scenario.recorded_failure().filter(|failure| failure.step <= MAX_EMBEDDED_RUN_STEPS)?;
    let Seeds::Fixed(seed) = scenario.seeds() else { return None };
    let runner = find_system(&scenario.plan(seed).system.name, systems)?;
    let name = failure.property.name().to_owned();
    let options = CommandOptions { program: program.to_owned(), ..CommandOptions::default() };
    let scenario_info = Subject { fixed: true, ..Subject::of_seed(name, file, scenario, seed, options) };
    record_for(scenario_info, runner, RunOutput::Diagram).ok().filter(RecordedRun::is_reproduced)
}
