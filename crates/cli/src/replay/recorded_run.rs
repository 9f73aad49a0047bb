//! Runs a capsule or a scenario once and records the whole run, for the commands that draw it.

use crate::args::{Common, OneRun};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::{Loaded, Wanted, load};
use crate::input::overrides::Values;
use crate::input::single_run;
use crate::input::systems::told;
use crate::output::{say, spare_inputs};
use std::slice;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_systems::Listed;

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
