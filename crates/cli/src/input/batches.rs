//! The scenarios for `run` and `fuzz`, each with its seeds and its system.

use crate::args::{self, GlobalArgs, RunArgs};
use crate::error::Error;
use crate::input::load::{LoadRequest, LoadedScenario, load};
use crate::input::overrides::ScenarioOverrides;
use crate::input::systems::{find_system, no_such_system, require_support, unknown_bug, unsupported_message};
use crate::output::{eprint, protect_inputs};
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
    runs: &RunArgs,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Vec<LoadedScenario>, Error> {
    let override_args = &runs.changes;
    let overrides = ScenarioOverrides::from_args(override_args, systems)?;
    protect_inputs(runs.results.output.as_deref(), &runs.scenarios)?;
    let selection = LoadRequest { paths: &runs.scenarios, only: &runs.only, overrides: Some(&overrides) };
    let mut loaded = load(selection, common.quiet)?;
    require_support(&loaded, &override_args.overrides(), program, systems)?;
    let expects_its_failure = |scenario: &LoadedScenario| {
        scenario.scenario.recorded_failure().is_some_and(|found| !found.is_unmet_expectation())
    };
    if !common.quiet && loaded.iter().any(expects_its_failure) {
        eprint("note: as a scenario, a capsule expects its failure, so it passes while the bug exists");
        eprint(format_args!(
            "help: to test a fix, put it in the regressions folder and run `{program} test --regressions`"
        ));
    }
    loaded.iter_mut().for_each(LoadedScenario::expect_recorded_failure);
    if !common.quiet {
        loaded.iter().flat_map(LoadedScenario::warnings).for_each(eprint);
    }
    Ok(loaded)
}

/// Returns an error if two scenarios have the same name, because the names of capsules are made from it.
pub(crate) fn require_unique_names(loaded: Vec<LoadedScenario>) -> Result<Vec<LoadedScenario>, Error> {
    let duplicate_error = |(index, current): (usize, &LoadedScenario)| {
        let other = loaded[..index].iter().find(|other| other.scenario.name() == current.scenario.name())?;
        Some(format!("{} and {} both have the name `{}`", other.file, current.file, current.scenario.name()))
    };
    match loaded.iter().enumerate().find_map(duplicate_error) {
        None => Ok(loaded),
        Some(message) => Err(Error::usage(message)
            .with_help("give each scenario a unique `name`; capsule file names are derived from it")),
    }
}

/// A requested scenario, paired with its seeds and its system.
pub(crate) struct ScenarioRow<'a> {
    /// The description of the scenario for reports.
    pub(crate) subject: Subject,
    /// The batch to run, or the reason why it cannot be run.
    pub(crate) batch: Result<Batch<'a>, String>,
}

impl<'a> ScenarioRow<'a> {
    /// Combines a scenario with the requested seeds and one of these systems.
    fn new(
        loaded: &'a LoadedScenario,
        requested: Option<SeedRange>,
        options: &'a CommandOptions,
        systems: &[SystemEntry],
    ) -> Self {
        let scenario = &loaded.scenario;
        let (seeds, fixed) = resolve_seeds(scenario.seeds(), requested);
        let mut subject = Subject {
            name: loaded.name.clone(),
            file: loaded.file.clone(),
            scenario: scenario.clone(),
            seeds,
            fixed,
            asked: options.clone(),
        };
        let overrides = &options.overrides;
        let default_system = || scenario.plan(seeds.first()).system.name;
        let system = overrides.system.clone().unwrap_or_else(default_system);
        let batch = match find_system(&system, systems) {
            None => Err(loaded.skip_reason.clone().unwrap_or_else(|| no_such_system(&system, systems))),
            Some(runner) => {
                let batch = Batch { scenario, seeds, overrides, runner };
                let refusal =
                    || Some(unsupported_message(batch.unsupported_reason()?, &batch, &options.program));
                loaded.skip_reason.clone().or_else(refusal).map_or(Ok(batch), Err)
            }
        };
        if let Ok(batch) = &batch {
            subject.scenario = subject.scenario.with_exemptions(&batch.system_waivers());
        }
        Self { subject, batch }
    }

    /// The summary of a scenario that cannot be run.
    pub(crate) fn skipped_summary(&self, reason: &str) -> Summary {
        let mut summary = Summary::new(self.subject.seeds);
        summary.record_rejection(reason.to_owned());
        summary
    }
}

/// Builds a row for each scenario, with the requested seeds.
///
/// # Errors
///
/// Returns an error if a scenario that the user named cannot be run.
pub(crate) fn build_rows<'a>(
    loaded: &'a [LoadedScenario],
    requested: Option<SeedRange>,
    options: &'a CommandOptions,
    systems: &[SystemEntry],
) -> Result<Vec<ScenarioRow<'a>>, Error> {
    let rows: Vec<ScenarioRow<'a>> =
        loaded.iter().map(|scenario| ScenarioRow::new(scenario, requested, options, systems)).collect();
    if let Some(reason) = unknown_bug_error(options, &rows) {
        return Err(Error::usage(format!("--bug: {reason}")));
    }
    let named = loaded.iter().zip(&rows).filter(|(loaded, _)| loaded.is_explicit);
    let refusals: Vec<String> = named
        .filter_map(|(loaded, row)| Some(format!("error: {}: {}", loaded.file, row.batch.as_ref().err()?)))
        .collect();
    if refusals.is_empty() { Ok(rows) } else { Err(Error::diagnostics(refusals)) }
}

/// Resolves the requested seeds, using `count` if only the first is given. For random seeds, prints
/// the option that reproduces them.
pub(crate) fn requested_seeds(requested: Option<args::Seeds>, count: Option<u64>) -> Option<SeedRange> {
    let seeds = requested?.range(count);
    if let Some(args::Seeds::StartingAt(_)) = requested {
        let suffix = if count.is_none() { ", and the same --for" } else { "" };
        let (first, last) = (seeds.first(), seeds.last());
        eprint(format_args!("random seeds; to reproduce: --seeds {first}..{last}{suffix}"));
    }
    Some(seeds)
}

/// The seeds to run. The flag is true if the scenario has a fixed seed that differs from the requested ones.
fn resolve_seeds(declared: Seeds, requested: Option<SeedRange>) -> (SeedRange, bool) {
    match declared {
        Seeds::Fixed(seed) => {
            (SeedRange::single(seed), requested.is_some_and(|requested| requested != SeedRange::single(seed)))
        }
        Seeds::Free(seed) => (requested.unwrap_or(SeedRange::single(seed.unwrap_or(DEFAULT_SEED))), false),
    }
}

/// Returns the error for an unknown name in `--bug`, if that is why no scenario can run.
fn unknown_bug_error<'a>(options: &CommandOptions, rows: &'a [ScenarioRow<'_>]) -> Option<&'a String> {
    let bug = format!("`{}`", unknown_bug(split_bugs(options.overrides.bug.as_deref()?))?);
    let reasons: Option<Vec<&String>> = rows.iter().map(|row| row.batch.as_ref().err()).collect();
    reasons?.into_iter().find(|reason| reason.contains(&bug))
}
