//! `check --program`: checks that a program follows the line protocol, whether or not its Raft is correct.

use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::load_file;
use crate::input::overrides::ScenarioOverrides;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::Overrides;
use whitewater_check::internal::exercised::Exercised;
use whitewater_check::property::Property;
use whitewater_report::format::format_number;
use whitewater_report::internal::unexercised_basic_checks;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// The scenario for the check. It has crashes, disk errors, and delayed, lost and duplicated messages.
const SCENARIO: &str = "campaign/small";

/// The number of seeds. Each runs twice.
const SEED_COUNT: u64 = 5;

/// Runs the program, ignoring Raft violations. Returns the success line, followed by one line for
/// each checker that gets no input from the program.
pub(crate) fn check_protocol(
    scenario_overrides: &ScenarioOverrides,
    program: &SystemEntry,
    stop: &AtomicBool,
) -> Result<String, Error> {
    let scenario = load_file(Path::new(SCENARIO), Some(scenario_overrides))?.scenario;
    let overrides = Overrides { system: Some(program.name.to_owned()), bug: None };
    let mut runner = (program.runner)();
    let (mut events, mut commits, mut exercised) = (0, 0, Exercised::default());
    for seed in 1..=SEED_COUNT {
        if stop.load(Ordering::Relaxed) {
            return Err(Error::silent(Exit::Interrupted));
        }
        let mut plan = scenario.plan(seed);
        overrides.apply(&mut plan);
        let (first, second) = match (run(runner.as_mut(), &plan), run(runner.as_mut(), &plan)) {
            (Ok(first), Ok(second)) => (first, second),
            (first, second) => {
                let refusals = first.err().into_iter().chain(second.err());
                return Err(Error::diagnostics(refusals.map(|error| format!("error: {error}"))));
            }
        };
        if let Some(panicked) = [&first, &second].iter().find_map(|run| run.failure_of(Property::Panicked)) {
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
    let commit_summary = match commits {
        0 => "nothing was committed".to_owned(),
        commits => format!("{} entries were committed", format_number(commits)),
    };
    let gaps: String =
        unexercised_basic_checks(exercised).iter().map(|gap| format!("  not tested: {gap}\n")).collect();
    Ok(format!(
        "  ok   {} follows the protocol ({SEED_COUNT} seeds, each run twice, {} events); {commit_summary}\n{gaps}",
        program.version,
        format_number(events)
    ))
}

fn run(runner: &mut dyn Runner, plan: &Plan) -> Result<Verdict, Unsupported> {
    // The checkers run only to find out which of them receive input.
    let settings = Settings { goes_on: true, ..Settings::default() };
    runner.run(plan.clone(), &settings)
}
