//! `why`, `replay` and `shrink` for one run of a state machine or a log store: a capsule, or a seed of a scenario
//! such as `machine/replicas`.

mod debugger;
mod request;

use crate::args::choices::OutputFormat;
use crate::args::{CliCommand, GlobalArgs};
use crate::commands::component_run::request::RunRequest;
use crate::component::{
    missing_component_error, read_if_capsule, scenario_named, start_components, unpack_or_warn,
};
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::{Output, refuse_to_overwrite_input};
use crate::runner::create_work_dir;
use std::path::Path;
use std::slice;
use std::sync::atomic::AtomicBool;
use whitewater_components::{
    ComponentCapsule, ComponentFailure, ComponentKind, MACHINE, Replay, ReplayOptions, RunInput, capsule_kind,
};
use whitewater_report::ComponentRunReport;

/// Returns the component if the command's input is its capsule or scenario.
pub(crate) fn component_of_input(command: &CliCommand) -> Option<ComponentKind> {
    let kind_of = |path: &Path| {
        // `fuzz` runs a component's scenarios itself.
        let scenario = scenario_named(path).filter(|_| !matches!(command, CliCommand::Fuzz(_)));
        scenario.map(|scenario| scenario.kind).or_else(|| capsule_kind(&read_if_capsule(path)?))
    };
    command.input_paths().iter().find_map(|path| kind_of(path))
}

/// Runs a command whose input belongs to the component `kind`.
pub(crate) fn component_run(
    (command, kind): (&CliCommand, ComponentKind),
    global_args: &GlobalArgs,
    program: &str,
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let request = RunRequest::new(command, kind, program)?;
    let debugger = if let CliCommand::Replay(args) = command { args.debugger } else { None };
    if debugger.is_some() && kind != &MACHINE {
        return Err(CliError::usage(format!("--debugger is for a state machine, not for a {}", kind.noun))
            .with_help(
                "without it, `replay` saves the folder that the crash left; open that in your debugger",
            ));
    }
    let current_dir = std::env::current_dir().unwrap_or_default();
    let calls_dir =
        debugger.map(|_| create_work_dir(&current_dir).map(|dir| dir.join("saved-calls"))).transpose()?;
    let file = &request.selector.file;
    refuse_to_overwrite_input(request.output, slice::from_ref(file))?;
    let capsule = read_if_capsule(file).map(|text| ComponentCapsule::parse(&text)).transpose();
    let capsule = capsule.map_err(|reason| CliError::usage(format!("{}: {reason}", file.display())))?;
    let is_capsule = capsule.is_some();
    let input = match (capsule, scenario_named(file)) {
        (Some(_), _) if request.selector.seed.is_some() => {
            return Err(CliError::usage(format!(
                "a {}'s capsule has its own steps; remove --seed",
                kind.noun
            )));
        }
        (Some(capsule), _) => RunInput::Capsule(capsule),
        (None, Some(scenario)) => RunInput::Seed(scenario, request.selector.seed.unwrap_or(1)),
        (None, None) => return Err(CliError::usage(format!("{} changed while it was read", file.display()))),
    };
    let target = start_components(&[kind], false, global_args, stop_flag)?.pop();
    let target = target.ok_or_else(|| missing_component_error(file, kind))?;
    let options = ReplayOptions {
        is_traced: request.is_traced,
        shrinks: request.shrink_to.is_some(),
        calls_dir: calls_dir.as_deref(),
        stop_flag,
    };
    let Replay { failure, is_warning, attempts, trace, saved_calls } = target.replay(&input, options)?;
    let with_files = |(failure, capsule): (ComponentFailure, ComponentCapsule)| {
        let path = match options.shrinks && !is_warning {
            true => Some(request.save_shrunk(&capsule, is_capsule, global_args)?),
            false => is_capsule.then(|| file.display().to_string()),
        };
        let crashed_folder = unpack_or_warn(&*target, &capsule, &RunRequest::default_report_dir(global_args));
        Ok::<_, CliError>(ComponentFailure { crashed_folder, ..failure.with_capsule(path) })
    };
    let failure = failure.map(with_files).transpose()?;
    let exit = request.exit(failure.is_some() && !is_warning, is_capsule);
    // Without a separate trace, the failure lists every step instead.
    let is_complete = global_args.verbose || (request.is_traced && trace.is_empty());
    let name = target.details().name().to_owned();
    let report = ComponentRunReport { kind, name, failure, is_warning, attempts, trace, exit: exit.code() };
    let mut output = Output::open(request.output, global_args.color)?;
    match request.format {
        OutputFormat::Human => output.write_styled(&report.render(program, is_complete)),
        OutputFormat::Json => output.write_text(&report.document()),
        OutputFormat::Ndjson => output.write_text(&report.line()),
    }
    let exit = output.finish_with_exit(exit)?;
    debugger.zip(saved_calls).map(|(debugger, calls)| debugger::run_debugger(debugger, calls)).transpose()?;
    Ok(exit)
}
