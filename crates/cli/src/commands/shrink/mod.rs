//! `shrink`: reduces a failing run to a smaller one. A capsule (saved failing run) is replaced in
//! place; for a scenario and seed, a new capsule is written.

mod input;

use crate::args::choices::ShrinkFormat;
use crate::args::{GlobalArgs, ShrinkArgs};
use crate::campaign::retry::regressions::shrinking::prepare_output;
use crate::campaign::shrink::ShrinkableCapsule;
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::{Output, eprint};
use crate::program::SHRINK_COMMAND_TIME_LIMIT;
use crate::replay::selection::{SelectedRun, exemption_notes};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::shrink::ShrinkOptions;
use whitewater_report::format::pluralize;
use whitewater_report::shrunk::{summarize, summary_with_replay, to_json};
use whitewater_sim::run::Settings;
use whitewater_systems::SystemEntry;

/// Runs the `whitewater shrink` subcommand.
pub(crate) fn shrink(
    args: &ShrinkArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let selection = SelectedRun::load(&args.which, Settings::default(), true, program, systems)?;
    let exemption_text = exemption_notes(&selection.prepare_run(program, systems)?);
    let (input_file, output_path) =
        (selection.loaded_scenario.file.clone(), input::output_path(args, &selection, global_args)?);
    let capsule = ShrinkableCapsule::new(
        input::record_failure(selection, program, systems)?,
        &output_path,
        program,
        systems,
    )?;
    if capsule.is_unmet_expectation {
        return Err(input::unmet_expectation_error(&input_file));
    }
    if !capsule.reproduces {
        return Err(CliError::new(
            Exit::NotReproduced,
            format!(
                "{input_file}: the failure does not reproduce; `{program} replay` shows where the run diverges"
            ),
        ));
    }
    prepare_output(Path::new(&input_file), &output_path, capsule.shrunk_from.is_none(), global_args)?;
    if output_path != Path::new(&input_file) {
        input::save_unshrunk_capsule(&output_path, &capsule.text)?;
    }
    let mut output = Output::open(None, global_args.color)?;
    let options = ShrinkOptions { budget: args.budget, threads: args.threads.count() };
    let shrink_result = capsule
        .shrink(&options, false, SHRINK_COMMAND_TIME_LIMIT, stop_flag)
        .map_err(|error| CliError::new(Exit::Output, format!("{}: {error}", capsule.file())))?;
    let Some(shrink_result) = shrink_result else {
        return Err(CliError::new(
            Exit::NotReproduced,
            format!("{}: the run does not violate {}", capsule.file(), capsule.property.name()),
        ));
    };
    if options.is_exhausted_by(shrink_result.spent) && !global_args.quiet {
        let steps = pluralize(options.budget, "step");
        eprint(format_args!("note: stopped after {steps}; a larger --budget may shrink it further"));
    }
    let exit = if stop_flag.load(Ordering::Relaxed) { Exit::Interrupted } else { Exit::Held };
    match args.format {
        ShrinkFormat::Human => {
            output.write_styled(&exemption_text);
            output.write_styled(&summary_with_replay(
                &summarize(&shrink_result),
                capsule.property,
                program,
                &capsule.file(),
            ));
        }
        ShrinkFormat::Json => {
            output.write_text(&to_json(&summarize(&shrink_result), &capsule.file(), exit.code()))
        }
    }
    output.finish()?;
    Ok(exit)
}
