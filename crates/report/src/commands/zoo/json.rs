//! Formats the detection results for planted bugs (`whitewater zoo`) as JSON.

use crate::commands::zoo::{Row, invariant_detection, property_detection};
use crate::encoding::tagged::{TaggedLine, json_document as json, json_line};
use crate::sections::shrunk::RunSizeJson;
use serde::Serialize;
use whitewater_campaign::blame_check::BlameCheckTotals;
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::{CampaignResult, DetectionResults, DetectionSelector};

/// The value of the `format` field in the JSON output of `whitewater zoo`.
const FORMAT_NAME: &str = "whitewater/zoo";

/// The value of the `version` field in the JSON output of `whitewater zoo`.
const FORMAT_VERSION: u32 = 1;

/// The detection, shrinking and explanation results for one planted bug.
#[derive(Serialize)]
struct BugResultJson<'a> {
    bug: Option<&'a str>,
    section: &'a str,
    properties: Vec<&'a str>,
    /// Public reports of the same bug in real Raft implementations.
    seen: &'a [&'a str],
    campaign: &'a str,
    /// Whether at most 5% of the campaigns missed the bug or, for the correct Raft, no campaign failed.
    well: bool,
    runs: u64,
    first: DetectionStatsJson<'a>,
    /// How quickly a protocol invariant detected the bug.
    early: DetectionStatsJson<'a>,
    /// How quickly a safety or liveness property detected the bug.
    outcome: DetectionStatsJson<'a>,
    shrunk: Option<ShrunkRunJson>,
    stories: Option<BlameCountsJson>,
    /// The number of campaigns in which the bug was never triggered.
    untried: usize,
}

/// Counts how often the explanation of a failing run blames a step at which the planted bug caused
/// the failure.
#[derive(Serialize)]
struct BlameCountsJson {
    /// The number of explanations that were checked.
    told: u64,
    /// The number of failure explanations that blamed a step at which the planted bug caused the failure.
    named: u64,
    false_accusations: u64,
}

impl From<BlameCheckTotals> for BlameCountsJson {
    fn from(
        BlameCheckTotals { told: explanation_count, named: correct_blame_count, false_accusations }: BlameCheckTotals,
    ) -> Self {
        Self { told: explanation_count, named: correct_blame_count, false_accusations }
    }
}

/// Statistics, over all campaigns, of how many seeds it took to detect a planted bug, either by a
/// protocol invariant or by a safety or liveness property. A quantile is `null` if too few
/// campaigns detected the bug.
#[derive(Serialize)]
struct DetectionStatsJson<'a> {
    /// The name of the check that detected the bug most often.
    mostly: Option<&'a str>,
    median: Option<u64>,
    p90: Option<u64>,
    missed: usize,
    /// For each campaign, the number of seeds until the bug was detected, or `null` if it was missed.
    seeds: Vec<Option<u64>>,
}

/// The smallest run that reproduces the bug.
#[derive(Serialize)]
struct ShrunkRunJson {
    seed: String,
    property: &'static str,
    from: RunSizeJson,
    to: RunSizeJson,
}

impl From<&SmallestRun> for ShrunkRunJson {
    fn from(shrunk_run: &SmallestRun) -> Self {
        let &SmallestRun { seed, property, from: original_size, to: shrunk_size } = shrunk_run;
        Self {
            seed: seed.to_string(),
            property: property.name(),
            from: original_size.into(),
            to: shrunk_size.into(),
        }
    }
}

impl<'a> DetectionStatsJson<'a> {
    fn from_results(results: &'a DetectionResults, selector: DetectionSelector) -> Self {
        Self {
            mostly: results.most_common(selector),
            median: results.quantile(selector, 50),
            p90: results.quantile(selector, 90),
            missed: results.missed_campaign_count(selector),
            seeds: results
                .campaigns
                .iter()
                .map(|campaign| selector(campaign).map(|detection| detection.seeds))
                .collect(),
        }
    }
}

impl<'a> BugResultJson<'a> {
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

/// Formats the results for all planted bugs as one JSON document. Machine-dependent values, such as
/// timings, are under the key `env`.
#[must_use]
pub fn document(
    results: &[impl Row],
    command_line: &str,
    (campaign_count, seeds_per_campaign): (u64, u64),
    threads: usize,
) -> String {
    let rows: Vec<BugResultJson<'_>> = results.iter().map(BugResultJson::from_row).collect();
    let search_durations_ms: Vec<u64> = results.iter().map(|row| row.hunted().hunt_ms).collect();
    let shrink_durations_ms: Vec<u64> = results.iter().map(|row| row.hunted().shrink_ms).collect();
    json(&serde_json::json!({
        "format": FORMAT_NAME,
        "version": FORMAT_VERSION,
        "command": command_line,
        "campaigns": campaign_count,
        "seeds": seeds_per_campaign,
        "bugs": rows,
        "env": {
            "version": env!("CARGO_PKG_VERSION"),
            "threads": threads,
            "elapsed_ms": search_durations_ms.iter().chain(&shrink_durations_ms).sum::<u64>(),
            "bugs_ms": search_durations_ms,
            "shrink_ms": shrink_durations_ms,
        },
    }))
}

/// Formats the results as JSON Lines, one line per planted bug.
#[must_use]
pub fn json_lines(results: &[impl Row]) -> String {
    let bug_line = |row| {
        json_line(&TaggedLine {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            line: "bug",
            rest: BugResultJson::from_row(row),
        })
    };
    results.iter().map(bug_line).collect()
}
