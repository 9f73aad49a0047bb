//! `fuzz`: runs many seeds, and writes one capsule (replayable failing run) for each kind of
//! failure.

mod selection;

use crate::args::{FuzzArgs, GlobalArgs, SeedSelection, SharedRunArgs};
use crate::campaign::component::ComponentPart;
use crate::campaign::engine::Campaign;
use crate::campaign::part::Part;
use crate::campaign::scope::{Scope, names_raft, reject_cluster_options};
use crate::commands::fuzz::selection::Selection;
use crate::component::start_components;
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::{
    DEFAULT_SEED_COUNT, PreparedScenario, load_scenarios, prepare_scenarios, print_warnings, requested_seeds,
    require_unique_names,
};
use crate::input::variants::with_variants;
use crate::output::eprint;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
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
    let names_raft = names_raft(&fuzz_args.runs.changes, global_args, systems);
    let selection = Selection::new(fuzz_args, global_args, names_raft)?;
    let tests_cluster = !selection.cluster_paths.is_empty();
    let scenarios = if tests_cluster {
        let run_args = SharedRunArgs { scenarios: selection.cluster_paths.clone(), ..fuzz_args.runs.clone() };
        let scenarios = load_scenarios(&run_args, global_args, program, systems)?;
        print_warnings(&scenarios, global_args);
        require_unique_names(with_variants(scenarios, &run_args.changes, program, systems)?)?
    } else {
        reject_cluster_options(&fuzz_args.runs.changes, names_raft)?;
        Vec::new()
    };
    let seeds = seed_range(fuzz_args);
    let is_sharded = fuzz_args.shard.is_some_and(|shard| shard != Shard::WHOLE);
    if is_sharded && matches!(fuzz_args.seeds, Some(SeedSelection::StartingAt(_))) {
        eprint(
            "warning: with `--seeds new`, each shard draws its own seeds, so `merge` will refuse the shards",
        );
        eprint("help: draw the first seed once, and give every shard the same range, such as the one above");
    }
    let rows = prepare_scenarios(&scenarios, Some(seeds), &command_options, systems)?;
    let components =
        start_components(&selection.kinds(), tests_cluster && names_raft, global_args, stop_flag)?;
    let parts = components.iter().map(|target| selection.part(&**target, seeds, fuzz_args));
    let mut parts = parts.collect::<Result<Vec<_>, _>>()?;
    parts.retain(Part::has_seeds);
    if rows.is_empty() && parts.is_empty() {
        return Err(CliError::unprefixed(
            Exit::NothingRan,
            ["nothing ran: --only keeps no scenario that applies; see `list scenarios`"],
        ));
    }
    let scope = Scope {
        names_raft,
        tests_cluster,
        tested_components: &Vec::from_iter(parts.iter().map(ComponentPart::kind)),
    };
    // The report says so too, but only after a campaign that can take hours.
    for kind in global_args.named_components().into_iter().filter(|_| !names_raft && parts.is_empty()) {
        eprint(format_args!(
            "warning: this command does not test your {}; `fuzz suite` and `test` do",
            kind.noun
        ));
    }
    let untested_parts = scope.untested_parts(global_args, "`test` and `fuzz suite` cover everything");
    let cluster_plan = cluster_plan(&rows, fuzz_args, !parts.is_empty());
    Campaign {
        can_resume: true,
        args: fuzz_args,
        scenario_rows: &rows,
        estimate_steps: &|_| None,
        suite: None,
        untested_parts,
        cluster_plan,
        global_args,
        program,
        systems,
        stop_flag,
    }
    .run(parts.iter_mut().map(|part| part as _).collect(), |_| Ok(()))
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

/// Describes the scenarios, seeds and shard that the cluster is about to run.
fn cluster_plan(rows: &[PreparedScenario<'_>], fuzz_args: &FuzzArgs, shares_time: bool) -> Option<String> {
    let shard = fuzz_args.shard.unwrap_or(Shard::WHOLE);
    let runnable_scenarios: Vec<_> =
        rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.scenario_info).collect();
    let longest_range =
        runnable_scenarios.iter().map(|scenario| scenario.seeds).max_by_key(|seeds| seeds.count())?;
    let shard = if shard == Shard::WHOLE { String::new() } else { format!(", shard {shard}") };
    let seeds = match fuzz_args.limit {
        None => longest_range.to_string(),
        Some(time_limit) if shares_time => {
            format!("from seed {} for the rest of {}", longest_range.first(), format_duration(time_limit))
        }
        Some(time_limit) if longest_range.last() == u64::MAX => {
            format!("from seed {} for {}", longest_range.first(), format_duration(time_limit))
        }
        Some(time_limit) => format!("{longest_range} for up to {}", format_duration(time_limit)),
    };
    Some(format!("{}, {seeds}{shard}", start_message(&runnable_scenarios)))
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
