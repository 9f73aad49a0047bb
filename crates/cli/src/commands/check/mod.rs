//! `check`: validates scenario files or a project and reports all errors, without testing the system.

pub(crate) mod protocol;

use crate::args::choices::Format;
use crate::args::{Check, GlobalArgs};
use crate::commands::check::protocol::check_protocol;
use crate::error::Error;
use crate::exit::Exit;
use crate::files::error::FileError;
use crate::input::load::{LoadRequest, LoadResult, LoadedScenario, ScenarioReader, no_scenarios_message};
use crate::input::overrides::ScenarioOverrides;
use crate::input::systems::support_errors;
use crate::output::{Output, eprint, escape_ci_commands, print_error, protect_inputs};
use crate::{getting_started, missing_scenario};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::Overrides;
use whitewater_report::check::{CheckedFile, document, json_summary_line, lines, summary_line};
use whitewater_report::format::printable;
use whitewater_systems::{SystemEntry, program};

/// Runs the command `check`.
pub(crate) fn check(
    check: &Check,
    common: &GlobalArgs,
    command: &str,
    systems: &[SystemEntry],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let project = common.project.as_ref().filter(|_| check.scenarios.is_empty());
    let external = systems.iter().find(|system| system.name == program::NAME && check.scenarios.is_empty());
    if check.scenarios.is_empty() && project.is_none() && external.is_none() {
        return Err(missing_scenario(&getting_started(command, systems)));
    }
    if external.is_some() && check.results.format != Format::Human {
        return Err(Error::usage("`check --program` supports only `--format human`"));
    }
    let overrides = ScenarioOverrides::from_args(&check.changes, systems)?;
    let paths = project.map_or(&check.scenarios, |project| &project.scenarios);
    let file = check.results.output.as_deref();
    protect_inputs(file, paths)?;
    let mut output = Output::open(file, common.color)?;
    if let (Some(project), Format::Human) = (project, check.results.format) {
        output.text(&format!("  ok   {}\n", printable(&project.file.display().to_string())));
    }
    match external.map(|external| check_protocol(&overrides, external, stop)).transpose() {
        Ok(line) => output.text(&escape_ci_commands(&line.unwrap_or_default())),
        // The lines so far are still written to a file.
        Err(error) => return output.finish_with(print_error(error)),
    }
    if paths.is_empty() && check.results.format == Format::Human {
        return output.finish_with(Exit::Held);
    }
    let interrupted = || stop.load(Ordering::Relaxed);
    let selection = LoadRequest { paths, overrides: Some(&overrides), only: &[] };
    let mut reader = ScenarioReader::new(selection);
    let files = reader.by_ref().take_while(|_| !interrupted());
    let files: Vec<CheckedFile> = files
        .map(|result| report_file(check_support(result, command, systems), check.results.format))
        .collect();
    if !common.quiet {
        reader.print_skipped();
    }
    if files.is_empty() && !paths.is_empty() && !interrupted() {
        eprint(no_scenarios_message(selection));
    }
    let invalid_count = files.iter().filter(|file| !file.is_valid()).count();
    let exit =
        if paths.is_empty() { Exit::Held } else { Exit::of_files(files.len(), invalid_count, interrupted()) };
    match check.results.format {
        Format::Human => {
            if !common.quiet {
                output.write_styled(&lines(&files));
            }
            output.write_styled(&summary_line(&files));
        }
        Format::Json => output.text(&document(&files, exit.code())),
        Format::Ndjson => {
            files.iter().for_each(|file| output.text(&file.json_line()));
            output.text(&json_summary_line(&files, exit.code()));
        }
    }
    output.finish_with(exit)
}

/// Checks that the available systems support the features that the scenario needs.
fn check_support((file, loaded): LoadResult, program: &str, systems: &[SystemEntry]) -> LoadResult {
    let loaded = loaded.and_then(|loaded| {
        let errors = support_errors(&loaded, &Overrides::default(), program, systems);
        if let Some(reason) = &loaded.skip_reason {
            eprint(format_args!("warning: {file} would be skipped: {reason}"));
        }
        if errors.is_empty() { Ok(loaded) } else { Err(errors) }
    });
    (file, loaded)
}

/// Builds the result for a file. In the human-readable format, also prints its errors and warnings.
fn report_file((file, loaded): LoadResult, format: Format) -> CheckedFile {
    let warnings = |loaded: &LoadedScenario| loaded.warnings().collect::<Vec<FileError>>();
    let errors = loaded.as_ref().map_or_else(Clone::clone, warnings);
    if format == Format::Human {
        errors.iter().for_each(eprint);
    }
    let diagnostics = errors.into_iter().map(|error| error.summary).collect();
    match loaded {
        Ok(loaded) => CheckedFile::valid(&file, &loaded.name, &loaded.scenario, diagnostics),
        Err(_) => CheckedFile::invalid(&file, diagnostics),
    }
}
