//! Loads the capsule or scenario for a [`RecordedRun`], which runs and records it for `report` and `export`.

use crate::args::{Common, OneRun};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::read_written;
use crate::input::load::{Loaded, Wanted, load};
use crate::input::overrides::Values;
use crate::input::single_run;
use crate::input::systems::{find_system, told};
use crate::output::{say, spare_inputs};
use std::path::Path;
use std::slice;
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::subject::{Asked, Subject};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_systems::Listed;

/// The page of a campaign contains the run of a capsule only if it fails within this many steps.
const MAX_STEPS: u64 = 100_000;

/// Runs the requested scenario and records it. Also returns the exit code for when nothing else goes wrong.
///
/// # Errors
///
/// Returns an error if there is no such scenario, or it cannot be run.
pub(crate) fn filmed(
    asked: &OneRun,
    common: &Common,
    program: &str,
    systems: &[Listed],
) -> Result<(RecordedRun, Exit), Error> {
    spare_inputs(Some(&asked.output), slice::from_ref(&asked.which.file))?;
    let values = Values::for_changes(&asked.which.changes, systems)?;
    let wanted = Wanted { paths: slice::from_ref(&asked.which.file), values: Some(&values), only: &[] };
    let loaded = only(load(wanted, common.quiet)?)?;
    if !common.quiet {
        loaded.warnings().for_each(say);
    }
    if loaded.scenario.found().is_some() && asked.which.changes() {
        return Err(single_run::refuse(
            &loaded,
            "a capsule records one exact run; remove the options that change it, or use `run`",
        ));
    }
    let seed = single_run::seed(&loaded, asked.which.seed);
    let overrides = asked.which.changes.overrides();
    let batch = single_run::batch(&loaded, seed, &overrides, program, systems)?;
    let subject = single_run::subject(&loaded, seed, asked.which.changes.asked(program));
    let run = RecordedRun::new(subject, batch.runner)
        .map_err(|why| single_run::refuse(&loaded, &told(why, &batch, program)))?;
    if run.is_reproduced() {
        return Ok((run, Exit::Held));
    }
    say(format_args!("warning: this run differs from the one that {} records", loaded.file));
    Ok((run, Exit::NotReproduced))
}

fn only(mut loaded: Vec<Loaded>) -> Result<Loaded, Error> {
    match (loaded.pop(), loaded.is_empty()) {
        (Some(only), true) => Ok(only),
        (first, _) => {
            let count = loaded.len() + usize::from(first.is_some());
            Err(Error::usage(format!("expected one scenario, found {count}; pass a single file or name")))
        }
    }
}

/// Replays a capsule for the page of its campaign, where it is called `shown_as`. Returns `None` if its system is not
/// available, or its run is too long or no longer the same. The page then gives a command instead.
pub(crate) fn recorded(
    capsule: &Path,
    shown_as: &Path,
    program: &str,
    systems: &[Listed],
) -> Option<RecordedRun> {
    let file = shown_as.display().to_string();
    let scenario = Scenario::parse(&file, &read_written(capsule).ok()?).ok()?;
    let found = scenario.found().filter(|found| found.step <= MAX_STEPS)?;
    let Seeds::Fixed(seed) = scenario.seeds() else { return None };
    let runner = find_system(&scenario.plan(seed).system.name, systems)?;
    let (name, asked) =
        (found.property.name().to_owned(), Asked { program: program.to_owned(), ..Asked::default() });
    let subject = Subject { name, file, scenario, seeds: SeedRange::one(seed), fixed: true, asked };
    RecordedRun::new(subject, runner).ok().filter(RecordedRun::is_reproduced)
}
