//! Writes the JSON document of a campaign.
//!
//! Equal results give identical bytes, whatever the number of threads or shards. The document embeds
//! the scenarios, so that results of different campaigns cannot be merged by accident. `restore`
//! reads it back.

use crate::documents::campaign_lines::{FORMAT, FailureGroupJson, VERSION, group_json};
use crate::documents::histograms::{HistogramJson, PerRunJson};
use crate::documents::run_json::{CommandSummary, Env, ScenarioResultJson, scenario_result_json};
use crate::encoding::big_numbers::DecimalString;
use crate::encoding::checksum::checksum;
use crate::encoding::exemptions::{CausesJson, ExemptionsJson, OmittedProbeJson};
use crate::encoding::tagged::document;
use crate::outcome::identity::Identity;
use crate::outcome::record::{Record, Shards};
use crate::outcome::test_report::{Regressions, Status, Suite, TestReport};
use crate::sections::failure::TraceMode;
use crate::sections::failure_groups::{HungRun, RetriedFailure, RetryResult};
use crate::subject::Subject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::{QuantileBound, Summary};
use whitewater_scenario::plan::Bound;

/// The document of a campaign. `restore` checks its format and version before it reads the rest.
#[derive(Serialize, Deserialize)]
pub(crate) struct DocumentJson {
    #[serde(skip_deserializing)]
    format: &'static str,
    #[serde(skip_deserializing)]
    version: u32,
    pub(crate) asked: CommandOptionsJson,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shards: Option<Shards>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) identity: Option<Identity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) suite: Option<Suite>,
    pub(crate) scenarios: Vec<ScenarioJson>,
    pub(crate) kinds: Vec<FailureGroupJson>,
    pub(crate) earlier: Vec<RetriedFailureJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) regressions: Option<Regressions>,
    pub(crate) hung: Vec<HungJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) causes: Option<CausesJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) checks_run: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) omitted_probes: Vec<OmittedProbeJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) exemptions: Option<ExemptionsJson>,
    #[serde(flatten, skip_deserializing)]
    end: Option<CommandSummary>,
    #[serde(skip_deserializing)]
    checksum: String,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct CommandOptionsJson {
    pub(crate) system: Option<String>,
    pub(crate) program: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) program_from_project: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) project_flags: Vec<String>,
    pub(crate) bug: Option<String>,
    pub(crate) settings: Vec<String>,
    pub(crate) stop_early: bool,
    pub(crate) keep_going: usize,
    pub(crate) timed: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ScenarioJson {
    pub(crate) shown: String,
    #[serde(flatten)]
    pub(crate) scenario: ScenarioResultJson,
    pub(crate) wanted: DecimalString<u128>,
    /// The number of skipped runs. Absent in documents from releases that did not count them.
    pub(crate) skipped_runs: Option<DecimalString<u128>>,
    pub(crate) repeated: u64,
    pub(crate) failing: Vec<DecimalString>,
    pub(crate) missed: Vec<UnmetJson>,
    pub(crate) bounds: Vec<BoundJson>,
    pub(crate) histograms: BTreeMap<String, HistogramJson>,
    pub(crate) per_run: PerRunJson,
    pub(crate) text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) exemptions: Option<ExemptionsJson>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct UnmetJson {
    pub(crate) what: String,
    pub(crate) runs: u64,
    pub(crate) first: DecimalString,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct BoundJson {
    pub(crate) place: usize,
    pub(crate) measure: String,
    pub(crate) percent: u8,
    pub(crate) at_most: Option<u64>,
    pub(crate) at_least: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct RetriedFailureJson {
    pub(crate) capsule: String,
    pub(crate) property: String,
    pub(crate) fate: String,
    pub(crate) why: Option<String>,
    pub(crate) evidence: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HungJson {
    pub(crate) scenario: String,
    pub(crate) seed: DecimalString,
}

impl Record {
    /// The JSON document, with the exit code of the command. `env` adds the values that depend on the machine.
    #[must_use]
    pub fn to_json(&self, exit: u8, env: Option<Env>) -> String {
        let interrupted = exit == Status::Interrupted.exit_code();
        TestReport { interrupted, ..self.clone().into() }.document(exit, env)
    }

    fn options_json(&self) -> CommandOptionsJson {
        let options = self.subjects.first().map(|subject| &subject.asked);
        CommandOptionsJson {
            system: options.and_then(|options| options.overrides.system.clone()),
            program: self.subjects.first().and_then(|subject| subject.external_program()),
            program_from_project: self
                .subjects
                .iter()
                .any(|subject| subject.scenario.project_program().is_some()),
            project_flags: options.map_or_else(Vec::new, |options| options.project_flags()),
            bug: options.and_then(|options| options.overrides.bug.clone()),
            settings: options.map_or_else(Vec::new, |options| options.settings.clone()),
            stop_early: options.is_some_and(|options| options.stop_early),
            keep_going: self.named,
            timed: self.timed,
        }
    }
}

impl TestReport {
    /// The JSON document of a campaign, with the exit code of the command. `env` adds the values that depend on the
    /// machine.
    #[must_use]
    pub fn document(&self, exit: u8, env: Option<Env>) -> String {
        let record = &self.record;
        let hung_run = |hung_run: &HungRun| HungJson {
            scenario: hung_run.scenario.clone(),
            seed: DecimalString(hung_run.seed),
        };
        let mut json = DocumentJson {
            format: FORMAT,
            version: VERSION,
            asked: record.options_json(),
            shards: (!record.shards.are_complete()).then(|| record.shards.clone()),
            identity: self.identity.clone(),
            suite: self.suite.clone(),
            regressions: self.regressions.as_ref().map(Regressions::to_stored),
            scenarios: record.results().into_iter().zip(&self.skipped).map(scenario_json).collect(),
            kinds: record.groups.iter().map(relative_group_json).collect(),
            earlier: record
                .earlier
                .iter()
                .map(|failure| retried_failure_json(failure, self.evidence.get(&failure.capsule)))
                .collect(),
            hung: record.hung.iter().map(hung_run).collect(),
            causes: CausesJson::from_counts(&self.causes),
            checks_run: self.causes.exercised.map(|exercised| exercised.names().map(str::to_owned).collect()),
            omitted_probes: self.causes.omitted_probes.iter().map(OmittedProbeJson::from_entry).collect(),
            exemptions: ExemptionsJson::from_exemptions(&self.exemptions),
            end: Some(CommandSummary::from_report(self, false, exit, env)),
            checksum: String::new(),
        };
        json.checksum = checksum(&serde_json::to_value(&json).expect("keys are strings"));
        document(&json)
    }
}

fn scenario_json(((subject, summary), &skipped): ((&Subject, &Summary), &u128)) -> ScenarioJson {
    let unmet = summary.missed_by.iter();
    let unmet = unmet.map(|(expectation, occurrences)| UnmetJson {
        what: expectation.clone(),
        runs: occurrences.runs,
        first: DecimalString(occurrences.seed),
    });
    let histograms = summary.measures.iter();
    let histograms = histograms
        .map(|(measure, values)| (measure.name().to_owned(), HistogramJson::from_histogram(values)));
    ScenarioJson {
        shown: subject.name.clone(),
        scenario: scenario_result_json(subject, summary, TraceMode::Nothing),
        wanted: DecimalString(summary.wanted.saturating_add(skipped)),
        skipped_runs: Some(DecimalString(skipped)),
        repeated: summary.repeated,
        failing: summary.failing.iter().copied().map(DecimalString).collect(),
        missed: unmet.collect(),
        bounds: bounds_json(summary),
        histograms: histograms.collect(),
        per_run: PerRunJson::from_per_run(&summary.per_run),
        text: subject.scenario.text().to_owned(),
        exemptions: ExemptionsJson::from_exemptions(subject.scenario.exemptions()),
    }
}

fn bounds_json(summary: &Summary) -> Vec<BoundJson> {
    let bound = |(&index, limit): (&usize, &QuantileBound)| {
        let (at_most, at_least) = match limit.bound {
            Bound::AtMost(max) => (Some(max), None),
            Bound::AtLeast(min) => (None, Some(min)),
        };
        BoundJson {
            place: index,
            measure: limit.measure.name().to_owned(),
            percent: limit.percent,
            at_most,
            at_least,
        }
    };
    summary.bounds.iter().map(bound).collect()
}

/// Converts a failure group to JSON, with its capsule path relative to the document's directory.
fn relative_group_json(group: &FailureGroup) -> FailureGroupJson {
    let name_start = |path: &'_ str| path.rfind(['/', '\\']).map_or(0, |slash| slash + 1);
    group_json(group, group.capsule.as_deref().map(|path| &path[name_start(path)..]))
}

fn retried_failure_json(
    retried_failure_json: &RetriedFailure,
    evidence: Option<&String>,
) -> RetriedFailureJson {
    let reason = match &retried_failure_json.fate {
        RetryResult::Refused(reason) => Some(reason.clone()),
        RetryResult::Fails | RetryResult::Fixed => None,
    };
    RetriedFailureJson {
        capsule: retried_failure_json.capsule.clone(),
        property: retried_failure_json.property.name().to_owned(),
        fate: retried_failure_json.fate.name().to_owned(),
        why: reason,
        evidence: evidence.cloned(),
    }
}
