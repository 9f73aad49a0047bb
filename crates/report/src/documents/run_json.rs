//! Writes the results of `whitewater run` as one JSON document, or as JSON Lines with one line per
//! scenario and a final summary line.
//!
//! Seeds and digests are strings, because a JSON number cannot hold every 64-bit value exactly. Only
//! the field `env` depends on the machine, the clock or the number of threads.

use crate::documents::comparison::ComparisonJson;
use crate::documents::measure_details::SeedValuesJson;
use crate::documents::totals::{ScenarioCountsJson, TotalsJson, scenario_counts_json, totals_json};
use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::encoding::tagged::{TaggedLine, json_document, json_line};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::sections::admin_requests::AdminOutcomesJson;
use crate::sections::explanation::{ExplanationLineJson, explanation_lines_json};
use crate::sections::failure::{TraceMode, trace_lines};
use crate::sections::measures::{MeasureStats, measure_stats};
use crate::sections::totals::{Tally, sum_totals};
use crate::subject::{Subject, SystemUnderTest};
use crate::timeline::trace::lines;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_campaign::{EvaluatedExpectation, ExpectationStatus};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_sim::verdict::{ExpectationResult, RecoveryOutcome, Verdict};

/// The value of the `format` field in the JSON output of `whitewater run`.
const FORMAT_NAME: &str = "whitewater/run";

/// The value of the `version` field in the JSON output of `whitewater run`.
const FORMAT_VERSION: u32 = 1;

/// The JSON document with the results of `whitewater run`.
#[derive(Debug, Serialize)]
pub struct Document {
    format: &'static str,
    version: u32,
    scenarios: Vec<ScenarioResultJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    comparison: Option<ComparisonJson>,
    #[serde(flatten)]
    end: CommandSummary,
}

/// The execution environment of a CLI command: the report values that are not deterministic.
#[derive(Clone, Debug, Serialize)]
pub struct Env {
    /// The version of Whitewater.
    pub version: &'static str,
    /// The number of worker threads.
    pub threads: usize,
    /// The duration in milliseconds of real time.
    pub elapsed_ms: u64,
}

impl Env {
    /// Serializes the environment as a standalone JSON document.
    #[must_use]
    pub fn to_json(&self) -> String {
        json_document(self)
    }
}

/// The JSON form of one scenario's results. Deserialization skips the fields that are computed from
/// other fields or that exist only for display.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ScenarioResultJson {
    #[serde(skip_deserializing)]
    name: String,
    pub(crate) file: String,
    #[serde(skip_deserializing)]
    system: String,
    #[serde(skip_deserializing)]
    bug: Option<String>,
    /// The status of the scenario, such as `held` (passed) or `violated`.
    #[serde(skip_deserializing)]
    standing: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) skipped: Option<String>,
    pub(crate) seeds: SeedsJson,
    pub(crate) nodes: Option<(u8, u8)>,
    pub(crate) digest: Digest,
    pub(crate) total: TotalsJson,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) transfers: Option<AdminOutcomesJson>,
    /// The outcomes of membership changes, if any were requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) changes: Option<AdminOutcomesJson>,
    pub(crate) runs: RunCountsJson,
    pub(crate) expectations: Vec<ExpectationJson>,
    pub(crate) measures: Vec<MeasureStats>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) per_seed: Vec<SeedValuesJson>,
    /// For each violated property, the number of runs that violated it.
    pub(crate) found: Vec<ViolationCountJson>,
    pub(crate) not_observed: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) waived: Vec<String>,
    pub(crate) failures: Vec<FailureJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) nondeterminism: Option<NondeterminismJson>,
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    run: Option<SingleRunJson>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SeedsJson {
    pub(crate) first: DecimalString,
    pub(crate) last: DecimalString,
    /// The exact seeds, such as `1,5..9`, if there are gaps between `first` and `last`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) list: Option<String>,
    /// Whether the scenario has a fixed seed and ignores the requested seeds.
    pub(crate) own: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RunCountsJson {
    /// The number of runs that passed.
    pub(crate) held: u64,
    pub(crate) violated: u64,
    pub(crate) unmet: u64,
    pub(crate) nondeterministic: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ExpectationJson {
    /// The index of the expectation in the scenario.
    pub(crate) place: usize,
    /// The description of the expectation.
    pub(crate) what: String,
    pub(crate) over_seeds: bool,
    #[serde(skip_deserializing)]
    held: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    measured: Option<String>,
    pub(crate) met: u64,
    pub(crate) unmet: u64,
    pub(crate) first_met: Option<DecimalString>,
    pub(crate) first_unmet: Option<DecimalString>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ViolationCountJson {
    pub(crate) property: String,
    #[serde(skip_deserializing)]
    class: &'static str,
    pub(crate) runs: u64,
    pub(crate) first: DecimalString,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NondeterminismJson {
    pub(crate) seed: DecimalString,
    pub(crate) step: Option<u32>,
    pub(crate) digests: (Digest, Digest),
    #[serde(skip_deserializing)]
    replay: String,
}

/// The details of a single run. Written only if exactly one run of the scenario was requested.
#[derive(Debug, Serialize)]
struct SingleRunJson {
    system: String,
    bug: Option<String>,
    time_ns: u64,
    #[serde(with = "RecoveryOutcomeJson")]
    settling: RecoveryOutcome,
    /// The random values that were sampled for this seed, by their path in the scenario.
    drawn: BTreeMap<String, String>,
    expected: Vec<ExpectationResultJson>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    trace: Vec<String>,
}

/// A failing run. Of all runs with the same kind of failure (a violation or an unmet expectation),
/// the run with the lowest seed is reported.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FailureJson {
    #[serde(skip_deserializing)]
    kind: &'static str,
    pub(crate) seed: DecimalString,
    pub(crate) system: String,
    pub(crate) bug: Option<String>,
    pub(crate) digest: Digest,
    pub(crate) steps: u32,
    pub(crate) time_ns: u64,
    #[serde(with = "RecoveryOutcomeJson")]
    pub(crate) settling: RecoveryOutcome,
    #[serde(skip_deserializing)]
    violation: Option<ViolationJson>,
    #[serde(skip_deserializing)]
    early: Vec<InvariantViolationJson>,
    pub(crate) expected: Vec<ExpectationResultJson>,
    pub(crate) drawn: BTreeMap<String, String>,
    #[serde(skip_deserializing)]
    why: Vec<ExplanationLineJson>,
    #[serde(skip_deserializing)]
    trace: Vec<String>,
    #[serde(skip_deserializing)]
    replay: String,
}

/// Whether the cluster recovered in the final phase of a run, after fault injection stopped.
#[derive(Serialize, Deserialize)]
#[serde(remote = "RecoveryOutcome", rename_all = "snake_case")]
enum RecoveryOutcomeJson {
    NotReached,
    Settled,
    Stalled,
    Impossible,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ExpectationResultJson {
    pub(crate) what: String,
    pub(crate) measured: String,
    pub(crate) held: bool,
    pub(crate) over_seeds: bool,
}

#[derive(Debug, Serialize)]
struct ViolationJson {
    property: &'static str,
    section: &'static str,
    step: u32,
    time_ns: u64,
    facts: Vec<ViolationDetailJson>,
}

#[derive(Debug, Serialize)]
struct InvariantViolationJson {
    #[serde(flatten)]
    finding: ViolationJson,
    count: u64,
}

#[derive(Debug, Serialize)]
struct ViolationDetailJson {
    text: String,
    step: u32,
    time_ns: u64,
}

impl Document {
    /// Builds the JSON document from each scenario and the summary of that scenario's runs.
    #[must_use]
    pub fn new(results: &[(&Subject, &Summary)], trace_mode: TraceMode, totals: CommandSummary) -> Self {
        Self {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            scenarios: results
                .iter()
                .map(|(subject, summary)| scenario_result_json(subject, summary, trace_mode))
                .collect(),
            comparison: None,
            end: totals,
        }
    }

    pub(crate) fn with_comparison(self, comparison: ComparisonJson) -> Self {
        Self { comparison: Some(comparison), ..self }
    }

    /// Serializes the document as indented JSON with a trailing newline.
    #[must_use]
    pub fn to_json(&self) -> String {
        json_document(self)
    }
}

/// The totals over all scenarios. They form the last fields of a JSON document, or the last line of
/// JSON Lines output.
#[derive(Debug, Serialize)]
pub struct CommandSummary {
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Conclusion>,
    summary: ScenarioCountsJson,
    total: TotalsJson,
    /// Whether each run was executed twice and compared (`--twice`).
    pub twice: bool,
    exit: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    env: Option<Env>,
}

impl CommandSummary {
    /// Sums the summaries of all scenarios. `env`, if given, adds machine-dependent values such as the
    /// elapsed time.
    #[must_use]
    pub fn new(summaries: &[Summary], ran_twice: bool, exit_code: u8, env: impl Into<Option<Env>>) -> Self {
        let (summary, total) =
            (scenario_counts_json(Tally::of(summaries)), totals_json(&sum_totals(summaries)));
        Self { result: None, summary, total, twice: ran_twice, exit: exit_code, env: env.into() }
    }

    /// Like [`Self::new`], but also includes the overall result of the report. `exit_code` is the process exit
    /// code, which differs from the exit code of that result only if output could not be written.
    #[must_use]
    pub fn from_report(
        report: &TestReport,
        ran_twice: bool,
        exit_code: u8,
        env: impl Into<Option<Env>>,
    ) -> Self {
        let summary = scenario_counts_json(Tally::from_scenario_results(&report.record.results()));
        Self {
            result: Some(report.conclusion()),
            summary,
            ..Self::new(&report.record.summaries, ran_twice, exit_code, env)
        }
    }
}

/// Formats the result of one scenario as a line of JSON. The line has the same fields as an element
/// of `scenarios` in a [`Document`].
#[must_use]
pub fn scenario_line(subject: &Subject, summary: &Summary, trace_mode: TraceMode) -> String {
    let result_json = scenario_result_json(subject, summary, trace_mode);
    json_line(&TaggedLine {
        format: FORMAT_NAME,
        version: FORMAT_VERSION,
        line: "scenario",
        rest: result_json,
    })
}

pub(crate) fn comparison_line(comparison: ComparisonJson) -> String {
    json_line(&TaggedLine {
        format: FORMAT_NAME,
        version: FORMAT_VERSION,
        line: "comparison",
        rest: comparison,
    })
}

/// Formats the last line of the JSON Lines output, which holds the totals over all scenarios.
#[must_use]
pub fn end_line(totals: CommandSummary) -> String {
    json_line(&TaggedLine { format: FORMAT_NAME, version: FORMAT_VERSION, line: "summary", rest: totals })
}

/// Converts the result of one scenario to the form that both JSON and JSON Lines output use.
pub(crate) fn scenario_result_json(
    subject: &Subject,
    summary: &Summary,
    trace_mode: TraceMode,
) -> ScenarioResultJson {
    let violation_failures = summary
        .violation
        .iter()
        .map(|verdict| failure_json("violated", subject, summary, verdict, trace_mode));
    let expectation_failures =
        summary.missed.iter().map(|verdict| failure_json("unmet", subject, summary, verdict, trace_mode));
    let SystemUnderTest { system, bug, .. } = subject.tested_system();
    ScenarioResultJson {
        system,
        bug,
        name: subject.scenario.name().to_owned(),
        file: subject.file.clone(),
        standing: status_name(summary.evaluate(&subject.scenario).status()),
        skipped: summary.refused.clone(),
        seeds: SeedsJson {
            first: DecimalString(subject.seeds.first()),
            last: DecimalString(subject.seeds.last()),
            list: subject.seeds.to_list(),
            own: subject.fixed,
        },
        nodes: (summary.totals.runs > 0).then_some(summary.nodes),
        digest: Digest(summary.digest),
        total: totals_json(&summary.totals),
        transfers: AdminOutcomesJson::from_outcomes(&summary.admin_counts.transfers),
        changes: AdminOutcomesJson::from_outcomes(&summary.admin_counts.changes),
        runs: RunCountsJson {
            held: summary.held,
            violated: summary.violated,
            unmet: summary.unmet,
            nondeterministic: summary.differing,
        },
        expectations: expectations_json(subject, summary),
        measures: measure_stats(summary),
        per_seed: summary.measures.details.as_ref().map(SeedValuesJson::list).unwrap_or_default(),
        found: violation_counts(summary),
        not_observed: property_names(&summary.not_observed),
        waived: property_names(&summary.waived),
        failures: violation_failures.chain(expectation_failures).collect(),
        nondeterminism: summary.difference.as_ref().map(|divergence| NondeterminismJson {
            seed: DecimalString(divergence.seed),
            step: divergence.step,
            digests: (Digest(divergence.digests.0), Digest(divergence.digests.1)),
            replay: subject.rerun_command(divergence.seed, "--twice"),
        }),
        run: summary.only.as_ref().map(|verdict| single_run_json(subject, verdict, trace_mode)),
    }
}

fn property_names(properties: &[Property]) -> Vec<String> {
    properties.iter().map(|property| property.name().to_owned()).collect()
}

fn expectations_json(subject: &Subject, summary: &Summary) -> Vec<ExpectationJson> {
    let expectation_json = |EvaluatedExpectation { position, key, counts, status, result, .. }| {
        let is_decided = matches!(status, ExpectationStatus::Met | ExpectationStatus::Missed);
        ExpectationJson {
            place: position,
            what: key.to_string(),
            over_seeds: counts.over_seeds,
            held: (is_decided && summary.is_complete() && counts.met + counts.unmet > 0)
                .then_some(status == ExpectationStatus::Met),
            measured: result.filter(|_| is_decided).map(|result| result.measured),
            met: counts.met,
            unmet: counts.unmet,
            first_met: counts.first_met.map(DecimalString),
            first_unmet: counts.first_unmet.map(DecimalString),
        }
    };
    summary.evaluate(&subject.scenario).expectations().map(expectation_json).collect()
}

fn violation_counts(summary: &Summary) -> Vec<ViolationCountJson> {
    let counts = summary.found.iter();
    let counts = counts.map(|(property, counts)| ViolationCountJson {
        property: property.name().to_owned(),
        class: property_class_name(*property),
        runs: counts.runs,
        first: DecimalString(counts.seed),
    });
    counts.collect()
}

fn single_run_json(subject: &Subject, verdict: &Verdict, trace_mode: TraceMode) -> SingleRunJson {
    SingleRunJson {
        system: verdict.system.clone(),
        bug: verdict.bug.clone(),
        time_ns: verdict.time,
        settling: verdict.settling,
        drawn: verdict.drawn.iter().cloned().collect(),
        expected: verdict.expected.iter().map(expectation_result_json).collect(),
        trace: match trace_mode {
            TraceMode::All(trace_style) => {
                lines(&verdict.trace, &subject.timeline(verdict.seed), trace_style)
            }
            TraceMode::Nothing | TraceMode::Story | TraceMode::LastLines => Vec::new(),
        },
    }
}

fn failure_json(
    failure_kind: &'static str,
    subject: &Subject,
    summary: &Summary,
    verdict: &Verdict,
    trace_mode: TraceMode,
) -> FailureJson {
    let invariant_violations = verdict.invariant_violations.iter();
    FailureJson {
        kind: failure_kind,
        seed: DecimalString(verdict.seed),
        system: verdict.system.clone(),
        bug: verdict.bug.clone(),
        digest: Digest(verdict.digest),
        steps: verdict.steps,
        time_ns: verdict.time,
        settling: verdict.settling,
        violation: verdict.violation.as_ref().map(violation_json),
        early: invariant_violations
            .map(|invariant| InvariantViolationJson {
                finding: violation_json(&invariant.finding),
                count: invariant.count,
            })
            .collect(),
        expected: verdict.expected.iter().map(expectation_result_json).collect(),
        drawn: verdict.drawn.iter().cloned().collect(),
        why: summary.explanations.get(&verdict.seed).map_or_else(Vec::new, explanation_lines_json),
        trace: trace_lines(subject, verdict, trace_mode),
        replay: subject.reproduce_command(verdict.seed),
    }
}

fn violation_json(violation: &Finding) -> ViolationJson {
    let Finding { property, at: location, facts: details } = violation;
    let detail_json = |detail: &Fact| ViolationDetailJson {
        text: detail.text.clone(),
        step: detail.at.step,
        time_ns: detail.at.time,
    };
    ViolationJson {
        property: property.name(),
        section: property.paper_section(),
        step: location.step,
        time_ns: location.time,
        facts: details.iter().map(detail_json).collect(),
    }
}

fn expectation_result_json(result: &ExpectationResult) -> ExpectationResultJson {
    let ExpectationResult { what, measured, held, over_seeds, .. } = result.clone();
    ExpectationResultJson { what: what.to_string(), measured, held, over_seeds }
}

pub(crate) fn status_name(status: ScenarioStatus) -> &'static str {
    match status {
        ScenarioStatus::Held => "held",
        ScenarioStatus::Unmet => "unmet",
        ScenarioStatus::Violated => "violated",
        ScenarioStatus::Differs => "nondeterministic",
        ScenarioStatus::Refused => "skipped",
        ScenarioStatus::Unfinished => "unfinished",
    }
}

/// Returns the JSON name of a property's class: `outcome` for safety and liveness properties, `early`
/// for protocol invariants.
pub(crate) fn property_class_name(property: Property) -> &'static str {
    match property.class() {
        PropertyClass::Outcome => "outcome",
        PropertyClass::Early => "early",
    }
}
