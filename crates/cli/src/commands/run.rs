//! `run`: runs scenarios and prints the result of each.

use crate::args::{GlobalArgs, RunCommandArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::{DEFAULT_SEED_COUNT, load_scenarios, print_warnings, requested_seeds};
use crate::output::print_and_silence;
use crate::run::run_loaded;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::seeds::SeedRange;
use whitewater_systems::SystemEntry;

/// Runs the `whitewater run` subcommand.
pub(crate) fn run_scenarios(
    args: &RunCommandArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    // Print a load error now but return it later, so that a randomly chosen first seed is still
    // printed.
    let scenarios = load_scenarios(&args.runs, global_args, program, systems).map_err(print_and_silence);
    print_warnings(scenarios.as_deref().unwrap_or_default(), global_args);
    let seeds =
        args.seed.map(SeedRange::single).or_else(|| requested_seeds(args.seeds, Some(DEFAULT_SEED_COUNT)));
    run_loaded(&scenarios?, seeds, args, global_args, program, systems, stop_flag)
}
