//! One failing run of a state machine: shrinks it, explains it, and gives it a capsule.

use crate::kind::capsule::ComponentCapsule;
use crate::kind::results::ComponentFailure;
use crate::machine::MACHINE;
use crate::machine::capsule::{MachineCapsule, Origin};
use crate::machine::cause::{property_of, symptom_name};
use crate::machine::explain::explain;
use crate::machine::shrink::{depends_on_generator, shrink_script};
use crate::machine::steps::step_count;
use crate::machine::target::Worker;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_check::exemptions::Exemptions;
use whitewater_machine::internal::{Failure, Outcome, ScriptKind};

/// A failing run, and where it came from.
pub(crate) struct Example {
    outcome: Outcome,
    failure: Failure,
    scenario: ScriptKind,
    seed: u64,
    shrunk_from: Option<usize>,
    reproduces: bool,
    /// Whether it reproduces only if its commands are generated again.
    depends_on_generator: bool,
}

impl Example {
    /// Returns `None` unless the build under test failed.
    pub(crate) fn new(
        outcome: Outcome,
        scenario: ScriptKind,
        seed: u64,
        shrunk_from: Option<usize>,
    ) -> Option<Self> {
        let failure = outcome.failure()?.clone();
        Some(Self {
            outcome,
            failure,
            scenario,
            seed,
            shrunk_from,
            reproduces: true,
            depends_on_generator: false,
        })
    }

    pub(crate) fn failure(&self) -> &Failure {
        &self.failure
    }

    pub(crate) fn shrink(
        &mut self,
        worker: &mut Worker<'_>,
        exemptions: &Exemptions,
        stop_flag: &AtomicBool,
    ) {
        let shrunk = shrink_script(&mut worker.hosts(), &self.outcome, exemptions, stop_flag);
        // An interrupted search has not shown that every step is needed, or that the failure is gone.
        if stop_flag.load(Ordering::Relaxed) {
            return;
        }
        let original_len = self.shrunk_from.unwrap_or(step_count(&self.outcome));
        match shrunk.and_then(|outcome| Self::new(outcome, self.scenario, self.seed, Some(original_len))) {
            Some(shrunk) => *self = shrunk,
            None => {
                self.reproduces = false;
                self.depends_on_generator = depends_on_generator(&mut worker.hosts(), &self.outcome.script);
            }
        }
    }

    pub(crate) fn capsule(&self, machine_name: &str) -> ComponentCapsule {
        let found = Origin {
            machine: machine_name.to_owned(),
            scenario: self.scenario,
            seed: self.seed,
            property: property_of(&self.failure).name().to_owned(),
            symptom: symptom_name(&self.failure),
            shrunk_from: self.shrunk_from,
            changes_state: self.outcome.evidence.runs_with_changes > 0,
        };
        MachineCapsule { found, script: self.outcome.script.clone() }.to_capsule()
    }

    /// Explains the run, as the example of a group with one run.
    pub(crate) fn explain(&self, worker: &mut Worker<'_>) -> ComponentFailure {
        let mut hosts = self.shrunk_from.map(|_| worker.hosts());
        let mut explanation = explain(&self.outcome, &self.failure, hosts.as_mut());
        if self.depends_on_generator {
            explanation.cause = Some("the command generator changes the machine".to_owned());
            explanation.remedy =
                Some("Let it only read the state, without counting or caching anything.".to_owned());
        } else if !self.reproduces {
            explanation.remedy =
                Some("It passed when it ran again: look for threads and the real clock.".to_owned());
        }
        ComponentFailure {
            symptom: symptom_name(&self.failure),
            property: property_of(&self.failure).name().to_owned(),
            runs: 1,
            scenario: MACHINE.scenario(self.scenario as usize),
            seed: self.seed,
            steps: step_count(&self.outcome),
            shrunk_from: self.shrunk_from,
            reproduces: self.reproduces,
            // The seed reproduces what the saved commands cannot.
            needs_seed: self.depends_on_generator,
            capsule: None,
            rank: 0,
            model: None,
            trace: Vec::new(),
            crashed_folder: None,
            explanation,
        }
    }
}
