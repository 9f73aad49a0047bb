//! `check --program`: whether a program keeps to the protocol, whatever its Raft does.

use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::load_file;
use crate::input::overrides::Values;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::Overrides;
use whitewater_check::internal::exercised::Exercised;
use whitewater_check::property::Property;
use whitewater_report::internal::basic_gaps;
use whitewater_report::words::grouped;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::Listed;

/// What the program is tried with: crashes, disk errors, and messages that are late, lost or doubled.
const SCENARIO: &str = "campaign/small";

/// How many seeds of it. Each runs twice.
const SEEDS: u64 = 5;

/// Runs the program without judging what its nodes do. Returns the line that reports success, and one for each
/// check that the program gives no input.
pub(crate) fn conform(values: &Values, program: &Listed, stop: &AtomicBool) -> Result<String, Error> {
    let scenario = load_file(Path::new(SCENARIO), Some(values))?.scenario;
    let overrides = Overrides { system: Some(program.name.to_owned()), bug: None };
    let mut runner = (program.runner)();
    let (mut events, mut commits, mut exercised) = (0, 0, Exercised::default());
    for seed in 1..=SEEDS {
        if stop.load(Ordering::Relaxed) {
            return Err(Error::silent(Exit::Interrupted));
        }
        let mut plan = scenario.plan(seed);
        overrides.apply(&mut plan);
        let (first, second) = match (run(runner.as_mut(), &plan), run(runner.as_mut(), &plan)) {
            (Ok(first), Ok(second)) => (first, second),
            (first, second) => {
                let refusals = first.err().into_iter().chain(second.err());
                return Err(Error::diagnostics(refusals.map(|why| format!("error: {why}"))));
            }
        };
        if let Some(panicked) = [&first, &second].iter().find_map(|run| run.found_of(Property::Panicked)) {
            return Err(Error::diagnostics(
                panicked.facts.iter().map(|fact| format!("error: {}", fact.text)),
            ));
        }
        if first.digest != second.digest {
            return Err(Error::new(
                Exit::Nondeterministic,
                format!(
                    "the program is nondeterministic; see `run {SCENARIO} --seed {seed} --twice`\n\
                     Common causes: hash map iteration order, the system clock, and random numbers that \
                     are not seeded from the `luck` field."
                ),
            ));
        }
        exercised.merge(runner.exercised().unwrap_or_default());
        events += first.events;
        commits += first.commits;
    }
    let works = match commits {
        0 => "nothing was committed".to_owned(),
        commits => format!("{} entries were committed", grouped(commits)),
    };
    let gaps: String = basic_gaps(exercised).iter().map(|gap| format!("  not tested: {gap}\n")).collect();
    Ok(format!(
        "  ok   {} follows the protocol ({SEEDS} seeds, each run twice, {} events); {works}\n{gaps}",
        program.version,
        grouped(events)
    ))
}

fn run(runner: &mut dyn Runner, plan: &Plan) -> Result<Verdict, Unsupported> {
    // The checks run only to show which of them get their input.
    let settings = Settings { goes_on: true, ..Settings::default() };
    runner.run(plan.clone(), &settings)
}
