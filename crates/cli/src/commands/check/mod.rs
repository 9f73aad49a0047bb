//! `check`: validates scenario files or a project and reports all errors. It gives a program only short runs.

mod features;
mod interleaving;
mod metadata;
mod protocol;

use crate::args::choices::OutputFormat;
use crate::args::{CheckArgs, GlobalArgs};
use crate::campaign::retry::regressions::folder::unreadable_regressions;
use crate::commands::check::protocol::ProgramCheck;
use crate::component::start_components;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::error::FileError;
use crate::input::baseline::BaselineSlot;
use crate::input::load::{LoadRequest, LoadResult, LoadedScenario, ScenarioReader, no_scenarios_message};
use crate::input::overrides::ScenarioOverrides;
use crate::input::systems::support_errors;
use crate::output::{Output, eprint, escape_ci_commands, print_error, refuse_to_overwrite_input};
use crate::project::Project;
use crate::{getting_started_help, missing_scenario_error};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::Overrides;
use whitewater_report::check::{CheckedFile, document, json_summary_line, lines, summary_line};
use whitewater_report::format::printable;
use whitewater_systems::{SystemEntry, program};

/// Runs the `whitewater check` subcommand.
pub(crate) fn check(
    args: &CheckArgs,
    global_args: &GlobalArgs,
    program_name: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let project =
        global_args.project.as_ref().filter(|project| args.scenarios.is_empty() && project.file.exists());
    let external_system =
        systems.iter().find(|system| system.name == program::NAME && args.scenarios.is_empty());
    let components = args
        .scenarios
        .is_empty()
        .then(|| start_components(&global_args.named_components(), false, global_args, stop_flag));
    let components = components.transpose()?.unwrap_or_default();
    if args.scenarios.is_empty() && project.is_none() && external_system.is_none() && components.is_empty() {
        return Err(missing_scenario_error(&getting_started_help(program_name, systems)));
    }
    if external_system.is_some() && args.results.format != OutputFormat::Human {
        return Err(CliError::usage("`check --program` supports only `--format human`"));
    }
    if let Some(project) = global_args.project.as_ref().filter(|_| args.scenarios.is_empty()) {
        check_recorded_files(project, global_args)?;
    }
    let overrides = ScenarioOverrides::from_args(&args.changes, systems)?;
    let paths = project.map_or(&args.scenarios, |project| &project.scenario_paths);
    let file = args.results.output.as_deref();
    refuse_to_overwrite_input(file, paths)?;
    let mut output = Output::open(file, global_args.color)?;
    if let (Some(project), OutputFormat::Human) = (project, args.results.format) {
        output.write_text(&format!("  ok   {}\n", printable(&project.file.display().to_string())));
    }
    let cluster_result = external_system.map(|system| {
        let project = global_args.project.as_ref();
        check_program(&ProgramCheck {
            system,
            overrides: &overrides,
            project,
            command: program_name,
            stop_flag,
        })
    });
    let component_results = components.iter().map(|component| Ok(component.check()?));
    match cluster_result.into_iter().chain(component_results).collect::<Result<String, _>>() {
        Ok(lines) if args.results.format == OutputFormat::Human => {
            output.write_text(&escape_ci_commands(&lines))
        }
        Ok(_) => {}
        // Finish the output anyway, so that the lines printed before the error reach the output file.
        Err(error) => return output.finish_with_exit(print_error(error)),
    }
    if paths.is_empty() && args.results.format == OutputFormat::Human {
        return output.finish_with_exit(Exit::Held);
    }
    let is_interrupted = || stop_flag.load(Ordering::Relaxed);
    let load_request = LoadRequest { paths, overrides: Some(&overrides), name_filters: &[] };
    let mut reader = ScenarioReader::new(load_request);
    let files = reader.by_ref().take_while(|_| !is_interrupted());
    let files: Vec<CheckedFile> = files
        .map(|result| {
            report_checked_file(check_system_support(result, program_name, systems), args.results.format)
        })
        .collect();
    if !global_args.quiet {
        reader.print_skipped();
    }
    if files.is_empty() && !paths.is_empty() && !is_interrupted() {
        eprint(no_scenarios_message(load_request));
    }
    let invalid_count = files.iter().filter(|file| !file.is_valid()).count();
    let exit = if paths.is_empty() {
        Exit::Held
    } else {
        Exit::of_files(files.len(), invalid_count, is_interrupted())
    };
    write_results(&mut output, &files, exit, args.results.format, global_args.quiet);
    output.finish_with_exit(exit)
}

/// Reads the baseline and the regressions, which a merge can damage like any other committed file.
fn check_recorded_files(project: &Project, global_args: &GlobalArgs) -> Result<(), CliError> {
    BaselineSlot::new(project, "").read()?;
    let errors = unreadable_regressions(global_args);
    if errors.is_empty() { Ok(()) } else { Err(CliError::diagnostics(errors)) }
}

fn write_results(
    output: &mut Output,
    files: &[CheckedFile],
    exit: Exit,
    format: OutputFormat,
    is_quiet: bool,
) {
    match format {
        OutputFormat::Human => {
            if !is_quiet {
                output.write_styled(&lines(files));
            }
            output.write_styled(&summary_line(files));
        }
        OutputFormat::Json => output.write_text(&document(files, exit.code())),
        OutputFormat::Ndjson => {
            files.iter().for_each(|file| output.write_text(&file.json_line()));
            output.write_text(&json_summary_line(files, exit.code()));
        }
    }
}

fn check_program(check: &ProgramCheck<'_>) -> Result<String, CliError> {
    let (report, runs) = check.check_protocol()?;
    let report = report + &check.check_interleaving(&runs)?;
    let seen_metadata = metadata::SeenMetadata::default();
    let has_commits = runs.iter().any(|(_, verdict)| verdict.commits > 0);
    let features = check.check_features(has_commits, &seen_metadata);
    let warnings = seen_metadata.warnings(has_commits);
    // An error replaces the report, but these may be its cause.
    if features.is_err() {
        warnings.lines().for_each(|warning| eprint(warning.trim_start()));
    }
    Ok(report + &features? + &warnings)
}

/// Checks that the available systems support the features that the scenario needs.
fn check_system_support(
    (file, loaded_scenario): LoadResult,
    program: &str,
    systems: &[SystemEntry],
) -> LoadResult {
    let loaded_scenario = loaded_scenario.and_then(|loaded_scenario| {
        let errors = support_errors(&loaded_scenario, &Overrides::default(), program, systems);
        if let Some(reason) = &loaded_scenario.skip_reason {
            eprint(format_args!("warning: {file} would be skipped: {reason}"));
        }
        if errors.is_empty() { Ok(loaded_scenario) } else { Err(errors) }
    });
    (file, loaded_scenario)
}

/// Builds the result for a file. In the human-readable format, also prints its errors and warnings.
fn report_checked_file((file, loaded_scenario): LoadResult, format: OutputFormat) -> CheckedFile {
    let collect_warnings =
        |loaded_scenario: &LoadedScenario| loaded_scenario.warnings().collect::<Vec<FileError>>();
    let errors = loaded_scenario.as_ref().map_or_else(Clone::clone, collect_warnings);
    if format == OutputFormat::Human {
        errors.iter().for_each(eprint);
    }
    let diagnostics = errors.into_iter().map(|error| error.diagnostic).collect();
    match loaded_scenario {
        Ok(loaded_scenario) => {
            CheckedFile::valid(&file, &loaded_scenario.name, &loaded_scenario.scenario, diagnostics)
        }
        Err(_) => CheckedFile::invalid(&file, diagnostics),
    }
}
