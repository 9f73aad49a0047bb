//! `check --program`: checks that a program follows the line protocol, whether or not its Raft is correct.

use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::load_file;
use crate::input::overrides::ScenarioOverrides;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::Overrides;
use whitewater_check::internal::exercised::ExercisedChecks;
use whitewater_check::property::Property;
use whitewater_report::format::format_number;
use whitewater_report::internal::unexercised_core_check_messages;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// The scenario that the protocol check runs. It has crashes, disk errors, and delayed, lost and
/// duplicated messages.
const PROTOCOL_CHECK_SCENARIO: &str = "campaign/small";

/// The number of seeds in the protocol check. Each seed runs twice, to detect nondeterminism.
const SEED_COUNT: u64 = 5;

/// Checks that the external program follows the line protocol, ignoring Raft violations. Returns a
/// success message, followed by one line for each property check that the program never exercised.
pub(crate) fn check_protocol(
    scenario_overrides: &ScenarioOverrides,
    external_system: &SystemEntry,
    stop_flag: &AtomicBool,
) -> Result<String, CliError> {
    let scenario = load_file(Path::new(PROTOCOL_CHECK_SCENARIO), Some(scenario_overrides))?.scenario;
    let overrides = Overrides { system: Some(external_system.name.to_owned()), bug: None };
    let mut runner = (external_system.runner)();
    let (mut event_count, mut commit_count, mut exercised_checks) = (0, 0, ExercisedChecks::default());
    for seed in 1..=SEED_COUNT {
        if stop_flag.load(Ordering::Relaxed) {
            return Err(CliError::silent(Exit::Interrupted));
        }
        let mut plan = scenario.plan(seed);
        overrides.apply(&mut plan);
        let (first_run, second_run) =
            match (run_plan(runner.as_mut(), &plan), run_plan(runner.as_mut(), &plan)) {
                (Ok(first_run), Ok(second_run)) => (first_run, second_run),
                (first_run, second_run) => {
                    let unsupported_errors = first_run.err().into_iter().chain(second_run.err());
                    return Err(CliError::diagnostics(
                        unsupported_errors.map(|error| format!("error: {error}")),
                    ));
                }
            };
        if let Some(panic_failure) =
            [&first_run, &second_run].iter().find_map(|run| run.failure_of(Property::Panicked))
        {
            return Err(CliError::diagnostics(
                panic_failure.facts.iter().map(|detail| format!("error: {}", detail.text)),
            ));
        }
        if first_run.digest != second_run.digest {
            return Err(CliError::new(
                Exit::Nondeterministic,
                format!(
                    "the program is nondeterministic; see `run {PROTOCOL_CHECK_SCENARIO} --seed {seed} --twice`\n\
                     Common causes: hash map iteration order, the system clock, and random numbers that \
                     are not seeded from the `luck` field."
                ),
            ));
        }
        exercised_checks.merge(runner.exercised().unwrap_or_default());
        event_count += first_run.events;
        commit_count += first_run.commits;
    }
    let commit_summary = match commit_count {
        0 => "nothing was committed".to_owned(),
        commit_count => format!("{} entries were committed", format_number(commit_count)),
    };
    let untested_lines: String = unexercised_core_check_messages(exercised_checks)
        .iter()
        .map(|untested_check| format!("  not tested: {untested_check}\n"))
        .collect();
    Ok(format!(
        "  ok   {} follows the protocol ({SEED_COUNT} seeds, each run twice, {} events); {commit_summary}\n{untested_lines}",
        external_system.version,
        format_number(event_count)
    ))
}

fn run_plan(runner: &mut dyn Runner, plan: &Plan) -> Result<Verdict, Unsupported> {
    // Keep running after a violation. Violations are ignored here: the property checkers run only to
    // show which properties the program reports enough events for.
    let settings = Settings { goes_on: true, ..Settings::default() };
    runner.run(plan.clone(), &settings)
}
