//! `why`, `replay` and `shrink` for one run of a state machine or a log store: a capsule, or a seed of a scenario
//! such as `machine/replicas`.

mod machine;
mod request;
mod store;

use crate::args::choices::OutputFormat;
use crate::args::{CliCommand, GlobalArgs};
use crate::commands::component_run::request::RunRequest;
use crate::component::read_if_capsule;
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::{Output, refuse_to_overwrite_input};
use std::path::Path;
use std::slice;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::internal::{ComponentCapsule, ComponentKind, ComponentScenario, capsule_kind};

/// Returns the component if the command's input is its capsule or scenario.
pub(crate) fn component_of_input(command: &CliCommand) -> Option<ComponentKind> {
    let kind_of = |path: &Path| {
        scenario_named(path).map(ComponentScenario::kind).or_else(|| capsule_kind(&read_if_capsule(path)?))
    };
    command.input_paths().iter().find_map(|path| kind_of(path))
}

fn scenario_named(path: &Path) -> Option<ComponentScenario> {
    ComponentScenario::all().find(|scenario| path == Path::new(scenario.name()) && !path.exists())
}

/// Runs a command whose input belongs to the component `kind`.
pub(crate) fn component_run(
    (command, kind): (&CliCommand, ComponentKind),
    global_args: &GlobalArgs,
    program: &str,
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let request = RunRequest::new(command, kind, program)?;
    let file = &request.selector.file;
    refuse_to_overwrite_input(request.output, slice::from_ref(file))?;
    let capsule = read_if_capsule(file).map(|text| ComponentCapsule::parse(&text)).transpose();
    let capsule = capsule.map_err(|reason| CliError::usage(format!("{}: {reason}", file.display())))?;
    let report = match (&capsule, scenario_named(file)) {
        (Some(_), _) if request.selector.seed.is_some() => {
            return Err(CliError::usage(format!(
                "a {}'s capsule has its own steps; remove --seed",
                kind.noun()
            )));
        }
        (Some(ComponentCapsule::Machine(capsule)), _) => {
            machine::run(&request, (Some(capsule), capsule.found.scenario), global_args, stop_flag)?
        }
        (Some(ComponentCapsule::Store(capsule)), _) => {
            store::run(&request, (Some(capsule), capsule.found.scenario), global_args, stop_flag)?
        }
        (None, Some(ComponentScenario::Machine(scenario))) => {
            machine::run(&request, (None, scenario), global_args, stop_flag)?
        }
        (None, Some(ComponentScenario::Store(scenario))) => {
            store::run(&request, (None, scenario), global_args, stop_flag)?
        }
        (None, None) => return Err(CliError::usage(format!("{} changed while it was read", file.display()))),
    };
    // A store has no separate trace: its failure lists every file operation instead.
    let is_complete = global_args.verbose || (request.is_traced && kind == ComponentKind::Store);
    let mut output = Output::open(request.output, global_args.color)?;
    match request.format {
        OutputFormat::Human => output.write_styled(&report.render(program, is_complete)),
        OutputFormat::Json => output.write_text(&report.document()),
        OutputFormat::Ndjson => output.write_text(&report.line()),
    }
    output.finish_with_exit(request.exit(report.failure.is_some() && !report.is_warning, capsule.is_some()))
}
