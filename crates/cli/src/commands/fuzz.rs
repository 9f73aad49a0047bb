//! `fuzz`: runs many seeds, and writes one capsule (replayable failing run) for each kind of
//! failure.

use crate::args::{FuzzArgs, GlobalArgs};
use crate::campaign::engine::Campaign;
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::{
    DEFAULT_SEED_COUNT, PreparedScenario, load_scenarios, prepare_scenarios, requested_seeds,
    require_unique_names,
};
use crate::output::eprint;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use whitewater_campaign::fuzz::FuzzOptions;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_report::subject::start_message;
use whitewater_systems::SystemEntry;

/// Runs the `whitewater fuzz` subcommand.
pub(crate) fn fuzz(
    fuzz_args: &FuzzArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let command_options = fuzz_args.runs.command_options(program);
    let scenarios = require_unique_names(load_scenarios(&fuzz_args.runs, global_args, program, systems)?)?;
    let rows = prepare_scenarios(&scenarios, Some(seed_range(fuzz_args)), &command_options, systems)?;
    let mut before_campaign_hook =
        |options: FuzzOptions| print_campaign_plan(&rows, options.shard, fuzz_args.limit, global_args);
    Campaign { args: fuzz_args, scenario_rows: &rows, suite: None, global_args, program, systems, stop_flag }
        .run(&mut before_campaign_hook)
}

/// The seeds for each scenario without a fixed seed.
fn seed_range(fuzz_args: &FuzzArgs) -> SeedRange {
    let seed_count = fuzz_args.limit.is_none().then_some(DEFAULT_SEED_COUNT);
    let default_range = || SeedRange::new(1, seed_count.unwrap_or(u64::MAX)).expect("there is a seed");
    fuzz_args
        .seed
        .map(SeedRange::single)
        .or_else(|| requested_seeds(fuzz_args.seeds, seed_count))
        .unwrap_or_else(default_range)
}

/// Prints the scenarios, seeds and shard that the campaign is about to run.
fn print_campaign_plan(
    rows: &[PreparedScenario<'_>],
    shard: Shard,
    time_limit: Option<Duration>,
    global_args: &GlobalArgs,
) {
    if global_args.quiet {
        return;
    }
    let runnable_scenarios: Vec<_> =
        rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.scenario_info).collect();
    let Some(longest_range) =
        runnable_scenarios.iter().map(|scenario| scenario.seeds).max_by_key(|seeds| seeds.count())
    else {
        return;
    };
    let shard = if shard == Shard::WHOLE { String::new() } else { format!(", shard {shard}") };
    let seeds = match time_limit {
        None => longest_range.to_string(),
        Some(time_limit) if longest_range.last() == u64::MAX => {
            format!("from seed {} for {}", longest_range.first(), format_duration(time_limit))
        }
        Some(time_limit) => format!("{longest_range} for up to {}", format_duration(time_limit)),
    };
    eprint(format_args!("{}, {seeds}{shard}", start_message(&runnable_scenarios)));
}

/// Formats a duration in the syntax of `--for`, such as `1h30m`.
fn format_duration(duration: Duration) -> String {
    let minutes = duration.as_secs() / 60;
    match (minutes / 60, minutes % 60) {
        _ if duration != Duration::from_secs(minutes * 60) => format!("{}s", duration.as_secs_f64()),
        (0, minutes) => format!("{minutes}m"),
        (hours, 0) => format!("{hours}h"),
        (hours, minutes) => format!("{hours}h{minutes}m"),
    }
}
