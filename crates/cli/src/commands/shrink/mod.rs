//! `shrink`: makes a failing run smaller. It replaces a capsule, and writes a new one for a scenario.

mod input;

use crate::args::choices::ShrinkFormat;
use crate::args::{GlobalArgs, Shrink};
use crate::campaign::shrink::Capsule;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::{Output, eprint};
use crate::program::COMMAND_SHRINK_TIME;
use crate::replay::selection::{Selection, exemption_notes};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::shrink::ShrinkOptions;
use whitewater_report::format::pluralize;
use whitewater_report::shrunk::{summarize, summary_with_replay, to_json};
use whitewater_systems::SystemEntry;

/// Runs the command `shrink`.
pub(crate) fn shrink(
    shrink: &Shrink,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let selection = Selection::load(&shrink.which, true, systems)?;
    let notes = exemption_notes(&selection.batch(program, systems)?);
    let (file, path) = (selection.loaded.file.clone(), input::destination(shrink, &selection, common)?);
    let capsule = Capsule::new(input::record_failure(selection, program, systems)?, &path, program, systems)?;
    if capsule.is_unmet_expectation {
        return Err(input::reject_unmet_expectation(&file));
    }
    if !capsule.reproduces {
        return Err(Error::new(
            Exit::NotReproduced,
            format!(
                "{file}: the failure does not reproduce; `{program} replay` shows where the run diverges"
            ),
        ));
    }
    if path != Path::new(&file) {
        input::save(&path, &capsule.text)?;
    }
    let mut output = Output::open(None, common.color)?;
    let options = ShrinkOptions { budget: shrink.budget, threads: shrink.threads.count() };
    let shrunk = capsule
        .shrink(&options, false, COMMAND_SHRINK_TIME, stop)
        .map_err(|error| Error::new(Exit::Output, format!("{}: {error}", capsule.file())))?;
    let Some(shrunk) = shrunk else {
        return Err(Error::new(
            Exit::NotReproduced,
            format!("{}: the run does not violate {}", capsule.file(), capsule.property.name()),
        ));
    };
    if options.is_exhausted_by(shrunk.spent) && !common.quiet {
        let steps = pluralize(options.budget, "step");
        eprint(format_args!("note: stopped after {steps}; a larger --budget may shrink it further"));
    }
    let exit = if stop.load(Ordering::Relaxed) { Exit::Interrupted } else { Exit::Held };
    match shrink.format {
        ShrinkFormat::Human => {
            output.write_styled(&notes);
            output.write_styled(&summary_with_replay(
                &summarize(&shrunk),
                capsule.property,
                program,
                &capsule.file(),
            ));
        }
        ShrinkFormat::Json => output.text(&to_json(&summarize(&shrunk), &capsule.file(), exit.code())),
    }
    output.finish()?;
    Ok(exit)
}
