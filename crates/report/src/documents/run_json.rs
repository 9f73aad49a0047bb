//! Writes the results of a command as one JSON document, or as lines of JSON: one for each scenario and one for the
//! end.
//!
//! Seeds and digests are strings, because a seed may be too large for an exact JSON number. Only `env` depends on the
//! machine, the clock or the number of threads.

use crate::documents::totals::{SummaryJson, TotalsJson, summary_json, totals_json};
use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::encoding::tagged::{TaggedLine, document, json_line};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::sections::admin_requests::OutcomesJson;
use crate::sections::explanation::{LineJson, lines_json};
use crate::sections::failure::{TraceMode, trace_lines};
use crate::sections::measures::{MeasureStats, measure_stats};
use crate::sections::totals::{Tally, sum};
use crate::subject::{Subject, SystemUnderTest};
use crate::timeline::trace::lines;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::summary::{ExpectationCounts, ScenarioStatus, Summary};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::{Class, Property};
use whitewater_sim::verdict::{ExpectationResult, RecoveryOutcome, Verdict};

#[doc(hidden)]
pub use crate::compat::run_json::*;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/run";

/// The version of this format.
const VERSION: u32 = 1;

/// The JSON document for the results of a command.
#[derive(Debug, Serialize)]
pub struct Document {
    format: &'static str,
    version: u32,
    scenarios: Vec<ScenarioResultJson>,
    #[serde(flatten)]
    end: CommandSummary,
}

/// The values that depend on the machine or the time.
#[derive(Clone, Debug, Serialize)]
pub struct Env {
    /// The version of Whitewater.
    pub version: &'static str,
    /// The number of threads.
    pub threads: usize,
    /// The duration in milliseconds of real time.
    pub elapsed_ms: u64,
}

impl Env {
    /// Serializes these values as a separate JSON document.
    #[must_use]
    pub fn to_json(&self) -> String {
        document(self)
    }
}

/// The result of a scenario. Deserialization skips derived fields and display-only fields.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ScenarioResultJson {
    #[serde(skip_deserializing)]
    name: String,
    pub(crate) file: String,
    #[serde(skip_deserializing)]
    system: String,
    #[serde(skip_deserializing)]
    bug: Option<String>,
    #[serde(skip_deserializing)]
    standing: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) skipped: Option<String>,
    pub(crate) seeds: SeedsJson,
    pub(crate) nodes: Option<(u8, u8)>,
    pub(crate) digest: Digest,
    pub(crate) total: TotalsJson,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) transfers: Option<OutcomesJson>,
    /// The outcomes of membership changes, if any were requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) changes: Option<OutcomesJson>,
    pub(crate) runs: RunCountsJson,
    pub(crate) expectations: Vec<ExpectationJson>,
    pub(crate) measures: Vec<MeasureStats>,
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
    pub(crate) own: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RunCountsJson {
    pub(crate) held: u64,
    pub(crate) violated: u64,
    pub(crate) unmet: u64,
    pub(crate) nondeterministic: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ExpectationJson {
    pub(crate) place: usize,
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

/// The details of the run, if exactly one was requested.
#[derive(Debug, Serialize)]
struct SingleRunJson {
    system: String,
    bug: Option<String>,
    time_ns: u64,
    #[serde(with = "SettlingJson")]
    settling: RecoveryOutcome,
    drawn: BTreeMap<String, String>,
    expected: Vec<ExpectationResultJson>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    trace: Vec<String>,
}

/// A failing run: the one with the lowest seed for its kind of failure.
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
    #[serde(with = "SettlingJson")]
    pub(crate) settling: RecoveryOutcome,
    #[serde(skip_deserializing)]
    violation: Option<ViolationJson>,
    #[serde(skip_deserializing)]
    early: Vec<InvariantViolationJson>,
    pub(crate) expected: Vec<ExpectationResultJson>,
    pub(crate) drawn: BTreeMap<String, String>,
    #[serde(skip_deserializing)]
    why: Vec<LineJson>,
    #[serde(skip_deserializing)]
    trace: Vec<String>,
    #[serde(skip_deserializing)]
    replay: String,
}

/// The result of a run's liveness phase.
#[derive(Serialize, Deserialize)]
#[serde(remote = "RecoveryOutcome", rename_all = "snake_case")]
enum SettlingJson {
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
    facts: Vec<FactJson>,
}

#[derive(Debug, Serialize)]
struct InvariantViolationJson {
    #[serde(flatten)]
    finding: ViolationJson,
    count: u64,
}

#[derive(Debug, Serialize)]
struct FactJson {
    text: String,
    step: u32,
    time_ns: u64,
}

impl Document {
    /// Builds the document from scenarios and their summaries.
    #[must_use]
    pub fn new(results: &[(&Subject, &Summary)], trace_mode: TraceMode, totals: CommandSummary) -> Self {
        Self {
            format: FORMAT,
            version: VERSION,
            scenarios: results
                .iter()
                .map(|(subject, summary)| scenario_result_json(subject, summary, trace_mode))
                .collect(),
            end: totals,
        }
    }

    /// The document as text, with a newline at its end.
    #[must_use]
    pub fn to_json(&self) -> String {
        document(self)
    }
}

/// The totals of all scenarios: the end of a document, or the last line of JSON.
#[derive(Debug, Serialize)]
pub struct CommandSummary {
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Conclusion>,
    summary: SummaryJson,
    total: TotalsJson,
    /// Whether each run was executed twice and compared (`--twice`).
    pub twice: bool,
    exit: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    env: Option<Env>,
}

impl CommandSummary {
    /// Adds up the summaries. `env` adds the values that depend on the machine.
    #[must_use]
    pub fn new(summaries: &[Summary], twice: bool, exit: u8, env: impl Into<Option<Env>>) -> Self {
        let (summary, total) = (summary_json(Tally::of(summaries)), totals_json(&sum(summaries)));
        Self { result: None, summary, total, twice, exit, env: env.into() }
    }

    /// Like [`Self::new`], plus the overall result. `exit` differs from the result's exit code only if
    /// output could not be written.
    #[must_use]
    pub fn from_report(report: &TestReport, twice: bool, exit: u8, env: impl Into<Option<Env>>) -> Self {
        let summary = summary_json(Tally::of_results(&report.record.results()));
        Self {
            result: Some(report.conclusion()),
            summary,
            ..Self::new(&report.record.summaries, twice, exit, env)
        }
    }
}

/// The result of one scenario as a line of JSON. It has the same fields as an entry of `scenarios` in the document.
#[must_use]
pub fn scenario_line(subject: &Subject, summary: &Summary, trace_mode: TraceMode) -> String {
    let rest = scenario_result_json(subject, summary, trace_mode);
    json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "scenario", rest })
}

/// The last line of JSON, with the totals.
#[must_use]
pub fn end_line(rest: CommandSummary) -> String {
    json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "summary", rest })
}

/// The result of one scenario, for a document or a line.
pub(crate) fn scenario_result_json(
    subject: &Subject,
    summary: &Summary,
    trace_mode: TraceMode,
) -> ScenarioResultJson {
    let violated = summary
        .violation
        .iter()
        .map(|verdict| failure_json("violated", subject, summary, verdict, trace_mode));
    let unmet =
        summary.missed.iter().map(|verdict| failure_json("unmet", subject, summary, verdict, trace_mode));
    let SystemUnderTest { system, bug, .. } = subject.tested_system();
    ScenarioResultJson {
        system,
        bug,
        name: subject.scenario.name().to_owned(),
        file: subject.file.clone(),
        standing: standing_name(summary.evaluate(&subject.scenario).status()),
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
        transfers: OutcomesJson::from_outcomes(&summary.orders.transfers),
        changes: OutcomesJson::from_outcomes(&summary.orders.changes),
        runs: RunCountsJson {
            held: summary.held,
            violated: summary.violated,
            unmet: summary.unmet,
            nondeterministic: summary.differing,
        },
        expectations: expectations_json(subject, summary),
        measures: measure_stats(&summary.measures),
        found: violation_counts(summary),
        not_observed: property_names(&summary.not_observed),
        waived: property_names(&summary.waived),
        failures: violated.chain(unmet).collect(),
        nondeterminism: summary.difference.as_ref().map(|difference| NondeterminismJson {
            seed: DecimalString(difference.seed),
            step: difference.step,
            digests: (Digest(difference.digests.0), Digest(difference.digests.1)),
            replay: subject.rerun_command(difference.seed, "--twice"),
        }),
        run: summary.only.as_ref().map(|verdict| single_run_json(subject, verdict, trace_mode)),
    }
}

fn property_names(properties: &[Property]) -> Vec<String> {
    properties.iter().map(|property| property.name().to_owned()).collect()
}

fn expectations_json(subject: &Subject, summary: &Summary) -> Vec<ExpectationJson> {
    let mut bounds: BTreeMap<usize, ExpectationResult> =
        summary.evaluate(&subject.scenario).bound_results().collect();
    let never_met: Vec<&str> = summary.evaluate(&subject.scenario).never_met().collect();
    let expectation = |((index, description), counts): (&(usize, String), &ExpectationCounts)| {
        let bound = bounds.remove(index);
        let met_in_all_runs = (!counts.over_seeds).then_some(counts.unmet == 0);
        let met_in_some_run = (counts.over_seeds && counts.met > 0).then_some(true);
        let met_in_no_run = never_met.contains(&description.as_str()).then_some(false);
        let passed =
            bound.as_ref().map(|bound| bound.held).or(met_in_all_runs).or(met_in_some_run).or(met_in_no_run);
        ExpectationJson {
            place: *index,
            what: description.clone(),
            over_seeds: counts.over_seeds,
            held: passed.filter(|_| summary.is_complete()),
            measured: bound.map(|bound| bound.measured),
            met: counts.met,
            unmet: counts.unmet,
            first_met: counts.first_met.map(DecimalString),
            first_unmet: counts.first_unmet.map(DecimalString),
        }
    };
    summary.expectations.iter().map(expectation).collect()
}

fn violation_counts(summary: &Summary) -> Vec<ViolationCountJson> {
    let counts = summary.found.iter();
    let counts = counts.map(|(property, counts)| ViolationCountJson {
        property: property.name().to_owned(),
        class: class_name(*property),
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
            TraceMode::All(style) => lines(&verdict.trace, &subject.timeline(verdict.seed), style),
            TraceMode::Nothing | TraceMode::Story | TraceMode::LastLines => Vec::new(),
        },
    }
}

fn failure_json(
    kind: &'static str,
    subject: &Subject,
    summary: &Summary,
    verdict: &Verdict,
    trace_mode: TraceMode,
) -> FailureJson {
    let invariants = verdict.early.iter();
    FailureJson {
        kind,
        seed: DecimalString(verdict.seed),
        system: verdict.system.clone(),
        bug: verdict.bug.clone(),
        digest: Digest(verdict.digest),
        steps: verdict.steps,
        time_ns: verdict.time,
        settling: verdict.settling,
        violation: verdict.violation.as_ref().map(violation_json),
        early: invariants
            .map(|invariant| InvariantViolationJson {
                finding: violation_json(&invariant.finding),
                count: invariant.count,
            })
            .collect(),
        expected: verdict.expected.iter().map(expectation_result_json).collect(),
        drawn: verdict.drawn.iter().cloned().collect(),
        why: summary.stories.get(&verdict.seed).map_or_else(Vec::new, lines_json),
        trace: trace_lines(subject, verdict, trace_mode),
        replay: subject.reproduce_command(verdict.seed),
    }
}

fn violation_json(violation_json: &Finding) -> ViolationJson {
    let Finding { property, at, facts } = violation_json;
    let fact = |fact: &Fact| FactJson { text: fact.text.clone(), step: fact.at.step, time_ns: fact.at.time };
    ViolationJson {
        property: property.name(),
        section: property.section(),
        step: at.step,
        time_ns: at.time,
        facts: facts.iter().map(fact).collect(),
    }
}

fn expectation_result_json(expected: &ExpectationResult) -> ExpectationResultJson {
    let ExpectationResult { what, measured, held, over_seeds } = expected.clone();
    ExpectationResultJson { what, measured, held, over_seeds }
}

fn standing_name(standing_name: ScenarioStatus) -> &'static str {
    match standing_name {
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
pub(crate) fn class_name(property: Property) -> &'static str {
    match property.class() {
        Class::Outcome => "outcome",
        Class::Early => "early",
    }
}
