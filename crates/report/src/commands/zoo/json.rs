//! The results for planted bugs as JSON.

use crate::commands::zoo::{Row, invariant_detection, property_detection};
use crate::encoding::tagged::{TaggedLine, document as json, json_line};
use crate::sections::shrunk::SizeJson;
use serde::Serialize;
use whitewater_campaign::blame_check::BlameCheckTotals;
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::{CampaignResult, DetectionResults, DetectionSelector};

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/zoo";

/// The version of this format.
const VERSION: u32 = 1;

/// The results for one bug.
#[derive(Serialize)]
struct RowJson<'a> {
    bug: Option<&'a str>,
    section: &'a str,
    properties: Vec<&'a str>,
    seen: &'a [&'a str],
    campaign: &'a str,
    well: bool,
    runs: u64,
    first: DetectionStatsJson<'a>,
    early: DetectionStatsJson<'a>,
    outcome: DetectionStatsJson<'a>,
    shrunk: Option<ShrunkRunJson>,
    stories: Option<BlameCountsJson>,
    untried: usize,
}

/// How many explanations of failing runs blame the right step.
#[derive(Serialize)]
struct BlameCountsJson {
    told: u64,
    named: u64,
    false_accusations: u64,
}

impl From<BlameCheckTotals> for BlameCountsJson {
    fn from(BlameCheckTotals { told, named, false_accusations }: BlameCheckTotals) -> Self {
        Self { told, named, false_accusations }
    }
}

/// Statistics for one class of detection over all campaigns. A number is `null` if too few campaigns
/// detected the bug.
#[derive(Serialize)]
struct DetectionStatsJson<'a> {
    mostly: Option<&'a str>,
    median: Option<u64>,
    p90: Option<u64>,
    missed: usize,
    /// The seeds that each campaign needed to detect the bug. `null` if it did not.
    seeds: Vec<Option<u64>>,
}

/// The smallest run that reproduces the bug.
#[derive(Serialize)]
struct ShrunkRunJson {
    seed: String,
    property: &'static str,
    from: SizeJson,
    to: SizeJson,
}

impl From<&SmallestRun> for ShrunkRunJson {
    fn from(shrunk: &SmallestRun) -> Self {
        let &SmallestRun { seed, property, from, to } = shrunk;
        Self { seed: seed.to_string(), property: property.name(), from: from.into(), to: to.into() }
    }
}

impl<'a> DetectionStatsJson<'a> {
    fn from_results(results: &'a DetectionResults, selector: DetectionSelector) -> Self {
        Self {
            mostly: results.most_common(selector),
            median: results.quantile(selector, 50),
            p90: results.quantile(selector, 90),
            missed: results.missed(selector),
            seeds: results
                .campaigns
                .iter()
                .map(|campaign| selector(campaign).map(|detection| detection.seeds))
                .collect(),
        }
    }
}

impl<'a> RowJson<'a> {
    fn from_row(row: &'a impl Row) -> Self {
        let result = row.hunted();
        Self {
            bug: result.bug,
            section: result.section,
            properties: result.properties.iter().map(|property| property.name()).collect(),
            seen: result.seen,
            campaign: result.campaign,
            well: result.is_passed(),
            runs: result.bag.runs(),
            first: DetectionStatsJson::from_results(&result.bag, CampaignResult::first),
            early: DetectionStatsJson::from_results(&result.bag, invariant_detection),
            outcome: DetectionStatsJson::from_results(&result.bag, property_detection),
            shrunk: result.smallest.as_ref().map(ShrunkRunJson::from),
            stories: row.stories().map(BlameCountsJson::from),
            untried: row.untried(),
        }
    }
}

/// The results as one document. Values that depend on the machine are under `env`.
#[must_use]
pub fn document(
    results: &[impl Row],
    command: &str,
    (campaigns, seeds): (u64, u64),
    threads: usize,
) -> String {
    let rows: Vec<RowJson<'_>> = results.iter().map(RowJson::from_row).collect();
    let search_ms: Vec<u64> = results.iter().map(|row| row.hunted().hunt_ms).collect();
    let shrink_ms: Vec<u64> = results.iter().map(|row| row.hunted().shrink_ms).collect();
    json(&serde_json::json!({
        "format": FORMAT,
        "version": VERSION,
        "command": command,
        "campaigns": campaigns,
        "seeds": seeds,
        "bugs": rows,
        "env": {
            "version": env!("CARGO_PKG_VERSION"),
            "threads": threads,
            "elapsed_ms": search_ms.iter().chain(&shrink_ms).sum::<u64>(),
            "bugs_ms": search_ms,
            "shrink_ms": shrink_ms,
        },
    }))
}

/// The results as lines of JSON.
#[must_use]
pub fn json_lines(results: &[impl Row]) -> String {
    let line = |row| {
        json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "bug", rest: RowJson::from_row(row) })
    };
    results.iter().map(line).collect()
}
