//! `check`: reports everything that is wrong with scenario files or a project, without testing the system.

pub(crate) mod protocol;

use crate::args::choices::Format;
use crate::args::{Check, Common};
use crate::commands::check::protocol::conform;
use crate::error::Error;
use crate::exit::Exit;
use crate::files::error::Trouble;
use crate::input::load::{Loaded, Read, Reading, Wanted, nothing_below};
use crate::input::overrides::Values;
use crate::input::systems::misfits;
use crate::output::{Output, escape_ci_commands, print_error, say, spare_inputs};
use crate::{first_steps, missing_scenario};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::Overrides;
use whitewater_report::checked::{Checked, document, json_end, last_line, lines};
use whitewater_report::words::printable;
use whitewater_systems::{Listed, program};

/// Runs the command `check`.
pub(crate) fn check(
    check: &Check,
    common: &Common,
    command: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let project = common.project.as_ref().filter(|_| check.scenarios.is_empty());
    let external = systems.iter().find(|system| system.name == program::NAME && check.scenarios.is_empty());
    if check.scenarios.is_empty() && project.is_none() && external.is_none() {
        return Err(missing_scenario(&first_steps(command, systems)));
    }
    if external.is_some() && check.results.format != Format::Human {
        return Err(Error::usage("`check --program` supports only `--format human`"));
    }
    let values = Values::for_changes(&check.changes, systems)?;
    let paths = project.map_or(&check.scenarios, |project| &project.scenarios);
    let file = check.results.output.as_deref();
    spare_inputs(file, paths)?;
    let mut output = Output::open(file, common.color)?;
    if let (Some(project), Format::Human) = (project, check.results.format) {
        output.text(&format!("  ok   {}\n", printable(&project.file.display().to_string())));
    }
    match external.map(|external| conform(&values, external, stop)).transpose() {
        Ok(line) => output.text(&escape_ci_commands(&line.unwrap_or_default())),
        // The lines so far are still written to a file.
        Err(error) => return output.end(print_error(error)),
    }
    if paths.is_empty() && check.results.format == Format::Human {
        return output.end(Exit::Held);
    }
    let interrupted = || stop.load(Ordering::Relaxed);
    let wanted = Wanted { paths, values: Some(&values), only: &[] };
    let mut reading = Reading::begin(wanted);
    let files = reading.by_ref().take_while(|_| !interrupted());
    let files: Vec<Checked> =
        files.map(|read| told(fitting(read, command, systems), check.results.format)).collect();
    if !common.quiet {
        reading.note();
    }
    if files.is_empty() && !paths.is_empty() && !interrupted() {
        say(nothing_below(wanted));
    }
    let wrong = files.iter().filter(|file| !file.is_good()).count();
    let exit = if paths.is_empty() { Exit::Held } else { Exit::of_files(files.len(), wrong, interrupted()) };
    match check.results.format {
        Format::Human => {
            if !common.quiet {
                output.page(&lines(&files));
            }
            output.page(&last_line(&files));
        }
        Format::Json => output.text(&document(&files, exit.code())),
        Format::Ndjson => {
            files.iter().for_each(|file| output.text(&file.json_line()));
            output.text(&json_end(&files, exit.code()));
        }
    }
    output.end(exit)
}

/// Checks that the systems of this command support what the scenario asks for.
fn fitting((file, loaded): Read, program: &str, systems: &[Listed]) -> Read {
    let loaded = loaded.and_then(|loaded| {
        let wrong = misfits(&loaded, &Overrides::default(), program, systems);
        if let Some(reason) = &loaded.refusal {
            say(format_args!("warning: {file} would be skipped: {reason}"));
        }
        if wrong.is_empty() { Ok(loaded) } else { Err(wrong) }
    });
    (file, loaded)
}

/// The result for a file. In the format for people, errors and warnings are printed at once.
fn told((file, loaded): Read, format: Format) -> Checked {
    let warnings = |loaded: &Loaded| loaded.warnings().collect::<Vec<Trouble>>();
    let troubles = loaded.as_ref().map_or_else(Clone::clone, warnings);
    if format == Format::Human {
        troubles.iter().for_each(say);
    }
    let remarks = troubles.into_iter().map(|trouble| trouble.remark).collect();
    match loaded {
        Ok(loaded) => Checked::good(&file, &loaded.name, &loaded.scenario, remarks),
        Err(_) => Checked::wrong(&file, remarks),
    }
}
