//! Runs a campaign with one call from a plain `#[test]`. [`Trial::assert_holds`] returns if every run
//! passed. Otherwise it panics with a message that says what failed and how to reproduce the failure.
//!
//! The call prints nothing while it runs. After a violation, it writes a capsule (saved failing run)
//! to the folder that the test specifies.
//!
//! The environment variable [`SEEDS_ENV_VAR`] raises the number of seeds in every such test, which
//! gives a longer search without changing the code.

use crate::atomic_file;
use crate::failures::capsule::capsule;
use crate::failures::finding::failure_to_report;
use crate::failures::group::FailureGroup;
use crate::jobs::batch::{Batch, Overrides, RunnerFactory};
use crate::jobs::seeds::SeedRange;
use crate::recording::window::failure_step;
use crate::runner::run::{RunOptions, run};
use crate::seed::{Keep, SeedRequest, run_seed};
use crate::summary::{ScenarioStatus, Summary};
use std::env;
use std::ffi::OsStr;
use std::fmt::Write;
use std::fs;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::thread::available_parallelism;
use whitewater_built_in::ALL as BUILT_IN;
use whitewater_check::finding::specific_heading;
use whitewater_scenario::VARIANT_PATH;
use whitewater_scenario::scenario::encoding::decode;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::NoEffect;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

/// The environment variable with the minimum number of seeds that a test runs.
pub const SEEDS_ENV_VAR: &str = "WHITEWATER_SEEDS";

/// A test of one system against one scenario. [`Trial::new`] fills in defaults that suit most tests.
#[derive(Clone, Debug)]
pub struct Trial<'a> {
    /// The name of the system, as the CLI lists it.
    pub system: &'a str,
    /// Creates a runner for the system, once per thread.
    pub runner: RunnerFactory,
    /// The path of the scenario file, or the name of a built-in scenario such as `campaign/small`.
    pub scenario: &'a str,
    /// The seeds, inclusive. A scenario with a fixed seed runs with that seed only.
    pub seeds: RangeInclusive<u64>,
    /// The folder to which failing runs are saved as replayable files (capsules). Created on demand.
    pub capsules: &'a str,
    /// The shell command that starts a binary which contains this system. The panic message uses this
    /// command in its instructions for replaying a failure.
    pub command: &'a str,
}

impl<'a> Trial<'a> {
    /// Creates a test of `system` with the scenario file `scenario`. By default, the test runs seeds 1 to
    /// 200, saves failing runs in `target/failures`, and suggests `cargo run --` to replay them.
    #[must_use]
    pub const fn new(system: &'a str, runner: RunnerFactory, scenario: &'a str) -> Self {
        let (failure_folder, replay_command) = ("target/failures", "cargo run --");
        Self { system, runner, scenario, seeds: 1..=200, capsules: failure_folder, command: replay_command }
    }

    /// Sets the seeds to run, inclusive.
    #[must_use]
    pub fn seeds(self, seed_range: RangeInclusive<u64>) -> Self {
        Self { seeds: seed_range, ..self }
    }

    /// Sets the folder to which failing runs are saved as replayable files (capsules).
    #[must_use]
    pub fn capsules(self, failure_folder: &'a str) -> Self {
        Self { capsules: failure_folder, ..self }
    }

    /// Sets the shell command that the panic message suggests for replaying a failure.
    #[must_use]
    pub fn command(self, replay_command: &'a str) -> Self {
        Self { command: replay_command, ..self }
    }

    /// Runs every seed of the scenario and of its variants twice, on all cores, and asserts that all runs pass. The environment variable
    /// [`SEEDS_ENV_VAR`] can extend the range with more seeds.
    ///
    /// # Panics
    ///
    /// Panics if [`SEEDS_ENV_VAR`] is not a number, the scenario cannot be read, the system rejects the
    /// scenario, a run fails, a fault of the file has no effect in any run, or two runs of one seed differ. The last line of the message is a command
    /// that reproduces the failure, from the saved run if one could be written.
    #[track_caller]
    pub fn assert_holds(&self) -> Summary {
        let scenario_text =
            read_scenario(self.scenario).unwrap_or_else(|error| panic!("{}: {error}", self.scenario));
        let parse = |settings: &[Setting]| {
            Scenario::parse_with(self.scenario, &scenario_text, settings)
                .unwrap_or_else(|errors| panic!("{}", errors[0]))
        };
        let scenario = parse(&[]);
        let is_built_in = BUILT_IN.iter().any(|built_in| built_in.text == scenario_text);
        let summary = self.assert_scenario_holds(&scenario, is_built_in);
        for name in scenario.variants() {
            let selection =
                Setting::parse(&format!("{VARIANT_PATH}={}", serde_json::Value::from(name.as_str())));
            self.assert_scenario_holds(&parse(&[selection.expect("the value is JSON")]), is_built_in);
        }
        summary
    }

    #[track_caller]
    fn assert_scenario_holds(&self, scenario: &Scenario, is_built_in: bool) -> Summary {
        let seeds = match scenario.seeds() {
            Seeds::Fixed(seed) => SeedRange::single(seed),
            Seeds::Free(_) => {
                let seeds = SeedRange::new(*self.seeds.start(), *self.seeds.end())
                    .unwrap_or_else(|| panic!("the seed range {:?} is empty", self.seeds));
                extend_seed_range(seeds, env::var_os(SEEDS_ENV_VAR).as_deref())
                    .unwrap_or_else(|error| panic!("{error}"))
            }
        };
        let overrides = Overrides { system: Some(self.system.to_owned()), bug: None };
        let batch = Batch { scenario, seeds, overrides: &overrides, runner: self.runner };
        if let Some(error) = batch.unsupported_reason() {
            panic!("{}: {error}", self.scenario);
        }
        let threads = available_parallelism().map_or(1, usize::from);
        let options = RunOptions { settings: Settings::default(), twice: true, tells_why: false, threads };
        let mut summaries = run(&[batch], &options, &AtomicBool::new(false), &mut |_| ());
        let summary = summaries.swap_remove(0);
        // Fail the test if the system rejected any seed, because a passing test prints nothing and the
        // skipped seeds would go unnoticed.
        let all_passed = summary.evaluate_strictly(batch.scenario).status() == ScenarioStatus::Held
            && summary.refused.is_none();
        assert!(all_passed, "{}", self.failure_message(&batch, &summary));
        // A run that ends with an expected violation may not have reached its faults.
        let effects = summary.effects.as_ref().filter(|effects| !is_built_in && effects.complete_runs > 0);
        assert!(
            effects
                .iter()
                .flat_map(|effects| &effects.no_effect)
                .all(|action| action.reason == NoEffect::Disabled),
            "a fault of {0} had no effect in any run\nto see why: {1} run {0} --system {2} --seeds {3}",
            self.scenario,
            self.command,
            self.system,
            seeds.to_argument()
        );
        summary
    }

    /// The panic message: what failed, followed by a command that reproduces it.
    fn failure_message(&self, batch: &Batch<'_>, summary: &Summary) -> String {
        let mut message = format!("{} failed {}\n", self.system, self.scenario);
        let failing_seed = summary
            .difference
            .map(|difference| difference.seed)
            .or_else(|| summary.violation.as_ref().or(summary.missed.as_ref()).map(|verdict| verdict.seed));
        for (run_count, failure_description) in [
            (summary.differing, "are nondeterministic"),
            (summary.violated, "violate a property"),
            (summary.unmet, "miss an expectation"),
        ] {
            if run_count > 0 {
                push_line(
                    &mut message,
                    format_args!("  {run_count} of {} seeds {failure_description}", summary.wanted),
                );
            }
        }
        if let Some(step) = summary.difference.and_then(|difference| difference.step) {
            push_line(&mut message, format_args!("  two runs diverge at step {step}"));
        }
        if let Some(verdict) = summary.violation.as_ref().or(summary.missed.as_ref()) {
            describe_failures(&mut message, verdict);
        }
        if let Some(reason) = &summary.refused {
            push_line(
                &mut message,
                format_args!("  {} seeds were skipped: {reason}", summary.skipped_of(batch.seeds)),
            );
        }
        for (key, bound) in summary.evaluate_strictly(batch.scenario).overall_misses() {
            let line = bound.map_or_else(|| format!("no run met `{key}`"), |(_, result)| result.sentence());
            push_line(&mut message, format_args!("  {line}"));
        }
        // Do not save a nondeterministic run, because it cannot be replayed reliably.
        let failed_verdict =
            summary.violation.as_ref().or(summary.missed.as_ref()).filter(|_| summary.difference.is_none());
        if let Some(failure_file_path) =
            failed_verdict.and_then(|verdict| self.save_failing_run(batch, verdict))
        {
            push_line(
                &mut message,
                format_args!("reproduce: {} replay {}", self.command, failure_file_path.display()),
            );
            return message;
        }
        let seed_args = match (failing_seed, summary.difference) {
            // Nondeterminism only shows if the seed is run twice.
            (Some(seed), Some(_)) => format!("--seed {seed} --twice"),
            (Some(seed), None) => format!("--seed {seed}"),
            // No single seed failed, so only the whole range reproduces the failure.
            (None, _) => format!("--seeds {}..{}", batch.seeds.first(), batch.seeds.last()),
        };
        push_line(
            &mut message,
            format_args!(
                "reproduce: {} run {} --system {} {seed_args}",
                self.command, self.scenario, self.system
            ),
        );
        message
    }
}

/// Reads a scenario file, falling back to the built-in scenario of that name.
fn read_scenario(path_or_name: &str) -> io::Result<String> {
    match fs::read(path_or_name) {
        Ok(bytes) => decode(&bytes).map_err(io::Error::other),
        Err(error) => {
            // If there is no such built-in scenario either, report the original file error.
            let matching_built_in =
                BUILT_IN.iter().find(|built_in_scenario| built_in_scenario.name == path_or_name);
            matching_built_in.map(|built_in_scenario| built_in_scenario.text.to_owned()).ok_or(error)
        }
    }
}

impl Trial<'_> {
    /// Reruns a failing seed and writes it to a capsule (saved failing run). Returns the path of the file,
    /// or `None` on any error.
    fn save_failing_run(&self, batch: &Batch<'_>, failed_run: &Verdict) -> Option<PathBuf> {
        let settings = Settings { ladder: true, ..Settings::default() };
        let request = SeedRequest::new(settings, Keep::TraceUpTo(failure_step(failed_run)));
        let verdict = run_seed(batch, failed_run.seed, request).ok()?.into_verdict();
        let plan = batch.plan(failed_run.seed);
        let file_name = FailureGroup::from_verdict(self.scenario, &verdict)?.file_name(batch.scenario.name());
        let failure_file_text = capsule(batch, &plan, &verdict, failure_to_report(&verdict)?.as_ref(), None);
        let file = Path::new(self.capsules).join(file_name);
        fs::create_dir_all(self.capsules).and_then(|()| atomic_file::write(&file, failure_file_text)).ok()?;
        Some(file)
    }
}

/// Extends the seed range to the count given in the environment variable [`SEEDS_ENV_VAR`], if larger.
fn extend_seed_range(seeds: SeedRange, env_value: Option<&OsStr>) -> Result<SeedRange, String> {
    let Some(env_value) = env_value else { return Ok(seeds) };
    let seed_count: Option<u64> =
        env_value.to_str().and_then(|text| text.parse().ok()).filter(|seed_count| *seed_count > 0);
    let seed_count = seed_count.ok_or_else(|| {
        format!("{SEEDS_ENV_VAR} is {env_value:?}, but must be a positive number of seeds, such as {SEEDS_ENV_VAR}=5000")
    })?;
    let last_seed = seeds.first().saturating_add(seed_count - 1).max(seeds.last());
    Ok(SeedRange::new(seeds.first(), last_seed).expect("the last seed only goes up"))
}

/// Appends a run's violations and unmet expectations to the message.
fn describe_failures(message: &mut String, verdict: &Verdict) {
    for failure in verdict.violations() {
        push_line(
            message,
            format_args!(
                "  {} ({}), seed {}",
                failure
                    .facts
                    .iter()
                    .find_map(|fact| specific_heading(&fact.text))
                    .unwrap_or(failure.property.violation_heading()),
                failure.property.name(),
                verdict.seed
            ),
        );
        for evidence_item in &failure.facts {
            push_line(message, format_args!("    step {}: {}", evidence_item.at.step, evidence_item.text));
        }
    }
    for unmet_expectation in verdict.unmet() {
        push_line(message, format_args!("  {}, seed {}", unmet_expectation.sentence(), verdict.seed));
    }
}

fn push_line(message: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(message, "{line}").expect("a string takes all that is written to it");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_env_var_extends_but_never_shortens_the_range() {
        let extend_with_env_value =
            |text: &str| extend_seed_range(SeedRange::new(11, 20).unwrap(), Some(OsStr::new(text)));
        assert_eq!(extend_seed_range(SeedRange::single(3), None), Ok(SeedRange::single(3)));
        assert_eq!(extend_with_env_value("5000"), Ok(SeedRange::new(11, 5010).unwrap()));
        assert_eq!(extend_with_env_value("4"), Ok(SeedRange::new(11, 20).unwrap()));
        assert_eq!(extend_with_env_value("18446744073709551615"), Ok(SeedRange::new(11, u64::MAX).unwrap()));
        for invalid_value in ["", "0", "-1", "many", "1..9", "1e3"] {
            let message = extend_with_env_value(invalid_value).unwrap_err();
            assert!(
                message.starts_with(&format!("{SEEDS_ENV_VAR} is \"{invalid_value}\", but")),
                "{message}"
            );
        }
    }
}
