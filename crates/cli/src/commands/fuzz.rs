//! `fuzz`: runs many seeds, and writes a capsule for each group of failures.

use crate::args::{Fuzz, GlobalArgs};
use crate::campaign::engine::Campaign;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::{
    DEFAULT_SEED_COUNT, ScenarioRow, build_rows, load_scenarios, requested_seeds, require_unique_names,
};
use crate::output::eprint;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use whitewater_campaign::fuzz::FuzzOptions;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_report::subject::announcement;
use whitewater_systems::SystemEntry;

/// Runs the command `fuzz`.
pub(crate) fn fuzz(
    fuzz: &Fuzz,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let command_options = fuzz.runs.command_options(program);
    let loaded = require_unique_names(load_scenarios(&fuzz.runs, common, program, systems)?)?;
    let rows = build_rows(&loaded, Some(seed_range(fuzz)), &command_options, systems)?;
    let mut before = |options: FuzzOptions| print_plan(&rows, options.shard, fuzz.limit, common);
    Campaign { args: fuzz, rows: &rows, suite: None, common, program, systems, stop }.run(&mut before)
}

/// The seeds for each scenario without a fixed seed.
fn seed_range(fuzz: &Fuzz) -> SeedRange {
    let count = fuzz.limit.is_none().then_some(DEFAULT_SEED_COUNT);
    let default = || SeedRange::new(1, count.unwrap_or(u64::MAX)).expect("there is a seed");
    fuzz.seed.map(SeedRange::single).or_else(|| requested_seeds(fuzz.seeds, count)).unwrap_or_else(default)
}

/// Prints what will run.
fn print_plan(rows: &[ScenarioRow<'_>], shard: Shard, limit: Option<Duration>, common: &GlobalArgs) {
    if common.quiet {
        return;
    }
    let subjects: Vec<_> = rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.subject).collect();
    let Some(longest) = subjects.iter().map(|subject| subject.seeds).max_by_key(|seeds| seeds.count()) else {
        return;
    };
    let shard = if shard == Shard::WHOLE { String::new() } else { format!(", shard {shard}") };
    let seeds = match limit {
        None => longest.to_string(),
        Some(limit) if longest.last() == u64::MAX => {
            format!("from seed {} for {}", longest.first(), format_duration(limit))
        }
        Some(limit) => format!("{longest} for up to {}", format_duration(limit)),
    };
    eprint(format_args!("{}, {seeds}{shard}", announcement(&subjects)));
}

/// A duration in the form that `--for` accepts.
fn format_duration(time: Duration) -> String {
    let minutes = time.as_secs() / 60;
    match (minutes / 60, minutes % 60) {
        _ if time != Duration::from_secs(minutes * 60) => format!("{}s", time.as_secs_f64()),
        (0, minutes) => format!("{minutes}m"),
        (hours, 0) => format!("{hours}h"),
        (hours, minutes) => format!("{hours}h{minutes}m"),
    }
}
