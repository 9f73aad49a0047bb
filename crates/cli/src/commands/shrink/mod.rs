//! `shrink`: makes a failing run smaller. It replaces a capsule, and writes a new one for a scenario.

mod input;

use crate::args::choices::ShrinkFormat;
use crate::args::{Common, Shrink};
use crate::campaign::shrink::Capsule;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::{Output, say};
use crate::program::LONG;
use crate::replay::selection::{Selection, exemption_notes};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::shrink::How;
use whitewater_report::shrunk::{json, page, told};
use whitewater_report::words::counted;
use whitewater_systems::Listed;

/// Runs the command `shrink`.
pub(crate) fn shrink(
    shrink: &Shrink,
    common: &Common,
    program: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let selection = Selection::load(&shrink.which, true, systems)?;
    let notes = exemption_notes(&selection.batch(program, systems)?);
    let (file, path) = (selection.loaded.file.clone(), input::destination(shrink, &selection, common)?);
    let capsule = Capsule::new(input::recorded(selection, program, systems)?, &path, program, systems)?;
    if capsule.is_unmet_expectation {
        return Err(input::refuse_expectation(&file));
    }
    if !capsule.is_as_it_says {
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
    let how = How { budget: shrink.budget, threads: shrink.threads.count() };
    let shrunk = capsule
        .shrink(&how, false, LONG, stop)
        .map_err(|error| Error::new(Exit::Output, format!("{}: {error}", capsule.file())))?;
    let Some(shrunk) = shrunk else {
        return Err(Error::new(
            Exit::NotReproduced,
            format!("{}: the run does not violate {}", capsule.file(), capsule.property.name()),
        ));
    };
    if how.is_exhausted_by(shrunk.spent) && !common.quiet {
        let steps = counted(how.budget, "step");
        say(format_args!("note: stopped after {steps}; a larger --budget may shrink it further"));
    }
    let exit = if stop.load(Ordering::Relaxed) { Exit::Interrupted } else { Exit::Held };
    match shrink.format {
        ShrinkFormat::Human => {
            output.page(&notes);
            output.page(&page(&told(&shrunk), capsule.property, program, &capsule.file()));
        }
        ShrinkFormat::Json => output.text(&json(&told(&shrunk), &capsule.file(), exit.code())),
    }
    output.finish()?;
    Ok(exit)
}
