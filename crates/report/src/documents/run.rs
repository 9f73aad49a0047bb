//! Writes the results of a command as one JSON document, or as lines of JSON: one for each scenario and one for the
//! end.
//!
//! Seeds and digests are strings, because a seed may be too large for an exact JSON number. Only `env` depends on the
//! machine, the clock or the number of threads.

use crate::documents::totals::{SummaryJson, TotalsJson, tally, totals};
use crate::encoding::big_numbers::{Digest, Exact};
use crate::encoding::tagged::{Tagged, document, json_line};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::sections::admin_requests::OutcomesJson;
use crate::sections::explanation::{LineJson, lines_json};
use crate::sections::failure::{Shown, shown_lines};
use crate::sections::measures::{Quantiles, quantiles};
use crate::sections::totals::{Tally, sum};
use crate::subject::{Subject, Tested};
use crate::timeline::text::lines;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::summary::{Expectation, Standing, Summary};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::{Class, Property};
use whitewater_sim::verdict::{Measured, Settling, Verdict};

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/run";

/// The version of this format.
const VERSION: u32 = 1;

/// The JSON document for the results of a command.
#[derive(Debug, Serialize)]
pub struct Document {
    format: &'static str,
    version: u32,
    scenarios: Vec<Scenario>,
    #[serde(flatten)]
    end: End,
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
    /// These values as a document of their own.
    #[must_use]
    pub fn text(&self) -> String {
        document(self)
    }
}

/// The result of a scenario. Reading it skips the fields that follow from others and those that only people need.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Scenario {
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
    pub(crate) seeds: Seeds,
    pub(crate) nodes: Option<(u8, u8)>,
    pub(crate) digest: Digest,
    pub(crate) total: TotalsJson,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) transfers: Option<OutcomesJson>,
    /// Changes of the members, if any were asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) changes: Option<OutcomesJson>,
    pub(crate) runs: Runs,
    pub(crate) expectations: Vec<ExpectationJson>,
    pub(crate) measures: Vec<Quantiles>,
    pub(crate) found: Vec<FoundJson>,
    pub(crate) not_observed: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) waived: Vec<String>,
    pub(crate) failures: Vec<Failure>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) nondeterminism: Option<DifferenceJson>,
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    run: Option<Run>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Seeds {
    pub(crate) first: Exact,
    pub(crate) last: Exact,
    /// The exact seeds, such as `1,5..9`, if there are gaps between `first` and `last`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) list: Option<String>,
    pub(crate) own: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Runs {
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
    pub(crate) first_met: Option<Exact>,
    pub(crate) first_unmet: Option<Exact>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FoundJson {
    pub(crate) property: String,
    #[serde(skip_deserializing)]
    class: &'static str,
    pub(crate) runs: u64,
    pub(crate) first: Exact,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DifferenceJson {
    pub(crate) seed: Exact,
    pub(crate) step: Option<u32>,
    pub(crate) digests: (Digest, Digest),
    #[serde(skip_deserializing)]
    replay: String,
}

/// The run, if only one was requested.
#[derive(Debug, Serialize)]
struct Run {
    system: String,
    bug: Option<String>,
    time_ns: u64,
    #[serde(with = "SettlingJson")]
    settling: Settling,
    drawn: BTreeMap<String, String>,
    expected: Vec<MeasuredJson>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    trace: Vec<String>,
}

/// A failing run: the one with the lowest seed for its kind of failure.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Failure {
    #[serde(skip_deserializing)]
    kind: &'static str,
    pub(crate) seed: Exact,
    pub(crate) system: String,
    pub(crate) bug: Option<String>,
    pub(crate) digest: Digest,
    pub(crate) steps: u32,
    pub(crate) time_ns: u64,
    #[serde(with = "SettlingJson")]
    pub(crate) settling: Settling,
    #[serde(skip_deserializing)]
    violation: Option<FindingJson>,
    #[serde(skip_deserializing)]
    early: Vec<EarlyJson>,
    pub(crate) expected: Vec<MeasuredJson>,
    pub(crate) drawn: BTreeMap<String, String>,
    #[serde(skip_deserializing)]
    why: Vec<LineJson>,
    #[serde(skip_deserializing)]
    trace: Vec<String>,
    #[serde(skip_deserializing)]
    replay: String,
}

/// How a run ended.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Settling", rename_all = "snake_case")]
enum SettlingJson {
    NotReached,
    Settled,
    Stalled,
    Impossible,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MeasuredJson {
    pub(crate) what: String,
    pub(crate) measured: String,
    pub(crate) held: bool,
    pub(crate) over_seeds: bool,
}

#[derive(Debug, Serialize)]
struct FindingJson {
    property: &'static str,
    section: &'static str,
    step: u32,
    time_ns: u64,
    facts: Vec<FactJson>,
}

#[derive(Debug, Serialize)]
struct EarlyJson {
    #[serde(flatten)]
    finding: FindingJson,
    count: u64,
}

#[derive(Debug, Serialize)]
struct FactJson {
    text: String,
    step: u32,
    time_ns: u64,
}

impl Document {
    /// Makes the document from scenarios and their summaries.
    #[must_use]
    pub fn new(results: &[(&Subject, &Summary)], shown: Shown, end: End) -> Self {
        Self {
            format: FORMAT,
            version: VERSION,
            scenarios: results.iter().map(|(subject, summary)| scenario(subject, summary, shown)).collect(),
            end,
        }
    }

    /// The document as text, with a newline at its end.
    #[must_use]
    pub fn text(&self) -> String {
        document(self)
    }
}

/// The totals of all scenarios: the end of a document, or the last line of JSON.
#[derive(Debug, Serialize)]
pub struct End {
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Conclusion>,
    summary: SummaryJson,
    total: TotalsJson,
    /// Whether each run was done twice and compared.
    pub twice: bool,
    exit: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    env: Option<Env>,
}

impl End {
    /// Adds up the summaries. `env` adds the values that depend on the machine.
    #[must_use]
    pub fn new(summaries: &[Summary], twice: bool, exit: u8, env: impl Into<Option<Env>>) -> Self {
        let (summary, total) = (tally(Tally::of(summaries)), totals(&sum(summaries)));
        Self { result: None, summary, total, twice, exit, env: env.into() }
    }

    /// The same with the overall result. `exit` differs from its exit code only if output could not be written.
    #[must_use]
    pub fn of(report: &TestReport, twice: bool, exit: u8, env: impl Into<Option<Env>>) -> Self {
        let summary = tally(Tally::of_results(&report.record.results()));
        Self {
            result: Some(report.conclusion()),
            summary,
            ..Self::new(&report.record.summaries, twice, exit, env)
        }
    }
}

/// The result of one scenario as a line of JSON. It has the same fields as an entry of `scenarios` in the document.
#[must_use]
pub fn scenario_line(subject: &Subject, summary: &Summary, shown: Shown) -> String {
    let rest = scenario(subject, summary, shown);
    json_line(&Tagged { format: FORMAT, version: VERSION, line: "scenario", rest })
}

/// The last line of JSON, with the totals.
#[must_use]
pub fn end_line(rest: End) -> String {
    json_line(&Tagged { format: FORMAT, version: VERSION, line: "summary", rest })
}

/// The result of one scenario, for a document or a line.
pub(crate) fn scenario(subject: &Subject, summary: &Summary, shown: Shown) -> Scenario {
    let violated =
        summary.violation.iter().map(|verdict| failure("violated", subject, summary, verdict, shown));
    let unmet = summary.missed.iter().map(|verdict| failure("unmet", subject, summary, verdict, shown));
    let Tested { system, bug, .. } = subject.tested();
    Scenario {
        system,
        bug,
        name: subject.scenario.name().to_owned(),
        file: subject.file.clone(),
        standing: standing(summary.judged(&subject.scenario).standing()),
        skipped: summary.refused.clone(),
        seeds: Seeds {
            first: Exact(subject.seeds.first()),
            last: Exact(subject.seeds.last()),
            list: subject.seeds.list(),
            own: subject.fixed,
        },
        nodes: (summary.totals.runs > 0).then_some(summary.nodes),
        digest: Digest(summary.digest),
        total: totals(&summary.totals),
        transfers: OutcomesJson::of(&summary.orders.transfers),
        changes: OutcomesJson::of(&summary.orders.changes),
        runs: Runs {
            held: summary.held,
            violated: summary.violated,
            unmet: summary.unmet,
            nondeterministic: summary.differing,
        },
        expectations: expectations(subject, summary),
        measures: quantiles(&summary.measures),
        found: found(summary),
        not_observed: names(&summary.not_observed),
        waived: names(&summary.waived),
        failures: violated.chain(unmet).collect(),
        nondeterminism: summary.difference.as_ref().map(|difference| DifferenceJson {
            seed: Exact(difference.seed),
            step: difference.step,
            digests: (Digest(difference.digests.0), Digest(difference.digests.1)),
            replay: subject.repeat(difference.seed, "--twice"),
        }),
        run: summary.only.as_ref().map(|verdict| run(subject, verdict, shown)),
    }
}

fn names(properties: &[Property]) -> Vec<String> {
    properties.iter().map(|property| property.name().to_owned()).collect()
}

fn expectations(subject: &Subject, summary: &Summary) -> Vec<ExpectationJson> {
    let mut bounds: BTreeMap<usize, Measured> = summary.judged(&subject.scenario).bounded().collect();
    let never: Vec<&str> = summary.judged(&subject.scenario).never_met().collect();
    let expectation = |((place, what), fared): (&(usize, String), &Expectation)| {
        let bound = bounds.remove(place);
        let in_each = (!fared.over_seeds).then_some(fared.unmet == 0);
        let in_one = (fared.over_seeds && fared.met > 0).then_some(true);
        let in_none = never.contains(&what.as_str()).then_some(false);
        let held = bound.as_ref().map(|bound| bound.held).or(in_each).or(in_one).or(in_none);
        ExpectationJson {
            place: *place,
            what: what.clone(),
            over_seeds: fared.over_seeds,
            held: held.filter(|_| summary.is_complete()),
            measured: bound.map(|bound| bound.measured),
            met: fared.met,
            unmet: fared.unmet,
            first_met: fared.first_met.map(Exact),
            first_unmet: fared.first_unmet.map(Exact),
        }
    };
    summary.expectations.iter().map(expectation).collect()
}

fn found(summary: &Summary) -> Vec<FoundJson> {
    let found = summary.found.iter();
    let found = found.map(|(property, found)| FoundJson {
        property: property.name().to_owned(),
        class: class(*property),
        runs: found.runs,
        first: Exact(found.seed),
    });
    found.collect()
}

fn run(subject: &Subject, verdict: &Verdict, shown: Shown) -> Run {
    Run {
        system: verdict.system.clone(),
        bug: verdict.bug.clone(),
        time_ns: verdict.time,
        settling: verdict.settling,
        drawn: verdict.drawn.iter().cloned().collect(),
        expected: verdict.expected.iter().map(measured).collect(),
        trace: match shown {
            Shown::All(form) => lines(&verdict.trace, &subject.timeline(verdict.seed), form),
            Shown::Nothing | Shown::Story | Shown::LastLines => Vec::new(),
        },
    }
}

fn failure(
    kind: &'static str,
    subject: &Subject,
    summary: &Summary,
    verdict: &Verdict,
    shown: Shown,
) -> Failure {
    let early = verdict.early.iter();
    Failure {
        kind,
        seed: Exact(verdict.seed),
        system: verdict.system.clone(),
        bug: verdict.bug.clone(),
        digest: Digest(verdict.digest),
        steps: verdict.steps,
        time_ns: verdict.time,
        settling: verdict.settling,
        violation: verdict.violation.as_ref().map(finding),
        early: early
            .map(|early| EarlyJson { finding: finding(&early.finding), count: early.count })
            .collect(),
        expected: verdict.expected.iter().map(measured).collect(),
        drawn: verdict.drawn.iter().cloned().collect(),
        why: summary.stories.get(&verdict.seed).map_or_else(Vec::new, lines_json),
        trace: shown_lines(subject, verdict, shown),
        replay: subject.again(verdict.seed),
    }
}

fn finding(finding: &Finding) -> FindingJson {
    let Finding { property, at, facts } = finding;
    let fact = |fact: &Fact| FactJson { text: fact.text.clone(), step: fact.at.step, time_ns: fact.at.time };
    FindingJson {
        property: property.name(),
        section: property.section(),
        step: at.step,
        time_ns: at.time,
        facts: facts.iter().map(fact).collect(),
    }
}

fn measured(expected: &Measured) -> MeasuredJson {
    let Measured { what, measured, held, over_seeds } = expected.clone();
    MeasuredJson { what, measured, held, over_seeds }
}

fn standing(standing: Standing) -> &'static str {
    match standing {
        Standing::Held => "held",
        Standing::Unmet => "unmet",
        Standing::Violated => "violated",
        Standing::Differs => "nondeterministic",
        Standing::Refused => "skipped",
        Standing::Unfinished => "unfinished",
    }
}

/// The class of a property: `outcome` or `early`.
pub(crate) fn class(property: Property) -> &'static str {
    match property.class() {
        Class::Outcome => "outcome",
        Class::Early => "early",
    }
}
