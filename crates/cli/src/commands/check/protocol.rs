//! `check --program`: checks that a program follows the line protocol, whether or not its Raft is correct.

use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::{LoadedScenario, load_file};
use crate::input::overrides::ScenarioOverrides;
use crate::project::Project;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::Overrides;
use whitewater_check::exercised::ExercisedChecks;
use whitewater_check::property::Property;
use whitewater_report::format::{format_number, pluralize};
use whitewater_report::unexercised_core_check_messages;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// The scenario that the protocol check runs. It has crashes, disk errors, and delayed, lost and
/// duplicated messages.
const PROTOCOL_CHECK_SCENARIO: &str = "campaign/small";

/// The number of seeds in the protocol check. Each seed runs twice, to detect nondeterminism.
const SEED_COUNT: u64 = 5;

/// Several times as many as a run needs with a library that ticks every millisecond.
pub(super) const MAX_EVENTS: u64 = 100_000;

/// The external program under `check`, and how the user has configured it.
pub(super) struct ProgramCheck<'a> {
    pub(super) system: &'a SystemEntry,
    pub(super) overrides: &'a ScenarioOverrides,
    pub(super) project: Option<&'a Project>,
    /// How a suggested command begins.
    pub(super) command: &'a str,
    pub(super) stop_flag: &'a AtomicBool,
}

impl ProgramCheck<'_> {
    pub(super) fn load(&self, name: &str) -> Result<LoadedScenario, CliError> {
        load_file(Path::new(name), Some(self.overrides))
    }

    /// The plan for the program. Returns an error if the user has interrupted the command.
    pub(super) fn plan(&self, scenario: &Scenario, seed: u64) -> Result<Plan, CliError> {
        if self.stop_flag.load(Ordering::Relaxed) {
            return Err(CliError::silent(Exit::Interrupted));
        }
        let mut plan = scenario.plan(seed);
        Overrides { system: Some(self.system.name.to_owned()), bug: None }.apply(&mut plan);
        Ok(plan)
    }

    /// Returns true if the project's default profile leaves out the suite's scenario `name`.
    pub(super) fn skips(&self, name: &str) -> bool {
        let profile = self.project.and_then(|project| project.profiles.get("default"));
        let mut skipped_names = profile.into_iter().flat_map(|profile| &profile.skipped_scenarios);
        skipped_names.any(|skipped| skipped.strip_prefix("suite/").unwrap_or(skipped) == name)
    }

    /// Checks that the program follows the line protocol, ignoring Raft violations. Returns a success message, followed
    /// by one line for each property check that the program never exercised. Also returns the runs.
    pub(super) fn check_protocol(&self) -> Result<(String, Vec<(Plan, Verdict)>), CliError> {
        let scenario = self.load(PROTOCOL_CHECK_SCENARIO)?.scenario;
        let (mut runner, mut runs) = ((self.system.runner)(), Vec::new());
        let (mut event_count, mut commit_count, mut exercised_checks) = (0, 0, ExercisedChecks::default());
        for seed in 1..=SEED_COUNT {
            let plan = self.plan(&scenario, seed)?;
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
                let details = panic_failure.facts.iter().map(|detail| format!("error: {}", detail.text));
                let command = format!("       {} run {PROTOCOL_CHECK_SCENARIO} --seed {seed}", self.command);
                return Err(CliError::diagnostics(details.chain([command])));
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
            exercised_checks.merge(first_run.details.exercised_checks.unwrap_or_default());
            event_count += first_run.events;
            commit_count += first_run.commits;
            let is_cut_short = first_run.events >= MAX_EVENTS;
            runs.push((plan, first_run));
            // The other seeds would be as slow. The check of the features names the cause.
            if is_cut_short {
                break;
            }
        }
        let commit_summary = match commit_count {
            0 => "nothing was committed".to_owned(),
            commit_count => format!("{} entries were committed", format_number(commit_count)),
        };
        let untested_lines: String = unexercised_core_check_messages(exercised_checks)
            .iter()
            .map(|untested_check| format!("  not tested: {untested_check}\n"))
            .collect();
        let report = format!(
            "  ok   {} follows the protocol ({}, each run twice, {} events); {commit_summary}\n{untested_lines}",
            self.system.version,
            pluralize(runs.len() as u64, "seed"),
            format_number(event_count)
        );
        Ok((report, runs))
    }
}

/// Keeps running after a violation. The property checkers run only to show which properties the program reports
/// enough events for.
pub(super) fn protocol_settings() -> Settings {
    Settings { goes_on: true, max_events: MAX_EVENTS, ..Settings::default() }
}

#[expect(clippy::disallowed_methods, reason = "`check` tests an adapter with plans of its own")]
fn run_plan(runner: &mut dyn Runner, plan: &Plan) -> Result<Verdict, Unsupported> {
    runner.run(plan.clone(), &protocol_settings())
}
