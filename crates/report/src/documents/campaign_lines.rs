//! Streams a campaign as JSON Lines: the planned scenarios, each failure as it occurs, then the
//! result of every scenario, the failure groups and the totals.
//!
//! Failures appear in the order in which they were found, which depends on the machine. The output
//! from the first `scenario` line on is deterministic.

use crate::documents::run_json::{CommandSummary, ScenarioResultJson, class_name, scenario_result_json};
use crate::encoding::big_numbers::DecimalString;
use crate::encoding::tagged::{TaggedLine, json_line};
use crate::sections::explanation::{LineJson, lines_json};
use crate::sections::failure::TraceMode;
use crate::sections::shrunk::ShrinkSummaryJson;
use crate::subject::Subject;
use serde::{Deserialize, Serialize};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;

#[doc(hidden)]
pub use crate::compat::campaign_lines::*;

/// The value of `format` in this JSON.
pub(crate) const FORMAT: &str = "whitewater/campaign";

/// The version of this format.
pub(crate) const VERSION: u32 = 1;

#[derive(Serialize)]
struct BeginJson<'a> {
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
    /// The scenario.
    pub subject: &'a Subject,
    /// The seed of the run.
    pub seed: u64,
    /// The violated property.
    pub property: Property,
    /// The step at which the violation occurs.
    pub step: u32,
    /// The path of the capsule.
    pub capsule: Option<&'a str>,
}

#[derive(Serialize)]
struct FailedJson<'a> {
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
    pub(crate) trail: Vec<String>,
    pub(crate) runs: u64,
    pub(crate) seed: DecimalString,
    pub(crate) step: u32,
    pub(crate) facts: Vec<String>,
    pub(crate) capsule: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shrunk: Option<ShrinkSummaryJson>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) why: Vec<LineJson>,
}

/// The first line: the scenarios that will run.
#[must_use]
pub fn begin_line<'a>(subjects: impl IntoIterator<Item = &'a Subject>) -> String {
    let planned = |subject: &'a Subject| PlannedScenarioJson {
        name: subject.scenario.name(),
        file: &subject.file,
        system: subject.tested_system().system,
        first: DecimalString(subject.seeds.first()),
        last: DecimalString(subject.seeds.last()),
        list: subject.seeds.to_list(),
    };
    tagged_line("begin", BeginJson { scenarios: subjects.into_iter().map(planned).collect() })
}

/// The line for a run that failed.
#[must_use]
pub fn failed_line(failed: FailedRun<'_>) -> String {
    let FailedRun { subject, seed, property, step, capsule } = failed;
    let (name, file) = (subject.scenario.name(), subject.file.as_str());
    let (seed, class, property) = (DecimalString(seed), class_name(property), property.name());
    tagged_line("failed", FailedJson { name, file, seed, property, class, step, capsule })
}

/// The line for the result of a scenario. It has the same fields as an entry of `scenarios` in the document of a run.
#[must_use]
pub fn scenario_line(subject: &Subject, summary: &Summary) -> String {
    tagged_line::<ScenarioResultJson>(
        "scenario",
        scenario_result_json(subject, summary, TraceMode::LastLines),
    )
}

/// The line for a group of failures.
#[must_use]
pub fn group_line(group: &FailureGroup) -> String {
    tagged_line("kind", group_json(group, group.capsule.as_deref()))
}

/// Converts a failure group to JSON. `capsule` is the name to use for its capsule.
pub(crate) fn group_json(group: &FailureGroup, capsule: Option<&str>) -> FailureGroupJson {
    FailureGroupJson {
        scenario: group.scenario.clone(),
        system: group.system.clone(),
        bug: group.bug.clone(),
        property: group.property.name().to_owned(),
        class: class_name(group.property),
        trail: group.trail.iter().map(|event| (*event).to_owned()).collect(),
        runs: group.runs,
        seed: DecimalString(group.seed),
        step: group.step,
        facts: group.facts.clone(),
        capsule: capsule.map(str::to_owned),
        shrunk: group.shrunk.as_ref().map(ShrinkSummaryJson::from_summary),
        why: lines_json(&group.story),
    }
}

/// The last line: the totals.
#[must_use]
pub fn end_line(totals: CommandSummary) -> String {
    tagged_line("summary", totals)
}

fn tagged_line<T: Serialize>(tagged_line: &'static str, rest: T) -> String {
    json_line(&TaggedLine { format: FORMAT, version: VERSION, line: tagged_line, rest })
}
