//! Writes the JSON document of a campaign.
//!
//! Equal results give identical bytes, regardless of the number of threads or shards. The document
//! embeds the scenario files, so that results of different campaigns cannot be merged by accident.
//! The `restore` module parses the document.

use crate::documents::campaign_lines::{FORMAT_NAME, FORMAT_VERSION, FailureGroupJson, group_json};
use crate::documents::histograms::{HistogramJson, PerRunHistogramsJson};
use crate::documents::measure_details::MeasureDetailsJson;
use crate::documents::run_json::{CommandSummary, Env, ScenarioResultJson, scenario_result_json};
use crate::encoding::big_numbers::DecimalString;
use crate::encoding::checksum::checksum;
use crate::encoding::exemptions::{CauseCountsJson, ExemptionsJson, RunsByReasonJson};
use crate::encoding::tagged::json_document;
use crate::outcome::identity::Identity;
use crate::outcome::record::{Record, Shards};
use crate::outcome::test_report::suite::CoverageGap;
use crate::outcome::test_report::{Regressions, Status, Suite, TestReport};
use crate::sections::failure::TraceMode;
use crate::sections::failure_groups::{HungRun, RetriedFailure, RetryResult};
use crate::subject::Subject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::{ActionEffects, UncaughtErrorCounts};
use whitewater_components::ComponentResults;
use whitewater_scenario::measure::MeasureBound;
use whitewater_scenario::plan::Bound;

/// The JSON document with the results of a campaign. When the document is read, `format` and
/// `version` are validated before the other fields are deserialized.
#[derive(Serialize, Deserialize)]
pub(crate) struct CampaignDocumentJson {
    #[serde(skip_deserializing)]
    format: &'static str,
    #[serde(skip_deserializing)]
    version: u32,
    /// The command-line options of the campaign.
    pub(crate) asked: CommandOptionsJson,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shards: Option<Shards>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) identity: Option<Identity>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) cancelled_runs: Vec<(usize, u64)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) suite: Option<Suite>,
    pub(crate) scenarios: Vec<CampaignScenarioJson>,
    /// The campaign's failures, with similar ones grouped together.
    pub(crate) kinds: Vec<FailureGroupJson>,
    /// The results of retrying the failures that earlier campaigns saved.
    pub(crate) earlier: Vec<RetriedFailureJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) regressions: Option<Regressions>,
    #[serde(flatten, skip_deserializing, serialize_with = "crate::documents::components::serialize")]
    components: Vec<ComponentResults>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_tested: Vec<CoverageGap>,
    pub(crate) hung: Vec<HungRunJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) causes: Option<CauseCountsJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) checks_run: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) omitted_probes: Vec<RunsByReasonJson>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) departures: Vec<RunsByReasonJson>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) uncaught_errors: Option<UncaughtErrorCounts>,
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
pub(crate) struct CampaignScenarioJson {
    /// The display name of the scenario.
    pub(crate) shown: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) variant: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) required: bool,
    #[serde(flatten)]
    pub(crate) scenario: ScenarioResultJson,
    /// The number of requested runs, including skipped runs.
    pub(crate) wanted: DecimalString<u128>,
    /// The number of skipped runs. `None` in documents from older releases, which lack this field.
    pub(crate) skipped_runs: Option<DecimalString<u128>>,
    pub(crate) repeated: u64,
    pub(crate) failing: Vec<DecimalString>,
    /// The expectations that some runs did not meet.
    pub(crate) missed: Vec<UnmetExpectationJson>,
    pub(crate) bounds: Vec<QuantileBoundJson>,
    pub(crate) histograms: BTreeMap<String, HistogramJson>,
    /// Absent without measures, and in documents from older releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) measure_details: Option<MeasureDetailsJson>,
    pub(crate) per_run: PerRunHistogramsJson,
    /// Absent in documents from older releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) actions: Option<ActionEffects>,
    pub(crate) text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) exemptions: Option<ExemptionsJson>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct UnmetExpectationJson {
    /// The description of the expectation.
    pub(crate) what: String,
    pub(crate) runs: u64,
    pub(crate) first: DecimalString,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct QuantileBoundJson {
    /// The index of the expectation in the scenario.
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
    /// The result of rerunning the saved failure: `fails` (it still fails), `fixed` (it no longer fails)
    /// or `refused` (it could not be run).
    pub(crate) fate: String,
    pub(crate) why: Option<String>,
    pub(crate) evidence: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HungRunJson {
    pub(crate) scenario: String,
    pub(crate) seed: DecimalString,
}

impl Record {
    /// Serializes the campaign results and the process exit code as a JSON document. `env`, if given,
    /// adds machine-dependent values such as the elapsed time.
    #[must_use]
    pub fn to_json(&self, exit_code: u8, env: Option<Env>) -> String {
        let interrupted = exit_code == Status::Interrupted.exit_code();
        TestReport { interrupted, ..self.clone().into() }.document(exit_code, env)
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
    /// Serializes the test report and the process exit code as the JSON document of a campaign. `env`,
    /// if given, adds machine-dependent values such as the elapsed time.
    #[must_use]
    pub fn document(&self, exit_code: u8, env: Option<Env>) -> String {
        let record = &self.record;
        let with_file_names = |results: &ComponentResults| {
            results.clone().map_capsules(|path| Some(file_name(path).to_owned()))
        };
        let hung_run_json = |hung_run: &HungRun| HungRunJson {
            scenario: hung_run.scenario.clone(),
            seed: DecimalString(hung_run.seed),
        };
        let mut json = CampaignDocumentJson {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            asked: record.options_json(),
            shards: (!record.shards.are_complete()).then(|| record.shards.clone()),
            identity: self.identity.clone(),
            cancelled_runs: self.cancelled_runs.clone(),
            suite: self.suite.clone(),
            regressions: self.regressions.as_ref().map(Regressions::with_file_names_only),
            scenarios: record.results().into_iter().zip(&self.skipped_runs).map(scenario_json).collect(),
            kinds: record.groups.iter().map(portable_group_json).collect(),
            earlier: record
                .earlier
                .iter()
                .map(|failure| retried_failure_json(failure, self.evidence.get(&failure.capsule)))
                .collect(),
            components: self.components.iter().map(with_file_names).collect(),
            not_tested: self.not_tested.clone(),
            hung: record.hung.iter().map(hung_run_json).collect(),
            causes: CauseCountsJson::from_counts(&self.causes),
            checks_run: self
                .causes
                .exercised
                .map(|exercised_checks| exercised_checks.names().map(str::to_owned).collect()),
            omitted_probes: self
                .causes
                .omitted_probes
                .iter()
                .map(RunsByReasonJson::from_reason_and_count)
                .collect(),
            uncaught_errors: self.causes.uncaught_errors.clone(),
            departures: self.causes.departures.iter().map(RunsByReasonJson::from_reason_and_count).collect(),
            exemptions: ExemptionsJson::from_exemptions(&self.exemptions),
            end: Some(CommandSummary::from_report(self, false, exit_code, env)),
            checksum: String::new(),
        };
        json.checksum = checksum(&serde_json::to_value(&json).expect("keys are strings"));
        json_document(&json)
    }
}

fn scenario_json(((subject, summary), &skipped_runs): ((&Subject, &Summary), &u128)) -> CampaignScenarioJson {
    let unmet_expectations = summary.missed_by.iter();
    let unmet_expectations = unmet_expectations.map(|(expectation, unmet_count)| UnmetExpectationJson {
        what: expectation.to_string(),
        runs: unmet_count.runs,
        first: DecimalString(unmet_count.seed),
    });
    let measurements = &summary.measures;
    let histograms = measurements
        .histograms
        .iter()
        .map(|(measure, histogram)| (measure.name().to_owned(), HistogramJson::from_histogram(histogram)));
    CampaignScenarioJson {
        shown: subject.name.clone(),
        variant: subject.variant.clone(),
        required: subject.is_required,
        scenario: scenario_result_json(subject, summary, TraceMode::Nothing),
        wanted: DecimalString(summary.wanted.saturating_add(skipped_runs)),
        skipped_runs: Some(DecimalString(skipped_runs)),
        repeated: summary.repeated,
        failing: summary.failing.iter().copied().map(DecimalString).collect(),
        missed: unmet_expectations.collect(),
        bounds: quantile_bounds_json(summary),
        histograms: histograms.collect(),
        measure_details: measurements.details.as_ref().map(MeasureDetailsJson::new),
        per_run: PerRunHistogramsJson::from_histograms(&summary.per_run),
        actions: summary.effects.clone(),
        text: subject.scenario.text().to_owned(),
        exemptions: ExemptionsJson::from_exemptions(subject.scenario.exemptions()),
    }
}

fn quantile_bounds_json(summary: &Summary) -> Vec<QuantileBoundJson> {
    let bound_json = |(&expectation_index, quantile_bound): (&usize, &MeasureBound)| {
        let (at_most, at_least) = match quantile_bound.bound {
            Bound::AtMost(max) => (Some(max), None),
            Bound::AtLeast(min) => (None, Some(min)),
        };
        QuantileBoundJson {
            place: expectation_index,
            measure: quantile_bound.measure.name().to_owned(),
            percent: quantile_bound.percent,
            at_most,
            at_least,
        }
    };
    summary.bounds.iter().map(bound_json).collect()
}

/// Converts a failure group to JSON. The path of the group's capsule (saved failing run) is reduced
/// to a file name, which is relative to the directory of the campaign document.
fn portable_group_json(group: &FailureGroup) -> FailureGroupJson {
    group_json(group, group.capsule.as_deref().map(file_name))
}

fn file_name(path: &str) -> &str {
    path.rsplit(['/', '\\']).next().unwrap_or(path)
}

fn retried_failure_json(failure: &RetriedFailure, retry_details: Option<&String>) -> RetriedFailureJson {
    let refusal_reason = match &failure.fate {
        RetryResult::Refused(refusal_reason) => Some(refusal_reason.clone()),
        RetryResult::Fails | RetryResult::Fixed => None,
    };
    RetriedFailureJson {
        capsule: failure.capsule.clone(),
        property: failure.property.name().to_owned(),
        fate: failure.fate.name().to_owned(),
        why: refusal_reason,
        evidence: retry_details.cloned(),
    }
}
