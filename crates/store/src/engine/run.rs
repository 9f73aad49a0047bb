//! Runs a seed or a saved script.

use crate::engine::effort::Effort;
use crate::engine::evidence::{Evidence, Warning};
use crate::engine::explore::{Explorer, Stop};
use crate::engine::failure::Failure;
use crate::engine::host::Host;
use crate::engine::script::{Scenario, Script, Step};
use crate::engine::workloads::{aim_at_segments, generate, rotation_after_crash};

/// The number of times that a saved script runs if its recordings differ, as they do with threads.
const MAX_ATTEMPTS: u32 = 4;

/// It does not run again once this many crash states have passed.
const ENOUGH_STATES: u64 = 300;

/// The result of one run.
#[derive(Debug)]
pub struct Outcome {
    /// One failure for each cause, under the weakest model that shows it.
    pub failures: Vec<Failure>,
    /// The same for the weaknesses that do not fail the test.
    pub warnings: Vec<Failure>,
    /// What the run exercised.
    pub evidence: Evidence,
    /// Why the run could not finish.
    pub aborted: Option<String>,
}

/// Runs the script of a seed on a sample of its crash states.
pub fn run_seed(host: &mut dyn Host, scenario: Scenario, seed: u64) -> Outcome {
    let script = generate(scenario, seed, host.declarations());
    let mut explorer = Explorer::new(host, script, Effort::for_seed(scenario));
    let result = explorer.run_seed();
    explorer.into_outcome(result)
}

/// Runs the workload of a seed, and opens the store once after it has closed.
pub fn run_without_faults(host: &mut dyn Host, seed: u64) -> Outcome {
    let script = generate(Scenario::Crash, seed, host.declarations());
    let mut explorer = Explorer::new(host, script.clone(), Effort::SAMPLE);
    let result = explorer.record(&script.steps, None, None).and_then(|session| explorer.check_end(&session));
    explorer.into_outcome(result.map(|_| ()))
}

/// Runs a saved script on most of its crash states, until one fails with `heading`. Also returns how often it ran.
pub fn run_script(host: &mut dyn Host, script: &Script, heading: &str) -> (Outcome, u32) {
    let effort = match script.model.filter(|_| script.restarts) {
        Some(model) => Effort { strongest_model: model, losses: Effort::SAMPLE.losses, ..Effort::THOROUGH },
        None => Effort::THOROUGH,
    };
    // A saved script ends with the step in which it failed.
    let effort = Effort { last_steps: script.is_long().then_some(2), ..effort };
    let mut explorer = Explorer::new(host, script.clone(), effort);
    explorer.final_heading = Some(heading);
    for attempt in 1.. {
        let known_states = explorer.evidence.crash_states;
        let result = explorer.run();
        let crash_states = explorer.evidence.crash_states;
        let has_seen_all = crash_states == known_states || crash_states >= ENOUGH_STATES;
        let has_failed = explorer.failures.values().any(|failure| !failure.is_warning());
        if result.is_err() || has_failed || has_seen_all || attempt == MAX_ATTEMPTS {
            return (explorer.into_outcome(result), attempt);
        }
    }
    unreachable!("the attempts are limited")
}

impl Explorer<'_> {
    fn run_seed(&mut self) -> Result<(), Stop> {
        if self.script.scenario == Scenario::Segments {
            return self.run_on_segments();
        }
        // A failure after a late compaction may be a known one, which must not cover a bug that needs none.
        if self.script.steps.contains(&Step::LateCompaction) {
            let steps = self.script.steps.clone();
            self.script.steps.retain(|step| *step != Step::LateCompaction);
            self.run()?;
            if !self.failures.is_empty() {
                return Ok(());
            }
            self.script.steps = steps;
        }
        self.run()
    }

    fn run_on_segments(&mut self) -> Result<(), Stop> {
        let session = self.record(&self.script.steps.clone(), None, None)?;
        let rotation = rotation_after_crash(&self.script, &session);
        if !aim_at_segments(&mut self.script, &session, self.host.declarations().reads) {
            // Without segments, the workload is much like that of an aged store.
            self.effort = Effort::for_seed(Scenario::Aged);
        }
        self.run()?;
        let Some(script) = rotation else { return Ok(()) };
        (self.script, self.effort) = (script, Effort::ROTATION);
        self.run()
    }

    fn into_outcome(mut self, result: Result<(), Stop>) -> Outcome {
        let (warnings, failures): (Vec<_>, Vec<_>) =
            self.failures.into_values().partition(Failure::is_warning);
        let warning = Warning { runs: 1, scenario: self.script.scenario, seed: self.script.seed };
        self.evidence.warnings = warnings.iter().map(|failure| (failure.heading(), warning)).collect();
        let aborted = if let Err(Stop::Aborted(reason)) = result { Some(reason) } else { None };
        Outcome { failures, warnings, evidence: self.evidence, aborted }
    }
}
