//! The scenarios for `run` and `fuzz`, each with its seeds and its system.

use crate::args::{self, Common, Runs};
use crate::error::Error;
use crate::input::load::{Loaded, Wanted, load};
use crate::input::overrides::Values;
use crate::input::systems::{find_system, must_fit, no_such_system, told, unknown_bug};
use crate::output::{say, spare_inputs};
use whitewater_campaign::batch::Batch;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_report::subject::{Asked, Subject};
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::single::each_bug;
use whitewater_systems::Listed;

/// The seed to use if neither the scenario nor the user sets one.
const DEFAULT_SEED: u64 = 1;

/// The number of seeds if only the first is known.
pub(crate) const SEEDS: u64 = 1_000;

/// Loads the requested scenarios and checks the other arguments.
pub(crate) fn prepare(
    runs: &Runs,
    common: &Common,
    program: &str,
    systems: &[Listed],
) -> Result<Vec<Loaded>, Error> {
    let changes = &runs.changes;
    let values = Values::for_changes(changes, systems)?;
    spare_inputs(runs.results.output.as_deref(), &runs.scenarios)?;
    let wanted = Wanted { paths: &runs.scenarios, only: &runs.only, values: Some(&values) };
    let mut loaded = load(wanted, common.quiet)?;
    must_fit(&loaded, &changes.overrides(), program, systems)?;
    let expects_its_failure =
        |one: &Loaded| one.scenario.found().is_some_and(|found| !found.is_unmet_expectation());
    if !common.quiet && loaded.iter().any(expects_its_failure) {
        say("note: as a scenario, a capsule expects its failure, so it passes while the bug exists");
        say(format_args!(
            "help: to test a fix, put it in the regressions folder and run `{program} test --regressions`"
        ));
    }
    loaded.iter_mut().for_each(Loaded::expect_what_was_found);
    if !common.quiet {
        loaded.iter().flat_map(Loaded::warnings).for_each(say);
    }
    Ok(loaded)
}

/// Returns an error if two scenarios have the same name, because the names of capsules are made from it.
pub(crate) fn with_unique_names(loaded: Vec<Loaded>) -> Result<Vec<Loaded>, Error> {
    let same = |(place, one): (usize, &Loaded)| {
        let other = loaded[..place].iter().find(|other| other.scenario.name() == one.scenario.name())?;
        Some(format!("{} and {} both have the name `{}`", other.file, one.file, one.scenario.name()))
    };
    match loaded.iter().enumerate().find_map(same) {
        None => Ok(loaded),
        Some(message) => Err(Error::usage(message)
            .with_help("give each scenario a unique `name`; capsule file names are derived from it")),
    }
}

/// A requested scenario.
pub(crate) struct Row<'a> {
    /// The scenario, in the form for reports.
    pub(crate) subject: Subject,
    /// The batch to run, or the reason why it cannot be run.
    pub(crate) batch: Result<Batch<'a>, String>,
}

impl<'a> Row<'a> {
    /// Combines a scenario with the requested seeds and one of these systems.
    fn new(loaded: &'a Loaded, wanted: Option<SeedRange>, asked: &'a Asked, systems: &[Listed]) -> Self {
        let scenario = &loaded.scenario;
        let (seeds, fixed) = seeds(scenario.seeds(), wanted);
        let mut subject = Subject {
            name: loaded.name.clone(),
            file: loaded.file.clone(),
            scenario: scenario.clone(),
            seeds,
            fixed,
            asked: asked.clone(),
        };
        let overrides = &asked.overrides;
        let named = || scenario.plan(seeds.first()).system.name;
        let system = overrides.system.clone().unwrap_or_else(named);
        let batch = match find_system(&system, systems) {
            None => Err(loaded.refusal.clone().unwrap_or_else(|| no_such_system(&system, systems))),
            Some(runner) => {
                let batch = Batch { scenario, seeds, overrides, runner };
                let refusal = || Some(told(batch.refusal()?, &batch, &asked.program));
                loaded.refusal.clone().or_else(refusal).map_or(Ok(batch), Err)
            }
        };
        if let Ok(batch) = &batch {
            subject.scenario = subject.scenario.with_exemptions(&batch.system_waivers());
        }
        Self { subject, batch }
    }

    /// The summary of a scenario that cannot be run.
    pub(crate) fn refused(&self, why: &str) -> Summary {
        let mut summary = Summary::new(self.subject.seeds);
        summary.refuse(why.to_owned());
        summary
    }
}

/// The scenarios with the requested seeds.
///
/// # Errors
///
/// Returns an error if a scenario that the user named cannot be run.
pub(crate) fn rows<'a>(
    loaded: &'a [Loaded],
    wanted: Option<SeedRange>,
    asked: &'a Asked,
    systems: &[Listed],
) -> Result<Vec<Row<'a>>, Error> {
    let rows: Vec<Row<'a>> = loaded.iter().map(|one| Row::new(one, wanted, asked, systems)).collect();
    if let Some(why) = unknown_bug_error(asked, &rows) {
        return Err(Error::usage(format!("--bug: {why}")));
    }
    let named = loaded.iter().zip(&rows).filter(|(loaded, _)| loaded.by_name);
    let refusals: Vec<String> = named
        .filter_map(|(loaded, row)| Some(format!("error: {}: {}", loaded.file, row.batch.as_ref().err()?)))
        .collect();
    if refusals.is_empty() { Ok(rows) } else { Err(Error::diagnostics(refusals)) }
}

/// The requested seeds, `count` of them if only the first is known. For random seeds, prints at once how to run them
/// again.
pub(crate) fn seeds_of(asked: Option<args::Seeds>, count: Option<u64>) -> Option<SeedRange> {
    let seeds = asked?.range(count);
    if let Some(args::Seeds::From(_)) = asked {
        let also = if count.is_none() { ", and the same --for" } else { "" };
        let (first, last) = (seeds.first(), seeds.last());
        say(format_args!("random seeds; to reproduce: --seeds {first}..{last}{also}"));
    }
    Some(seeds)
}

/// The seeds to run. The flag is true if the scenario has a fixed seed that differs from the requested ones.
fn seeds(own: Seeds, asked: Option<SeedRange>) -> (SeedRange, bool) {
    match own {
        Seeds::Fixed(seed) => {
            (SeedRange::one(seed), asked.is_some_and(|asked| asked != SeedRange::one(seed)))
        }
        Seeds::Free(seed) => (asked.unwrap_or(SeedRange::one(seed.unwrap_or(DEFAULT_SEED))), false),
    }
}

/// The reason why nothing can run, if it is an unknown name in `--bug`.
fn unknown_bug_error<'a>(asked: &Asked, rows: &'a [Row<'_>]) -> Option<&'a String> {
    let bug = format!("`{}`", unknown_bug(each_bug(asked.overrides.bug.as_deref()?))?);
    let reasons: Option<Vec<&String>> = rows.iter().map(|row| row.batch.as_ref().err()).collect();
    reasons?.into_iter().find(|why| why.contains(&bug))
}
