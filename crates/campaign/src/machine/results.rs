//! The results of a state machine's runs. They do not depend on threads or shards, and are stored in a
//! campaign's JSON document as they are.

use crate::machine::explain::MachineExplanation;
use serde::{Deserialize, Serialize};
use whitewater_machine::internal::{Declarations, Evidence, ScriptKind, decimal};

/// The results of testing one state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineResults {
    /// What the machine declares, including its name.
    pub declared: Declarations,
    /// The options that a command needs to test the same machine, such as `--machine`.
    pub flags: Vec<String>,
    /// The name of the profile.
    pub profile: String,
    /// The number of runs in the unit of a cluster's budget, for the limits of known failures.
    pub budget: u64,
    /// The first seed of every scenario.
    #[serde(with = "decimal")]
    pub first_seed: u64,
    /// Whether `--only` left scenarios of the machine out.
    pub filtered: bool,
    /// Whether an old build was given.
    pub has_old_build: bool,
    /// The runs of each kind of script.
    pub scenarios: Vec<ScenarioResults>,
    /// What the runs exercised.
    pub evidence: Evidence,
    /// One example for each symptom, sorted by it.
    pub failures: Vec<MachineFailure>,
    /// How the old build failed in a run that was skipped for that reason.
    pub old_build_failure: Option<String>,
    /// Why the remaining runs were not started.
    pub stop_reason: Option<String>,
    /// The start of each command that reproduces a failure.
    #[serde(skip)]
    pub command: String,
}

/// The runs of one kind of script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScenarioResults {
    /// The kind of script.
    pub scenario: ScriptKind,
    /// The results of its runs.
    #[serde(flatten)]
    pub runs: RunCounts,
}

/// The number of runs with each result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunCounts {
    /// The runs that were requested, of this shard or of all merged shards.
    pub wanted: u64,
    /// The runs that passed.
    pub passed: u64,
    /// The runs that failed.
    pub failed: u64,
    /// The runs that ended with only known failures.
    pub known: u64,
    /// The runs in which the old build failed on its own.
    pub skipped: u64,
}

/// The failures with one symptom, and the example with the lowest seed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineFailure {
    /// How the failures show.
    pub symptom: String,
    /// The violated property.
    pub property: String,
    /// The number of failing runs.
    pub runs: u64,
    /// The example's kind of script.
    pub scenario: ScriptKind,
    /// The example's seed.
    #[serde(with = "decimal")]
    pub seed: u64,
    /// The example's number of steps.
    pub steps: usize,
    /// Its number of steps before shrinking, if it was shrunk.
    pub shrunk_from: Option<usize>,
    /// False if the example passed every time that it was run again.
    pub reproduces: bool,
    /// The example's file, if it could be written.
    pub capsule: Option<String>,
    /// The explanation of the example.
    #[serde(flatten)]
    pub explanation: MachineExplanation,
}

impl RunCounts {
    /// The runs that have no result.
    #[must_use]
    pub fn unfinished(self) -> u64 {
        [self.passed, self.failed, self.known, self.skipped]
            .into_iter()
            .fold(self.wanted, u64::saturating_sub)
    }

    fn plus(self, other: Self) -> Self {
        Self {
            wanted: self.wanted.saturating_add(other.wanted),
            passed: self.passed.saturating_add(other.passed),
            failed: self.failed.saturating_add(other.failed),
            known: self.known.saturating_add(other.known),
            skipped: self.skipped.saturating_add(other.skipped),
        }
    }
}

impl MachineResults {
    /// The run counts of all scenarios together.
    #[must_use]
    pub fn total_runs(&self) -> RunCounts {
        self.scenarios.iter().map(|results| results.runs).fold(RunCounts::default(), RunCounts::plus)
    }

    /// Returns true if the results can be shards of one campaign.
    #[must_use]
    pub fn is_same_campaign(&self, other: &Self) -> bool {
        let settings = |results: &Self| {
            let scenarios = Vec::from_iter(results.scenarios.iter().map(|results| results.scenario));
            (results.declared.clone(), results.budget, results.first_seed, results.has_old_build, scenarios)
        };
        settings(self) == settings(other)
    }

    /// Adds the results of another shard of the same campaign.
    pub fn merge(&mut self, other: Self) {
        for (results, other_results) in self.scenarios.iter_mut().zip(other.scenarios) {
            results.runs = results.runs.plus(other_results.runs);
        }
        self.evidence.merge(other.evidence);
        self.old_build_failure =
            self.old_build_failure.take().into_iter().chain(other.old_build_failure).min();
        self.stop_reason = self.stop_reason.take().into_iter().chain(other.stop_reason).min();
        self.failures.extend(other.failures);
        self.failures.sort_by(|a, b| (&a.symptom, a.scenario, a.seed).cmp(&(&b.symptom, b.scenario, b.seed)));
        self.failures.dedup_by(|later, first| {
            let is_same_symptom = later.symptom == first.symptom;
            first.runs = first.runs.saturating_add(if is_same_symptom { later.runs } else { 0 });
            is_same_symptom
        });
    }

    /// Replaces the path of each capsule.
    #[must_use]
    pub fn map_capsules(mut self, mut map: impl FnMut(&str) -> Option<String>) -> Self {
        for failure in &mut self.failures {
            failure.capsule = failure.capsule.as_deref().and_then(&mut map);
        }
        self
    }
}
