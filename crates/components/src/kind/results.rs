//! The results of a component's runs. They do not depend on threads or shards, and are stored in a campaign's
//! JSON document as they are.

use crate::kind::{ComponentKind, ComponentScenario, kinds};
use dyn_clone::DynClone;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::any::Any;
use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};
use whitewater_campaign::printable;
use whitewater_machine::internal::decimal;

/// The part of the results that only one kind has: what the component declares, and what its runs exercised.
// The marker traits are those that the public `TestReport` has.
pub trait Details:
    Any + Debug + DynClone + erased_serde::Serialize + Send + Sync + UnwindSafe + RefUnwindSafe
{
    fn kind(&self) -> ComponentKind;

    /// The name that the component declares.
    fn name(&self) -> &str;

    /// The name of the component in the result line.
    fn label(&self) -> String {
        format!("{} {}", self.kind().noun, printable(self.name())).trim_end().to_owned()
    }

    /// What must be equal in all shards of a campaign.
    fn settings(&self) -> Value;

    /// Adds the evidence of other runs. `other` has the same type.
    fn merge(&mut self, other: Box<dyn Any>);

    /// What the runs exercised, for the line `tested`.
    fn describe_evidence(&self) -> String;

    /// Returns why runs without a failure are not enough to pass.
    fn missing_evidence(&self, results: &ComponentResults) -> Option<String>;

    /// Further lines, such as `not tested`, as pairs of label and text. `is_whole` is false for a shard.
    fn coverage_lines(&self, _results: &ComponentResults, _is_whole: bool) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    fn notes(&self, _results: &ComponentResults) -> Vec<String> {
        Vec::new()
    }
}

dyn_clone::clone_trait_object!(Details);
erased_serde::serialize_trait_object!(Details);

/// The `parse_details` of a descriptor whose details have the type `D`.
pub fn parse_details<D: Details + DeserializeOwned>(value: &Value) -> Option<Box<dyn Details>> {
    Some(Box::new(D::deserialize(value).ok()?))
}

impl<'de> Deserialize<'de> for Box<dyn Details> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        kinds()
            .find_map(|kind| (kind.parse_details)(&value))
            .ok_or_else(|| Error::custom("invalid declarations or evidence"))
    }
}

/// The results of testing one component.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ComponentResults {
    /// What it declares, and what its runs exercised.
    #[serde(flatten)]
    pub details: Box<dyn Details>,
    /// The options that a command needs to test the same component, such as `--machine`.
    pub flags: Vec<String>,
    /// The name of the profile. `fuzz` has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// The number of runs in the unit of a cluster's budget, for the limits of known failures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub budget: Option<u64>,
    /// With `--for`: the runs that the budget would have given these scenarios.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub budgeted_runs: Option<u64>,
    /// Without a budget: the requested seeds, in the syntax of `--seeds`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seeds: Option<String>,
    /// The first seed of every scenario.
    #[serde(with = "decimal")]
    pub first_seed: u64,
    /// Whether `--only` left scenarios of the component out.
    pub filtered: bool,
    /// The runs of each kind of script.
    pub scenarios: Vec<ScenarioResults>,
    /// One example for each symptom, sorted by it.
    pub failures: Vec<ComponentFailure>,
    /// Why the remaining runs were not started.
    pub stop_reason: Option<String>,
    /// The number of runs that `--resume` took from a checkpoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resumed_runs: Option<u64>,
    /// The start of each command that reproduces a failure.
    #[serde(skip)]
    pub command: String,
}

/// The runs of one kind of script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScenarioResults {
    /// The kind of script.
    pub scenario: ComponentScenario,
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
pub struct ComponentFailure {
    /// How the failures show.
    pub symptom: String,
    /// The violated property.
    pub property: String,
    /// The number of failing runs.
    pub runs: u64,
    /// The example's kind of script.
    pub scenario: ComponentScenario,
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
    /// Whether only the seed reproduces the example, so that its file is not named.
    #[serde(skip)]
    pub needs_seed: bool,
    /// Of two examples, the one with the lower rank is kept. For a store, it grows with the crash model, and
    /// is 0 if the failure needs no fault.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub rank: u8,
    /// For a store: the weakest crash model that fails, with its description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// For a store: the requests with all of their file operations.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trace: Vec<String>,
    /// For a store: where this command has put the crashed folder.
    #[serde(skip)]
    pub crashed_folder: Option<String>,
    /// The explanation of the example.
    #[serde(flatten)]
    pub explanation: ComponentExplanation,
}

/// The explanation of a failure. Its lines are not yet fitted to a terminal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComponentExplanation {
    /// What went wrong.
    pub heading: String,
    /// The likely cause. `None` if the run was not shrunk, and its symptom allows several.
    pub cause: Option<String>,
    /// How to fix it, unless the cause implies that.
    pub remedy: Option<String>,
    /// The steps.
    pub why: Vec<String>,
    /// A caption, and below it the differences or the component's message.
    pub facts: Vec<String>,
}

fn is_zero(number: &u8) -> bool {
    *number == 0
}

impl ComponentFailure {
    /// Names the example's file, if that reproduces it.
    pub fn with_capsule(self, path: Option<String>) -> Self {
        Self { capsule: path.filter(|_| !self.needs_seed), ..self }
    }
}

impl RunCounts {
    /// The runs that have a result.
    pub fn finished(self) -> u64 {
        [self.failed, self.known, self.skipped].into_iter().fold(self.passed, u64::saturating_add)
    }

    /// The runs that have no result.
    pub fn unfinished(self) -> u64 {
        self.wanted.saturating_sub(self.finished())
    }

    /// The sum of two counts.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            wanted: self.wanted.saturating_add(other.wanted),
            passed: self.passed.saturating_add(other.passed),
            failed: self.failed.saturating_add(other.failed),
            known: self.known.saturating_add(other.known),
            skipped: self.skipped.saturating_add(other.skipped),
        }
    }
}

impl ComponentResults {
    /// Which component this is.
    #[must_use]
    pub fn kind(&self) -> ComponentKind {
        self.details.kind()
    }

    /// The run counts of a scenario, if it was selected.
    #[must_use]
    pub fn runs_of(&self, scenario: ComponentScenario) -> Option<RunCounts> {
        self.scenarios.iter().find(|results| results.scenario == scenario).map(|results| results.runs)
    }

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
            (results.details.settings(), results.budget, results.seeds.clone(), results.first_seed, scenarios)
        };
        settings(self) == settings(other)
    }

    /// Adds the results of another shard of the same campaign.
    pub fn merge(&mut self, other: Self) {
        for (results, other_results) in self.scenarios.iter_mut().zip(other.scenarios) {
            results.runs = results.runs.plus(other_results.runs);
        }
        self.details.merge(other.details);
        self.stop_reason = self.stop_reason.take().into_iter().chain(other.stop_reason).min();
        self.resumed_runs =
            self.resumed_runs.into_iter().chain(other.resumed_runs).reduce(u64::saturating_add);
        self.failures.extend(other.failures);
        self.failures.sort_by_key(|failure| {
            (failure.symptom.clone(), failure.rank, failure.scenario.position, failure.seed)
        });
        self.failures.dedup_by(|later, first| {
            let is_same_symptom = later.symptom == first.symptom;
            first.runs = first.runs.saturating_add(if is_same_symptom { later.runs } else { 0 });
            is_same_symptom
        });
    }

    /// For a campaign with a time limit: requests only the runs that started in time, but one of each scenario.
    pub fn limit_to_started_runs(&mut self) {
        for ScenarioResults { runs, .. } in &mut self.scenarios {
            // Runs that stopped for another reason must not look complete.
            let next_run = u64::from(self.stop_reason.is_some() || runs.finished() == 0);
            runs.wanted = runs.wanted.min(runs.finished() + next_run);
        }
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
