//! Pairs each scenario of `run` and `fuzz` with the seeds to run and the system under test.

use crate::args::{self, GlobalArgs, OverrideArgs, SharedRunArgs};
use crate::error::CliError;
use crate::input::load::{LoadRequest, LoadedScenario, load, load_file};
use crate::input::overrides::ScenarioOverrides;
use crate::input::systems::{
    find_system, require_system_support, unknown_bug, unknown_system_message, unsupported_message,
};
use crate::output::{eprint, refuse_to_overwrite_input};
use std::path::Path;
use std::slice;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::per_node::split_bugs;
use whitewater_scenario::scenario::Seeds;
use whitewater_systems::SystemEntry;

/// The seed to use if neither the scenario nor the user sets one.
const DEFAULT_SEED: u64 = 1;

/// The number of seeds to run if only the first is given.
pub(crate) const DEFAULT_SEED_COUNT: u64 = 1_000;

/// Loads the requested scenarios and checks the other arguments.
pub(crate) fn load_scenarios(
    run_args: &SharedRunArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Vec<LoadedScenario>, CliError> {
    let override_args = &run_args.changes;
    let overrides = ScenarioOverrides::from_args(override_args, systems)?;
    refuse_to_overwrite_input(run_args.results.output.as_deref(), &run_args.scenarios)?;
    let load_request =
        LoadRequest { paths: &run_args.scenarios, name_filters: &run_args.only, overrides: Some(&overrides) };
    let mut scenarios = load(load_request, global_args.quiet)?;
    require_system_support(&scenarios, &override_args.overrides(), program, systems)?;
    let is_saved_violation = |scenario: &LoadedScenario| {
        scenario.scenario.recorded_failure().is_some_and(|failure| !failure.is_unmet_expectation())
    };
    if !global_args.quiet && scenarios.iter().any(is_saved_violation) {
        eprint("note: as a scenario, a capsule expects its failure, so a pass means that the bug exists");
        eprint(format_args!(
            "help: to test a fix, put it in the regressions folder and run `{program} test --regressions`"
        ));
    }
    scenarios.iter_mut().for_each(LoadedScenario::expect_recorded_failure);
    Ok(scenarios)
}

/// Prints the warnings about the scenarios.
pub(crate) fn print_warnings(scenarios: &[LoadedScenario], global_args: &GlobalArgs) {
    if !global_args.quiet {
        scenarios.iter().flat_map(LoadedScenario::warnings).for_each(eprint);
    }
}

/// Loads a scenario that was loaded before again, with the overrides of one variant.
pub(crate) fn load_variant(
    file: &str,
    override_args: &OverrideArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<LoadedScenario, CliError> {
    let overrides = ScenarioOverrides::from_args(override_args, systems)?;
    let mut scenario = load_file(Path::new(file), Some(&overrides))?;
    require_system_support(slice::from_ref(&scenario), &override_args.overrides(), program, systems)?;
    scenario.expect_recorded_failure();
    Ok(scenario)
}

/// Returns an error if two scenarios have the same name, because the file names of saved failures
/// are derived from scenario names.
pub(crate) fn require_unique_names(scenarios: Vec<LoadedScenario>) -> Result<Vec<LoadedScenario>, CliError> {
    let duplicate_error = |(index, current): (usize, &LoadedScenario)| {
        let other =
            scenarios[..index].iter().find(|other| other.scenario.name() == current.scenario.name())?;
        Some(format!("{} and {} both have the name `{}`", other.file, current.file, current.scenario.name()))
    };
    match scenarios.iter().enumerate().find_map(duplicate_error) {
        None => Ok(scenarios),
        Some(message) => Err(CliError::usage(message)
            .with_help("give each scenario a unique `name`; capsule file names are derived from it")),
    }
}

/// A requested scenario, paired with its seeds and its system.
pub(crate) struct PreparedScenario<'a> {
    /// The description of the scenario for reports.
    pub(crate) scenario_info: Subject,
    /// The scenario with its seeds and runner, or the reason why the system under test cannot run it.
    pub(crate) batch: Result<Batch<'a>, String>,
}

impl<'a> PreparedScenario<'a> {
    /// Pairs a scenario with the requested seeds and with its system under test, looked up in
    /// `systems`.
    fn new(
        loaded_scenario: &'a LoadedScenario,
        seed_request: Option<SeedRange>,
        options: &'a CommandOptions,
        systems: &[SystemEntry],
    ) -> Self {
        let scenario = &loaded_scenario.scenario;
        let (seeds, ignores_requested_seeds) = resolve_seeds(scenario.seeds(), seed_request);
        let mut scenario_info = Subject {
            name: loaded_scenario.name.clone(),
            file: loaded_scenario.file.clone(),
            variant: loaded_scenario.variant.clone(),
            is_required: loaded_scenario.is_required,
            scenario: scenario.clone(),
            seeds,
            fixed: ignores_requested_seeds,
            asked: options.clone(),
        };
        let overrides = &options.overrides;
        let default_system = || scenario.plan(seeds.first()).system.name;
        let system = overrides.system.clone().unwrap_or_else(default_system);
        let batch = match find_system(&system, systems) {
            None => Err(loaded_scenario
                .skip_reason
                .clone()
                .unwrap_or_else(|| unknown_system_message(&system, systems))),
            Some(runner) => {
                let batch = Batch { scenario, seeds, overrides, runner };
                let unsupported_reason =
                    || Some(unsupported_message(batch.unsupported_reason()?, &batch, &options.program));
                loaded_scenario.skip_reason.clone().or_else(unsupported_reason).map_or(Ok(batch), Err)
            }
        };
        if let Ok(batch) = &batch {
            scenario_info.scenario = scenario_info.scenario.with_exemptions(&batch.system_waivers());
        }
        Self { scenario_info, batch }
    }

    /// Returns the result summary for a scenario that is skipped for `reason`.
    pub(crate) fn skipped_summary(&self, reason: &str) -> Summary {
        let mut summary = Summary::new(self.scenario_info.seeds);
        summary.record_rejection(reason.to_owned());
        summary
    }
}

/// Pairs each scenario with its seeds and its system under test.
///
/// # Errors
///
/// Returns an error if a scenario that the user named explicitly cannot be run.
pub(crate) fn prepare_scenarios<'a>(
    scenarios: &'a [LoadedScenario],
    seed_request: Option<SeedRange>,
    options: &'a CommandOptions,
    systems: &[SystemEntry],
) -> Result<Vec<PreparedScenario<'a>>, CliError> {
    let prepared_scenarios: Vec<PreparedScenario<'a>> = scenarios
        .iter()
        .map(|scenario| PreparedScenario::new(scenario, seed_request, options, systems))
        .collect();
    if let Some(reason) = unknown_bug_error(scenarios, &prepared_scenarios, options, systems) {
        return Err(CliError::usage(format!("--bug: {reason}")));
    }
    let explicit_scenarios =
        scenarios.iter().zip(&prepared_scenarios).filter(|(scenario, _)| scenario.is_named_explicitly);
    let unsupported_errors: Vec<String> = explicit_scenarios
        .filter_map(|(scenario, row)| {
            Some(format!("error: {}: {}", scenario.file, row.batch.as_ref().err()?))
        })
        .collect();
    if unsupported_errors.is_empty() {
        Ok(prepared_scenarios)
    } else {
        Err(CliError::diagnostics(unsupported_errors))
    }
}

/// Converts `--seeds` to a range. `count` is the length of the range for `--seeds new`, which
/// picks a random first seed and prints the option that reproduces it.
pub(crate) fn requested_seeds(
    seed_request: Option<args::SeedSelection>,
    count: Option<u64>,
) -> Option<SeedRange> {
    let seeds = seed_request?.range(count);
    if let Some(args::SeedSelection::StartingAt(_)) = seed_request {
        let suffix = if count.is_none() { ", and the same --for" } else { "" };
        let (first, last) = (seeds.first(), seeds.last());
        eprint(format_args!("random seeds; to reproduce: --seeds {first}..{last}{suffix}"));
    }
    Some(seeds)
}

/// Returns the seeds to run, and whether the scenario's fixed seed overrides different requested
/// seeds.
fn resolve_seeds(declared_seeds: Seeds, seed_request: Option<SeedRange>) -> (SeedRange, bool) {
    match declared_seeds {
        Seeds::Fixed(seed) => (
            SeedRange::single(seed),
            seed_request.is_some_and(|seed_request| seed_request != SeedRange::single(seed)),
        ),
        Seeds::Free(seed) => (seed_request.unwrap_or(SeedRange::single(seed.unwrap_or(DEFAULT_SEED))), false),
    }
}

/// Returns the system's refusal if an unknown name in `--bug` is why no scenario can run.
fn unknown_bug_error<'a>(
    scenarios: &[LoadedScenario],
    prepared_scenarios: &'a [PreparedScenario<'_>],
    options: &CommandOptions,
    systems: &[SystemEntry],
) -> Option<&'a String> {
    unknown_bug(split_bugs(options.overrides.bug.as_deref()?))?;
    let skip_reasons: Vec<&String> =
        prepared_scenarios.iter().map(|row| row.batch.as_ref().err()).collect::<Option<_>>()?;
    // A user's own system may have a bug of that name, and refuse the scenarios for another reason.
    let mut without_bug = options.clone();
    without_bug.overrides.bug = None;
    let runs_without_bug =
        |scenario| PreparedScenario::new(scenario, None, &without_bug, systems).batch.is_ok();
    scenarios.iter().position(runs_without_bug).map(|position| skip_reasons[position])
}
