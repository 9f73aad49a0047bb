//! `fuzz`: runs many seeds, and writes a capsule for each group of failures.

use crate::args::{Common, Fuzz};
use crate::campaign::engine::Campaign;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::{Row, SEEDS, prepare, rows, seeds_of, with_unique_names};
use crate::output::say;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use whitewater_campaign::fuzz::How;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_report::subject::announcement;
use whitewater_systems::Listed;

/// Runs the command `fuzz`.
pub(crate) fn fuzz(
    fuzz: &Fuzz,
    common: &Common,
    program: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let asked = fuzz.runs.asked(program);
    let loaded = with_unique_names(prepare(&fuzz.runs, common, program, systems)?)?;
    let rows = rows(&loaded, Some(seeds(fuzz)), &asked, systems)?;
    let mut before = |how: How| announce(&rows, how.shard, fuzz.limit, common);
    Campaign { args: fuzz, rows: &rows, suite: None, common, program, systems, stop }.run(&mut before)
}

/// The seeds for each scenario without a fixed seed.
fn seeds(fuzz: &Fuzz) -> SeedRange {
    let count = fuzz.limit.is_none().then_some(SEEDS);
    let default = || SeedRange::new(1, count.unwrap_or(u64::MAX)).expect("there is a seed");
    fuzz.seed.map(SeedRange::one).or_else(|| seeds_of(fuzz.seeds, count)).unwrap_or_else(default)
}

/// Prints what will run.
fn announce(rows: &[Row<'_>], shard: Shard, limit: Option<Duration>, common: &Common) {
    if common.quiet {
        return;
    }
    let subjects: Vec<_> = rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.subject).collect();
    let Some(most) = subjects.iter().map(|one| one.seeds).max_by_key(|seeds| seeds.count()) else { return };
    let shard = if shard == Shard::WHOLE { String::new() } else { format!(", shard {shard}") };
    let seeds = match limit {
        None => most.to_string(),
        Some(limit) if most.last() == u64::MAX => {
            format!("from seed {} for {}", most.first(), duration(limit))
        }
        Some(limit) => format!("{most} for up to {}", duration(limit)),
    };
    say(format_args!("{}, {seeds}{shard}", announcement(&subjects)));
}

/// A duration in the form that `--for` accepts.
fn duration(time: Duration) -> String {
    let minutes = time.as_secs() / 60;
    match (minutes / 60, minutes % 60) {
        _ if time != Duration::from_secs(minutes * 60) => format!("{}s", time.as_secs_f64()),
        (0, minutes) => format!("{minutes}m"),
        (hours, 0) => format!("{hours}h"),
        (hours, minutes) => format!("{hours}h{minutes}m"),
    }
}
