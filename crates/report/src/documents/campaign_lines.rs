//! Streams a campaign as JSON Lines: the planned scenarios, each failure as it occurs, then the
//! result of every scenario, the failure groups and the totals.
//!
//! Failures are printed in order of discovery, which depends on the machine. All output from the
//! first `scenario` line onward is deterministic.

use crate::documents::run_json::{
    CommandSummary, ScenarioResultJson, property_class_name, scenario_result_json,
};
use crate::encoding::big_numbers::DecimalString;
use crate::encoding::tagged::{TaggedLine, json_line};
use crate::sections::explanation::{ExplanationLineJson, explanation_lines_json};
use crate::sections::failure::TraceMode;
use crate::sections::shrunk::ShrinkSummaryJson;
use crate::subject::Subject;
use serde::{Deserialize, Serialize};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;
use whitewater_components::ComponentResults;

/// The value of the `format` field in the JSON output of a campaign.
pub(crate) const FORMAT_NAME: &str = "whitewater/campaign";

/// The value of the `version` field in the JSON output of a campaign.
pub(crate) const FORMAT_VERSION: u32 = 1;

#[derive(Serialize)]
struct BeginLineJson<'a> {
    scenarios: Vec<PlannedScenarioJson<'a>>,
}

#[derive(Serialize)]
struct PlannedScenarioJson<'a> {
    name: &'a str,
    file: &'a str,
    system: String,
    first: DecimalString,
    last: DecimalString,
    #[serde(skip_serializing_if = "Option::is_none")]
    list: Option<String>,
}

/// A failed run, reported while the campaign is still running.
#[derive(Clone, Copy, Debug)]
pub struct FailedRun<'a> {
    /// The scenario that the run executed.
    pub subject: &'a Subject,
    /// The seed of the run.
    pub seed: u64,
    /// The violated property.
    pub property: Property,
    /// The step at which the violation occurs.
    pub step: u32,
    /// The path of the capsule (saved failing run), if one was written.
    pub capsule: Option<&'a str>,
}

#[derive(Serialize)]
struct FailedRunJson<'a> {
    name: &'a str,
    file: &'a str,
    seed: DecimalString,
    property: &'static str,
    class: &'static str,
    step: u32,
    capsule: Option<&'a str>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct FailureGroupJson {
    pub(crate) scenario: String,
    pub(crate) system: String,
    pub(crate) bug: Option<String>,
    pub(crate) property: String,
    #[serde(skip_deserializing)]
    class: &'static str,
    /// The kinds of events that led to the violation, latest first.
    pub(crate) trail: Vec<String>,
    pub(crate) runs: u64,
    pub(crate) seed: DecimalString,
    pub(crate) step: u32,
    /// The details of the violation, one sentence each.
    pub(crate) facts: Vec<String>,
    pub(crate) capsule: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shrunk: Option<ShrinkSummaryJson>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) why: Vec<ExplanationLineJson>,
}

/// Formats the first line of the JSON Lines output, which lists the scenarios that will run.
#[must_use]
pub fn begin_line<'a>(subjects: impl IntoIterator<Item = &'a Subject>) -> String {
    let planned_scenario = |subject: &'a Subject| PlannedScenarioJson {
        name: subject.scenario.name(),
        file: &subject.file,
        system: subject.tested_system().system,
        first: DecimalString(subject.seeds.first()),
        last: DecimalString(subject.seeds.last()),
        list: subject.seeds.to_list(),
    };
    line_with_format_header(
        "begin",
        BeginLineJson { scenarios: subjects.into_iter().map(planned_scenario).collect() },
    )
}

/// Formats the JSON line that reports one failed run.
#[must_use]
pub fn failed_line(failed_run: FailedRun<'_>) -> String {
    let FailedRun { subject, seed, property, step, capsule } = failed_run;
    let (name, file) = (subject.scenario.name(), subject.file.as_str());
    let (seed, property_class, property) =
        (DecimalString(seed), property_class_name(property), property.name());
    line_with_format_header(
        "failed",
        FailedRunJson { name, file, seed, property, class: property_class, step, capsule },
    )
}

/// Formats the JSON line with the result of one scenario. The line has the same fields as an element
/// of `scenarios` in the JSON document of `whitewater run`.
#[must_use]
pub fn scenario_line(subject: &Subject, summary: &Summary) -> String {
    line_with_format_header::<ScenarioResultJson>(
        "scenario",
        scenario_result_json(subject, summary, TraceMode::LastLines),
    )
}

/// Formats the JSON line that describes one group of similar failures.
#[must_use]
pub fn group_line(group: &FailureGroup) -> String {
    line_with_format_header("kind", group_json(group, group.capsule.as_deref()))
}

/// Converts a failure group to JSON. `capsule_path` is the path to write for the group's saved failing
/// run.
pub(crate) fn group_json(group: &FailureGroup, capsule_path: Option<&str>) -> FailureGroupJson {
    FailureGroupJson {
        scenario: group.scenario.clone(),
        system: group.system.clone(),
        bug: group.bug.clone(),
        property: group.property.name().to_owned(),
        class: property_class_name(group.property),
        trail: group.trail.iter().map(|event| (*event).to_owned()).collect(),
        runs: group.runs,
        seed: DecimalString(group.seed),
        step: group.step,
        facts: group.facts.clone(),
        capsule: capsule_path.map(str::to_owned),
        shrunk: group.shrunk.as_ref().map(ShrinkSummaryJson::from_summary),
        why: explanation_lines_json(&group.explanation),
    }
}

/// Formats the JSON line with the results of the state machine or the log store.
pub fn component_line(results: &ComponentResults) -> String {
    line_with_format_header(results.kind().key, results)
}

/// Formats the last line of the JSON Lines output, which holds the totals of the campaign.
#[must_use]
pub fn end_line(totals: CommandSummary) -> String {
    line_with_format_header("summary", totals)
}

fn line_with_format_header<T: Serialize>(line_type: &'static str, payload: T) -> String {
    json_line(&TaggedLine { format: FORMAT_NAME, version: FORMAT_VERSION, line: line_type, rest: payload })
}
